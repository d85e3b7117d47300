//! Time intervals: named parts of the calendar in which a route is muted, or outside of which it is.

mod ranges;

use crate::notifications::error::{NotificationError, invalid};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use ranges::{DayOfMonthRange, MonthRange, TimeOfDayRange, WeekdayRange, YearRange};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicI64, Ordering};

const MAX_NAME_BYTES: usize = 255;
/// The API repeats these names for each group of a route.
const MAX_MUTING_NAMES: usize = 20;
const MINUTE_MS: i64 = 60_000;

/// The intervals of a configuration, sorted by name.
#[derive(Default)]
pub(crate) struct TimeIntervalTable(Vec<TimeInterval>);

/// The intervals of a route, as positions in the table. Child routes do not inherit them.
#[derive(Debug, Clone, Default)]
pub(crate) struct RouteSchedule {
    pub mute: BTreeSet<usize>,
    pub active: BTreeSet<usize>,
}

/// Contains the times that any of its periods contains.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct TimeInterval {
    name: String,
    #[serde(rename = "time_intervals")]
    periods: Vec<CalendarPeriod>,
    #[serde(skip)]
    last_answer: MinuteCache,
}

/// Contains the times that match all lists that are set. As in Alertmanager, nothing matches an empty list.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
struct CalendarPeriod {
    times: Option<Vec<TimeOfDayRange>>,
    weekdays: Option<Vec<WeekdayRange>>,
    days_of_month: Option<Vec<DayOfMonthRange>>,
    months: Option<Vec<MonthRange>>,
    years: Option<Vec<YearRange>>,
    location: Option<PeriodLocation>,
}

#[derive(Clone, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
struct PeriodLocation {
    name: String,
    zone: TimeZone,
}

/// A minute since the epoch, with the answer for it in the lowest bit. An interval can have thousands of ranges and is
/// tested for each group, but its answer changes only between minutes.
struct MinuteCache(AtomicI64);

impl TimeIntervalTable {
    pub fn new(mut intervals: Vec<TimeInterval>) -> Result<TimeIntervalTable, NotificationError> {
        if intervals.iter().any(|interval| interval.name.is_empty() || interval.name.len() > MAX_NAME_BYTES) {
            return invalid(format!("time_intervals: each needs a name of at most {MAX_NAME_BYTES} bytes"));
        }
        intervals.sort_by(|a, b| a.name.cmp(&b.name));
        if let Some(pair) = intervals.windows(2).find(|pair| pair[0].name == pair[1].name) {
            return invalid(format!("time interval {:?} is defined twice", pair[0].name));
        }
        Ok(TimeIntervalTable(intervals))
    }

    /// Returns the positions of the intervals that a route names under `key`.
    pub fn find_positions(&self, key: &str, names: &[String]) -> Result<BTreeSet<usize>, NotificationError> {
        let find = |name: &String| {
            let position = self.0.binary_search_by(|interval| interval.name.cmp(name));
            position.or_else(|_| invalid(format!("{key}: the time interval {name:?} is not defined")))
        };
        let positions: Vec<usize> = names.iter().map(find).collect::<Result<_, _>>()?;
        Ok(positions.into_iter().collect())
    }

    pub fn select(&self, positions: &BTreeSet<usize>) -> impl Iterator<Item = &TimeInterval> {
        positions.iter().filter_map(|position| self.0.get(*position))
    }

    /// Returns the active intervals if none of them contains the time, and otherwise the mute intervals that do.
    pub fn muting_names(&self, schedule: &RouteSchedule, now_ms: i64) -> Vec<&str> {
        let contains_now = |interval: &&TimeInterval| interval.contains(now_ms);
        if schedule.active.is_empty() || self.select(&schedule.active).any(|interval| contains_now(&interval)) {
            self.select(&schedule.mute).filter(contains_now).take(MAX_MUTING_NAMES).map(TimeInterval::name).collect()
        } else {
            self.select(&schedule.active).take(MAX_MUTING_NAMES).map(TimeInterval::name).collect()
        }
    }
}

impl TimeInterval {
    pub fn name(&self) -> &str {
        &self.name
    }

    fn contains(&self, time_ms: i64) -> bool {
        let Ok(time) = Timestamp::from_millisecond(time_ms) else { return false };
        let minute = time_ms.div_euclid(MINUTE_MS);
        self.last_answer.get_or_compute(minute, || self.periods.iter().any(|period| period.contains(time)))
    }
}

impl CalendarPeriod {
    fn contains(&self, time: Timestamp) -> bool {
        let local = match &self.location {
            Some(location) => location.zone.to_datetime(time),
            None => TimeZone::UTC.to_datetime(time),
        };
        is_unset_or_any(&self.times, |range| range.contains(local.time()))
            && is_unset_or_any(&self.weekdays, |range| range.contains(local.date()))
            && is_unset_or_any(&self.days_of_month, |range| range.contains(local.date()))
            && is_unset_or_any(&self.months, |range| range.contains(local.date()))
            && is_unset_or_any(&self.years, |range| range.contains(local.date()))
    }
}

fn is_unset_or_any<R>(ranges: &Option<Vec<R>>, contains: impl Fn(&R) -> bool) -> bool {
    ranges.as_ref().is_none_or(|ranges| ranges.iter().any(contains))
}

impl TryFrom<String> for PeriodLocation {
    type Error = String;

    fn try_from(name: String) -> Result<PeriodLocation, String> {
        let zone = match name.as_str() {
            "" => Some(TimeZone::UTC),
            "Local" => Some(TimeZone::system()),
            _ => TimeZone::get(&name).ok().filter(|zone| !zone.is_unknown()),
        };
        match zone {
            Some(zone) => Ok(PeriodLocation { name, zone }),
            None => Err(format!("unknown time zone {name:?}; use a name such as Europe/Berlin")),
        }
    }
}

impl From<PeriodLocation> for String {
    fn from(location: PeriodLocation) -> String {
        location.name
    }
}

impl Default for MinuteCache {
    fn default() -> MinuteCache {
        MinuteCache(AtomicI64::new(i64::MIN))
    }
}

impl MinuteCache {
    fn get_or_compute(&self, minute: i64, compute: impl FnOnce() -> bool) -> bool {
        let cached = self.0.load(Ordering::Relaxed);
        if cached >> 1 == minute {
            return cached & 1 == 1;
        }
        let answer = compute();
        self.0.store((minute << 1) | i64::from(answer), Ordering::Relaxed);
        answer
    }
}

#[cfg(test)]
mod tests;
