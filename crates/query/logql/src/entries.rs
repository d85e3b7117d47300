//! Evaluates log queries: the first or last matching lines of a time range, with their labels.

mod line_search;
pub(crate) mod search_task;
mod top_lines;
pub(crate) mod written_lines;

use line_search::find_top_lines;
use search_task::task_encoder;
use top_lines::{TopLines, group_by_labels};

use crate::ast::LogqlExpr;
use crate::error::LogqlError;
use crate::log_entry::StreamEntries;
use crate::options::LogqlOptions;
use crate::plan::{LogPlan, PlanOutput};
use eval::source::{LogDirection, LogSource, SearchOptions};
use log_columns::TextCondition;
use model::TimeRange;
use std::sync::Arc;

/// Evaluates a log query: returns at most `limit` lines with `start_ns <= time < end_ns`, the earliest (`Forward`) or
/// the latest (`Backward`), grouped by labels.
///
/// Streams are sorted by labels. Lines of one stream with equal times are in the order received, or in exactly the
/// reverse order for `Backward`. Duplicates (same stream, time, text and metadata) are returned once.
///
/// # Errors
/// Fails for a metric query. A line that a stage cannot process is no error: it gets the parsed label `__error__`.
pub fn select_entries(
    source: &dyn LogSource,
    expr: &LogqlExpr,
    start_ns: i64,
    end_ns: i64,
    limit: usize,
    direction: LogDirection,
    options: &LogqlOptions,
) -> Result<Vec<StreamEntries>, LogqlError> {
    let LogqlExpr::Log(log) = expr else {
        return Err(LogqlError::WrongQueryType("expected a log query, got a metric query"));
    };
    if limit == 0 || end_ns <= start_ns {
        return Ok(Vec::new());
    }

    let options = &options.for_query(expr);
    let plan = LogPlan::new(&log.stages, PlanOutput::WHOLE_ROWS, Some(options))?;
    let read = plan.read(log, TimeRange::new(start_ns, end_ns - 1), options);
    let encode_task = Some(task_encoder(expr.clone(), limit, direction, options.now));
    // Filters may drop lines, so the source must not stop at `limit`.
    let source_limit = if plan.pipeline.is_empty() { Some(limit) } else { None };
    let mut search = SearchOptions { direction, limit: source_limit, cutoff: None, encode_task };

    loop {
        let budget = options.new_budget();
        let best = TopLines::new(limit, direction, &budget);
        let best = find_top_lines(source, &read, &search, &plan.pipeline, best, options)?;
        // The source may have counted duplicates towards the limit, so lines may be missing. Read again without the
        // limit.
        if !best.has_repeats() || search.limit.take().is_none() {
            let streams = group_by_labels(best.into_lines(), direction);
            budget.hold_answer(streams.iter().map(StreamEntries::charged_bytes).sum())?;
            return Ok(streams);
        }
    }
}

/// Returns strings that every line in the result of a log query must contain.
///
/// # Errors
/// Fails if a stage cannot be compiled, or for a metric query.
pub fn required_texts(expr: &LogqlExpr) -> Result<Vec<String>, LogqlError> {
    Ok(plan_log_query(expr)?.contains())
}

/// Like [`required_texts`], in the form that an index can look up.
pub fn index_condition(expr: &LogqlExpr) -> Result<Option<Arc<TextCondition>>, LogqlError> {
    Ok(plan_log_query(expr)?.condition)
}

fn plan_log_query(expr: &LogqlExpr) -> Result<LogPlan, LogqlError> {
    match expr {
        LogqlExpr::Log(log) => Ok(LogPlan::new(&log.stages, PlanOutput::WHOLE_ROWS, None)?),
        _ => Err(LogqlError::WrongQueryType("expected a log query, got a metric query")),
    }
}
