//! Examines a node's directory before it is opened, and replaces a journal that cannot be used by one with all that
//! is readable.
//!
//! Every start does so by itself, unless a group without other voters would lose something. `group_plan` decides what
//! each group keeps, and `folders` keeps the originals.

mod folders;
mod group_plan;

use crate::error::ConsensusError;
use crate::replica_state::ReplicaState;
use crate::snapshot::SnapshotDirectory;
use crate::state_machine::NodeId;
use bytes::Bytes;
use group_plan::{GroupPlan, GroupPlanner};
use journal::{GroupLog, Journal, JournalGap, JournalReader, JournalSettings, JournalSurvey};
use model::{ByteSize, GroupId};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};

/// Files of the new journal are as large as those of the original, so that every entry fits, and at least this large.
const MIN_FILE_BYTES: u64 = 256 << 10;

/// Something that is unreadable, and that no other voter has.
#[derive(Debug, Clone)]
pub enum LogLoss {
    /// May have held the last entries of any group. Entries that later ones prove to be missing are listed too.
    Gap(JournalGap),
    /// `remains` are its unverified bytes, if there are any.
    Entry { group: GroupId, index: u64, remains: Bytes, cause: String },
    /// The group continues from an empty state.
    Snapshot { group: GroupId },
}

impl fmt::Display for LogLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LogLoss::Gap(gap) => gap.fmt(f),
            LogLoss::Entry { group, index, cause, .. } => write!(f, "entry {index} of {group} is unreadable: {cause}"),
            LogLoss::Snapshot { group } => write!(f, "the snapshot of {group} is corrupt or missing"),
        }
    }
}

/// A plan that makes a directory usable. The journal is locked while this exists.
pub struct LogSalvage {
    dir: PathBuf,
    survey: JournalSurvey,
    groups: Vec<GroupPlan>,
    has_peers: bool,
}

/// What [`LogSalvage::apply`] has done.
#[derive(Debug, Default)]
pub struct SalvageOutcome {
    pub repairs: u64,
    /// The folder of the original files, if the journal was replaced.
    pub originals: Option<PathBuf>,
}

impl LogSalvage {
    /// Examines the directory of node `me`. Without `has_peers`, that is the only voter of all groups. Blocks on disk
    /// I/O.
    pub fn plan(dir: &Path, me: NodeId, has_peers: bool) -> Result<LogSalvage, ConsensusError> {
        folders::finish_replacement(dir).map_err(|error| ConsensusError::io("salvage", dir, &error))?;
        let survey = JournalSurvey::take(&folders::journal(dir))?;
        let snapshots = SnapshotDirectory::open(&dir.join("snapshots"), 0)?;

        let mut ids: BTreeSet<GroupId> = survey.groups.keys().copied().collect();
        ids.extend(snapshots.list()?.into_iter().map(|(group, _)| group));
        let planner = GroupPlanner { survey: &survey, snapshots: &snapshots, me, has_peers };
        let groups = ids.into_iter().map(|group| planner.plan(group)).collect::<Result<_, _>>()?;
        Ok(LogSalvage { dir: dir.to_owned(), survey, groups, has_peers })
    }

    /// What `apply` gives up for good.
    pub fn losses(&self) -> Vec<LogLoss> {
        let has_only_copy = !self.has_peers || self.groups.iter().any(|group| group.is_only_voter);
        let gaps = self.survey.gaps.iter().filter(|_| has_only_copy).cloned().map(LogLoss::Gap);
        gaps.chain(self.groups.iter().flat_map(|group| group.losses.clone())).collect()
    }

    /// Also gives up the entries of a group that has lost its snapshot, if they mean nothing without it.
    pub fn require_snapshot(&mut self, group: GroupId) {
        self.groups.iter_mut().filter(|plan| plan.group == group).for_each(GroupPlan::require_snapshot);
    }

    /// Carries the plan out. If it is interrupted, a new plan continues. Blocks on disk I/O.
    pub fn apply(self) -> Result<SalvageOutcome, ConsensusError> {
        let failed = |error| ConsensusError::io("salvage", &self.dir, &error);
        let replaces_journal = !self.survey.is_complete() || self.groups.iter().any(|group| group.is_changed);
        if replaces_journal {
            self.write_journal(&folders::begin_replacement(&self.dir).map_err(failed)?)?;
        }

        let mut outcome = SalvageOutcome::default();
        for path in self.groups.iter().flat_map(|group| &group.damaged_snapshots) {
            folders::set_aside(&self.dir, path).map_err(failed)?;
            outcome.repairs += 1;
        }
        if replaces_journal {
            outcome.originals = Some(folders::replace_journal(&self.dir).map_err(failed)?);
            outcome.repairs += 1;
        } else {
            outcome.repairs += self.survey.mend_files()?;
        }
        Ok(outcome)
    }

    fn write_journal(&self, folder: &Path) -> Result<(), ConsensusError> {
        let segment_size = ByteSize(self.survey.largest_file().0.max(MIN_FILE_BYTES));
        let settings = JournalSettings { segment_size, max_size: ByteSize(u64::MAX), reserve: ByteSize(0), sync: true };
        let mut journal = Journal::open(folder, settings)?.journal;
        self.groups.iter().try_for_each(|group| group.copy_log(&self.survey.reader, &mut journal))
    }
}

/// Salvages a directory if that loses nothing for good. Returns the number of repairs.
pub(crate) fn salvage_without_loss(dir: &Path, me: NodeId, has_peers: bool) -> Result<u64, ConsensusError> {
    let salvage = LogSalvage::plan(dir, me, has_peers)?;
    if let Some(loss) = salvage.losses().first() {
        return Err(ConsensusError::JournalCorrupt(loss.to_string()));
    }
    let outcome = salvage.apply()?;
    if let Some(originals) = outcome.originals {
        tracing::error!(originals = %originals.display(), "replaced a damaged journal; other replicas supply the rest");
    }
    Ok(outcome.repairs)
}

/// Opens the journal that was replaced last, unless all of `groups` have been rebuilt since. It may have the last good
/// copy of an entry.
pub(crate) fn open_original(dir: &Path, groups: &BTreeMap<GroupId, GroupLog>) -> Option<JournalReader> {
    let mut states = groups.values().filter_map(|log| ReplicaState::decode(log.hard_state.as_ref()?));
    if !groups.is_empty() && !states.any(|state| state.is_rebuilding && !state.removed) {
        return None;
    }
    Some(JournalSurvey::take(&folders::last_original(dir)?).ok()?.reader)
}
