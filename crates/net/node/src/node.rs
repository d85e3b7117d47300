//! Owns the tasks of a process: names them, signals them to stop, waits for them, and reports those that did not end.

use crate::abort_on_drop::AbortOnDrop;
use crate::compute_pools::ComputePools;
use crate::health::ProcessHealth;
use crate::memory_watcher;
use crate::stop_signal::StopSignal;
use crate::task_gate::TaskGate;
use futures::future::BoxFuture;
use model::lock;
use settings::SettingsSources;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

/// Handle of the process. Cheap to clone.
#[derive(Clone)]
pub struct ProcessNode {
    inner: Arc<ProcessNodeState>,
}

struct ProcessNodeState {
    stop: watch::Sender<bool>,
    /// Its receivers decide when a requested stop begins.
    stop_request: watch::Sender<bool>,
    failure: OnceLock<String>,
    tasks: Mutex<Vec<(String, JoinHandle<()>)>>,
    compute: ComputePools,
    health: ProcessHealth,
    sources: SettingsSources,
    gate: Option<TaskGate>,
}

impl ProcessNode {
    /// `cores` limits the concurrency of each kind of CPU-bound work.
    pub fn new(cores: usize) -> ProcessNode {
        ProcessNode::from_parts(ComputePools::new(cores), SettingsSources::default(), None)
    }

    /// Like `new`, with the sources of the settings. Must be called within the runtime, because it starts a task that
    /// adjusts the memory limit of queries.
    pub fn with_sources(cores: usize, sources: SettingsSources) -> ProcessNode {
        let memory = memory_watcher::create_pool(&sources);
        let node = ProcessNode::from_parts(ComputePools::for_memory(cores, memory.clone()), sources, None);
        node.spawn_until_stop("memory", memory_watcher::adjust_limit(memory, node.compute().memory_uses()));
        node
    }

    /// Creates a process of a simulation. CPU-bound work runs synchronously on the calling thread, and tasks are
    /// suspended while the gate is shut.
    #[doc(hidden)]
    pub fn simulated(gate: TaskGate) -> ProcessNode {
        ProcessNode::from_parts(ComputePools::inline(), SettingsSources::default(), Some(gate))
    }

    fn from_parts(compute: ComputePools, sources: SettingsSources, gate: Option<TaskGate>) -> ProcessNode {
        let state = ProcessNodeState {
            stop: watch::Sender::new(false),
            stop_request: watch::Sender::new(false),
            failure: OnceLock::new(),
            tasks: Mutex::default(),
            compute,
            health: ProcessHealth::default(),
            sources,
            gate,
        };
        ProcessNode { inner: Arc::new(state) }
    }

    pub fn sources(&self) -> &SettingsSources {
        &self.inner.sources
    }

    pub fn stop_signal(&self) -> StopSignal {
        StopSignal(self.inner.stop.subscribe())
    }

    pub fn health(&self) -> &ProcessHealth {
        &self.inner.health
    }

    pub fn compute(&self) -> &ComputePools {
        &self.inner.compute
    }

    /// Runs a task until it ends. If it panics, its name is logged and the process stops.
    pub fn spawn(&self, name: impl Into<String>, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_boxed(name.into(), Box::pin(task));
    }

    /// Runs a task that has nothing to finish, and drops it at the stop signal.
    pub fn spawn_until_stop(&self, name: &str, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_boxed_until_stop(name, Box::pin(task));
    }

    /// Runs a short task that ends with `tasks` at the latest. A simulation suspends it with its process.
    pub fn spawn_in<T: Send + 'static>(&self, tasks: &mut JoinSet<T>, task: impl Future<Output = T> + Send + 'static) {
        match &self.inner.gate {
            None => tasks.spawn(task),
            Some(gate) => tasks.spawn(gate.wrap_future(task)),
        };
    }

    fn spawn_boxed_until_stop(&self, name: &str, task: BoxFuture<'static, ()>) {
        let mut stopping = self.stop_signal();
        self.spawn(name, async move {
            tokio::select! {
                () = stopping.wait() => {}
                () = task => {}
            }
        });
    }

    fn spawn_boxed(&self, name: String, task: BoxFuture<'static, ()>) {
        let named = name.clone();
        let stop = self.inner.stop.clone();
        let running = match &self.inner.gate {
            None => tokio::spawn(task),
            Some(gate) => tokio::spawn(gate.wrap_future(task)),
        };
        let watched = tokio::spawn(async move {
            let guard = AbortOnDrop(running);
            if let Err(error) = guard.join().await
                && let Ok(panic) = error.try_into_panic()
            {
                let text = panic.downcast_ref::<String>().map(String::as_str);
                let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("");
                tracing::error!(task = named, panic = text, "task panicked; stopping the process");
                stop.send_replace(true);
            }
        });
        lock(&self.inner.tasks).push((name, watched));
    }

    /// Runs `preparation` between a request to stop and the stop signal, while all other tasks still work. A process has
    /// at most one.
    pub fn spawn_before_stop(&self, name: &str, preparation: impl Future<Output = ()> + Send + 'static) {
        let mut request = StopSignal(self.inner.stop_request.subscribe());
        let node = self.clone();
        self.spawn_until_stop(name, async move {
            request.wait().await;
            preparation.await;
            node.stop();
        });
    }

    /// Stops the process after the task of `spawn_before_stop`, or at once if there is none.
    pub fn request_stop(&self) {
        if self.inner.stop_request.send(true).is_err() {
            self.stop();
        }
    }

    /// Stops the process, which then prints `why` and exits with code 1.
    pub fn fail(&self, why: String) {
        let _ = self.inner.failure.set(why);
        self.stop();
    }

    pub(crate) fn failure(&self) -> Option<String> {
        self.inner.failure.get().cloned()
    }

    /// Signals all tasks to stop.
    pub fn stop(&self) {
        self.inner.stop.send_replace(true);
    }

    /// Signals all tasks to stop and waits for them, the newest first. Aborts those that have not ended by the
    /// deadline, and returns their names.
    pub async fn drain(&self, deadline: Duration) -> Vec<String> {
        self.stop();
        let end = tokio::time::Instant::now() + deadline;
        let mut late = Vec::new();
        loop {
            let task = lock(&self.inner.tasks).pop();
            let Some((name, mut task)) = task else { return late };
            if tokio::time::timeout_at(end, &mut task).await.is_err() {
                task.abort();
                late.push(name);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn drain_stops_tasks_and_names_late_ones() {
        let node = ProcessNode::new(2);
        let mut stopping = node.stop_signal();
        node.spawn("obedient", async move { stopping.wait().await });
        node.spawn("deaf", std::future::pending());
        assert_eq!(node.drain(Duration::from_secs(5)).await, ["deaf"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_requested_stop_waits_for_the_preparation() {
        let unprepared = ProcessNode::new(2);
        unprepared.request_stop();
        assert!(unprepared.stop_signal().is_set());

        let node = ProcessNode::new(2);
        let minute = Duration::from_secs(60);
        node.spawn_before_stop("slow", async move { tokio::time::sleep(minute).await });
        tokio::time::sleep(2 * minute).await;
        let requested = tokio::time::Instant::now();
        node.request_stop();
        node.stop_signal().wait().await;
        assert_eq!(requested.elapsed(), minute);
    }

    #[tokio::test(start_paused = true)]
    async fn a_panic_stops_the_process() {
        let node = ProcessNode::new(2);
        node.spawn("clumsy", async { panic!("on purpose") });
        node.stop_signal().wait().await;
        assert!(node.drain(Duration::from_secs(1)).await.is_empty());
    }
}
