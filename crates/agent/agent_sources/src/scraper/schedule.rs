//! When a target is scraped, and how long it may keep a thread.

use crate::scraper::config::{MAX_INTERVAL, MIN_INTERVAL};
use crate::scraper::target::ScrapeTarget;
use model::Labels;
use model::clock::unix_millis;
use std::time::{Duration, Instant};
use xxhash_rust::xxh3::xxh3_64;

/// A scrape that begins this late, or a hundredth of its interval, still gets the planned time.
const MIN_TOLERANCE_MILLIS: i64 = 5;
const TIME_SLICE: Duration = Duration::from_millis(2);

/// Times are in Unix milliseconds. Each target has its own offset in the interval, which a restart keeps.
pub(crate) struct ScrapeSchedule {
    interval: i64,
    offset: i64,
    pub next_time: i64,
}

impl ScrapeSchedule {
    /// The external labels set agents with the same targets apart.
    pub fn new(target: &ScrapeTarget, external_labels: &Labels, now: i64) -> ScrapeSchedule {
        let identity = [target.url.as_bytes(), target.labels.packed(), external_labels.packed()].concat();
        ScrapeSchedule::with_identity(&identity, target.settings.interval, now)
    }

    /// The identity decides the offset.
    pub fn with_identity(identity: &[u8], interval: Duration, now: i64) -> ScrapeSchedule {
        let interval = interval.clamp(MIN_INTERVAL, MAX_INTERVAL).as_millis() as u64;
        let hash = xxh3_64(identity);
        let mut schedule = ScrapeSchedule { interval: interval as i64, offset: (hash % interval) as i64, next_time: 0 };
        schedule.next_time = schedule.first_time_after(now);
        schedule
    }

    pub fn interval(&self) -> Duration {
        Duration::from_millis(self.interval as u64)
    }

    /// Waits for the next scrape, and returns the time of its samples.
    pub async fn wait(&mut self) -> i64 {
        tokio::time::sleep(self.plan(unix_millis())).await;
        self.begin_scrape(unix_millis())
    }

    /// Returns the wait for the next scrape. Skips scrapes that are long overdue, and follows a clock that was set.
    fn plan(&mut self, now: i64) -> Duration {
        if !(-self.interval / 2..2 * self.interval).contains(&(self.next_time - now)) {
            self.next_time = self.first_time_after(now);
        }
        Duration::from_millis((self.next_time - now).max(0) as u64)
    }

    /// Evenly spaced times compress best, so a small delay is ignored.
    fn begin_scrape(&mut self, now: i64) -> i64 {
        let is_on_time = (now - self.next_time).abs() <= MIN_TOLERANCE_MILLIS.max(self.interval / 100);
        let time = if is_on_time { self.next_time } else { now };
        self.next_time = self.first_time_after(time);
        time
    }

    fn first_time_after(&self, time: i64) -> i64 {
        time + self.interval - (time - self.offset).rem_euclid(self.interval)
    }
}

/// Lets other tasks run during long work.
pub(crate) struct ParsingSlice(Instant);

impl ParsingSlice {
    pub fn begin() -> ParsingSlice {
        ParsingSlice(Instant::now())
    }

    pub async fn yield_if_used(&mut self) {
        if self.0.elapsed() >= TIME_SLICE {
            tokio::task::yield_now().await;
            self.0 = Instant::now();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schedule(port: u16, now: i64) -> ScrapeSchedule {
        let target = ScrapeTarget::new("a", format!("http://a:{port}/"), Labels::empty(), None, Default::default());
        ScrapeSchedule::new(&target, &Labels::empty(), now)
    }

    #[test]
    fn targets_are_spread_over_the_interval_and_keep_their_offset() {
        let mut per_tenth = [0; 10];
        (0..1000).for_each(|port| per_tenth[(schedule(port, 0).next_time as usize - 1) / 6000] += 1);
        assert!(per_tenth.iter().all(|count| (60..140).contains(count)), "{per_tenth:?}");
        assert_eq!(schedule(1, 0).next_time % 60_000, schedule(1, 123_456_789).next_time % 60_000);
    }

    #[test]
    fn times_are_aligned_unless_a_scrape_is_late() {
        let mut schedule = ScrapeSchedule { interval: 1000, offset: 7, next_time: 1007 };
        assert_eq!([1015, 2006, 3300].map(|now| schedule.begin_scrape(now)), [1007, 2007, 3300]);
        // The scrape took its whole timeout.
        assert_eq!(schedule.plan(4301), Duration::ZERO);
        // The clock is set forward, then back.
        assert_eq!([90_000, 500].map(|now| schedule.plan(now).as_millis()), [7, 507]);
    }
}
