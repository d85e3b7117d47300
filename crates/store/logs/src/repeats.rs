//! Finds the rows that are stored twice, because a sender has sent them again in another batch.
//!
//! A row group has no duplicates. So only streams whose times overlap in two row groups are compared: first their
//! times, then the lines with equal times. Compactors store the result, and queries compute it for newer rows.
//!
//! - `stream_index` and `occupied_times` rule out what does not overlap.
//! - `comparison` compares the remaining runs. `shared_times` merges their times, which `stored_runs` reads.

mod comparison;
mod control;
mod occupied_times;
mod shared_times;
mod stored_runs;
mod stream_index;

pub use control::{ComparisonControl, MAX_COMPARISON_BYTES};
pub use occupied_times::OccupiedTimes;
pub use stored_runs::{RunReadError, RunReader, StoredRun, row_fingerprint};
pub use stream_index::StreamIndex;

use crate::error::LogStoreError;
use crate::reader::{LayoutCache, LogPartReader, RepeatedRows, RowGroupRange};
use crate::selection::LineSelection;
use comparison::RunComparison;
use control::BackgroundComparison;
use hashbrown::HashMap;
use model::{ByteSize, TimeRange};
use std::collections::BTreeMap;
use std::sync::Arc;

/// With less, a comparison would decode its pages again and again.
const MIN_COMPARISON_BYTES: usize = 4 << 20;

/// A tenant's part of an object that is not open yet.
pub struct ComparedPart {
    pub name: String,
    pub times: TimeRange,
    /// If false, it only shows which rows of later parts are repeats.
    pub is_wanted: bool,
}

/// A stream by its number in one of the ranges.
#[derive(Clone, Copy)]
struct RangeStream {
    range_index: usize,
    stream: u32,
    is_ordered: bool,
}

/// Returns for each part the rows that an earlier row group has too, or none if it is not wanted. Opens other parts
/// only if a wanted one has rows in their time. Holds a few times the size of a `row_group`. Blocks.
pub fn settle_parts(
    parts: &[ComparedPart],
    row_group: ByteSize,
    open: &dyn Fn(&str) -> Result<LogPartReader, LogStoreError>,
) -> Result<Vec<RepeatedRows>, RunReadError> {
    // For the dictionaries of the row groups whose lines are compared in several rounds.
    let layouts = Arc::new(LayoutCache::new(row_group.0 / 2));
    let open_part = |part: &ComparedPart| open(&part.name).map_err(RunReadError::in_object(&part.name));
    let mut opened = BTreeMap::new();
    for (position, part) in parts.iter().enumerate().filter(|(_, part)| part.is_wanted) {
        let reader = open_part(part)?.with_layout_cache(&layouts);
        opened.extend(select_whole(position, &part.name, reader));
    }

    if parts.iter().any(|part| !part.is_wanted) {
        let occupied = OccupiedTimes::find(opened.values().cloned().collect(), TimeRange::ALL)?;
        for (position, part) in parts.iter().enumerate() {
            if !part.is_wanted && occupied.overlaps(part.times) {
                let reader = open_part(part)?.with_layout_cache(&layouts).without_repeats(RepeatedRows::default());
                opened.extend(select_whole(position, &part.name, reader));
            }
        }
    }
    compare_parts(opened, parts.len(), row_group)
}

/// Returns settled readers, which lack the rows that an earlier row group has too. Holds as much as [`settle_parts`].
/// Blocks.
pub fn settle_readers(readers: &[LogPartReader], row_group: ByteSize) -> Result<Vec<LogPartReader>, LogStoreError> {
    let opened = readers.iter().enumerate().filter_map(|(position, reader)| select_whole(position, "", reader.clone()));
    let repeats = compare_parts(opened.collect(), readers.len(), row_group).map_err(|error| error.source)?;

    let mut settled = Vec::new();
    for (reader, repeats) in readers.iter().zip(repeats) {
        settled.push(if reader.is_settled() { reader.clone() } else { reader.without_repeats(repeats) });
    }
    Ok(settled)
}

/// Returns `None` for a part without rows.
fn select_whole(position: usize, name: &str, reader: LogPartReader) -> Option<(usize, RowGroupRange)> {
    Some((position, RowGroupRange::select(name, reader, &LineSelection::all())?))
}

fn compare_parts(
    opened: BTreeMap<usize, RowGroupRange>,
    count: usize,
    row_group: ByteSize,
) -> Result<Vec<RepeatedRows>, RunReadError> {
    let working_bytes = row_group.as_usize().saturating_mul(2).clamp(MIN_COMPARISON_BYTES, MAX_COMPARISON_BYTES);
    let (positions, ranges): (Vec<_>, Vec<_>) = opened.into_iter().unzip();
    let mut all = vec![RepeatedRows::default(); count];
    for (position, repeats) in
        positions.into_iter().zip(find_repeats(&ranges, TimeRange::ALL, &mut BackgroundComparison { working_bytes })?)
    {
        all[position] = repeats;
    }
    Ok(all)
}

/// Returns for each range the rows that an earlier row group has too, at least those within `times`. Returns none for
/// a range whose reader is settled. Blocks.
pub fn find_repeats<C: ComparisonControl>(
    ranges: &[RowGroupRange],
    times: TimeRange,
    control: &mut C,
) -> Result<Vec<RepeatedRows>, C::Error> {
    let unsettled = ranges.iter().filter(|groups| !groups.reader.is_settled()).flat_map(|groups| groups.runs(times));
    let times = unsettled.fold(TimeRange::EMPTY, |all, run| all.union(run.times)).intersect(times);
    let overlapping = find_overlapping_streams(ranges, times, control)?;

    let mut comparison = RunComparison::new(RunReader::new(ranges.to_vec()), control);
    for (range_index, streams) in overlapping {
        for run in ranges[range_index].runs(times) {
            if let Some(&(key, is_ordered)) = streams.get(&run.stream) {
                comparison.add_run(StoredRun { range_index, run }, key, is_ordered)?;
            }
        }
    }
    comparison.find_repeats()
}

/// By range and number, the key of a stream and whether its runs in that range have no rows in common.
type OverlappingStreams = BTreeMap<usize, HashMap<u32, (u64, bool)>>;

/// Most streams arrive in order, which their spans in whole ranges show.
fn find_overlapping_streams<C: ComparisonControl>(
    ranges: &[RowGroupRange],
    times: TimeRange,
    control: &mut C,
) -> Result<OverlappingStreams, C::Error> {
    let mut overlapping = OverlappingStreams::new();
    if times.is_empty() {
        return Ok(overlapping);
    }

    let mut spans = StreamIndex::default();
    for (range_index, groups) in ranges.iter().enumerate() {
        for (stream, span) in groups.stream_spans(times) {
            let key = groups.reader.stream_key(stream);
            let own = RangeStream { range_index, stream, is_ordered: span.is_ordered };
            let mut others = spans.overlapping(key, span.times).copied().peekable();
            if !groups.reader.is_settled() && (!span.is_ordered || others.peek().is_some()) {
                for RangeStream { range_index, stream, is_ordered } in others.by_ref().chain([own]) {
                    overlapping.entry(range_index).or_default().insert(stream, (key, is_ordered));
                }
            }
            drop(others);
            spans.add(key, span.times, own);
        }
        control.charge(spans.memory_bytes())?;
        control.check()?;
    }
    Ok(overlapping)
}
