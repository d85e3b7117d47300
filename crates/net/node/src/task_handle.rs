//! Spawns tasks that all have one type. Tokio compiles its task machinery again for each closure and each future.

use futures::FutureExt;
use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::task::{JoinError, JoinHandle};

type AnyOutput = Box<dyn Any + Send>;

/// Like tokio's `JoinHandle`: the task continues when this is dropped.
#[derive(Debug)]
pub struct TaskHandle<T>(JoinHandle<AnyOutput>, PhantomData<fn() -> T>);

/// Like `tokio::spawn`. Use [`ProcessNode::spawn`](crate::ProcessNode::spawn) for a task that a stop must wait for.
pub fn spawn_task<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> TaskHandle<T> {
    // An `async` block would reserve the size of the task twice.
    let task = task.map(|output| Box::new(output) as AnyOutput);
    TaskHandle(spawn_boxed(Box::pin(task)), PhantomData)
}

/// Like `tokio::task::spawn_blocking`.
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> TaskHandle<T> {
    TaskHandle(spawn_boxed_blocking(Box::new(|| Box::new(work()) as AnyOutput)), PhantomData)
}

fn spawn_boxed(task: Pin<Box<dyn Future<Output = AnyOutput> + Send>>) -> JoinHandle<AnyOutput> {
    tokio::spawn(task)
}

fn spawn_boxed_blocking(work: Box<dyn FnOnce() -> AnyOutput + Send>) -> JoinHandle<AnyOutput> {
    tokio::task::spawn_blocking(work)
}

impl<T> TaskHandle<T> {
    pub fn abort(&self) {
        self.0.abort();
    }

    pub fn is_finished(&self) -> bool {
        self.0.is_finished()
    }
}

impl<T: 'static> Future for TaskHandle<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(context).map_ok(|output| *output.downcast::<T>().expect("the type of the task"))
    }
}

/// Aborts its task when it is dropped.
pub struct AbortOnDrop<T>(pub TaskHandle<T>);

impl<T: 'static> AbortOnDrop<T> {
    pub async fn join(mut self) -> Result<T, JoinError> {
        (&mut self.0).await
    }
}

impl<T> Drop for AbortOnDrop<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}
