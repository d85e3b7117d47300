//! The number and the bytes of rows by stream, class and time.
//!
//! Time is divided into *slots*: the first nanosecond of each second or minute, and the rest of it. Sums are therefore
//! exact both for windows that include their end, as in LogQL, and for those that include their start, as in volumes.

use super::frame::{EncodedFrame, decode_labels, encode_labels, malformed, pack_columns, unpack_columns};
use crate::annotator::LEVEL_FIELDS;
use encoding::cursor::ByteCursor;
use encoding::varint::{put_signed, put_varint};
use eval::source::{RowSum, SummedRows};
use hashbrown::HashMap;
use logs::{LineSelection, LogStoreError};
use model::{Labels, Matcher, TimeGrid, TimeRange};
use wire::discover::DETECTED_LEVEL;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SumInterval {
    Second,
    Minute,
}

impl SumInterval {
    /// Whether the sums of rows with these `times` tell exactly which are within a range, and between which ticks.
    pub fn is_exact(self, times: TimeRange, range: TimeRange, grid: TimeGrid) -> bool {
        let ends_slot = |time: i64| self.round_up(time) == time;
        let selected = times.intersect(range);
        let first_tick = grid.next_tick(selected.min);
        let has_one_tick = first_tick.saturating_add(grid.step) >= selected.max;

        (range.min <= times.min || ends_slot(range.min - 1))
            && (times.max <= range.max || ends_slot(range.max))
            && (first_tick >= selected.max
                || (ends_slot(first_tick) && (has_one_tick || grid.step % self.nanos() == 0)))
    }

    /// Returns the last nanosecond of a time's slot.
    pub(super) fn round_up(self, time: i64) -> i64 {
        self.end_of(self.slot_of(time))
    }

    fn slot_of(self, time: i64) -> i64 {
        2 * time.div_euclid(self.nanos()) + i64::from(time.rem_euclid(self.nanos()) != 0)
    }

    fn end_of(self, slot: i64) -> i64 {
        let end = i128::from((slot >> 1) + (slot & 1)) * i128::from(self.nanos()) - i128::from(slot & 1);
        end.clamp(i64::MIN.into(), i64::MAX.into()) as i64
    }

    fn nanos(self) -> i64 {
        match self {
            SumInterval::Second => 1_000_000_000,
            SumInterval::Minute => 60_000_000_000,
        }
    }
}

fn label_sets(series: &SummedRows) -> [&Labels; 3] {
    [&series.stream, &series.metadata, &series.class]
}

/// Adds up the sums of equal labels and slots, which may come in any order.
pub fn encode_sums(all: &mut [SummedRows], interval: SumInterval) -> Result<EncodedFrame, LogStoreError> {
    all.sort_by(|a, b| label_sets(a).map(Labels::packed).cmp(&label_sets(b).map(Labels::packed)));
    let mut sets: Vec<&Labels> = Vec::new();
    let mut set_numbers = HashMap::new();
    let [mut structure, mut slots, mut rows, mut bytes]: [Vec<u8>; 4] = Default::default();
    let mut previous_slot = 0;
    let mut memory_bytes = 0;

    for series in all.chunk_by(|a, b| label_sets(a) == label_sets(b)) {
        for labels in label_sets(&series[0]) {
            let number = set_numbers.entry(labels).or_insert_with(|| {
                sets.push(labels);
                sets.len() as u64 - 1
            });
            put_varint(&mut structure, *number);
        }

        let sums = add_up(series, interval);
        put_varint(&mut structure, sums.len() as u64);
        memory_bytes += size_of::<SummedRows>() + size_of_val(&*sums);
        for sum in sums {
            let slot = interval.slot_of(sum.time);
            put_signed(&mut slots, slot - previous_slot);
            put_varint(&mut rows, sum.rows);
            put_varint(&mut bytes, sum.bytes);
            previous_slot = slot;
        }
    }

    let labels = encode_labels(sets.into_iter());
    memory_bytes += labels.len();
    pack_columns(&[labels, structure, slots, rows, bytes], memory_bytes)
}

fn add_up(series: &[SummedRows], interval: SumInterval) -> Vec<RowSum> {
    let sums = series.iter().flat_map(|series| &series.sums);
    let mut sums: Vec<_> = sums.map(|sum| RowSum { time: interval.round_up(sum.time), ..*sum }).collect();
    sums.sort_by_key(|sum| sum.time);
    sums.dedup_by(|next, sum| {
        let is_same_slot = next.time == sum.time;
        if is_same_slot {
            sum.rows = sum.rows.saturating_add(next.rows);
            sum.bytes = sum.bytes.saturating_add(next.bytes);
        }
        is_same_slot
    });
    sums
}

/// Each sum has the last time of its slot.
pub fn decode_sums(frame: &[u8], interval: SumInterval) -> Result<Vec<SummedRows>, LogStoreError> {
    let columns = unpack_columns(frame)?;
    let [labels, structure, slots, rows, bytes] = &columns[..] else { return Err(malformed()) };
    let [mut structure, mut slots, mut rows, mut bytes] =
        [structure, slots, rows, bytes].map(|column| ByteCursor::new(column));
    let sets = decode_labels(labels)?;
    let mut all = Vec::new();
    let mut slot = 0i64;

    while !structure.is_empty() {
        let mut read_labels = || sets.get(structure.read_u32()? as usize).cloned().ok_or_else(malformed);
        let mut series =
            SummedRows { stream: read_labels()?, metadata: read_labels()?, class: read_labels()?, sums: Vec::new() };
        let count = structure.read_at_most(slots.len())?;
        series.sums.reserve_exact(count);
        for _ in 0..count {
            slot = slot.wrapping_add(slots.read_signed()?);
            series.sums.push(RowSum {
                time: interval.end_of(slot),
                rows: rows.read_varint()?,
                bytes: bytes.read_varint()?,
            });
        }
        all.push(series);
    }
    Ok(all)
}

/// Whether the sums of rollups have the levels that a selection needs.
pub fn has_summed_levels(selection: &LineSelection) -> bool {
    selection.level_fields.as_deref().is_none_or(|fields| fields == LEVEL_FIELDS.as_slice())
}

/// Returns the selected part of the decoded sums of rows with these `times`. See [`SumInterval::is_exact`].
pub fn select_sums(mut series: SummedRows, times: TimeRange, selection: &LineSelection) -> Option<SummedRows> {
    // A tick or the end of the range may lie between the last row and the end of its slot.
    series.sums.iter_mut().for_each(|sum| sum.time = sum.time.min(times.max));
    series.sums.retain(|sum| selection.range.contains(sum.time));
    if series.sums.is_empty() || !Matcher::all_match(&selection.matchers, &series.stream) {
        return None;
    }

    if selection.level_fields.is_some()
        && [&series.stream, &series.metadata].iter().all(|labels| labels.get(DETECTED_LEVEL).is_none())
    {
        series.metadata = series.metadata.with(DETECTED_LEVEL, series.class.value(DETECTED_LEVEL));
    }
    Some(series)
}
