//! Computes the samples of counters.

use super::labels::BUCKET_LABEL;
use super::metrics::{CounterValue, SpanMetric};
use super::sources::CellSource;
use super::timeline::{INTERVAL_MILLIS, SampleRange, SampleRun, day_of};
use crate::cells::CountCell;
use crate::weight::WEIGHT_UNITS_PER_SPAN;
use eval::duration_histogram::DurationHistogram;
use model::labels::METRIC_NAME;
use model::{Exemplar, Labels, LabelsBuilder, SeriesSamples, SharedTimes, TimeRange};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The name of the metric, the bucket, and the place of a label set in a list.
const ADDED_LABEL_BYTES: usize = 128;

/// The selected series of one metric that differ only in their bucket. It has no samples until they are requested.
pub struct CounterFamily {
    metric: &'static SpanMetric,
    /// Without the name and the bucket, so that all metrics share them.
    labels: Labels,
    /// For each series, its bucket and the value of `le`.
    bounds: Arc<[(usize, String)]>,
    sources: Vec<CellSource>,
    range: SampleRange,
    sampled: Vec<SampleRun>,
}

impl CounterFamily {
    /// Returns `None` if there are no samples.
    pub(super) fn new(
        metric: &'static SpanMetric,
        labels: &Labels,
        bounds: Arc<[(usize, String)]>,
        sources: Vec<CellSource>,
        range: SampleRange,
    ) -> Option<CounterFamily> {
        let mut counted: Vec<i64> = sources.iter().flat_map(CellSource::first_intervals).collect();
        counted.sort_unstable();
        let sampled = range.sample_runs(&counted);
        let has_samples = !sampled.is_empty() && !bounds.is_empty();
        has_samples.then(|| CounterFamily { metric, labels: labels.clone(), bounds, sources, range, sampled })
    }

    pub fn label_sets(&self) -> impl Iterator<Item = Labels> {
        let mut labels = self.named_labels();
        self.bounds.iter().map(move |(_, bound)| labels.set(BUCKET_LABEL, bound).build())
    }

    /// Is empty for calls.
    pub fn service(&self) -> &str {
        self.labels.value("service")
    }

    /// Returns the labels that all series have.
    pub fn named_labels(&self) -> LabelsBuilder {
        let mut labels = LabelsBuilder::from(&self.labels);
        labels.set(METRIC_NAME, self.metric.name);
        labels
    }

    /// Returns each label that occurs in [`Self::label_sets`] once, without building them.
    pub fn distinct_labels(&self) -> impl Iterator<Item = (&str, &str)> {
        let bounds = self.bounds.iter().filter(|(_, bound)| !bound.is_empty());
        let buckets = bounds.map(|(_, bound)| (BUCKET_LABEL, bound.as_str()));
        self.labels.iter().chain([(METRIC_NAME, self.metric.name)]).chain(buckets)
    }

    /// Returns about the memory that [`Self::label_sets`] need together.
    pub fn label_set_bytes(&self) -> usize {
        self.bounds.len() * (self.labels.packed().len() + ADDED_LABEL_BYTES)
    }

    /// Returns the memory of the family without its labels and samples.
    pub(super) fn memory_bytes(&self) -> usize {
        let lists = size_of_val(&self.sources[..]) + size_of_val(&self.sampled[..]);
        size_of::<CounterFamily>() + lists
    }

