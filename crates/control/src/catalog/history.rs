//! Tells the objects that a catalog has produced from all others in its bucket.
//!
//! A history is a run of the logs in which no log index and no epoch is used twice. One begins with each new control
//! group, and whenever logs go on without entries that the bucket has seen. Its id is the upper half of the epoch in the
//! name of a block, and of the term in that of a segment. So names have the shape that all releases read.

use crate::catalog::entry::BlockEntry;
use crate::catalog::gap::CatalogGap;
use crate::catalog::object_name::ObjectName;
use model::ShardId;
use serde::{Deserialize, Serialize};

const ID_SHIFT: u32 = 32;
/// Releases without ids count the forks of the log in the same bits.
const MIN_ID: u32 = 1 << 10;
/// Ids must rise, because epochs do. With random steps up to this size, two installations get the same id once in a
/// million times, and there is room for 4,000 histories at least.
const MAX_ID_STEP: u32 = 1 << 20;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct HistoryId(u32);

impl HistoryId {
    /// Shared by all installations that began before feature version 9, until their first new history.
    pub const UNNAMED: HistoryId = HistoryId(0);

    /// Returns the id in an epoch, or in a term from [`Self::tag_term`].
    pub fn of_number(number: u64) -> HistoryId {
        let id = (number >> ID_SHIFT) as u32;
        if id < MIN_ID { HistoryId::UNNAMED } else { HistoryId(id) }
    }

    /// Returns a Raft term as it stands in names.
    pub fn tag_term(self, term: u64) -> u64 {
        u64::from(self.0) << ID_SHIFT | term
    }
}

/// Returns an epoch of a later history. The lower half stays as it is, because that orders imported blocks.
pub(crate) fn epoch_of_next_history(epoch: u64, random: u32) -> Option<u64> {
    epoch.checked_add(u64::from(MIN_ID + random % MAX_ID_STEP) << ID_SHIFT)
}

impl ObjectName {
    pub fn history(&self) -> HistoryId {
        match *self {
            ObjectName::Segment { term, .. } => HistoryId::of_number(term),
            ObjectName::Block { epoch, .. } | ObjectName::Derived { epoch, .. } => HistoryId::of_number(epoch),
        }
    }
}

/// How far a catalog has followed an earlier history. That history may have gone on without it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryEnd {
    pub(crate) epoch: u64,
    /// The last log index in segments, by shard.
    pub(crate) flushed: Vec<(ShardId, u64)>,
}

impl HistoryEnd {
    /// For a history that a catalog continues without a copy from it.
    pub fn at_start(history: HistoryId) -> HistoryEnd {
        HistoryEnd { epoch: u64::from(history.0) << ID_SHIFT, flushed: Vec::new() }
    }

    pub fn history(&self) -> HistoryId {
        HistoryId::of_number(self.epoch)
    }

    /// Whether the object was begun in this history, before this point.
    pub fn includes(&self, name: &ObjectName) -> bool {
        let is_earlier = match *name {
            ObjectName::Segment { shard, after, .. } => {
                self.flushed.iter().any(|&(own, through)| own == shard && after < through)
            }
            ObjectName::Block { epoch, .. } | ObjectName::Derived { epoch, .. } => epoch <= self.epoch,
        };
        name.history() == self.history() && is_earlier
    }
}

/// Each of these can be repeated.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HistoryCommand {
    /// Begins a history, unless `after` has ended already.
    Begin { after: HistoryId, random: u32 },
    /// Opens the gaps of objects that are still unknown.
    KeepUnknown { gaps: Vec<CatalogGap> },
    /// Lets the janitor delete objects of other histories, whose rows the catalog has elsewhere.
    Discard { names: Vec<String> },
    /// Records that discarded objects have left the bucket.
    ForgetDiscarded { names: Vec<String> },
    /// Closes gaps, and lists the blocks that have their rows. Refused if one of the gaps is closed already. Needs the
    /// lease of this epoch.
    Reclaim { epoch: u64, gaps: Vec<String>, blocks: Vec<BlockEntry> },
}

impl HistoryCommand {
    pub fn begin_after(after: HistoryId) -> HistoryCommand {
        HistoryCommand::Begin { after, random: rand::random() }
    }
}
