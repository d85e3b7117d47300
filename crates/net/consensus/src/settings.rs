//! The settings of the Raft host.

use model::{ByteSize, InvalidSetting};
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ConsensusSettings {
    /// The unit of time for elections and heartbeats. Increase it if the network between ingesters is slow.
    #[serde(with = "settings::duration")]
    pub tick: Duration,
    /// A follower starts an election after one to two times this many ticks without a message from its leader.
    pub election_ticks: usize,
    /// Ticks between heartbeats of an idle leader. At most half of `election_ticks`.
    pub heartbeat_ticks: usize,
    /// The most bytes proposed to one group and not committed yet. Further proposals are refused.
    pub max_uncommitted: ByteSize,
    /// The most bytes of entries sent to one peer and not acknowledged yet. Above it, each group sends the peer one
    /// message at a time.
    pub max_inflight: ByteSize,
    /// The minimum time between small rounds while there are concurrent writers, so that one sync serves more writes. A
    /// single writer is never delayed. Zero turns it off.
    #[serde(with = "settings::duration")]
    pub round_pace: Duration,
    /// The most bytes of committed entries of one group that wait in memory to be applied. Further proposals are
    /// refused.
    pub apply_queue: ByteSize,
    /// The most bytes of entries of all groups kept in memory, for followers and until they are committed. Older
    /// entries are read from the journal.
    pub cache: ByteSize,
    /// The number of threads that apply entries. Each group is always applied by the same thread.
    pub apply_threads: usize,
    /// The log on disk that all groups of this node share.
    pub journal: journal::JournalSettings,
}

impl Default for ConsensusSettings {
    fn default() -> ConsensusSettings {
        ConsensusSettings {
            tick: Duration::from_millis(100),
            election_ticks: 20,
            heartbeat_ticks: 4,
            max_uncommitted: ByteSize::mib(64),
            max_inflight: ByteSize::mib(64),
            round_pace: Duration::from_millis(3),
            apply_queue: ByteSize::mib(32),
            cache: ByteSize::mib(128),
            apply_threads: 2,
            journal: journal::JournalSettings::default(),
        }
    }
}

impl ConsensusSettings {
    /// Checks all fields. The error names the field, its value and its bounds.
    pub fn check(&self) -> Result<(), InvalidSetting> {
        let bad = |key: &str, why: String| Err(InvalidSetting::new(key, why).within("ingester.consensus"));
        if self.tick < Duration::from_millis(1) {
            return bad("tick", format!("is {:?}, it must be at least 1ms", self.tick));
        }
        if self.heartbeat_ticks == 0 {
            return bad("heartbeat_ticks", "is 0, it must be at least 1".to_owned());
        }
        if self.election_ticks / 2 < self.heartbeat_ticks {
            let why = format!(
                "is {}, it must be at least twice {} (heartbeat_ticks)",
                self.election_ticks, self.heartbeat_ticks
            );
            return bad("election_ticks", why);
        }
        if self.round_pace > Duration::from_millis(100) {
            return bad("round_pace", format!("is {:?}, it must be at most 100ms", self.round_pace));
        }
        if !(1..=64).contains(&self.apply_threads) {
            return bad("apply_threads", format!("is {}, it must be 1 to 64", self.apply_threads));
        }
        self.journal.check()
    }

    /// The size limit of an entry: half a journal file, so that a record and the file's other contents always fit.
    pub(crate) fn max_entry(&self) -> ByteSize {
        ByteSize(self.journal.segment_size.0 / 2)
    }
}
