//! Reads a log, and merges it with what is in memory.

use crate::outbox::body::{QueueKey, apply_positions};
use crate::outbox::log_entry::{BODY_ENTRY, BodyHeader, LOG, STATE_ENTRY, StateChange, decode_body};
use crate::outbox::queue_table::{LogLocation, QueuedBody, QueuedBodyId};
use crate::outbox::state::{OutboxState, UnsavedCommit};
use journal::{Journal, JournalError, JournalReader};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

#[derive(Debug, thiserror::Error)]
pub enum DiskLogError {
    #[error(transparent)]
    Journal(#[from] JournalError),
    #[error("entry {index} of the queue has an unknown format; a newer release may have written it")]
    UnknownEntry { index: u64 },
}

/// The queue and the rows of each body that the disk no longer has.
pub type LostBodies = Vec<(Arc<QueueKey>, u64)>;

/// What is needed to open a log again after a failure.
pub struct ClosedLog {
    pub(super) positions: BTreeMap<String, Vec<u8>>,
    /// The bodies of a failed write, with their terms. They may have reached the disk, together with their positions.
    pub(super) unconfirmed: Vec<(Arc<QueueKey>, QueuedBodyId, u64)>,
}

#[derive(Default)]
pub struct LogContents {
    pub positions: BTreeMap<String, Vec<u8>>,
    /// By their terms. A body that was moved may be in the log twice.
    pub bodies: BTreeMap<u64, (Arc<QueueKey>, QueuedBody)>,
}

impl LogContents {
    pub fn read(journal: &Journal) -> Result<LogContents, DiskLogError> {
        let mut contents = LogContents::default();
        let mut keys = HashMap::new();
        let mut finished = Vec::new();
        for index in journal.first_index(LOG)..=journal.last_index(LOG) {
            let entry = journal.read(LOG, index)?;
            let unknown = || DiskLogError::UnknownEntry { index };
            match entry.kind {
                BODY_ENTRY => {
                    let (BodyHeader { queue, rows, queued_at, .. }, _) =
                        decode_body(&entry.payload).ok_or_else(unknown)?;
                    let key = Arc::clone(keys.entry(queue).or_insert_with_key(|key| Arc::new(key.clone())));
                    let location = Some(LogLocation { term: entry.term, index });
                    let body = QueuedBody { location, bytes: entry.payload.len() as u32, rows, queued_at };
                    contents.bodies.insert(entry.term, (key, body));
                }
                STATE_ENTRY => {
                    let change: StateChange = postcard::from_bytes(&entry.payload).map_err(|_| unknown())?;
                    apply_positions(&mut contents.positions, change.positions);
                    finished.extend(change.finished);
                }
                _ => return Err(unknown()),
            }
        }

        finished.iter().for_each(|term| drop(contents.bodies.remove(term)));
        Ok(contents)
    }

    /// Afterwards, `bodies` has only those that were sent while the log could not be written.
    pub fn merge_into(
        &mut self,
        state: &mut OutboxState,
        reader: JournalReader,
        closed: Option<&ClosedLog>,
    ) -> LostBodies {
        state.reader = Some(reader);
        state.has_unread_log = false;
        if let Some(closed) = closed {
            return self.locate_bodies(state, closed);
        }

        for (term, (key, body)) in std::mem::take(&mut self.bodies) {
            state.queues.insert(&key, term, body);
        }
        for (key, value) in &self.positions {
            state.positions.entry(key.clone()).or_insert_with(|| value.clone());
        }
        Vec::new()
    }

    fn locate_bodies(&mut self, state: &mut OutboxState, closed: &ClosedLog) -> LostBodies {
        let mut take_location = |term: &u64| self.bodies.remove(term).and_then(|(_, body)| body.location);
        let mut lost = Vec::new();
        for (key, id, term) in state.queues.logged_bodies() {
            match take_location(&term) {
                Some(location) => state.queues.set_location(&key, id, location),
                None => lost.extend(state.queues.finish(&key, id).map(|body| (key, u64::from(body.rows)))),
            }
        }
        // A log that was replaced gives these terms to other bodies.
        state.queues.take_finished();

        for (key, id, term) in &closed.unconfirmed {
            if let Some(location) = take_location(term) {
                state.queues.set_location(key, *id, location);
            }
        }
        // Such a log also lacks the positions.
        if self.positions.is_empty() {
            let positions = closed.positions.iter().map(|(key, value)| (key.clone(), Some(value.clone()))).collect();
            state.put_back(UnsavedCommit { bodies: Vec::new(), positions });
        }
        lost
    }
}
