//! When the jobs run: at intervals, and after changes of watched objects.

use agent_core::config::ConfigValue;
use std::ops::RangeInclusive;
use std::time::Duration;
use tokio::time::{Interval, MissedTickBehavior};

/// The pause after a change, in which further ones are collected.
pub const CHANGE_DELAY: Duration = Duration::from_secs(1);
/// A query looks back five minutes, so series with longer intervals would have gaps.
const INTERVALS: RangeInclusive<Duration> = Duration::from_millis(10)..=Duration::from_secs(300);

pub fn read_interval(value: &ConfigValue<'_>, default: Duration) -> Duration {
    let interval = value.duration().unwrap_or(default);
    if INTERVALS.contains(&interval) {
        return interval;
    }
    value.error("expected 10ms to 5m");
    default
}

/// The first tick is due at once.
pub fn ticks(interval: Duration) -> Interval {
    let mut ticks = tokio::time::interval(interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}
