//! Runs a source on a thread of its own, so that a backlog does not occupy the runtime's workers.

use agent_core::context::{LogWriter, SourceContext};
use agent_core::outbox::OutboxError;
use log_stages::PipelineRun;
use node::StopSignal;
use std::time::Duration;
use tokio::runtime::Handle;

/// How often a source looks whether a full queue has room again.
pub const ROOM_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The agent stops, or its queue has failed.
#[derive(Debug)]
pub struct SourceStopped;

impl From<OutboxError> for SourceStopped {
    fn from(_: OutboxError) -> SourceStopped {
        SourceStopped
    }
}

pub fn spawn_source(context: &SourceContext, name: String, work: impl FnOnce() + Send + 'static) {
    context.node.spawn(name, async move {
        if let Err(error) = tokio::task::spawn_blocking(work).await
            && let Ok(panic) = error.try_into_panic()
        {
            std::panic::resume_unwind(panic);
        }
    });
}

/// Lets the thread wait in ways that the stop signal ends.
#[derive(Clone)]
pub struct SourceThread {
    runtime: Handle,
    stop: StopSignal,
}

impl SourceThread {
    pub fn new(context: &SourceContext) -> SourceThread {
        SourceThread { runtime: Handle::current(), stop: context.node.stop_signal() }
    }

    pub fn check_stop(&self) -> Result<(), SourceStopped> {
        if self.stop.is_set() { Err(SourceStopped) } else { Ok(()) }
    }

    pub fn wait_for<T>(&self, future: impl Future<Output = T>) -> Result<T, SourceStopped> {
        let mut stop = self.stop.clone();
        self.runtime.block_on(async {
            tokio::select! {
                biased;
                () = stop.wait() => Err(SourceStopped),
                value = future => Ok(value),
            }
        })
    }

    pub fn sleep(&self, duration: Duration) -> Result<(), SourceStopped> {
        self.wait_for(async { tokio::time::sleep(duration).await })
    }

    /// Waits until the queues of the run's tenants take more lines.
    pub fn wait_for_room(&self, run: &PipelineRun, writer: &LogWriter) -> Result<(), SourceStopped> {
        while !run.has_room(writer) {
            self.sleep(ROOM_POLL_INTERVAL)?;
        }
        self.check_stop()
    }
}
