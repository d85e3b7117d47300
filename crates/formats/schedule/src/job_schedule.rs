//! Parses the schedule of a job, and finds its runs.
//!
//! Cron, Kubernetes and Celery disagree in a few cases. A schedule has only the runs that all of them make, so that
//! none is missed by mistake:
//!
//! - A time that daylight saving skips has no run, and one that it repeats has one, at its first pass.
//! - If both the day of the month and the day of the week are restricted, both must match. For a scheduler that is
//!   known to need only one, there is [`JobSchedule::on_either_day`].

use crate::crontab_dialects::rewrite_fields;
use croner::parser::{CronParser, Seconds, Year};
use croner::{CronError, CronPattern, Weekday};
use jiff::civil::{Date, DateTime};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{Span, SpanRelativeTo, Timestamp, ToSpan, Unit};
use std::iter;

/// Lists of all values of all fields fit, as Python prints them.
pub const MAX_SCHEDULE_BYTES: usize = 600;
const MAX_ZONE_BYTES: usize = 64;
/// Bounds the cost of a search. It reaches from one 29 February to the next.
const MAX_SEARCH_DAYS: usize = 4 * 366;
/// An expression must have a run within a search from this Unix second, the start of 2024.
const FIRST_SEARCH_START: i64 = 1_704_067_200;
const MAX_INTERVAL_COUNT: i64 = 1_000_000;

#[derive(Debug, thiserror::Error)]
pub enum ScheduleError {
    #[error("the {what} has {bytes} bytes; the limit is {limit}")]
    TooLong { what: &'static str, bytes: usize, limit: usize },
    #[error("unknown time zone {0:?}; use a name such as Europe/Berlin")]
    UnknownZone(String),
    #[error("the schedule {0:?} is no interval such as \"every 5 minute\"; the units are minute to year")]
    Interval(String),
    #[error("the schedule {schedule:?} is no crontab expression such as \"0 3 * * *\": {source}")]
    Crontab { schedule: String, source: CronError },
    #[error("the schedule {0:?} has other weekdays for Quartz than for Spring; use names such as MON")]
    AmbiguousWeekday(String),
    #[error("the schedule {0:?} has no run in four years; check its day and month")]
    NeverDue(String),
}

/// When a job runs. All times are Unix seconds.
#[derive(Debug, Clone)]
pub struct JobSchedule {
    recurrence: Recurrence,
    zone: TimeZone,
}

#[derive(Debug, Clone)]
enum Recurrence {
    /// `either_day` is present if both fields for days are restricted.
    Crontab {
        pattern: Box<CronPattern>,
        either_day: Option<Box<CronPattern>>,
    },
    Interval(Span),
}

impl JobSchedule {
    /// Parses a crontab expression, which may begin with seconds, a name such as `@daily`, or `every N UNIT`. The
    /// units are `minute`, `hour`, `day`, `week`, `month` and `year`. The time zone is a name or an offset such as
    /// `UTC+02:00`, and by default UTC.
    ///
    /// # Errors
    /// Also fails for an expression that never matches, such as one for 30 February.
    pub fn parse(schedule: &str, timezone: Option<&str>) -> Result<JobSchedule, ScheduleError> {
        check_length("schedule", schedule, MAX_SCHEDULE_BYTES)?;
        let zone = parse_zone(timezone.unwrap_or_default())?;
        let recurrence = match schedule.trim().strip_prefix("every ") {
            Some(interval) => parse_interval(interval).ok_or_else(|| ScheduleError::Interval(schedule.to_owned()))?,
            None => parse_crontab(schedule)?,
        };

        let parsed = JobSchedule { recurrence, zone };
        if parsed.has_runs() {
            return Ok(parsed);
        }
        parsed.on_either_day().filter(JobSchedule::has_runs).ok_or_else(|| ScheduleError::NeverDue(schedule.to_owned()))
    }

    /// Returns the schedule as cron reads it, if that differs: a day needs to match only one of its two fields.
    pub fn on_either_day(&self) -> Option<JobSchedule> {
        let Recurrence::Crontab { either_day, .. } = &self.recurrence else { return None };
        let recurrence = Recurrence::Crontab { pattern: either_day.clone()?, either_day: None };
        Some(JobSchedule { recurrence, zone: self.zone.clone() })
    }

    /// Whether runs are due at times of the clock, and not some time after the last run.
    pub fn is_crontab(&self) -> bool {
        matches!(self.recurrence, Recurrence::Crontab { .. })
    }

    /// Returns the first run after `time`.
    pub fn next_run_after(&self, time: i64) -> Option<i64> {
        self.runs_after(time).next()
    }

