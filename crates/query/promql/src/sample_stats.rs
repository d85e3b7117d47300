//! Counts the samples that a query reads at each step, as the query statistics of Prometheus do.

use eval::{column::StepGrid, histogram::NativeHistogram};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The statistics of a query, which can consist of several evaluations.
#[derive(Debug)]
pub struct SampleStats {
    step_grid: StepGrid,
    steps: Vec<AtomicU64>,
    peak: AtomicU64,
}

/// The size of a float sample: its time and its value.
const SAMPLE_BYTES: usize = 16;

impl SampleStats {
    /// Creates the statistics of a query from `start` to `end`, in milliseconds. The `step` of an instant query is 0.
    pub fn new(start: i64, end: i64, step: i64) -> SampleStats {
        let step_grid = if step == 0 { StepGrid::instant(start) } else { StepGrid::range(start, end, step) };
        SampleStats {
            step_grid,
            steps: (0..step_grid.steps).map(|_| AtomicU64::new(0)).collect(),
            peak: AtomicU64::new(0),
        }
    }

    /// Adds samples that are read for the step at `time`.
    pub(crate) fn add(&self, time: i64, samples: u64) {
        let step = usize::try_from((time - self.step_grid.start) / self.step_grid.step).ok();
        if let Some(count) = step.and_then(|step| self.steps.get(step)) {
            count.fetch_add(samples, Relaxed);
        }
    }

    /// Records the peak memory of an evaluation.
    pub(crate) fn record_peak(&self, bytes: usize) {
        self.peak.fetch_max((bytes / SAMPLE_BYTES) as u64, Relaxed);
    }

    /// Returns the time in milliseconds and the number of samples of each step. A sample that two selectors or steps
    /// read counts twice.
    pub fn per_step(&self) -> impl Iterator<Item = (i64, u64)> {
        self.steps.iter().enumerate().map(|(step, count)| (self.step_grid.time(step), count.load(Relaxed)))
    }

    pub fn total(&self) -> u64 {
        self.steps.iter().map(|count| count.load(Relaxed)).sum()
    }

    /// The peak memory, in units of float samples.
    pub fn peak(&self) -> u64 {
        self.peak.load(Relaxed)
    }
}

/// Returns the number of float samples that a histogram counts as.
pub(crate) fn histogram_sample_count(histogram: &NativeHistogram) -> u64 {
    let buckets = histogram.positive.len() + histogram.negative.len() + histogram.custom.len();
    ((160 + 8 * buckets) / SAMPLE_BYTES) as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{PromqlOptions, parse, range};
    use eval::source::{MemorySeries, SeriesIter, SourceError};
    use model::{Labels, Matcher, SeriesSamples, TimeRange, labels::METRIC_NAME};
    use std::sync::Arc;

    /// Two series with a sample every ten seconds.
    struct TwoSeriesSource;

    impl MemorySeries for TwoSeriesSource {
        fn select(&self, _: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
            Ok(Box::new(["a", "b"].into_iter().map(move |a| {
                let mut series = SeriesSamples::new(Labels::from_pairs([(METRIC_NAME, "m"), ("a", a)]));
                series.times = (0..100).map(|i| i * 10_000).filter(|time| range.contains(*time)).collect();
                series.values = series.times.iter().map(|time| *time as f64).collect();
                Ok(series)
            })))
        }
    }

    #[test]
    fn samples_are_counted_as_prometheus_counts_them() {
        // The numbers are half of those in Prometheus's own tests, which use twice as many series.
        let check = |text: &str, want: [u64; 3]| {
            let tally = Arc::new(SampleStats::new(201_000, 261_000, 30_000));
            let options = PromqlOptions { sample_stats: Some(tally.clone()), ..PromqlOptions::default() };
            range(&TwoSeriesSource, &parse(text).expect("a query"), 201_000, 261_000, 30_000, &options)
                .expect("an answer");
            let steps: Vec<_> = tally.per_step().collect();
            assert_eq!(steps, [(201_000, want[0]), (231_000, want[1]), (261_000, want[2])], "{text}");
            assert_eq!(tally.total(), want.iter().sum::<u64>());
            assert!(tally.peak() > 0);
        };
        check("m", [2, 2, 2]);
        check("m + m offset 1m", [4, 4, 4]);
        check("sum by (a) (rate(m[1m]))", [12, 12, 12]);
        check("max_over_time(m[20s]) + timestamp(m)", [6, 6, 6]);
        check("max_over_time(m[60s] @ 30)", [8, 8, 8]);
        // A subquery counts with its values and not with the samples that it reads.
        check("max_over_time(sum(m)[20s:5s])", [4, 4, 4]);
        check("m unless m @ 0", [4, 4, 4]);
    }
}
