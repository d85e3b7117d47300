//! Which bodies wait in which queue, and where they are: in the journal or in memory. No I/O.

use crate::outbox::body::{BodyFormat, OverflowPolicy, QueueKey};
use bytes::Bytes;
use model::TenantId;
use serde::Serialize;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// A body counts as at least this large, which bounds the memory of the table.
const MIN_CHARGED_BYTES: u64 = 2048;

/// The ids of new bodies lie above this, so that those of an earlier process come first, whenever they are loaded.
const NEW_ID_BASE: QueuedBodyId = 1 << 62;

/// Orders the bodies of a queue. For a body of an earlier process, it is its term.
pub type QueuedBodyId = u64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogLocation {
    /// Identifies the body in the log.
    pub term: u64,
    /// Where the body is now. Cleaning moves it.
    pub index: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueuedBody {
    /// `None` while the body is only in memory.
    pub location: Option<LogLocation>,
    pub bytes: u32,
    pub rows: u32,
    /// Unix seconds.
    pub queued_at: u32,
}

#[derive(Default)]
struct BodyQueue {
    bodies: BTreeMap<QueuedBodyId, QueuedBody>,
    /// The entries of the bodies that are only in memory.
    payloads: BTreeMap<QueuedBodyId, Bytes>,
    charged_bytes: u64,
    memory_bytes: u64,
    has_task: bool,
    error: Option<String>,
}

#[derive(Default)]
pub struct QueueTable {
    /// A queue stays here until its delivery task has found it empty.
    queues: HashMap<Arc<QueueKey>, BodyQueue>,
    by_index: BTreeMap<u64, (Arc<QueueKey>, QueuedBodyId)>,
    /// The terms of the bodies that were removed, and are not yet recorded as finished on disk.
    finished: Vec<u64>,
    /// How many bodies were added, and how many of them may be sent.
    added: u64,
    released: u64,
    charged_bytes: u64,
    memory_bytes: u64,
    max_bytes: u64,
    /// Replaces `max_bytes` while the disk fails.
    max_memory_bytes: Option<u64>,
}

/// The state of a queue that is not empty.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct QueueReport {
    pub destination: Arc<str>,
    pub tenant: Option<TenantId>,
    pub format: BodyFormat,
    pub can_drop: bool,
    pub rows: u64,
    pub bytes: u64,
    pub is_full: bool,
    /// When its oldest body was queued, in Unix seconds.
    pub waiting_since: u64,
    /// Why the last attempt failed.
    pub error: Option<String>,
}

impl QueuedBody {
    fn charged_bytes(&self) -> u64 {
        u64::from(self.bytes).max(MIN_CHARGED_BYTES)
    }
}

impl QueueTable {
    /// Sets the space that all queues share.
    pub fn set_max_bytes(&mut self, max_bytes: u64) {
        self.max_bytes = max_bytes;
    }

    pub fn set_max_memory_bytes(&mut self, max_bytes: Option<u64>) {
        self.max_memory_bytes = max_bytes;
    }

    /// Adds a body in memory. It is not sent before the next `release_all`.
    pub fn add(&mut self, key: &QueueKey, payload: Bytes, rows: u32, queued_at: u32) -> (Arc<QueueKey>, QueuedBodyId) {
        self.added += 1;
        let id = NEW_ID_BASE + self.added;
        let body = QueuedBody { location: None, bytes: payload.len() as u32, rows, queued_at };
        let key = self.insert(key, id, body);

        let queue = self.queues.entry(Arc::clone(&key)).or_default();
        queue.payloads.insert(id, payload);
        queue.memory_bytes += body.charged_bytes();
        self.memory_bytes += body.charged_bytes();
        (key, id)
    }

    /// Adds a body that was found in the log.
    pub fn insert(&mut self, key: &QueueKey, id: QueuedBodyId, body: QueuedBody) -> Arc<QueueKey> {
        let key = self.queues.get_key_value(key).map_or_else(|| Arc::new(key.clone()), |(known, _)| Arc::clone(known));
        let queue = self.queues.entry(Arc::clone(&key)).or_default();
        queue.bodies.insert(id, body);
        queue.charged_bytes += body.charged_bytes();
        self.charged_bytes += body.charged_bytes();
        self.by_index.extend(body.location.map(|location| (location.index, (Arc::clone(&key), id))));
        key
    }

    pub fn release_all(&mut self) {
        self.released = self.added;
    }

