//! Gives the lines of a source distinct times.
//!
//! Ouro returns equal lines of one stream and time once, and a log with times in whole seconds has equal lines that
//! are different events. So the second line of a time gets one nanosecond more, the third two, and so on.

use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use wire::lines::InputOffset;

/// The number of recent times whose lines are counted.
const MAX_COUNTED_TIMES: usize = 32;
/// Lines of other times that are not new take their nanoseconds from here, by their number in the source. The sum
/// stays within the millisecond, and above what counting gives.
const LATE_NANOS: std::ops::Range<u32> = 500_000..1_000_000;

/// Save it with the position of the source.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DistinctTimes {
    /// The newest time that is no longer counted. All before it may have had lines too.
    forgotten_until: Option<i64>,
    late_lines: u32,
    /// Times in ascending order, each with the number of its lines.
    counts: VecDeque<(i64, u32)>,
}

impl DistinctTimes {
    /// Returns the time to store for the next line. Both are in Unix nanoseconds.
    pub fn assign(&mut self, time: i64) -> i64 {
        if self.is_forgotten(time) {
            self.late_lines = (self.late_lines + 1) % LATE_NANOS.len() as u32;
            return time.saturating_add(i64::from(LATE_NANOS.start + self.late_lines));
        }
        let index = match self.counts.back() {
            Some((newest, _)) if time <= *newest => self.counts.partition_point(|(known, _)| *known < time),
            _ => self.counts.len(),
        };
        if let Some((_, lines)) = self.counts.get_mut(index).filter(|(known, _)| *known == time) {
            *lines = lines.wrapping_add(1);
            return time.saturating_add(i64::from(*lines) - 1);
        }
        self.counts.insert(index, (time, 1));
        if self.counts.len() > MAX_COUNTED_TIMES {
            self.forgotten_until = self.counts.pop_front().map(|(oldest, _)| oldest);
        }
        time
    }

    /// Like `assign`, for a source whose times must also differ from those of other sources.
    pub fn assign_with_offset(&mut self, time: i64, offset: InputOffset) -> i64 {
        // The other half of the precision is for counting lines.
        let nanos = (offset.nanos_at(time) + 1) / 2;
        // A late line is behind a small offset anyway, and both together could leave the millisecond.
        if self.is_forgotten(time) && nanos < i64::from(LATE_NANOS.start) {
            return self.assign(time);
        }
        self.assign(time).saturating_add(nanos)
    }

    fn is_forgotten(&self, time: i64) -> bool {
        self.forgotten_until.is_some_and(|until| time <= until)
    }

    /// Returns a copy that counts only the newest times, and so is smaller when saved. Times stay distinct with it.
    pub fn with_newest(&self, times: usize) -> DistinctTimes {
        let forgotten = self.counts.len().saturating_sub(times);
        let forgotten_until = self.counts.range(..forgotten).last().map(|(time, _)| *time).or(self.forgotten_until);
        let counts = self.counts.range(forgotten..).copied().collect();
        DistinctTimes { forgotten_until, late_lines: self.late_lines, counts }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    const SECOND: i64 = 1_000_000_000;

    #[test]
    fn only_repeated_times_change() {
        let mut times = DistinctTimes::default();
        let assigned = [5, 5, 6, 4, 5, 6].map(|second| times.assign(second * SECOND) - second * SECOND);
        assert_eq!(assigned, [0, 1, 0, 0, 2, 1]);
    }

    #[test]
    fn unsorted_times_are_distinct_and_keep_their_millisecond() {
        let mut times = DistinctTimes::default();
        let mut seen = HashSet::new();
        for number in 0..100_000 {
            let time = (number / 100 + number * 7919 % 200) * SECOND;
            let assigned = times.assign(time);
            assert!(seen.insert(assigned) && (0..1_000_000).contains(&(assigned - time)), "line {number}");
        }
    }
}
