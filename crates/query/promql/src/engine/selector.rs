//! Evaluates instant selectors: picks the sample of each series for each step.

use crate::{
    ast::{AtModifier, DurationExpr, QueryPosition, RangeEdges, SeriesSelector, TimeShift},
    engine::{PromqlEngine, SeriesSink, computed_counter::restore_at, histogram_totals, window_layout::steps_between},
    functions::window::WindowAnnotations,
};
use eval::{
    EvalError,
    column::{SeriesColumn, StepGrid, is_absent},
    histogram::NativeHistogram,
    source::{SampleSelection, SelectHints},
};
use model::{Histogram, Matcher, SeriesSamples, TimeRange, rows::DELTA_START};
use std::sync::Arc;

/// Which field of the picked sample is returned.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SampleField {
    Value,
    /// Unix seconds.
    Time,
    /// Unix seconds, or 0 if the sample has no start time.
    StartTime,
}

/// Whether a histogram sample is a stale marker.
pub(super) fn is_stale(histogram: &Histogram) -> bool {
    is_absent(histogram.sum)
}

impl PromqlEngine<'_> {
    /// Applies `offset` and `@` to the time of a step.
    pub(super) fn shifted_time(&self, shift: &TimeShift, time: i64) -> Result<i64, EvalError> {
        let offset = shift.offset.as_ref().map_or(Ok(0), |span| self.millis(span))?;
        let base = match shift.at {
            None => time,
            Some(AtModifier::Time(at)) => at,
            Some(AtModifier::Start) => self.query_times.start,
            Some(AtModifier::End) => self.query_times.end,
        };
        Ok(base.saturating_sub(offset))
    }

    /// Returns the time range that a selector reads. The grid must have steps.
    pub(super) fn selected_range(
        &self,
        selector: &SeriesSelector,
        range: Option<&DurationExpr>,
        grid: StepGrid,
    ) -> Result<TimeRange, EvalError> {
        if let Some(range) = range {
            let spec =
                self.range_spec(&selector.time_shift, self.positive_millis(range)?, selector.range_edges, grid)?;
            return Ok(spec.selected_range(grid));
        }
        let first = self.shifted_time(&selector.time_shift, grid.start)?;
        let last = self.shifted_time(&selector.time_shift, grid.end())?;
        let after = if selector.range_edges == RangeEdges::Smoothed { self.lookback_ms } else { 0 };
        Ok(TimeRange::new(first.saturating_sub(self.lookback_ms).saturating_add(1), last.saturating_add(after)))
    }

    /// Extends a time range to detect counter resets, if reset hints are needed.
    pub(super) fn extend_for_reset_hints(&self, range: TimeRange, are_needed: bool) -> TimeRange {
        let before = if are_needed { self.lookback_ms } else { 0 };
        TimeRange::new(range.min.saturating_sub(before), range.max)
    }

    /// Whether selectors that need reset hints need no buckets besides. Query statistics count buckets.
    pub(super) fn totals_suffice(&self) -> bool {
        self.options.sample_stats.is_none() && !histogram_totals::totals_need_buckets(self.root)
    }

    /// Calls `each` for every matching series with its samples in `range`. The series is charged meanwhile.
    /// With `newest_only`, older samples may be missing.
    pub(super) fn select_series(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        newest_only: bool,
        each: &mut dyn FnMut(SeriesSamples) -> Result<(), EvalError>,
    ) -> Result<(), EvalError> {
        let hints = self.needs_reset_hints.get();
        let skips_buckets = hints && self.totals_suffice();
        let range = self.extend_for_reset_hints(range, hints);
        // A reset hint comes from the sample before.
        let used =
            SelectHints { newest_only: newest_only && !hints, totals_only: skips_buckets, ..SelectHints::default() };
        let runs = self.source.select_runs(&SampleSelection { matchers, range, hints: used }, 1)?;

        for series in runs.into_iter().flatten() {
            self.budget.check_cancelled()?;
            let mut series = series?;
            if hints {
                histogram_totals::fill_reset_hints(&mut series);
            }
            if skips_buckets {
                histogram_totals::remove_buckets(&mut series);
            }
            let size = series.memory_bytes();
            self.budget.charge(size)?;
            each(series)?;
            self.budget.release(size);
        }
        Ok(())
    }

    /// `at` is the position of the selector in the query.
    pub(super) fn stream_selector(
        &self,
        selector: &SeriesSelector,
        at: QueryPosition,
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        if selector.range_edges == RangeEdges::Smoothed {
            return self.stream_smoothed_selector(selector, at, grid, sink);
        }
        self.stream_selector_field(selector, grid, SampleField::Value, sink)
    }

    /// Picks the newest sample within the lookback of each step, unless it is a stale marker.
    pub(super) fn stream_selector_field(
        &self,
        selector: &SeriesSelector,
        grid: StepGrid,
        what: SampleField,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        if grid.steps == 0 {
            return Ok(());
        }
        let first = self.shifted_time(&selector.time_shift, grid.start)?;
        let fixed = selector.time_shift.at.is_some();
        let time_of = |step: usize| if fixed { first } else { first + (grid.time(step) - grid.start) };
        let range = self.selected_range(selector, None, grid)?;
        let cells = grid.steps * 8;
        self.select_series(&selector.matchers, range, grid.steps == 1, &mut |series| {
            let series = restore_at(series, (0..grid.steps).map(time_of));
            self.budget.charge(cells)?;
            let mut column = SeriesColumn::new(series.labels(), grid.steps);
            if what == SampleField::Value && !fixed && series.histograms.is_empty() {
                pick_floats(&series, first, self.lookback_ms, grid, &mut column);
            } else {
                let mut picker = SamplePicker::new(&series, self.lookback_ms);
                for step in self.budget.steps(0..grid.steps) {
                    picker.pick(time_of(step), step, what, &mut column);
                }
            }

            self.count_instants(&column, what, grid);
            let outcome = if column.is_empty() { Ok(()) } else { sink(column) };
            self.budget.release(cells);
            outcome
        })
    }

    /// `selector smoothed`: interpolates between the samples before and after each step.
    fn stream_smoothed_selector(
        &self,
        selector: &SeriesSelector,
        at: QueryPosition,
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        if grid.steps == 0 {
            return Ok(());
        }
        let first = self.shifted_time(&selector.time_shift, grid.start)?;
        let fixed = selector.time_shift.at.is_some();
        let time_of = |step: usize| if fixed { first } else { first + (grid.time(step) - grid.start) };
        let range = self.selected_range(selector, None, grid)?;
        self.select_series(&selector.matchers, range, false, &mut |series| {
            let series = restore_at(series, (0..grid.steps).map(time_of));
            let labels = series.labels();
            let mut annotations = WindowAnnotations::new(labels.metric_name());
            let mut column = SeriesColumn::new(labels.clone(), grid.steps);
            let samples = super::windows::WindowedSamples::from_series(series);
            for step in 0..grid.steps {
                self.budget.check_cancelled()?;
                let outcome = crate::functions::extended::smoothed_value(
                    &samples.whole_window(),
                    time_of(step),
                    self.lookback_ms,
                    &mut annotations,
                );
                column.set_cell(step, outcome.as_cell());
            }
            self.add_annotations(at, annotations.items);
            self.count_instants(&column, SampleField::Value, grid);
            if column.is_empty() { Ok(()) } else { sink(column) }
        })
    }
}

