//! Which of a tenant's batches are encoded as head parts, and which are encoded next.
//!
//! Batches are divided into row groups as they arrive. A full row group is encoded once, and the flush takes it as it
//! is. Batches without a part are *pending*, and queries read them as lines. If that becomes costly before their row
//! group is full, they are encoded as smaller parts, which the full row group replaces later.

use super::IndexedBatch;
use crate::index::RowGroupEntry;
use block::HeadPart;
use std::ops::Range;
use std::sync::Arc;

/// Reading a batch from the journal costs as much as this many bytes of its lines.
const BATCH_OVERHEAD_BYTES: u64 = 2 << 10;
/// Batches that cost less to read are not worth a part.
pub const MIN_PART_COST: u64 = 64 << 10;
/// A row group with this many parts has some of them encoded again together with its next batches,
const MAX_PARTS_PER_GROUP: usize = 6;
/// if the result is this many times as large as each. A line is therefore encoded only a few times.
const MIN_MERGE_GROWTH: u64 = 4;

/// Consecutive batches of one tenant and row group, encoded.
#[derive(Clone)]
pub struct EncodedBatches {
    /// Their positions among the tenant's batches.
    pub positions: Range<usize>,
    pub part: Arc<HeadPart>,
    /// The row group, with the generation's stream numbers in its runs. `None` if the batches have no rows.
    pub entry: Option<Arc<RowGroupEntry>>,
}

/// The parts of a tenant, in the order of their batches. They do not overlap, but may have gaps.
#[derive(Default, Clone)]
pub struct PartList(Vec<EncodedBatches>);

impl PartList {
    pub fn iter(&self) -> std::slice::Iter<'_, EncodedBatches> {
        self.0.iter()
    }

    /// Returns the part that has exactly these batches.
    pub fn find(&self, positions: &Range<usize>) -> Option<&EncodedBatches> {
        self.0.iter().find(|part| part.positions == *positions)
    }

    /// Adds a part in place of those whose batches it has. Drops it if another one has its batches.
    pub fn insert(&mut self, new: EncodedBatches) {
        let first = self.0.partition_point(|part| part.positions.end <= new.positions.start);
        let end = self.0.partition_point(|part| part.positions.start < new.positions.end);
        if self.0[first..end].iter().all(|part| is_within(&part.positions, &new.positions)) {
            self.0.splice(first..end, [new]);
        }
    }

    /// Returns the positions of the parts within `positions`.
    pub fn positions_within(&self, positions: &Range<usize>) -> Vec<Range<usize>> {
        self.0.iter().map(|part| part.positions.clone()).filter(|own| is_within(own, positions)).collect()
    }

    /// Returns the ranges of batches within `positions` that no part has.
    pub fn gaps(&self, positions: Range<usize>) -> Vec<Range<usize>> {
        let mut gaps = Vec::new();
        let mut start = positions.start;
        for part in &self.0 {
            gaps.push(start..part.positions.start.min(positions.end));
            start = start.max(part.positions.end);
        }
        gaps.push(start..positions.end);
        gaps.retain(|gap| !gap.is_empty());
        gaps
    }
}

fn is_within(inner: &Range<usize>, outer: &Range<usize>) -> bool {
    outer.start <= inner.start && inner.end <= outer.end
}

/// What it costs to read a batch as lines, in bytes.
pub fn read_cost(batch: &IndexedBatch) -> u64 {
    u64::from(batch.body_len) + BATCH_OVERHEAD_BYTES
}