    /// Returns about the memory that [`Self::series`] needs.
    pub fn sample_bytes(&self) -> usize {
        let samples = self.sources.iter().flat_map(CellSource::cells).count() + 2 * self.sampled.len();
        samples * (size_of::<CountCell<'_>>() + (3 + self.bounds.len()) * size_of::<f64>())
    }

    /// Removes the samples of some ascending, disjoint ranges of milliseconds.
    pub fn hide(&mut self, gaps: &[TimeRange]) {
        self.sampled = self.sampled.iter().flat_map(|run| run.without(gaps)).collect();
    }

    pub fn has_samples(&self) -> bool {
        !self.sampled.is_empty()
    }

    /// Adds the spans by which the samples of the range increase.
    pub fn add_durations(&self, all: &mut DurationHistogram) {
        for cell in self.sources.iter().flat_map(CellSource::cells) {
            let is_sampled = || self.sampled.iter().any(|run| run.intervals.contains(cell.interval));
            if self.range.millis.contains(cell.interval * INTERVAL_MILLIS) && is_sampled() {
                cell.add_durations(all, 1.0);
            }
        }
    }

    /// Returns the series without their repeated samples; see [`SeriesSamples::repeat_ms`].
    pub fn series(&self) -> impl Iterator<Item = SeriesSamples> + Send + use<> {
        let mut cells: Vec<CountCell<'_>> = self.sources.iter().flat_map(CellSource::cells).collect();
        cells.sort_by_key(|cell| cell.interval);
        let mut cells = cells.into_iter().peekable();

        let mut times = Vec::new();
        let mut starts = Vec::new();
        let mut values = vec![Vec::new(); self.bounds.len()];
        let mut totals = vec![0.0; usize::from(self.metric.bounds().len) + 1];
        let mut day = TimeRange::EMPTY;
        for SampleRun { intervals, start_ms } in &self.sampled {
            if !day.contains(intervals.min) {
                day = day_of(intervals.min);
                totals.fill(0.0);
            }
            let mut next = Some(intervals.min);
            while let Some(interval) = next {
                while let Some(cell) = cells.next_if(|cell| cell.interval <= interval) {
                    if day.contains(cell.interval) {
                        self.add_cell(&cell, &mut totals);
                    }
                }
                times.push(interval * INTERVAL_MILLIS);
                starts.push(*start_ms);
                self.push_values(&totals, &mut values);

                let next_change = cells.peek().map_or(i64::MAX, |cell| cell.interval);
                next = (interval < intervals.max).then_some(next_change.min(intervals.max));
            }
        }

        let times: Arc<[i64]> = times.into();
        let series = move |(labels, values)| SeriesSamples {
            times: SharedTimes::shared(&times, 0..times.len()),
            values,
            starts: starts.clone(),
            repeat_ms: INTERVAL_MILLIS,
            ..SeriesSamples::new(labels)
        };
        Vec::from_iter(self.label_sets()).into_iter().zip(values).map(series)
    }

    #[inline]
    fn add_cell(&self, cell: &CountCell<'_>, totals: &mut [f64]) {
        let weight = if cell.is_estimate { 1.0 / WEIGHT_UNITS_PER_SPAN } else { 1.0 };
        match self.metric.value {
            CounterValue::Count => totals[0] += weight * cell.count as f64,
            CounterValue::Seconds => totals[0] += cell.nanos as f64,
            CounterValue::Buckets => {
                cell.classes()
                    .for_each(|(class, count)| totals[self.metric.bucket_of_class(class)] += weight * count as f64);
            }
        }
    }

    /// Gives each series the sum of the totals up to its bucket.
    #[inline]
    fn push_values(&self, totals: &[f64], values: &mut [Vec<f64>]) {
        let unit = if self.metric.value == CounterValue::Seconds { 1e9 } else { 1.0 };
        let mut totals = totals.iter();
        let mut next_bucket = 0;
        let mut sum = 0.0;
        for ((bucket, _), values) in self.bounds.iter().zip(values) {
            sum = totals.by_ref().take(bucket + 1 - next_bucket).fold(sum, |sum, total| sum + total);
            next_bucket = bucket + 1;
            values.push(sum / unit);
        }
    }

    /// Returns the slowest spans of the range, each at the series of its bucket.
    pub fn exemplars(&self) -> BTreeMap<Labels, Vec<Exemplar>> {
        let mut all: BTreeMap<Labels, Vec<Exemplar>> = BTreeMap::new();
        let sources = self.sources.iter().filter(|_| self.metric.value == CounterValue::Buckets);
        for span in sources.flat_map(CellSource::exemplars) {
            let time = span.end().div_euclid(1_000_000);
            let own_bucket = usize::from(self.metric.bounds().bucket_of(span.nanos));
            if self.range.millis.contains(time)
                && let Some((_, bound)) = self.bounds.iter().find(|(bucket, _)| *bucket == own_bucket)
            {
                let ids = [("trace_id", span.trace_id.to_string()), ("span_id", span.span_id.to_string())];
                let exemplar = Exemplar { labels: Labels::from_pairs(ids), value: span.nanos as f64 / 1e9, time };
                all.entry(self.named_labels().set(BUCKET_LABEL, bound).build()).or_default().push(exemplar);
            }
        }
        all
    }
}
