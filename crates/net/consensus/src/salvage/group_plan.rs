//! Decides what one group keeps of damaged files, and copies that to a new journal.
//!
//! The only voter keeps every readable entry, and gets empty ones in place of the others. Any other replica must never
//! differ from its leader, so it keeps its log up to the first doubt and is rebuilt from there.

use super::LogLoss;
use crate::entry_mark::{entry_from_record, is_member_change};
use crate::error::ConsensusError;
use crate::raft_protobuf::decode_change;
use crate::replica_log::TrackedEntries;
use crate::replica_state::{INITIAL_INDEX, LogBase, ReplicaState};
use crate::snapshot::SnapshotDirectory;
use crate::state_machine::NodeId;
use bytes::Bytes;
use journal::{Journal, JournalEntry, JournalError, JournalReader, JournalRound, JournalSurvey};
use model::GroupId;
use raft::eraftpb::ConfChangeType;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// Bytes of entries that are copied with one sync.
const COPY_ROUND_BYTES: usize = 4 << 20;

pub(super) struct GroupPlan {
    pub group: GroupId,
    pub is_only_voter: bool,
    /// The group cannot be opened from the present journal.
    pub is_changed: bool,
    pub losses: Vec<LogLoss>,
    pub damaged_snapshots: Vec<PathBuf>,
    state: ReplicaState,
    /// The last entry to keep.
    last: u64,
    /// The entries among `losses`.
    lost_indexes: BTreeSet<u64>,
}

pub(super) struct GroupPlanner<'a> {
    pub survey: &'a JournalSurvey,
    pub snapshots: &'a SnapshotDirectory,
    pub me: NodeId,
    pub has_peers: bool,
}

impl GroupPlanner<'_> {
    pub(super) fn plan(&self, group: GroupId) -> Result<GroupPlan, ConsensusError> {
        let stored = self.survey.groups.get(&group).and_then(|log| log.hard_state.as_ref());
        let state = stored.map(|bytes| ReplicaState::decode_stored(group, bytes)).transpose()?.unwrap_or_default();
        let mut plan = GroupPlan {
            group,
            is_only_voter: false,
            is_changed: false,
            losses: Vec::new(),
            damaged_snapshots: Vec::new(),
            state,
            last: 0,
            lost_indexes: BTreeSet::new(),
        };
        if plan.state.removed {
            plan.state.is_rebuilding |= !self.survey.gaps.is_empty();
            return Ok(plan);
        }

        let lost_snapshot = self.find_base(&mut plan)?;
        plan.last = self.find_last(group, &plan.state.base);
        // The membership of a replica that is catching up may be long past.
        let is_current = !plan.state.is_rebuilding && plan.last >= plan.state.removed_last.1;
        let voters = self.find_voters(&plan);
        plan.is_only_voter =
            !self.has_peers || (is_current && voters.as_ref().is_some_and(|ids| ids.iter().eq([&self.me.0])));

        if plan.is_only_voter {
            self.keep_readable(&mut plan, lost_snapshot);
        } else if lost_snapshot.is_some() {
            plan.begin_rebuild(&self.survey.reader, 0);
            plan.state.base = LogBase::default();
            plan.state.has_snapshot_file = false;
        } else if voters.is_none() || !self.survey.gaps.is_empty() {
            plan.begin_rebuild(&self.survey.reader, self.find_last_certain(&plan));
        }
        Ok(plan)
    }

    /// Takes the base from the newest good snapshot. If the log needs one and has none, returns the index of that.
    fn find_base(&self, plan: &mut GroupPlan) -> Result<Option<u64>, ConsensusError> {
        let recorded = plan.state.base.index;
        let mut newest_damaged = 0;
        for index in self.snapshots.indexes(plan.group)?.into_iter().rev() {
            match self.snapshots.read(plan.group, index) {
                Ok(_) if index < recorded => break,
                Ok(snapshot) => {
                    plan.state.base = snapshot.base;
                    plan.state.has_snapshot_file = true;
                    // A crash can leave an older snapshot, which the log no longer continues.
                    plan.is_changed = self.survey.reader.bounds(plan.group).0 > index + 1;
                    return Ok(None);
                }
                Err(ConsensusError::Corrupt { .. }) => {
                    plan.damaged_snapshots.push(self.snapshots.path(plan.group, index));
                    newest_damaged = newest_damaged.max(index);
                }
                Err(error) => return Err(error),
            }
        }

        let (first, last) = self.survey.reader.bounds(plan.group);
        let is_needed =
            plan.state.has_snapshot_file || first - 1 > recorded.max(INITIAL_INDEX) || newest_damaged > last;
        Ok(is_needed.then_some(recorded.max(first - 1).max(newest_damaged)))
    }

    /// A snapshot replaces a log that contradicts it.
    fn find_last(&self, group: GroupId, base: &LogBase) -> u64 {
        let reader = &self.survey.reader;
        let term_at_base = reader.locate(group, base.index).and_then(|_| reader.term(group, base.index));
        match term_at_base {
            Some(term) if term != base.term => base.index,
            _ => reader.bounds(group).1.max(base.index),
        }
    }

    /// All nodes that may have a vote. `None` if a change of members may be unreadable.
    fn find_voters(&self, plan: &GroupPlan) -> Option<BTreeSet<u64>> {
        let reader = &self.survey.reader;
        let state = &plan.state;
        let mut voters: BTreeSet<u64> = state.base.members.voters.iter().copied().collect();
        for index in state.tracked.range(state.base.index + 1..).copied().take_while(|index| *index <= plan.last) {
            let Ok(record) = reader.read(plan.group, index) else {
                reader.read_remains(plan.group, index).kind.filter(|kind| !is_member_change(*kind))?;
                continue;
            };
            let Some(Ok(change)) = decode_change(&entry_from_record(record)) else { continue };
            for single in change.changes.iter() {
                if single.change_type == ConfChangeType::AddNode {
                    voters.insert(single.node_id);
                } else if index <= state.hard_state.commit {
                    voters.remove(&single.node_id);
                }
            }
        }
        Some(voters)
    }

    /// A gap may hide that a new leader has replaced the entries before it. An entry of the same term rules that out.
    fn find_last_certain(&self, plan: &GroupPlan) -> u64 {
        let term = |index| self.survey.reader.term(plan.group, index);
        let is_doubtful = |index: &u64| term(*index) != term(*index - 1) && self.survey.follows_gap(plan.group, *index);
        (plan.state.base.index + 2..=plan.last).find(is_doubtful).map_or(plan.last, |index| index - 1)
    }

    fn keep_readable(&self, plan: &mut GroupPlan, lost_snapshot: Option<u64>) {
        let group = plan.group;
        if lost_snapshot.is_some() || plan.state.base.index == 0 {
            plan.state.base = LogBase::initial(vec![self.me.0], lost_snapshot.unwrap_or(0));
            plan.state.has_snapshot_file = false;
            plan.last = plan.last.max(plan.state.base.index);
            plan.losses.extend(lost_snapshot.map(|_| LogLoss::Snapshot { group }));
        }

        let reader = &self.survey.reader;
        for index in plan.state.base.index + 1..=plan.last {
            let cause = match reader.read(group, index) {
                Ok(_) => continue,
                Err(JournalError::NotFound { .. }) => "its record is missing".to_owned(),
                Err(error) => error.to_string(),
            };
            plan.losses.push(LogLoss::Entry {
                group,
                index,
                remains: reader.read_remains(group, index).payload,
                cause,
            });
            plan.lost_indexes.insert(index);
        }
        plan.is_changed |= !plan.losses.is_empty();
    }
}

