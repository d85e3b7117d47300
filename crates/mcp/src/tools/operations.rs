//! The tool `trace` without an id: where views and tasks spend their time.

use crate::call::ToolCall;
use crate::error::ToolError;
use crate::marking::{mark_name, mark_text};
use client::trace_lines::format_nanos;
use serde::Deserialize;

const DEFAULT_LIMIT: usize = 8;

#[derive(Deserialize)]
struct OperationListing {
    operations: Vec<ListedOperation>,
    is_complete: bool,
    is_estimated: bool,
    warnings: Vec<String>,
}

#[derive(Deserialize)]
struct ListedOperation {
    service: String,
    name: String,
    count: u64,
    errors: u64,
    seconds_p95: f64,
    slowest_trace_id: String,
    repeated: Vec<ListedStatement>,
}

#[derive(Deserialize)]
struct ListedStatement {
    statement: String,
    max_count: u64,
    trace_id: String,
}

pub async fn list_operations(call: &ToolCall) -> Result<String, ToolError> {
    if call.arguments.get("filter").is_some() {
        return Err(ToolError::Invalid("`filter` needs `id`. To find traces with TraceQL, use `query`.".to_owned()));
    }
    let mut params = call.range_params();
    let mut page_params = vec![("view", "operations".to_owned())];
    if let Some(application) = call.arguments.get("application") {
        params.push(("service", application.to_owned()));
        page_params.push(("query", format!("{{resource.service.name={}}}", model::quoted(application))));
    }
    let listing: OperationListing = call.api.get_json("/api/v1/ouro/traces/operations", &params).await?;

    let mut answer = call.start_answer("Views and tasks by total time", &listing.warnings);
    let limit = call.arguments.limit.unwrap_or(DEFAULT_LIMIT);
    answer.add_list(
        listing.operations.iter().map(format_operation),
        limit,
        "views. Set `application`, or raise `limit`",
    );
    if !listing.is_complete {
        answer.add_line("Left out: older spans. Shorten the range.");
    }
    if listing.is_estimated {
        answer.add_line("The counts are estimated from sampled traces.");
    }

    if listing.operations.is_empty() {
        let services = "/tempo/api/search/tag/service.name/values";
        call.check_application_among(&answer, "spans", services, call.tempo_range_params()).await?;
        answer.add_line("No traced requests. Try an earlier `from`, or `changes` with the same arguments.");
    } else {
        answer.add_line(&format!("Next: {} with an id.", call.suggest("trace")));
    }
    Ok(answer.finish(&call.link("traces", page_params)))
}

fn format_operation(operation: &ListedOperation) -> String {
    let ListedOperation { service, name, count, errors, .. } = operation;
    let p95 = format_nanos((operation.seconds_p95 * 1e9) as i64);
    let row = format!("{} in {}: {count} requests, {errors} failed, p95 {p95}", mark_name(name), mark_name(service));

    match operation.repeated.iter().max_by_key(|repeated| repeated.max_count) {
        Some(ListedStatement { statement, max_count, trace_id }) => {
            format!("{row}, repeats {} up to {max_count} times, as in id={}", mark_text(statement), mark_name(trace_id))
        }
        None => format!("{row}, slowest id={}", mark_name(&operation.slowest_trace_id)),
    }
}
