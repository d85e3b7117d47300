//! Gives back disk space: copies short logs out of files that nothing else needs, and shrinks a quiet journal.
//!
//! A log is copied by appending all of its entries again, in one round. An entry replaces the one with its index and
//! all later ones, so the copy needs no record of its own. After a crash the round is complete or absent, and the old
//! files are released only when it is durable.

use super::{Journal, START_COST, usable_bytes};
use crate::entry_handle::StoredRecord;
use crate::error::JournalError;
use crate::file_index::{self, ENTRY_COST};
use crate::group_log::GroupIndex;
use crate::index::JournalIndex;
use crate::record::{HEADER_BYTES, RecordOp, padded};
use crate::round::JournalRound;
use crate::settings::MIN_FILE_BYTES;
use model::GroupId;
use std::collections::{BTreeMap, HashMap};

/// A journal is quiet if it wrote less than this fraction of a file since the last call: 64 KiB by default.
const QUIET_DIVISOR: u64 = 512;
/// A quiet journal continues in a file of this fraction of the usual size: 2 MiB by default. One call copies at most
/// half of that.
const SHORT_FILE_DIVISOR: u64 = 16;

impl Journal {
    /// Frees the files that only short logs keep. If little was written since the last call, also removes the spare
    /// files and replaces the active file by a short one. Call it every few seconds, and never between `reserve_room`
    /// and its round. Unless it frees a file, it does no I/O.
    ///
    /// Errors leave all logs unchanged. A lack of space is no error: a later call tries again.
    pub fn reclaim_space(&mut self) -> Result<(), JournalError> {
        let written = self.counters.written - self.written_at_reclaim;
        self.reclaim(written < self.settings.file_bytes() / QUIET_DIVISOR)
    }

    /// Like `reclaim_space`, for a journal that will not be written soon.
    pub fn shrink(&mut self) -> Result<(), JournalError> {
        self.reclaim(true)
    }

    /// Makes the bytes of all entries that were compacted so far leave the directory. The next `reclaim_space` starts a
    /// new file, and each present one is removed instead of recycled once it has no live entry. This lasts until the
    /// journal is closed. Never call it between `reserve_room` and its round.
    pub fn retire_files(&mut self) {
        self.pool.retire_through(self.newest);
    }

    fn reclaim(&mut self, is_quiet: bool) -> Result<(), JournalError> {
        self.check_poison()?;
        self.pool.set_quiet(is_quiet);
        let result = self.free_files(is_quiet);
        self.written_at_reclaim = self.counters.written;
        match result {
            Err(JournalError::Full { .. }) => Ok(()),
            other => other,
        }
    }

    fn free_files(&mut self, is_quiet: bool) -> Result<(), JournalError> {
        let short_file_bytes = (self.settings.file_bytes() / SHORT_FILE_DIVISOR).max(MIN_FILE_BYTES) & !7;
        let index = self.reader.index();
        let logs = find_short_logs(&index, self.copy_budget(&index, short_file_bytes));
        let mut files = find_files_held_by(&index, &logs);
        let is_oversized = index.segments.get(&self.newest).is_some_and(|file| file.capacity >= 2 * short_file_bytes);
        let is_retired = index.segments.contains_key(&self.newest) && self.pool.is_retired(self.newest);
        let replaces_newest = is_retired || (is_quiet && is_oversized && files.contains(&self.newest));
        if !replaces_newest {
            files.retain(|file| *file != self.newest);
        }
        let has_entry_in_files =
            |group: &GroupId| index.logs[group].places().any(|at| files.binary_search(&at.segment).is_ok());
        let copied: Vec<GroupId> = logs.into_iter().filter(has_entry_in_files).collect();
        drop(index);
        if replaces_newest {
            self.start_short_file(short_file_bytes)?;
        }
        if replaces_newest || !copied.is_empty() {
            self.copy_logs(&copied)?;
        }
        Ok(())
    }

    /// The most bytes to copy. The round must fit in any new file: if it were split between two, a crash could leave
    /// the first part, which cuts off the rest of its log.
    fn copy_budget(&self, index: &JournalIndex, short_file_bytes: u64) -> u64 {
        let pending: u64 = self.pending.iter().map(|op| op.size() + file_index::GROUP_COST).sum();
        let room = usable_bytes(short_file_bytes, START_COST + 2 * file_index::head_size(index) + pending, false);
        room.min(short_file_bytes / 2)
    }

    fn copy_logs(&mut self, groups: &[GroupId]) -> Result<(), JournalError> {
        let mut round = JournalRound::new();
        let mut originals = Vec::new();
        for group in groups.iter().copied() {
            for index in self.first_index(group)..=self.last_index(group) {
                let entry = self.read(group, index)?;
                round.push_entry(group, index, entry.term, entry.kind, entry.payload);
                originals.extend(self.reader.index().find_entry(group, index));
            }
        }
        self.write_after_pending(round.ops.clone(), false)?;
        self.redirect_handles(originals, &round.ops);
        self.release_unused_files();
        Ok(())
    }

    /// `originals` has the former location of each of `copies`.
    fn redirect_handles(&self, originals: Vec<StoredRecord>, copies: &[RecordOp]) {
        let index = self.reader.index();
        let mut files = BTreeMap::new();
        let mut copied = HashMap::new();
        for (StoredRecord { file, place }, copy) in originals.into_iter().zip(copies) {
            files.insert(place.segment, file);
            copied.insert((place.segment, place.offset), copy);
        }
        for (number, file) in files {
            file.handles.redirect(|offset| {
                let copy = copied.get(&(number, offset))?;
                index.find_entry(copy.group, copy.index)
            });
        }
    }
}

/// The groups with the shortest logs, as many as fit in `budget` bytes together.
fn find_short_logs(index: &JournalIndex, budget: u64) -> Vec<GroupId> {
    let sized = index.logs.iter().filter_map(|(group, log)| Some((copy_cost(log, budget)?, *group)));
    let mut logs: Vec<(u64, GroupId)> = sized.collect();
    logs.sort();
    let mut total = 0;
    let fitting = logs.into_iter().take_while(|(cost, _)| {
        total += cost;
        total <= budget
    });
    fitting.map(|(_, group)| group).collect()
}

/// The space that a copy of the log takes in a file; `None` if it exceeds `limit`.
fn copy_cost(log: &GroupIndex, limit: u64) -> Option<u64> {
    log.places().try_fold(0, |cost, place| {
        let cost = cost + HEADER_BYTES as u64 + padded(u64::from(place.len)) + ENTRY_COST;
        (cost <= limit).then_some(cost)
    })
}

/// The files in which no other group has an entry.
/// The numbers ascend.
fn find_files_held_by(index: &JournalIndex, groups: &[GroupId]) -> Vec<u32> {
    let mut counts: BTreeMap<u32, u64> = BTreeMap::new();
    for place in groups.iter().flat_map(|group| index.logs[group].places()) {
        *counts.entry(place.segment).or_default() += 1;
    }
    let is_held = |file: &u32| counts.get(file).copied().unwrap_or(0) == index.entry_counts.count(*file);
    index.segments.keys().copied().filter(is_held).collect()
}