    /// Records that a body was written to the log, and frees its memory.
    pub fn set_location(&mut self, key: &Arc<QueueKey>, id: QueuedBodyId, location: LogLocation) {
        let Some(queue) = self.queues.get_mut(key) else { return self.finished.push(location.term) };
        let Some(body) = queue.bodies.get_mut(&id) else { return self.finished.push(location.term) };
        if let Some(previous) = body.location.replace(location) {
            self.by_index.remove(&previous.index);
        }
        if queue.payloads.remove(&id).is_some() {
            queue.memory_bytes -= body.charged_bytes();
            self.memory_bytes -= body.charged_bytes();
        }
        self.by_index.insert(location.index, (Arc::clone(key), id));
    }

    /// Removes a body that was delivered or given up. Returns `None` if it is already gone.
    pub fn finish(&mut self, key: &QueueKey, id: QueuedBodyId) -> Option<QueuedBody> {
        let queue = self.queues.get_mut(key)?;
        let body = queue.bodies.remove(&id)?;
        queue.charged_bytes -= body.charged_bytes();
        self.charged_bytes -= body.charged_bytes();
        if let Some(location) = body.location {
            self.by_index.remove(&location.index);
            self.finished.push(location.term);
        } else {
            queue.payloads.remove(&id);
            queue.memory_bytes -= body.charged_bytes();
            self.memory_bytes -= body.charged_bytes();
        }
        Some(body)
    }

    /// A queue may grow while it is smaller than the space that is still free. So the queues that are stuck never
    /// take all of it, however many they are. An empty queue always has room.
    pub fn has_room(&self, key: &QueueKey) -> bool {
        let Some(queue) = self.queues.get(key) else { return true };
        let (own_bytes, free_bytes) = match self.max_memory_bytes {
            Some(max_bytes) => (queue.memory_bytes, max_bytes.saturating_sub(self.memory_bytes)),
            None => (queue.charged_bytes, self.max_bytes.saturating_sub(self.charged_bytes)),
        };
        own_bytes == 0 || own_bytes < free_bytes
    }

    /// Makes room in a queue that may drop bodies, but keeps its newest. Returns the number of dropped rows.
    pub fn drop_overflow(&mut self, key: &QueueKey) -> u64 {
        let mut rows = 0;
        while key.overflow == OverflowPolicy::DropOldest && !self.has_room(key) {
            // Dropping a body on disk would free no memory.
            let first_id = self.max_memory_bytes.and_then(|_| self.queues.get(key)?.payloads.keys().next().copied());
            let [oldest, _] = self.oldest_ids(key, first_id.unwrap_or(0), 2)[..] else { break };
            rows += self.finish(key, oldest).map_or(0, |body| u64::from(body.rows));
        }
        rows
    }

    /// The oldest bodies that may be sent, from `first_id` on.
    pub fn oldest_ids(&self, key: &QueueKey, first_id: QueuedBodyId, count: usize) -> Vec<QueuedBodyId> {
        let ids = self.queues.get(key).into_iter().flat_map(|queue| queue.bodies.range(first_id..).map(|(id, _)| *id));
        ids.take_while(|id| *id <= NEW_ID_BASE + self.released).take(count).collect()
    }

    pub fn find(&self, key: &QueueKey, id: QueuedBodyId) -> Option<QueuedBody> {
        self.queues.get(key)?.bodies.get(&id).copied()
    }

    /// The entry of a body that is only in memory.
    pub fn payload(&self, key: &QueueKey, id: QueuedBodyId) -> Option<&Bytes> {
        self.queues.get(key)?.payloads.get(&id)
    }

    /// Returns the queues that have no delivery task. The caller must start one for each.
    pub fn claim_idle_queues(&mut self) -> Vec<Arc<QueueKey>> {
        let claim = |(key, queue): (&Arc<QueueKey>, &mut BodyQueue)| {
            (!std::mem::replace(&mut queue.has_task, true)).then(|| Arc::clone(key))
        };
        self.queues.iter_mut().filter_map(claim).collect()
    }

    /// Records that the delivery task of a queue ends, and forgets the queue if it is empty.
    pub fn end_task(&mut self, key: &QueueKey) {
        match self.queues.get_mut(key) {
            Some(queue) if !queue.bodies.is_empty() => queue.has_task = false,
            _ => drop(self.queues.remove(key)),
        }
    }

    pub fn set_error(&mut self, key: &QueueKey, error: Option<String>) {
        if let Some(queue) = self.queues.get_mut(key) {
            queue.error = error;
        }
    }

    pub fn memory_bytes(&self) -> u64 {
        self.memory_bytes
    }

    pub fn memory_rows(&self) -> u64 {
        let bodies = self.queues.values().flat_map(|queue| queue.payloads.keys().map(|id| queue.bodies[id]));
        bodies.map(|body| u64::from(body.rows)).sum()
    }

    /// The bodies in the log, with their terms.
    pub fn logged_bodies(&self) -> Vec<(Arc<QueueKey>, QueuedBodyId, u64)> {
        let bodies = self.by_index.values();
        bodies.filter_map(|(key, id)| Some((Arc::clone(key), *id, self.find(key, *id)?.location?.term))).collect()
    }

