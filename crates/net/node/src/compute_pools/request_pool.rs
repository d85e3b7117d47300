//! Runs the handlers of requests off the threads that serve sockets.
//!
//! Most handlers parse a query, wait for one read, and write its result. Waking a thread costs as much as a small read,
//! so the thread that has polled a handler also runs the read that it started, and then polls it again. Meanwhile the
//! handler is free: another thread polls it when something else wakes it, and it can be dropped.

use super::ComputePools;
use super::read_job::{self, receive_output};
use crate::read_permits::{ReadPermit, ReadPermits};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::lock;
use std::convert::Infallible;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex};
use std::task::{Context, Wake, Waker};
use tokio::sync::{Notify, oneshot};
use tokio::task::spawn_blocking;

impl ComputePools {
    /// Runs a future that may compute for long between two waits. It holds a thread only while it computes, and
    /// `holder` gets more than one thread only while others need none.
    ///
    /// Dropping the returned future drops `future` at its next wait.
    pub async fn poll_fairly<T: Send + 'static>(
        &self,
        holder: &str,
        future: impl Future<Output = T> + Send + 'static,
    ) -> T {
        let future = Box::pin(future);
        if self.inline {
            return future.await;
        }

        let (sender, receiver) = oneshot::channel();
        let handler = AssertUnwindSafe(future).catch_unwind().map(|output| drop(sender.send(output)));
        let task = AbandonOnDrop(RequestTask::new(handler.boxed(), self.requests.clone(), holder));
        tokio::select! {
            biased;
            output = receive_output(receiver) => output,
            never = task.0.clone().schedule() => match never {},
        }
    }
}

/// A handler, and the waker for it.
struct RequestTask {
    state: Mutex<RequestTaskState>,
    permits: ReadPermits,
    holder: String,
    /// Notified when the handler was woken and no thread has it.
    needs_thread: Notify,
}

struct RequestTaskState {
    /// `None` while a thread has it, and after its end.
    handler: Option<BoxFuture<'static, ()>>,
    /// Whether it was woken since its last poll began.
    is_woken: bool,
    is_abandoned: bool,
}

impl RequestTask {
    fn new(handler: BoxFuture<'static, ()>, permits: ReadPermits, holder: &str) -> Arc<RequestTask> {
        let state = Mutex::new(RequestTaskState { handler: Some(handler), is_woken: false, is_abandoned: false });
        Arc::new(RequestTask { state, permits, holder: holder.to_owned(), needs_thread: Notify::new() })
    }

    /// Gives the handler a thread whenever it needs one.
    async fn schedule(self: Arc<Self>) -> Infallible {
        loop {
            let permit = self.permits.acquire(&self.holder).await;
            let task = self.clone();
            spawn_blocking(move || task.run(permit));
            self.needs_thread.notified().await;
        }
    }

    /// Polls the handler and runs its reads, until it waits for something else.
    fn run(self: Arc<Self>, permit: ReadPermit) {
        let mut next = self.take_handler(permit);
        while let Some((handler, permit)) = next {
            let started = read_job::catch_first(|| self.poll(handler));
            drop(permit);
            let Some(read) = started else { return };

            let deliver_output = read();
            // Taking the handler first keeps the output from waking another thread for it.
            let permit = self.permits.acquire(&self.holder).now_or_never();
            next = permit.and_then(|permit| self.take_handler(permit));
            deliver_output();
        }
    }

    fn take_handler(&self, permit: ReadPermit) -> Option<(BoxFuture<'static, ()>, ReadPermit)> {
        let handler = lock(&self.state).handler.take()?;
        Some((handler, permit))
    }

    fn poll(self: &Arc<Self>, mut handler: BoxFuture<'static, ()>) {
        lock(&self.state).is_woken = false;
        let waker = Waker::from(self.clone());
        if handler.as_mut().poll(&mut Context::from_waker(&waker)).is_ready() {
            return;
        }

        let mut state = lock(&self.state);
        if state.is_abandoned {
            // Dropping the handler may wake this task, which needs the lock.
            drop(state);
            return;
        }
        state.handler = Some(handler);
        if state.is_woken {
            self.needs_thread.notify_one();
        }
    }
}

