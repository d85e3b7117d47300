//! The program's allocator.

/// jemalloc returns memory to the operating system sooner than the default allocator.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Freed memory is returned after 1 s instead of 10 s, and by a background thread, so that it is also returned if the
/// thread that freed it is idle. Flushes, merges and queries allocate and free much memory. jemalloc reads its options
/// from a symbol with this name.
#[used]
#[allow(unsafe_code)]
#[unsafe(export_name = "_rjem_malloc_conf")]
pub static ALLOCATOR_SETTINGS: &[u8; 60] = b"background_thread:true,dirty_decay_ms:1000,muzzy_decay_ms:0\0";
