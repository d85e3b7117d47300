//! Encodes batches of a head as parts: in the background, and for queries.

use super::parts::{BUSY_GROUP_TICKS, EncodedBatches, MIN_PART_COST, merge_with_earlier, read_cost};
use super::tenant_batches::TenantBatches;
use crate::annotator::AnnotatorFactory;
use crate::encoder::{LogEncoder, LogPartBuilder};
use crate::error::LogStoreError;
use crate::settings::LogStoreSettings;
use crate::sorted_streams::SortedStreams;
use block::{DueRowGroup, HeadPartPool};
use model::{Signal, lock};
use std::ops::Range;
use std::sync::{Arc, Mutex};

/// The largest part that a query encodes. That takes about 50 ms and 25 MiB.
const MAX_QUERY_PART_COST: u64 = 8 << 20;
/// One query encodes no more than this, and reads the rest as lines.
const MAX_QUERY_COST: u64 = 48 << 20;
/// Pending batches that queries read are encoded after this many ticks. A busy tenant fills its row group sooner.
const MAX_PENDING_READ_TICKS: u64 = BUSY_GROUP_TICKS;

/// The encoders of queries. Their number bounds the memory of this work.
static QUERY_ENCODERS: [Mutex<Option<LogEncoder>>; 2] = [Mutex::new(None), Mutex::new(None)];

#[derive(Clone)]
pub struct PartEncoder {
    pub settings: LogStoreSettings,
    pub pool: Arc<HeadPartPool>,
    pub annotator: Option<AnnotatorFactory>,
}

/// Batches of one tenant that are to be encoded in the background. Tasks can run at the same time.
pub struct PartTask {
    pub due: DueRowGroup,
    encoder: Arc<PartEncoder>,
    batches: Arc<TenantBatches>,
    /// `None` for the pending batches of the open row group.
    full_group: Option<Range<usize>>,
}

impl PartTask {
    /// Returns the tasks that are due at the tick `now`, oldest batches first.
    pub(super) fn find(encoder: &Arc<PartEncoder>, batches: &TenantBatches, now: u64) -> Vec<PartTask> {
        let mut groups: Vec<_> = batches.backlog().into_iter().map(Some).collect();
        let progress = batches.progress();
        if progress.has_failed || progress.is_flushed {
            return Vec::new();
        }
        if groups.is_empty() {
            let was_read = progress.pending_read_at.is_some_and(|tick| now >= tick + MAX_PENDING_READ_TICKS);
            let are_pending_due = (was_read || batches.arrivals.has_paused(now, batches.len()))
                && progress.parts.gaps(batches.open_group()).iter().any(|gap| is_worth_a_part(batches, gap));
            if !are_pending_due {
                return Vec::new();
            }
            groups.push(None);
        }

        let batches = Arc::new(batches.clone());
        let mut tasks = Vec::with_capacity(groups.len());
        for group in groups {
            let position = group.map_or(batches.open_group().start, |group| group.positions.start);
            let due = DueRowGroup {
                tenant: batches.tenant.clone(),
                first_index: batches.get(position).index,
                position,
                backlog_bytes: group.map_or(0, |group| group.bytes),
            };
            let full_group = group.map(|group| group.positions.clone());
            tasks.push(PartTask { due, encoder: encoder.clone(), batches: batches.clone(), full_group });
        }
        tasks
    }

    /// Encodes one row group at most, whether or not the pool has room. Blocks.
    ///
    /// # Errors
    /// A batch cannot be read or encoded. The tenant's batches then stay as they are until the flush.
    pub fn run(self) -> Result<(), LogStoreError> {
        let PartTask { encoder, batches, full_group, .. } = self;
        let _group = full_group.as_ref().and_then(|group| batches.lock_full_group(group.start));
        let is_wanted = {
            let progress = batches.progress();
            !progress.has_failed && !progress.is_flushed
        };
        if !is_wanted {
            return Ok(());
        }

        let mut buffers = LogEncoder::acquire()?;
        let encoded = match full_group {
            Some(group) => encoder.encode(&mut buffers, &batches, group),
            None => encoder.encode_pending(&mut buffers, &batches),
        };
        buffers.keep();
        encoded
    }
}

fn is_worth_a_part(batches: &TenantBatches, gap: &Range<usize>) -> bool {
    batches.read_cost(gap.clone()) >= MIN_PART_COST
}

impl PartEncoder {
    fn encode_pending(&self, buffers: &mut LogEncoder, batches: &TenantBatches) -> Result<(), LogStoreError> {
        let _pending = batches.lock_pending();
        let group = batches.open_group();
        let gaps = batches.progress().parts.gaps(group.clone());
        for gap in gaps.into_iter().filter(|gap| is_worth_a_part(batches, gap)) {
            self.encode(buffers, batches, plan_part(batches, &group, gap))?;
        }
        Ok(())
    }

