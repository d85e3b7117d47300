//! Evaluates a parsed query over a source of series.
//!
//! Every vector expression streams its series, each with all steps, into a callback of its parent expression; selectors
//! read them from the source one by one. An aggregation therefore holds one input series and its groups. A binary
//! operator holds its "one" side and one bit per result and step. It emits results immediately, so series with equal
//! labels can come several times, each with other steps. Only classic histogram quantiles, sorting, label functions and
//! the final result hold whole vectors. All of it is charged to the budget of the query, and series are released while
//! the points of the result are built.
//!
//! Range functions move a window along the samples of a series. Both ends only move forward, and counter resets are
//! found once per series, so that the cost of a step of `rate` does not depend on the length of its range. Equal
//! subexpressions are evaluated once (`shared_exprs`).
//!
//! Long times are read in slices that the source chooses: many steps by `step_slices`, one window by
//! `long_windows`.

mod aggregate;
mod binary;
mod computed_counter;
mod concatenated_columns;
mod differences;
mod function_calls;
mod histogram_totals;
mod histograms;
mod info;
mod label_partitions;
mod labels;
mod long_windows;
mod parallel;
mod pushdown;
mod sample_counts;
mod scalar;
mod selector;
mod shared_exprs;
mod step_slices;
mod step_totals;
mod subquery;
mod window_layout;
mod windows;

pub use label_partitions::evaluate_label_task;
pub use pushdown::{evaluate_task, label_task};

use crate::{
    ast::{DurationExpr, DurationKind, ExprKind, PromqlExpr, QueryPosition, RangeEdges, ValueType},
    engine::{label_partitions::DivisionState, parallel::RetainedData, shared_exprs::SharedExprs},
    error::ParseError,
    functions::window::WindowAnnotation,
    options::PromqlOptions,
};
use eval::{
    EvalError,
    aggregate::is_reserved,
    annotation::{EvalAnnotation, with_metric_name},
    binary::BinaryOperator,
    budget::EvalBudget,
    column::{SeriesColumn, StepGrid},
    label_pointer_cache::LabelPointerCache,
    merged_columns::MergedColumns,
    source::{SelectHints, SeriesSource},
    value::{InstantSample, QueryAnnotations, QueryAnswer, QueryValue, SeriesPoints},
};
use model::Labels;
use serde::{Deserialize, Serialize};
use std::cell::{Cell, RefCell};

/// Evaluates an instant query. `at_ms` is in Unix milliseconds.
pub fn evaluate_instant(
    source: &dyn SeriesSource,
    expr: &PromqlExpr,
    at_ms: i64,
    options: &PromqlOptions,
) -> Result<QueryAnswer, EvalError> {
    let budget = options.new_budget();
    let engine = PromqlEngine::new(source, options, expr, QueryTimes { start: at_ms, end: at_ms, step: 0 }, &budget)?;
    let grid = StepGrid::instant(at_ms);
    let value = match expr.value_type() {
        ValueType::Scalar => QueryValue::Scalar(vec![(at_ms, engine.evaluate_scalar(expr, grid)?[0])]),
        ValueType::String => match &expr.without_parens().kind {
            ExprKind::String(text) => {
                QueryValue::String { time_ms: at_ms, text: String::from_utf8_lossy(text).into_owned() }
            }
            _ => return Err(EvalError::bad_input("a string expression that is not a literal")),
        },
        ValueType::Vector => {
            let mut columns = engine.collect_final(expr, grid)?;
            if !expr.any(&mut has_own_order) {
                budget.sort_columns(&mut columns, &|a, b| a.labels.cmp(&b.labels))?;
            }
            QueryValue::Vector(columns.iter().filter_map(|c| InstantSample::from_column(c, at_ms)).collect())
        }
        ValueType::Matrix => QueryValue::Matrix(engine.evaluate_range_vector(expr, grid)?),
    };
    budget.hold_answer(value.size())?;
    Ok(engine.into_answer(value))
}

