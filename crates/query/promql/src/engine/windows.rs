//! Evaluates range selectors and subqueries: series with a window of samples at each step.

mod histogram_differences;
mod samples;

pub(super) use samples::WindowedSamples;

use crate::{
    ast::{ExprKind, PromqlExpr, RangeEdges, TimeShift},
    engine::{
        PromqlEngine,
        window_layout::{LayoutCache, WindowLayout, steps_between},
    },
    functions::{rate::DifferenceKind, window::SampleWindow},
};
use eval::{
    EvalError,
    binary::OwnedCell,
    budget::EvalBudget,
    column::{ABSENT, SeriesColumn, StepGrid},
    value::SeriesPoints,
};
use model::{Labels, SharedTimes, TimeRange, rows::DELTA_START};
use std::{cell::RefCell, ops::Range, rc::Rc, sync::Arc};

/// One series of a range vector.
pub(super) struct RangeSeries<'a> {
    pub labels: Labels,
    pub drop_name: bool,
    samples: WindowedSamples,
    spec: &'a RangeSpec,
    grid: StepGrid,
    budget: &'a EvalBudget<'a>,
}

/// The positions of the windows of a range vector.
pub(super) struct RangeSpec {
    /// The length of the windows in milliseconds.
    pub range_ms: i64,
    pub edges: RangeEdges,
    /// The end of the first window.
    first_end: i64,
    /// All steps have the same window.
    pub is_fixed: bool,
    lookback: i64,
    layouts: RefCell<LayoutCache>,
}

impl RangeSpec {
    /// Returns how far windows extend beyond their start and end, for `anchored` and `smoothed`.
    fn margins(&self) -> (i64, i64) {
        match self.edges {
            RangeEdges::Plain => (0, 0),
            RangeEdges::Anchored => (self.lookback, 0),
            RangeEdges::Smoothed => (self.lookback, self.lookback),
        }
    }

    /// Returns the time range of all windows. The grid must have steps.
    pub(super) fn selected_range(&self, grid: StepGrid) -> TimeRange {
        let (before, after) = self.margins();
        let first = self.end(grid, 0).saturating_sub(self.range_ms).saturating_sub(before).saturating_add(1);
        TimeRange::new(first, self.end(grid, grid.steps - 1).saturating_add(after))
    }

    /// Returns the steps whose windows may have some of these times.
    fn reached_steps(&self, times: &[i64], grid: StepGrid) -> Range<usize> {
        let (Some(first), Some(last)) = (times.first(), times.last()) else { return 0..0 };
        if self.is_fixed {
            return 0..grid.steps;
        }
        let (before, after) = self.margins();
        let ends = StepGrid { start: self.first_end, ..grid };
        steps_between(ends, first.saturating_sub(after), last.saturating_add(self.range_ms).saturating_add(before))
    }

    /// Returns the layout of the reached steps for a series with these sample times.
    fn layout(&self, times: &SharedTimes, grid: StepGrid) -> Rc<WindowLayout> {
        self.layouts.borrow_mut().get_or_create(times, || {
            let ends = self.reached_steps(times, grid).map(|step| self.end(grid, step));
            WindowLayout::new(times, self.range_ms, self.margins(), ends)
        })
    }

    /// Returns the starts and ends of all windows, ascending.
    fn edge_times(&self, grid: StepGrid) -> Vec<i64> {
        let ends = (0..grid.steps).map(|step| self.end(grid, step));
        let mut edges: Vec<i64> = ends.clone().map(|end| end.saturating_sub(self.range_ms)).chain(ends).collect();
        edges.sort();
        edges
    }

    fn end(&self, grid: StepGrid, step: usize) -> i64 {
        if self.is_fixed { self.first_end } else { self.first_end + (grid.time(step) - grid.start) }
    }
}

