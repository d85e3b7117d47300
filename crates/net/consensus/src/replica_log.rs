//! A replica's log as Raft sees it: the journal, with the newest entries in memory.

use crate::entry_mark::{decode_truncation, is_member_change, record_kind};
use crate::replica_state::{LogBase, ReplicaState};
use crate::{fetch_worker, snapshot};
use journal::JournalReader;
use model::GroupId;
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{Error, GetEntriesContext, RaftState, Result, Storage, StorageError};
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// Committed entries per `Ready`. They carry no data, so this bounds the number of small structs.
const MAX_ENTRIES_WITHOUT_DATA: u64 = 4096;
/// Read requests of followers that share one fetch.
const MAX_WAITERS_PER_FETCH: usize = 8;

/// The entries of a log that the host itself needs, by index.
#[derive(Default)]
pub(crate) struct TrackedEntries {
    /// Entries that change members.
    pub changes: BTreeMap<u64, Entry>,
    /// Truncation entries, and the index that the snapshot of each covers.
    pub truncations: BTreeMap<u64, u64>,
}

impl TrackedEntries {
    /// Tracks the entry if it changes members or truncates the log. Returns whether it does.
    pub(crate) fn track(&mut self, entry: &Entry) -> bool {
        if is_member_change(record_kind(entry)) {
            self.changes.insert(entry.index, entry.clone());
        } else if let Some(cut) = decode_truncation(entry) {
            self.truncations.insert(entry.index, cut.through);
        } else {
            return false;
        }
        true
    }

    fn remove_from(&mut self, from: u64) {
        self.changes.split_off(&from);
        self.truncations.split_off(&from);
    }

    fn remove_through(&mut self, through: u64) {
        self.changes = self.changes.split_off(&(through + 1));
        self.truncations = self.truncations.split_off(&(through + 1));
    }
}

pub(crate) struct ReplicaLog {
    pub group: GroupId,
    pub reader: JournalReader,
    files: Arc<snapshot::SnapshotDirectory>,
    /// The replica's state in the journal, except for the commit index.
    pub state: ReplicaState,
    last: u64,
    /// The newest entries, with their data, up to `last`.
    cache: VecDeque<Entry>,
    pub cached_bytes: u64,
    tracked: TrackedEntries,
    /// Entries that were read for a lagging follower. Set while Raft asks for them again.
    pub fetched: Vec<Entry>,
    /// By the first requested index.
    waiting_contexts: RefCell<BTreeMap<u64, Vec<GetEntriesContext>>>,
    /// Reads to be started.
    fetch_requests: RefCell<Vec<fetch_worker::FetchRequest>>,
}

impl ReplicaLog {
    pub(crate) fn new(
        group: GroupId,
        reader: JournalReader,
        files: Arc<snapshot::SnapshotDirectory>,
        state: ReplicaState,
        last: u64,
        tracked: TrackedEntries,
    ) -> ReplicaLog {
        ReplicaLog {
            group,
            reader,
            files,
            state,
            last,
            cache: VecDeque::new(),
            cached_bytes: 0,
            tracked,
            fetched: Vec::new(),
            waiting_contexts: RefCell::default(),
            fetch_requests: RefCell::default(),
        }
    }

    pub(crate) fn first(&self) -> u64 {
        self.state.base.index + 1
    }

    pub(crate) fn last(&self) -> u64 {
        self.last
    }

    /// Takes over entries that are in the journal now.
    pub(crate) fn append(&mut self, entries: Vec<Entry>) {
        let Some(from) = entries.first().map(|entry| entry.index) else { return };
        while self.cache.back().is_some_and(|entry| entry.index >= from) {
            self.pop_back();
        }
        if self.cache.back().is_some_and(|entry| entry.index + 1 != from) {
            self.clear_cache();
        }
        self.tracked.remove_from(from);
        self.last = from + entries.len() as u64 - 1;
        for entry in entries {
            self.tracked.track(&entry);
            self.cached_bytes += entry.data.len() as u64;
            self.cache.push_back(entry);
        }
    }

    /// Tracks an entry of the log that could not be read before.
    pub(crate) fn track(&mut self, entry: &Entry) {
        self.tracked.track(entry);
    }

