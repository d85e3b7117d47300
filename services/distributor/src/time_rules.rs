//! Checks the times of rows, and guesses the unit in which a wrong time was sent.
//!
//! If an agent sends seconds where nanoseconds are expected, its rows appear to be from 1970, where nobody finds them.
//! By default such times are refused as too old. For tenants that store rows of any age, a time is still refused if it
//! would be a recent time in another unit: rows that are really that old are very rare.

use crate::discard::DiscardReason;
use model::{Signal, TimeRange};
use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;
use tenancy::{RetentionSettings, TenantLimits};

const DAY_NANOS: i128 = 86_400_000_000_000;

/// When an error suggests another unit, the time in that unit must be after 2000.
const YEAR_2000_NANOS: i128 = 946_684_800_000_000_000;

/// The unit of a Unix time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeUnit {
    Seconds,
    Milliseconds,
    Microseconds,
    Nanoseconds,
}

impl TimeUnit {
    const ALL: [TimeUnit; 4] =
        [TimeUnit::Seconds, TimeUnit::Milliseconds, TimeUnit::Microseconds, TimeUnit::Nanoseconds];

    fn of_signal(signal: Signal) -> TimeUnit {
        let nanos = TimeUnit::Milliseconds.nanos() / i128::from(signal.units_per_milli());
        TimeUnit::ALL.into_iter().find(|unit| unit.nanos() == nanos).unwrap_or(TimeUnit::Nanoseconds)
    }

    fn nanos(self) -> i128 {
        match self {
            TimeUnit::Seconds => 1_000_000_000,
            TimeUnit::Milliseconds => 1_000_000,
            TimeUnit::Microseconds => 1_000,
            TimeUnit::Nanoseconds => 1,
        }
    }
}

impl fmt::Display for TimeUnit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            TimeUnit::Seconds => "seconds",
            TimeUnit::Milliseconds => "milliseconds",
            TimeUnit::Microseconds => "microseconds",
            TimeUnit::Nanoseconds => "nanoseconds",
        })
    }
}

/// The checks for the times of one push.
#[derive(Debug, Clone, Copy)]
pub struct TimeRules {
    /// The range that the tenant's limits allow, in the signal's unit.
    allowed: TimeRange,
    retention: Option<Duration>,
    /// The oldest time within the retention.
    oldest_kept: i64,
    /// Times that cannot be recent times in another unit. Others need a closer check.
    unambiguous: TimeRange,
    /// Unix nanoseconds.
    now: i128,
    signal: Signal,
    /// The unit in which the signal's times are stored.
    stored_unit: TimeUnit,
    /// The unit that the protocol requires.
    sent_unit: TimeUnit,
}

impl TimeRules {
    /// `now` has the earliest and the latest time since 1970 that it can be.
    pub fn new(
        now: RangeInclusive<Duration>,
        limits: &TenantLimits,
        retention: &RetentionSettings,
        signal: Signal,
        sent_unit: TimeUnit,
    ) -> TimeRules {
        let stored_unit = TimeUnit::of_signal(signal);
        // `i64::MIN` and `i64::MAX` stand for times that do not fit, so they are never allowed.
        let unit = |nanos: i128| {
            (nanos / stored_unit.nanos()).clamp(i128::from(i64::MIN) + 1, i128::from(i64::MAX) - 1) as i64
        };
        let nanos = |duration: Duration| i128::try_from(duration.as_nanos()).unwrap_or(i128::MAX / 4);
        let newest = limits.creation_grace.map_or(i128::MAX, |grace| nanos(*now.end()) + nanos(grace));
        let now = nanos(*now.start());
        let oldest = limits.reject_old.map_or(i128::MIN, |age| now - nanos(age));
        TimeRules {
            allowed: TimeRange::new(unit(oldest), unit(newest)),
            retention: retention.period(signal),
            oldest_kept: retention.oldest_time(signal, (now / TimeUnit::Milliseconds.nanos()) as i64),
            unambiguous: TimeRange::new(unit(now / 500), unit(now * 500)),
            now,
            signal,
            stored_unit,
            sent_unit,
        }
    }

