//! The counters of a host.

use std::time::Duration;

/// Counters start when the host is opened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ConsensusStats {
    pub groups: u64,
    /// Groups that this node leads.
    pub leading: u64,
    /// Rounds that wrote to the journal.
    pub rounds: u64,
    /// How long they took to write and sync.
    pub write_time: Duration,
    /// Syncs of journal files: one per round, and two for each new file.
    pub syncs: u64,
    /// Entries that this node proposed.
    pub proposals: u64,
    /// Entries written to the journal, and their bytes.
    pub entries: u64,
    pub entry_bytes: u64,
    /// Journal files in use, and their bytes on disk.
    pub journal_segments: u64,
    pub journal_bytes: u64,
    /// Bytes of empty journal files that are kept for reuse.
    pub journal_spare_bytes: u64,
    /// How often the journal had no room for plain entries.
    pub journal_full_count: u64,
    /// Raft messages sent, and the batches that carried them.
    pub messages_sent: u64,
    pub batches_sent: u64,
    pub messages_received: u64,
    /// Messages that were malformed, for an unknown group, or dropped for lack of room.
    pub messages_dropped: u64,
    /// Snapshots that were installed from other nodes.
    pub snapshots_installed: u64,
    /// Bytes of entries in memory.
    pub cache_bytes: u64,
    /// Damaged entries and files that were repaired or replaced.
    pub repairs: u64,
}

/// The journal is under pressure when it is over this many quarters of its capacity.
const PRESSURE_QUARTERS: u64 = 3;

/// How full the journal is, in bytes.
#[derive(Debug, Clone, Copy)]
pub struct JournalFill {
    /// Includes all of the active file.
    pub used: u64,
    /// What its limit and its disk allow, in whole files.
    pub capacity: u64,
    /// The size of one file.
    pub file: u64,
}

impl JournalFill {
    /// What flushes must free to end the pressure.
    pub fn excess(&self) -> u64 {
        self.used.saturating_sub(self.capacity / 4 * PRESSURE_QUARTERS)
    }
}