/// Evaluates a range query from `start_ms` to `end_ms`, both included, every `step_ms`. The result is a matrix, sorted
/// by labels.
pub fn range(
    source: &dyn SeriesSource,
    expr: &PromqlExpr,
    start_ms: i64,
    end_ms: i64,
    step_ms: i64,
    options: &PromqlOptions,
) -> Result<QueryAnswer, EvalError> {
    if step_ms <= 0 {
        return Err(EvalError::bad_input(
            "zero or negative query resolution step widths are not accepted. Try a positive integer",
        ));
    }
    if end_ms < start_ms {
        return Err(EvalError::bad_input("end timestamp must not be before start time"));
    }
    let steps = start_ms.abs_diff(end_ms) / step_ms.unsigned_abs();
    if steps > options.max_steps {
        return Err(EvalError::Steps { limit: options.max_steps });
    }
    let budget = options.new_budget();
    let engine =
        PromqlEngine::new(source, options, expr, QueryTimes { start: start_ms, end: end_ms, step: step_ms }, &budget)?;
    let grid = StepGrid::range(start_ms, end_ms, step_ms);
    let columns = match expr.value_type() {
        ValueType::Scalar => engine.collect_in_slices(expr, grid, |engine, slice| {
            Ok(vec![SeriesColumn::from_floats(Labels::empty(), engine.evaluate_scalar(expr, slice)?)])
        })?,
        ValueType::Vector => engine.collect_in_slices(expr, grid, |engine, slice| engine.collect_final(expr, slice))?,
        other => {
            return Err(EvalError::bad_input(format!(
                "invalid expression type {:?} for range query, must be Scalar or instant Vector",
                other.name()
            )));
        }
    };
    let mut series = Vec::with_capacity(columns.len());
    for column in columns {
        budget.check_cancelled()?;
        // Release each series before its points are charged, so that the result is never counted twice.
        let kept = column.size();
        let points = SeriesPoints::from_column(&column, grid);
        drop(column);
        budget.release(kept);
        budget.charge(points.size())?;
        series.push(points);
    }
    budget.sort_by(&mut series, SeriesPoints::compare_labels)?;
    let value = QueryValue::Matrix(series);
    budget.hold_answer(value.size())?;
    Ok(engine.into_answer(value))
}

/// Whether an expression defines the order of its series.
fn has_own_order(expr: &PromqlExpr) -> bool {
    use eval::aggregate::AggregateOperator::{BottomK, TopK};
    match &expr.kind {
        ExprKind::Call { function, .. } => function.name.starts_with("sort"),
        ExprKind::Aggregate { op, .. } => matches!(op, TopK | BottomK),
        _ => false,
    }
}

/// The times of the whole query, also within subqueries, in milliseconds. The step of an instant query is 0.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct QueryTimes {
    start: i64,
    end: i64,
    step: i64,
}

struct PromqlEngine<'a> {
    /// The whole query.
    root: &'a PromqlExpr,
    source: &'a dyn SeriesSource,
    options: &'a PromqlOptions,
    query_times: QueryTimes,
    /// The steps of the query itself that are being evaluated. Statistics count their samples.
    counted_grid: StepGrid,
    lookback_ms: i64,
    budget: &'a EvalBudget<'a>,
    annotations: RefCell<QueryAnnotations>,
    /// The number of annotations, including duplicates.
    annotation_count: Cell<u64>,
    shared_exprs: SharedExprs,
    /// Set the reset hint of every histogram sample. Needed below functions that use only counts and sums, where
    /// aggregations report conflicting hints.
    needs_reset_hints: Cell<bool>,
    division: Cell<DivisionState>,
    /// Recently used label sets without the metric name.
    nameless_labels: RefCell<LabelPointerCache<Labels>>,
}

type SeriesSink<'s> = &'s mut dyn FnMut(SeriesColumn) -> Result<(), EvalError>;

/// Times beyond this are rejected, so that adding ranges and offsets cannot overflow.
const MAX_TIME_MS: i64 = i64::MAX / 4;

