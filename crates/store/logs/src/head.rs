//! The head for logs: the recent rows of one shard, for all tenants. It indexes batches, whose bodies stay in the
//! journal, and keeps encoded parts of them for queries and for the flush.

mod generation;
mod part_encoder;
mod parts;
mod streams;
mod tenant_batches;

pub(crate) use generation::LogGeneration;
use generation::{AppliedBatch, KnownStreams};
pub(crate) use part_encoder::PartEncoder;
pub use part_encoder::PartTask;
pub(crate) use parts::{EncodedBatches, MIN_PART_COST, read_cost};
pub use streams::stream_key;
pub(crate) use streams::{StreamLabels, TenantStreams};
pub(crate) use tenant_batches::{IndexedBatch, TenantBatches};

use crate::annotator::AnnotatorFactory;
use crate::error::LogStoreError;
use crate::frozen::FrozenLogs;
use crate::settings::LogStoreSettings;
use crate::view::LogHeadView;
use block::HeadPartPool;
use bytes::Bytes;
use model::{ByteSize, Labels, lock};
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard};
use tenancy::LimitTable;
use wire::batch::{BatchHeader, BodyFormat};

/// Access to the snappy-compressed body of a stored batch. Reads may block.
pub trait StoredPayload: Send + Sync {
    fn read(&self) -> std::io::Result<Bytes>;
}

/// A body that stays in memory.
impl StoredPayload for Bytes {
    fn read(&self) -> std::io::Result<Bytes> {
        Ok(self.clone())
    }
}

/// The batches since the last flush, by tenant and stream. The index costs about a hundred bytes per batch and per stream
/// in it. Parts take the memory of their pool; without room there, the lines are only in the journal.
pub struct LogHead {
    encoder: Arc<PartEncoder>,
    /// Tenant limits that say how to find a stream's `service_name`. `None`: labels stay as sent.
    limits: Option<Arc<LimitTable>>,
    state: Mutex<LogHeadState>,
}

#[derive(Default)]
struct LogHeadState {
    active: Arc<LogGeneration>,
    /// Generations that are cut but not dropped yet, oldest first, each with its last log index.
    frozen: Vec<(u64, Arc<LogGeneration>)>,
    /// Streams of the previous generation, whose labels need not be parsed again.
    known_streams: Arc<KnownStreams>,
    /// Number of applied batches.
    sequence: u64,
    /// Number of calls of `tick`.
    ticks: u64,
}

/// What a head holds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogHeadStats {
    /// Rows since the last cut.
    pub active: LogHeadCounts,
    /// Rows that are cut but not dropped.
    pub frozen: LogHeadCounts,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogHeadCounts {
    pub batches: u64,
    pub rows: u64,
    /// Uncompressed size of the bodies.
    pub raw_bytes: u64,
    /// Approximate size of the index.
    pub memory_bytes: u64,
}

impl LogHead {
    /// Creates a head with a pool of its own that has no limit.
    pub fn new(settings: LogStoreSettings) -> LogHead {
        LogHead::build(settings, None, Arc::new(HeadPartPool::new(ByteSize(u64::MAX))))
    }

    /// Creates a head that keeps its parts in `pool`, and adds the `service_name` that each tenant's limits ask for
    /// (`limits.discover.service_name`). That happens once per stream, so pushes need not be rewritten.
    pub fn with_limits(settings: LogStoreSettings, limits: Arc<LimitTable>, pool: Arc<HeadPartPool>) -> LogHead {
        LogHead::build(settings, Some(limits), pool)
    }

    /// Stores classes and summaries with the rows of head parts and flushes. Call it before the first batch.
    pub fn with_annotator(mut self, annotator: AnnotatorFactory) -> LogHead {
        Arc::make_mut(&mut self.encoder).annotator = Some(annotator);
        self
    }

    fn build(settings: LogStoreSettings, limits: Option<Arc<LimitTable>>, pool: Arc<HeadPartPool>) -> LogHead {
        let encoder = PartEncoder { settings, pool, annotator: None };
        LogHead { encoder: Arc::new(encoder), limits, state: Mutex::default() }
    }

    /// Adds the batch of log entry `index`. Reads `payload` only if the batch has unknown streams, and does not keep
    /// it. Later reads use `stored`. Returns whether a row group became full, so that `part_tasks` has work.
    ///
    /// # Errors
    /// The batch does not hold log lines, or its body or labels are invalid. It is then not added.
    pub fn apply(
        &self,
        index: u64,
        header: &BatchHeader,
        payload: &Bytes,
        stored: Arc<dyn StoredPayload>,
    ) -> Result<bool, LogStoreError> {
        if header.format != BodyFormat::LokiPush {
            return Err(LogStoreError::WrongSignal { index });
        }
        let mut missing: HashMap<u128, Labels> = HashMap::new();
        let mut checked: Option<Arc<LogGeneration>> = None;
        loop {
            let (active, known) = {
                let mut state = self.lock();
                // The labels of all streams are known now, unless a cut happened meanwhile.
                if checked.is_some_and(|checked| Arc::ptr_eq(&checked, &state.active)) {
                    state.sequence += 1;
                    let LogHeadState { sequence, ticks, .. } = *state;
                    let batch = AppliedBatch { index, sequence, tick: ticks, header, payload: stored };
                    return state.active.add_batch(batch, &missing, &self.encoder.settings);
                }
                (state.active.clone(), state.known_streams.clone())
            };
            let unknown = active.find_unknown_streams(header, &known, &mut missing);
            if !unknown.is_empty() {
                self.parse_labels(index, header, payload, &unknown, &mut missing)?;
            }
            checked = Some(active);
        }
    }

