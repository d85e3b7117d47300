//! Shows one trace, or lists those that TraceQL finds.

use crate::answer::ToolAnswer;
use crate::arguments::SECOND_NANOS;
use crate::call::ToolCall;
use crate::error::ToolError;
use crate::marking::{mark_name, mark_text};
use client::trace_lines::{TreeLine, format_nanos, tree_lines};
use printing::format_seconds;
use spans::api::tempo::{TempoSearchResponse, TempoTraceMatch, TempoTraceResponse};
use spans::{SpanBatch, TraceId};

const DEFAULT_TRACES: usize = 10;
const DEFAULT_SPANS: usize = 50;
const MAX_INDENT: usize = 20;
const FILTER_ADVICE: &str = "Set `filter`, such as {status=error} or {duration>100ms}";
/// The lines of a trace are searched for this long before and after it.
const LINE_MARGIN_SECONDS: i64 = 60;

pub async fn show_trace(call: &ToolCall, id: &str) -> Result<String, ToolError> {
    let Some(id) = TraceId::from_hex(id.trim()) else {
        return Err(ToolError::Invalid(
            "`id` must be up to 32 hexadecimal digits. Leave it out to find traces.".into(),
        ));
    };
    let response = fetch_trace(call, id).await?;

    let mut answer = ToolAnswer::new(&format!("Trace {id}"));
    if !response.message.is_empty() {
        answer.add_warnings(&[response.message]);
    }
    if response.trace.is_empty() {
        call.check_tenant(&answer).await?;
        answer.add_line(&format!(
            "No spans. Try another `tenant`, no `filter`, or {} text={id}",
            call.suggest_in_range("search")
        ));
    } else {
        add_tree(call, &mut answer, id, &response.trace)?;
    }
    Ok(answer.finish(&call.link("traces", vec![("id", id.to_string())])))
}

async fn fetch_trace(call: &ToolCall, id: TraceId) -> Result<TempoTraceResponse, ToolError> {
    let mut params = if call.arguments.get("from").is_some() { call.tempo_range_params() } else { Vec::new() };
    if let Some(filter) = call.arguments.get("filter") {
        params.extend([("q", filter.to_owned()), ("keep_hierarchy", "true".to_owned())]);
    }
    match call.api.get_protobuf(&format!("/tempo/api/v2/traces/{id}"), &params).await {
        Err(ToolError::TooLarge(limit)) => {
            Err(ToolError::Invalid(format!("The trace has more than {limit}. {FILTER_ADVICE}.")))
        }
        response => response,
    }
}

fn add_tree(call: &ToolCall, answer: &mut ToolAnswer, id: TraceId, otlp: &[u8]) -> Result<(), ToolError> {
    let table = SpanBatch::table_of(otlp).map_err(ToolError::unreadable)?;
    let lines = tree_lines(&table).map_err(ToolError::unreadable)?;
    let start = lines.iter().map(|line| line.start).min().unwrap_or_default();
    let end = lines.iter().map(|line| line.end).max().unwrap_or_default();

    let began = format_seconds(start / SECOND_NANOS);
    answer.add_line(&format!("Began {began}. Rows have offset, duration, service and span; equal spans are summed."));
    let rows = lines.iter().map(|line| format_span(line, start));
    let limit = call.arguments.limit.unwrap_or(DEFAULT_SPANS);
    answer.add_list(rows, limit, &format!("rows. {FILTER_ADVICE}, or raise `limit`"));

    let from = format_seconds(start / SECOND_NANOS - LINE_MARGIN_SECONDS);
    let to = format_seconds(end / SECOND_NANOS + LINE_MARGIN_SECONDS);
    answer.add_line("Left out: attributes and events. The link shows them, as does `query` with select().");
    answer.add_line(&format!("Its lines: {} text={id} from={from} to={to}", call.suggest("search")));
    Ok(())
}

fn format_span(line: &TreeLine, trace_start: i64) -> String {
    let indent = " ".repeat(line.depth.min(MAX_INDENT));
    let offset = format_nanos(line.start.saturating_sub(trace_start));
    format!("{indent}+{offset} {} {}", format_nanos(line.duration), mark_text(&line.text))
}

pub async fn find_traces(call: &ToolCall, query: &str) -> Result<String, ToolError> {
    let limit = call.arguments.limit.unwrap_or(DEFAULT_TRACES);
    let mut params = call.tempo_range_params();
    params.extend([("q", query.to_owned()), ("limit", (limit + 1).to_string()), ("spss", "1".to_owned())]);
    let TempoSearchResponse { traces, .. } = call.api.get_protobuf("/tempo/api/search", &params).await?;

    let mut answer = call.start_answer("Traces, newest first", &[]);
    if answer.add_rows(traces.iter().map(format_match), limit) < traces.len() {
        answer.add_line("Left out: older traces. Set an earlier `to`, or raise `limit`.");
    }
    if traces.is_empty() {
        call.check_tenant(&answer).await?;
        answer.add_line(&format!(
            "No traces. Try an earlier `from`, or {} of=span_attributes",
            call.suggest_in_range("names")
        ));
    } else {
        answer.add_line(&format!("Next: {} with an id.", call.suggest("trace")));
    }
    Ok(answer.finish(&call.link("traces", vec![("query", query.to_owned())])))
}

fn format_match(trace: &TempoTraceMatch) -> String {
    let start = format_seconds(trace.start_time_unix_nano as i64 / SECOND_NANOS);
    let id = mark_name(&trace.trace_id);
    let root = mark_name(&format!("{} {}", trace.root_service_name, trace.root_trace_name));
    let spans: u64 = trace.service_stats.values().map(|service| u64::from(service.span_count)).sum();
    let errors: u64 = trace.service_stats.values().map(|service| u64::from(service.error_count)).sum();
    let mut row = format!("{start} id={id} {root} {}ms, {spans} spans, {errors} failed", trace.duration_ms);

    if let Some(span) = trace.span_sets.first().and_then(|set| set.spans.first()) {
        let mut described = span.name.clone();
        for attribute in &span.attributes {
            described += &format!(" {}={}", attribute.key, attribute.value_text());
        }
        row += &format!(", first match {}", mark_text(described.trim()));
    }
    row
}
