//! Lists log lines, for `search` and `query`.

use crate::answer::ToolAnswer;
use crate::call::{NameList, ToolCall};
use crate::error::{ToolError, list_near_names};
use crate::marking::{MAX_TEXT_BYTES, mark, mark_name, mark_text};
use client::query_response::{LabelStrings, QueryData, QueryResponse, StreamResult, lines_by_time, series_name};
use printing::format_time;

const DEFAULT_LIMIT: usize = 10;
/// The lines of an answer share this, so a lower limit shows more of each.
const LINES_BYTES: usize = 8000;

pub async fn list_lines(call: &ToolCall, query: &str, note: Option<&str>) -> Result<String, ToolError> {
    let (response, limit) = fetch_lines(call, query).await?;
    let QueryData::Streams(mut streams) = response.data else { return Err(ToolError::unreadable("it has no lines")) };

    let mut answer = call.start_answer("Lines, newest first", &response.warnings);
    let common = take_common_labels(&mut streams);
    if !common.is_empty() {
        answer.add_line(&format!("All have {}", mark_text(&series_name(&common))));
    }

    let mut lines = lines_by_time(streams);
    lines.reverse();
    let line_bytes = MAX_TEXT_BYTES.max(LINES_BYTES / lines.len().clamp(1, limit));
    let shown = answer.add_rows(format_lines(&lines, line_bytes).into_iter(), limit);

    if lines[..shown].iter().any(|(_, _, text)| text.len() > line_bytes) {
        answer.add_line("Long lines are cut. A lower `limit` shows more of each, and the link all.");
    }
    if let Some((next_time, ..)) = lines.get(shown) {
        if *next_time == lines[0].0 {
            answer.add_line("Left out: more lines of the same time, and any older. Add a filter, or raise `limit`.");
        } else {
            let from = format_time(call.arguments.range.start);
            let to = format_time(next_time.saturating_add(1));
            answer.add_line(&format!("Left out: older lines. Repeat with from={from} to={to}"));
        }
    }
    if lines.is_empty() {
        call.check_application(&answer).await?;
        let names = call.suggest_in_range("names");
        answer.add_line(&format!("No lines. Try an earlier `from`, fewer words or filters, or {names} of=log_labels"));
        explain_empty_selector(call, &mut answer, query).await;
    }
    if let Some(note) = note {
        answer.add_line(note);
    }
    Ok(answer.finish(&call.link("logs", vec![("query", query.to_owned())])))
}

/// Adds advice for LogQL without a result, as far as the labels can be read.
pub async fn explain_empty_selector(call: &ToolCall, answer: &mut ToolAnswer, query: &str) {
    if traceql::parse(query).is_ok() {
        answer.add_line("This ran as LogQL. For spans, repeat it with language=traceql.");
    }

    let Ok(known) = call.api.get_json::<NameList>("/loki/api/v1/labels", &call.range_params()).await else { return };
    if known.data.is_empty() || !known.warnings.is_empty() {
        return;
    }
    let Ok(parsed) = logql::parse(query) else { return };
    let matchers = parsed.first_selector().unwrap_or_default();
    if let Some(missing) = matchers.iter().find(|one| !one.matches_absent() && !known.data.contains(&one.name)) {
        let name = mark_name(&missing.name);
        let near = list_near_names(&missing.name, &known.data);
        answer.add_line(&format!("No stream in this range has the label {name}. There are: {near}."));
    }
}

/// Also returns the limit, which is lowered if the lines are very long. One line beyond it shows that there are more.
async fn fetch_lines(call: &ToolCall, query: &str) -> Result<(QueryResponse, usize), ToolError> {
    let mut limit = call.arguments.limit.unwrap_or(DEFAULT_LIMIT);
    loop {
        let mut params = call.range_params();
        params.extend([("query", query.to_owned()), ("limit", (limit + 1).to_string())]);
        match call.api.get_json("/loki/api/v1/query_range", &params).await {
            Err(ToolError::TooLarge(_)) if limit > 1 => limit = limit.div_ceil(20),
            response => return Ok((response?, limit)),
        }
    }
}

fn take_common_labels(streams: &mut [StreamResult]) -> LabelStrings {
    let mut common = streams.first().map(|first| first.stream.clone()).unwrap_or_default();
    common.retain(|name, value| streams.iter().all(|one| one.stream.get(name) == Some(value)));
    for one in streams {
        one.stream.retain(|name, _| !common.contains_key(name));
    }
    common
}

fn format_lines(lines: &[(i64, String, String)], line_bytes: usize) -> Vec<String> {
    let mut rows = Vec::new();
    let mut previous_text = None;
    for (nanos, labels, text) in lines {
        let mut row = format_time(nanos - nanos % 1_000_000);
        if labels != "{}" {
            row += &format!(" {}", mark_name(labels));
        }
        if previous_text == Some(text) {
            row += " the same text";
        } else {
            row += &format!(" {}", mark(text, line_bytes));
        }
        rows.push(row);
        previous_text = Some(text);
    }
    rows
}
