//! Evaluates metric queries, at one time or at the steps of a range.

mod accumulator;
mod answer;
mod binary;
mod partials;
mod pending_amounts;
mod pushdown;
mod range_aggregation;
mod sample_cache;
mod sample_collector;
mod sample_list;
mod series_finder;
mod series_keys;
mod series_set;
mod series_states;
mod series_stream;
mod stored_rows;
mod value_blocks;
mod vector_aggregation;

pub use answer::{MetricAnswer, answer_instant, answer_range};
pub use pushdown::{evaluate_task, is_metric_task};
pub(crate) use range_aggregation::RangeSampler;
pub(crate) use vector_aggregation::as_pushed_sum;

use crate::ast::{LogqlExpr, MetricExpr};
use crate::error::LogqlError;
use crate::options::{ALIGNMENT_STEPS, LogqlOptions};
use eval::EvalError;
use eval::budget::EvalBudget;
use eval::column::{SeriesColumn, StepGrid};
use eval::source::LogSource;
use eval::value::{InstantSample, QueryValue, SampleValue, SeriesPoints};
use hashbrown::HashMap;
use model::Labels;
use series_keys::SeriesKey;
use series_set::SeriesLimit;

/// Evaluates a metric query at one time. Returns a scalar for a number, else a vector. Range windows include `at_ns`.
pub fn evaluate_instant(
    source: &dyn LogSource,
    expr: &LogqlExpr,
    at_ns: i64,
    options: &LogqlOptions,
) -> Result<QueryValue, LogqlError> {
    let grid = StepGrid::instant(at_ns);
    let time_ms = at_ns.div_euclid(NANOS_PER_MILLI);
    let columns = match evaluate_metric(source, expr, grid, options)? {
        MetricOutput::Number(value) => return Ok(QueryValue::Scalar(vec![(time_ms, value)])),
        MetricOutput::Columns(columns) => columns,
    };
    let samples = columns.into_iter().filter_map(|column| {
        let value = SampleValue::Float(column.float(0)?);
        Some(InstantSample { labels: column.labels, time_ms, value })
    });
    Ok(QueryValue::Vector(samples.collect()))
}

/// Evaluates a metric query at `start_ns`, `start_ns + step_ns`, … up to and including `end_ns`. Returns a matrix.
pub fn evaluate_range(
    source: &dyn LogSource,
    expr: &LogqlExpr,
    start_ns: i64,
    end_ns: i64,
    step_ns: i64,
    options: &LogqlOptions,
) -> Result<QueryValue, LogqlError> {
    let grid = check_steps(start_ns, end_ns, step_ns, options)?;
    let columns = match evaluate_metric(source, expr, grid, options)? {
        MetricOutput::Number(value) => vec![SeriesColumn::from_floats(Labels::empty(), vec![value; grid.steps])],
        MetricOutput::Columns(columns) => columns,
    };
    Ok(QueryValue::Matrix(collect_points(columns, grid)))
}

fn check_steps(start_ns: i64, end_ns: i64, step_ns: i64, options: &LogqlOptions) -> Result<StepGrid, LogqlError> {
    if step_ns <= 0 {
        return Err(EvalError::bad_input(
            "zero or negative query resolution step widths are not accepted. Try a positive integer",
        )
        .into());
    }
    let steps = end_ns.saturating_sub(start_ns).max(0) / step_ns;
    if steps as u64 > options.max_steps + ALIGNMENT_STEPS {
        return Err(EvalError::Steps { limit: options.max_steps }.into());
    }
    Ok(StepGrid::range(start_ns, end_ns, step_ns))
}

/// Returns one series for each label set. As in Loki, it has several points at a step if several columns have a value.
fn collect_points(columns: Vec<SeriesColumn>, grid: StepGrid) -> Vec<SeriesPoints> {
    let mut all: Vec<SeriesPoints> = Vec::with_capacity(columns.len());
    let mut positions: HashMap<Labels, usize> = HashMap::with_capacity(columns.len());
    for column in columns.into_iter().filter(|column| !column.is_empty()) {
        let position = *positions.entry(column.labels.clone()).or_insert(all.len());
        if position == all.len() {
            all.push(SeriesPoints { labels: Some(column.labels.clone()), ..SeriesPoints::default() });
        }
        let point = |step| Some((grid.time(step).div_euclid(NANOS_PER_MILLI), column.float(step)?));
        all[position].points.extend((0..grid.steps).filter_map(point));
    }

    for series in &mut all {
        if !series.points.is_sorted_by_key(|(time_ms, _)| *time_ms) {
            series.points.sort_by_key(|(time_ms, _)| *time_ms);
        }
    }
    all
}

const NANOS_PER_MILLI: i64 = 1_000_000;

fn evaluate_metric(
    source: &dyn LogSource,
    expr: &LogqlExpr,
    grid: StepGrid,
    options: &LogqlOptions,
) -> Result<MetricOutput, LogqlError> {
    let LogqlExpr::Metric(metric) = expr else {
        return Err(LogqlError::WrongQueryType("expected a metric query, got a log query"));
    };
    let options = &options.for_query(expr);
    let budget = options.new_budget();
    let output = MetricEvaluation { source, grid, options, budget: &budget }.eval(metric)?;
    // The points of the result need twice the memory of the columns.
    let answer = match &output {
        MetricOutput::Number(_) => 0,
        MetricOutput::Columns(columns) => 2 * columns.iter().map(SeriesColumn::size).sum::<usize>(),
    };
    budget.hold_answer(answer)?;
    Ok(output)
}

/// The value of an expression. After `label_replace` and `or`, several columns can have the same labels.
enum MetricOutput {
    Number(f64),
    Columns(Vec<SeriesColumn>),
}

/// The evaluation of one query.
struct MetricEvaluation<'e> {
    source: &'e dyn LogSource,
    grid: StepGrid,
    options: &'e LogqlOptions,
    budget: &'e EvalBudget<'e>,
}

impl MetricEvaluation<'_> {
    fn eval(&self, metric: &MetricExpr) -> Result<MetricOutput, LogqlError> {
        self.budget.check_cancelled()?;
        Ok(match metric {
            MetricExpr::Literal(value) => MetricOutput::Number(*value),
            metric => MetricOutput::Columns(self.eval_columns(metric)?),
        })
    }

    /// Evaluates an expression to columns. A number becomes one column without labels.
    fn eval_columns(&self, metric: &MetricExpr) -> Result<Vec<SeriesColumn>, LogqlError> {
        match metric {
            MetricExpr::Literal(value) | MetricExpr::Vector(value) => {
                self.budget.charge(8 * self.grid.steps)?;
                Ok(vec![SeriesColumn::from_floats(Labels::empty(), vec![*value; self.grid.steps])])
            }
            MetricExpr::Range(range) => self.eval_range(range, None),
            MetricExpr::Aggregation(aggregation) => self.eval_aggregation(aggregation),
            MetricExpr::Binary(binary) => self.eval_binary(binary),
            MetricExpr::LabelReplace(replace) => self.eval_label_replace(replace),
        }
    }

    /// Returns the limit for series that become columns.
    fn column_limit(&self) -> SeriesLimit {
        SeriesLimit::Count(self.options.max_series)
    }

    /// Returns a column without values, and charges its memory.
    fn new_column(&self, key: SeriesKey<'_>) -> Result<SeriesColumn, LogqlError> {
        self.budget.check_cancelled()?;
        let column = SeriesColumn::new(key.to_labels(), self.grid.steps);
        self.budget.charge(column.size())?;
        Ok(column)
    }
}
