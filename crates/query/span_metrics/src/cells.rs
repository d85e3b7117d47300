//! The counts of one series over time. They stay encoded in memory, because queries read them only in order.

use crate::durations::{CLASS_COUNT, class_middle_nanos};
use crate::weight::WEIGHT_UNITS_PER_SPAN;
use encoding::varint::{put_bytes, put_varint, take_varint, unzigzag, zigzag};
use eval::duration_histogram::DurationHistogram;
use model::TimeRange;

pub const INTERVAL_NANOS: i64 = 15_000_000_000;
/// Stands between the classes and the durations of a cell. For 0.4.0 it is a class without a valid count, at which that
/// release stops reading.
const DURATIONS_MARK: [u8; 11] = [u8::MAX; 11];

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

/// The spans of a series that start in one interval, and end in one.
#[derive(Debug, Clone, Copy)]
pub struct CountCell<'c> {
    /// That of their ends.
    pub interval: i64,
    /// How many intervals earlier they started.
    pub lag: u32,
    /// It has the spans that senders have dropped, and follows the cell of those that they have sent. Its counts are
    /// sums of [`crate::weight::ExtraWeight`].
    pub is_estimate: bool,
    pub count: u64,
    /// The sum of the durations.
    pub nanos: u64,
    /// For each class that has spans, its byte and their number as a varint. See [`put_durations`] for what follows.
    pub encoded_classes: &'c [u8],
}

impl<'c> CountCell<'c> {
    /// Returns each class of durations with its number of spans.
    #[inline]
    pub fn classes(&self) -> impl Iterator<Item = (u8, u64)> + Clone + use<'c> {
        let mut rest = self.encoded_classes;
        std::iter::from_fn(move || take_class(&mut rest))
    }

    /// False for several spans that 0.4.0 has counted.
    pub fn has_durations(&self) -> bool {
        self.is_one_span() || self.encoded_durations().is_some()
    }

    /// Adds a share of its spans. Without [durations](Self::has_durations), they are only as exact as their classes.
    #[inline]
    pub fn add_durations(&self, all: &mut DurationHistogram, share: f64) {
        let weight = if self.is_estimate { share / WEIGHT_UNITS_PER_SPAN } else { share };
        if let Some(encoded) = self.encoded_durations() {
            return all.add_encoded(encoded, weight);
        }
        for (class, count) in self.classes().filter(|(_, count)| *count > 0) {
            let spans = if self.is_estimate { count as f64 / WEIGHT_UNITS_PER_SPAN } else { count as f64 };
            let nanos =
                if count == self.count { (self.nanos as f64 / spans) as u64 } else { class_middle_nanos(class) };
            all.add(nanos, spans * share);
        }
    }

    fn is_one_span(&self) -> bool {
        self.count == 1 && !self.is_estimate
    }

    #[inline]
    fn encoded_durations(&self) -> Option<&'c [u8]> {
        let mut rest = self.encoded_classes;
        while take_class(&mut rest).is_some() {}
        rest.strip_prefix(&DURATIONS_MARK)
    }

    pub fn start_interval(&self) -> i64 {
        self.interval - i64::from(self.lag)
    }

    /// Returns when its spans can have started, in nanoseconds.
    pub fn starts(&self) -> TimeRange {
        times_of(TimeRange::new(self.start_interval(), self.start_interval()))
    }

    fn position(&self) -> (i64, u32, bool) {
        (self.interval, self.lag, self.is_estimate)
    }

    /// Writes all but the lag. `step` is the number of intervals since the previous cell.
    fn put(&self, out: &mut Vec<u8>, step: i64) {
        put_varint(out, zigzag(step) << 1 | u64::from(self.is_estimate));
        put_varint(out, self.count);
        put_varint(out, self.nanos);
        put_bytes(out, self.encoded_classes);
    }

    fn sent_count(&self) -> u64 {
        if self.is_estimate { 0 } else { self.count }
    }

    fn is_valid(&self) -> bool {
        let add = |sum: u64, (class, count)| (usize::from(class) < CLASS_COUNT).then(|| sum.saturating_add(count));
        intervals_of(TimeRange::ALL).contains(self.interval) && self.classes().try_fold(0, add) == Some(self.count)
    }
}

