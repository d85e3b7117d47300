//! Keeps work that can take long from holding up other work.

use node::run_blocking;
use std::task::Poll;
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;

/// How long a loop keeps its thread.
const SLICE_DURATION: Duration = Duration::from_millis(20);

/// Awaits `work`, and gives up `permit` after `max_time` at the latest, so that slow work does not hold up others.
pub async fn hold_at_most<P, T>(permit: P, max_time: Duration, mut work: impl Future<Output = T> + Unpin) -> T {
    let quick = tokio::time::timeout(max_time, &mut work).await;
    drop(permit);
    if let Ok(result) = quick { result } else { work.await }
}

/// Limits how many threads the tasks of one tenant keep busy. Without it, a tenant could occupy all blocking threads of
/// the process.
pub struct ThreadQuota(Semaphore);

impl ThreadQuota {
    pub fn new(threads: usize) -> ThreadQuota {
        ThreadQuota(Semaphore::new(threads))
    }

    /// [`node::poll_blocking`] within the quota. Work that waits does not count.
    pub async fn poll<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = Box::pin(work);
        loop {
            let thread = self.0.acquire().await;
            let polled =
                std::future::poll_fn(|context| Poll::Ready(run_blocking(|| work.as_mut().poll(context)))).await;
            drop(thread);
            match polled {
                Poll::Ready(result) => return result,
                // `work` has registered the waker of this task.
                Poll::Pending => futures::pending!(),
            }
        }
    }
}

/// Lets a long loop pause, so that deadlines take effect and other work of its tenant gets a turn.
pub struct TimeSlice(Instant);

impl TimeSlice {
    pub fn begin() -> TimeSlice {
        TimeSlice(Instant::now())
    }

    pub fn is_over(&self) -> bool {
        self.0.elapsed() >= SLICE_DURATION
    }

    pub async fn yield_if_over(&mut self) {
        if self.is_over() {
            tokio::task::yield_now().await;
            *self = TimeSlice::begin();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use tokio::sync::Barrier;

    #[tokio::test(flavor = "multi_thread", worker_threads = 4)]
    async fn a_quota_counts_work_that_runs_and_not_work_that_waits() {
        let shared = Arc::new((ThreadQuota::new(1), Barrier::new(8), AtomicUsize::new(0)));
        let mut tasks = tokio::task::JoinSet::new();
        for _ in 0..8 {
            let shared = shared.clone();
            tasks.spawn(async move {
                let (quota, all_waiting, running) = &*shared;
                let work = async {
                    for _ in 0..50 {
                        assert_eq!(running.fetch_add(1, Ordering::SeqCst), 0);
                        std::thread::yield_now();
                        running.fetch_sub(1, Ordering::SeqCst);
                        all_waiting.wait().await;
                    }
                };
                quota.poll(work).await;
            });
        }
        tasks.join_all().await;
    }
}
