//! The counts and sums of a series' histograms. Buckets are kept only where a query needs them to find resets: at both
//! ends of each run of histograms that only grow.

use super::{BucketSide, HistogramPool, decode, decode_reusing};
use crate::error::MetricStoreError;
use encoding::cursor::ByteCursor;
use model::histogram::{BucketSpan, ResetHint};
use model::rows::{HistogramSample, STALE_NAN_BITS};
use model::{Histogram, TimeRange};
use std::ops::Range;
use std::sync::Arc;

/// Totals count as compact with this many runs, and one more for each [`MIN_SAMPLES_PER_RUN`].
const ALLOWED_SHORT_RUNS: usize = 4;
const MIN_SAMPLES_PER_RUN: usize = 8;

#[derive(Default)]
pub struct HistogramTotals {
    samples: Vec<SampleTotals>,
    runs: Vec<GrowingRun>,
    /// The first and the last histogram of each run, encoded.
    run_ends: Vec<u8>,
}

struct GrowingRun {
    samples: Range<usize>,
    /// The start timestamp of all samples.
    start: i64,
    /// Positions in `run_ends`. They are equal if the run has one sample.
    first_offset: usize,
    last_offset: usize,
}

struct SampleTotals {
    time: i64,
    count: f64,
    sum: f64,
}

impl HistogramTotals {
    /// Adds an encoded histogram, which must be later than the others. [`TotalsDecoder`] is faster for many at once.
    pub fn push(&mut self, time: i64, start: i64, encoded: &[u8]) -> Result<(), MetricStoreError> {
        let now = decode(&mut ByteCursor::new(encoded))?;
        let before = self.runs.last().map(|run| self.decode_run_end(run.last_offset)).transpose()?;
        self.push_decoded(time, start, encoded, &now, before.as_ref());
        Ok(())
    }

    fn push_decoded(&mut self, time: i64, start: i64, encoded: &[u8], now: &Histogram, before: Option<&Histogram>) {
        let at = self.samples.len();
        // Heads keep totals, so doubling would waste too much.
        if at == self.samples.capacity() {
            self.samples.reserve_exact(at / 4 + 8);
        }
        self.samples.push(SampleTotals { time, count: now.count, sum: now.sum });

        let offset = self.run_ends.len();
        match self.runs.last_mut().zip(before) {
            Some((run, before)) if run.start == start && continues_run(now, before) => {
                if run.samples.len() == 1 {
                    run.last_offset = offset;
                }
                run.samples.end += 1;
                self.run_ends.truncate(run.last_offset);
            }
            _ => self.runs.push(GrowingRun { samples: at..at + 1, start, first_offset: offset, last_offset: offset }),
        }
        self.run_ends.extend_from_slice(encoded);
    }

    /// Whether few histograms are kept whole. Those of gauges and deltas nearly all are.
    pub fn is_compact(&self) -> bool {
        self.runs.len() <= ALLOWED_SHORT_RUNS + self.samples.len() / MIN_SAMPLES_PER_RUN
    }

    /// Returns the samples within a range. Those that have grown from a returned one have a reset hint. Those without
    /// buckets have the zero bucket of the first of their run.
    pub fn samples(
        &self,
        range: TimeRange,
        pool: &mut HistogramPool,
    ) -> Result<Vec<HistogramSample>, MetricStoreError> {
        let from = self.samples.partition_point(|sample| sample.time < range.min);
        let to = self.samples.partition_point(|sample| sample.time <= range.max);
        let runs = &self.runs[self.runs.partition_point(|run| run.samples.end <= from)..];

        let mut all = Vec::with_capacity(to.saturating_sub(from));
        for run in runs.iter().take_while(|run| run.samples.start < to) {
            let mut current = self.decode_run_end(run.first_offset)?;
            for at in from.max(run.samples.start)..to.min(run.samples.end) {
                let SampleTotals { time, count, sum } = self.samples[at];
                current.count = count;
                current.sum = sum;
                let value = if at == run.samples.start {
                    Arc::new(current.clone())
                } else if at + 1 == run.samples.end {
                    Arc::new(Histogram { reset: current.reset, ..self.decode_run_end(run.last_offset)? })
                } else {
                    pool.copy_totals(&current)
                };
                all.push(HistogramSample { time, start: run.start, value });
                if current.reset == ResetHint::Unknown {
                    current.reset = ResetHint::No;
                }
            }
        }
        Ok(all)
    }

    fn decode_run_end(&self, offset: usize) -> Result<Histogram, MetricStoreError> {
        decode(&mut ByteCursor::new(&self.run_ends[offset..]))
    }

    pub fn memory_bytes(&self) -> usize {
        size_of::<HistogramTotals>()
            + size_of::<SampleTotals>() * self.samples.capacity()
            + size_of::<GrowingRun>() * self.runs.capacity()
            + self.run_ends.capacity()
    }
}

/// Collects the totals of encoded histograms, which must ascend in time.
#[derive(Default)]
pub struct TotalsDecoder {
    totals: HistogramTotals,
    previous: Option<Histogram>,
    buffers: [BucketSide; 2],
}

impl TotalsDecoder {
    pub fn push(&mut self, time: i64, start: i64, cursor: &mut ByteCursor<'_>) -> Result<(), MetricStoreError> {
        let rest = cursor.rest();
        let now = decode_reusing(cursor, std::mem::take(&mut self.buffers))?;
        let encoded = &rest[..rest.len() - cursor.len()];
        self.totals.push_decoded(time, start, encoded, &now, self.previous.as_ref());

        if let Some(before) = self.previous.replace(now) {
            self.buffers = [(before.positive_spans, before.positive), (before.negative_spans, before.negative)];
        }
        Ok(())
    }

    /// Returns what was pushed, and starts another series.
    pub fn finish(&mut self) -> HistogramTotals {
        std::mem::take(&mut self.totals)
    }
}

/// Whether neither is a stale marker, both have the same hint and bucket bounds, and no count has decreased.
fn continues_run(now: &Histogram, before: &Histogram) -> bool {
    now.sum.to_bits() != STALE_NAN_BITS
        && before.sum.to_bits() != STALE_NAN_BITS
        && now.reset == before.reset
        && now.schema == before.schema
        && now.zero_threshold == before.zero_threshold
        && now.custom_values == before.custom_values
        && now.count >= before.count
        && now.zero_count >= before.zero_count
        && have_grown(&now.positive_spans, &now.positive, &before.positive_spans, &before.positive)
        && have_grown(&now.negative_spans, &now.negative, &before.negative_spans, &before.negative)
}

/// Whether each old bucket still exists, with at least its old count.
fn have_grown(spans: &[BucketSpan], counts: &[f64], old_spans: &[BucketSpan], old_counts: &[f64]) -> bool {
    if spans == old_spans {
        // This loop has no branches, so it is vectorized.
        let grown: usize = counts.iter().zip(old_counts).map(|(count, old)| usize::from(count >= old)).sum();
        return grown == old_counts.len();
    }

    let mut buckets = bucket_indexes(spans).zip(counts);
    bucket_indexes(old_spans)
        .zip(old_counts)
        .all(|(old_index, old)| buckets.find(|(index, _)| *index == old_index).is_some_and(|(_, count)| count >= old))
}

fn bucket_indexes(spans: &[BucketSpan]) -> impl Iterator<Item = i64> {
    let mut end = 0;
    spans.iter().flat_map(move |span| {
        let start = end + i64::from(span.offset);
        end = start + i64::from(span.length);
        start..end
    })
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

            let got = decoder.finish().samples(range, &mut HistogramPool::default()).expect("decodes");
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
