//! PromQL's `</` and `>/`, which remove the observations above or below a threshold.

use crate::histogram::{
    NativeHistogram,
    buckets::{HistogramBucket, lower_bound, upper_bound},
    quantile::fraction_below,
};

/// Which observations are kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TrimSide {
    Below,
    Above,
}

/// How observations are assumed to be distributed within a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BucketSpread {
    /// Uniformly: custom buckets and the zero bucket.
    Linear,
    /// Uniformly by logarithm: exponential buckets.
    Exponential,
}

/// The kept part of a bucket: the number of observations, and the value that each adds to the sum.
#[derive(Debug, Clone, Copy, PartialEq)]
struct TrimmedBucket {
    count: f64,
    value: f64,
}

impl TrimmedBucket {
    const EMPTY: TrimmedBucket = TrimmedBucket { count: 0.0, value: 0.0 };
}

impl NativeHistogram {
    /// Keeps the observations up to `threshold`. The share of the bucket that contains the threshold is estimated.
    pub fn trim_upper(&mut self, threshold: f64) {
        self.trim(threshold, TrimSide::Below);
    }

    /// Keeps the observations above `threshold`.
    pub fn trim_lower(&mut self, threshold: f64) {
        self.trim(threshold, TrimSide::Above);
    }

    /// Count and sum stay exact if nothing is removed. Otherwise both are computed from the buckets.
    fn trim(&mut self, threshold: f64, side: TrimSide) {
        let zero = self.zero_bucket();
        let schema = self.schema;
        let custom = self.is_custom();
        let spread = if custom { BucketSpread::Linear } else { BucketSpread::Exponential };
        let bounds: Vec<HistogramBucket> = match custom {
            true => self.buckets(),
            false => self.positive.iter().map(|(at, count)| exponential_bucket(*at, schema, *count)).collect(),
        };
        let mut changed = false;
        let mut count = 0.0;
        let mut sum = 0.0;
        let mut cut = |observed: &mut f64, bucket: HistogramBucket, spread: BucketSpread| {
            let kept =
                if *observed == 0.0 { TrimmedBucket::EMPTY } else { trim_bucket(bucket, threshold, side, spread) };
            changed |= kept.count != *observed;
            *observed = kept.count;
            count += kept.count;
            if kept.count != 0.0 {
                sum += kept.count * kept.value;
            }
        };
        for ((_, observed), bucket) in self.positive.iter_mut().zip(bounds) {
            cut(observed, bucket, spread);
        }
        if !custom {
            for (index, observed) in &mut self.negative {
                let HistogramBucket { lower, upper, count } = exponential_bucket(*index, schema, *observed);
                cut(observed, HistogramBucket { lower: -upper, upper: -lower, count }, spread);
            }
            cut(&mut self.zero_count, zero, BucketSpread::Linear);
        }
        if changed {
            (self.count, self.sum) = (count, sum);
        }
    }

    /// Returns the zero bucket. If only one side of zero has observations, the bucket ends at zero on the other side.
    fn zero_bucket(&self) -> HistogramBucket {
        let observed = |buckets: &[(i32, f64)]| buckets.iter().any(|(_, count)| *count != 0.0);
        let negative = observed(&self.negative);
        let positive = observed(&self.positive);
        HistogramBucket {
            lower: if positive && !negative { 0.0 } else { -self.zero_threshold },
            upper: if negative && !positive { 0.0 } else { self.zero_threshold },
            count: self.zero_count,
        }
    }
}

fn exponential_bucket(index: i32, schema: i32, count: f64) -> HistogramBucket {
    HistogramBucket { lower: lower_bound(index, schema), upper: upper_bound(index, schema), count }
}