    /// Returns the runs after `time` in order. An interval counts from `time`. A crontab is searched for four years.
    pub fn runs_after(&self, time: i64) -> Box<dyn Iterator<Item = i64> + '_> {
        match &self.recurrence {
            Recurrence::Crontab { pattern, .. } => {
                let Ok(start) = Timestamp::from_second(time) else { return Box::new(iter::empty()) };
                let start = self.zone.to_datetime(start);
                let days = start.date().series(1.day()).take(MAX_SEARCH_DAYS);
                let clock_times = days.flat_map(|day| list_clock_times(pattern, day));
                let later = clock_times.filter(move |clock_time| *clock_time > start);
                Box::new(later.filter_map(|clock_time| self.resolve(clock_time)).filter(move |run| *run > time))
            }
            Recurrence::Interval(span) => {
                Box::new(iter::successors(self.add_interval(time, *span), |run| self.add_interval(*run, *span)))
            }
        }
    }

    /// Returns the last run of a crontab at or before `time`. An interval has none.
    pub fn last_run_until(&self, time: i64) -> Option<i64> {
        let Recurrence::Crontab { pattern, .. } = &self.recurrence else { return None };
        let end = self.zone.to_datetime(Timestamp::from_second(time).ok()?);
        // In a repeated hour, a later time of the clock can have passed already.
        let last_clock_time = end.saturating_add(1.hour());

        let days = last_clock_time.date().series(-1.day()).take(MAX_SEARCH_DAYS);
        let clock_times = days.flat_map(|day| list_clock_times(pattern, day).into_iter().rev());
        let earlier = clock_times.filter(|clock_time| *clock_time <= last_clock_time);
        earlier.filter_map(|clock_time| self.resolve(clock_time)).find(|run| *run <= time)
    }

    fn has_runs(&self) -> bool {
        self.next_run_after(FIRST_SEARCH_START).is_some()
    }

    /// For some schedulers a day has 24 hours, and for others it follows the clock. The later time counts.
    fn add_interval(&self, time: i64, span: Span) -> Option<i64> {
        let start = Timestamp::from_second(time).ok()?.to_zoned_datetime(self.zone.clone());
        let by_clock = start.checked_add(span).ok()?.timestamp().as_second();
        let seconds = span.total((Unit::Second, SpanRelativeTo::days_are_24_hours())).unwrap_or_default();
        Some(by_clock.max(time + seconds as i64))
    }

    fn resolve(&self, clock_time: DateTime) -> Option<i64> {
        let candidates = self.zone.to_ambiguous_timestamp(clock_time);
        if matches!(candidates.offset(), AmbiguousOffset::Gap { .. }) {
            return None;
        }
        Some(candidates.earlier().ok()?.as_second())
    }
}

fn check_length(what: &'static str, text: &str, limit: usize) -> Result<(), ScheduleError> {
    if text.len() > limit {
        return Err(ScheduleError::TooLong { what, bytes: text.len(), limit });
    }
    Ok(())
}

fn parse_zone(name: &str) -> Result<TimeZone, ScheduleError> {
    check_length("time zone", name, MAX_ZONE_BYTES)?;
    if name.is_empty() || name == "Z" {
        return Ok(TimeZone::UTC);
    }
    let zone = TimeZone::get(name).ok().or_else(|| parse_offset(name).map(TimeZone::fixed));
    zone.ok_or_else(|| ScheduleError::UnknownZone(name.to_owned()))
}

/// Python prints a zone without a name as `UTC+02:00`, and Java as `GMT+02:00` or `+02:00`.
fn parse_offset(name: &str) -> Option<Offset> {
    let offset = name.strip_prefix("UTC").or(name.strip_prefix("GMT")).unwrap_or(name);
    let (hours, minutes) = offset.strip_prefix(['+', '-'])?.split_once(':')?;
    let minutes = minutes.parse::<u8>().ok().filter(|minutes| *minutes < 60)?;
    let seconds = 3600 * i32::from(hours.parse::<u8>().ok()?) + 60 * i32::from(minutes);
    Offset::from_seconds(if offset.starts_with('-') { -seconds } else { seconds }).ok()
}