    /// Encodes the newest batches that have no part. That costs about as much as parsing their lines once. `spent` is
    /// the cost of what the query has encoded so far.
    pub fn encode_for_query(&self, batches: &TenantBatches, spent: &mut u64) -> Result<(), LogStoreError> {
        let _pending = batches.lock_pending();
        let mut has_waited = false;
        while *spent < MAX_QUERY_COST
            && self.pool.has_room_for(&batches.tenant)
            && let Some(QueryPart { positions, is_backlog }) = next_query_part(batches)
        {
            if is_backlog && !std::mem::replace(&mut has_waited, true) {
                // A task is probably encoding that row group, and is done sooner.
                drop(batches.lock_full_group(positions.start));
                continue;
            }
            *spent += batches.read_cost(positions.clone());
            self.encode_with_query_buffers(batches, positions)?;
        }
        Ok(())
    }

    fn encode_with_query_buffers(&self, batches: &TenantBatches, positions: Range<usize>) -> Result<(), LogStoreError> {
        let idle = QUERY_ENCODERS.iter().find_map(|slot| slot.try_lock().ok());
        let awaited = &QUERY_ENCODERS[positions.end % QUERY_ENCODERS.len()];
        let mut slot = idle.unwrap_or_else(|| lock(awaited));
        let mut buffers = slot.take().map_or_else(LogEncoder::new, Ok)?;
        self.encode(&mut buffers, batches, positions)?;
        buffers.release_memory();
        *slot = Some(buffers);
        Ok(())
    }

    /// Encodes batches of one row group, and adds the part to the tenant.
    fn encode(
        &self,
        buffers: &mut LogEncoder,
        batches: &TenantBatches,
        positions: Range<usize>,
    ) -> Result<(), LogStoreError> {
        // Another thread may have encoded them since they were chosen.
        if batches.progress().parts.find(&positions).is_some() {
            return Ok(());
        }
        let encoded = self.build_part(buffers, batches, positions);
        batches.add_part(encoded.inspect_err(|_| batches.progress().has_failed = true)?);
        Ok(())
    }

    fn build_part(
        &self,
        buffers: &mut LogEncoder,
        batches: &TenantBatches,
        positions: Range<usize>,
    ) -> Result<EncodedBatches, LogStoreError> {
        let own = batches.slice(positions.clone());
        let streams = SortedStreams::of_batches(&batches.streams, own.clone())?;
        let mut builder = LogPartBuilder::new(&self.settings, self.annotator, streams.labels()).for_head();
        buffers.rows.load_batches(own, &batches.streams, &streams)?;
        builder.add_row_group(buffers)?;
        let entry = builder.last_group().map(|entry| entry.with_streams(|rank| streams.id(rank)));
        let part = builder.finish(&batches.tenant, buffers)?;
        let after = batches.get(positions.start).index.saturating_sub(1);
        Ok(EncodedBatches { positions, part: self.pool.add(Signal::Logs, after, part), entry: entry.map(Arc::new) })
    }
}

/// Batches that a query encodes.
struct QueryPart {
    positions: Range<usize>,
    /// Their row group is full, and has more pending batches than these.
    is_backlog: bool,
}

/// Returns the newest pending batches that are worth a part.
fn next_query_part(batches: &TenantBatches) -> Option<QueryPart> {
    let groups: Vec<Range<usize>> = batches.groups().filter(|_| !batches.progress().has_failed).collect();
    groups.into_iter().rev().find_map(|group| {
        let gaps = batches.progress().parts.gaps(group.clone());
        let mut pieces: Vec<_> = gaps.into_iter().flat_map(|gap| split_for_queries(batches, gap)).collect();
        let positions = plan_part(batches, &group, pieces.pop()?);
        Some(QueryPart { positions, is_backlog: !pieces.is_empty() && group != batches.open_group() })
    })
}

/// Divides batches into parts of a size that queries encode. Leaves out a batch that is larger by itself.
fn split_for_queries(batches: &TenantBatches, gap: Range<usize>) -> Vec<Range<usize>> {
    let mut pieces: Vec<(Range<usize>, u64)> = Vec::new();
    for (position, own) in gap.clone().zip(batches.slice(gap).map(read_cost)) {
        match pieces.last_mut() {
            Some((piece, cost)) if *cost + own <= MAX_QUERY_PART_COST => {
                piece.end += 1;
                *cost += own;
            }
            _ => pieces.push((position..position + 1, own)),
        }
    }
    pieces.retain(|(_, cost)| (MIN_PART_COST..=MAX_QUERY_PART_COST).contains(cost));
    pieces.into_iter().map(|(piece, _)| piece).collect()
}

/// Returns the batches of the part that fills a gap in a row group.
fn plan_part(batches: &TenantBatches, group: &Range<usize>, gap: Range<usize>) -> Range<usize> {
    let parts = batches.progress().parts.positions_within(group);
    merge_with_earlier(gap, &parts, MAX_QUERY_PART_COST, |positions| batches.read_cost(positions))
}
