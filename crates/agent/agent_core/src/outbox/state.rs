//! What the threads and tasks of the outbox share: the queues, the positions, and what is not on disk yet. No I/O.

use crate::outbox::body::{OutboxCommit, PositionChange, QueueKey, apply_positions, position_bytes};
use crate::outbox::log_entry::encode_body;
use crate::outbox::queue_table::{QueueTable, QueuedBodyId};
use crate::status::{SourceStatus, StatusBoard};
use bytes::Bytes;
use journal::JournalReader;
use model::{ByteSize, lock};
use serde::Serialize;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};

/// The memory for bodies while the disk fails is this fraction of `queue.max_size`, up to `MAX_MEMORY_BYTES`.
const MEMORY_DIVISOR: u64 = 10;
const MAX_MEMORY_BYTES: u64 = 32 << 20;
/// Above this, only the newest unsaved value of each position is kept.
const MAX_UNSAVED_POSITION_BYTES: usize = 4 << 20;

#[derive(Default)]
pub struct OutboxState {
    pub queues: QueueTable,
    /// Those behind all commits, saved or not.
    pub positions: BTreeMap<String, Vec<u8>>,
    /// `None` until the log was opened.
    pub reader: Option<JournalReader>,
    /// Whether there is a log of an earlier process that could not be opened yet.
    pub has_unread_log: bool,
    pub max_bytes: u64,
    /// Oldest first.
    unsaved: VecDeque<UnsavedCommit>,
    /// Is there while the disk fails.
    disk_status: Option<SourceStatus>,
}

/// Its positions may be saved only when its bodies, and those of all earlier commits, are sent or saved.
#[derive(Default)]
pub struct UnsavedCommit {
    pub bodies: Vec<(Arc<QueueKey>, QueuedBodyId)>,
    pub positions: Vec<PositionChange>,
}

/// The state of the disk below the queues.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct QueueDiskReport {
    /// Why rows are sent from memory.
    pub error: Option<String>,
    /// The size of the requests that are only in memory.
    pub memory_bytes: u64,
    /// Whether the positions of an earlier process cannot be read. Sources that need them must not start.
    pub lacks_positions: bool,
}

#[derive(Clone)]
pub struct SharedState(Arc<Mutex<OutboxState>>);

impl SharedState {
    pub fn new(max_size: ByteSize) -> SharedState {
        SharedState(Arc::new(Mutex::new(OutboxState { max_bytes: max_size.0, ..OutboxState::default() })))
    }

    pub fn lock(&self) -> MutexGuard<'_, OutboxState> {
        lock(&self.0)
    }

    /// Adds a commit in memory. `now` is in Unix seconds.
    pub fn add_commit(&self, commit: OutboxCommit, now: u32) {
        let entries: Vec<_> = commit.bodies.into_iter().map(|body| encode_body(body, now)).collect();
        let positions = commit.positions.clone();

        let state = &mut *self.lock();
        let added =
            entries.into_iter().map(|(header, payload)| state.queues.add(&header.queue, payload, header.rows, now));
        state.unsaved.push_back(UnsavedCommit { bodies: added.collect(), positions });
        apply_positions(&mut state.positions, commit.positions);
        if state.is_disk_failing() {
            state.shrink_unsaved();
        }
    }
}

impl OutboxState {
    pub fn max_memory_bytes(&self) -> u64 {
        MAX_MEMORY_BYTES.min(self.max_bytes / MEMORY_DIVISOR)
    }

    pub fn is_disk_failing(&self) -> bool {
        self.disk_status.is_some()
    }

    /// Switches to sending from memory. Returns the status on which to record why; do that without the lock.
    pub fn begin_disk_failure(&mut self, board: &StatusBoard) -> SourceStatus {
        self.queues.set_max_memory_bytes(Some(self.max_memory_bytes()));
        self.disk_status.get_or_insert_with(|| board.register("queue", "", "disk", None)).clone()
    }

    pub fn end_disk_failure(&mut self) {
        self.queues.set_max_memory_bytes(None);
        self.disk_status = None;
    }

    pub fn disk_report(&self) -> QueueDiskReport {
        let error = self.disk_status.as_ref().and_then(|status| status.report().last_error).map(|error| error.text);
        QueueDiskReport { error, memory_bytes: self.queues.memory_bytes(), lacks_positions: self.has_unread_log }
    }

    pub fn unsaved_commits(&self) -> usize {
        self.unsaved.len()
    }

    /// Takes the oldest commits as one, with the entries of its bodies. It has at most `max_bytes`, unless the first
    /// commit alone has more.
    pub fn take_unsaved(&mut self, max_bytes: usize) -> (UnsavedCommit, Vec<Bytes>) {
        let mut taken = UnsavedCommit::default();
        let mut payloads = Vec::new();
        let mut taken_bytes = 0;
        while let Some(mut commit) = self.unsaved.pop_front() {
            commit.forget_settled_bodies(&self.queues);
            let own = commit.bodies.iter().filter_map(|(key, id)| self.queues.payload(key, *id));
            let bytes = own.clone().map(Bytes::len).sum::<usize>() + commit.position_bytes();
            if taken_bytes > 0 && taken_bytes + bytes > max_bytes {
                self.unsaved.push_front(commit);
                break;
            }
            taken_bytes += bytes;
            payloads.extend(own.cloned());
            taken.bodies.append(&mut commit.bodies);
            taken.positions.append(&mut commit.positions);
        }
        (taken, payloads)
    }

    /// Takes the positions before which no body is only in memory.
    pub fn take_sent_positions(&mut self) -> UnsavedCommit {
        self.shrink_unsaved();
        self.unsaved.pop_front_if(|commit| commit.bodies.is_empty()).unwrap_or_default()
    }

    /// Puts a commit before all other unsaved ones.
    pub fn put_back(&mut self, commit: UnsavedCommit) {
        self.unsaved.push_front(commit);
    }

    /// Bounds the memory of the unsaved commits, however long the disk fails.
    fn shrink_unsaved(&mut self) {
        for mut commit in std::mem::take(&mut self.unsaved) {
            commit.forget_settled_bodies(&self.queues);
            match self.unsaved.back_mut() {
                Some(previous) if commit.bodies.is_empty() => previous.merge_positions(commit.positions),
                _ => self.unsaved.push_back(commit),
            }
        }

        // A position that is saved later can repeat rows after a crash, but cannot lose any.
        if self.unsaved.iter().map(UnsavedCommit::position_bytes).sum::<usize>() > MAX_UNSAVED_POSITION_BYTES {
            let all = self.unsaved.iter_mut().flat_map(|commit| std::mem::take(&mut commit.positions)).collect();
            if let Some(newest) = self.unsaved.back_mut() {
                newest.merge_positions(all);
            }
        }
    }
}

impl UnsavedCommit {
    fn forget_settled_bodies(&mut self, queues: &QueueTable) {
        self.bodies.retain(|(key, id)| queues.payload(key, *id).is_some());
    }

    fn position_bytes(&self) -> usize {
        self.positions.iter().map(position_bytes).sum()
    }

    fn merge_positions(&mut self, later: Vec<PositionChange>) {
        if !later.is_empty() {
            let mut newest = BTreeMap::new();
            newest.extend(self.positions.drain(..).chain(later));
            self.positions.extend(newest);
        }
    }
}