fn trim_bucket(bucket: HistogramBucket, threshold: f64, side: TrimSide, spread: BucketSpread) -> TrimmedBucket {
    let HistogramBucket { lower, upper, count } = bucket;
    let is_above = lower >= threshold;
    let is_below = upper <= threshold;
    match side {
        // A zero bucket of width 0 is at or above its own bounds.
        TrimSide::Below if is_above => TrimmedBucket::EMPTY,
        TrimSide::Below if is_below => TrimmedBucket { count, value: representative_value(lower, upper, spread) },
        TrimSide::Above if is_above => TrimmedBucket { count, value: representative_value(lower, upper, spread) },
        TrimSide::Above if is_below => TrimmedBucket::EMPTY,
        _ if threshold.is_nan() => TrimmedBucket::EMPTY,
        _ => split_bucket(bucket, threshold, side, spread),
    }
}

/// Returns the kept part of a bucket that contains the threshold.
fn split_bucket(bucket: HistogramBucket, threshold: f64, side: TrimSide, spread: BucketSpread) -> TrimmedBucket {
    let HistogramBucket { mut lower, upper, count } = bucket;
    if lower == f64::NEG_INFINITY {
        if upper > 0.0 && upper.is_finite() && threshold >= 0.0 {
            // The first custom bucket is assumed to begin at zero, as for quantiles.
            lower = 0.0;
        } else {
            // Its observations are assumed to be far below the threshold.
            let stay = side == TrimSide::Below && upper <= 0.0;
            return if stay { TrimmedBucket { count, value: threshold } } else { TrimmedBucket::EMPTY };
        }
    }
    if upper == f64::INFINITY {
        return if side == TrimSide::Above { TrimmedBucket { count, value: threshold } } else { TrimmedBucket::EMPTY };
    }
    let below = fraction_below(HistogramBucket { lower, upper, count }, threshold, spread == BucketSpread::Linear);
    match side {
        TrimSide::Below => {
            TrimmedBucket { count: count * below, value: representative_value(lower, threshold, spread) }
        }
        TrimSide::Above => {
            TrimmedBucket { count: count * (1.0 - below), value: representative_value(threshold, upper, spread) }
        }
    }
}

