//! Opens one group from its journal state and its snapshot file.

use crate::entry_mark::{entry_from_record, is_member_change};
use crate::error::ConsensusError;
use crate::group_slot::GroupSlot;
use crate::replica::RaftReplica;
use crate::replica_log::{ReplicaLog, TrackedEntries};
use crate::replica_state::{LogBase, ReplicaState};
use crate::shared::{HostShared, lock};
use crate::snapshot::StoredSnapshot;
use crate::state_machine::{FollowerMode, NodeId};
use bytes::Bytes;
use model::GroupId;
use std::collections::BTreeSet;
use std::sync::Arc;

/// An opened group.
pub(crate) struct OpenedGroup {
    pub replica: RaftReplica,
    pub slot: Arc<GroupSlot>,
    /// The state from which the machine starts.
    pub snapshot: Option<(u64, Bytes)>,
}

/// Opens a group from disk. A new one begins with these voters after index `after`; without voters it waits for a
/// snapshot from the leader.
pub(crate) fn open_replica(
    shared: &HostShared,
    group: GroupId,
    (voters, after): (&[NodeId], u64),
    follow: FollowerMode,
) -> Result<OpenedGroup, ConsensusError> {
    let corrupt = |why: String| ConsensusError::Corrupt { group, why };
    let known = lock(&shared.known_logs).get(&group).cloned();
    let stored = known.as_ref().and_then(|log| log.hard_state.as_ref());
    let state = stored.map(|bytes| ReplicaState::decode_stored(group, bytes)).transpose()?;
    let removed = state.as_ref().is_some_and(|state| state.removed);
    if removed && !voters.is_empty() {
        return Err(ConsensusError::Removed { group });
    }
    if removed {
        // A crash may have left files of the removed group.
        shared.files.remove_all(group)?;
    }
    let file = shared.files.newest(group)?;
    let begun = state.is_some();
    let mut state = state.map_or_else(|| initial_state(voters, after), ReplicaState::revive);
    // Damage may have cost all records of a group.
    state.is_rebuilding |= !begun && shared.original.is_some() && voters != [shared.me];
    let file = file.filter(|file| file.base.index >= state.base.index);
    match &file {
        Some(file) => {
            (state.base, state.has_snapshot_file) = (file.base.clone(), true);
            // A crash may have left older snapshots.
            shared.files.remove_before(group, file.base.index);
        }
        None if state.has_snapshot_file => {
            return Err(corrupt(format!("its snapshot at {} is missing", state.base.index)));
        }
        None => {}
    }

    let (first, last) = known.as_ref().map_or((1, 0), |log| (log.first, log.last));
    let follows = begun && log_continues_base(shared, group, &state.base, first, last).map_err(corrupt)?;
    let last = if follows { last } else { state.base.index };
    let noted = read_tracked(shared, group, &mut state, last)?;
    adjust_hard_state(&mut state, last);

    let slot = Arc::new(GroupSlot::new(group, follow, &state.base, last));
    let reader = shared.reader.clone();
    let files = Arc::clone(&shared.files);
    let store = ReplicaLog::new(group, reader, files, state, last, noted);
    let replica =
        RaftReplica::new(shared.me, &shared.settings, store, Arc::clone(&slot), !follows, shared.simulation_seed)?;
    let snapshot = file.map(|StoredSnapshot { base, data }| (base.index, data));
    Ok(OpenedGroup { replica, slot, snapshot })
}

fn initial_state(voters: &[NodeId], after: u64) -> ReplicaState {
    let mut state = ReplicaState::default();
    if !voters.is_empty() {
        state.base = LogBase::initial(voters.iter().map(|node| node.0).collect(), after);
    }
    state
}

/// Whether the journal's entries continue from the base. If not, the snapshot replaces all of them.
fn log_continues_base(
    shared: &HostShared,
    group: GroupId,
    base: &LogBase,
    first: u64,
    last: u64,
) -> Result<bool, String> {
    if first > base.index + 1 {
        return Err(format!(
            "its log begins at {first}, but the newest snapshot ends at {}: the entries in between are missing",
            base.index
        ));
    }
    if first == base.index + 1 {
        return Ok(true);
    }
    // A crash between the snapshot and the journal's truncation may leave entries that conflict with the snapshot.
    Ok(last >= base.index && shared.reader.term(group, base.index) == Some(base.term))
}

/// Reads the entries that the host tracks. The state may list entries that were never written or were replaced.
fn read_tracked(
    shared: &HostShared,
    group: GroupId,
    state: &mut ReplicaState,
    last: u64,
) -> Result<TrackedEntries, ConsensusError> {
    let mut found = TrackedEntries::default();
    let mut indexes = BTreeSet::new();
    for index in state.tracked.range(state.base.index + 1..).take_while(|index| **index <= last) {
        let is_truncation =
            || shared.reader.read_remains(group, *index).kind.is_some_and(|kind| !is_member_change(kind));
        let is_tracked = match shared.reader.read(group, *index) {
            Ok(record) => found.track(&entry_from_record(record)),
            // It can wait for its repair.
            Err(_) if is_truncation() => true,
            Err(error) => return Err(error.into()),
        };
        if is_tracked {
            indexes.insert(*index);
        }
    }
    state.tracked = indexes;
    Ok(found)
}

/// Makes the hard state consistent with the log. Raft panics at one that is not, and at messages of term zero.
fn adjust_hard_state(state: &mut ReplicaState, last: u64) {
    let least = state.base.term.max(1);
    if state.hard_state.term < least {
        (state.hard_state.term, state.hard_state.vote) = (least, raft::INVALID_ID);
    }
    state.hard_state.commit = state.hard_state.commit.clamp(state.base.index, last.max(state.base.index));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hard_states_are_made_to_fit() {
        // (base index and term, hard term, vote, commit, last) -> (term, vote, commit)
        for (base, hard, last, expected) in [
            ((0, 0), (0, 0, 0), 0, (1, 0, 0)),
            ((1, 1), (0, 0, 0), 1, (1, 0, 1)),
            ((1, 1), (4, 2, 9), 7, (4, 2, 7)),
            ((5, 6), (4, 2, 3), 5, (6, 0, 5)),
            ((5, 4), (4, 2, 3), 9, (4, 2, 5)),
        ] {
            let mut state = ReplicaState::default();
            (state.base.index, state.base.term) = base;
            (state.hard_state.term, state.hard_state.vote, state.hard_state.commit) = hard;
            adjust_hard_state(&mut state, last);
            let hard = &state.hard_state;
            assert_eq!((hard.term, hard.vote, hard.commit), expected, "base {base:?}");
        }
    }
}
