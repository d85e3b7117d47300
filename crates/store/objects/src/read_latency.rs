//! Tracks the latency of reads, to decide when a hedged request is worth it.

use model::lock;
use std::sync::Mutex;
use std::time::Duration;

/// The number of recent reads that are kept.
const SAMPLE_COUNT: usize = 256;
/// The number of reads before there is a delay for hedged requests.
const MIN_SAMPLES: usize = 32;
/// The delay is updated after this many reads.
const UPDATE_INTERVAL: usize = 16;
/// The minimum delay, because connections are often slow for a moment.
const MIN_HEDGE_DELAY: Duration = Duration::from_millis(50);

#[derive(Default)]
pub struct ReadLatency(Mutex<LatencySamples>);

#[derive(Default)]
struct LatencySamples {
    times: Vec<Duration>,
    /// The position of the next read in `times`, once it is full.
    next: usize,
    hedge_delay: Option<Duration>,
}

impl ReadLatency {
    /// Records the duration of a read.
    pub fn record(&self, took: Duration) {
        let mut recent = lock(&self.0);
        let at = recent.next % SAMPLE_COUNT;
        match recent.times.get_mut(at) {
            Some(place) => *place = took,
            None => recent.times.push(took),
        }
        recent.next += 1;
        if recent.times.len() >= MIN_SAMPLES && recent.next.is_multiple_of(UPDATE_INTERVAL) {
            let mut times = recent.times.clone();
            let slow = times.len() * 19 / 20;
            recent.hedge_delay = Some((2 * *times.select_nth_unstable(slow).1).max(MIN_HEDGE_DELAY));
        }
    }

    /// The delay before a hedged request: twice the 95th percentile. None while there are too few reads.
    pub fn hedge_delay(&self) -> Option<Duration> {
        lock(&self.0).hedge_delay
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(times: impl IntoIterator<Item = u64>, want: Option<u64>) {
        let pace = ReadLatency::default();
        times.into_iter().for_each(|millis| pace.record(Duration::from_millis(millis)));
        assert_eq!(pace.hedge_delay(), want.map(Duration::from_millis));
    }

    #[test]
    fn the_hedge_delay_follows_recent_slow_reads() {
        check([100; 31], None);
        check([100; 32], Some(200));
        check([3; 100], Some(50));
        // A few hanging reads do not raise the delay, and old reads are forgotten.
        check((0..256).map(|n| if n % 32 == 0 { 30_000 } else { 60 }), Some(120));
        check((0..1000).map(|n| if n < 700 { 900 } else { 40 }), Some(80));
    }
}
