//! The answers of all heads to one query, for a thread that may block.

use crate::backends::shard_heads::HeadStream;
use crate::error::QueryError;
use crate::read_control::partial_response::PartialResponse;
use crate::read_control::read_budget::{MemoryCharge, ReadBudget};
use model::ShardId;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use transport::v1::select_reply::Reply;

/// Streams the answers of heads, so that they are never all in memory. Blocks.
pub struct HeadReplies {
    pub heads: Vec<HeadStream>,
    partial: Arc<PartialResponse>,
    runtime: Handle,
    budget: Arc<ReadBudget>,
}

impl HeadReplies {
    pub fn new(
        heads: Vec<HeadStream>,
        partial: Arc<PartialResponse>,
        runtime: Handle,
        budget: Arc<ReadBudget>,
    ) -> HeadReplies {
        HeadReplies { heads, partial, runtime, budget }
    }

    /// Returns the newest catalog version that all heads know.
    pub fn common_catalog_version(&self) -> u64 {
        self.heads.iter().map(|head| head.catalog_version).min().unwrap_or(0)
    }

    /// Skips the rest of the head that answered last.
    pub fn skip_current_head(&mut self) {
        self.heads.pop();
    }

    /// Waits until each head has sent rows or has none, but no longer than `timeout`.
    pub fn wait_for_replies(&mut self, timeout: Duration) {
        let replies = futures::future::join_all(self.heads.iter_mut().map(HeadStream::wait_for_reply));
        let _ = self.runtime.block_on(async { tokio::time::timeout(timeout, replies).await });
    }

    /// Counts bytes of received rows.
    pub fn count_read(&self, bytes: usize) {
        self.budget.count_read(bytes as u64);
    }

    pub fn new_charge(&self) -> MemoryCharge {
        self.budget.charge()
    }

    /// Returns the next reply and its shard.
    pub fn next_with_shard(&mut self) -> Option<(ShardId, Result<Reply, QueryError>)> {
        loop {
            let head = self.heads.last_mut()?;
            let shard = head.shard;
            if let Some(reply) = head.ready() {
                return Some((shard, Ok(reply)));
            }
            if let Err(error) = self.budget.check() {
                self.heads.clear();
                return Some((shard, Err(error)));
            }
            match self.runtime.block_on(head.next_reply()) {
                Ok(Some(reply)) => return Some((shard, Ok(reply))),
                Ok(None) => drop(self.heads.pop()),
                Err(error) => {
                    // The leader failed while it answered: its rows so far are valid but incomplete.
                    if let Err(error) = self.partial.skip_shard(shard, error) {
                        self.heads.clear();
                        return Some((shard, Err(error)));
                    }
                    self.heads.pop();
                }
            }
        }
    }
}

impl Iterator for HeadReplies {
    type Item = Result<Reply, QueryError>;

    fn next(&mut self) -> Option<Result<Reply, QueryError>> {
        self.next_with_shard().map(|(_, reply)| reply)
    }
}
