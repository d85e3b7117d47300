//! Decides when a read from another querier is late.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// Scheduling alone can delay a healthy querier this long.
const MIN_HEDGE_DELAY: Duration = Duration::from_millis(50);
/// The rate that a single connection to an object store reaches.
const BYTES_PER_MICROSECOND: u64 = 50;

/// A moving average of this querier's reads from the object store. Another querier should not take much longer.
#[derive(Default)]
pub struct StoreLatency {
    /// Zero before the first read.
    average_micros: AtomicU64,
}

impl StoreLatency {
    /// Of concurrent calls, one may be lost.
    pub fn record(&self, elapsed: Duration) {
        let micros = elapsed.as_micros() as u64;
        let before = self.average_micros.load(Relaxed);
        self.average_micros.store(if before == 0 { micros } else { (7 * before + micros) / 8 }, Relaxed);
    }

    pub fn hedge_delay(&self, bytes: u64) -> Duration {
        let usual = Duration::from_micros(self.average_micros.load(Relaxed));
        MIN_HEDGE_DELAY.max(2 * usual) + Duration::from_micros(bytes / BYTES_PER_MICROSECOND)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_follows_the_store_and_the_size() {
        let latency = StoreLatency::default();
        assert_eq!([0, 5_000_000].map(|bytes| latency.hedge_delay(bytes).as_millis()), [50, 150]);

        latency.record(Duration::from_millis(200));
        assert_eq!(latency.hedge_delay(0).as_millis(), 400);

        (0..50).for_each(|_| latency.record(Duration::from_millis(5)));
        assert_eq!(latency.hedge_delay(0), MIN_HEDGE_DELAY);
    }
}
