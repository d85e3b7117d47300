//! Finds a thread for a read: the one that is polling its handler, or else a new one.

use crate::read_permits::ReadPermit;
use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::thread;
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;

/// Runs a read, and returns the call that delivers its output.
pub(super) type ReadJob = Box<dyn FnOnce() -> Box<dyn FnOnce()> + Send>;

/// The output of work on another thread, or its panic.
pub(super) type OutputReceiver<T> = oneshot::Receiver<thread::Result<T>>;

enum ReadSlot {
    Closed,
    /// This thread polls a handler, and is free afterwards.
    Open,
    Filled(ReadJob),
}

thread_local! {
    static NEXT_READ: Cell<ReadSlot> = const { Cell::new(ReadSlot::Closed) };
    static IS_READING: Cell<bool> = const { Cell::new(false) };
}

/// Whether this thread runs the work of [`ComputePools::read`](crate::ComputePools::read). It has a read permit, and
/// may compute and block, even while it polls a future.
pub fn is_read_thread() -> bool {
    IS_READING.get()
}

/// The permit is held until the work ends, even if nobody waits for it any more.
pub(super) fn start<T: Send + 'static>(
    permit: ReadPermit,
    work: impl FnOnce() -> T + Send + 'static,
) -> OutputReceiver<T> {
    let (sender, receiver) = oneshot::channel();
    assign_thread(Box::new(move || {
        IS_READING.set(true);
        let output = catch_unwind(AssertUnwindSafe(work));
        IS_READING.set(false);
        drop(permit);
        Box::new(move || drop(sender.send(output)))
    }));
    receiver
}

fn assign_thread(read: ReadJob) {
    match NEXT_READ.replace(ReadSlot::Closed) {
        ReadSlot::Open => NEXT_READ.set(ReadSlot::Filled(read)),
        unavailable => {
            NEXT_READ.set(unavailable);
            spawn_blocking(move || {
                let deliver_output = read();
                deliver_output();
            });
        }
    }
}

/// Returns the first read that `poll` starts. The caller must run it.
pub(super) fn catch_first(poll: impl FnOnce()) -> Option<ReadJob> {
    NEXT_READ.set(ReadSlot::Open);
    poll();
    match NEXT_READ.replace(ReadSlot::Closed) {
        ReadSlot::Filled(read) => Some(read),
        ReadSlot::Open | ReadSlot::Closed => None,
    }
}

/// Propagates a panic.
pub(super) async fn receive_output<T>(receiver: OutputReceiver<T>) -> T {
    match receiver.await {
        Ok(Ok(output)) => output,
        Ok(Err(panic)) => resume_unwind(panic),
        // The runtime is shutting down, so no caller waits for the result.
        Err(_) => std::future::pending().await,
    }
}