impl Wake for RequestTask {
    fn wake(self: Arc<Self>) {
        let mut state = lock(&self.state);
        state.is_woken = true;
        if state.handler.is_some() {
            self.needs_thread.notify_one();
        }
    }
}

struct AbandonOnDrop(Arc<RequestTask>);

impl Drop for AbandonOnDrop {
    fn drop(&mut self) {
        let mut state = lock(&self.0.state);
        state.is_abandoned = true;
        let handler = state.handler.take();
        drop(state);
        drop(handler);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;
    use std::thread;

    async fn read<T: Send + 'static>(compute: &ComputePools, work: impl FnOnce() -> T + Send + 'static) -> T {
        compute.read(compute.read_permits().acquire("a").await, work).await
    }

    #[tokio::test]
    async fn a_handler_and_its_reads_run_on_one_thread() {
        let compute = ComputePools::new(2);
        let pools = compute.clone();
        let place = || (thread::current().id(), crate::is_read_thread());
        let handler = async move { [place(), read(&pools, place).await, read(&pools, place).await, place()] };

        let places = compute.poll_fairly("a", handler).await;
        let id = places[0].0;
        assert_eq!(places, [(id, false), (id, true), (id, true), (id, false)]);
        assert_ne!(id, thread::current().id());
    }

    /// A streamed response depends on this: its read waits until the handler has taken a piece.
    #[tokio::test]
    async fn a_handler_continues_while_its_reads_run() {
        let compute = ComputePools::new(2);
        let pools = compute.clone();
        let handler = async move {
            let (begun, has_begun) = oneshot::channel();
            let (resume, resumed) = mpsc::channel();
            let first = read(&pools, move || begun.send(()).is_ok() && resumed.recv().is_ok());
            let second = async {
                has_begun.await.expect("it begins");
                read(&pools, move || resume.send(()).is_ok()).await
            };
            tokio::join!(first, second)
        };
        assert_eq!(compute.poll_fairly("a", handler).await, (true, true));
    }

    #[tokio::test]
    async fn a_handler_can_be_dropped_while_its_read_runs() {
        let compute = ComputePools::new(2);
        let pools = compute.clone();
        let (begun, has_begun) = oneshot::channel();
        let (ended, has_ended) = oneshot::channel();
        let handler = async move {
            let (_alive, handler_life) = mpsc::channel::<()>();
            read(&pools, move || begun.send(()).and_then(|()| ended.send(handler_life.recv().is_err()).map_err(drop)))
                .await
        };
        tokio::select! {
            _ = compute.poll_fairly("a", handler) => panic!("the read ended by itself"),
            _ = has_begun => {}
        }
        assert_eq!(has_ended.await, Ok(true));
    }

    #[tokio::test]
    #[should_panic(expected = "on purpose")]
    async fn the_panic_of_a_read_reaches_the_caller() {
        let compute = ComputePools::new(2);
        let pools = compute.clone();
        compute.poll_fairly("a", async move { read::<()>(&pools, || panic!("on purpose")).await }).await;
    }

    /// The runtime has a single thread, so this ends only if the busy future runs on another one.
    #[tokio::test]
    async fn a_busy_future_delays_only_its_own_holder() {
        let compute = ComputePools::new(2);
        let (begun, has_begun) = oneshot::channel();
        let (finish, finished) = mpsc::channel::<()>();
        let busy = compute.poll_fairly("a", async move {
            tokio::task::yield_now().await;
            begun.send(()).expect("the test waits");
            finished.recv().is_ok()
        });
        let others = async {
            has_begun.await.expect("it begins");
            let mut own = Box::pin(compute.poll_fairly("a", async { "own" }));
            tokio::select! {
                biased;
                _ = &mut own => panic!("a second thread for the same holder"),
                other = compute.poll_fairly("b", async { "other" }) => assert_eq!(other, "other"),
            }
            finish.send(()).expect("it still runs");
            own.await
        };
        assert_eq!(tokio::join!(busy, others), (true, "own"));
    }
}
