//! Evaluates expressions on several threads if each series can be evaluated alone. Each thread reads one run of the
//! series.

use crate::{
    ast::{DurationExpr, ExprKind, PromqlExpr, RangeEdges, SeriesSelector, ValueType},
    engine::{
        PromqlEngine, QueryTimes, histogram_totals::is_totals_function, label_partitions::DivisionState,
        shared_exprs::SharedExprs,
    },
    functions::{dates, math},
    options::PromqlOptions,
    signature::FunctionSignature,
};
use eval::{
    EvalError,
    aggregate::{AggregateOperator, SeriesGrouping},
    budget::EvalBudget,
    column::StepGrid,
    source::{MemorySeries, SampleSelection, SelectHints, SeriesIter, SourceError},
    threads::run_parallel,
    value::QueryAnnotations,
};
use model::{Matcher, TimeRange};
use std::cell::Cell;

/// A run of series, as the source for the engine of one thread. It returns the run for the single selector of the
/// expression.
struct SeriesRun<'s>(Cell<Option<SeriesIter<'s>>>);

impl MemorySeries for SeriesRun<'_> {
    fn select(&self, _: &[Matcher], _: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        Ok(self.0.take().unwrap_or_else(|| Box::new(std::iter::empty())))
    }
}

/// What a thread keeps of its series.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RetainedData {
    /// All series.
    Series,
    Groups,
}

/// Few series have a shorter lifetime.
const MIN_SERIES_LIFETIME_MS: i64 = 60_000;

/// The state that the engines of all threads share.
#[derive(Clone, Copy)]
struct SharedContext<'a> {
    root: &'a PromqlExpr,
    options: &'a PromqlOptions,
    query_times: QueryTimes,
    counted_grid: StepGrid,
    lookback_ms: i64,
    budget: &'a EvalBudget<'a>,
    needs_reset_hints: bool,
}

/// The number of annotations, including duplicates, and their texts.
type CountedAnnotations = (u64, QueryAnnotations);

impl SharedContext<'_> {
    /// Evaluates with an engine that reads a single run.
    fn evaluate_run<T>(
        self,
        run: SeriesIter<'_>,
        work: impl FnOnce(&PromqlEngine<'_>) -> Result<T, EvalError>,
    ) -> Result<(T, CountedAnnotations), EvalError> {
        let SharedContext { root, options, query_times, counted_grid, lookback_ms, budget, needs_reset_hints } = self;
        let source = &SeriesRun(Cell::new(Some(run)));
        let shared_exprs = SharedExprs::default();
        let needs_reset_hints = Cell::new(needs_reset_hints);
        let (annotations, annotation_count, nameless_labels) = Default::default();
        let engine = PromqlEngine {
            root,
            source,
            options,
            query_times,
            counted_grid,
            lookback_ms,
            budget,
            annotations,
            annotation_count,
            shared_exprs,
            needs_reset_hints,
            division: Cell::new(DivisionState::Declined),
            nameless_labels,
        };
        let result = work(&engine)?;
        Ok((result, (engine.annotation_count.get(), engine.annotations.into_inner())))
    }
}