impl<'a> PromqlEngine<'a> {
    fn new(
        source: &'a dyn SeriesSource,
        options: &'a PromqlOptions,
        root: &'a PromqlExpr,
        query_times: QueryTimes,
        budget: &'a EvalBudget<'a>,
    ) -> Result<PromqlEngine<'a>, EvalError> {
        if query_times.start.abs() > MAX_TIME_MS || query_times.end.abs() > MAX_TIME_MS {
            return Err(EvalError::bad_input("the time of the query is out of range"));
        }
        let lookback_ms = i64::try_from(options.lookback.as_millis()).unwrap_or(MAX_TIME_MS).min(MAX_TIME_MS);
        let engine = PromqlEngine {
            root,
            source,
            options,
            query_times,
            counted_grid: StepGrid::range(query_times.start, query_times.end, query_times.step),
            lookback_ms,
            budget,
            annotations: RefCell::default(),
            annotation_count: Cell::new(0),
            shared_exprs: SharedExprs::find(root),
            needs_reset_hints: Cell::new(false),
            division: Cell::new(DivisionState::Allowed),
            nameless_labels: RefCell::default(),
        };
        engine.check_enabled(root)?;
        Ok(engine)
    }

    fn into_answer(self, value: QueryValue) -> QueryAnswer {
        self.options.sample_stats.iter().for_each(|tally| tally.record_peak(self.budget.peak()));
        QueryAnswer { value, annotations: self.annotations.into_inner() }
    }

    /// Rejects features that are not enabled in the options.
    fn check_enabled(&self, expr: &PromqlExpr) -> Result<(), EvalError> {
        let mut refused = None;
        expr.any(&mut |expr| {
            refused = self.disabled_feature(expr);
            refused.is_some()
        });
        refused.map_or(Ok(()), |text| Err(EvalError::BadInput(text)))
    }

    fn disabled_feature(&self, expr: &PromqlExpr) -> Option<String> {
        use eval::aggregate::AggregateOperator::{LimitK, LimitRatio};
        let disabled = |what: String| {
            (!self.options.experimental).then(|| format!("{what} is not enabled (limits.promql_experimental)"))
        };
        match &expr.kind {
            ExprKind::Call { function, .. } if function.experimental && !self.options.experimental => {
                disabled(format!("experimental function {:?}", function.name))
            }
            ExprKind::Call { function, args } => {
                let edges = args.iter().find_map(|arg| match &arg.without_parens().kind {
                    ExprKind::Range(selector, _) => Some(selector.range_edges),
                    _ => None,
                });
                let (word, allowed) = match edges? {
                    RangeEdges::Plain => return None,
                    RangeEdges::Anchored => ("anchored", &["changes", "delta", "increase", "rate", "resets"][..]),
                    RangeEdges::Smoothed => ("smoothed", &["delta", "increase", "rate"][..]),
                };
                if !self.options.experimental {
                    return disabled(format!("experimental modifier {word:?}"));
                }
                (!allowed.contains(&function.name)).then(|| {
                    format!(
                        "{word} modifier can only be used with: {} - not with {}",
                        allowed.join(", "),
                        function.name
                    )
                })
            }
            ExprKind::Selector(selector) if selector.range_edges != RangeEdges::Plain => {
                disabled("experimental modifier \"smoothed\"".into())
            }
            ExprKind::Aggregate { op, .. } if matches!(op, LimitK | LimitRatio) => {
                disabled(format!("experimental aggregation {:?}", op.name()))
            }
            ExprKind::Binary { matching, .. } if matching.fill_left.is_some() || matching.fill_right.is_some() => {
                disabled("experimental modifier \"fill\"".into())
            }
            _ => None,
        }
    }

    fn warn(&self, at: QueryPosition, text: impl AsRef<str>) {
        let text = format!("PromQL warning: {} ({}:{})", text.as_ref(), at.line, at.column);
        self.annotation_count.set(self.annotation_count.get() + 1);
        self.annotations.borrow_mut().add_warning(text);
    }

    fn inform(&self, at: QueryPosition, text: impl AsRef<str>) {
        let text = format!("PromQL info: {} ({}:{})", text.as_ref(), at.line, at.column);
        self.annotation_count.set(self.annotation_count.get() + 1);
        self.annotations.borrow_mut().add_info(text);
    }

    /// Adds the annotations of a function for one series.
    fn add_annotations(&self, at: QueryPosition, remarks: Vec<WindowAnnotation>) {
        for remark in remarks {
            match remark.is_info {
                true => self.inform(at, remark.text),
                false => self.warn(at, remark.text),
            }
        }
    }

    fn warn_about_metric(&self, at: QueryPosition, text: &str, metric: &str) {
        self.warn(at, with_metric_name(text, metric));
    }

    /// Returns a callback for the annotations of an operator at position `at`.
    fn annotator(&self, at: QueryPosition) -> impl FnMut(EvalAnnotation) {
        move |note: EvalAnnotation| match note.is_info() {
            true => self.inform(at, note.text()),
            false => self.warn(at, note.text()),
        }
    }

    /// Removes the metric name, or marks it for removal at the end of the query.
    fn drop_name(&self, column: &mut SeriesColumn) {
        if self.options.delayed_name_removal {
            column.drop_name = true;
            return;
        }
        let known = self.nameless_labels.borrow().get(&column.labels);
        column.labels = known.unwrap_or_else(|| {
            let bare = column.labels.without(is_reserved);
            self.nameless_labels.borrow_mut().insert(column.labels.clone(), bare.clone());
            bare
        });
    }

    /// The bytes that an expression needs for its steps, in addition to what is charged per series: some numbers per
    /// level, and the positions of windows.
    fn size_of_steps(expr: &PromqlExpr, grid: StepGrid) -> usize {
        grid.steps.saturating_mul(8 * (expr.depth as usize + 4))
    }

    /// Returns a grid, if evaluating the expression on it can fit into the budget.
    fn affordable_grid(&self, start: i64, end: i64, step: i64, expr: &PromqlExpr) -> Result<StepGrid, EvalError> {
        let grid = StepGrid::range(start, end, step);
        self.budget.check_available(PromqlEngine::size_of_steps(expr, grid))?;
        Ok(grid)
    }

    /// Evaluates a duration, in milliseconds.
    fn millis(&self, span: &DurationExpr) -> Result<i64, EvalError> {
        let millis = (self.seconds(span)? * 1000.0).round();
        if !millis.is_finite() || millis.abs() > MAX_TIME_MS as f64 / 1e6 {
            return Err(invalid_duration(span, "duration out of range"));
        }
        Ok(millis as i64)
    }

    /// Evaluates a range or step, which must be positive, in milliseconds.
    fn positive_millis(&self, span: &DurationExpr) -> Result<i64, EvalError> {
        match self.millis(span)? {
            millis if millis > 0 => Ok(millis),
            _ => Err(invalid_duration(span, "duration must be greater than 0")),
        }
    }

    fn seconds(&self, span: &DurationExpr) -> Result<f64, EvalError> {
        let QueryTimes { start, end, step } = self.query_times;
        span.seconds(Some(step as f64 / 1000.0), Some((end - start) as f64 / 1000.0)).map_err(|part| match part.kind {
            DurationKind::Binary(BinaryOperator::Div, ..) => invalid_duration(part, "division by zero"),
            _ => invalid_duration(part, "modulo by zero"),
        })
    }

    /// Returns all series of a vector expression. Series with equal labels are merged; it is an error if they overlap.
    fn collect(&self, expr: &PromqlExpr, grid: StepGrid) -> Result<Vec<SeriesColumn>, EvalError> {
        self.collect_mapped(expr, grid, |_| {})
    }

    fn collect_mapped(
        &self,
        expr: &PromqlExpr,
        grid: StepGrid,
        change: fn(&mut SeriesColumn),
    ) -> Result<Vec<SeriesColumn>, EvalError> {
        let budget = self.budget;
        let evaluate = |engine: &PromqlEngine<'_>| {
            let mut merged = MergedColumns::new(budget);
            engine.stream(expr, grid, &mut |mut column| {
                change(&mut column);
                merged.push(column)
            })?;
            Ok(merged)
        };
        let mut runs =
            self.stream_parallel(expr, grid, SelectHints::default(), RetainedData::Series, evaluate)?.into_iter();
        let mut merged = runs.next().unwrap_or_else(|| MergedColumns::new(budget));
        for run in runs {
            merged.append(run)?;
        }
        Ok(merged.into_columns())
    }

    /// Returns the series of the whole query, without the metric names that are marked for removal.
    fn collect_final(&self, expr: &PromqlExpr, grid: StepGrid) -> Result<Vec<SeriesColumn>, EvalError> {
        self.collect_mapped(expr, grid, |column| {
            if column.drop_name {
                column.labels = column.labels.without(is_reserved);
                column.drop_name = false;
            }
        })
    }

    /// Streams the series of a vector expression into `sink`. Series with equal labels can come several times, each
    /// with other steps.
    fn stream(&self, expr: &PromqlExpr, grid: StepGrid, sink: SeriesSink<'_>) -> Result<(), EvalError> {
        match self.shared_exprs.slot_of(expr) {
            Some(slot) => self.stream_shared(slot, expr, grid, sink),
            None => self.stream_uncached(expr, grid, sink),
        }
    }

    fn stream_uncached(&self, expr: &PromqlExpr, grid: StepGrid, sink: SeriesSink<'_>) -> Result<(), EvalError> {
        match &expr.kind {
            ExprKind::Paren(inner) | ExprKind::Plus(inner) => self.stream(inner, grid, sink),
            ExprKind::Negate(inner) => self.stream(inner, grid, &mut |mut column| {
                self.drop_name(&mut column);
                sink(binary::scale_column(column, -1.0))
            }),
            ExprKind::Selector(selector) => self.stream_selector(selector, expr.position, grid, sink),
            ExprKind::Call { function, args } => self.stream_call(expr, function.name, args, grid, sink),
            ExprKind::Aggregate { .. } | ExprKind::Binary { .. } => self.stream_operator(expr, grid, sink),
            ExprKind::Number(_) | ExprKind::String(_) | ExprKind::Range(..) | ExprKind::Subquery(_) => {
                Err(EvalError::execution(format!("a {} where an instant vector is needed", expr.value_type().name())))
            }
        }
    }
}

fn invalid_duration(span: &DurationExpr, text: &str) -> EvalError {
    EvalError::bad_input(ParseError { position: span.position, text: text.into() }.to_string())
}
