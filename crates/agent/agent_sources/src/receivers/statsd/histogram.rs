//! A cumulative native histogram with a bounded number of buckets.

use model::Histogram;
use model::histogram::pack_buckets;

/// Each bucket ends 9% above the one before it. This and the limit are what Prometheus's and OpenTelemetry's clients
/// commonly use.
const FINEST_SCHEMA: i32 = 3;
/// All finite numbers fit in 144 buckets of schema -4, which is the coarsest that Prometheus allows.
pub const MAX_BUCKETS: usize = 160;
/// 2^-128, as in Prometheus's clients.
const ZERO_THRESHOLD: f64 = 2.938_735_877_055_719e-39;

/// Counts are floats, because a sampled value stands for a fractional number of events.
#[derive(Debug, Clone)]
pub struct CumulativeHistogram {
    schema: i32,
    count: f64,
    sum: f64,
    zero_count: f64,
    /// Indexes, ascending, with their counts.
    positive: Vec<(i32, f64)>,
    negative: Vec<(i32, f64)>,
}

impl Default for CumulativeHistogram {
    fn default() -> CumulativeHistogram {
        let schema = FINEST_SCHEMA;
        CumulativeHistogram {
            schema,
            count: 0.0,
            sum: 0.0,
            zero_count: 0.0,
            positive: Vec::new(),
            negative: Vec::new(),
        }
    }
}

impl CumulativeHistogram {
    /// `value` must be finite.
    pub fn observe(&mut self, value: f64, weight: f64) {
        self.count += weight;
        self.sum += value * weight;
        if value.abs() <= ZERO_THRESHOLD {
            self.zero_count += weight;
            return;
        }
        let finest_index = (value.abs().log2() * f64::from(1 << FINEST_SCHEMA)).ceil() as i32;
        let index = coarser_index(finest_index, FINEST_SCHEMA - self.schema);
        let buckets = if value > 0.0 { &mut self.positive } else { &mut self.negative };
        match buckets.binary_search_by_key(&index, |(index, _)| *index) {
            Ok(at) => buckets[at].1 += weight,
            Err(at) => buckets.insert(at, (index, weight)),
        }
        while self.positive.len() + self.negative.len() > MAX_BUCKETS {
            self.schema -= 1;
            merge_neighbours(&mut self.positive);
            merge_neighbours(&mut self.negative);
        }
    }

    pub fn to_sample(&self) -> Histogram {
        let (positive_spans, positive) = pack_buckets(self.positive.iter().copied());
        let (negative_spans, negative) = pack_buckets(self.negative.iter().copied());
        Histogram {
            schema: self.schema,
            zero_threshold: ZERO_THRESHOLD,
            zero_count: self.zero_count,
            count: self.count,
            sum: self.sum,
            positive_spans,
            positive,
            negative_spans,
            negative,
            ..Histogram::default()
        }
    }
}

/// The bucket that contains this one, in a schema that is lower by `steps`.
fn coarser_index(index: i32, steps: i32) -> i32 {
    ((index - 1) >> steps) + 1
}

fn merge_neighbours(buckets: &mut Vec<(i32, f64)>) {
    buckets.iter_mut().for_each(|(index, _)| *index = coarser_index(*index, 1));
    buckets.dedup_by(|(index, count), (kept_index, kept_count)| {
        let is_same = index == kept_index;
        if is_same {
            *kept_count += *count;
        }
        is_same
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::histogram::BucketSpan;
    use proptest::prelude::*;

    fn observe_all(values: impl IntoIterator<Item = f64>) -> CumulativeHistogram {
        let mut histogram = CumulativeHistogram::default();
        values.into_iter().for_each(|value| histogram.observe(value, 1.0));
        histogram
    }

    #[test]
    fn a_bucket_includes_its_upper_bound() {
        let sample = observe_all([0.0, 0.5, 1.0, 1.01, 2.0, 2.0, -2.0]).to_sample();
        let spans = |spans: &[BucketSpan]| spans.iter().map(|span| (span.offset, span.length)).collect::<Vec<_>>();
        assert_eq!(spans(&sample.positive_spans), [(-8, 1), (7, 2), (6, 1)]);
        assert_eq!(sample.positive, [1.0, 1.0, 1.0, 2.0]);
        assert_eq!((spans(&sample.negative_spans), sample.zero_count), (vec![(8, 1)], 1.0));
    }

    #[test]
    fn the_whole_range_of_floats_fits_in_a_valid_schema() {
        let powers = (-1074..1024).map(|exponent| f64::from(exponent).exp2()).chain([f64::MAX]);
        assert_eq!(observe_all(powers.flat_map(|value| [value, -value])).schema, -4);
    }

    proptest! {
        #[test]
        fn each_bucket_counts_the_values_between_its_bounds(values in prop::collection::vec(-40.0..40.0f64, 0..400)) {
            let values: Vec<f64> = values.into_iter().map(f64::exp).collect();
            let histogram = observe_all(values.iter().copied());
            let bound = |index: i32| (f64::from(index) / f64::from(histogram.schema).exp2()).exp2();
            prop_assert!(histogram.positive.len() <= MAX_BUCKETS);
            for (index, count) in &histogram.positive {
                let within = values.iter().filter(|value| bound(index - 1) < **value && **value <= bound(*index));
                prop_assert_eq!(within.count() as f64, *count);
            }
            prop_assert_eq!(histogram.positive.iter().map(|(_, count)| count).sum::<f64>(), histogram.count);
        }
    }
}
