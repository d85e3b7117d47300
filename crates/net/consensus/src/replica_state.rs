//! The state that a replica must not lose beside its entries: term, vote, the beginning of its log, and the entries
//! that the host tracks.

use crate::error::ConsensusError;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use model::GroupId;
use raft::eraftpb::{ConfState, HardState};
use std::collections::BTreeSet;

const VERSION: u8 = 2;
/// The format without `removed_last` and without tombstones.
const VERSION_1: u8 = 1;
const IN_FILE: u8 = 1;
const REMOVED: u8 = 2;
const REBUILDING: u8 = 4;
/// The index before the first entry of every group. Not zero: Raft treats a log that begins at zero as unknown, and
/// would send it entries without their membership.
pub(crate) const INITIAL_INDEX: u64 = 1;

/// The point before the first entry of a log. A snapshot covers everything up to it.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct LogBase {
    pub index: u64,
    pub term: u64,
    /// The membership at that point.
    pub members: ConfState,
}

impl LogBase {
    /// The beginning of a new group, whose first entry comes after `after`.
    pub(crate) fn initial(voters: Vec<u64>, after: u64) -> LogBase {
        LogBase { index: after.max(INITIAL_INDEX), term: 1, members: ConfState { voters, ..ConfState::default() } }
    }
}

/// Stored as one journal record, before the entries of its round. So `tracked` lists every entry that changes members
/// or truncates the log, and possibly some that do not.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct ReplicaState {
    pub hard_state: HardState,
    /// A later snapshot file takes precedence.
    pub base: LogBase,
    /// The base has a snapshot file. Without one it is the group's beginning, with an empty state.
    pub has_snapshot_file: bool,
    /// Indexes of entries that change members or truncate the log.
    pub tracked: BTreeSet<u64>,
    /// The replica was removed from this node. Only term, vote and `removed_last` are kept.
    pub removed: bool,
    /// Term and index of the last entry that the node had when the group was removed or damaged. The node must not vote
    /// with its log until it has as much again, because entries may be committed on the strength of its copy.
    pub removed_last: (u64, u64),
    /// Damage has cost records, so term, vote and log may be older than what the replica has told others.
    pub is_rebuilding: bool,
}

impl ReplicaState {
    /// The state that remains when a replica is removed whose log ended at `last`.
    pub(crate) fn tombstone(&self, last: (u64, u64)) -> ReplicaState {
        let hard_state = HardState { commit: 0, ..self.hard_state.clone() };
        ReplicaState {
            hard_state,
            removed: true,
            removed_last: self.removed_last.max(last),
            is_rebuilding: self.is_rebuilding,
            ..ReplicaState::default()
        }
    }

    /// Notes the loss of records of a log that ended at `last` or later.
    pub(crate) fn begin_rebuild(&mut self, last: (u64, u64)) {
        self.is_rebuilding = true;
        self.removed_last = self.removed_last.max(last);
        // Lost records may have replaced the entries that the commit index refers to.
        self.hard_state.commit = 0;
    }

    /// The state with which a removed replica starts again.
    pub(crate) fn revive(self) -> ReplicaState {
        ReplicaState { removed: false, ..self }
    }
}

impl ReplicaState {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = BytesMut::with_capacity(128);
        out.put_u8(VERSION);
        for value in [self.hard_state.term, self.hard_state.vote, self.hard_state.commit] {
            out.put_u64_le(value);
        }
        put_base(&mut out, &self.base);
        let flag = |set, flag| if set { flag } else { 0 };
        out.put_u8(
            flag(self.has_snapshot_file, IN_FILE) | flag(self.removed, REMOVED) | flag(self.is_rebuilding, REBUILDING),
        );
        put_list(&mut out, self.tracked.iter().copied());
        out.put_u64_le(self.removed_last.0);
        out.put_u64_le(self.removed_last.1);
        out.freeze()
    }

    pub(crate) fn decode_stored(group: GroupId, data: &[u8]) -> Result<ReplicaState, ConsensusError> {
        let unknown = || format!("the state of group {group} cannot be read: it was written by another version");
        ReplicaState::decode(data).ok_or_else(|| ConsensusError::Failed(unknown()))
    }

    /// Returns None if the bytes are malformed. The journal has already verified their checksum.
    pub(crate) fn decode(mut data: &[u8]) -> Option<ReplicaState> {
        let data = &mut data;
        let version = data.try_get_u8().ok().filter(|version| [VERSION_1, VERSION].contains(version))?;
        let mut next = || data.try_get_u64_le().ok();
        let hard_state = HardState { term: next()?, vote: next()?, commit: next()?, ..HardState::default() };
        let base = get_base(data)?;
        let flags = data.try_get_u8().ok()?;
        let tracked = get_list(data)?.into_iter().collect();
        let removed_last = match version {
            VERSION_1 => (0, 0),
            _ => (data.try_get_u64_le().ok()?, data.try_get_u64_le().ok()?),
        };
        let has_snapshot_file = flags & IN_FILE != 0;
        let removed = flags & REMOVED != 0;
        let is_rebuilding = flags & REBUILDING != 0;
        data.is_empty().then_some(ReplicaState {
            hard_state,
            base,
            has_snapshot_file,
            tracked,
            removed,
            removed_last,
            is_rebuilding,
        })
    }
}

