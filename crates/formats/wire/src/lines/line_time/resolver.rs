//! Converts a time as written to an instant. What the text leaves open comes from the configured zone, the current time
//! and the lines before.

use super::SeenTime;
use crate::lines::notices::{LineNotices, NoticeKind};
use crate::lines::timestamps::{SECOND_NANOS, WrittenDate, WrittenTime, WrittenZone, abbreviation_offset};
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{SignedDuration, Timestamp};

/// How far lines may be out of order, or clocks apart. A larger step back begins the second pass of an hour.
const MAX_DISORDER_NANOS: i64 = 60 * SECOND_NANOS;
/// The hours from a time at which a zone is asked for its abbreviation: on both sides of a change of the clocks, and in
/// the other season.
const ABBREVIATION_PROBE_HOURS: [i64; 4] = [-24, 24, -182 * 24, 182 * 24];

/// Completes the times of one input.
#[derive(Debug, Clone)]
pub(super) struct TimeResolver {
    /// The time zone of times without one.
    pub zone: TimeZone,
    /// The last result, in Unix nanoseconds.
    previous: Option<i64>,
    /// Whether the day came first in the last date that showed its order.
    is_day_first: Option<bool>,
    first_pass: Option<AssumedFirstPass>,
}

/// Lines in a repeated hour that were taken to be of its first pass. A step back in time confirms that.
#[derive(Debug, Clone, Default)]
struct AssumedFirstPass {
    notices: LineNotices,
    /// The last of these lines, if it were of the second pass. After it, no confirmation can come.
    deadline: i64,
}

impl TimeResolver {
    pub fn new(zone: TimeZone) -> TimeResolver {
        TimeResolver { zone, previous: None, is_day_first: None, first_pass: None }
    }

    /// Returns Unix nanoseconds. Adds a notice if there is no result, or if it is a guess.
    pub fn resolve(&mut self, seen: &SeenTime<'_>, line: u64, now: i64, notices: &mut LineNotices) -> Option<i64> {
        let time = match &seen.written {
            Some(WrittenTime::Unix { time, .. }) => Ok(*time),
            Some(WrittenTime::Civil { date, clock, zone }) => {
                let datetime = self.complete_date(*date, clock.time, zone.as_ref(), now);
                datetime
                    .and_then(|datetime| self.resolve_civil(datetime, zone.as_ref(), (line, &seen.text), now, notices))
            }
            None => Err(NoticeKind::UnreadableTime),
        };
        let time = time.inspect_err(|kind| notices.add(*kind, line, &seen.text)).ok()?;
        if self.first_pass.as_ref().is_some_and(|first_pass| time > first_pass.deadline) {
            self.finish(notices);
        }
        self.previous = Some(time);
        Some(time)
    }

    /// Reports the lines of a repeated hour whose pass has not been confirmed.
    pub fn finish(&mut self, notices: &mut LineNotices) {
        if let Some(mut first_pass) = self.first_pass.take() {
            notices.append(&mut first_pass.notices);
        }
    }

    fn complete_date(
        &mut self,
        date: WrittenDate,
        time: Time,
        zone: Option<&WrittenZone>,
        now: i64,
    ) -> Result<DateTime, NoticeKind> {
        let datetime = match date {
            WrittenDate::Full { year, month, day } => make_datetime(year, month, day, time),
            WrittenDate::Unordered { first, second, year } => match self.is_day_first(first, second)? {
                true => make_datetime(year, second, first, time),
                false => make_datetime(year, first, second, time),
            },
            WrittenDate::NoYear { month, day } => self.in_latest_year(month, day, time, now),
            WrittenDate::Missing => self.on_latest_day(time, zone, now),
        };
        datetime.ok_or(NoticeKind::UnreadableTime)
    }

    fn is_day_first(&mut self, first: i16, second: i16) -> Result<bool, NoticeKind> {
        if (first > 12) != (second > 12) {
            self.is_day_first = Some(first > 12);
        }
        let order_matters = first != second && first <= 12;
        self.is_day_first.or((!order_matters).then_some(true)).ok_or(NoticeKind::AmbiguousDate)
    }

    /// Chooses the latest year in which the date is at most a day ahead. For 29 February that can be years ago.
    fn in_latest_year(&self, month: i16, day: i16, time: Time, now: i64) -> Option<DateTime> {
        let latest = self.local_time(now)?.tomorrow().ok()?;
        let years = (latest.year() - 8..=latest.year()).rev();
        years.filter_map(|year| make_datetime(year, month, day, time)).find(|datetime| *datetime <= latest)
    }

    /// Chooses the latest day on which the time is not in the future.
    fn on_latest_day(&self, time: Time, zone: Option<&WrittenZone>, now: i64) -> Option<DateTime> {
        let tomorrow = self.local_time(now)?.date().tomorrow().ok()?;
        let days = std::iter::successors(Some(tomorrow), |day| day.yesterday().ok()).take(4);
        days.map(|day| day.to_datetime(time)).find(|datetime| {
            let offset = match self.written_offset(*datetime, zone).unwrap_or_else(|| offset_in(&self.zone, *datetime))
            {
                AmbiguousOffset::Unambiguous { offset } => offset,
                AmbiguousOffset::Gap { before, .. } | AmbiguousOffset::Fold { before, .. } => before,
            };
            to_unix_nanos(*datetime, offset).is_ok_and(|time| time <= now.saturating_add(MAX_DISORDER_NANOS))
        })
    }

