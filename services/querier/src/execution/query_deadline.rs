//! Tells a running query when it must stop.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Wake, Waker};
use std::time::Duration;
use tokio::task::coop::{Unconstrained, unconstrained};
use tokio::time::{Sleep, sleep};

/// Cancels the query after a timeout or when this is dropped.
///
/// Nobody polls the query while its client does not read the response, and a task for the timer would wake another
/// thread twice for each query. So the timer's waker sets the flag itself.
pub struct QueryDeadline {
    ended: Arc<EndFlag>,
    _timer: Pin<Box<Unconstrained<Sleep>>>,
}

#[derive(Default)]
struct EndFlag(AtomicBool);

impl Wake for EndFlag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Relaxed);
    }
}

impl QueryDeadline {
    pub fn new(timeout: Duration) -> QueryDeadline {
        let ended: Arc<EndFlag> = Arc::default();
        let waker = Waker::from(ended.clone());
        // Otherwise the timer would wake early if the calling task has used up its turn.
        let mut timer = Box::pin(unconstrained(sleep(timeout)));
        if timer.as_mut().poll(&mut Context::from_waker(&waker)).is_ready() {
            waker.wake();
        }
        QueryDeadline { ended, _timer: timer }
    }

    /// Waking it ends the query at once.
    pub fn waker(&self) -> Waker {
        Waker::from(self.ended.clone())
    }

    pub fn has_ended(&self) -> bool {
        self.ended.0.load(Relaxed)
    }

    /// Returns [`Self::has_ended`] for other threads. It is called for each series, so it reads no clock.
    pub fn cancellation(&self) -> Arc<dyn Fn() -> bool + Send + Sync> {
        let ended = self.ended.clone();
        Arc::new(move || ended.0.load(Relaxed))
    }
}

impl Drop for QueryDeadline {
    fn drop(&mut self) {
        self.ended.0.store(true, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_query_is_cancelled_by_its_timeout_or_when_its_deadline_is_dropped() {
        while tokio::task::coop::has_budget_remaining() {
            tokio::task::coop::consume_budget().await;
        }
        let short = QueryDeadline::new(Duration::from_secs(2));
        let endless = QueryDeadline::new(Duration::MAX);
        sleep(Duration::from_secs(1)).await;
        assert!(!short.has_ended());
        sleep(Duration::from_secs(2)).await;
        assert!(short.has_ended());

        let is_cancelled = endless.cancellation();
        assert!(!is_cancelled());
        drop(endless);
        assert!(is_cancelled());
    }
}
