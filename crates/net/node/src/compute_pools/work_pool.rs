//! The permits for one kind of work, and how much they are used.

use model::lock;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use telemetry::Exposition;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

#[derive(Debug)]
pub struct WorkPool {
    name: &'static str,
    threads: usize,
    permits: Arc<Semaphore>,
    running: TaskMeter,
    waiting: TaskMeter,
}

impl WorkPool {
    pub fn new(name: &'static str, threads: usize) -> WorkPool {
        let (running, waiting) = Default::default();
        WorkPool { name, threads, permits: Arc::new(Semaphore::new(threads)), running, waiting }
    }

    /// Waits for a thread, which is in use until the result is dropped.
    pub async fn acquire(&self) -> (MeteredTask, Option<OwnedSemaphorePermit>) {
        let mut permit = self.permits.clone().try_acquire_owned().ok();
        if permit.is_none() {
            let _waiting = self.waiting.enter();
            // The semaphore is never closed. Without a permit the work would only be less limited.
            permit = self.permits.clone().acquire_owned().await.ok();
        }
        (self.running.enter(), permit)
    }

    pub fn threads(&self) -> usize {
        self.threads
    }

    pub fn has_idle_thread(&self) -> bool {
        self.permits.available_permits() > 0
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let labels = [("pool", self.name)];
        let [busy, waited] = [&self.running, &self.waiting].map(|meter| meter.advance().total.as_secs_f64());
        out.gauge("ouro_pool_threads", "Tasks that can run at once.", &labels, self.threads as f64);
        out.float_counter("ouro_pool_busy_seconds_total", "Time that tasks ran.", &labels, busy);
        out.float_counter("ouro_pool_wait_seconds_total", "Time that tasks waited for a thread.", &labels, waited);
    }
}

/// Sums the time of tasks, including unfinished ones: a merge can outlast many scrapes.
#[derive(Debug, Clone, Default)]
struct TaskMeter(Arc<Mutex<TaskMeterState>>);

#[derive(Debug, Default)]
struct TaskMeterState {
    tasks: u32,
    total: Duration,
    updated_at: Option<Instant>,
}

pub struct MeteredTask(TaskMeter);

impl TaskMeter {
    fn enter(&self) -> MeteredTask {
        self.advance().tasks += 1;
        MeteredTask(self.clone())
    }

    fn advance(&self) -> MutexGuard<'_, TaskMeterState> {
        let mut state = lock(&self.0);
        let now = Instant::now();
        let added = (now - state.updated_at.replace(now).unwrap_or(now)) * state.tasks;
        state.total += added;
        state
    }
}

impl Drop for MeteredTask {
    fn drop(&mut self) {
        self.0.advance().tasks -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn unfinished_tasks_and_abandoned_waits_are_measured() {
        let pool = WorkPool::new("a", 1);
        let mut out = Exposition::default();
        let _running = pool.acquire().await;
        assert!(tokio::time::timeout(Duration::from_secs(2), pool.acquire()).await.is_err());
        tokio::time::advance(Duration::from_secs(3)).await;
        pool.write_metrics(&mut out);
        assert_eq!(out.metrics().iter().map(|metric| metric.value).collect::<Vec<_>>(), [1.0, 5.0, 2.0]);
    }
}
