//! One tenant's batches in a generation, and their division into row groups.

use super::parts::{ArrivalTicks, EncodedBatches, PartList, read_cost};
use super::{StoredPayload, TenantStreams};
use crate::settings::LogStoreSettings;
use model::{TenantId, TimeRange, lock};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};

const BATCHES_PER_CHUNK: usize = 64;
/// The flush itself encodes a last row group below this fraction of the full size, which is not worth a task.
const MIN_LAST_GROUP_DIVISOR: u64 = 32;

/// A batch with all that is known without reading its body.
#[derive(Clone)]
pub struct IndexedBatch {
    pub index: u64,
    pub sequence: u64,
    pub rows: u32,
    pub body_len: u32,
    pub times: TimeRange,
    pub streams: Box<[BatchStream]>,
    pub payload: Arc<dyn StoredPayload>,
}

/// The rows of one stream in a batch.
#[derive(Clone, Copy)]
pub struct BatchStream {
    pub stream: u32,
    pub rows: u32,
    pub times: TimeRange,
}

/// A clone is a snapshot of the batches, and costs one pointer per chunk. It shares streams and parts with the
/// original.
#[derive(Clone)]
pub struct TenantBatches {
    pub tenant: TenantId,
    pub streams: Arc<TenantStreams>,
    pub arrivals: ArrivalTicks,
    /// In log order.
    chunks: Vec<Arc<Vec<IndexedBatch>>>,
    full_groups: Vec<Arc<FullRowGroup>>,
    /// Bytes and rows since the last of them.
    open_bytes: u64,
    open_rows: u64,
    encoding: Arc<EncodingState>,
}

/// A row group to which no more batches will be added.
pub struct FullRowGroup {
    pub positions: Range<usize>,
    /// Before compression.
    pub bytes: u64,
    /// Held while a task encodes it.
    encoding: Mutex<()>,
}

#[derive(Default)]
struct EncodingState {
    progress: Mutex<EncodingProgress>,
    /// Held while pending batches are encoded, so that the panels of a dashboard share that work.
    pending_lock: Mutex<()>,
}

#[derive(Default)]
pub struct EncodingProgress {
    pub parts: PartList,
    /// The tick at which a query first read the batches that are pending now.
    pub pending_read_at: Option<u64>,
    /// A batch could not be encoded. No more parts are made; the flush reports the error.
    pub has_failed: bool,
    /// The flush has encoded all batches, so parts are made only for queries.
    pub is_flushed: bool,
}

impl TenantBatches {
    pub fn new(tenant: TenantId, tick: u64) -> TenantBatches {
        TenantBatches {
            tenant,
            streams: Arc::default(),
            arrivals: ArrivalTicks { first: tick, last: tick },
            chunks: Vec::new(),
            full_groups: Vec::new(),
            open_bytes: 0,
            open_rows: 0,
            encoding: Arc::default(),
        }
    }

    /// Adds a batch. Returns whether that ended a row group, which has at least one batch and then as many as fit.
    pub fn push(&mut self, batch: IndexedBatch, tick: u64, settings: &LogStoreSettings) -> bool {
        let bytes = u64::from(batch.body_len);
        let rows = u64::from(batch.rows);
        let fits =
            self.open_bytes + bytes <= settings.row_group.0 && self.open_rows + rows <= u64::from(settings.group_rows);
        let ends_group = !fits && !self.open_group().is_empty();
        if ends_group {
            self.end_group();
        }
        self.open_bytes += bytes;
        self.open_rows += rows;
        self.arrivals.last = tick;
        match self.chunks.last_mut() {
            Some(chunk) if chunk.len() < BATCHES_PER_CHUNK => Arc::make_mut(chunk).push(batch),
            _ => self.chunks.push(Arc::new(vec![batch])),
        }
        ends_group
    }

    /// Lets tasks encode the last row group too. No batch may follow.
    pub fn freeze(&mut self, settings: &LogStoreSettings) {
        if self.open_bytes > settings.row_group.0 / MIN_LAST_GROUP_DIVISOR {
            self.end_group();
        }
    }

    fn end_group(&mut self) {
        let group = FullRowGroup { positions: self.open_group(), bytes: self.open_bytes, encoding: Mutex::default() };
        self.full_groups.push(Arc::new(group));
        self.open_bytes = 0;
        self.open_rows = 0;
    }

    pub fn len(&self) -> usize {
        self.chunks.last().map_or(0, |last| (self.chunks.len() - 1) * BATCHES_PER_CHUNK + last.len())
    }

    pub fn get(&self, position: usize) -> &IndexedBatch {
        &self.chunks[position / BATCHES_PER_CHUNK][position % BATCHES_PER_CHUNK]
    }

    pub fn slice(&self, positions: Range<usize>) -> impl Iterator<Item = &IndexedBatch> + Clone {
        positions.map(|position| self.get(position))
    }

    /// Returns the position of the first batch for which `is_before` is false. Batches for which it is true must come
    /// first.
    pub fn partition_point(&self, is_before: impl Fn(&IndexedBatch) -> bool) -> usize {
        let full = self.chunks.partition_point(|chunk| chunk.last().is_some_and(&is_before));
        self.chunks.get(full).map_or(self.len(), |chunk| full * BATCHES_PER_CHUNK + chunk.partition_point(&is_before))
    }

    /// What it costs to read some batches as lines.
    pub fn read_cost(&self, positions: Range<usize>) -> u64 {
        self.slice(positions).map(read_cost).sum()
    }

    /// Whether batches arrive so fast that the pending ones will soon be encoded in a full row group.
    pub fn is_busy(&self, now: u64, settings: &LogStoreSettings) -> bool {
        let bytes = settings.row_group.0.saturating_mul(self.full_groups.len() as u64).saturating_add(self.open_bytes);
        self.arrivals.is_busy(now, bytes, settings.row_group.0)
    }

    /// The full row groups that lack their part, oldest first. Empty after a failure or a flush, since they will not get it.
    pub fn backlog(&self) -> Vec<&FullRowGroup> {
        let progress = self.progress();
        if progress.has_failed || progress.is_flushed {
            return Vec::new();
        }
        let groups = self.full_groups.iter().map(Arc::as_ref);
        groups.filter(|group| progress.parts.find(&group.positions).is_none()).collect()
    }

    /// The batches after the full row groups.
    pub fn open_group(&self) -> Range<usize> {
        self.full_groups.last().map_or(0, |group| group.positions.end)..self.len()
    }

    /// The batches of each row group.
    pub fn groups(&self) -> impl Iterator<Item = Range<usize>> {
        let full = self.full_groups.iter().map(|group| group.positions.clone());
        full.chain([self.open_group()]).filter(|group| !group.is_empty())
    }

    pub fn progress(&self) -> MutexGuard<'_, EncodingProgress> {
        lock(&self.encoding.progress)
    }

    pub fn add_part(&self, part: EncodedBatches) {
        let mut progress = self.progress();
        progress.parts.insert(part);
        progress.pending_read_at = None;
    }

    /// Waits until nobody else encodes this tenant's pending batches.
    pub fn lock_pending(&self) -> MutexGuard<'_, ()> {
        lock(&self.encoding.pending_lock)
    }

    /// Waits until nobody else encodes the full row group of the batch at `position`. `None` for the open one.
    pub fn lock_full_group(&self, position: usize) -> Option<MutexGuard<'_, ()>> {
        let group = self.full_groups.partition_point(|group| group.positions.end <= position);
        Some(lock(&self.full_groups.get(group)?.encoding))
    }
}
