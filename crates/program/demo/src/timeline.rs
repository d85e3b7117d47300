//! What is sent for which time. Times are Unix seconds. Older history has less detail, which keeps the start short.
//!
//! | From | Lines | Traces | Metrics | Probes, pods and the host |
//! |---|---|---|---|---|
//! | the start of last month | none | none | totals, each hour | every five minutes |
//! | two days ago | all | sampled | every two minutes | every five minutes |
//! | two hours ago | all | all | every 15 seconds | every 15 seconds |

use jiff::civil::{Date, date};
use jiff::tz::Offset;
use jiff::{Timestamp, ToSpan};
use std::ops::Range;

pub const MINUTE: i64 = 60;
pub const HOUR: i64 = 60 * MINUTE;
pub const DAY: i64 = 24 * HOUR;
pub const SECOND_NANOS: i64 = 1_000_000_000;
pub const MILLI_NANOS: i64 = 1_000_000;

pub const PUSH_SECONDS: i64 = 5;
/// After a laptop's sleep, this fills the default time range of the pages.
const MAX_CATCH_UP_SECONDS: i64 = HOUR;
const HISTORY_PUSH_SECONDS: i64 = 12 * HOUR;

#[derive(Debug, Clone, Copy)]
pub struct DemoTimeline {
    /// The history ends here, and the live traffic begins.
    pub start: i64,
}

impl DemoTimeline {
    pub fn new(now: i64) -> DemoTimeline {
        DemoTimeline { start: round_down(now, PUSH_SECONDS) }
    }

    /// Returns a whole minute.
    pub fn minutes_before_start(self, minutes: i64) -> i64 {
        round_down(self.start, MINUTE) - minutes * MINUTE
    }

    /// The first day of the last month that is over, in UTC.
    pub fn last_month(self) -> Date {
        let today = Offset::UTC.to_datetime(Timestamp::from_second(self.start).unwrap_or_default()).date();
        today.first_of_month().saturating_sub(1.month())
    }

    /// A whole hour, because each hour of a report is counted from one source.
    pub fn lines_start(self) -> i64 {
        round_down(self.start - 2 * DAY, HOUR)
    }

    pub fn full_detail_start(self) -> i64 {
        self.minutes_before_start(120)
    }

    pub fn next_scrape_after(self, time: i64) -> i64 {
        let interval = if time < self.lines_start() {
            HOUR
        } else if time < self.full_detail_start() {
            2 * MINUTE
        } else {
            15
        };
        round_down(time, interval) + interval
    }

    /// Lists the sample times of probes, pods and the host after the start of `period`, up to and including its end.
    /// After a much longer pause, Ouro would take the time between two samples for unknown.
    pub fn list_gapless_times(self, period: &Range<i64>) -> Vec<i64> {
        let mut times = Vec::new();
        let mut time = period.start;
        loop {
            let interval = if time < self.full_detail_start() { 5 * MINUTE } else { 15 };
            time = round_down(time, interval) + interval;
            if time > period.end {
                return times;
            }
            times.push(time);
        }
    }

    /// Divides the history into pushes.
    pub fn history_periods(self) -> Vec<Range<i64>> {
        // The first sample is at the start of the month, and its first hour is counted from there.
        let mut from = self.last_month().duration_since(date(1970, 1, 1)).as_secs() - 1;
        let mut periods = Vec::new();
        while from < self.start {
            let to = (from + HISTORY_PUSH_SECONDS).clamp(self.lines_start(), self.start);
            periods.push(from..to);
            from = to;
        }
        periods
    }
}

/// Returns the period of the next live push. There is none while the clock is behind what was sent.
pub fn next_period(sent_until: i64, now: i64) -> Option<Range<i64>> {
    let end = round_down(now, PUSH_SECONDS);
    if end <= sent_until {
        return None;
    }
    Some(sent_until.max(end - MAX_CATCH_UP_SECONDS)..end)
}

pub fn round_down(time: i64, step: i64) -> i64 {
    time - time.rem_euclid(step)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_history_covers_the_whole_last_month_on_any_date() {
        for (now, year, month) in [
            ("2027-01-01T00:00:00Z", 2026, 12),
            ("2027-01-01T00:05:03Z", 2026, 12),
            ("2026-12-31T23:59:59Z", 2026, 11),
            ("2027-06-15T12:00:00Z", 2027, 5),
            ("2027-08-31T23:59:59Z", 2027, 7),
            ("2028-02-29T03:00:00Z", 2028, 1),
            ("2028-03-01T03:00:00Z", 2028, 2),
        ] {
            let timeline = DemoTimeline::new(now.parse::<jiff::Timestamp>().unwrap().as_second());
            assert_eq!(timeline.last_month(), date(year, month, 1), "{now}");
            assert!(timeline.start - timeline.lines_start() >= 2 * DAY, "{now}");

            let periods = timeline.history_periods();
            let month_start = date(year, month, 1).in_tz("UTC").unwrap().timestamp().as_second();
            assert_eq!(timeline.next_scrape_after(periods[0].start), month_start, "{now}");
            assert!(periods.windows(2).all(|pair| pair[0].end == pair[1].start), "{now}");
            assert_eq!(periods.last().unwrap().end, timeline.start, "{now}");
        }
    }

    #[test]
    fn live_traffic_follows_jumps_of_the_clock() {
        assert_eq!(next_period(DAY, DAY + 7), Some(DAY..DAY + 5));
        assert_eq!(next_period(DAY, DAY + 4), None);
        assert_eq!(next_period(DAY, DAY - HOUR), None);
        assert_eq!(next_period(DAY, DAY + 10 * MINUTE), Some(DAY..DAY + 10 * MINUTE));
        assert_eq!(next_period(DAY, 30 * DAY), Some(30 * DAY - HOUR..30 * DAY));
    }
}
