//! The pauses between the attempts of a retry loop, and the header `Retry-After`.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use reqwest::header::{DATE, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER};
use std::time::Duration;

const MAX_RETRY_AFTER: Duration = Duration::from_secs(24 * 60 * 60);
/// The three forms of RFC 9110, section 5.6.7, after the day of the week.
const DATE_FORMATS: [&str; 3] = ["%d %b %Y %H:%M:%S GMT", "%d-%b-%y %H:%M:%S GMT", "%b %d %H:%M:%S %Y"];

/// Pauses that double up to a maximum. Without jitter they are deterministic, as the simulation needs them.
pub struct RetryBackoff {
    first: Duration,
    max: Duration,
    has_jitter: bool,
    failures: u32,
}

impl RetryBackoff {
    pub const fn new(first: Duration, max: Duration) -> RetryBackoff {
        RetryBackoff { first, max, has_jitter: false, failures: 0 }
    }

    /// Shortens each pause at random by up to half, which spreads the retries of clients that failed together.
    pub const fn with_jitter(self) -> RetryBackoff {
        RetryBackoff { has_jitter: true, ..self }
    }

    /// Counts a failure, and returns the pause after it.
    pub fn next_pause(&mut self) -> Duration {
        self.failures = self.failures.saturating_add(1);
        self.pause_after(self.failures)
    }

    /// The pause after this many failures in a row, for callers that keep the count themselves.
    pub fn pause_after(&self, failures: u32) -> Duration {
        let pause = self.first.saturating_mul(2_u32.saturating_pow(failures.saturating_sub(1))).min(self.max);
        if self.has_jitter { pause.mul_f64(rand::random_range(0.5..1.0)) } else { pause }
    }

    pub fn failures(&self) -> u32 {
        self.failures
    }

    pub fn reset(&mut self) {
        self.failures = 0;
    }
}

/// Reads the pause that a response asks for, up to a day. A date counts from its `Date`, since the clocks can differ.
pub fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let header = |name: HeaderName| Some(headers.get(name)?.to_str().ok()?.trim());
    let text = header(RETRY_AFTER)?;
    let seconds = text.parse::<f64>().ok().filter(|seconds| !seconds.is_nan()).or_else(|| {
        let now = header(DATE).and_then(parse_date).unwrap_or_else(Timestamp::now);
        Some(parse_date(text)?.duration_since(now).as_secs_f64())
    })?;
    Some(Duration::from_secs_f64(seconds.clamp(0.0, MAX_RETRY_AFTER.as_secs_f64())))
}

/// Rounds up to whole seconds, and to at least 1: senders take 0 as "retry immediately".
pub fn retry_after_header(wait: Duration) -> HeaderValue {
    HeaderValue::from(wait.as_secs_f64().ceil().max(1.0) as u64)
}

fn parse_date(text: &str) -> Option<Timestamp> {
    let (_, date) = text.split_once(' ')?;
    match DATE_FORMATS.iter().find_map(|format| DateTime::strptime(format, date).ok()) {
        Some(time) => Offset::UTC.to_timestamp(time).ok(),
        None => jiff::fmt::rfc2822::parse(text).ok().map(|time| time.timestamp()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_maximum_and_differ_only_with_jitter() {
        let new = || RetryBackoff::new(Duration::from_secs(1), Duration::from_secs(30));
        let mut exact = new();
        let mut random = new().with_jitter();
        for pause in [1, 2, 4, 8, 16, 30, 30].map(Duration::from_secs) {
            assert_eq!(exact.next_pause(), pause);
            assert!((pause / 2..=pause).contains(&random.next_pause()));
        }
        assert_ne!(random.next_pause(), random.next_pause());
        assert_eq!(exact.pause_after(u32::MAX).as_secs(), 30);
        exact.reset();
        assert_eq!(exact.next_pause().as_secs(), 1);
    }
}