impl RangeSeries<'_> {
    /// Returns the results of `f` for each window. With `ignores_step`, they depend only on the window.
    pub(super) fn map_windows(
        &self,
        ignores_step: bool,
        mut f: impl FnMut(usize, &SampleWindow<'_>) -> OwnedCell,
    ) -> SeriesColumn {
        let mut column = SeriesColumn::new(self.labels.clone(), self.grid.steps);
        let repeats = self.spec.is_fixed && ignores_step;
        let mut known: Option<OwnedCell> = None;
        self.for_each_window(|step, window| match &known {
            Some(known) => column.set_cell(step, known.as_cell()),
            None => match f(step, &window) {
                OwnedCell::Float(value) if !repeats => column.set(step, value),
                OwnedCell::Absent if !repeats => {}
                outcome => {
                    column.set_cell(step, outcome.as_cell());
                    known = repeats.then_some(outcome);
                }
            },
        });
        column
    }

    /// Finds the counter resets once, so that functions need not search each window for them.
    pub(super) fn find_resets(&mut self) {
        self.samples.find_resets();
    }

    /// Whether the start times of floats can change a result. A single one before all windows cannot.
    fn has_relevant_starts(&self) -> bool {
        let Some((first, others)) = self.samples.starts.split_first() else { return false };
        *first == DELTA_START
            || *first > self.spec.first_end.saturating_sub(self.spec.range_ms)
            || others.iter().any(|start| start != first)
    }

    /// Fast path of `rate`, `increase` and `delta` for series with floats only. Returns `None` for other series.
    pub(super) fn differences(&self, how: DifferenceKind) -> Option<Vec<f64>> {
        let samples = &self.samples;
        let plain = self.spec.edges == RangeEdges::Plain && !samples.has_histograms();
        if let Some(counter) = samples.computed_counter() {
            let ends = (0..self.grid.steps).map(|step| self.spec.end(self.grid, step));
            let unit_ms = if how.per_second { 1000 } else { self.spec.range_ms };
            return (plain && how.is_counter).then(|| counter.increases(ends, self.spec.range_ms, unit_ms));
        }
        if !plain || how.has_start_times && self.has_relevant_starts() {
            return None;
        }
        let layout = self.spec.layout(&samples.times, self.grid);
        let drops = how.is_counter.then(|| samples.drops());
        let reached =
            layout.differences(&samples.values, drops.unwrap_or_default(), how, &|| self.budget.is_cancelled());
        if reached.len() == self.grid.steps {
            return Some(reached);
        }

        let mut all = vec![ABSENT; self.grid.steps];
        all[self.spec.reached_steps(&samples.times, self.grid)].copy_from_slice(&reached);
        Some(all)
    }

    /// Calls `each` with the window of every step: the samples after its start up to and including its end. With
    /// extended edges it also has samples around them, within the lookback. Ends early if the query is cancelled.
    /// Empty windows may be left out, except that of step 0.
    pub(super) fn for_each_window(&self, mut each: impl FnMut(usize, SampleWindow<'_>)) {
        let (before, after) = self.spec.margins();
        let restored = self.samples.computed_counter().map(|counter| {
            WindowedSamples::from_series(counter.restore_around(self.spec.edge_times(self.grid).into_iter()))
        });
        let samples = restored.as_ref().unwrap_or(&self.samples);
        let layout = self.spec.layout(&samples.times, self.grid);
        let mut drops = 0..0;
        let mut histograms = 0..0;
        let places = samples.drops.get().map_or(&[][..], |(places, _)| places);
        let points = samples.histograms();
        let reached = self.spec.reached_steps(&samples.times, self.grid);
        let later_steps = if points.is_empty() { reached.start.max(1)..reached.end } else { 1..self.grid.steps };

        let mut floats = 0..0;
        for step in std::iter::once(0).chain(later_steps) {
            // The callback can take long.
            if self.budget.is_cancelled() {
                return;
            }
            let end = self.spec.end(self.grid, step);
            let start = end.saturating_sub(self.spec.range_ms);
            let low = start.saturating_sub(before);
            let high = end.saturating_add(after);
            floats = if reached.contains(&step) { layout.window(step - reached.start) } else { floats.end..floats.end };
            advance_window(&mut histograms, points.len(), |i| points[i].time, low, high);
            // A drop counts if both of its samples are within the window.
            while drops.end < places.len() && places[drops.end] < floats.end {
                drops.end += 1;
            }
            while drops.start < drops.end && places[drops.start] <= floats.start {
                drops.start += 1;
            }
            each(step, samples.window(floats.clone(), drops.clone(), histograms.clone(), (start, end)));
        }
    }
}

/// Advances a range of indexes to the times in `(low, high]`. Both must not decrease from call to call.
pub(super) fn advance_window(range: &mut Range<usize>, len: usize, time: impl Fn(usize) -> i64, low: i64, high: i64) {
    while range.end < len && time(range.end) <= high {
        range.end += 1;
    }
    while range.start < range.end && time(range.start) <= low {
        range.start += 1;
    }
}

impl PromqlEngine<'_> {
    pub(super) fn range_spec(
        &self,
        shift: &TimeShift,
        range_ms: i64,
        edges: RangeEdges,
        grid: StepGrid,
    ) -> Result<RangeSpec, EvalError> {
        let first_end = self.shifted_time(shift, grid.start)?;
        let is_fixed = shift.at.is_some();
        Ok(RangeSpec { range_ms, edges, first_end, is_fixed, lookback: self.lookback_ms, layouts: RefCell::default() })
    }

    /// Calls `each` for every series of a range vector.
    pub(super) fn stream_windows(
        &self,
        arg: &PromqlExpr,
        grid: StepGrid,
        each: &mut dyn FnMut(RangeSeries<'_>) -> Result<(), EvalError>,
    ) -> Result<(), EvalError> {
        if grid.steps == 0 {
            return Ok(());
        }
        let budget = self.budget;
        match &arg.without_parens().kind {
            ExprKind::Range(selector, range) => {
                let spec =
                    self.range_spec(&selector.time_shift, self.positive_millis(range)?, selector.range_edges, grid)?;
                self.select_series(&selector.matchers, spec.selected_range(grid), false, &mut |series| {
                    let labels = series.labels();
                    let series = RangeSeries {
                        labels,
                        drop_name: false,
                        samples: WindowedSamples::from_series(series),
                        spec: &spec,
                        grid,
                        budget,
                    };
                    self.count_windows(&series, grid);
                    each(series)
                })
            }
            ExprKind::Subquery(subquery) => {
                let spec = self.range_spec(
                    &subquery.time_shift,
                    self.positive_millis(&subquery.range)?,
                    RangeEdges::Plain,
                    grid,
                )?;
                let inner = self.subquery_grid(subquery, &spec, grid)?;
                let held = PromqlEngine::size_of_steps(&subquery.expr, inner);
                self.budget.charge(held)?;
                // The size of the samples of one series.
                let size = inner.steps.saturating_mul(16);
                let outcome = self.stream_subquery(&subquery.expr, inner, &mut |column| {
                    self.budget.charge(size)?;
                    let samples = WindowedSamples::from_column(&column, inner);
                    let labels = column.labels;
                    let drop_name = column.drop_name;
                    let series = RangeSeries { labels, drop_name, samples, spec: &spec, grid, budget };
                    self.count_windows(&series, grid);
                    let outcome = each(series);
                    self.budget.release(size);
                    outcome
                });
                self.budget.release(held);
                outcome
            }
            _ => Err(EvalError::execution(format!("a {} where a range vector is needed", arg.value_type().name()))),
        }
    }

    /// Returns the times between which the windows of a subquery have samples, as `(after, through]`.
    pub(super) fn subquery_bounds(spec: &RangeSpec, grid: StepGrid) -> (i64, i64) {
        (spec.end(grid, 0).saturating_sub(spec.range_ms), spec.end(grid, grid.steps.saturating_sub(1)))
    }

    /// Evaluates a range vector as the result of an instant query.
    pub(super) fn evaluate_range_vector(
        &self,
        expr: &PromqlExpr,
        grid: StepGrid,
    ) -> Result<Vec<SeriesPoints>, EvalError> {
        let mut out: Vec<SeriesPoints> = Vec::new();
        self.stream_windows(expr, grid, &mut |series| {
            let labels = match series.drop_name {
                true => series.labels.without(eval::aggregate::is_reserved),
                false => series.labels.clone(),
            };
            let mut points = SeriesPoints { labels: Some(labels), ..SeriesPoints::default() };
            let mut sample_count = 0;
            series.for_each_window(|_, window| sample_count += window.sample_count());
            self.budget.check_available(16 * sample_count)?;

            series.for_each_window(|_, window| {
                points.points.extend(window.floats());
                points.histograms.extend(window.histograms.iter().map(|h| (h.time, Arc::new(h.value.to_model()))));
            });
            if !points.points.is_empty() || !points.histograms.is_empty() {
                self.budget.charge(16 * points.points.len() + 200 * points.histograms.len() + 128)?;
                out.push(points);
            }
            Ok(())
        })?;
        self.budget.sort_by(&mut out, SeriesPoints::compare_labels)?;
        if out.windows(2).any(|pair| pair[0].labels == pair[1].labels) {
            return Err(EvalError::execution("vector cannot contain metrics with the same labelset"));
        }
        Ok(out)
    }
}
