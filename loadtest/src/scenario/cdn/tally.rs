//! The generator's own count of its lines. It uses no code of the server.

use crate::pypi::PypiLine;
use sample_data::pypi::formats::LineFormat;
use serde::Serialize;
use std::collections::BTreeMap;

/// Lines are counted in windows of this length, which is also the interval of the exact rules.
pub const WINDOW_SECONDS: i64 = 300;
pub const COUNTED_COUNTRY: &str = "DE";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LineClass {
    Downloads,
    Listings,
    Requests,
    Errors,
    PackageDownloads,
    CountryDownloads,
    NotFound,
}

#[derive(Debug, Clone, Copy, Default, Serialize)]
pub struct SentLines {
    pub acknowledged: u64,
    /// Their requests are under way, or have failed. Even a refused request may have been stored in part.
    pub maybe: u64,
}

/// Numbers of lines by the end of their window and their class.
#[derive(Debug, Default)]
pub struct WindowCounts(BTreeMap<(i64, LineClass), u64>);

#[derive(Debug, Default)]
pub struct LineTally {
    pub sent: WindowCounts,
    pub acknowledged: WindowCounts,
}

/// A window excludes its start. The server places a line within its second, and thus after that start.
pub fn window_end(unix_seconds: i64) -> i64 {
    (unix_seconds / WINDOW_SECONDS + 1) * WINDOW_SECONDS
}

impl LineClass {
    pub fn of_format(format: LineFormat) -> LineClass {
        match format {
            LineFormat::Downloads => Self::Downloads,
            LineFormat::Simple => Self::Listings,
            LineFormat::Requests => Self::Requests,
            LineFormat::Errors => Self::Errors,
        }
    }
}

impl WindowCounts {
    pub fn count_line(&mut self, unix_seconds: i64, line: &PypiLine<'_>) {
        let mut count = |class| *self.0.entry((window_end(unix_seconds), class)).or_default() += 1;
        count(LineClass::of_format(line.format));
        if line.is_counted {
            count(LineClass::PackageDownloads);
        }
        if line.format == LineFormat::Downloads && line.text.split('|').nth(2) == Some(COUNTED_COUNTRY) {
            count(LineClass::CountryDownloads);
        }
        if line.is_not_found {
            count(LineClass::NotFound);
        }
    }

    pub fn include(&mut self, other: &WindowCounts) {
        for (key, lines) in &other.0 {
            *self.0.entry(*key).or_default() += lines;
        }
    }

    pub fn lines(&self, end: i64, class: LineClass) -> u64 {
        self.0.get(&(end, class)).copied().unwrap_or(0)
    }

    pub fn all_lines(&self, end: i64) -> u64 {
        LineFormat::ALL.into_iter().map(|format| self.lines(end, LineClass::of_format(format))).sum()
    }
}

impl LineTally {
    pub fn sent_lines(&self, end: i64, class: LineClass) -> SentLines {
        let acknowledged = self.acknowledged.lines(end, class);
        SentLines { acknowledged, maybe: self.sent.lines(end, class) - acknowledged }
    }

    /// The ends of all windows with lines, in order.
    pub fn windows(&self) -> Vec<i64> {
        let mut ends: Vec<i64> = self.sent.0.keys().map(|(end, _)| *end).collect();
        ends.dedup();
        ends
    }
}
