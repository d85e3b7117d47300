//! Finds out how many lines a server can return at once.

use crate::http::REQUEST_TIMEOUT;
use std::time::Duration;

/// Two lines show how to divide those of one time.
const MIN_LINES: usize = 2;
const TARGET_DURATION: Duration = Duration::from_secs(5);
const OURO_TARGET_BYTES: usize = 16 << 20;
/// By default, Loki's components exchange messages of up to 4 MiB.
const LOKI_TARGET_BYTES: usize = 2560 << 10;
const MIN_TARGET_BYTES: usize = 256 << 10;
/// The size of lines is unknown at first.
const LOKI_FIRST_LINES: usize = 100;
/// Loki does not refuse a page that is too large. It says nothing, and closes the connection after a minute.
const LOKI_MIN_TIMEOUT: Duration = Duration::from_secs(10);

pub struct PageSize {
    lines: usize,
    max_lines: usize,
    target_bytes: usize,
    /// Falls with each failure, and rises to twice the lines of a page.
    safe_lines: usize,
    has_failed: bool,
    min_timeout: Duration,
    timeout: Duration,
}

impl PageSize {
    pub fn for_ouro(max_lines: usize) -> PageSize {
        PageSize::new(max_lines, OURO_TARGET_BYTES, REQUEST_TIMEOUT)
    }

    pub fn for_loki(max_lines: usize) -> PageSize {
        let lines = LOKI_FIRST_LINES.min(max_lines);
        PageSize { lines, ..PageSize::new(max_lines, LOKI_TARGET_BYTES, LOKI_MIN_TIMEOUT) }
    }

    fn new(lines: usize, target_bytes: usize, timeout: Duration) -> PageSize {
        PageSize {
            lines,
            max_lines: lines,
            target_bytes,
            safe_lines: lines,
            has_failed: false,
            min_timeout: timeout,
            timeout,
        }
    }

    pub fn lines(&self) -> usize {
        self.lines.min(self.safe_lines).max(MIN_LINES).min(self.max_lines)
    }

    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Learns from a page. Returns how much of the wanted lines or time it has used; 1.0 is all.
    pub fn adapt(&mut self, lines: usize, bytes: usize, took: Duration) -> f64 {
        if let Some(line_bytes) = bytes.checked_div(lines) {
            self.lines = self.target_bytes / line_bytes.max(1);
        }
        self.safe_lines = self.safe_lines.max(2 * lines);
        self.has_failed = false;
        self.timeout = (took * 8).max(self.timeout * 3 / 4).clamp(self.min_timeout, REQUEST_TIMEOUT);

        (lines as f64 / self.lines() as f64).max(took.div_duration_f64(TARGET_DURATION))
    }

    /// Learns from a failed request with this limit. Returns whether the next limit is lower.
    pub fn shrink(&mut self, limit: usize, took: Duration) -> bool {
        let was_slow = took >= self.min_timeout;
        if was_slow {
            self.target_bytes = (self.target_bytes * 3 / 4).max(MIN_TARGET_BYTES);
        }
        if was_slow && limit <= MIN_LINES {
            // So the server is slow, whatever the size.
            self.timeout = (self.timeout * 2).min(REQUEST_TIMEOUT);
        }

        // A single quick failure may have another cause, and costs little.
        let divisor = if was_slow || self.has_failed { 8 } else { 2 };
        self.safe_lines = (limit / divisor).max(MIN_LINES);
        self.has_failed = true;
        self.lines() < limit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the pages that a million lines need, and the time spent waiting for those that were too large.
    fn read_million(first_line_bytes: usize, line_bytes: usize, max_bytes: usize) -> (usize, u64) {
        let mut size = PageSize::for_loki(5000);
        size.adapt(size.lines(), size.lines() * first_line_bytes, Duration::ZERO);
        let mut lines = 0;
        let mut pages = 0;
        let mut waited = 0;
        while lines < 1_000_000 {
            let limit = size.lines();
            if limit * line_bytes > max_bytes {
                waited += size.timeout().as_secs();
                assert!(size.shrink(limit, size.timeout()));
            } else {
                size.adapt(limit, limit * line_bytes, Duration::ZERO);
                lines += limit;
                pages += 1;
            }
        }
        (pages, waited)
    }

    #[test]
    fn a_slow_server_gets_more_time() {
        let needed = Duration::from_secs(35);
        let mut size = PageSize::for_loki(5000);
        for _ in 0..4 {
            size.shrink(size.lines(), size.timeout());
        }
        for _ in 0..12 {
            assert!(size.timeout() > needed);
            size.adapt(size.lines(), size.lines() * 100, needed);
        }
        assert_eq!(size.lines(), 5000);
    }

    #[test]
    fn pages_stay_large_and_rarely_fail() {
        for (first_line_bytes, line_bytes, max_bytes, max_pages, max_wait) in [
            (100, 100, 4 << 20, 200, 0),
            (1200, 1200, 4 << 20, 500, 0),
            (100, 1200, 4 << 20, 650, 10),
            (100, 256 << 10, 4 << 20, 250_000, 30),
            (1200, 1200, 1 << 20, 1500, 50),
        ] {
            let (pages, waited) = read_million(first_line_bytes, line_bytes, max_bytes);
            assert!(pages <= max_pages && waited <= max_wait, "{line_bytes} in {max_bytes}: {pages}, {waited}");
        }
    }
}