/// Extends the batches of a new part over the parts just before it, if a row group has too many. `parts` are those of
/// the row group, and `cost` returns the cost of some batches.
pub fn merge_with_earlier(
    new: Range<usize>,
    parts: &[Range<usize>],
    max_cost: u64,
    cost: impl Fn(Range<usize>) -> u64,
) -> Range<usize> {
    if parts.len() < MAX_PARTS_PER_GROUP {
        return new;
    }
    let mut merged = new.clone();
    let mut start = new.start;
    let mut total = cost(new.clone());
    let mut largest = 0;
    for part in parts.iter().rev().filter(|part| part.end <= new.start) {
        let own = cost(part.clone());
        total += own;
        largest = largest.max(own);
        if part.end != start || total > max_cost {
            break;
        }
        start = part.start;
        if total >= MIN_MERGE_GROWTH * largest {
            merged.start = start;
        }
    }
    merged
}

/// When a tenant's batches arrived, in ticks of its head.
#[derive(Default, Clone, Copy)]
pub struct ArrivalTicks {
    pub first: u64,
    pub last: u64,
}

/// Pending batches are encoded after this many ticks without a batch,
const MIN_PAUSE_TICKS: u64 = 3;
/// if that is this many times the tenant's usual pause. Otherwise all lines of a slow agent would be encoded twice.
const MIN_PAUSE_FACTOR: u64 = 10;
/// A busy tenant fills a row group within this many ticks.
pub const BUSY_GROUP_TICKS: u64 = 4;

impl ArrivalTicks {
    /// Whether the tenant still sends, and at a rate that makes it busy. It has sent `bytes` so far.
    pub fn is_busy(&self, now: u64, bytes: u64, group_bytes: u64) -> bool {
        let bytes_per_tick = bytes / (now.saturating_sub(self.first) + 1);
        now < self.last + MIN_PAUSE_TICKS && bytes_per_tick >= group_bytes / BUSY_GROUP_TICKS
    }

    /// Whether the tenant has stopped sending, as after a file or a job.
    pub fn has_paused(&self, now: u64, batches: usize) -> bool {
        let pause = now.saturating_sub(self.last);
        pause >= MIN_PAUSE_TICKS && pause * batches as u64 >= MIN_PAUSE_FACTOR * (self.last - self.first)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds parts of one batch each. Returns the most parts at any time, and how often a batch was encoded on average.
    fn add_parts(count: usize, max_cost: u64) -> (usize, f64) {
        let mut parts: Vec<Range<usize>> = Vec::new();
        let mut most = 0;
        let mut encoded = 0;
        for position in 0..count {
            let new = merge_with_earlier(position..position + 1, &parts, max_cost, |batches| batches.len() as u64);
            assert!(new.len() as u64 <= max_cost);
            encoded += new.len();
            parts.retain(|part| part.end <= new.start);
            assert_eq!(parts.last().map_or(0, |part| part.end), new.start);
            parts.push(new);
            most = most.max(parts.len());
        }
        (most, encoded as f64 / count as f64)
    }

    #[test]
    fn small_parts_are_merged_rarely_and_stay_few() {
        assert_eq!(add_parts(MAX_PARTS_PER_GROUP, 128), (MAX_PARTS_PER_GROUP, 1.0));
        let (most, encodings) = add_parts(512, 128);
        assert!(most <= 20 && encodings <= 4.0, "{most} parts, {encodings} encodings");
    }

    #[test]
    fn parts_are_not_merged_across_a_gap() {
        let parts: Vec<_> = (0..8).map(|position| position..position + 1).collect();
        assert_eq!(merge_with_earlier(8..9, &parts, 100, |batches| batches.len() as u64), 0..9);
        assert_eq!(merge_with_earlier(9..10, &parts, 100, |batches| batches.len() as u64), 9..10);
    }

    #[test]
    fn a_pause_is_judged_by_the_usual_one() {
        for (first, last, batches, now, has_paused) in [
            (0, 0, 1, 2, false),
            (0, 0, 1, 3, true),
            (0, 100, 5000, 103, true),
            // A batch every four ticks.
            (0, 100, 25, 104, false),
            (0, 100, 25, 140, true),
        ] {
            assert_eq!(ArrivalTicks { first, last }.has_paused(now, batches), has_paused, "{batches} {now}");
        }
    }
}