pub(crate) fn put_base(out: &mut BytesMut, base: &LogBase) {
    out.put_u64_le(base.index);
    out.put_u64_le(base.term);
    let members = &base.members;
    for list in [&members.voters, &members.learners, &members.voters_outgoing, &members.learners_next] {
        put_list(out, list.iter().copied());
    }
    out.put_u8(u8::from(members.auto_leave));
}

pub(crate) fn get_base(data: &mut &[u8]) -> Option<LogBase> {
    let mut base =
        LogBase { index: data.try_get_u64_le().ok()?, term: data.try_get_u64_le().ok()?, ..LogBase::default() };
    base.members.voters = get_list(data)?;
    base.members.learners = get_list(data)?;
    base.members.voters_outgoing = get_list(data)?;
    base.members.learners_next = get_list(data)?;
    base.members.auto_leave = data.try_get_u8().ok()? != 0;
    Some(base)
}

pub(crate) fn put_list(out: &mut BytesMut, list: impl ExactSizeIterator<Item = u64>) {
    // A group has a handful of members, and its log a handful of tracked entries.
    out.put_u32_le(u32::try_from(list.len()).unwrap_or(u32::MAX));
    list.for_each(|value| out.put_u64_le(value));
}

pub(crate) fn get_list(data: &mut &[u8]) -> Option<Vec<u64>> {
    let count = data.try_get_u32_le().ok()? as usize;
    if data.len() / 8 < count {
        return None;
    }
    (0..count).map(|_| data.try_get_u64_le().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_round_trips_and_malformed_bytes_are_rejected() {
        let mut state = ReplicaState {
            base: LogBase::initial(vec![1, 2, 3], 0),
            has_snapshot_file: true,
            ..ReplicaState::default()
        };
        (state.hard_state.term, state.hard_state.vote, state.hard_state.commit) = (7, 2, 99);
        state.base.members.learners = vec![9];
        state.tracked = [4, 70].into();
        state.removed_last = (6, 98);
        let data = state.encode();
        assert_eq!(ReplicaState::decode(&data), Some(state.clone()));
        let mut first = data[..data.len() - 16].to_vec();
        first[0] = VERSION_1;
        assert_eq!(
            ReplicaState::decode(&first),
            Some(ReplicaState { removed_last: (0, 0), ..state }),
            "as it was before"
        );
        for len in 0..data.len() {
            assert_eq!(ReplicaState::decode(&data[..len]), None, "cut at {len}");
        }
        let mut bad = data.to_vec();
        bad[41..45].fill(0xff); // the number of voters
        assert_eq!(ReplicaState::decode(&bad), None);
        bad.push(0);
        assert_eq!(ReplicaState::decode(&bad), None);
    }

    #[test]
    fn a_tombstone_keeps_what_raft_must_not_forget() {
        let mut state = ReplicaState {
            base: LogBase::initial(vec![1, 2, 3], 0),
            has_snapshot_file: true,
            removed_last: (5, 70),
            ..ReplicaState::default()
        };
        (state.hard_state.term, state.hard_state.vote, state.hard_state.commit) = (7, 2, 99);
        let left = ReplicaState::decode(&state.tombstone((6, 20)).encode()).expect("reads");
        assert_eq!(
            (left.hard_state.term, left.hard_state.vote, left.hard_state.commit, left.removed_last),
            (7, 2, 0, (6, 20))
        );
        assert!(left.removed && left.base == LogBase::default() && !left.has_snapshot_file);
        assert_eq!(left.tombstone((6, 19)).removed_last, (6, 20), "it never had less");
        assert!(!left.revive().removed);
    }
}
