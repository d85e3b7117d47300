//! The result of a metric query for a response, which takes one series at a time.
//!
//! If the series are independent of each other, they stay in the table in which they were counted. Each gets its labels
//! only when it is written, and a step without a value takes no memory.

use super::range_aggregation::RangeSampler;
use super::series_keys::SeriesKeys;
use super::series_set::SeriesSet;
use super::series_states::PointReader;
use super::series_stream::StreamPlan;
use super::{MetricEvaluation, NANOS_PER_MILLI, check_steps, evaluate_instant, evaluate_range};
use crate::ast::LogqlExpr;
use crate::error::LogqlError;
use crate::options::LogqlOptions;
use eval::column::StepGrid;
use eval::source::LogSource;
use eval::value::{InstantSample, QueryValue, SampleValue, SeriesPoints};
use std::ops::Range;

/// Its memory stays charged until the request ends.
pub enum MetricAnswer {
    Whole(QueryValue),
    Vector(Box<dyn Iterator<Item = InstantSample> + Send>),
    Matrix(Box<dyn Iterator<Item = SeriesPoints> + Send>),
}

struct AnswerTable {
    keys: SeriesKeys,
    /// The key and the points of each series that has any, sorted by labels.
    series: Vec<(usize, Range<usize>)>,
    /// Unix milliseconds, and values.
    points: Vec<(i64, f64)>,
}

/// Has the result of [`evaluate_instant`].
pub fn answer_instant(
    source: &dyn LogSource,
    expr: &LogqlExpr,
    at_ns: i64,
    options: &LogqlOptions,
) -> Result<MetricAnswer, LogqlError> {
    let Some(AnswerTable { keys, series, points }) = evaluate_table(source, expr, StepGrid::instant(at_ns), options)?
    else {
        return evaluate_instant(source, expr, at_ns, options).map(MetricAnswer::Whole);
    };
    Ok(MetricAnswer::Vector(Box::new(series.into_iter().map(move |(key, own)| {
        let (time_ms, value) = points[own.start];
        InstantSample { labels: keys.get(key).to_labels(), time_ms, value: SampleValue::Float(value) }
    }))))
}

/// Has the result of [`evaluate_range`].
pub fn answer_range(
    source: &dyn LogSource,
    expr: &LogqlExpr,
    start_ns: i64,
    end_ns: i64,
    step_ns: i64,
    options: &LogqlOptions,
) -> Result<MetricAnswer, LogqlError> {
    let grid = check_steps(start_ns, end_ns, step_ns, options)?;
    let Some(AnswerTable { keys, series, points }) = evaluate_table(source, expr, grid, options)? else {
        return evaluate_range(source, expr, start_ns, end_ns, step_ns, options).map(MetricAnswer::Whole);
    };
    Ok(MetricAnswer::Matrix(Box::new(series.into_iter().map(move |(key, own)| SeriesPoints {
        labels: Some(keys.get(key).to_labels()),
        points: points[own].to_vec(),
        ..SeriesPoints::default()
    }))))
}

/// Returns `None` if the series depend on each other.
fn evaluate_table(
    source: &dyn LogSource,
    expr: &LogqlExpr,
    grid: StepGrid,
    options: &LogqlOptions,
) -> Result<Option<AnswerTable>, LogqlError> {
    let LogqlExpr::Metric(metric) = expr else { return Ok(None) };
    let Some(plan) = StreamPlan::new(metric) else { return Ok(None) };
    let options = &options.for_query(expr);
    let budget = &options.new_budget();
    budget.check_cancelled()?;

    let evaluation = MetricEvaluation { source, grid, options, budget };
    let sampler = RangeSampler::new(plan.range, plan.pushed.as_ref(), options)?;
    let SeriesSet { keys, states, .. } = evaluation.collect_series(&sampler, evaluation.column_limit())?;

    let mut reader = PointReader::new(states, plan.range, grid, budget);
    let mut table = AnswerTable { keys, series: Vec::new(), points: Vec::new() };
    let mut table_bytes = table.keys.memory_bytes();
    for key in evaluation.series_order(&table.keys, options.needs_order)? {
        let own = reader.take_points(key as usize)?;
        plan.apply_operations(own);
        if own.is_empty() {
            continue;
        }

        let series = (key as usize, table.points.len()..table.points.len() + own.len());
        let bytes = size_of_val(&series) + own.len() * size_of::<(i64, f64)>();
        budget.charge(bytes)?;
        table_bytes += bytes;
        table.series.push(series);
        table.points.extend(own.iter().map(|(step, value)| (grid.time(*step).div_euclid(NANOS_PER_MILLI), *value)));
    }
    table.series.shrink_to_fit();
    table.points.shrink_to_fit();
    budget.hold_answer(table_bytes)?;
    Ok(Some(table))
}