fn parse_interval(text: &str) -> Option<Recurrence> {
    let (count, unit) = text.trim().split_once(' ')?;
    let count = count.parse().ok().filter(|count| (1..=MAX_INTERVAL_COUNT).contains(count))?;
    let unit = unit.to_ascii_lowercase();
    let span = match unit.strip_suffix('s').unwrap_or(&unit) {
        "minute" => Span::new().try_minutes(count),
        "hour" => Span::new().try_hours(count),
        "day" => Span::new().try_days(count),
        "week" => Span::new().try_weeks(count),
        "month" => Span::new().try_months(count),
        "year" => Span::new().try_years(count),
        _ => return None,
    };
    span.ok().map(Recurrence::Interval)
}

fn parse_crontab(schedule: &str) -> Result<Recurrence, ScheduleError> {
    let fields = rewrite_fields(schedule).ok_or_else(|| ScheduleError::AmbiguousWeekday(schedule.to_owned()))?;
    let expression = fields.join(" ");
    let failed = |source| ScheduleError::Crontab { schedule: schedule.to_owned(), source };
    let pattern = parse_pattern(&expression, true).map_err(failed)?;

    // For cron, a field that begins with a star is not restricted, even with a step.
    let restricts_both = matches!(&fields[..], [_, _, days, _, weekdays]
        if !days.starts_with(['*', '?']) && !weekdays.starts_with(['*', '?']));
    let either_day = if restricts_both { parse_pattern(&expression, false).ok() } else { None };
    Ok(Recurrence::Crontab { pattern, either_day })
}

fn parse_pattern(expression: &str, needs_both_days: bool) -> Result<Box<CronPattern>, CronError> {
    let parser = CronParser::builder().seconds(Seconds::Disallowed).year(Year::Disallowed);
    // Sloppy ranges are those like `5/10`.
    let cron = parser.dom_and_dow(needs_both_days).sloppy_ranges(true).build().parse(expression)?;
    Ok(Box::new(cron.pattern))
}

/// Returns the matching minutes of a day, in order. The library's own search has no useful bound.
fn list_clock_times(pattern: &CronPattern, day: Date) -> Vec<DateTime> {
    let month = day.month() as u32;
    let weekday = Weekday::from_days_from_sunday(day.weekday().to_sunday_zero_offset() as u32);
    let matches_day = pattern.month_match(month).unwrap_or(false)
        && pattern.day_match(day.year().into(), month, day.day() as u32, weekday).unwrap_or(false);
    if !matches_day {
        return Vec::new();
    }

    let minutes = Vec::from_iter((0..60).filter(|minute| pattern.minute_match(*minute).unwrap_or(false)));
    let mut clock_times = Vec::new();
    for hour in (0..24).filter(|hour| pattern.hour_match(*hour).unwrap_or(false)) {
        clock_times.extend(minutes.iter().map(|minute| day.at(hour as i8, *minute as i8, 0, 0)));
    }
    clock_times
}

#[cfg(test)]
mod tests {
    use super::*;

    const BERLIN: Option<&str> = Some("Europe/Berlin");

    fn second(utc: &str) -> i64 {
        format!("{utc}Z").parse::<Timestamp>().expect(utc).as_second()
    }