impl PromqlEngine<'_> {
    /// Calls `evaluate`, which must stream `expr`, once or for each run of series. Returns the results in their order.
    /// `hints` is what it uses of the series, `keeps` what it keeps.
    pub(super) fn stream_parallel<T: Send>(
        &self,
        expr: &PromqlExpr,
        grid: StepGrid,
        hints: SelectHints,
        keeps: RetainedData,
        evaluate: impl Fn(&PromqlEngine<'_>) -> Result<T, EvalError> + Sync,
    ) -> Result<Vec<T>, EvalError> {
        let Some((matchers, range)) = self.single_selection(expr, grid)? else { return Ok(vec![evaluate(self)?]) };
        let selection = SampleSelection { matchers, range, hints: self.add_sample_hints(expr, grid, hints) };
        let split = |ways| {
            let runs = self.source.select_runs(&selection, ways)?;
            if keeps == RetainedData::Series && self.keeps_every_series(expr, grid) {
                self.check_answer_fits(&runs, grid)?;
            }
            Ok(runs)
        };
        self.evaluate_runs(split, evaluate)
    }

    /// Adds to `hints` which samples the only selector of an expression uses.
    pub(super) fn add_sample_hints(&self, expr: &PromqlExpr, grid: StepGrid, hints: SelectHints) -> SelectHints {
        let is_instant = |(selector, range): (&SeriesSelector, Option<&DurationExpr>)| {
            range.is_none() && selector.range_edges == RangeEdges::Plain
        };
        // A reset hint comes from the sample before.
        let newest_only =
            grid.steps == 1 && !self.reads_reset_hints(expr) && only_selector(expr).is_some_and(is_instant);
        SelectHints { newest_only, totals_only: self.reads_reset_hints(expr) && self.totals_suffice(), ..hints }
    }

    /// Fails early if the result certainly does not fit into the budget.
    fn check_answer_fits(&self, runs: &[SeriesIter<'_>], grid: StepGrid) -> Result<(), SourceError> {
        let series: usize = runs.iter().map(|run| run.size_hint().0).sum();
        let bytes = series.saturating_mul(8 * grid.steps + 160);
        // Some series may have ended right before the first step. They have no values, and only their stale marker is
        // read.
        let refused = |error: EvalError| SourceError::new(error.reason(), error.to_string());
        self.budget.check_available(bytes - bytes / 8).map_err(refused)
    }

    /// Whether each series with samples in the time range of an expression has a value at some step.
    fn keeps_every_series(&self, expr: &PromqlExpr, grid: StepGrid) -> bool {
        let touches = |millis: i64| grid.steps == 1 || grid.step <= millis;
        match &expr.kind {
            ExprKind::Paren(inner) | ExprKind::Plus(inner) | ExprKind::Negate(inner) => {
                self.keeps_every_series(inner, grid)
            }
            // With longer steps, a series may exist only between two steps.
            ExprKind::Selector(selector) => {
                selector.range_edges == RangeEdges::Plain && touches(self.lookback_ms.min(MIN_SERIES_LIFETIME_MS))
            }
            ExprKind::Call { function, args } if function.name.ends_with("_over_time") => {
                args.iter().any(|arg| match &arg.without_parens().kind {
                    ExprKind::Range(_, range) => self.positive_millis(range).is_ok_and(touches),
                    _ => false,
                })
            }
            ExprKind::Call { function, args } if math::by_name(function.name).is_some() => {
                self.keeps_every_series(&args[0], grid)
            }
            _ => false,
        }
    }

    /// Returns the matchers and the time range of an expression whose series each come from one stored series. Returns
    /// `None` for other expressions, and for those that are read in slices.
    pub(super) fn single_selection<'e>(
        &self,
        expr: &'e PromqlExpr,
        grid: StepGrid,
    ) -> Result<Option<(&'e [Matcher], TimeRange)>, EvalError> {
        let kept = || expr.any(&mut |part| self.shared_exprs.slot_of(part).is_some());
        let Some((selector, leaf)) = only_selector(expr).filter(|_| grid.steps > 0 && !kept()) else { return Ok(None) };
        if leaf.is_some() && self.has_long_window(expr, grid)? {
            return Ok(None);
        }
        let range = self.selected_range(selector, leaf, grid)?;
        Ok(Some((&selector.matchers, self.extend_for_reset_hints(range, self.reads_reset_hints(expr)))))
    }

    /// Whether the only selector of an expression needs reset hints.
    fn reads_reset_hints(&self, expr: &PromqlExpr) -> bool {
        let mut reads_totals = |part: &PromqlExpr| match &part.kind {
            ExprKind::Call { function, .. } => is_totals_function(function.name) && !part.selectors().is_empty(),
            _ => false,
        };
        self.needs_reset_hints.get() || expr.any(&mut reads_totals)
    }

    /// Evaluates each run that `split` returns, on as many threads as are idle.
    pub(super) fn evaluate_runs<'s, T: Send>(
        &self,
        split: impl FnOnce(usize) -> Result<Vec<SeriesIter<'s>>, SourceError>,
        evaluate: impl Fn(&PromqlEngine<'_>) -> Result<T, EvalError> + Sync,
    ) -> Result<Vec<T>, EvalError> {
        let PromqlEngine { root, options, query_times, counted_grid, lookback_ms, budget, .. } = *self;
        let common = SharedContext {
            root,
            options,
            query_times,
            counted_grid,
            lookback_ms,
            budget,
            needs_reset_hints: self.needs_reset_hints.get(),
        };
        let outcomes = run_parallel(&*options.spare_threads, split, |run| common.evaluate_run(run, &evaluate))?;
        let mut states = Vec::with_capacity(outcomes.len());
        for outcome in outcomes {
            let (state, (remarks, warnings)) = outcome?;
            self.annotation_count.set(self.annotation_count.get() + remarks);
            self.annotations.borrow_mut().extend(warnings);
            states.push(state);
        }
        Ok(states)
    }
}