impl GroupPlan {
    pub(super) fn require_snapshot(&mut self) {
        if matches!(self.losses.first(), Some(LogLoss::Snapshot { .. })) {
            self.state.base.index = self.last;
        }
    }

    fn begin_rebuild(&mut self, original: &JournalReader, last: u64) {
        self.state.begin_rebuild(self.original_end(original));
        self.last = last;
        self.is_changed = true;
    }

    /// Term and index of the last entry that the original shows.
    fn original_end(&self, original: &JournalReader) -> (u64, u64) {
        (original.term(self.group, self.last).unwrap_or(self.state.base.term), self.last)
    }

    pub(super) fn copy_log(&self, original: &JournalReader, journal: &mut Journal) -> Result<(), ConsensusError> {
        let mut state = self.state.clone();
        let mut term = state.base.term;
        let mut round = JournalRound::new();
        let mut round_bytes = 0;
        round.reset_log(self.group, state.base.index + 1);

        for index in state.base.index + 1..=self.last {
            let entry = match original.read(self.group, index) {
                Ok(entry) => entry,
                Err(_) if self.lost_indexes.contains(&index) => {
                    JournalEntry { index, term, kind: 0, payload: Bytes::new() }
                }
                Err(error) if self.is_only_voter => return Err(error.into()),
                Err(_) => {
                    state.begin_rebuild(self.original_end(original));
                    break;
                }
            };
            term = entry.term;
            round_bytes += entry.payload.len();
            round.push_entry(self.group, index, term, entry.kind, entry.payload.clone());
            if TrackedEntries::default().track(&entry_from_record(entry)) {
                state.tracked.insert(index);
            }
            if round_bytes >= COPY_ROUND_BYTES {
                journal.append(std::mem::take(&mut round))?;
                round_bytes = 0;
            }
        }

        state.hard_state.term = state.hard_state.term.max(term);
        round.set_hard_state(self.group, state.encode());
        Ok(journal.append(round)?)
    }
}