#[inline]
fn take_class(rest: &mut &[u8]) -> Option<(u8, u64)> {
    let class = *rest.first().filter(|byte| **byte != DURATIONS_MARK[0])?;
    *rest = &rest[1..];
    Some((class, take_varint(rest).ok()?))
}

/// Follows the classes of a cell of spans. One span needs none, because the sum is its duration.
pub fn put_durations(out: &mut Vec<u8>, durations: &DurationHistogram) {
    out.extend(DURATIONS_MARK);
    durations.encode(out);
}

pub fn put_class(out: &mut Vec<u8>, class: u8, count: u64) {
    out.push(class);
    put_varint(out, count);
}

/// Returns the stored form of ascending cells with one lag, which has the intervals of their starts.
pub fn write_stored_cells(cells: &[CountCell<'_>]) -> Vec<u8> {
    let mut out = Vec::new();
    let mut previous = 0;
    for cell in cells {
        cell.put(&mut out, cell.start_interval() - previous);
        previous = cell.start_interval();
    }
    out
}

/// Reverses [`write_stored_cells`]. Returns `None` if a cell is invalid.
pub fn read_stored_cells<'c>(bytes: &'c [u8], lag: u32, cells: &mut Vec<CountCell<'c>>) -> Option<()> {
    let mut stored = CellIter { rest: bytes, interval: lag.into() };
    while !stored.rest.is_empty() {
        cells.push(stored.take_cell(lag).filter(CountCell::is_valid)?);
    }
    Some(())
}

/// Cells in the order in which they were added. Those of finished counts ascend by interval.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CellList {
    bytes: Vec<u8>,
    last_position: (i64, u32, bool),
    max_lag: u32,
    is_unordered: bool,
    total_count: u64,
}

impl CellList {
    /// Orders the cells, and joins those of the same intervals.
    pub fn from_cells(mut cells: Vec<CountCell<'_>>, keeps_durations: bool) -> CellList {
        cells.sort_by_key(CountCell::position);
        let mut list = CellList::default();
        for alike in cells.chunk_by(|a, b| a.position() == b.position()) {
            match alike {
                [only] => list.push(*only),
                _ => list.push_sum(alike, keeps_durations),
            }
        }
        list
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

    /// Returns the cells that end in some intervals. The list must be in order.
    pub fn within(&self, intervals: TimeRange) -> impl Iterator<Item = CountCell<'_>> {
        let rest = if self.last_position.0 < intervals.min { &[] } else { &self.bytes[..] };
        CellIter { rest, interval: 0 }
            .skip_while(move |cell| cell.interval < intervals.min)
            .take_while(move |cell| cell.interval <= intervals.max)
    }

