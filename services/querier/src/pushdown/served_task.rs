//! A task that this querier evaluates: for another querier, or as the hedge of a task that it has sent.

use crate::read_control::read_budget::ReadBudget;
use crate::read_control::read_counters::ReadCounters;
use bytes::Bytes;
use eval::EvalError;
use eval::threads::SpareThreads;
use logql::LogqlOptions;
use model::{ByteSize, TenantId};
use promql::PromqlOptions;
use std::sync::Arc;
use transport::v1::PeerTaskReply;

/// The limits of a task, and the way back to its caller.
pub struct ServedTask<'c> {
    pub tenant: TenantId,
    pub budget: Arc<ReadBudget>,
    pub spare_threads: Arc<SpareThreads>,
    /// May block.
    pub send_reply: &'c (dyn Fn(PeerTaskReply) -> Result<(), EvalError> + Sync),
}

impl ServedTask<'_> {
    pub fn logql_options(&self) -> LogqlOptions {
        LogqlOptions {
            max_memory: ByteSize(self.budget.limit()).as_usize(),
            shared_memory: self.budget.shared_memory(),
            is_cancelled: self.budget.cancellation(),
            spare_threads: self.spare_threads.clone(),
            ..LogqlOptions::default()
        }
    }

    pub fn promql_options(&self) -> PromqlOptions {
        PromqlOptions {
            max_memory: ByteSize(self.budget.limit()).as_usize(),
            shared_memory: self.budget.shared_memory(),
            is_cancelled: self.budget.cancellation(),
            spare_threads: self.spare_threads.clone(),
            ..PromqlOptions::default()
        }
    }

    /// Sends a message of the partial result. Blocks.
    pub fn send_partial(&self, message: Vec<u8>) -> Result<(), EvalError> {
        (self.send_reply)(PeerTaskReply { partial: message.into(), ..PeerTaskReply::default() })
    }

    /// Sends the last reply, with what the task has evaluated and read. Blocks.
    pub fn send_costs(&self, counters: &ReadCounters) -> Result<(), EvalError> {
        let tally = self.budget.tally();
        (self.send_reply)(PeerTaskReply {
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
}
