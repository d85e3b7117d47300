//! State that a host's threads and its groups' handles share.

use crate::apply::ApplyScheduler;
use crate::error::ConsensusError;
use crate::inbox::Inbox;
use crate::settings::ConsensusSettings;
use crate::snapshot::SnapshotDirectory;
use crate::state_machine::NodeId;
use crate::stats::{ConsensusStats, JournalFill};
use journal::{GroupLog, JournalReader};
use model::GroupId;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

pub(crate) use model::lock;

pub(crate) struct HostShared {
    pub me: NodeId,
    pub settings: ConsensusSettings,
    pub inbox: Inbox,
    pub reader: JournalReader,
    /// The damaged journal that a salvage has replaced, if replicas were still being rebuilt at the start.
    pub original: Option<JournalReader>,
    pub files: Arc<SnapshotDirectory>,
    pub appliers: ApplyScheduler,
    /// The journal's contents of each group when it was opened, or when the group was removed.
    pub known_logs: Mutex<BTreeMap<GroupId, GroupLog>>,
    pub phases: Mutex<HashMap<GroupId, GroupPhase>>,
    /// Senders of messages for groups that are not open here, and of vote requests by non-members.
    pub foreign_senders: Mutex<BTreeSet<(GroupId, NodeId)>>,
    pub stats: Mutex<ConsensusStats>,
    pub pressure: Mutex<Vec<GroupId>>,
    /// The size in bytes that the journal could reach on its disk, as last measured.
    pub disk_capacity: AtomicU64,
    /// What other nodes have last announced.
    pub peer_fills: Mutex<HashMap<NodeId, JournalFill>>,
    /// Set until the round thread has called `Journal::retire_files`.
    pub must_retire_files: AtomicBool,
    pub failed: OnceLock<String>,
    /// Set in simulations, which run without threads: the seed of all randomness.
    pub simulation_seed: Option<u64>,
}

/// The phase of a group that is not closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum GroupPhase {
    Opening,
    Open,
    Removing,
}

/// Entries of `foreign` that are kept until they are read.
const MAX_FOREIGN_SENDERS: usize = 1024;

impl HostShared {
    pub fn journal_fill(&self, used: u64) -> JournalFill {
        let file = self.settings.journal.segment_size.0;
        // No flush frees the active file, so that alone must not count as pressure.
        let on_disk = self.disk_capacity.load(Ordering::Relaxed).max(2 * file);
        JournalFill { used, capacity: on_disk.min(self.settings.journal.max_size.0) / file * file, file }
    }

    pub(crate) fn note_foreign(&self, group: GroupId, from: NodeId) {
        let mut foreign = lock(&self.foreign_senders);
        if foreign.len() < MAX_FOREIGN_SENDERS {
            foreign.insert((group, from));
        }
    }

    /// The reason why a call was dropped: the host failed or is stopping.
    pub(crate) fn stop_error(&self) -> ConsensusError {
        self.failed.get().map_or(ConsensusError::Stopping, |why| ConsensusError::Failed(why.clone()))
    }

    pub(crate) fn check(&self) -> Result<(), ConsensusError> {
        self.failed.get().map_or(Ok(()), |why| Err(ConsensusError::Failed(why.clone())))
    }

    pub(crate) fn fail(&self, why: String) {
        tracing::error!("raft host failed: {why}");
        let _ = self.failed.set(why);
    }
}
