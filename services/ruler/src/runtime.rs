//! The clock, locks, and work that can take long.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, UNIX_EPOCH};
use tokio::runtime::{Handle, RuntimeFlavor};

pub fn unix_millis() -> i64 {
    millis(UNIX_EPOCH.elapsed().unwrap_or_default())
}

pub fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs work whose duration a tenant controls, such as parsing or templates. Other tasks move to another thread.
pub fn run_blocking<T>(work: impl FnOnce() -> T) -> T {
    match Handle::current().runtime_flavor() {
        RuntimeFlavor::MultiThread => tokio::task::block_in_place(work),
        _ => work(),
    }
}

/// Like [`run_blocking`], for work that also waits. It occupies no thread while it does.
pub async fn poll_blocking<T>(work: impl Future<Output = T>) -> T {
    let mut work = Box::pin(work);
    std::future::poll_fn(|context| run_blocking(|| work.as_mut().poll(context))).await
}