    /// Like [`Self::within`], for those that start in them.
    pub fn starting_within(&self, intervals: TimeRange) -> impl Iterator<Item = CountCell<'_>> {
        let ends = TimeRange::new(intervals.min, intervals.max.saturating_add(self.max_lag.into()));
        self.within(ends).filter(move |cell| intervals.contains(cell.start_interval()))
    }

    pub fn push(&mut self, cell: CountCell<'_>) {
        self.is_unordered |= !self.bytes.is_empty() && cell.position() <= self.last_position;
        put_varint(&mut self.bytes, cell.lag.into());
        cell.put(&mut self.bytes, cell.interval - self.last_position.0);
        self.max_lag = self.max_lag.max(cell.lag);
        self.last_position = cell.position();
        self.total_count = self.total_count.saturating_add(cell.sent_count());
    }

    pub fn compact(&mut self, keeps_durations: bool) {
        if self.is_unordered {
            *self = CellList::from_cells(self.iter().collect(), keeps_durations);
        }
    }

    fn push_sum(&mut self, alike: &[CountCell<'_>], keeps_durations: bool) {
        let mut counts = [0u64; CLASS_COUNT];
        for (class, count) in alike.iter().flat_map(CountCell::classes) {
            counts[usize::from(class)] = counts[usize::from(class)].saturating_add(count);
        }
        let mut encoded = Vec::new();
        for (class, count) in counts.iter().enumerate().filter(|(_, count)| **count > 0) {
            put_class(&mut encoded, class as u8, *count);
        }
        if keeps_durations && let Some(durations) = sum_durations(alike) {
            put_durations(&mut encoded, &durations);
        }
        let count = counts.into_iter().fold(0, u64::saturating_add);
        let nanos = alike.iter().map(|cell| cell.nanos).fold(0, u64::saturating_add);
        self.push(CountCell { count, nanos, encoded_classes: &encoded, ..alike[0] });
    }
}

/// Returns `None` unless all cells have their durations. The counts have the unit of the cells.
fn sum_durations(cells: &[CountCell<'_>]) -> Option<DurationHistogram> {
    let mut durations = DurationHistogram::default();
    for cell in cells {
        match cell.encoded_durations() {
            Some(encoded) => durations.add_encoded(encoded, 1.0),
            None if cell.is_one_span() => durations.add(cell.nanos, 1.0),
            None => return None,
        }
    }
    Some(durations)
}

pub struct CellIter<'c> {
    rest: &'c [u8],
    interval: i64,
}

impl<'c> Iterator for CellIter<'c> {
    type Item = CountCell<'c>;

    #[inline]
    fn next(&mut self) -> Option<CountCell<'c>> {
        let lag = take_varint(&mut self.rest).ok()?;
        self.take_cell(lag as u32)
    }
}

impl<'c> CellIter<'c> {
    #[inline]
    fn take_cell(&mut self, lag: u32) -> Option<CountCell<'c>> {
        let rest = &mut self.rest;
        let head = take_varint(rest).ok()?;
        self.interval = self.interval.wrapping_add(unzigzag(head >> 1));
        let is_estimate = head & 1 == 1;
        let count = take_varint(rest).ok()?;
        let nanos = take_varint(rest).ok()?;
        let len = take_varint(rest).ok()? as usize;
        let encoded_classes = rest.split_off(..len)?;
        Some(CountCell { interval: self.interval, lag, is_estimate, count, nanos, encoded_classes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::durations::span_class;

    const NANOS: u64 = 300_000_000;

    fn cell_of(encoded_classes: &[u8]) -> CountCell<'_> {
        CountCell { interval: 1, lag: 0, is_estimate: false, count: 2, nanos: 2 * NANOS, encoded_classes }
    }

    #[test]
    fn cells_with_and_without_durations_are_read_by_both_releases() {
        let mut old = Vec::new();
        put_class(&mut old, span_class(NANOS), 2);
        let mut durations = DurationHistogram::default();
        durations.add(NANOS, 2.0);
        let mut new = old.clone();
        put_durations(&mut new, &durations);

        // This is how 0.4.0 reads classes.
        let mut rest = &new[..];
        let classes = std::iter::from_fn(|| Some((*rest.split_off_first()?, take_varint(&mut rest).ok()?)));
        assert_eq!(Vec::from_iter(classes), [(span_class(NANOS), 2)]);

        for (other, has_durations) in [(&new, true), (&old, false)] {
            let list = CellList::from_cells(vec![cell_of(&new), cell_of(other)], true);
            let sum = list.iter().next().expect("a cell");
            let mut durations = DurationHistogram::default();
            sum.add_durations(&mut durations, 1.0);
            assert_eq!(
                (sum.has_durations(), durations.count(), durations.quantile(0.95)),
                (has_durations, 4.0, Some(0.3))
            );
        }
    }
}
