//! Which bodies wait in which queue, and where they are in the journal. No I/O.

use crate::body::{BodyFormat, OverflowPolicy, QueueKey};
use model::TenantId;
use serde::Serialize;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// A body counts as at least this large, which bounds the memory of the table.
const MIN_CHARGED_BYTES: u64 = 2048;

/// Orders the bodies of a queue: the index at which a body was first written to the journal.
pub type QueuedBodyId = u64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueuedBody {
    /// Where the body is now. Cleaning moves it.
    pub index: u64,
    pub bytes: u32,
    pub rows: u32,
    /// Unix seconds.
    pub queued_at: u32,
}

#[derive(Default)]
struct BodyQueue {
    bodies: BTreeMap<QueuedBodyId, QueuedBody>,
    charged_bytes: u64,
    error: Option<String>,
}

#[derive(Default)]
pub struct QueueTable {
    /// A queue stays here until its delivery task has found it empty.
    queues: HashMap<Arc<QueueKey>, BodyQueue>,
    by_index: BTreeMap<u64, (Arc<QueueKey>, QueuedBodyId)>,
    /// The bodies that were removed, and are not yet recorded as finished on disk.
    finished: Vec<QueuedBodyId>,
    charged_bytes: u64,
    max_bytes: u64,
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

    /// Adds a body. Returns the key of its queue if that is new, and needs a delivery task.
    pub fn insert(&mut self, key: &QueueKey, id: QueuedBodyId, body: QueuedBody) -> Option<Arc<QueueKey>> {
        let known = self.queues.get_key_value(key).map(|(known, _)| Arc::clone(known));
        let is_new = known.is_none();
        let key = known.unwrap_or_else(|| Arc::new(key.clone()));
        let queue = self.queues.entry(Arc::clone(&key)).or_default();
        queue.bodies.insert(id, body);
        queue.charged_bytes += body.charged_bytes();
        self.charged_bytes += body.charged_bytes();
        self.by_index.insert(body.index, (Arc::clone(&key), id));
        is_new.then_some(key)
    }

    /// Removes a body that was delivered or given up. Returns `None` if it is already gone.
    pub fn finish(&mut self, key: &QueueKey, id: QueuedBodyId) -> Option<QueuedBody> {
        let queue = self.queues.get_mut(key)?;
        let body = queue.bodies.remove(&id)?;
        queue.charged_bytes -= body.charged_bytes();
        self.charged_bytes -= body.charged_bytes();
        self.by_index.remove(&body.index);
        self.finished.push(id);
        Some(body)
    }

    /// A queue may grow while it is smaller than the space that is still free. So the queues that are stuck never
    /// take all of it, however many they are. An empty queue always has room.
    pub fn has_room(&self, key: &QueueKey) -> bool {
        let free_bytes = self.max_bytes.saturating_sub(self.charged_bytes);
        self.queues.get(key).is_none_or(|queue| queue.bodies.is_empty() || queue.charged_bytes < free_bytes)
    }

    /// Makes room in a queue that may drop bodies, but keeps its newest. Returns the number of dropped rows.
    pub fn drop_overflow(&mut self, key: &QueueKey) -> u64 {
        let mut rows = 0;
        while key.overflow == OverflowPolicy::DropOldest && !self.has_room(key) {
            let [oldest, _] = self.oldest_ids(key, 2)[..] else { break };
            rows += self.finish(key, oldest).map_or(0, |body| u64::from(body.rows));
        }
        rows
    }

    pub fn oldest_ids(&self, key: &QueueKey, count: usize) -> Vec<QueuedBodyId> {
        self.queues.get(key).map_or_else(Vec::new, |queue| queue.bodies.keys().copied().take(count).collect())
    }

    pub fn find(&self, key: &QueueKey, id: QueuedBodyId) -> Option<QueuedBody> {
        self.queues.get(key)?.bodies.get(&id).copied()
    }

    /// Forgets a queue if it is empty, and returns whether it was.
    pub fn remove_if_empty(&mut self, key: &QueueKey) -> bool {
        let is_empty = self.queues.get(key).is_none_or(|queue| queue.bodies.is_empty());
        if is_empty {
            self.queues.remove(key);
        }
        is_empty
    }

    pub fn set_error(&mut self, key: &QueueKey, error: Option<String>) {
        if let Some(queue) = self.queues.get_mut(key) {
            queue.error = error;
        }
    }

    pub fn keys(&self) -> Vec<Arc<QueueKey>> {
        self.queues.keys().cloned().collect()
    }

    pub fn take_finished(&mut self) -> Vec<QueuedBodyId> {
        std::mem::take(&mut self.finished)
    }

    pub fn charged_bytes(&self) -> u64 {
        self.charged_bytes
    }

    /// The journal indexes of all bodies, ascending.
    pub fn indexes(&self) -> impl Iterator<Item = u64> {
        self.by_index.keys().copied()
    }

    /// Records that the body at one index was copied to another, unless it has finished meanwhile.
    pub fn relocate(&mut self, from: u64, to: u64) {
        let Some((key, id)) = self.by_index.remove(&from) else { return };
        if let Some(body) = self.queues.get_mut(&key).and_then(|queue| queue.bodies.get_mut(&id)) {
            body.index = to;
        }
        self.by_index.insert(to, (key, id));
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
        table.insert(key, index, QueuedBody { index, bytes: BODY_BYTES, rows: 7, queued_at: 0 });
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
        assert_eq!((table.oldest_ids(&key, 100), dropped_rows), (vec![17, 18, 19, 20], 16 * 7));
    }
}