/// The value that represents each observation between two bounds.
fn representative_value(lower: f64, upper: f64, spread: BucketSpread) -> f64 {
    match (lower.is_finite(), upper.is_finite()) {
        (true, true) if spread == BucketSpread::Linear => (lower + upper) / 2.0,
        (true, true) => (lower * upper).abs().sqrt().copysign(lower + upper),
        (true, false) => lower,
        (false, true) if upper > 0.0 => upper / 2.0,
        (false, true) => upper,
        (false, false) => 0.0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::histogram::CUSTOM_BUCKETS;

    /// Buckets begin at index 0 for custom bounds, and for schema 0 at index 1, which is (1, 2].
    fn histogram(custom: &[f64], counts: &[f64], zero: (f64, f64), negative: &[f64], sum: f64) -> NativeHistogram {
        let first = i32::from(custom.is_empty());
        let numbered = |counts: &[f64]| (first..).zip(counts.iter().copied()).collect::<Vec<_>>();
        NativeHistogram {
            schema: if custom.is_empty() { 0 } else { CUSTOM_BUCKETS },
            zero_threshold: zero.0,
            zero_count: zero.1,
            count: counts.iter().chain(negative).sum::<f64>() + zero.1,
            sum,
            positive: numbered(counts),
            negative: numbered(negative),
            custom: custom.into(),
            ..NativeHistogram::default()
        }
    }

    #[track_caller]
    fn check(histogram: &NativeHistogram, side: TrimSide, threshold: f64, (count, sum): (f64, f64)) {
        let mut trimmed = histogram.clone();
        trimmed.trim(threshold, side);
        let near = |a: f64, b: f64| (a - b).abs() < 1e-9;
        assert!(
            near(trimmed.count, count) && near(trimmed.sum, sum),
            "{side:?} {threshold}: {} observations, sum {}; wanted {count}, {sum}",
            trimmed.count,
            trimmed.sum
        );
        let left: f64 = trimmed.positive.iter().chain(&trimmed.negative).map(|(_, count)| count).sum();
        assert!(near(left + trimmed.zero_count, count), "{side:?} {threshold}: buckets have {left}");
    }

    #[test]
    fn custom_buckets_are_trimmed_linearly() {
        let latency = histogram(&[1.0, 2.0, 4.0], &[10.0, 20.0, 30.0, 5.0], (0.0, 0.0), &[], 123.0);
        check(&latency, TrimSide::Below, 0.5, (5.0, 1.25));
        check(&latency, TrimSide::Below, 2.0, (30.0, 35.0));
        check(&latency, TrimSide::Below, 3.0, (45.0, 72.5));
        check(&latency, TrimSide::Below, 9.0, (60.0, 125.0));
        check(&latency, TrimSide::Below, f64::INFINITY, (65.0, 123.0));
        check(&latency, TrimSide::Below, f64::NEG_INFINITY, (0.0, 0.0));
        check(&latency, TrimSide::Above, 0.0, (65.0, 123.0));
        check(&latency, TrimSide::Above, 0.5, (60.0, 143.75));
        check(&latency, TrimSide::Above, -3.0, (55.0, 140.0));
        check(&latency, TrimSide::Above, 9.0, (5.0, 45.0));
        check(&latency, TrimSide::Above, f64::INFINITY, (0.0, 0.0));
        check(&latency, TrimSide::Above, f64::NEG_INFINITY, (65.0, 123.0));
        check(&latency, TrimSide::Above, f64::NAN, (0.0, 0.0));
    }

    #[test]
    fn the_first_custom_bucket_can_be_below_zero() {
        let drift = histogram(&[-2.0, 2.0], &[4.0, 8.0, 1.0], (0.0, 0.0), &[], -7.0);
        check(&drift, TrimSide::Below, -5.0, (4.0, -20.0));
        check(&drift, TrimSide::Below, 0.0, (8.0, -12.0));
        check(&drift, TrimSide::Above, -5.0, (9.0, 2.0));
        check(&drift, TrimSide::Above, 0.0, (5.0, 6.0));
    }

    #[test]
    fn exponential_buckets_are_trimmed_logarithmically() {
        let sizes = histogram(&[], &[4.0, 8.0], (0.0, 0.0), &[], 30.0);
        let root = 2f64.sqrt();
        check(&sizes, TrimSide::Below, 2.0 * root, (8.0, 4.0 * root + 4.0 * (4.0 * root).sqrt()));
        check(&sizes, TrimSide::Above, 2.0 * root, (4.0, 4.0 * (8.0 * root).sqrt()));
        check(&sizes, TrimSide::Above, 1.0, (12.0, 30.0));
        check(&sizes, TrimSide::Below, 0.0, (0.0, 0.0));
        let losses = histogram(&[], &[], (0.0, 0.0), &[4.0, 8.0], -30.0);
        check(&losses, TrimSide::Above, -2.0 * root, (8.0, -4.0 * root - 4.0 * (4.0 * root).sqrt()));
        check(&losses, TrimSide::Below, -2.0, (8.0, -8.0 * 8f64.sqrt()));
        check(&losses, TrimSide::Below, 0.0, (12.0, -30.0));
    }

    #[test]
    fn the_zero_bucket_covers_the_side_with_observations() {
        let alone = histogram(&[], &[], (0.1, 5.0), &[], 0.0);
        check(&alone, TrimSide::Above, 0.0, (2.5, 0.125));
        check(&alone, TrimSide::Below, -0.05, (1.25, -0.09375));
        let positive = histogram(&[], &[10.0], (0.5, 2.0), &[], 15.0);
        check(&positive, TrimSide::Above, 0.0, (12.0, 15.0));
        check(&positive, TrimSide::Below, 0.0, (0.0, 0.0));
        check(&positive, TrimSide::Below, 0.5, (2.0, 0.5));
        check(&positive, TrimSide::Above, 0.1, (11.6, 1.6 * 0.3 + 10.0 * 2f64.sqrt()));
        let negative = histogram(&[], &[], (0.5, 2.0), &[10.0], -15.0);
        check(&negative, TrimSide::Below, 0.0, (12.0, -15.0));
        let both = histogram(&[], &[10.0], (0.5, 2.0), &[10.0], 0.0);
        check(&both, TrimSide::Above, 0.0, (11.0, 0.25 + 10.0 * 2f64.sqrt()));
    }
}