    /// Freezes all rows applied so far; `through` must be the last applied log index. They stay readable. New rows go
    /// to a new generation.
    pub fn freeze(&self, through: u64) -> FrozenLogs {
        let mut state = self.lock();
        let cut = std::mem::take(&mut state.active);
        cut.freeze(&self.encoder.settings);
        state.known_streams = Arc::new(cut.known_streams());
        state.frozen.push((through, cut.clone()));
        FrozenLogs::new(through, cut, self.encoder.settings.clone(), self.encoder.annotator)
    }

    /// Drops the generations that were cut at or before log index `through`. Call it once the catalog has their
    /// segment.
    pub fn drop_frozen(&self, through: u64) {
        self.lock().frozen.retain(|(at, _)| *at > through);
    }

    /// Returns a consistent view of the current rows. The cost depends only on the number of generations.
    pub fn view(&self) -> LogHeadView {
        let state = self.lock();
        LogHeadView::new(state.generations(), state.sequence, state.ticks, self.encoder.clone())
    }

    /// Advances the clock by which pending batches become due. Call it twice a second.
    pub fn tick(&self) {
        self.lock().ticks += 1;
    }

    /// Returns the work that keeps queries cheap: full row groups without a part, and pending batches that queries
    /// read or whose tenant has stopped sending. The oldest batches of a tenant come first.
    pub fn part_tasks(&self) -> Vec<PartTask> {
        let (generations, now) = {
            let state = self.lock();
            (state.generations(), state.ticks)
        };
        let mut tasks = Vec::new();
        for generation in &generations {
            generation.for_each_tenant(|batches| tasks.extend(PartTask::find(&self.encoder, batches, now)));
        }
        tasks
    }

    /// The memory of the parts in bytes. The cost grows with the number of tenants.
    pub fn part_bytes(&self) -> u64 {
        let generations = self.lock().generations();
        let mut bytes = 0;
        for generation in &generations {
            generation.for_each_tenant(|batches| {
                bytes += batches.progress().parts.iter().map(|encoded| encoded.part.size()).sum::<u64>();
            });
        }
        bytes
    }

    pub fn stats(&self) -> LogHeadStats {
        let (active, frozen) = {
            let state = self.lock();
            (state.active.clone(), state.frozen.clone())
        };
        let mut stats = LogHeadStats { active: active.counts(), frozen: LogHeadCounts::default() };
        for (_, generation) in &frozen {
            stats.frozen.add(generation.counts());
        }
        stats
    }

    /// Finds the labels of the streams `keys` in a body and parses them.
    fn parse_labels(
        &self,
        index: u64,
        header: &BatchHeader,
        payload: &[u8],
        keys: &[u128],
        found: &mut HashMap<u128, Labels>,
    ) -> Result<(), LogStoreError> {
        let limits = self.limits.as_ref().map(|limits| limits.tenant_limits(&header.tenant));
        let body = crate::group_rows::inflate_body(index, payload, header.body_len)?;
        let wanted: HashSet<u128> = keys.iter().copied().collect();
        for stream in wire::loki::streams(&body) {
            let stream = stream.map_err(|source| LogStoreError::InvalidBody { index, source })?;
            let key = wire::loki::stream_key(stream.labels);
            if wanted.contains(&key) && !found.contains_key(&key) {
                let labels = wire::loki::parse_labels(stream.labels);
                let labels = labels.map_err(|e| LogStoreError::InvalidLabels { index, why: e.to_string() })?;
                let labels = match &limits {
                    Some(limits) => wire::loki::with_service_name(labels, &limits.discover),
                    None => labels,
                };
                found.insert(key, labels);
            }
        }
        match keys.iter().find(|key| !found.contains_key(key)) {
            Some(key) => Err(LogStoreError::InvalidLabels { index, why: format!("no stream has the key {key:032x}") }),
            None => Ok(()),
        }
    }

    fn lock(&self) -> MutexGuard<'_, LogHeadState> {
        // No code panics while it holds the lock with a half-finished change.
        lock(&self.state)
    }
}

impl LogHeadState {
    /// Oldest first.
    fn generations(&self) -> Vec<Arc<LogGeneration>> {
        let frozen = self.frozen.iter().map(|(_, generation)| generation.clone());
        frozen.chain([self.active.clone()]).collect()
    }
}

impl LogHeadCounts {
    fn add(&mut self, other: LogHeadCounts) {
        self.batches += other.batches;
        self.rows += other.rows;
        self.raw_bytes += other.raw_bytes;
        self.memory_bytes += other.memory_bytes;
    }
}
