//! Stores the bodies of all queues and all positions as one log of a journal.
//!
//! An entry is a body, or a [`StateChange`]. The state is what all changes add up to. Space is freed from the front of
//! the log. What is still needed there is written to the end again: the positions, and the bodies of stuck queues,
//! which would otherwise keep every file in which they have a few bytes.

mod contents;

pub use contents::{ClosedLog, DiskLogError, LostBodies};

use crate::outbox::body::{PositionChange, apply_positions};
use crate::outbox::log_entry::{BODY_ENTRY, LOG, STATE_ENTRY, StateChange, encode};
use crate::outbox::queue_table::LogLocation;
use crate::outbox::state::{SharedState, UnsavedCommit};
use bytes::Bytes;
use contents::LogContents;
use journal::faults::DiskFaults;
use journal::{DiskSpace, Journal, JournalError, JournalRound, JournalSettings};
use model::ByteSize;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// Files of the journal that may be there in addition to twice the needed bytes, before cleaning begins.
const SPARE_FILES: u64 = 2;
/// Positions are written in entries of about this fraction of a file.
const STATE_PART_DIVISOR: u64 = 16;
/// Commits that have waited are written in rounds of about this fraction of a file.
const ROUND_DIVISOR: u64 = 8;

/// Where a log is stored.
#[derive(Clone)]
pub struct LogFolder {
    pub path: PathBuf,
    pub file_bytes: u64,
    pub faults: Arc<DiskFaults>,
}

pub struct DiskLog {
    journal: Journal,
    state: SharedState,
    folder: LogFolder,
    pub max_size: ByteSize,
    /// The positions on disk, and the bodies of a write that has failed.
    saved: ClosedLog,
    /// The entries from here on have all positions.
    snapshot_index: u64,
    snapshot_bytes: u64,
    /// The terms of finished bodies that the next round must record.
    finished: Vec<u64>,
}

impl DiskLog {
    /// Opens the log, and brings `state` in line with it. `closed` is given if this process has had it open before.
    pub fn open(
        folder: &LogFolder,
        state: &SharedState,
        closed: Option<&ClosedLog>,
    ) -> Result<(DiskLog, LostBodies), DiskLogError> {
        let max_size = ByteSize(state.lock().max_bytes);
        let file_size = ByteSize(folder.file_bytes);
        let settings = JournalSettings { segment_size: file_size, max_size, reserve: file_size, sync: true };
        let journal = Journal::open_with(&folder.path, settings, Arc::clone(&folder.faults))?.journal;
        let mut contents = LogContents::read(&journal)?;
        let lost = contents.merge_into(&mut state.lock(), journal.reader(), closed);

        let log = DiskLog {
            state: state.clone(),
            folder: folder.clone(),
            max_size,
            snapshot_index: journal.first_index(LOG),
            snapshot_bytes: count_bytes(&contents.positions),
            finished: contents.bodies.into_keys().collect(),
            saved: ClosedLog { positions: contents.positions, unconfirmed: Vec::new() },
            journal,
        };
        log.update_quota();
        Ok((log, lost))
    }

    pub fn close(self) -> ClosedLog {
        self.saved
    }

    pub fn has_position(&self, key: &str) -> bool {
        self.saved.positions.contains_key(key)
    }

    /// Stores the commits that are unsaved now, and which bodies have finished. `is_urgent` may use the reserve.
    pub fn save_commits(&mut self, is_urgent: bool) -> Result<(), JournalError> {
        let max_rounds = self.state.lock().unsaved_commits().max(1);
        for _ in 0..max_rounds {
            let (commit, payloads) = self.state.lock().take_unsaved((self.folder.file_bytes / ROUND_DIVISOR) as usize);
            self.append(&commit, payloads, is_urgent).inspect_err(|_| self.state.lock().put_back(commit))?;
            if self.state.lock().unsaved_commits() == 0 {
                break;
            }
        }
        Ok(())
    }

    /// Stores only what was sent, which takes little space. May use the reserve.
    pub fn save_progress(&mut self) -> Result<(), JournalError> {
        let commit = self.state.lock().take_sent_positions();
        self.append(&commit, Vec::new(), true).inspect_err(|_| self.state.lock().put_back(commit))
    }

    /// Adds or removes an empty position, ahead of the unsaved commits. May use the reserve.
    pub fn save_flag(&mut self, key: &str, is_set: bool) -> Result<(), JournalError> {
        if self.has_position(key) == is_set {
            return Ok(());
        }
        let positions = vec![(key.to_owned(), is_set.then(Vec::new))];
        self.append(&UnsavedCommit { bodies: Vec::new(), positions }, Vec::new(), true)
    }

    /// Fails unless half a file can be written.
    pub fn check_room(&mut self) -> Result<(), JournalError> {
        self.update_quota();
        self.journal.reserve_room(1, self.folder.file_bytes / 2)
    }

    /// Writes one round, with one sync. `payloads` has the entry of each body.
    fn append(&mut self, commit: &UnsavedCommit, payloads: Vec<Bytes>, is_urgent: bool) -> Result<(), JournalError> {
        self.finished.append(&mut self.state.lock().queues.take_finished());
        let mut changes = self.divide_positions(commit.positions.iter().cloned());
        if !self.finished.is_empty() {
            changes.push(StateChange { positions: Vec::new(), finished: self.finished.clone() });
        }

        let first_index = self.next_index();
        let mut round = JournalRound::new();
        if is_urgent {
            round.urgent();
        }
        for (index, payload) in (first_index..).zip(payloads) {
            round.push_entry(LOG, index, index, BODY_ENTRY, payload);
        }
        for (index, change) in (first_index + commit.bodies.len() as u64..).zip(&changes) {
            round.push_entry(LOG, index, 0, STATE_ENTRY, encode(change).into());
        }
        let bodies = commit.bodies.iter().zip(first_index..);
        self.saved.unconfirmed = bodies.map(|((key, id), term)| (Arc::clone(key), *id, term)).collect();
        self.journal.append(round)?;

        self.finished.clear();
        changes.into_iter().for_each(|change| apply_positions(&mut self.saved.positions, change.positions));
        let queues = &mut self.state.lock().queues;
        for (key, id, term) in self.saved.unconfirmed.drain(..) {
            queues.set_location(&key, id, LogLocation { term, index: term });
        }
        Ok(())
    }

