//! Divides the lines of a range into batches that fit into memory.

use super::line::ReturnedLine;
use crate::export::logs::MILLISECOND_NS;
use model::TimeRange;

/// All lines that were returned for a range, oldest first.
pub struct CountableBatch {
    pub range: TimeRange,
    pub lines: Vec<ReturnedLine>,
}

pub struct LineBatcher {
    remaining: TimeRange,
    lines: Vec<ReturnedLine>,
    bytes: usize,
    /// A batch ends with the millisecond in which it reaches this size, because counts cover whole ones.
    max_bytes: usize,
    pub line_count: u64,
}

pub fn widen_to_milliseconds(range: TimeRange) -> TimeRange {
    TimeRange::new(start_of_millisecond(range.min), start_of_millisecond(range.max) + MILLISECOND_NS - 1)
}

fn start_of_millisecond(time: i64) -> i64 {
    time - time.rem_euclid(MILLISECOND_NS)
}

impl LineBatcher {
    /// The range must consist of whole milliseconds.
    pub fn new(range: TimeRange, max_bytes: usize) -> LineBatcher {
        LineBatcher { remaining: range, lines: Vec::new(), bytes: 0, max_bytes, line_count: 0 }
    }

    /// Returns the earlier lines if this one begins a batch.
    pub fn push(&mut self, line: ReturnedLine) -> Option<CountableBatch> {
        let millisecond = start_of_millisecond(line.time);
        let is_full = self.bytes >= self.max_bytes && self.lines.last().is_some_and(|last| last.time < millisecond);
        let batch = if is_full { Some(self.take_through(millisecond - 1)) } else { None };

        self.line_count += 1;
        self.bytes += line.memory_bytes();
        self.lines.push(line);
        batch
    }

    pub fn take_last(&mut self) -> CountableBatch {
        self.take_through(self.remaining.max)
    }

    pub fn is_finished(&self) -> bool {
        self.remaining.is_empty()
    }

    fn take_through(&mut self, last_time: i64) -> CountableBatch {
        let range = TimeRange::new(self.remaining.min, last_time);
        self.remaining.min = last_time + 1;
        self.bytes = 0;
        CountableBatch { range, lines: std::mem::take(&mut self.lines) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_cover_the_range_in_whole_milliseconds() {
        let mut batcher = LineBatcher::new(TimeRange::new(0, 8_999_999), 1);
        let mut batches = Vec::new();
        for time in [5, 999_999, 3_000_007, 4_000_000, 4_000_000] {
            batches.extend(batcher.push(ReturnedLine { time, ..ReturnedLine::parse("||x") }));
        }
        assert!(!batcher.is_finished());
        batches.push(batcher.take_last());

        let found = Vec::from_iter(batches.iter().map(|batch| (batch.range.min, batch.range.max, batch.lines.len())));
        assert_eq!(found, [(0, 2_999_999, 2), (3_000_000, 3_999_999, 1), (4_000_000, 8_999_999, 2)]);
    }
}
