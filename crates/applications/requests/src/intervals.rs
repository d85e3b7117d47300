//! The minutes and hours to which samples belong.

use model::TimeRange;
use std::ops::RangeInclusive;

pub(crate) const MINUTE_MS: i64 = 60_000;
pub(crate) const HOUR_MS: i64 = 60 * MINUTE_MS;
/// A counter that returns after a longer gap is seen as for the first time.
pub const COUNTER_LOOKBACK_MS: i64 = 24 * HOUR_MS;
/// A sample also tells of the minutes since the one before it, unless that is older. Some probes run every five minutes.
pub const MAX_SAMPLE_GAP_MS: i64 = 6 * MINUTE_MS;

/// Returns the time of the hourly sample that has a moment.
pub fn end_of_hour(time_ms: i64) -> i64 {
    (time_ms.saturating_sub(1).div_euclid(HOUR_MS) + 1).saturating_mul(HOUR_MS)
}

/// Returns the milliseconds of the hours whose ends are in a range.
pub fn times_of_hours(ends: TimeRange) -> TimeRange {
    if ends.is_empty() { ends } else { TimeRange::new(ends.min - HOUR_MS + 1, ends.max) }
}

/// Returns the minutes since 1970 of which a sample at `time_ms` tells, after one at `since_ms`.
pub(crate) fn list_sampled_minutes(since_ms: i64, time_ms: i64) -> RangeInclusive<i64> {
    let last = (time_ms - 1).div_euclid(MINUTE_MS);
    last.min((since_ms - 1).div_euclid(MINUTE_MS) + 1)..=last
}