    /// Frees space if more than half of the log is no longer needed, or `is_urgent`. Moves a quarter of a file, so call
    /// it after each round. Returns the queues and rows of bodies that were damaged.
    pub fn clean(&mut self, is_urgent: bool) -> Result<LostBodies, JournalError> {
        if is_urgent && self.journal.stats().files > 1 || self.is_wasteful() {
            self.release_front()?;
        }
        if !self.is_wasteful() {
            return Ok(Vec::new());
        }
        let damaged = self.move_oldest_bodies(!is_urgent)?;
        self.release_front()?;
        Ok(damaged)
    }

    /// Gives back the space of a log that is rarely written. Call it every few seconds.
    pub fn shrink(&mut self) -> Result<(), JournalError> {
        self.update_quota();
        self.journal.reclaim_space()
    }

    /// Queues must become full before the disk does, because a full disk affects all tenants. They always get as
    /// much as they would in memory.
    fn update_quota(&self) {
        let own = self.journal.stats();
        let free_bytes = DiskSpace::measure(&self.folder.path).map_or(self.max_size.0, |disk| disk.free_bytes);
        let usable_bytes = self.max_size.0.min(free_bytes + own.bytes + own.spare_bytes);
        let quota_bytes = usable_bytes.saturating_sub(2 * SPARE_FILES * self.folder.file_bytes) / 2;
        let state = &mut *self.state.lock();
        state.queues.set_max_bytes(quota_bytes.max(state.max_memory_bytes()));
    }

    fn next_index(&self) -> u64 {
        self.journal.last_index(LOG) + 1
    }

    fn is_wasteful(&self) -> bool {
        let needed_bytes = self.state.lock().queues.logged_bytes() + self.snapshot_bytes;
        self.journal.stats().bytes > 2 * needed_bytes + SPARE_FILES * self.folder.file_bytes
    }

    /// Releases the entries before the oldest body.
    fn release_front(&mut self) -> Result<(), JournalError> {
        let oldest_body = self.state.lock().queues.indexes().next();
        let keep_from = oldest_body.unwrap_or(self.next_index());
        if self.snapshot_index < keep_from {
            self.write_snapshot()?;
        }
        self.journal.compact(LOG, keep_from - 1);
        Ok(())
    }

    /// An entry cannot be larger than a file.
    fn divide_positions(&self, positions: impl Iterator<Item = PositionChange>) -> Vec<StateChange> {
        let mut parts: Vec<StateChange> = Vec::new();
        let mut part_bytes = 0;
        for (key, value) in positions {
            if parts.is_empty() || part_bytes >= self.folder.file_bytes / STATE_PART_DIVISOR {
                parts.push(StateChange::default());
                part_bytes = 0;
            }
            part_bytes += (key.len() + value.as_ref().map_or(0, Vec::len)) as u64;
            let last = parts.len() - 1;
            parts[last].positions.push((key, value));
        }
        parts
    }

    fn write_snapshot(&mut self) -> Result<(), JournalError> {
        let first_index = self.next_index();
        let positions = self.saved.positions.clone();
        let bytes = count_bytes(&positions);
        let parts = self.divide_positions(positions.into_iter().map(|(key, value)| (key, Some(value))));
        for part in parts {
            let mut round = JournalRound::new();
            round.urgent();
            round.push_entry(LOG, self.next_index(), 0, STATE_ENTRY, encode(&part).into());
            self.journal.append(round)?;
        }
        self.snapshot_index = first_index;
        self.snapshot_bytes = bytes;
        Ok(())
    }

    /// A body that a working disk cannot read is damaged.
    fn move_oldest_bodies(&mut self, is_disk_working: bool) -> Result<LostBodies, JournalError> {
        let most_bodies = (self.folder.file_bytes / 1024) as usize;
        let indexes: Vec<u64> = self.state.lock().queues.indexes().take(most_bodies).collect();
        let first_index = self.next_index();
        let mut round = JournalRound::new();
        let mut moved = Vec::new();
        let mut damaged = Vec::new();
        let mut bytes = 0;
        for index in indexes {
            let entry = match self.journal.read(LOG, index) {
                Err(error) if is_disk_working || matches!(error, JournalError::Corrupt { .. }) => {
                    damaged.push(index);
                    continue;
                }
                entry => entry?,
            };
            bytes += entry.payload.len() as u64;
            let to = LogLocation { term: entry.term, index: first_index + moved.len() as u64 };
            round.push_entry(LOG, to.index, to.term, BODY_ENTRY, entry.payload);
            moved.push((index, to));
            if bytes >= self.folder.file_bytes / 4 {
                break;
            }
        }
        // The copies free more than they take, so they may exceed the limit.
        round.urgent();
        self.journal.append(round)?;
        let queues = &mut self.state.lock().queues;
        moved.into_iter().for_each(|(from, to)| queues.relocate(from, to));
        Ok(damaged.into_iter().filter_map(|index| queues.finish_at(index)).collect())
    }
}

fn count_bytes(positions: &BTreeMap<String, Vec<u8>>) -> u64 {
    positions.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum()
}

#[cfg(test)]
mod tests;
