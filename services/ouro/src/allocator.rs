//! The program's allocator.

use std::ffi::{CStr, CString, c_uint};
use std::ptr::null_mut;

/// As in [`ALLOCATOR_SETTINGS`].
const DIRTY_DECAY_MS: isize = 1000;

/// jemalloc returns memory to the operating system sooner than the default allocator.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Freed memory is returned after 1 s instead of 10 s, and by a background thread, so that it is also returned if the
/// thread that freed it is idle. Flushes, merges and queries allocate and free much memory.
///
/// There is one arena for two cores, instead of four for one. Work moves between threads, and with many arenas it
/// seldom finds the pages that it has just freed. jemalloc reads its options from a symbol with this name.
#[used]
#[allow(unsafe_code)]
#[unsafe(export_name = "_rjem_malloc_conf")]
pub static ALLOCATOR_SETTINGS: &[u8; 78] =
    b"background_thread:true,dirty_decay_ms:1000,muzzy_decay_ms:0,narenas_ratio:0.5\0";

/// Sets whether freed memory is returned at once. Failures are ignored: jemalloc refuses the arenas that no thread has
/// used yet, and gives them the default when one does.
pub fn set_prompt_return(is_prompt: bool) {
    let decay_ms = if is_prompt { 0 } else { DIRTY_DECAY_MS };
    write_decay(c"arenas.dirty_decay_ms", decay_ms);
    for arena in 0..count_arenas() {
        if let Ok(name) = CString::new(format!("arena.{arena}.dirty_decay_ms")) {
            write_decay(&name, decay_ms);
        }
    }
}

#[allow(unsafe_code)]
fn write_decay(name: &CStr, mut decay_ms: isize) {
    // SAFETY: jemalloc reads the given number of bytes during the call, and refuses a wrong size.
    unsafe {
        tikv_jemalloc_sys::mallctl(
            name.as_ptr(),
            null_mut(),
            null_mut(),
            (&raw mut decay_ms).cast(),
            size_of::<isize>(),
        );
    }
}

#[allow(unsafe_code)]
fn count_arenas() -> c_uint {
    let mut count: c_uint = 0;
    let mut len = size_of::<c_uint>();
    // SAFETY: jemalloc writes at most `len` bytes during the call.
    unsafe {
        tikv_jemalloc_sys::mallctl(c"arenas.narenas".as_ptr(), (&raw mut count).cast(), &raw mut len, null_mut(), 0);
    }
    count
}
