//! A month of the calendar, in UTC.

use counts::figures::DAY_MS;
use jiff::ToSpan;
use jiff::civil::{Date, date};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::RangeInclusive;

/// The times of lines are nanoseconds, which end in 2262.
const YEARS: RangeInclusive<i16> = 2000..=2199;

/// Written as `2026-03`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct CalendarMonth {
    first: Date,
}

impl CalendarMonth {
    pub fn parse(text: &str) -> Option<CalendarMonth> {
        let month = CalendarMonth { first: format!("{text}-01").parse().ok()? };
        (YEARS.contains(&month.first.year()) && month.to_string() == text).then_some(month)
    }

    pub fn previous(self) -> CalendarMonth {
        CalendarMonth { first: self.first.saturating_sub(1.month()) }
    }

    /// Counted from 1970.
    pub fn first_day(self) -> i64 {
        self.first.duration_since(date(1970, 1, 1)).as_hours() / 24
    }

    pub fn last_day(self) -> i64 {
        self.first_day() + self.day_count() as i64 - 1
    }

    pub fn day_count(self) -> usize {
        self.first.days_in_month() as usize
    }

    pub fn start_ms(self) -> i64 {
        self.first_day() * DAY_MS
    }

    /// The start of the next month.
    pub fn end_ms(self) -> i64 {
        (self.last_day() + 1) * DAY_MS
    }

    /// `March`
    pub fn name(self) -> String {
        self.first.strftime("%B").to_string()
    }

    /// `March 2026`
    pub fn title(self) -> String {
        self.first.strftime("%B %Y").to_string()
    }
}

impl fmt::Display for CalendarMonth {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}", self.first.strftime("%Y-%m"))
    }
}

impl TryFrom<String> for CalendarMonth {
    type Error = String;

    fn try_from(text: String) -> Result<CalendarMonth, String> {
        CalendarMonth::parse(&text).ok_or_else(|| {
            format!("a month is written as 2026-03, with a year from {} to {}", YEARS.start(), YEARS.end())
        })
    }
}

impl From<CalendarMonth> for String {
    fn from(month: CalendarMonth) -> String {
        month.to_string()
    }
}
