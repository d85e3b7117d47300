//! The counts and sums of a series' histograms. Buckets are kept only where a query needs them to find resets: at both
//! ends of each run of histograms that only grow.

use super::{BucketSide, decode_reusing};
use crate::error::MetricStoreError;
use encoding::cursor::ByteCursor;
use model::histogram::ResetHint;
use model::rows::{HistogramSample, STALE_NAN_BITS};
use model::{Histogram, TimeRange};
use std::sync::Arc;

#[derive(Default)]
pub struct HistogramTotals {
    runs: Vec<GrowingRun>,
}

struct GrowingRun {
    /// All samples, including the first and the last.
    samples: Vec<SampleTotals>,
    first: Histogram,
    /// `None` if the run has one sample, or is not finished.
    last: Option<Histogram>,
}

struct SampleTotals {
    time: i64,
    start: i64,
    count: f64,
    zero_count: f64,
    sum: f64,
    reset: ResetHint,
}

impl HistogramTotals {
    /// Returns the samples within a range. Those that have grown from a returned one have a reset hint.
    pub fn samples(&self, range: TimeRange) -> Vec<HistogramSample> {
        let mut all = Vec::new();
        self.runs.iter().for_each(|run| run.append_samples(range, &mut all));
        all
    }

    pub fn memory_bytes(&self) -> usize {
        let run_bytes =
            |run: &GrowingRun| 2 * run.first.memory_bytes() + size_of::<SampleTotals>() * run.samples.capacity();
        size_of::<HistogramTotals>() + self.runs.iter().map(run_bytes).sum::<usize>()
    }
}

impl GrowingRun {
    fn append_samples(&self, range: TimeRange, out: &mut Vec<HistogramSample>) {
        let from = self.samples.partition_point(|sample| sample.time < range.min);
        let to = self.samples.partition_point(|sample| sample.time <= range.max);
        // Cached runs are shared between threads, which would contend for the reference count.
        let bounds: Arc<[f64]> = self.first.custom_values[..].into();

        out.extend((from..to).map(|at| {
            let SampleTotals { time, start, count, zero_count, sum, reset } = self.samples[at];
            let reset = if at > from && reset == ResetHint::Unknown { ResetHint::No } else { reset };
            let whole =
                if at == 0 { Some(&self.first) } else { self.last.as_ref().filter(|_| at + 1 == self.samples.len()) };
            let value = match whole {
                Some(whole) => Histogram { reset, ..whole.clone() },
                None => Histogram {
                    count,
                    zero_count,
                    sum,
                    reset,
                    positive_spans: Vec::new(),
                    positive: Vec::new(),
                    negative_spans: Vec::new(),
                    negative: Vec::new(),
                    custom_values: bounds.clone(),
                    ..self.first
                },
            };
            HistogramSample { time, start, value: Arc::new(value) }
        }));
    }
}

/// Collects the totals of encoded histograms, which must ascend in time.
#[derive(Default)]
pub struct TotalsDecoder {
    runs: Vec<GrowingRun>,
    previous: Option<Histogram>,
    buffers: [BucketSide; 2],
}

impl TotalsDecoder {
    pub fn push(&mut self, time: i64, start: i64, cursor: &mut ByteCursor<'_>) -> Result<(), MetricStoreError> {
        let now = decode_reusing(cursor, std::mem::take(&mut self.buffers))?;
        let Histogram { count, zero_count, sum, reset, .. } = now;
        let totals = SampleTotals { time, start, count, zero_count, sum, reset };
        match (self.runs.last_mut(), &self.previous) {
            (Some(run), Some(before)) if continues_run(&now, before) => run.samples.push(totals),
            _ => {
                self.finish_run();
                self.runs.push(GrowingRun { samples: vec![totals], first: now.clone(), last: None });
            }
        }

        if let Some(before) = self.previous.replace(now) {
            self.buffers = [(before.positive_spans, before.positive), (before.negative_spans, before.negative)];
        }
        Ok(())
    }

    /// Returns what was pushed, and starts another series.
    pub fn finish(&mut self) -> HistogramTotals {
        self.finish_run();
        HistogramTotals { runs: std::mem::take(&mut self.runs) }
    }

    fn finish_run(&mut self) {
        if let Some(run) = self.runs.last_mut().filter(|run| run.samples.len() > 1) {
            run.last = self.previous.take();
        }
    }
}

/// Whether neither is a stale marker, both have the same layout, and no count has decreased.
fn continues_run(now: &Histogram, before: &Histogram) -> bool {
    // This loop has no branches, so it is vectorized.
    let have_grown = |now: &[f64], before: &[f64]| {
        now.len() == before.len()
            && now.iter().zip(before).map(|(now, before)| usize::from(now >= before)).sum::<usize>() == now.len()
    };
    now.sum.to_bits() != STALE_NAN_BITS
        && before.sum.to_bits() != STALE_NAN_BITS
        && now.schema == before.schema
        && now.zero_threshold == before.zero_threshold
        && now.positive_spans == before.positive_spans
        && now.negative_spans == before.negative_spans
        && now.custom_values == before.custom_values
        && now.count >= before.count
        && now.zero_count >= before.zero_count
        && have_grown(&now.positive, &before.positive)
        && have_grown(&now.negative, &before.negative)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn totals_show_the_same_resets(growth in prop::collection::vec((0usize..6, -20i32..100), 1..40), min in 0i64..20, len in 0i64..40) {
            let range = TimeRange::new(min, min + len);
            let mut decoder = TotalsDecoder::default();
            let mut now = Histogram { positive: vec![900.0; 6], ..Histogram::default() };
            let mut want = Vec::new();
            for (time, (bucket, grown)) in (0i64..).zip(growth) {
                now.positive[bucket] += f64::from(grown);
                now.count += 1.0;
                now.sum = f64::from(grown);
                let mut bytes = Vec::new();
                crate::histogram::encode(&now, &mut bytes);
                decoder.push(time, 0, &mut ByteCursor::new(&bytes)).expect("decodes");
                want.extend(range.contains(time).then(|| now.clone()));
            }

            let got = decoder.finish().samples(range);
            prop_assert!(got.iter().map(|got| (got.value.count, got.value.sum)).eq(want.iter().map(|want| (want.count, want.sum))));
            for (got, want) in got.windows(2).zip(want.windows(2)) {
                if want[1].sum < 0.0 {
                    prop_assert_eq!((&got[0].value.positive, &*got[1].value), (&want[0].positive, &want[1]));
                } else {
                    prop_assert_eq!(got[1].value.reset, ResetHint::No);
                }
            }
        }
    }
}
