//! Suspends the tasks of a simulated process: while the gate is shut, they are not polled.

use model::lock;
use std::cell::RefCell;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

thread_local! {
    static POLLED_PROCESS: RefCell<Option<Arc<str>>> = const { RefCell::new(None) };
}

/// The gate is open initially. Cheap to clone.
#[derive(Clone, Default)]
pub struct TaskGate(Arc<Mutex<TaskGateState>>);

#[derive(Default)]
struct TaskGateState {
    process: Option<Arc<str>>,
    shut: bool,
    waiting: Vec<Waker>,
}

/// A future that is polled only while its gate is open.
pub struct GatedFuture<F> {
    gate: TaskGate,
    future: Pin<Box<F>>,
}

impl TaskGate {
    pub fn for_process(name: &str) -> TaskGate {
        TaskGate(Arc::new(Mutex::new(TaskGateState { process: Some(name.into()), ..TaskGateState::default() })))
    }

    /// Returns the process of the innermost gate around the running code. A simulation gives each its own wall clock.
    pub fn polled_process() -> Option<Arc<str>> {
        POLLED_PROCESS.with_borrow(Clone::clone)
    }

    pub fn shut(&self) {
        lock(&self.0).shut = true;
    }

    pub fn open(&self) {
        let mut state = lock(&self.0);
        state.shut = false;
        let waiting = std::mem::take(&mut state.waiting);
        drop(state);
        waiting.into_iter().for_each(Waker::wake);
    }

    pub fn wrap_future<F: Future>(&self, future: F) -> GatedFuture<F> {
        GatedFuture { gate: self.clone(), future: Box::pin(future) }
    }
}

impl<F: Future> Future for GatedFuture<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let mut state = lock(&self.gate.0);
        if state.shut {
            state.waiting.push(context.waker().clone());
            return Poll::Pending;
        }
        let outer = POLLED_PROCESS.replace(state.process.clone());
        drop(state);
        let polled = self.future.as_mut().poll(context);
        POLLED_PROCESS.set(outer);
        polled
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::time::{Instant, sleep, timeout};

    #[tokio::test(start_paused = true)]
    async fn tasks_stop_while_the_gate_is_shut() {
        let gate = TaskGate::default();
        let begun = Instant::now();
        let mut nap = gate.wrap_future(sleep(Duration::from_secs(1)));
        gate.shut();
        assert!(timeout(Duration::from_secs(5), &mut nap).await.is_err(), "it slept on");
        gate.open();
        nap.await;
        assert_eq!(begun.elapsed(), Duration::from_secs(5));
    }
}
