//! Long work inside of an async task. Gossip and Raft share the runtime's few threads, and must not wait for it.

use tokio::runtime::{Handle, RuntimeFlavor};

/// Runs work whose duration follows a tenant's input or the size of the catalog. Other tasks move to another thread.
pub fn run_blocking<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}

/// Like [`run_blocking`], for work that also waits. It occupies no thread while it does.
pub async fn poll_blocking<T>(work: impl Future<Output = T>) -> T {
    let mut work = Box::pin(work);
    std::future::poll_fn(|context| run_blocking(|| work.as_mut().poll(context))).await
}
