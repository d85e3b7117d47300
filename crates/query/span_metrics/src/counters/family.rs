//! Computes the samples of counters.

use super::labels::BUCKET_LABEL;
use super::metrics::{CounterValue, SpanMetric};
use super::sources::CellSource;
use super::timeline::{SampleRange, day_of};
use crate::cells::CountCell;
use crate::weight::WEIGHT_UNITS_PER_SPAN;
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
    sampled: Vec<TimeRange>,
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
        let sampled = range.sampled_intervals(&counted);
        let has_samples = !sampled.is_empty() && !bounds.is_empty();
        has_samples.then(|| CounterFamily { metric, labels: labels.clone(), bounds, sources, range, sampled })
    }

    pub fn label_sets(&self) -> impl Iterator<Item = Labels> {
        let mut labels = self.named_labels();
        self.bounds.iter().map(move |(_, bound)| labels.set(BUCKET_LABEL, bound).build())
    }

    fn named_labels(&self) -> LabelsBuilder {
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
        self.interval_count() * (size_of::<CountCell<'_>>() + (1 + self.bounds.len()) * size_of::<f64>())
    }

    fn interval_count(&self) -> usize {
        self.sampled.iter().map(|run| (run.max - run.min + 1) as usize).sum()
    }

    pub fn series(&self) -> Vec<SeriesSamples> {
        let mut cells: Vec<CountCell<'_>> = self.sources.iter().flat_map(CellSource::cells).collect();
        cells.sort_by_key(|cell| cell.interval);
        let mut cells = cells.into_iter().peekable();
        let mut times = Vec::with_capacity(self.interval_count());
        let mut values: Vec<Vec<f64>> = self.bounds.iter().map(|_| Vec::with_capacity(times.capacity())).collect();
        let mut totals = vec![0.0; usize::from(self.metric.bounds().len) + 1];
        let mut day = TimeRange::EMPTY;
        for interval in self.sampled.iter().flat_map(|run| run.min..=run.max) {
            if !day.contains(interval) {
                day = day_of(interval);
                totals.fill(0.0);
            }
            while let Some(cell) = cells.next_if(|cell| cell.interval <= interval) {
                if day.contains(cell.interval) {
                    self.add_cell(&cell, &mut totals);
                }
            }
            for (time, is_reset) in self.range.samples_of(interval) {
                times.push(time);
                self.push_values(if is_reset { &[] } else { &totals }, &mut values);
            }
        }
        let times: Arc<[i64]> = times.into();
        let series = |(labels, values)| SeriesSamples {
            times: SharedTimes::shared(&times, 0..times.len()),
            values,
            ..SeriesSamples::new(labels)
        };
        self.label_sets().zip(values).map(series).collect()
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
            let time = span.start.div_euclid(1_000_000);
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
