//! A part of another querier's query that this querier evaluates.

use crate::error::QueryError;
use crate::read_control::read_budget::ReadBudget;
use crate::read_control::read_counters::ReadCounters;
use bytes::Bytes;
use control::catalog::ObjectName;
use eval::EvalError;
use eval::threads::SpareThreads;
use model::{ByteSize, QueryMemory, TenantId};
use node::ComputePools;
use std::sync::Arc;
use tokio::sync::mpsc;
use tonic::Status;
use transport::v1::PeerTaskReply;

/// Receives the replies of a task.
pub type TaskReplySender = mpsc::Sender<Result<PeerTaskReply, Status>>;

/// The limits of a task, and the way back to its caller. The task is cancelled when the caller disconnects.
pub struct ServedTask {
    pub tenant: TenantId,
    pub budget: Arc<ReadBudget>,
    pub max_memory: usize,
    pub memory: Arc<QueryMemory>,
    pub is_cancelled: Arc<dyn Fn() -> bool + Send + Sync>,
    pub spare_threads: Arc<SpareThreads>,
    replies: TaskReplySender,
}

impl ServedTask {
    pub fn new(
        tenant: &str,
        max_held: ByteSize,
        max_read: ByteSize,
        compute: &ComputePools,
        replies: TaskReplySender,
    ) -> Result<ServedTask, QueryError> {
        let tenant = TenantId::new(tenant).map_err(|error| QueryError::bad_input(error.to_string()))?;
        let channel = replies.clone();
        let is_cancelled: Arc<dyn Fn() -> bool + Send + Sync> = Arc::new(move || channel.is_closed());
        let memory = compute.memory().new_query();
        Ok(ServedTask {
            tenant,
            budget: ReadBudget::with_shared_memory(Some(memory.clone()), max_held, max_read, is_cancelled.clone()),
            max_memory: usize::try_from(max_held.0).unwrap_or(usize::MAX),
            memory,
            is_cancelled,
            spare_threads: compute.spare_core_fn(),
            replies,
        })
    }

    /// Sends a message of the partial result. Blocks.
    pub fn send_partial(&self, message: Vec<u8>) -> Result<(), EvalError> {
        self.send(PeerTaskReply { partial: message.into(), ..PeerTaskReply::default() })
    }

    /// Sends the last reply, with what the task has evaluated and read. Blocks.
    pub fn send_costs(&self, counters: &ReadCounters) -> Result<(), EvalError> {
        let tally = self.budget.tally();
        self.send(PeerTaskReply {
            partial: Bytes::new(),
            pages: counters.pages(),
            lines: counters.lines(),
            bytes: counters.bytes(),
            read: self.budget.read(),
            requests: tally.requests(),
            fetched: tally.bytes(),
            cached: tally.cached_bytes(),
        })
    }

    fn send(&self, reply: PeerTaskReply) -> Result<(), EvalError> {
        self.replies.blocking_send(Ok(reply)).map_err(|_| EvalError::Cancelled)
    }
}

/// Checks a name that another querier has sent, so that it can read only segments and blocks.
pub fn check_object_name(name: &str) -> Result<(), QueryError> {
    match ObjectName::parse(name) {
        Some(_) => Ok(()),
        None => Err(QueryError::bad_input(format!("{name:?} is not the name of a segment or block"))),
    }
}
