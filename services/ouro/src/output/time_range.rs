//! Formats times for requests and tables.

use model::clock::unix_seconds;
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

/// Formats Unix seconds as `5m ago` or `in 90d`.
pub fn format_relative(seconds: u64) -> String {
    let now = unix_seconds();
    let distance = now.abs_diff(seconds);
    let (unit, length) = [("d", 86_400), ("h", 3600), ("m", 60)]
        .into_iter()
        .find(|(_, length)| distance >= 2 * length)
        .unwrap_or(("s", 1));
    let count = (distance + length / 2) / length;
    if seconds > now { format!("in {count}{unit}") } else { format!("{count}{unit} ago") }
}
