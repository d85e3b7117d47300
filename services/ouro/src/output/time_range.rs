//! Formats times for requests.

use std::time::Duration;

/// Times since the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct LookbackRange {
    pub start: Duration,
    pub end: Duration,
}

impl LookbackRange {
    /// Returns the parameters `start` and `end` of the query APIs.
    pub fn params(&self) -> Vec<(&'static str, String)> {
        vec![("start", format_seconds(self.start)), ("end", format_seconds(self.end))]
    }
}

/// Formats Unix seconds with milliseconds.
pub fn format_seconds(time: Duration) -> String {
    format!("{}.{:03}", time.as_secs(), time.subsec_millis())
}
