//! Ids of shards, Raft groups and batches.

use crate::Signal;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The id of a Raft group. Ids are never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct GroupId(pub u64);

impl GroupId {
    /// The group that keeps the catalog, tenants, limits and placement.
    pub const CONTROL: GroupId = GroupId(1);
}

/// The name for operators: `control`, or that of the shard.
impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match ShardId::from_group(*self) {
            Some(shard) => shard.fmt(f),
            None if *self == GroupId::CONTROL => f.write_str("control"),
            None => self.0.fmt(f),
        }
    }
}

/// A range of the hash space of one signal, replicated by one Raft group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ShardId {
    pub signal: Signal,
    pub index: u32,
}

impl ShardId {
    pub fn new(signal: Signal, index: u32) -> ShardId {
        ShardId { signal, index }
    }

    /// The Raft group that replicates this shard.
    pub fn group(self) -> GroupId {
        GroupId(u64::from(self.signal.code()) << 32 | u64::from(self.index))
    }

    pub fn from_group(group: GroupId) -> Option<ShardId> {
        let signal = Signal::from_code(u8::try_from(group.0 >> 32).ok()?)?;
        Some(ShardId { signal, index: group.0 as u32 })
    }
}

/// For example `logs-3`. Object names contain this text.
impl fmt::Display for ShardId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.signal, self.index)
    }
}

/// Identifies a batch by a hash of its content, so a retry has the same id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct BatchId(pub u128);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_name_their_shard() {
        for shard in [ShardId::new(Signal::Logs, 0), ShardId::new(Signal::Metrics, 77)] {
            assert_eq!(ShardId::from_group(shard.group()), Some(shard));
        }
        assert_eq!(ShardId::from_group(GroupId::CONTROL), None);
    }
}