    fn local_time(&self, now: i64) -> Option<DateTime> {
        Some(self.zone.to_datetime(Timestamp::from_nanosecond(now.into()).ok()?))
    }

    fn resolve_civil(
        &mut self,
        datetime: DateTime,
        zone: Option<&WrittenZone>,
        (line, text): (u64, &str),
        now: i64,
        notices: &mut LineNotices,
    ) -> Result<i64, NoticeKind> {
        let written = self.written_offset(datetime, zone);
        if zone.is_some() && written.is_none() {
            notices.add(NoticeKind::UnknownZone, line, text);
        }
        match written.unwrap_or_else(|| offset_in(&self.zone, datetime)) {
            AmbiguousOffset::Unambiguous { offset } => to_unix_nanos(datetime, offset),
            AmbiguousOffset::Gap { before, .. } => {
                notices.add(NoticeKind::SkippedHour, line, text);
                to_unix_nanos(datetime, before)
            }
            AmbiguousOffset::Fold { before, after } => {
                let first = to_unix_nanos(datetime, before)?;
                let second = to_unix_nanos(datetime, after)?;
                match self.choose_pass(first, second, now) {
                    RepeatedHourPass::First => return Ok(first),
                    RepeatedHourPass::AssumedFirst => {
                        let first_pass = self.first_pass.get_or_insert_default();
                        first_pass.notices.add(NoticeKind::RepeatedHour, line, text);
                        first_pass.deadline = second;
                        return Ok(first);
                    }
                    RepeatedHourPass::Second => self.first_pass = None,
                    RepeatedHourPass::OutOfOrder => notices.add(NoticeKind::RepeatedHour, line, text),
                }
                Ok(second)
            }
        }
    }

    /// Chooses between the two instants of a local time in a repeated hour.
    fn choose_pass(&self, first: i64, second: i64, now: i64) -> RepeatedHourPass {
        let is_in_order =
            |time: i64| self.previous.is_none_or(|previous| time >= previous.saturating_sub(MAX_DISORDER_NANOS));
        let is_arriving = self.previous.is_none() && second.abs_diff(now) <= MAX_DISORDER_NANOS.unsigned_abs();
        if second > now.saturating_add(MAX_DISORDER_NANOS) {
            RepeatedHourPass::First
        } else if is_in_order(first) && !is_arriving {
            RepeatedHourPass::AssumedFirst
        } else if is_in_order(second) {
            RepeatedHourPass::Second
        } else {
            RepeatedHourPass::OutOfOrder
        }
    }

    /// Returns the offset of a written zone, or `None` if there is none or it is not known.
    fn written_offset(&self, datetime: DateTime, zone: Option<&WrittenZone>) -> Option<AmbiguousOffset> {
        let name = match zone? {
            WrittenZone::Offset(offset) => return Some(AmbiguousOffset::Unambiguous { offset: *offset }),
            WrittenZone::Name(name) => name,
        };
        match self.local_abbreviation_offset(name, datetime).or_else(|| abbreviation_offset(name)) {
            Some(offset) => Some(AmbiguousOffset::Unambiguous { offset }),
            None => TimeZone::get(name).ok().map(|zone| offset_in(&zone, datetime)),
        }
    }

    /// Returns the offset for which the configured zone uses an abbreviation in the year around `datetime`.
    fn local_abbreviation_offset(&self, name: &str, datetime: DateTime) -> Option<Offset> {
        let near = Offset::UTC.to_timestamp(datetime).ok()?;
        ABBREVIATION_PROBE_HOURS.iter().find_map(|hours| {
            let info = self.zone.to_offset_info(near.checked_add(SignedDuration::from_hours(*hours)).ok()?);
            (info.abbreviation() == name).then(|| info.offset())
        })
    }
}

/// Which of the two passes through a repeated hour a line belongs to.
enum RepeatedHourPass {
    /// The second pass is still in the future.
    First,
    /// Both passes fit the lines so far.
    AssumedFirst,
    /// The time has stepped back, or the line arrives in the second pass.
    Second,
    /// Neither pass fits the line before.
    OutOfOrder,
}

fn make_datetime(year: i16, month: i16, day: i16, time: Time) -> Option<DateTime> {
    Some(Date::new(year, month.try_into().ok()?, day.try_into().ok()?).ok()?.to_datetime(time))
}

fn offset_in(zone: &TimeZone, datetime: DateTime) -> AmbiguousOffset {
    zone.to_ambiguous_timestamp(datetime).offset()
}

fn to_unix_nanos(datetime: DateTime, offset: Offset) -> Result<i64, NoticeKind> {
    let timestamp = offset.to_timestamp(datetime).map_err(|_| NoticeKind::UnreadableTime)?;
    timestamp.as_nanosecond().try_into().map_err(|_| NoticeKind::UnreadableTime)
}
