//! Percentiles of durations that are within 5 % of the true ones, and never outside of the measured durations.
//!
//! Each duration is counted under the nearest of some round numbers, such as 300 or 320 ms. The shortest and the longest
//! are kept exactly. Summaries of lines and counts of spans store the encoded form, so the buckets never change.

use encoding::varint::{put_varint, take_varint};

/// The first two digits of the round numbers. Each is at most a tenth above the one before, so the nearest is at most
/// 1/21 away.
const ROUND_DIGITS: [u8; 34] = [
    10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 22, 24, 25, 26, 28, 30, 32, 35, 38, 40, 42, 45, 48, 50, 55, 60, 65, 70,
    75, 80, 85, 90, 95,
];
/// For each number of three digits, the position of the nearest round one. 1,000 follows the last.
const NEAREST_POSITIONS: [u8; 1000] = list_nearest_positions();
/// A product such as 0.95 × 20 can be slightly above the rank that it stands for.
const RANK_TOLERANCE: f64 = 1e-12;

/// The result does not depend on the order in which durations are added, or on how they are divided and merged.
#[derive(Debug, Clone, PartialEq)]
pub struct DurationHistogram {
    /// Ascending buckets with their counts.
    buckets: Vec<(u16, f64)>,
    shortest_nanos: u64,
    longest_nanos: u64,
}

impl Default for DurationHistogram {
    fn default() -> DurationHistogram {
        DurationHistogram { buckets: Vec::new(), shortest_nanos: u64::MAX, longest_nanos: 0 }
    }
}

impl DurationHistogram {
    /// `count` must be positive. It has a fraction if the duration stands for others that sampling has dropped.
    #[inline]
    pub fn add(&mut self, nanos: u64, count: f64) {
        self.include(nanos, nanos);
        self.add_to_bucket(bucket_of(nanos), count);
    }

    pub fn merge(&mut self, other: &DurationHistogram) {
        self.include(other.shortest_nanos, other.longest_nanos);
        for &(bucket, count) in &other.buckets {
            self.add_to_bucket(bucket, count);
        }
    }

    pub fn count(&self) -> f64 {
        self.buckets.iter().map(|(_, count)| count).sum()
    }

    /// Returns the seconds that this fraction of the durations does not exceed, or `None` if there are none.
    pub fn quantile(&self, fraction: f64) -> Option<f64> {
        let rank = fraction * self.count() * (1.0 - RANK_TOLERANCE);
        let mut reached = 0.0;
        for &(bucket, count) in &self.buckets {
            reached += count;
            if reached >= rank {
                return Some(round_nanos(bucket).min(self.longest_nanos).max(self.shortest_nanos) as f64 / 1e9);
            }
        }
        None
    }

    pub fn heap_bytes(&self) -> usize {
        self.buckets.capacity() * size_of::<(u16, f64)>()
    }

    /// Appends varints: the shortest duration, the distance to the longest, and for each bucket its distance from the one
    /// before and its count. The first follows the bucket of the shortest. Counts must be whole, and there must be one.
    pub fn encode(&self, out: &mut Vec<u8>) {
        put_varint(out, self.shortest_nanos);
        put_varint(out, self.longest_nanos.saturating_sub(self.shortest_nanos));
        let mut previous = bucket_of(self.shortest_nanos);
        for &(bucket, count) in &self.buckets {
            put_varint(out, bucket.saturating_sub(previous).into());
            put_varint(out, count as u64);
            previous = bucket;
        }
    }

    /// Adds an encoded histogram, with each count multiplied by `weight`. Malformed bytes end it.
    #[inline]
    pub fn add_encoded(&mut self, mut bytes: &[u8], weight: f64) {
        let (Ok(shortest), Ok(distance)) = (take_varint(&mut bytes), take_varint(&mut bytes)) else { return };
        self.include(shortest, shortest.saturating_add(distance));
        let mut bucket = bucket_of(shortest);
        while let (Ok(gap), Ok(count)) = (take_varint(&mut bytes), take_varint(&mut bytes)) {
            bucket = bucket.saturating_add(gap as u16);
            self.add_to_bucket(bucket, count as f64 * weight);
        }
    }

    #[inline]
    fn include(&mut self, shortest_nanos: u64, longest_nanos: u64) {
        self.shortest_nanos = self.shortest_nanos.min(shortest_nanos);
        self.longest_nanos = self.longest_nanos.max(longest_nanos);
    }

