//! Truncations that the host starts by itself: those of committed truncation entries, and those of logs that begin with
//! entries without data.

use crate::replica::RaftReplica;
use crate::replica_state::LogBase;
use crate::snapshot_worker::{SnapshotSource, TruncationJob};
use crate::state_machine::FollowerMode;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed};

/// Entries without data that may stay at the beginning of a log while there is enough space.
const MAX_LEADING_EMPTY_ENTRIES: u64 = 8;
/// Ticks between searches for such entries.
const SEARCH_INTERVAL_TICKS: u64 = 16;
/// Ticks before a failed truncation is tried again.
const RETRY_TICKS: u64 = 32;

#[derive(Default)]
pub(crate) struct TruncationState {
    /// The committed truncation entry that is next, and the index that its snapshot covers.
    requested: Option<(u64, u64)>,
    /// The machine had not reached the previous truncation when this one was requested.
    pub(super) is_overdue: bool,
    is_running: bool,
    /// Ticks, counted here because Raft's ticks stop while the disk is full.
    ticks: u64,
    /// No truncation starts before this tick.
    not_before: u64,
}

impl RaftReplica {
    /// Called for every committed entry. A truncation entry replaces a waiting one that covers less.
    pub(crate) fn note_truncation(&mut self, index: u64) {
        if let Some(through) = self.store().truncation_at(index)
            && through < index
            && through > self.store().state.base.index
            && self.truncations.requested.is_none_or(|(_, waiting)| through >= waiting)
        {
            self.truncations.is_overdue |=
                self.truncations.requested.is_some_and(|(_, waiting)| !self.has_applied(waiting));
            self.truncations.requested = Some((index, through));
        }
    }

    /// The truncation to start now, if any; at most one runs at a time. `pressed`: the journal is short of space.
    pub(crate) fn next_truncation(&mut self, pressed: bool) -> Option<TruncationJob> {
        self.truncations.ticks += 1;
        if self.truncations.is_running || self.truncations.ticks < self.truncations.not_before {
            return None;
        }
        let (base, source, min_applied) =
            self.requested_truncation().or_else(|| self.empty_prefix_truncation(pressed))?;
        let base = LogBase {
            index: base,
            term: self.node.raft.raft_log.term(base).ok()?,
            members: self.slot.members_at(base)?,
        };
        self.truncations.is_running = true;
        Some(TruncationJob { slot: Arc::clone(&self.slot), base, source, min_applied })
    }

    /// Extends the truncation over following entries without data. Otherwise the truncation entry itself would keep its
    /// journal file until the next one.
    fn requested_truncation(&mut self) -> Option<(u64, SnapshotSource, u64)> {
        let (index, through) = self.truncations.requested?;
        if through <= self.store().state.base.index {
            self.truncations.requested = None;
            self.truncations.is_overdue = false;
            return None;
        }
        let base = self.store().end_of_covered_entries(through, self.slot.committed.load(Relaxed));
        let after = index.max(base);
        self.has_applied(after).then_some((base, SnapshotSource::Entry(index), after))
    }

    fn empty_prefix_truncation(&self, pressed: bool) -> Option<(u64, SnapshotSource, u64)> {
        if !self.truncations.ticks.is_multiple_of(SEARCH_INTERVAL_TICKS) {
            return None;
        }
        let state = &self.store().state;
        let at = state.base.index;
        // A truncation entry starts no truncation if an earlier one has gone as far, so it leaves the log here.
        let base = self.store().end_of_covered_entries(at, self.slot.committed.load(Relaxed));
        let least = if pressed { 1 } else { MAX_LEADING_EMPTY_ENTRIES };
        let earlier = state.has_snapshot_file.then_some(at);
        (at > 0 && base >= at + least && self.has_applied(base)).then_some((
            base,
            SnapshotSource::Previous(earlier),
            base,
        ))
    }

    /// Whether the machine no longer needs the entries up to `index`.
    pub(crate) fn has_applied(&self, index: u64) -> bool {
        let applied = || self.slot.applied.load(Acquire) >= index;
        match (self.slot.follow, self.announced_term) {
            (FollowerMode::KeepLog, None) => !self.is_feeding || self.slot.has_replayed(index),
            // `applied` belongs to this term only after the machine knows that it leads.
            (FollowerMode::KeepLog, Some(term)) => self.slot.leading_term.load(Acquire) == term && applied(),
            (FollowerMode::Apply, _) => applied(),
        }
    }

    /// A truncation that the host started has ended.
    pub(crate) fn end_truncation(&mut self, done: bool) {
        self.truncations.is_running = false;
        if !done {
            self.truncations.not_before = self.truncations.ticks + RETRY_TICKS;
        }
    }
}
