//! Computes the values of a series from scrape to scrape.

use sample_data::hashing::{hash_parts, unit_fraction};

/// The bounds of Traefik's classic histogram.
pub const BUCKET_BOUNDS: [&str; 12] =
    ["0.005", "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1", "2.5", "5", "10", "+Inf"];

/// The fraction of requests up to each bound.
const BUCKET_FRACTIONS: [f64; 12] = [0.08, 0.21, 0.43, 0.62, 0.78, 0.91, 0.96, 0.985, 0.995, 0.998, 0.9995, 1.0];

/// How the values of a series develop.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum ValuePattern {
    /// Increases by about `rate` per scrape, with fractions.
    Counter {
        rate: f64,
    },
    /// Increases by about `rate` per scrape, in whole numbers.
    Count {
        rate: f64,
    },
    /// Varies around `mean` in multiples of `unit`.
    Gauge {
        mean: f64,
        unit: f64,
    },
    Constant {
        value: f64,
    },
    /// A bucket of a classic histogram, whose total increases by about `rate` per scrape.
    Bucket {
        rate: f64,
        bound: usize,
    },
    /// The sum of a histogram whose observations have the average `mean`.
    Sum {
        rate: f64,
        mean: f64,
    },
}

impl ValuePattern {
    /// Returns the value after `age` scrapes. `key` identifies the series.
    pub fn value(self, key: u64, age: u64) -> f64 {
        // The noise is less than one step, so a counter never decreases.
        let noise = unit_fraction(hash_parts(&[key, age]));
        let steps = age as f64 + noise;
        match self {
            ValuePattern::Counter { rate } => (1000.0 * unit_fraction(key) + steps) * rate,
            ValuePattern::Count { rate } => ((1000.0 * unit_fraction(key) + steps) * rate).floor(),
            ValuePattern::Gauge { mean, unit } => ((mean * (0.8 + 0.4 * noise)) / unit).round() * unit,
            ValuePattern::Constant { value } => value,
            ValuePattern::Bucket { rate, bound } => (BUCKET_FRACTIONS[bound] * (steps * rate).floor()).floor(),
            ValuePattern::Sum { rate, mean } => (steps * rate).floor() * mean,
        }
    }

    /// The number of the metric type in remote write 2.0.
    pub fn type_number(self) -> u64 {
        match self {
            ValuePattern::Counter { .. } | ValuePattern::Count { .. } => 1,
            ValuePattern::Gauge { .. } | ValuePattern::Constant { .. } => 2,
            ValuePattern::Bucket { .. } | ValuePattern::Sum { .. } => 3,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_and_buckets_increase() {
        for kind in [
            ValuePattern::Counter { rate: 0.37 },
            ValuePattern::Count { rate: 12.5 },
            ValuePattern::Bucket { rate: 9.0, bound: 4 },
            ValuePattern::Sum { rate: 9.0, mean: 0.1 },
        ] {
            let values: Vec<f64> = (0..200).map(|age| kind.value(99, age)).collect();
            assert!(values.is_sorted(), "{kind:?}: {values:?}");
            assert!(values[199] > values[0]);
        }
        for age in 0..50 {
            let buckets: Vec<f64> =
                (0..12).map(|bound| ValuePattern::Bucket { rate: 40.0, bound }.value(5, age)).collect();
            assert!(buckets.is_sorted(), "{buckets:?}");
        }
    }
}
