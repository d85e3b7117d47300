//! Patterns of log lines with the number of lines over time, for Loki's `/patterns`.

use crate::api::loki::request::{LokiRequest, check_query_range, parse_logql};
use crate::error::QueryError;
use crate::execution::query_context::QueryWork;
use eval::json;
use std::fmt::Write;
use std::sync::Arc;

pub fn patterns(request: &LokiRequest) -> Result<QueryWork<String>, QueryError> {
    let (start, end) = request.time_range()?;
    let step = request.step(start, end)?;
    let expr = parse_logql(request.params.get("query").unwrap_or(""))?;
    if expr.is_metric() {
        return Err(QueryError::bad_input("only log queries have patterns, this is a metric query"));
    }

    Ok(Arc::new(move |context| {
        check_query_range(&context.limits, start, end)?;
        let rows = context.logs.lines();
        let found = logql::mine_patterns(&rows, &expr, (start, end), step, &context.logql_options())?;
        let mut out = String::new();
        json::write_charged_list(&mut out, &context.memory, &found, |out, pattern| {
            out.push_str("{\"pattern\":");
            json::write_string(out, &pattern.text);
            out.push_str(",\"level\":");
            json::write_string(out, &pattern.level);
            out.push_str(",\"samples\":");
            json::write_list(out, &pattern.counts, |out, (time, lines)| {
                // Loki's format has whole seconds. Writing to a string cannot fail.
                let _ = write!(out, "[{},{lines}]", time / 1_000_000_000);
            });
            out.push('}');
        })?;
        Ok(out)
    }))
}
