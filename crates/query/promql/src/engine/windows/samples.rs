//! The samples of one series, in the form that windows refer to.

use crate::{
    engine::{computed_counter::ComputedCounter, selector::is_stale},
    functions::{
        rate::find_steady_runs,
        window::{HistogramPoint, SampleWindow},
    },
};
use eval::{
    column::{ColumnCell, SeriesColumn, StepGrid, is_absent},
    histogram::NativeHistogram,
};
use model::rows::retain_flagged;
use model::{SeriesSamples, SharedTimes, histogram::ResetHint, rows::HistogramSample};
use std::{cell::OnceCell, ops::Range, sync::Arc};

/// The samples of one series, without stale markers.
pub struct WindowedSamples {
    pub(super) times: SharedTimes,
    pub(super) values: Vec<f64>,
    pub(super) starts: Vec<i64>,
    pub(super) repeat_ms: i64,
    /// The indexes of values that are less than their predecessors, and these predecessors: the counter resets.
    /// Gauges have many, so they are found only for functions of counters.
    pub(super) drops: OnceCell<(Vec<usize>, Vec<f64>)>,
    /// Empty for subqueries.
    pub(super) stored_histograms: Vec<HistogramSample>,
    /// Converted on first use.
    histograms: OnceCell<Vec<HistogramPoint>>,
}

impl WindowedSamples {
    /// Converts a stored series. Samples are copied only if there are stale markers.
    pub fn from_series(series: SeriesSamples) -> WindowedSamples {
        let SeriesSamples { mut times, mut values, mut starts, mut histograms, repeat_ms, .. } = series;
        // Most series have none. This loop has no branches, so it is vectorized.
        if values.iter().fold(false, |found, value| found | is_absent(*value)) {
            let live: Vec<bool> = values.iter().map(|value| !is_absent(*value)).collect();
            retain_flagged(times.to_mut(), &live);
            retain_flagged(&mut values, &live);
            retain_flagged(&mut starts, &live);
        }
        histograms.retain(|sample| !is_stale(&sample.value));
        WindowedSamples {
            times,
            values,
            starts,
            repeat_ms,
            drops: OnceCell::new(),
            stored_histograms: histograms,
            histograms: OnceCell::new(),
        }
    }

    pub(super) fn computed_counter(&self) -> Option<ComputedCounter<'_>> {
        let WindowedSamples { times, values, starts, repeat_ms, .. } = self;
        (*repeat_ms > 0).then(|| ComputedCounter { times, values, starts, repeat_ms: *repeat_ms })
    }

    pub(super) fn has_histograms(&self) -> bool {
        !self.stored_histograms.is_empty() || !self.histograms().is_empty()
    }

    #[inline]
    pub(super) fn histograms(&self) -> &[HistogramPoint] {
        self.histograms.get_or_init(|| {
            let convert = |sample: &HistogramSample| HistogramPoint {
                time: sample.time,
                start: sample.start,
                value: Arc::new(NativeHistogram::from_model(&sample.value)),
                steady_run: 0,
            };
            let mut points: Vec<HistogramPoint> = self.stored_histograms.iter().map(convert).collect();
            if self.drops.get().is_some() {
                find_steady_runs(&mut points);
            }
            points
        })
    }

    pub(super) fn find_resets(&mut self) {
        self.drops();
        if let Some(points) = self.histograms.get_mut() {
            find_steady_runs(points);
        }
    }

    pub(super) fn drops(&self) -> (&[usize], &[f64]) {
        let (places, before) = self.drops.get_or_init(|| {
            // Most counters have none. This loop has no branches, so it is vectorized.
            if !self.values.windows(2).fold(false, |found, pair| found | (pair[1] < pair[0])) {
                return Default::default();
            }
            let pairs = (1..).zip(self.values.windows(2));
            pairs.filter(|(_, pair)| pair[1] < pair[0]).map(|(place, pair)| (place, pair[0])).unzip()
        });
        (places, before)
    }

    /// Converts the values of a subquery to samples.
    pub fn from_column(column: &SeriesColumn, grid: StepGrid) -> WindowedSamples {
        let steps = column.occupied_steps();
        let mut times: Vec<i64> = Vec::with_capacity(steps.len());
        let mut values = Vec::with_capacity(steps.len());
        let mut histograms: Vec<HistogramPoint> = Vec::new();
        for step in steps {
            match column.get(step) {
                ColumnCell::Absent => {}
                ColumnCell::Float(value) => {
                    times.push(grid.time(step));
                    values.push(value);
                }
                ColumnCell::Histogram(histogram) => {
                    let value = without_reset_hint(histogram, histograms.last().map(|h| &h.value), column, step);
                    histograms.push(HistogramPoint { time: grid.time(step), start: 0, value, steady_run: 0 });
                }
            }
        }

        let (starts, drops, stored_histograms) = Default::default();
        WindowedSamples {
            times: times.into(),
            values,
            starts,
            repeat_ms: 0,
            drops,
            stored_histograms,
            histograms: histograms.into(),
        }
    }

    /// Returns all samples as one window.
    pub fn whole_window(&self) -> SampleWindow<'_> {
        let drops = 0..self.drops.get().map_or(0, |(places, _)| places.len());
        self.window(0..self.times.len(), drops, 0..self.histograms().len(), (i64::MIN, i64::MAX))
    }

    #[inline]
    pub(super) fn window(
        &self,
        floats: Range<usize>,
        drops: Range<usize>,
        histograms: Range<usize>,
        bounds: (i64, i64),
    ) -> SampleWindow<'_> {
        SampleWindow {
            times: &self.times[floats.clone()],
            offset: floats.start,
            values: &self.values[floats.clone()],
            starts: if self.starts.is_empty() { &[] } else { &self.starts[floats] },
            drops: self.drops.get().map(|(_, before)| &before[drops]),
            histograms: &self.histograms()[histograms],
            start: bounds.0,
            end: bounds.1,
            repeat_ms: self.repeat_ms,
        }
    }
}

/// Removes the reset hint, since a subquery repeats and skips samples and the hint refers to the previous stored
/// sample.
fn without_reset_hint(
    histogram: &Arc<NativeHistogram>,
    last: Option<&Arc<NativeHistogram>>,
    column: &SeriesColumn,
    step: usize,
) -> Arc<NativeHistogram> {
    if !matches!(histogram.reset, ResetHint::Yes | ResetHint::No) {
        return Arc::clone(histogram);
    }
    let repeated =
        step > 0 && matches!(column.get(step - 1), ColumnCell::Histogram(before) if Arc::ptr_eq(before, histogram));
    match last {
        Some(last) if repeated => Arc::clone(last),
        _ => Arc::new(NativeHistogram { reset: ResetHint::Unknown, ..NativeHistogram::clone(histogram) }),
    }
}
