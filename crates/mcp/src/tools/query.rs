//! The tool `query`.

use super::lines::list_lines;
use super::series::add_series;
use super::traces::find_traces;
use crate::answer::ToolAnswer;
use crate::call::ToolCall;
use crate::error::ToolError;
use crate::marking::mark_text;
use client::format_time;
use client::language::{QueryLanguage, choose_language, is_plain_text, is_traceql, resembles_traceql};
use client::query_response::{QueryData, QueryResponse, to_matrix_series};
use model::duration::DurationDialect;
use spans::api::tempo::TempoRangeResponse;
use traceql::TraceqlBody;

const DEFAULT_LIMIT: usize = 15;
const DEFAULT_STEPS: u64 = 60;
/// PromQL returns at most this many series, and warns if there are more.
const MAX_FETCHED_SERIES: usize = 2000;

/// A language, and the type of the result.
enum QueryKind {
    Lines,
    LogSeries,
    MetricSeries,
    Traces,
    SpanSeries,
}

pub async fn run_query(call: &ToolCall) -> Result<String, ToolError> {
    let query = call.arguments.get("query").unwrap_or_default();
    let language = call.arguments.get("language").unwrap_or_else(|| detect_language(query));
    let kind = parse_query(query, language).map_err(|problem| explain_parse_error(query, language, &problem))?;

    let (page, names, (mut answer, data)) = match kind {
        QueryKind::Lines => return list_lines(call, query).await,
        QueryKind::Traces => return find_traces(call, query).await,
        QueryKind::LogSeries => ("logs", "log_labels", fetch_series(call, "loki", query).await?),
        QueryKind::MetricSeries => ("metrics", "metrics", fetch_series(call, "prometheus", query).await?),
        QueryKind::SpanSeries => ("traces", "span_attributes", fetch_span_series(call, query).await?),
    };
    if data.is_empty() {
        call.check_tenant(&answer).await?;
        answer.add_line(&format!("No series for this {language}. Try an earlier `from`, or `names` of={names}."));
    }
    add_series(&mut answer, data, call.arguments.limit.unwrap_or(DEFAULT_LIMIT));
    Ok(answer.finish(&call.link(page, vec![("query", query.to_owned())])))
}

fn detect_language(query: &str) -> &'static str {
    if is_traceql(query) || resembles_traceql(query) {
        return "traceql";
    }
    match choose_language(query, false, false) {
        QueryLanguage::Logs | QueryLanguage::LogMetrics => "logql",
        QueryLanguage::Metrics if has_pipeline(query) && promql::parse(query).is_err() => "logql",
        QueryLanguage::Metrics => "promql",
    }
}

/// For a query that does not parse, so that it gets the error of the language that was meant.
fn has_pipeline(query: &str) -> bool {
    query.split('}').skip(1).any(|after| after.trim_start().starts_with('|'))
}

fn parse_query(query: &str, language: &str) -> Result<QueryKind, String> {
    match language {
        "logql" => {
            let parsed = logql::parse(query).map_err(|error| error.to_string())?;
            Ok(if parsed.is_metric() { QueryKind::LogSeries } else { QueryKind::Lines })
        }
        "traceql" => match traceql::parse(query).map_err(|error| error.to_string())?.body {
            TraceqlBody::Search(_) => Ok(QueryKind::Traces),
            _ => Ok(QueryKind::SpanSeries),
        },
        _ => promql::parse(query).map(|_| QueryKind::MetricSeries).map_err(|error| error.to_string()),
    }
}

fn explain_parse_error(query: &str, language: &str, problem: &str) -> ToolError {
    let detected = detect_language(query);
    let advice = if detected != language && parse_query(query, detected).is_ok() {
        format!("It is valid with language={detected}.")
    } else if is_plain_text(query) {
        "To find words in logs, use `search`.".to_owned()
    } else {
        let example = match language {
            "logql" => r#"{service_name="web"} |= "timeout""#,
            "traceql" => r#"{resource.service.name="web" && duration>1s}"#,
            _ => "sum by (job) (rate(http_requests_total[5m]))",
        };
        format!("Correct it, or set another `language`. Example: {example}")
    };
    ToolError::Invalid(format!("The query is not valid {language}: {}. {advice}", mark_text(problem)))
}

fn step_seconds(call: &ToolCall) -> Result<u64, ToolError> {
    let Some(text) = call.arguments.get("step") else {
        let range = call.arguments.range_seconds();
        return Ok(range.end.abs_diff(range.start).div_ceil(DEFAULT_STEPS));
    };
    match DurationDialect::LogQl.parse(text) {
        Ok(step) if step.as_secs() > 0 => Ok(step.as_secs()),
        _ => Err(ToolError::Invalid("`step` must be a duration of at least 1s, such as 5m.".to_owned())),
    }
}

/// Returns the start of the answer, and the series for it.
async fn fetch_series(call: &ToolCall, api: &str, query: &str) -> Result<(ToolAnswer, QueryData), ToolError> {
    let mut params = vec![("query", query.to_owned())];
    if api == "prometheus" {
        params.push(("limit", MAX_FETCHED_SERIES.to_string()));
    }

    let is_instant = call.arguments.get("from").is_none() && call.arguments.get("step").is_none();
    let (endpoint, subject) = if is_instant {
        params.push(("time", format_time(call.arguments.range.end)));
        ("query", "Values at the end of the range, highest first".to_owned())
    } else {
        let step = step_seconds(call)?;
        params.extend(call.range_params());
        params.push(("step", step.to_string()));
        ("query_range", format!("Series with step={step}s, highest first"))
    };

    let response: QueryResponse = call.api.get_json(&format!("/{api}/api/v1/{endpoint}"), &params).await?;
    let mut answer = call.start_answer(&subject, &response.warnings);
    answer.add_list(response.infos.iter().map(|info| format!("Note: {}", mark_text(info))), 2, "notes");
    Ok((answer, response.data))
}

async fn fetch_span_series(call: &ToolCall, query: &str) -> Result<(ToolAnswer, QueryData), ToolError> {
    let step = step_seconds(call)?;
    let mut params = call.tempo_range_params();
    params.extend([("q", query.to_owned()), ("step", format!("{step}s")), ("exemplars", "0".to_owned())]);
    let response: TempoRangeResponse = call.api.get_protobuf("/tempo/api/metrics/query_range", &params).await?;

    let warnings = if response.message.is_empty() { Vec::new() } else { vec![response.message] };
    let answer = call.start_answer(&format!("Series with step={step}s, highest first"), &warnings);
    Ok((answer, QueryData::Matrix(response.series.iter().map(to_matrix_series).collect())))
}
