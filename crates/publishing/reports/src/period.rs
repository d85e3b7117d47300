//! A month, a quarter or a year of the calendar, in UTC.

use counts::figures::DAY_MS;
use jiff::ToSpan;
use jiff::civil::{Date, date};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::RangeInclusive;

/// The times of lines are nanoseconds, which end in 2262.
const YEARS: RangeInclusive<i16> = 2000..=2199;

const QUARTER_MONTHS: i8 = 3;
const YEAR_MONTHS: i8 = 12;

/// Written as `2026-03`, `2026-Q1` or `2026`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ReportPeriod {
    first: Date,
    months: i8,
}

impl ReportPeriod {
    pub fn parse(text: &str) -> Option<ReportPeriod> {
        let (year, part) = text.split_once('-').unwrap_or((text, ""));
        let (first_month, months) = match part.strip_prefix('Q') {
            Some(quarter) => (
                quarter.parse::<i8>().ok()?.checked_sub(1)?.checked_mul(QUARTER_MONTHS)?.checked_add(1)?,
                QUARTER_MONTHS,
            ),
            None if part.is_empty() => (1, YEAR_MONTHS),
            None => (part.parse().ok()?, 1),
        };
        let period = ReportPeriod { first: Date::new(year.parse().ok()?, first_month, 1).ok()?, months };
        (YEARS.contains(&period.first.year()) && period.to_string() == text).then_some(period)
    }

    pub fn previous(self) -> ReportPeriod {
        ReportPeriod { first: self.first.saturating_sub(self.months.months()), ..self }
    }

    pub fn is_month(self) -> bool {
        self.months == 1
    }

    /// `month`, `quarter` or `year`
    pub fn unit(self) -> &'static str {
        match self.months {
            QUARTER_MONTHS => "quarter",
            YEAR_MONTHS => "year",
            _ => "month",
        }
    }

    fn quarter(self) -> i8 {
        (self.first.month() - 1) / QUARTER_MONTHS + 1
    }

    /// Counted from 1970.
    pub fn first_day(self) -> i64 {
        self.first.duration_since(date(1970, 1, 1)).as_hours() / 24
    }

    pub fn last_day(self) -> i64 {
        self.first_day() + self.day_count() as i64 - 1
    }

    pub fn day_count(self) -> usize {
        (self.first.saturating_add(self.months.months()).duration_since(self.first).as_hours() / 24) as usize
    }

    pub fn start_ms(self) -> i64 {
        self.first_day() * DAY_MS
    }

    /// The start of the next period.
    pub fn end_ms(self) -> i64 {
        (self.last_day() + 1) * DAY_MS
    }

    /// `March`, `Q1` or `2026`
    pub fn name(self) -> String {
        match self.months {
            QUARTER_MONTHS => format!("Q{}", self.quarter()),
            YEAR_MONTHS => self.to_string(),
            _ => self.first.strftime("%B").to_string(),
        }
    }

    /// `March 2026`, `Q1 2026` or `2026`
    pub fn title(self) -> String {
        if self.months == YEAR_MONTHS { self.name() } else { format!("{} {}", self.name(), self.first.year()) }
    }
}

impl fmt::Display for ReportPeriod {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.months {
            QUARTER_MONTHS => write!(out, "{}-Q{}", self.first.year(), self.quarter()),
            YEAR_MONTHS => write!(out, "{}", self.first.year()),
            _ => write!(out, "{}", self.first.strftime("%Y-%m")),
        }
    }
}

impl TryFrom<String> for ReportPeriod {
    type Error = String;

    fn try_from(text: String) -> Result<ReportPeriod, String> {
        ReportPeriod::parse(&text).ok_or_else(|| {
            format!(
                "a month is written as 2026-03, a quarter as 2026-Q1 and a year as 2026, with a year from {} to {}",
                YEARS.start(),
                YEARS.end()
            )
        })
    }
}

impl From<ReportPeriod> for String {
    fn from(month: ReportPeriod) -> String {
        month.to_string()
    }
}