    /// Called after a snapshot was installed: the log is empty and begins after it.
    pub(crate) fn reset(&mut self, base: LogBase) {
        self.clear_cache();
        self.tracked = TrackedEntries::default();
        self.last = base.index;
        self.truncate(base);
    }

    /// The log begins after `base`, which has a snapshot file.
    pub(crate) fn truncate(&mut self, base: LogBase) {
        self.tracked.remove_through(base.index);
        self.state.tracked = self.state.tracked.split_off(&(base.index + 1));
        self.release_through(base.index);
        self.state.base = base;
        self.state.has_snapshot_file = true;
    }

    /// The index that the snapshot of a truncation entry covers. None for other entries.
    pub(crate) fn truncation_at(&self, index: u64) -> Option<u64> {
        self.tracked.truncations.get(&index).copied()
    }

    /// Returns the last index, at most `end`, up to which the log after `from` holds only entries that a snapshot of
    /// `from` already covers: those without data, and truncation entries that cover no more.
    pub(crate) fn end_of_covered_entries(&self, from: u64, end: u64) -> u64 {
        let is_said = |index: &u64| match self.truncation_at(*index) {
            Some(through) => through <= from,
            None => {
                let empty = || self.reader.locate(self.group, *index).is_some_and(|slice| slice.is_empty());
                self.tracked.changes.contains_key(index) || empty()
            }
        };
        let end = end.min(from.saturating_add(MAX_ENTRIES_WITHOUT_DATA));
        (from + 1..=end).take_while(is_said).last().unwrap_or(from)
    }

    /// Whether an entry after `from` and up to `to` changes members.
    pub(crate) fn changes_between(&self, from: u64, to: u64) -> bool {
        from < to && self.tracked.changes.range(from + 1..=to).next().is_some()
    }

    /// The entries that change members.
    pub(crate) fn member_changes(&self) -> impl Iterator<Item = &Entry> {
        self.tracked.changes.values()
    }

    /// An entry that is in memory.
    pub(crate) fn cached(&self, index: u64) -> Option<&Entry> {
        let front = self.cache.front()?.index;
        self.cache.get(usize::try_from(index.checked_sub(front)?).ok()?)
    }

    /// Drops the entries up to `through` from memory.
    pub(crate) fn release_through(&mut self, through: u64) {
        while self.cache.front().is_some_and(|entry| entry.index <= through) {
            self.pop_front();
        }
        if self.cache.is_empty() && self.cache.capacity() > 1024 {
            self.cache = VecDeque::new();
        }
    }

    /// Drops about half of the entries in memory.
    pub(crate) fn shrink_cache(&mut self) {
        let target = self.cached_bytes / 2;
        while self.cached_bytes > target && !self.cache.is_empty() {
            self.pop_front();
        }
    }

    fn clear_cache(&mut self) {
        self.cache.clear();
        self.cached_bytes = 0;
    }

    fn pop_front(&mut self) {
        let gone = self.cache.pop_front();
        self.cached_bytes -= gone.map_or(0, |entry| entry.data.len() as u64);
    }

    fn pop_back(&mut self) {
        let gone = self.cache.pop_back();
        self.cached_bytes -= gone.map_or(0, |entry| entry.data.len() as u64);
    }

    /// Takes the reads to be started for lagging followers.
    pub(crate) fn take_fetch_requests(&mut self) -> Vec<fetch_worker::FetchRequest> {
        std::mem::take(self.fetch_requests.get_mut())
    }

    pub(crate) fn has_fetch_requests(&self) -> bool {
        !self.fetch_requests.borrow().is_empty()
    }

    /// Takes the requests that wait for the entries from `low` on.
    pub(crate) fn take_waiting_contexts(&mut self, low: u64) -> Vec<GetEntriesContext> {
        self.waiting_contexts.get_mut().remove(&low).unwrap_or_default()
    }