    #[test]
    fn finds_the_next_run() {
        for (schedule, zone, after, want) in [
            ("0 3 * * *", None, "2026-03-01T02:59:59", "2026-03-01T03:00"),
            ("0 3 * * *", None, "2026-03-01T03:00", "2026-03-02T03:00"),
            ("30 15 3 * * 1", None, "2026-03-01T03:10", "2026-03-02T03:15"),
            ("*/10 * * * * *", None, "2026-03-01T03:10", "2026-03-01T03:11"),
            ("0 0 3 * * ?", None, "2026-03-01T03:10", "2026-03-02T03:00"),
            ("0 0 3 ? * TUE#2", None, "2026-03-01T03:10", "2026-03-10T03:00"),
            ("0 0 3 ? * 3-6 *", None, "2026-03-01T03:10", "2026-03-03T03:00"),
            ("15 3 ? * 2#2 *", None, "2026-03-01T03:10", "2026-03-09T03:15"),
            ("15 3 2 * ? *", None, "2026-03-01T03:10", "2026-03-02T03:15"),
            ("@hourly", Some(""), "2026-03-01T03:10", "2026-03-01T04:00"),
            ("5/20 * * * *", None, "2026-03-01T03:10", "2026-03-01T03:25"),
            ("0 9 * * mon-fri", None, "2026-03-06T09:00", "2026-03-09T09:00"),
            ("0 9 * * Sunday", None, "2026-03-02T09:00", "2026-03-08T09:00"),
            ("0 9 * * 7", None, "2026-03-02T09:00", "2026-03-08T09:00"),
            ("0 9 1-7 * 1", None, "2026-03-02T09:00", "2026-04-06T09:00"),
            ("0 0 29 2 *", None, "2024-02-29T00:00", "2028-02-29T00:00"),
            ("[0, 30] 22-4 * * fri-mon", None, "2026-03-02T23:30", "2026-03-06T00:00"),
            ("*/60 */24 */40 */13 *", None, "2022-03-01T00:00", "2023-01-01T00:00"),
            ("0 0 L * *", None, "2026-02-01T00:00", "2026-02-28T00:00"),
            ("0 0 LW * *", None, "2026-02-01T00:00", "2026-02-27T00:00"),
            ("0 0 * * 5L", None, "2026-03-01T00:00", "2026-03-27T00:00"),
            ("0 0 * * MON#2", None, "2026-03-01T00:00", "2026-03-09T00:00"),
            ("0 0 30 2 mon", None, "2026-02-03T00:00", "2026-02-09T00:00"),
            ("0 3 * * *", Some("UTC+05:30"), "2026-03-01T00:00", "2026-03-01T21:30"),
            ("0 3 * * *", Some("-02:00"), "2026-03-01T00:00", "2026-03-01T05:00"),
            // Berlin skips from 02:00 to 03:00 on 29 March, and repeats that hour on 25 October.
            ("0 4 * * *", BERLIN, "2026-03-28T03:00", "2026-03-29T02:00"),
            ("30 2 * * *", BERLIN, "2026-03-28T01:30", "2026-03-30T00:30"),
            ("30 2 * * *", BERLIN, "2026-10-24T00:30", "2026-10-25T00:30"),
            ("30 2 * * *", BERLIN, "2026-10-25T01:10", "2026-10-26T01:30"),
            ("*/15 * * * *", BERLIN, "2026-03-29T00:45", "2026-03-29T01:00"),
            ("*/15 * * * *", BERLIN, "2026-10-25T00:45", "2026-10-25T02:00"),
            ("every 90 minute", None, "2026-03-01T03:10", "2026-03-01T04:40"),
            ("every 2 weeks", None, "2026-03-01T03:10", "2026-03-15T03:10"),
            ("every 1 month", None, "2026-01-31T03:10", "2026-02-28T03:10"),
            ("every 1 day", BERLIN, "2026-03-28T12:00", "2026-03-29T12:00"),
            ("every 1 day", BERLIN, "2026-10-24T12:00", "2026-10-25T13:00"),
        ] {
            let found = JobSchedule::parse(schedule, zone).expect(schedule).next_run_after(second(after));
            assert_eq!(found, Some(second(want)), "{schedule} after {after}");
        }
    }

    #[test]
    fn finds_the_last_run() {
        for (schedule, zone, until, want) in [
            ("0 3 * * *", None, "2026-03-02T03:00", Some("2026-03-02T03:00")),
            ("0 3 * * *", None, "2026-03-02T02:59:59", Some("2026-03-01T03:00")),
            ("30 2 * * *", BERLIN, "2026-10-25T01:10", Some("2026-10-25T00:30")),
            ("every 1 day", None, "2026-03-02T03:00", None),
        ] {
            let found = JobSchedule::parse(schedule, zone).expect(schedule).last_run_until(second(until));
            assert_eq!(found, want.map(second), "{schedule} until {until}");
        }
    }

    #[test]
    fn errors_say_what_is_wrong() {
        for (schedule, zone, want) in [
            ("", None, "no crontab expression"),
            ("61 * * * *", None, "no crontab expression"),
            ("*/0 * * * *", None, "no crontab expression"),
            ("0 0 3 * * * 2027", None, "5 fields"),
            ("0 0 3 ? * 2", None, "use names such as MON"),
            ("@reboot", None, "not supported"),
            ("0 0 30 2 *", None, "no run in four years"),
            ("every 0 day", None, "no interval"),
            ("every 5 second", None, "no interval"),
            ("every 99999 year", None, "no interval"),
            (&"1,".repeat(301), None, "the limit is 600"),
            ("0 3 * * *", Some("../Mars"), "unknown time zone"),
        ] {
            let error = JobSchedule::parse(schedule, zone).expect_err(schedule).to_string();
            assert!(error.contains(want), "{schedule}: {error}");
        }
    }

    #[test]
    fn times_beyond_the_calendar_have_no_run() {
        for schedule in ["* * * * *", "every 1 year"] {
            let schedule = JobSchedule::parse(schedule, BERLIN).expect(schedule);
            for time in [i64::MIN, i64::MAX, Timestamp::MAX.as_second()] {
                assert_eq!(schedule.next_run_after(time), None);
            }
        }
    }
}