    pub fn take_finished(&mut self) -> Vec<u64> {
        std::mem::take(&mut self.finished)
    }

    pub fn logged_bytes(&self) -> u64 {
        self.charged_bytes - self.memory_bytes
    }

    /// The journal indexes of all bodies, ascending.
    pub fn indexes(&self) -> impl Iterator<Item = u64> {
        self.by_index.keys().copied()
    }

    /// Records that the body at one index was copied to another, unless it has finished meanwhile.
    pub fn relocate(&mut self, from: u64, to: LogLocation) {
        if let Some((key, id)) = self.by_index.get(&from).cloned() {
            self.set_location(&key, id, to);
        }
    }

    /// Removes the body at an index. Returns its queue and its rows.
    pub fn finish_at(&mut self, index: u64) -> Option<(Arc<QueueKey>, u64)> {
        let (key, id) = self.by_index.get(&index)?.clone();
        let body = self.finish(&key, id)?;
        Some((key, u64::from(body.rows)))
    }

    /// Whether some queue has bodies and no error.
    pub fn is_delivering(&self) -> bool {
        self.queues.values().any(|queue| !queue.bodies.is_empty() && queue.error.is_none())
    }

    pub fn reports(&self) -> Vec<QueueReport> {
        let mut queues: Vec<_> = self.queues.iter().collect();
        queues.sort_by_key(|(key, _)| *key);
        let report = |(key, queue): (&Arc<QueueKey>, &BodyQueue)| {
            Some(QueueReport {
                destination: Arc::clone(&key.destination),
                tenant: key.tenant.clone(),
                format: key.format,
                can_drop: key.overflow == OverflowPolicy::DropOldest,
                waiting_since: u64::from(queue.bodies.values().next()?.queued_at),
                rows: queue.bodies.values().map(|body| u64::from(body.rows)).sum(),
                bytes: queue.bodies.values().map(|body| u64::from(body.bytes)).sum(),
                is_full: !self.has_room(key),
                error: queue.error.clone(),
            })
        };
        queues.into_iter().filter_map(report).collect()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    const BODY_BYTES: u32 = 10_000;

    pub fn queue_key(tenant: &str, overflow: OverflowPolicy) -> QueueKey {
        let tenant = TenantId::new(tenant).ok();
        QueueKey { destination: "main".into(), tenant, format: BodyFormat::LokiPush, overflow }
    }

    fn add(table: &mut QueueTable, key: &QueueKey) -> QueuedBodyId {
        let index = table.indexes().last().unwrap_or(0) + 1;
        table.insert(
            key,
            index,
            QueuedBody { location: Some(LogLocation { term: index, index }), bytes: BODY_BYTES, rows: 7, queued_at: 0 },
        );
        index
    }

    #[test]
    fn stuck_queues_leave_room_for_others() {
        let mut table = QueueTable { max_bytes: 100 * u64::from(BODY_BYTES), ..QueueTable::default() };
        let mut fill = |tenant: &str| {
            let key = queue_key(tenant, OverflowPolicy::PauseSource);
            std::iter::from_fn(|| table.has_room(&key).then(|| add(&mut table, &key))).count()
        };
        assert_eq!(["a", "b", "c", "d", "e", "f", "g", "h", "i"].map(&mut fill), [50, 25, 13, 6, 3, 2, 1, 1, 1]);
        assert_eq!(table.drop_overflow(&queue_key("a", OverflowPolicy::PauseSource)), 0);
    }

    #[test]
    fn a_full_queue_of_scrapes_drops_its_oldest_bodies() {
        let mut table = QueueTable { max_bytes: 10 * u64::from(BODY_BYTES), ..QueueTable::default() };
        let key = queue_key("a", OverflowPolicy::DropOldest);
        let mut dropped_rows = 0;
        for _ in 0..20 {
            add(&mut table, &key);
            dropped_rows += table.drop_overflow(&key);
        }
        assert_eq!((table.oldest_ids(&key, 0, 100), dropped_rows), (vec![17, 18, 19, 20], 16 * 7));
    }

    #[test]
    fn memory_is_bounded_without_dropping_what_is_on_disk() {
        let mut table = QueueTable { max_memory_bytes: Some(10 * u64::from(BODY_BYTES)), ..QueueTable::default() };
        let key = queue_key("a", OverflowPolicy::DropOldest);
        let on_disk = add(&mut table, &key);
        for _ in 0..20 {
            table.add(&key, vec![0; BODY_BYTES as usize].into(), 1, 0);
            table.release_all();
            table.drop_overflow(&key);
        }
        assert_eq!((table.memory_rows(), table.oldest_ids(&key, 0, 1)), (4, vec![on_disk]));
    }
}
