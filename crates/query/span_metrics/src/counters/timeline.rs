//! When counters have samples. The sample at the end of an interval includes the spans of that interval.

use crate::cells::INTERVAL_NANOS;
use model::TimeRange;

pub const INTERVAL_MILLIS: i64 = INTERVAL_NANOS / 1_000_000;
const INTERVALS_PER_DAY: i64 = 86_400_000 / INTERVAL_MILLIS;
/// A counter has zeros for an hour before its first span of a day. `increase` thus sees that span, and has little to
/// extrapolate.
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
    /// Also the one before the range, since a reset can follow its sample.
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

    /// Returns the intervals in which a counter has samples, as ascending ranges. Takes ascending intervals with spans,
    /// among them the first of each day.
    pub fn sampled_intervals(&self, counted: &[i64]) -> Vec<TimeRange> {
        let mut runs: Vec<TimeRange> = Vec::new();
        for interval in counted {
            let run = TimeRange::new(interval - LEADING_INTERVALS, day_of(*interval).max).intersect(self.intervals);
            match runs.last_mut() {
                Some(last) if last.overlaps(run) => *last = last.union(run),
                _ if self.has_samples(run) => runs.push(run),
                _ => {}
            }
        }
        runs
    }

    fn has_samples(&self, run: TimeRange) -> bool {
        (run.min..=run.max).any(|interval| self.samples_of(interval).next().is_some())
    }

    /// Returns the times of the samples for an interval, each with whether it is the reset after midnight.
    ///
    /// Without that zero, PromQL would miss the reset if a day begins with as many spans as the previous one had.
    #[inline]
    pub fn samples_of(&self, interval: i64) -> impl Iterator<Item = (i64, bool)> + use<> {
        let end = interval * INTERVAL_MILLIS;
        let reset = (interval % INTERVALS_PER_DAY == 0).then_some((end + 1, true));
        let millis = self.millis;
        std::iter::once((end, false)).chain(reset).filter(move |(time, _)| millis.contains(*time))
    }
}
