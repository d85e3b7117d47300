//! Counters of a run.

use model::lock;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// The counters of a run, updated while it runs.
#[derive(Default)]
pub struct LoadCounters {
    pub rows: AtomicU64,
    /// Bytes before compression.
    pub raw_bytes: AtomicU64,
    pub wire_bytes: AtomicU64,
    pub pushes: AtomicU64,
    /// Lanes that are retrying a push.
    pub retrying_lanes: AtomicU64,
    /// The latency of successful pushes, without failed attempts before them.
    pub latency: LatencyHistogram,
    errors: Mutex<BTreeMap<String, ErrorCount>>,
}

/// Failed attempts of one kind.
#[derive(Debug, Clone, PartialEq, serde::Serialize)]
pub struct ErrorCount {
    pub count: u64,
    /// The text of the first error.
    pub first: String,
}

impl LoadCounters {
    pub fn count_push(&self, rows: u32, raw: usize, wire: usize, took: Duration) {
        self.rows.fetch_add(rows.into(), Relaxed);
        self.raw_bytes.fetch_add(raw as u64, Relaxed);
        self.wire_bytes.fetch_add(wire as u64, Relaxed);
        self.pushes.fetch_add(1, Relaxed);
        self.latency.record(took);
    }

    pub fn count_error(&self, kind: &str, text: &str) {
        let mut errors = lock(&self.errors);
        match errors.get_mut(kind) {
            Some(known) => known.count += 1,
            None => {
                let first = text.trim().chars().take(300).collect();
                errors.insert(kind.to_owned(), ErrorCount { count: 1, first });
            }
        }
    }

    pub fn errors(&self) -> BTreeMap<String, ErrorCount> {
        lock(&self.errors).clone()
    }
}

/// Buckets for each power of two.
const BUCKETS_PER_POWER: usize = 32;
const BUCKET_COUNT: usize = 40 * BUCKETS_PER_POWER;

/// A histogram of durations with an error of at most 3 %, for durations from 1 µs.
pub struct LatencyHistogram {
    buckets: Vec<AtomicU64>,
    max: AtomicU64,
}

impl Default for LatencyHistogram {
    fn default() -> LatencyHistogram {
        LatencyHistogram { buckets: (0..BUCKET_COUNT).map(|_| AtomicU64::new(0)).collect(), max: AtomicU64::new(0) }
    }
}

impl LatencyHistogram {
    pub fn record(&self, took: Duration) {
        let micros = took.as_micros() as u64;
        self.buckets[bucket_index(micros)].fetch_add(1, Relaxed);
        self.max.fetch_max(micros, Relaxed);
    }

    pub fn max(&self) -> Duration {
        Duration::from_micros(self.max.load(Relaxed))
    }

    /// Returns the duration that this fraction of all values does not exceed. Zero if there are no values.
    pub fn quantile(&self, share: f64) -> Duration {
        let counts: Vec<u64> = self.buckets.iter().map(|bucket| bucket.load(Relaxed)).collect();
        let wanted = (counts.iter().sum::<u64>() as f64 * share).ceil() as u64;
        let mut sum = 0;
        for (at, count) in counts.iter().enumerate() {
            sum += count;
            if sum >= wanted && sum > 0 {
                return Duration::from_micros(bucket_max(at)).min(self.max());
            }
        }
        self.max()
    }
}

fn bucket_index(micros: u64) -> usize {
    let power = (63 - micros.max(1).leading_zeros() as usize).saturating_sub(4);
    let index = if power == 0 { micros as usize } else { power * BUCKETS_PER_POWER / 2 + (micros >> power) as usize };
    index.min(BUCKET_COUNT - 1)
}

/// The largest value in a bucket.
fn bucket_max(index: usize) -> u64 {
    if index < BUCKETS_PER_POWER {
        return index as u64;
    }
    let power = index / (BUCKETS_PER_POWER / 2) - 1;
    let part = index - power * BUCKETS_PER_POWER / 2;
    ((part as u64 + 1) << power) - 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_cover_all_durations() {
        let mut last = 0;
        for micros in (0..5000).chain((13..36).map(|p| (1 << p) - 1)).chain((13..36).map(|p| 1 << p)) {
            let at = bucket_index(micros);
            assert!(bucket_max(at) >= micros, "{micros} is in bucket {at} up to {}", bucket_max(at));
            assert!(at == 0 || bucket_max(at - 1) < micros, "{micros} could be in the bucket before {at}");
            assert!(bucket_max(at) as f64 <= micros as f64 * 1.07 + 1.0);
            last = last.max(at);
        }
        assert!(last < BUCKET_COUNT);
    }

    #[test]
    fn quantiles_are_approximately_correct() {
        let latency = LatencyHistogram::default();
        assert_eq!(latency.quantile(0.99), Duration::ZERO);
        (1..=1000).for_each(|ms| latency.record(Duration::from_millis(ms)));
        for (share, ms) in [(0.5, 500.0), (0.9, 900.0), (0.99, 990.0)] {
            let found = latency.quantile(share).as_secs_f64() * 1000.0;
            assert!((found / ms - 1.0).abs() < 0.07, "{share}: {found}");
        }
        assert_eq!(latency.max(), Duration::from_secs(1));
    }
}