    /// Entries for a follower: from memory, or from the journal once the fetch thread has read them.
    fn entries_to_send(&self, low: u64, high: u64, max: u64, context: GetEntriesContext) -> Result<Vec<Entry>> {
        if self.cached(low).is_some() {
            return Ok(take_within_bytes((low..high).map_while(|index| self.cached(index)), max));
        }
        let fetched = self.fetched.iter().skip_while(|entry| entry.index != low).take_while(|entry| entry.index < high);
        let fetched = take_within_bytes(fetched, max);
        if !fetched.is_empty() {
            return Ok(fetched);
        }
        let mut waiting = self.waiting_contexts.borrow_mut();
        let contexts = waiting.entry(low).or_default();
        if contexts.is_empty() {
            self.fetch_requests.borrow_mut().push(fetch_worker::FetchRequest { group: self.group, low, high });
        }
        if contexts.len() < MAX_WAITERS_PER_FETCH {
            contexts.push(context);
        }
        Err(Error::Store(StorageError::LogTemporarilyUnavailable))
    }

    /// Entries that Raft counts or searches for member changes, without the data of all others. Returns the whole range
    /// if it has a change, because Raft must not overlook it.
    fn entries_without_data(&self, low: u64, high: u64) -> Result<Vec<Entry>> {
        let plain = self.tracked.changes.range(low..high).next().is_none();
        let high = if plain { high.min(low + MAX_ENTRIES_WITHOUT_DATA) } else { high };
        (low..high)
            .map(|index| match self.tracked.changes.get(&index) {
                Some(change) => Ok(change.clone()),
                None => Ok(Entry { index, term: self.term(index)?, ..Entry::default() }),
            })
            .collect()
    }
}

/// The first entries with at most `max` bytes in total, and at least one.
fn take_within_bytes<'a>(entries: impl Iterator<Item = &'a Entry>, max: u64) -> Vec<Entry> {
    let mut size = 0;
    let fits = |entry: &&Entry| {
        let first = size == 0;
        size += entry.data.len() as u64 + 32;
        first || size <= max
    };
    entries.take_while(fits).cloned().collect()
}

impl Storage for ReplicaLog {
    fn initial_state(&self) -> Result<RaftState> {
        Ok(RaftState::new(self.state.hard_state.clone(), self.state.base.members.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        if low < self.first() {
            return Err(Error::Store(StorageError::Compacted));
        }
        let high = high.min(self.last + 1);
        match context.can_async() {
            true => self.entries_to_send(low, high, max_size.into().unwrap_or(u64::MAX), context),
            false => self.entries_without_data(low, high),
        }
    }

    fn term(&self, index: u64) -> Result<u64> {
        let base = &self.state.base;
        if index == base.index {
            return Ok(base.term);
        }
        if index < base.index {
            return Err(Error::Store(StorageError::Compacted));
        }
        if index > self.last {
            return Err(Error::Store(StorageError::Unavailable));
        }
        let cached = self.cached(index).map(|entry| entry.term);
        cached.or_else(|| self.reader.term(self.group, index)).ok_or(Error::Store(StorageError::Unavailable))
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.first())
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.last)
    }

    fn snapshot(&self, request_index: u64, to: u64) -> Result<Snapshot> {
        let later = Error::Store(StorageError::SnapshotTemporarilyUnavailable);
        let base = &self.state.base;
        if base.index == 0 || base.index < request_index {
            return Err(later);
        }
        let mut snapshot = Snapshot::default();
        if self.state.has_snapshot_file {
            // Snapshots are small and rarely sent.
            match self.files.read(self.group, base.index) {
                Ok(file) => snapshot.data = file.data,
                Err(error) => {
                    tracing::error!(group = %self.group, %error, "cannot read a snapshot to send");
                    return Err(later);
                }
            }
        }
        let meta = snapshot.mut_metadata();
        (meta.index, meta.term) = (base.index, base.term);
        meta.set_conf_state(with_member(&base.members, to));
        Ok(snapshot)
    }
}

/// Adds a member that joined after the snapshot was taken: Raft rejects a snapshot that does not list the receiver. As
/// a learner it does not take part in decisions, and the entry that adds it then changes nothing.
fn with_member(members: &ConfState, node: u64) -> ConfState {
    let mut members = members.clone();
    let known = [&members.voters, &members.voters_outgoing, &members.learners, &members.learners_next];
    if !known.iter().any(|list| list.contains(&node)) {
        members.learners.push(node);
    }
    members
}

/// Whether only the commit index differs, which need not be durable.
pub(crate) fn is_only_commit_change(old: &HardState, new: &HardState) -> bool {
    (old.term, old.vote) == (new.term, new.vote)
}