    #[inline]
    fn add_to_bucket(&mut self, bucket: u16, count: f64) {
        match self.buckets.binary_search_by_key(&bucket, |(known, _)| *known) {
            Ok(position) => self.buckets[position].1 += count,
            Err(position) => self.buckets.insert(position, (bucket, count)),
        }
    }
}

/// Bucket 0 has no time at all, and the others are the round numbers from a nanosecond on.
#[inline]
fn bucket_of(nanos: u64) -> u16 {
    let Some(exponent) = nanos.checked_ilog10() else { return 0 };
    let first_digits = if exponent < 2 { nanos * 10u64.pow(2 - exponent) } else { nanos / 10u64.pow(exponent - 2) };
    1 + exponent as u16 * ROUND_DIGITS.len() as u16 + u16::from(NEAREST_POSITIONS[first_digits as usize])
}

fn round_nanos(bucket: u16) -> u64 {
    let Some(number) = usize::from(bucket).checked_sub(1) else { return 0 };
    let scale = 10u128.saturating_pow((number / ROUND_DIGITS.len()) as u32);
    let tenths = scale.saturating_mul(ROUND_DIGITS[number % ROUND_DIGITS.len()].into());
    u64::try_from(tenths / 10).unwrap_or(u64::MAX)
}

const fn list_nearest_positions() -> [u8; 1000] {
    let mut positions = [0; 1000];
    let mut position = 0;
    let mut number = 100;
    while number < 1000 {
        if position < ROUND_DIGITS.len() {
            let next = if position + 1 < ROUND_DIGITS.len() { ROUND_DIGITS[position + 1] } else { 100 };
            if number == 5 * (ROUND_DIGITS[position] as usize + next as usize) {
                position += 1;
            }
        }
        positions[number] = position as u8;
        number += 1;
    }
    positions
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    const MILLISECOND: u64 = 1_000_000;

    fn histogram_of(durations: &[u64]) -> DurationHistogram {
        let mut histogram = DurationHistogram::default();
        for nanos in durations {
            histogram.add(*nanos, 1.0);
        }
        histogram
    }

    /// Durations that lie close together, far apart, or are equal.
    fn any_durations() -> impl Strategy<Value = Vec<u64>> {
        (0.0..40.0, prop::sample::select(vec![0.0, 0.02, 0.5, 8.0])).prop_flat_map(|(usual, spread): (f64, f64)| {
            let nanos = (-1.0..1.0).prop_map(move |offset: f64| (usual + offset * spread).exp() as u64);
            prop::collection::vec(nanos, 1..200)
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn percentiles_are_near_the_exact_ones_however_they_were_stored(mut durations in any_durations(), len in 1..50usize) {
            let mut histogram = DurationHistogram::default();
            for part in durations.chunks(len) {
                let mut bytes = Vec::new();
                histogram_of(part).encode(&mut bytes);
                histogram.add_encoded(&bytes, 1.0);
            }
            prop_assert_eq!(&histogram, &histogram_of(&durations));

            durations.sort_unstable();
            let seconds = Vec::from_iter(durations.iter().map(|nanos| *nanos as f64 / 1e9));
            for percent in [1, 50, 95, 99, 100] {
                let exact = seconds[(percent * seconds.len()).div_ceil(100) - 1];
                let shown = histogram.quantile(percent as f64 / 100.0).expect("a duration");
                prop_assert!((shown - exact).abs() <= 0.05 * exact, "{shown} for {exact}");
                prop_assert!((seconds[0]..=seconds[seconds.len() - 1]).contains(&shown));
            }
        }
    }

    #[test]
    fn equal_and_round_durations_are_exact() {
        for (millis, want) in [(&[105, 105][..], Some(0.105)), (&[0, 300, 2000], Some(0.3)), (&[], None)] {
            let nanos = Vec::from_iter(millis.iter().map(|millis| millis * MILLISECOND));
            assert_eq!(histogram_of(&nanos).quantile(0.5), want, "{millis:?}");
        }
    }

    #[test]
    fn the_stored_buckets_stay() {
        assert_eq!([0, 1, 974, 975, 300 * MILLISECOND, u64::MAX].map(bucket_of), [0, 1, 102, 103, 289, 655]);
        assert_eq!(round_nanos(u16::MAX), u64::MAX);
    }
}
