//! The series that the rules of a batch read: stored ones, and those that earlier rules have just recorded.

use super::shared_read::SharedRead;
use super::{MAX_SHARED_BYTES, RecordingTarget};
use crate::ast::PromqlExpr;
use crate::options::PromqlOptions;
use eval::source::{LabelTask, PushdownPlan, SampleSelection, SeriesIter, SeriesSource, SourceError, select_series};
use eval::value::{QueryValue, SampleValue};
use model::histogram::ResetHint;
use model::rows::HistogramSample;
use model::{Histogram, Labels, LabelsBuilder, Matcher, SeriesSamples, TimeRange};
use std::cell::Cell;
use std::collections::BTreeMap;

pub struct BatchSeries<'a> {
    stored: &'a dyn SeriesSource,
    /// The same series for shared reads, which must give up early if there are many.
    bounded: &'a dyn SeriesSource,
    shared_reads: Vec<SharedRead<'a>>,
    shared_bytes_left: Cell<usize>,
    /// Unix milliseconds.
    time: i64,
    recorded: BTreeMap<Labels, SampleValue>,
}

impl<'a> BatchSeries<'a> {
    /// Each selector reads on its own, until [`Self::share_reads`].
    pub fn new(stored: &'a dyn SeriesSource, time: i64) -> BatchSeries<'a> {
        BatchSeries {
            stored,
            bounded: stored,
            shared_reads: Vec::new(),
            shared_bytes_left: Cell::new(MAX_SHARED_BYTES),
            time,
            recorded: BTreeMap::new(),
        }
    }

    /// Lets the selectors of `exprs` share reads from `bounded`. It has the same series as the first source, and may
    /// fail as [`model::Reason::Unprocessable`] if a read exceeds [`MAX_SHARED_BYTES`].
    pub fn share_reads(&mut self, exprs: &'a [PromqlExpr], bounded: &'a dyn SeriesSource, options: &PromqlOptions) {
        self.bounded = bounded;
        self.shared_reads = SharedRead::plan(exprs, self.time, options);
    }

    pub fn has_too_many_series(&self) -> bool {
        self.shared_reads.iter().any(SharedRead::is_too_large)
    }

    /// Shows the result of a recording rule to later rules, unless it has equal labels or too many series. They see it
    /// even if a distributor refuses it afterwards.
    pub fn record(&mut self, target: &RecordingTarget, result: QueryValue) {
        let samples = match result {
            QueryValue::Vector(samples) => samples.into_iter().map(|sample| (sample.labels, sample.value)).collect(),
            QueryValue::Scalar(points) => {
                points.into_iter().map(|(_, value)| (Labels::empty(), SampleValue::Float(value))).collect()
            }
            QueryValue::Matrix(_) | QueryValue::String { .. } => Vec::new(),
        };
        let count = samples.len();
        let series: BTreeMap<_, _> =
            samples.into_iter().map(|(labels, value)| (target.label(&labels), value)).collect();
        if series.len() == count && (target.limit == 0 || count <= target.limit) {
            for (labels, value) in series {
                // The store keeps the first of two samples with one time, too.
                self.recorded.entry(labels).or_insert(value);
            }
        }
    }

    fn select_recorded(&self, matchers: &[Matcher], range: TimeRange) -> BTreeMap<Labels, SeriesSamples> {
        let visible = self.recorded.iter().filter(|_| range.contains(self.time));
        let matching = visible.filter(|(labels, _)| Matcher::all_match(matchers, *labels));
        matching.map(|(labels, value)| (labels.clone(), single_sample(labels, self.time, value))).collect()
    }

    fn find_shared_read(&self, matchers: &[Matcher], range: TimeRange) -> Result<Option<&SharedRead<'a>>, SourceError> {
        let Some(read) = self.shared_reads.iter().find(|read| read.covers(matchers, range)) else { return Ok(None) };
        Ok(read.load(self.bounded, &self.shared_bytes_left)?.then_some(read))
    }

    /// Whether the stored source alone answers a selector, with all its means to do so cheaply.
    fn is_passed_on(&self, matchers: &[Matcher], range: TimeRange) -> Result<bool, SourceError> {
        let is_recorded = || self.recorded.keys().any(|labels| Matcher::all_match(matchers, labels));
        Ok(self.find_shared_read(matchers, range)?.is_none() && !is_recorded())
    }

    /// Returns stored series, from a shared read if there is one, together with the recorded samples.
    fn select_merged(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        let mut stored: SeriesIter<'_> = match self.find_shared_read(matchers, range)? {
            Some(read) => Box::new(read.select(matchers, range).into_iter().map(Ok)),
            None => select_series(self.stored, matchers, range)?,
        };
        let mut recorded = self.select_recorded(matchers, range);
        if recorded.is_empty() {
            return Ok(stored);
        }
        stored = Box::new(stored.fuse());
        Ok(Box::new(std::iter::from_fn(move || match stored.next() {
            Some(Ok(mut series)) => {
                if let Some(newest) = recorded.remove(&series.labels()) {
                    series.merge(newest);
                }
                Some(Ok(series))
            }
            Some(Err(error)) => Some(Err(error)),
            None => recorded.pop_first().map(|(_, series)| Ok(series)),
        })))
    }
}

impl SeriesSource for BatchSeries<'_> {
    fn select_runs(&self, selection: &SampleSelection<'_>, ways: usize) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        if self.is_passed_on(selection.matchers, selection.range)? {
            return self.stored.select_runs(selection, ways);
        }
        Ok(vec![self.select_merged(selection.matchers, selection.range)?])
    }

    fn push_down(&self, selection: &SampleSelection<'_>, task: &[u8]) -> Result<Option<PushdownPlan<'_>>, SourceError> {
        if self.is_passed_on(selection.matchers, selection.range)? {
            self.stored.push_down(selection, task)
        } else {
            Ok(None)
        }
    }

    fn divide_by_label(&self, _: &LabelTask<'_>) -> Result<Option<Vec<Vec<u8>>>, SourceError> {
        Ok(None)
    }

    fn pushdown_start(&self, matchers: &[Matcher], range: TimeRange) -> Option<i64> {
        // The read that follows reports the error.
        self.is_passed_on(matchers, range).ok()?.then(|| self.stored.pushdown_start(matchers, range))?
    }

    fn slice_end(&self, matchers: &[Matcher], range: TimeRange) -> Result<Option<i64>, SourceError> {
        self.stored.slice_end(matchers, range)
    }
}

impl RecordingTarget {
    /// Returns the bytes that its labels add to a result.
    pub fn added_bytes(&self, result: &QueryValue) -> usize {
        let count = if let QueryValue::Vector(samples) = result { samples.len() } else { 1 };
        count * self.labels.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>()
    }

    fn label(&self, labels: &Labels) -> Labels {
        let mut recorded = LabelsBuilder::from(labels);
        for (name, value) in &self.labels {
            recorded.set(name, value);
        }
        recorded.build()
    }
}

fn single_sample(labels: &Labels, time: i64, value: &SampleValue) -> SeriesSamples {
    let mut series = SeriesSamples::new(labels.clone());
    match value {
        SampleValue::Float(value) => {
            series.times.push(time);
            series.values.push(*value);
        }
        SampleValue::Histogram(value) => {
            // The hint refers to the previous sample of the source, not to that of the recorded series.
            let reset = if value.reset == ResetHint::Gauge { ResetHint::Gauge } else { ResetHint::Unknown };
            let value = Histogram { reset, ..Histogram::clone(value) }.into();
            series.histograms.push(HistogramSample { time, start: 0, value });
        }
    }
    series
}
