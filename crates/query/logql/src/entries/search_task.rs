//! Pushdown of log queries. Another member searches some of the rows, and returns its best lines as they are stored.
//! The caller reads those like any other page, so the result does not depend on who has searched what.

use super::line_search::find_top_lines;
use super::top_lines::{StoredLine, TopLines};
use crate::ast::LogqlExpr;
use crate::error::LogqlError;
use crate::options::LogqlOptions;
use crate::parse::parse;
use crate::plan::{LogPlan, PlanOutput};
use eval::EvalError;
use eval::source::{LogDirection, LogSource, SearchOptions, SourceError, TaskEncoder};
use model::{LogPage, Reason, TimeRange};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Approximate size of a message in bytes.
const MESSAGE_BYTES: usize = 1 << 20;

#[derive(Serialize, Deserialize)]
struct SearchTask {
    query: String,
    limit: usize,
    wants_newest: bool,
    now: i64,
}

/// There is no task if the query has no text that parses back to it. `now` is [`LogqlOptions::now`].
pub(super) fn task_encoder(expr: LogqlExpr, limit: usize, direction: LogDirection, now: i64) -> TaskEncoder {
    Arc::new(move || {
        let query = format!("{expr:#}");
        if parse(&query).ok()? != expr {
            return None;
        }
        postcard::to_vec(&SearchTask { query, limit, wants_newest: direction == LogDirection::Backward, now }).ok()
    })
}

/// Searches the rows of a source within `range`, and passes messages for [`decode_found_lines`] to `emit`.
///
/// # Errors
/// The task is invalid, the source fails, or a limit of `options` is exceeded.
pub fn evaluate_search_task(
    source: &dyn LogSource,
    task: &[u8],
    range: TimeRange,
    options: &LogqlOptions,
    emit: &mut dyn FnMut(Vec<u8>) -> Result<(), EvalError>,
) -> Result<(), LogqlError> {
    let SearchTask { query, limit, wants_newest, now } = postcard::from_bytes(task).map_err(invalid_message)?;
    let Ok(LogqlExpr::Log(log)) = crate::parse_stored(&query) else {
        return Err(invalid_message("the query is not a log query"));
    };
    let direction = if wants_newest { LogDirection::Backward } else { LogDirection::Forward };
    let options = LogqlOptions { now, ..options.clone() };

    let budget = options.new_budget();
    let plan = LogPlan::new(&log.stages, PlanOutput::WHOLE_ROWS, Some(&options))?;
    let read = plan.read(&log, range, &options);
    let search = SearchOptions { direction, limit: None, cutoff: None, encode_task: None };
    let best = TopLines::new(limit, direction, &budget).keeping_stored();
    let best = find_top_lines(source, &read, &search, &plan.pipeline, best, &options)?;
    // A cancelled filter may have dropped lines.
    budget.check_cancelled()?;

    let mut message = Vec::new();
    for line in best.into_stored_lines() {
        postcard::to_extend(&line, &mut message).map_err(invalid_message)?;
        if message.len() >= MESSAGE_BYTES {
            emit(std::mem::take(&mut message))?;
        }
    }
    if message.is_empty() { Ok(()) } else { Ok(emit(message)?) }
}

/// Decodes all messages of one task.
///
/// # Errors
/// A message is invalid.
pub fn decode_found_lines(messages: &[Vec<u8>]) -> Result<Vec<LogPage>, LogqlError> {
    let mut pages: Vec<LogPage> = Vec::new();
    for mut message in messages.iter().map(Vec::as_slice) {
        while !message.is_empty() {
            let (found, rest) = postcard::take_from_bytes(message).map_err(invalid_message)?;
            let StoredLine { stream, receive_order, time_ns, line, metadata } = found;
            message = rest;

            // Only their places in one page order rows with equal times.
            let begun = pages.pop_if(|page| page.receive_order == receive_order && page.labels == stream);
            let mut page = begun.unwrap_or_else(|| LogPage { receive_order, ..LogPage::new(stream) });
            page.push(time_ns, &line, metadata);
            pages.push(page);
        }
    }
    Ok(pages)
}

/// Tasks and messages come from members of the same cluster, so the client is not at fault.
fn invalid_message(why: impl std::fmt::Display) -> LogqlError {
    let text = format!("cannot decode the pushdown of a log query: {why}");
    EvalError::Source(SourceError::new(Reason::Internal, text)).into()
}
