//! What the repair of a running host shares between its threads and with its peers.
//!
//! `rounds::repair` drives the repair, `replica::damaged_entries` and `replica::rebuild` decide, `message` is their
//! protocol, and `scrub` finds damage that no read has met.

pub(crate) mod message;
pub(crate) mod scrub;

use journal::EntryDamage;
use std::collections::BTreeMap;

/// The known damage of one replica.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReplicaDamage {
    /// The entries of the log that cannot be read, by index. A replay skips the lost ones.
    pub entries: BTreeMap<u64, EntryDamage>,
    /// The replica has lost records, and has not yet received as much from the others.
    pub is_rebuilding: bool,
}

impl ReplicaDamage {
    /// Whether the replica waits for others to repair it. It cannot become leader meanwhile.
    pub fn is_pending(&self) -> bool {
        self.is_rebuilding || self.entries.values().any(|entry| !entry.is_lost)
    }
}