/// Returns what an aggregation uses of the stored series that `arg` reads.
pub(super) fn select_hints(op: AggregateOperator, grouping: &SeriesGrouping, arg: &PromqlExpr) -> SelectHints {
    // A join of two vectors may use any label.
    let mut joins = |part: &PromqlExpr| match &part.kind {
        ExprKind::Binary { left, right, .. } => [left, right].iter().all(|side| side.value_type() == ValueType::Vector),
        _ => false,
    };
    let plain =
        matches!(&arg.without_parens().kind, ExprKind::Selector(selector) if selector.range_edges == RangeEdges::Plain);
    SelectHints {
        grouping: (!op.selects_series() && !arg.any(&mut joins)).then(|| grouping.clone()),
        newest_only: false,
        totals_only: false,
        sums_only: op == AggregateOperator::Sum && adds_up_stored_samples(arg),
        presence_only: plain && matches!(op, AggregateOperator::Count | AggregateOperator::Group),
    }
}

fn adds_up_stored_samples(expr: &PromqlExpr) -> bool {
    let ExprKind::Call { function, args } = &expr.without_parens().kind else { return false };
    let Some(ExprKind::Range(selector, _)) = args.first().map(|arg| &arg.without_parens().kind) else { return false };
    function.name == "sum_over_time" && selector.range_edges == RangeEdges::Plain
}

/// Returns the selector and range of an expression whose series each come from one series of that selector.
fn only_selector(expr: &PromqlExpr) -> Option<(&SeriesSelector, Option<&DurationExpr>)> {
    match &expr.kind {
        ExprKind::Paren(inner) | ExprKind::Plus(inner) | ExprKind::Negate(inner) => only_selector(inner),
        ExprKind::Selector(selector) => Some((selector, None)),
        ExprKind::Range(selector, range) => Some((selector, Some(range))),
        ExprKind::Call { function, args } if is_per_series(function) => only_selecting_part(args.iter()),
        ExprKind::Binary { op, left, right, .. } if !op.is_set_operator() => {
            only_selecting_part([&**left, &**right].into_iter())
        }
        _ => None,
    }
}

/// Returns the selector of the only part that has any.
fn only_selecting_part<'e>(
    parts: impl Iterator<Item = &'e PromqlExpr>,
) -> Option<(&'e SeriesSelector, Option<&'e DurationExpr>)> {
    let mut parts = parts.filter(|part| !part.selectors().is_empty());
    match (parts.next(), parts.next()) {
        (Some(only), None) if only.value_type() != ValueType::Scalar => only_selector(only),
        _ => None,
    }
}

/// Whether a function converts each series independently of the others.
pub(super) fn is_per_series(function: &FunctionSignature) -> bool {
    let name = function.name;
    if function.args.contains(&ValueType::Matrix) {
        return name != "absent_over_time";
    }
    math::by_name(name).is_some()
        || dates::by_name(name).is_some()
        || is_totals_function(name)
        || matches!(name, "clamp" | "clamp_max" | "clamp_min" | "round" | "timestamp")
}
