//! When counters have samples. The sample at the end of an interval includes the spans of that interval.

use crate::cells::INTERVAL_NANOS;
use model::TimeRange;

pub const INTERVAL_MILLIS: i64 = INTERVAL_NANOS / 1_000_000;
const INTERVALS_PER_DAY: i64 = 86_400_000 / INTERVAL_MILLIS;
/// A counter has zeros for an hour before its first span of a day. Subqueries and differences with `offset` thus see that
/// span.
const LEADING_INTERVALS: i64 = INTERVALS_PER_DAY / 24;

/// Returns the intervals of the day that has an interval. The last one ends at midnight.
pub fn day_of(interval: i64) -> TimeRange {
    let first = interval - (interval - 1).rem_euclid(INTERVALS_PER_DAY);
    TimeRange::new(first, first + INTERVALS_PER_DAY - 1)
}

/// The times of the samples that a query wants.
#[derive(Debug, Clone, Copy)]
pub struct SampleRange {
    pub millis: TimeRange,
    /// Also the one before the range, from which an increase is counted.
    intervals: TimeRange,
}

impl SampleRange {
    pub fn new(millis: TimeRange) -> SampleRange {
        let intervals = TimeRange::new(millis.min.div_euclid(INTERVAL_MILLIS), millis.max.div_euclid(INTERVAL_MILLIS));
        SampleRange { millis, intervals }
    }

    /// Returns the intervals on which the samples depend.
    pub fn counted_intervals(&self) -> TimeRange {
        TimeRange::new(day_of(self.intervals.min).min, self.intervals.max + LEADING_INTERVALS)
    }

    /// Returns when a counter has samples, in ascending order. Takes ascending intervals with spans, among them the
    /// first of each day.
    pub fn sample_runs(&self, counted: &[i64]) -> Vec<SampleRun> {
        let mut runs: Vec<SampleRun> = Vec::new();
        for interval in counted {
            let first = interval - LEADING_INTERVALS;
            for day in [day_of(first), day_of(*interval)] {
                let intervals = TimeRange::new(first.max(day.min), day.max).intersect(self.intervals);
                if !intervals.is_empty() && runs.last().is_none_or(|last| last.intervals.max < day.min) {
                    runs.push(SampleRun { intervals, start_ms: (day.min - 1) * INTERVAL_MILLIS });
                }
            }
        }
        runs
    }
}

/// Consecutive samples of one day.
#[derive(Debug, Clone, Copy)]
pub struct SampleRun {
    pub intervals: TimeRange,
    /// Their start timestamp: midnight, or the first sample after a gap.
    pub start_ms: i64,
}

impl SampleRun {
    /// Returns the samples outside of some ascending, disjoint ranges of milliseconds.
    pub fn without(mut self, gaps: &[TimeRange]) -> Vec<SampleRun> {
        let TimeRange { min, max } = self.intervals;
        let later = &gaps[gaps.partition_point(|gap| gap.max < min * INTERVAL_MILLIS)..];

        let mut runs = Vec::new();
        for gap in later.iter().take_while(|gap| gap.min <= max * INTERVAL_MILLIS) {
            let last = gap.min.saturating_sub(1).div_euclid(INTERVAL_MILLIS);
            runs.push(SampleRun { intervals: TimeRange::new(self.intervals.min, last), ..self });
            self.intervals.min = gap.max.div_euclid(INTERVAL_MILLIS).min(max) + 1;
            self.start_ms = self.intervals.min * INTERVAL_MILLIS;
        }
        runs.push(self);
        runs.retain(|run| !run.intervals.is_empty());
        runs
    }
}
