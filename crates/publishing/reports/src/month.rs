//! A month of the calendar, in UTC.

use counts::figures::DAY_MS;
use model::calendar::{days_from_civil, days_in_month};
use page_html::format::month_name;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::RangeInclusive;

/// The times of lines are nanoseconds, which end in 2262.
const YEARS: RangeInclusive<i64> = 2000..=2199;

/// Written as `2026-03`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct CalendarMonth {
    year: i64,
    /// From 1.
    number: i64,
}

impl CalendarMonth {
    pub fn parse(text: &str) -> Option<CalendarMonth> {
        let (year, number) = text.split_once('-')?;
        let month = CalendarMonth { year: year.parse().ok()?, number: number.parse().ok()? };
        let is_valid = YEARS.contains(&month.year) && (1..=12).contains(&month.number) && month.to_string() == text;
        is_valid.then_some(month)
    }

    pub fn previous(self) -> CalendarMonth {
        match self.number {
            1 => CalendarMonth { year: self.year - 1, number: 12 },
            number => CalendarMonth { number: number - 1, ..self },
        }
    }

    /// Counted from 1970.
    pub fn first_day(self) -> i64 {
        days_from_civil(self.year, self.number, 1)
    }

    pub fn last_day(self) -> i64 {
        self.first_day() + self.day_count() as i64 - 1
    }

    pub fn day_count(self) -> usize {
        days_in_month(self.year, self.number) as usize
    }

    pub fn start_ms(self) -> i64 {
        self.first_day() * DAY_MS
    }

    /// The start of the next month.
    pub fn end_ms(self) -> i64 {
        (self.last_day() + 1) * DAY_MS
    }

    /// `March`
    pub fn name(self) -> &'static str {
        month_name(self.number)
    }

    /// `March 2026`
    pub fn title(self) -> String {
        format!("{} {}", self.name(), self.year)
    }
}

impl fmt::Display for CalendarMonth {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}-{:02}", self.year, self.number)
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