/// Fast path of [`SamplePicker`] for series without histograms.
fn pick_floats(series: &SeriesSamples, first: i64, lookback: i64, grid: StepGrid, column: &mut SeriesColumn) {
    let times = &series.times[..];
    let values = &series.values[..];
    let (Some(oldest), Some(newest)) = (times.first(), times.last()) else { return };
    let mut next = 0;
    for step in steps_between(StepGrid { start: first, ..grid }, *oldest, newest.saturating_add(lookback)) {
        let time = first + (grid.time(step) - grid.start);
        while times.get(next).is_some_and(|t| *t <= time) {
            next += 1;
        }
        // A stale marker has the same bits as an absent value.
        if next > 0 && times[next - 1] > time.saturating_sub(lookback) {
            column.set(step, values[next - 1]);
        }
    }
}

fn start_seconds(start: i64) -> f64 {
    if start == DELTA_START { 0.0 } else { start as f64 / 1000.0 }
}

/// Picks samples for ascending times.
struct SamplePicker<'s> {
    series: &'s SeriesSamples,
    lookback: i64,
    /// The number of floats and histograms up to the current time.
    floats: usize,
    histograms: usize,
    /// The last picked histogram and its time, converted for evaluation.
    picked: Option<(i64, Arc<NativeHistogram>)>,
}

impl<'s> SamplePicker<'s> {
    fn new(series: &'s SeriesSamples, lookback: i64) -> SamplePicker<'s> {
        SamplePicker { series, lookback, floats: 0, histograms: 0, picked: None }
    }

    fn pick(&mut self, time: i64, step: usize, what: SampleField, column: &mut SeriesColumn) {
        let series = self.series;
        while series.times.get(self.floats).is_some_and(|t| *t <= time) {
            self.floats += 1;
        }
        while series.histograms.get(self.histograms).is_some_and(|h| h.time <= time) {
            self.histograms += 1;
        }
        let float = self.floats.checked_sub(1);
        let histogram = self.histograms.checked_sub(1).map(|at| &series.histograms[at]);
        let float_time = float.map_or(i64::MIN, |at| series.times[at]);
        let oldest = time.saturating_sub(self.lookback);
        if let Some(histogram) = histogram
            && histogram.time > float_time
        {
            if histogram.time <= oldest || is_stale(&histogram.value) {
                return;
            }
            match what {
                SampleField::Time => column.set(step, histogram.time as f64 / 1000.0),
                SampleField::StartTime => column.set(step, start_seconds(histogram.start)),
                SampleField::Value => {
                    let known = self.picked.as_ref().filter(|(time, _)| *time == histogram.time);
                    let native = match known {
                        Some((_, native)) => Arc::clone(native),
                        None => Arc::new(NativeHistogram::from_model(&histogram.value)),
                    };
                    self.picked = Some((histogram.time, Arc::clone(&native)));
                    column.set_histogram(step, native);
                }
            }
            return;
        }
        let Some(at) = float else { return };
        if float_time <= oldest || is_absent(series.values[at]) {
            return;
        }
        column.set(
            step,
            match what {
                SampleField::Value => series.values[at],
                SampleField::Time => float_time as f64 / 1000.0,
                SampleField::StartTime => series.starts.get(at).copied().map_or(0.0, start_seconds),
            },
        );
    }
}