    /// The time of the push, in Unix milliseconds.
    pub fn now_millis(&self) -> i64 {
        (self.now / TimeUnit::Milliseconds.nanos()) as i64
    }

    #[inline]
    pub fn is_allowed(&self, time: i64) -> bool {
        time >= self.oldest_kept && self.is_valid(time)
    }

    /// Whether a time is allowed apart from the retention.
    #[inline]
    fn is_valid(&self, time: i64) -> bool {
        self.allowed.contains(time) && (self.unambiguous.contains(time) || !self.is_today_in_another_unit(time))
    }

    #[cold]
    fn is_today_in_another_unit(&self, time: i64) -> bool {
        self.likely_unit(time, self.now - DAY_NANOS).is_some()
    }

    /// Finds another unit in which `time` lies between `oldest` and tomorrow.
    fn likely_unit(&self, time: i64, oldest: i128) -> Option<TimeUnit> {
        // The time may have been rounded when it was converted to the stored unit, so check the whole range of possible
        // originals.
        let first = i128::from(time) * self.stored_unit.nanos() / self.sent_unit.nanos();
        let count = (self.stored_unit.nanos() / self.sent_unit.nanos()).max(1);
        self.unit_of(first..=first + count - 1, oldest).filter(|unit| *unit != self.sent_unit)
    }

    /// Finds the unit in which one of `numbers` is a time between `oldest` and tomorrow.
    fn unit_of(&self, numbers: RangeInclusive<i128>, oldest: i128) -> Option<TimeUnit> {
        TimeUnit::ALL.into_iter().find(|unit| {
            numbers.end() * unit.nanos() >= oldest && numbers.start() * unit.nanos() <= self.now + DAY_NANOS
        })
    }

    /// The reason to report for a refused time.
    pub fn discard_reason(&self, time: i64) -> DiscardReason {
        match i128::from(time) * self.stored_unit.nanos() > self.now {
            true => DiscardReason::TooNew,
            false if self.is_valid(time) => DiscardReason::BeyondRetention,
            false => DiscardReason::TooOld,
        }
    }

    /// Explains in an error text why a time is refused.
    pub fn explain_refusal(&self, time: i64, limits: &TenantLimits) -> String {
        let unit = if self.stored_unit == TimeUnit::Nanoseconds { "ns" } else { "ms" };
        let mut text = if time > self.allowed.max {
            let grace = settings::duration::format(limits.creation_grace.unwrap_or_default());
            format!("{time} {unit} is more than {grace} from now (limits.creation_grace)")
        } else if time < self.allowed.min {
            let age = settings::duration::format(limits.reject_old.unwrap_or_default());
            format!("{time} {unit} is more than {age} ago (limits.reject_old)")
        } else if self.is_valid(time) {
            let kept = settings::duration::format(self.retention.unwrap_or_default());
            format!("{time} {unit} is beyond the retention of {kept} (limits.retention.{})", self.signal.name())
        } else {
            format!("{time} {unit} is not plausible")
        };
        if let Some(meant) = self.likely_unit(time, YEAR_2000_NANOS) {
            text.push_str(&format!("; it looks like {meant}, but {} are expected", self.sent_unit));
        }
        text
    }

