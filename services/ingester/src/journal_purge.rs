//! Removes the text of deleted rows from this node's journal, once their request is processed.
//!
//! The rows were flushed long before, but truncated entries stay in their files, and a retry may have logged them again.
//! A purge has all logs truncated up to their present end, and then retires the files. All shards share these.

use consensus::{RaftGroup, RaftHost};
use model::GroupId;
use std::collections::BTreeMap;

/// Begins empty, so that a restart repeats a purge that it may have interrupted or missed.
#[derive(Default)]
pub(crate) struct JournalPurge {
    purged_version: Option<u64>,
    /// The index through which each log must still be truncated.
    due: BTreeMap<GroupId, u64>,
}

impl JournalPurge {
    /// Returns the shards that must be flushed. Call it every few seconds. `processed_version` is the catalog version in
    /// which a delete request was last processed.
    pub fn advance(&mut self, processed_version: Option<u64>, shards: &[RaftGroup], host: &RaftHost) -> Vec<GroupId> {
        let is_new = processed_version.is_some() && processed_version != self.purged_version;
        if is_new {
            self.purged_version = processed_version;
            self.due = BTreeMap::new();
            for shard in shards {
                self.due.insert(shard.id(), shard.status().last);
            }
        }

        let due_before = self.due.len();
        self.due.retain(|id, through| shards.iter().any(|shard| shard.id() == *id && has_entries(shard, *through)));
        // Each step counts, so that a shard without a leader does not hold up the others.
        if is_new || self.due.len() < due_before {
            host.retire_journal_files();
        }
        self.due.keys().copied().collect()
    }
}

/// A new leader may have replaced the log by a shorter one.
fn has_entries(shard: &RaftGroup, through: u64) -> bool {
    let status = shard.status();
    status.first <= through.min(status.last)
}
