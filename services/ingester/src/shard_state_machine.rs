//! A shard as the state machine of its Raft group.

use crate::control::ControlReplica;
use crate::shard::LocalShard;
use crate::shard_snapshot::FlushPosition;
use bytes::Bytes;
use consensus::{CommittedEntry, FollowerMode, RaftGroup, StateMachine};
use prost::Message;
use std::sync::Arc;

pub struct ShardStateMachine {
    pub shard: Arc<LocalShard>,
    pub control: ControlReplica,
}

impl StateMachine for ShardStateMachine {
    /// Followers keep the log and have no head, unless they are standbys.
    fn follower_mode(&self) -> FollowerMode {
        FollowerMode::KeepLog
    }

    fn on_open(&mut self, group: &RaftGroup) {
        self.shard.set_group(group.clone());
    }

    fn apply(&mut self, entry: CommittedEntry) -> Bytes {
        self.shard.apply(entry).encode_to_vec().into()
    }

    fn restore(&mut self, index: u64, snapshot: Bytes) {
        // Rows that the catalog has in segments are not added to the head again.
        let known = self.control.catalog().shard(self.shard.id);
        self.shard.restore(index, snapshot, FlushPosition { through: known.through, version: known.version });
    }

    fn on_leadership(&mut self, term: Option<u64>) {
        self.shard.change_leadership(term);
    }
}