    /// Explains why a time in seconds is refused that does not fit into 64-bit nanoseconds.
    pub fn explain_refused_seconds(&self, seconds: i64) -> String {
        let mut text = format!("{seconds} s is outside of the years 1678 to 2261");
        if let Some(meant) = self.unit_of(i128::from(seconds)..=i128::from(seconds), YEAR_2000_NANOS) {
            text.push_str(&format!("; it looks like {meant}, but seconds are expected"));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-12-20
    const NOW: i64 = 1_797_757_000;

    fn rules(limits: &TenantLimits, signal: Signal, sent: TimeUnit) -> TimeRules {
        let now = Duration::from_secs(NOW as u64);
        TimeRules::new(now..=now, limits, &limits.retention, signal, sent)
    }

    #[test]
    fn after_a_jump_both_readings_of_the_clock_are_allowed() {
        const DAY: u64 = 86_400;
        let mut limits = TenantLimits::default();
        limits.retention = limits.retention.with_period(Signal::Metrics, Duration::from_secs(DAY));
        let [earlier, later] = [NOW as u64, NOW as u64 + 365 * DAY];
        let now = Duration::from_secs(earlier)..=Duration::from_secs(later);
        let rules = TimeRules::new(now, &limits, &limits.retention, Signal::Metrics, TimeUnit::Milliseconds);

        let seconds = [earlier - 2 * DAY, earlier, later, later + 2 * DAY];
        assert_eq!(seconds.map(|second| rules.is_allowed(second as i64 * 1000)), [false, true, true, false]);
    }

    #[test]
    fn times_in_another_unit_are_refused_and_explained() {
        let any = TenantLimits { reject_old: None, creation_grace: None, ..TenantLimits::default() };
        for limits in [TenantLimits::default(), any] {
            let logs = rules(&limits, Signal::Logs, TimeUnit::Nanoseconds);
            let write = rules(&limits, Signal::Metrics, TimeUnit::Milliseconds);
            let otlp = rules(&limits, Signal::Metrics, TimeUnit::Nanoseconds);
            let zipkin = rules(&limits, Signal::Traces, TimeUnit::Microseconds);
            for (rules, time, meant, expected) in [
                // Multiplied by 1,000.
                (&zipkin, NOW * 1_000_000, "milliseconds", "microseconds"),
                (&logs, NOW, "seconds", "nanoseconds"),
                (&logs, (NOW - 3600) * 1_000, "milliseconds", "nanoseconds"),
                (&logs, (NOW + 60) * 1_000_000, "microseconds", "nanoseconds"),
                (&write, NOW - 80_000, "seconds", "milliseconds"),
                (&write, NOW * 1_000_000, "microseconds", "milliseconds"),
                (&write, NOW * 1_000_000_000, "nanoseconds", "milliseconds"),
                // Nanoseconds divided by 1,000,000.
                (&otlp, NOW / 1_000_000, "seconds", "nanoseconds"),
                (&otlp, NOW / 1_000, "milliseconds", "nanoseconds"),
                (&otlp, NOW, "microseconds", "nanoseconds"),
            ] {
                assert!(!rules.is_allowed(time), "{time} as {meant}");
                let text = rules.explain_refusal(time, &limits);
                let want = format!("it looks like {meant}, but {expected} are expected");
                assert!(text.contains(&want), "{text:?} without {want:?}");
            }
            for time in [NOW, NOW - 86_400 * 365 * 40, NOW + 60] {
                assert!(
                    logs.is_allowed(time * 1_000_000_000)
                        && write.is_allowed(time * 1_000)
                        && otlp.is_allowed(time * 1_000)
                );
            }
        }
    }

    #[test]
    fn old_rows_are_stored_if_the_tenant_allows_any_age() {
        let any = TenantLimits { reject_old: None, creation_grace: None, ..TenantLimits::default() };
        let logs = rules(&any, Signal::Logs, TimeUnit::Nanoseconds);
        let write = rules(&any, Signal::Metrics, TimeUnit::Milliseconds);
        let minutes = (-60..=100_000).map(|minute| minute * 60);
        let is_odd = |second: &i64| (second - NOW / 1_000).abs() < 100;
        for second in minutes.filter(|second| !is_odd(second)) {
            assert!(write.is_allowed(second * 1_000), "{second} s after 1970");
            assert!(logs.is_allowed(second * 1_000_000_000), "{second} s after 1970");
        }
        let default = TenantLimits::default();
        let logs_of_default = rules(&default, Signal::Logs, TimeUnit::Nanoseconds);
        assert_eq!(logs_of_default.explain_refusal(5, &default), "5 ns is more than 18250d ago (limits.reject_old)");
        assert_eq!(
            (logs_of_default.discard_reason(5), logs_of_default.discard_reason(i64::MAX)),
            (DiscardReason::TooOld, DiscardReason::TooNew)
        );
        assert!(!logs.is_allowed(i64::MAX) && !logs.is_allowed(i64::MIN) && !write.is_allowed(i64::MAX));
        let text = logs.explain_refused_seconds(NOW * 1_000);
        assert!(text.contains("looks like milliseconds, but seconds are expected"), "{text}");
    }
}
