//! Evaluates a range function over a single window that is too long to be read at once, as in `increase(m[1y])`. The
//! window is read in consecutive slices, and each series keeps a [`WindowFold`].

use crate::{
    ast::{ExprKind, PromqlExpr, QueryPosition, RangeEdges},
    engine::{PromqlEngine, SeriesSink, windows::WindowedSamples},
    functions::{rate, window::WindowAnnotations, window_fold::WindowFold},
};
use eval::{
    EvalError,
    budget::EvalBudget,
    column::{SeriesColumn, StepGrid},
    source::SampleSelection,
};
use model::{Labels, Matcher, TimeRange, lock};
use std::collections::HashMap;
use std::sync::Mutex;

/// A call of a range function that is evaluated in slices.
pub(super) struct LongWindow<'e> {
    empty_fold: WindowFold,
    input: WindowInput<'e>,
    times: TimeRange,
    /// The position of the range vector in the query.
    position: QueryPosition,
}

enum WindowInput<'e> {
    Selector(&'e [Matcher]),
    Subquery(&'e PromqlExpr, StepGrid),
}

/// The labels of a series, and whether its name is marked for removal.
type FoldKey = (Labels, bool);

/// A hash table has up to twice as many slots as entries.
const ENTRY_BYTES: usize = 2 * size_of::<(FoldKey, WindowFold)>();

/// The folds of all series. Threads share it, but never a series.
struct SeriesFolds {
    empty_fold: WindowFold,
    state: Mutex<SeriesFoldsState>,
}

#[derive(Default)]
struct SeriesFoldsState {
    by_series: HashMap<FoldKey, WindowFold>,
    charged_bytes: usize,
    has_histograms: bool,
}

impl SeriesFolds {
    fn add(&self, key: FoldKey, samples: &WindowedSamples, budget: &EvalBudget<'_>) -> Result<(), EvalError> {
        let part = samples.whole_window();
        let known = lock(&self.state).by_series.get(&key).copied();
        let mut fold = known.unwrap_or(self.empty_fold);
        fold.add(&part);

        let added_bytes = if known.is_some() { 0 } else { ENTRY_BYTES + key.0.packed().len() };
        budget.charge(added_bytes)?;
        let mut state = lock(&self.state);
        state.charged_bytes += added_bytes;
        state.has_histograms |= !part.histograms.is_empty();
        state.by_series.insert(key, fold);
        Ok(())
    }
}

impl PromqlEngine<'_> {
    /// Returns a plan if `expr` calls a function that has a fold, all steps have the same window, and the source
    /// divides that window.
    pub(super) fn plan_long_window<'e>(
        &self,
        expr: &'e PromqlExpr,
        grid: StepGrid,
    ) -> Result<Option<LongWindow<'e>>, EvalError> {
        let ExprKind::Call { function, args } = &expr.kind else { return Ok(None) };
        let [arg] = &args[..] else { return Ok(None) };
        let Some(empty_fold) = WindowFold::new(function.name, self.options.start_timestamps) else { return Ok(None) };
        let has_one_window = |is_fixed: bool| grid.steps == 1 || is_fixed && grid.steps > 0;
        let plan = |input, times| LongWindow { empty_fold, input, times, position: arg.position };

        match &arg.without_parens().kind {
            ExprKind::Range(selector, length)
                if selector.range_edges == RangeEdges::Plain && has_one_window(selector.time_shift.at.is_some()) =>
            {
                let times = self.selected_range(selector, Some(length), grid)?;
                let is_long = self.source.slice_end(&selector.matchers, times)?.is_some_and(|end| end < times.max);
                Ok(is_long.then(|| plan(WindowInput::Selector(&selector.matchers), times)))
            }
            ExprKind::Subquery(subquery) if has_one_window(subquery.time_shift.at.is_some()) => {
                let length_ms = self.positive_millis(&subquery.range)?;
                let spec = self.range_spec(&subquery.time_shift, length_ms, RangeEdges::Plain, grid)?;
                let inner = self.subquery_grid(subquery, &spec, grid)?;
                let is_long = self.next_slice(&subquery.expr, inner, 0)? != inner;
                Ok(is_long.then(|| plan(WindowInput::Subquery(&subquery.expr, inner), spec.selected_range(grid))))
            }
            _ => Ok(None),
        }
    }

    /// Whether any part of an expression is a [`LongWindow`].
    pub(super) fn has_long_window(&self, expr: &PromqlExpr, grid: StepGrid) -> Result<bool, EvalError> {
        let mut found = Ok(false);
        expr.any(&mut |part| {
            found = self.plan_long_window(part, grid).map(|plan| plan.is_some());
            !matches!(found, Ok(false))
        });
        found
    }

    /// Streams the results. Returns false, without any, if a series has histograms, which have no fold.
    pub(super) fn stream_long_window(
        &self,
        window: &LongWindow<'_>,
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<bool, EvalError> {
        let folds = SeriesFolds { empty_fold: window.empty_fold, state: Mutex::default() };
        match window.input {
            WindowInput::Selector(matchers) => self.fold_selector(matchers, window.times, &folds)?,
            WindowInput::Subquery(expr, inner) => self.fold_subquery(expr, inner, &folds)?,
        }

        let SeriesFoldsState { by_series, charged_bytes, has_histograms } = std::mem::take(&mut *lock(&folds.state));
        if !has_histograms {
            // The last digits of sums depend on the order of series.
            let mut sorted = Vec::from_iter(&by_series);
            self.budget.sort_by(&mut sorted, |a, b| a.0.cmp(b.0))?;
            for (key, fold) in sorted {
                self.budget.check_cancelled()?;
                self.finish_fold(window, key, fold, grid).map_or(Ok(()), &mut *sink)?;
            }
        }
        self.budget.release(charged_bytes);
        Ok(!has_histograms)
    }

    fn fold_selector(&self, matchers: &[Matcher], mut rest: TimeRange, folds: &SeriesFolds) -> Result<(), EvalError> {
        while !lock(&folds.state).has_histograms {
            let end = self.source.slice_end(matchers, rest)?.unwrap_or(rest.max);
            let slice = TimeRange::new(rest.min, end);
            let fold_run = |engine: &PromqlEngine<'_>| {
                engine.select_series(matchers, slice, false, &mut |series| {
                    folds.add((series.labels(), false), &WindowedSamples::from_series(series), engine.budget)
                })
            };
            self.evaluate_runs(|ways| self.source.select_runs(&SampleSelection::new(matchers, slice), ways), fold_run)?;

            if end == rest.max {
                break;
            }
            rest.min = end + 1;
        }
        Ok(())
    }

    fn fold_subquery(&self, expr: &PromqlExpr, grid: StepGrid, folds: &SeriesFolds) -> Result<(), EvalError> {
        let mut first_step = 0;
        while first_step < grid.steps && !lock(&folds.state).has_histograms {
            let slice = self.next_slice(expr, grid, first_step)?;
            let charged_before = lock(&folds.state).charged_bytes;
            self.evaluate_slice(expr, self.counted_grid, |engine| {
                engine.budget.charge(PromqlEngine::size_of_steps(expr, slice))?;
                engine.stream_subquery(expr, slice, &mut |column| {
                    let samples = WindowedSamples::from_column(&column, slice);
                    folds.add((column.labels, column.drop_name), &samples, engine.budget)
                })
            })?;

            // The new folds outlive their slice, whose charges were released.
            self.budget.charge(lock(&folds.state).charged_bytes - charged_before)?;
            first_step += slice.steps;
        }
        Ok(())
    }

    fn finish_fold(
        &self,
        window: &LongWindow<'_>,
        (labels, drop_name): &FoldKey,
        fold: &WindowFold,
        grid: StepGrid,
    ) -> Option<SeriesColumn> {
        self.count_at_all_steps(fold.sample_count(), grid);
        let mut annotations = WindowAnnotations::new(labels.metric_name());
        let value = fold.finish((window.times.min - 1, window.times.max), &mut annotations)?;
        if fold.expects_counter() {
            rate::non_counter_reason(labels).into_iter().for_each(|text| annotations.inform(text));
        }
        self.add_annotations(window.position, annotations.items);

        let mut column = SeriesColumn::from_floats(labels.clone(), vec![value; grid.steps]);
        column.drop_name = *drop_name;
        if !fold.keeps_name() {
            self.drop_name(&mut column);
        }
        Some(column)
    }
}
