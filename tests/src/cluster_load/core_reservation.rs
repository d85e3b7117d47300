//! Keeps tests with continuous load from starving each other. Such a load takes all the CPU that it can get. With less
//! than a core, members miss their heartbeats, and shards lose their leaders although no fault was injected.

use std::cell::RefCell;
use std::sync::LazyLock;
use tokio::sync::{Semaphore, SemaphorePermit};

static FREE_CORES: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new(std::thread::available_parallelism().map_or(1, usize::from)));

thread_local! {
    /// Each test has its own thread, so this is released when the test ends.
    static RESERVED_CORE: RefCell<Option<SemaphorePermit<'static>>> = const { RefCell::new(None) };
}

/// Waits until the calling test has a core. Further loads of that test share it.
pub async fn reserve_core() {
    if RESERVED_CORE.with_borrow(Option::is_none) {
        let permit = FREE_CORES.acquire().await.expect("the semaphore is never closed");
        RESERVED_CORE.set(Some(permit));
    }
}
