//! Stores the bodies of all queues and all positions as one log of a journal.
//!
//! An entry is a body, or a [`StateChange`]. The state is what all changes add up to. Space is freed from the front of
//! the log. What is still needed there is written to the end again: the positions, and the bodies of stuck queues,
//! which would otherwise keep every file in which they have a few bytes.

use crate::body::{OutboxCommit, QueueKey, RequestBody, RequestEncoding};
use crate::queue_table::{QueueTable, QueuedBody, QueuedBodyId};
use bytes::Bytes;
use journal::{DiskSpace, Journal, JournalError, JournalReader, JournalRound, JournalSettings};
use model::{ByteSize, GroupId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const LOG: GroupId = GroupId(1);
/// The kinds of entries. A body's term is its id.
const BODY_ENTRY: u8 = 1;
const STATE_ENTRY: u8 = 2;
/// Files of the journal that may be there in addition to twice the needed bytes, before cleaning begins.
const SPARE_FILES: u64 = 2;
/// Positions are written in entries of about this fraction of a file.
const STATE_PART_DIVISOR: u64 = 16;

/// What precedes a body in its entry.
#[derive(Serialize, Deserialize)]
pub struct BodyHeader {
    pub queue: QueueKey,
    pub encoding: RequestEncoding,
    pub rows: u32,
    /// Unix seconds.
    pub queued_at: u32,
}

#[derive(Default, Serialize, Deserialize)]
struct StateChange {
    positions: Vec<(String, Option<Vec<u8>>)>,
    finished: Vec<QueuedBodyId>,
}

/// What the log holds, in memory.
pub struct StoredState {
    pub queues: QueueTable,
    pub positions: BTreeMap<String, Vec<u8>>,
}

#[derive(Clone)]
pub struct SharedState(Arc<Mutex<StoredState>>);

impl SharedState {
    pub fn lock(&self) -> MutexGuard<'_, StoredState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Debug, thiserror::Error)]
pub enum DiskLogError {
    #[error(transparent)]
    Journal(#[from] JournalError),
    #[error("entry {index} of the queue has an unknown format; a newer release may have written it")]
    UnknownEntry { index: u64 },
}

pub struct DiskLog {
    journal: Journal,
    state: SharedState,
    folder: PathBuf,
    max_size: ByteSize,
    file_bytes: u64,
    /// The entries from here on have all positions.
    snapshot_index: u64,
    snapshot_bytes: u64,
    /// Finished bodies that the next round must record.
    finished: Vec<QueuedBodyId>,
}

impl DiskLog {
    /// Opens the log, which takes at most about `max_size` in files of `file_bytes`, and reads it.
    pub fn open(folder: &Path, max_size: ByteSize, file_bytes: u64) -> Result<DiskLog, DiskLogError> {
        let settings =
            JournalSettings { segment_size: ByteSize(file_bytes), max_size, reserve: ByteSize(file_bytes), sync: true };
        let journal = Journal::open(folder, settings)?.journal;
        let state = read_state(&journal)?;
        let snapshot_bytes = count_bytes(&state.positions);
        let snapshot_index = journal.first_index(LOG);
        let state = SharedState(Arc::new(Mutex::new(state)));
        let folder = folder.to_owned();
        let log = DiskLog {
            journal,
            state,
            folder,
            max_size,
            file_bytes,
            snapshot_index,
            snapshot_bytes,
            finished: Vec::new(),
        };
        log.update_quota();
        Ok(log)
    }

    pub fn state(&self) -> SharedState {
        self.state.clone()
    }

    pub fn reader(&self) -> QueuedBodyReader {
        QueuedBodyReader(self.journal.reader())
    }

    /// Stores a commit, and which bodies have finished, with one sync. Returns the queues that are new. After an
    /// error, nothing of it is stored. `now` is in Unix seconds.
    pub fn append(&mut self, commit: &OutboxCommit, now: u32) -> Result<Vec<Arc<QueueKey>>, JournalError> {
        self.finished.append(&mut self.state.lock().queues.take_finished());
        let first_index = self.next_index();
        let mut round = JournalRound::new();
        let mut bodies = Vec::new();
        for (index, body) in (first_index..).zip(&commit.bodies) {
            let (payload, queued) = encode_body(body, index, now);
            round.push_entry(LOG, index, index, BODY_ENTRY, payload);
            bodies.push((&body.queue, queued));
        }
        let mut changes = self.divide_positions(commit.positions.iter().cloned());
        if !self.finished.is_empty() {
            changes.push(StateChange { positions: Vec::new(), finished: self.finished.clone() });
        }
        for (index, change) in (first_index + bodies.len() as u64..).zip(&changes) {
            round.push_entry(LOG, index, 0, STATE_ENTRY, encode(change).into());
        }
        self.journal.append(round)?;
        self.finished.clear();
        let mut state = self.state.lock();
        changes.into_iter().for_each(|change| apply_positions(&mut state.positions, change.positions));
        Ok(bodies.into_iter().filter_map(|(key, body)| state.queues.insert(key, body.index, body)).collect())
    }

    /// Frees space if more than half of the log is no longer needed, or `is_urgent`. Moves a quarter of a file, so call
    /// it after each round. Returns the queues and rows of bodies that were damaged.
    pub fn clean(&mut self, is_urgent: bool) -> Result<Vec<(Arc<QueueKey>, u64)>, JournalError> {
        if is_urgent || self.is_wasteful() {
            self.release_front()?;
        }
        if !self.is_wasteful() {
            return Ok(Vec::new());
        }
        let damaged = self.move_oldest_bodies()?;
        self.release_front()?;
        Ok(damaged)
    }

    /// Gives back the space of a log that is rarely written. Call it every few seconds.
    pub fn shrink(&mut self) -> Result<(), JournalError> {
        self.update_quota();
        self.journal.reclaim_space()
    }

    /// Changes when cleaning has released something.
    pub fn first_index(&self) -> u64 {
        self.journal.first_index(LOG)
    }

    /// Queues must become full before the disk does, because a full disk stops all tenants.
    fn update_quota(&self) {
        let own = self.journal.stats();
        let free_bytes = DiskSpace::measure(&self.folder).map_or(self.max_size.0, |disk| disk.free_bytes);
        let usable_bytes = self.max_size.0.min(free_bytes + own.bytes + own.spare_bytes);
        self.state.lock().queues.set_max_bytes(usable_bytes.saturating_sub(2 * SPARE_FILES * self.file_bytes) / 2);
    }

    fn next_index(&self) -> u64 {
        self.journal.last_index(LOG) + 1
    }

    fn is_wasteful(&self) -> bool {
        let needed_bytes = self.state.lock().queues.charged_bytes() + self.snapshot_bytes;
        self.journal.stats().bytes > 2 * needed_bytes + SPARE_FILES * self.file_bytes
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
    fn divide_positions(&self, positions: impl Iterator<Item = (String, Option<Vec<u8>>)>) -> Vec<StateChange> {
        let mut parts: Vec<StateChange> = Vec::new();
        let mut part_bytes = 0;
        for (key, value) in positions {
            if parts.is_empty() || part_bytes >= self.file_bytes / STATE_PART_DIVISOR {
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
        let positions = self.state.lock().positions.clone();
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

    fn move_oldest_bodies(&mut self) -> Result<Vec<(Arc<QueueKey>, u64)>, JournalError> {
        let most_bodies = (self.file_bytes / 1024) as usize;
        let indexes: Vec<u64> = self.state.lock().queues.indexes().take(most_bodies).collect();
        let first_index = self.next_index();
        let mut round = JournalRound::new();
        let mut moved = Vec::new();
        let mut damaged = Vec::new();
        let mut bytes = 0;
        for index in indexes {
            let entry = match self.journal.read(LOG, index) {
                Err(JournalError::Corrupt { .. }) => {
                    damaged.extend(self.state.lock().queues.finish_at(index));
                    continue;
                }
                entry => entry?,
            };
            bytes += entry.payload.len() as u64;
            round.push_entry(LOG, first_index + moved.len() as u64, entry.term, BODY_ENTRY, entry.payload);
            moved.push(index);
            if bytes >= self.file_bytes / 4 {
                break;
            }
        }
        // The copies free more than they take, so they may exceed the limit.
        round.urgent();
        self.journal.append(round)?;
        let queues = &mut self.state.lock().queues;
        moved.into_iter().zip(first_index..).for_each(|(from, to)| queues.relocate(from, to));
        Ok(damaged)
    }
}

/// Reads bodies from any thread.
#[derive(Clone)]
pub struct QueuedBodyReader(JournalReader);

impl QueuedBodyReader {
    pub fn read(&self, index: u64) -> Result<(BodyHeader, Bytes), DiskLogError> {
        decode_body(&self.0.read(LOG, index)?.payload).ok_or(DiskLogError::UnknownEntry { index })
    }
}

fn read_state(journal: &Journal) -> Result<StoredState, DiskLogError> {
    let mut positions = BTreeMap::new();
    let mut keys = BTreeMap::new();
    // A body that was moved may be in the log twice.
    let mut bodies = BTreeMap::new();
    let mut finished = Vec::new();
    for index in journal.first_index(LOG)..=journal.last_index(LOG) {
        let entry = journal.read(LOG, index)?;
        let unknown = || DiskLogError::UnknownEntry { index };
        match entry.kind {
            BODY_ENTRY => {
                let (BodyHeader { queue, rows, queued_at, .. }, _) = decode_body(&entry.payload).ok_or_else(unknown)?;
                let key = Arc::clone(keys.entry(queue).or_insert_with_key(|key| Arc::new(key.clone())));
                bodies.insert(
                    entry.term,
                    (key, QueuedBody { index, bytes: entry.payload.len() as u32, rows, queued_at }),
                );
            }
            STATE_ENTRY => {
                let change: StateChange = postcard::from_bytes(&entry.payload).map_err(|_| unknown())?;
                apply_positions(&mut positions, change.positions);
                finished.extend(change.finished);
            }
            _ => return Err(unknown()),
        }
    }
    finished.iter().for_each(|id| drop(bodies.remove(id)));
    let mut queues = QueueTable::default();
    bodies.into_iter().for_each(|(id, (key, body))| drop(queues.insert(&key, id, body)));
    Ok(StoredState { queues, positions })
}

fn count_bytes(positions: &BTreeMap<String, Vec<u8>>) -> u64 {
    positions.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum()
}

fn apply_positions(positions: &mut BTreeMap<String, Vec<u8>>, changes: Vec<(String, Option<Vec<u8>>)>) {
    for (key, value) in changes {
        match value {
            Some(value) => positions.insert(key, value),
            None => positions.remove(&key),
        };
    }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_stdvec(value).expect("these types can be written to a vector")
}

fn encode_body(body: &RequestBody, index: u64, queued_at: u32) -> (Bytes, QueuedBody) {
    let rows = u32::try_from(body.rows).unwrap_or(u32::MAX);
    let header = encode(&BodyHeader { queue: body.queue.clone(), encoding: body.encoding, rows, queued_at });
    let payload = [header.as_slice(), &body.bytes].concat();
    let queued = QueuedBody { index, bytes: payload.len() as u32, rows, queued_at };
    (payload.into(), queued)
}

fn decode_body(payload: &Bytes) -> Option<(BodyHeader, Bytes)> {
    let (header, body) = postcard::take_from_bytes(payload).ok()?;
    Some((header, payload.slice_ref(body)))
}

#[cfg(test)]
mod tests;
