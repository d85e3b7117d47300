//! The counts of one series over time. They stay encoded in memory, because queries read them only in order.

use crate::durations::CLASS_COUNT;
use encoding::varint::{put_bytes, put_varint, take_varint, unzigzag, zigzag};
use model::TimeRange;

pub const INTERVAL_NANOS: i64 = 15_000_000_000;

/// Returns the interval of a time. Interval `i` ends at `i * INTERVAL_NANOS`, and includes its end.
pub fn interval_of(nanos: i64) -> i64 {
    nanos.div_euclid(INTERVAL_NANOS) + i64::from(nanos.rem_euclid(INTERVAL_NANOS) != 0)
}

/// Returns the intervals that overlap a range of nanoseconds.
pub fn intervals_of(times: TimeRange) -> TimeRange {
    TimeRange::new(interval_of(times.min), interval_of(times.max))
}

/// Returns the nanoseconds of some intervals.
pub fn times_of(intervals: TimeRange) -> TimeRange {
    let end = |interval: i64| interval.saturating_mul(INTERVAL_NANOS);
    TimeRange::new(end(intervals.min.saturating_sub(1)).saturating_add(1), end(intervals.max))
}

/// The spans of a series that start in one interval.
#[derive(Debug, Clone, Copy)]
pub struct CountCell<'c> {
    pub interval: i64,
    /// It has the spans that senders have dropped, and follows the cell of those that they have sent. Its counts are
    /// sums of [`crate::weight::ExtraWeight`].
    pub is_estimate: bool,
    pub count: u64,
    /// The sum of the durations.
    pub nanos: u64,
    /// For each class that has spans, its byte and their number as a varint.
    pub encoded_classes: &'c [u8],
}

impl<'c> CountCell<'c> {
    /// Returns each class of durations with its number of spans.
    #[inline]
    pub fn classes(&self) -> impl Iterator<Item = (u8, u64)> + Clone + use<'c> {
        let mut rest = self.encoded_classes;
        std::iter::from_fn(move || Some((*rest.split_off_first()?, take_varint(&mut rest).ok()?)))
    }

    fn position(&self) -> (i64, bool) {
        (self.interval, self.is_estimate)
    }

    fn sent_count(&self) -> u64 {
        if self.is_estimate { 0 } else { self.count }
    }

    fn is_valid(&self) -> bool {
        let add = |sum: u64, (class, count)| (usize::from(class) < CLASS_COUNT).then(|| sum.saturating_add(count));
        intervals_of(TimeRange::ALL).contains(self.interval) && self.classes().try_fold(0, add) == Some(self.count)
    }
}

pub fn put_class(out: &mut Vec<u8>, class: u8, count: u64) {
    out.push(class);
    put_varint(out, count);
}

/// Cells in the order in which they were added. Those of finished counts ascend by interval.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CellList {
    bytes: Vec<u8>,
    last_position: (i64, bool),
    is_unordered: bool,
    total_count: u64,
}

impl CellList {
    /// Returns `None` unless the bytes are valid cells in ascending order.
    pub fn from_bytes(bytes: &[u8]) -> Option<CellList> {
        let mut cells = CellIter { rest: bytes, interval: 0 };
        let mut last_position = None;
        let mut total_count: u64 = 0;
        while !cells.rest.is_empty() {
            let cell = cells.next().filter(|cell| cell.is_valid() && Some(cell.position()) > last_position)?;
            last_position = Some(cell.position());
            total_count = total_count.saturating_add(cell.sent_count());
        }
        Some(CellList { bytes: bytes.to_vec(), last_position: last_position?, is_unordered: false, total_count })
    }

    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the number of spans that were sent.
    pub fn total_count(&self) -> u64 {
        self.total_count
    }

    pub fn iter(&self) -> CellIter<'_> {
        CellIter { rest: &self.bytes, interval: 0 }
    }

    /// Returns the cells of some intervals. The list must be in order.
    pub fn within(&self, intervals: TimeRange) -> impl Iterator<Item = CountCell<'_>> {
        let rest = if self.last_position.0 < intervals.min { &[] } else { &self.bytes[..] };
        CellIter { rest, interval: 0 }
            .skip_while(move |cell| cell.interval < intervals.min)
            .take_while(move |cell| cell.interval <= intervals.max)
    }

    pub fn push(&mut self, cell: CountCell<'_>) {
        self.is_unordered |= !self.bytes.is_empty() && cell.position() <= self.last_position;
        let step = zigzag(cell.interval - self.last_position.0);
        put_varint(&mut self.bytes, step << 1 | u64::from(cell.is_estimate));
        put_varint(&mut self.bytes, cell.count);
        put_varint(&mut self.bytes, cell.nanos);
        put_bytes(&mut self.bytes, cell.encoded_classes);
        self.last_position = cell.position();
        self.total_count = self.total_count.saturating_add(cell.sent_count());
    }

    /// Orders the cells, and joins those of the same interval.
    pub fn compact(&mut self) {
        if !self.is_unordered {
            return;
        }
        let unordered = std::mem::take(self);
        let mut cells: Vec<CountCell<'_>> = unordered.iter().collect();
        cells.sort_by_key(CountCell::position);
        for alike in cells.chunk_by(|a, b| a.position() == b.position()) {
            match alike {
                [only] => self.push(*only),
                _ => self.push_sum(alike),
            }
        }
    }

    fn push_sum(&mut self, alike: &[CountCell<'_>]) {
        let mut counts = [0u64; CLASS_COUNT];
        for (class, count) in alike.iter().flat_map(CountCell::classes) {
            counts[usize::from(class)] = counts[usize::from(class)].saturating_add(count);
        }
        let mut encoded = Vec::new();
        for (class, count) in counts.iter().enumerate().filter(|(_, count)| **count > 0) {
            put_class(&mut encoded, class as u8, *count);
        }
        let count = counts.into_iter().fold(0, u64::saturating_add);
        let nanos = alike.iter().map(|cell| cell.nanos).fold(0, u64::saturating_add);
        self.push(CountCell { count, nanos, encoded_classes: &encoded, ..alike[0] });
    }
}

pub struct CellIter<'c> {
    rest: &'c [u8],
    interval: i64,
}

impl<'c> Iterator for CellIter<'c> {
    type Item = CountCell<'c>;

    #[inline]
    fn next(&mut self) -> Option<CountCell<'c>> {
        let rest = &mut self.rest;
        let head = take_varint(rest).ok()?;
        self.interval = self.interval.wrapping_add(unzigzag(head >> 1));
        let is_estimate = head & 1 == 1;
        let count = take_varint(rest).ok()?;
        let nanos = take_varint(rest).ok()?;
        let len = take_varint(rest).ok()? as usize;
        Some(CountCell { interval: self.interval, is_estimate, count, nanos, encoded_classes: rest.split_off(..len)? })
    }
}
