//! The tool `query`.

use super::lines::{explain_empty_selector, list_lines};
use super::query_shape::QueryShape;
use super::series::{add_series, append_instant};
use super::traces::find_traces;
use crate::answer::ToolAnswer;
use crate::call::ToolCall;
use crate::error::ToolError;
use crate::marking::mark_text;
use client::language::{QueryLanguage, choose_language, is_plain_text, is_traceql, resembles_traceql};
use client::query_response::{QueryData, QueryResponse, to_matrix_series};
use logql::LogqlExpr;
use model::duration::DurationDialect;
use printing::{format_seconds, format_time};
use spans::api::tempo::TempoRangeResponse;
use traceql::TraceqlBody;

const DEFAULT_LIMIT: usize = 15;
const DEFAULT_STEPS: u64 = 60;

/// A language, and the type of the result.
enum QueryKind {
    Lines,
    LogSeries(QueryShape),
    MetricSeries(QueryShape),
    Traces,
    SpanSeries,
}

pub async fn run_query(call: &ToolCall) -> Result<String, ToolError> {
    let query = call.arguments.get("query").unwrap_or_default();
    let language = call.arguments.get("language").unwrap_or_else(|| detect_language(query));
    let kind = parse_query(query, language).map_err(|problem| explain_parse_error(query, language, &problem))?;

    let (page, names, order, (mut answer, data)) = match &kind {
        QueryKind::Lines => return list_lines(call, query, None).await,
        QueryKind::Traces => return find_traces(call, query).await,
        QueryKind::LogSeries(shape) => {
            ("logs", "log_labels", shape.order, fetch_series(call, "loki", query, shape).await?)
        }
        QueryKind::MetricSeries(shape) => {
            ("metrics", "metrics", shape.order, fetch_series(call, "prometheus", query, shape).await?)
        }
        QueryKind::SpanSeries => ("traces", "span_attributes", None, fetch_span_series(call, query).await?),
    };
    if data.is_empty() {
        call.check_tenant(&answer).await?;
        let next = call.suggest_in_range("names");
        answer.add_line(&format!("No series for this {language}. Try an earlier `from`, or {next} of={names}"));
        if matches!(kind, QueryKind::LogSeries(_)) {
            explain_empty_selector(call, &mut answer, query).await;
        }
    }

    let limit = call.arguments.limit.unwrap_or(DEFAULT_LIMIT);
    add_series(&mut answer, data, order.unwrap_or_default(), call.arguments.range_seconds().end, limit);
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
    let mut shape = QueryShape::default();
    match language {
        "logql" => {
            let parsed = logql::parse(query).map_err(|error| error.to_string())?;
            let LogqlExpr::Metric(metric) = &parsed else { return Ok(QueryKind::Lines) };
            shape.read_logql(metric);
            Ok(QueryKind::LogSeries(shape))
        }
        "traceql" => match traceql::parse(query).map_err(|error| error.to_string())?.body {
            TraceqlBody::Search(_) => Ok(QueryKind::Traces),
            _ => Ok(QueryKind::SpanSeries),
        },
        _ => {
            shape.read_promql(&promql::parse(query).map_err(|error| error.to_string())?);
            Ok(QueryKind::MetricSeries(shape))
        }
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
async fn fetch_series(
    call: &ToolCall,
    api: &str,
    query: &str,
    shape: &QueryShape,
) -> Result<(ToolAnswer, QueryData), ToolError> {
    let step = step_seconds(call)?;
    let is_instant = call.arguments.get("from").is_none() && call.arguments.get("step").is_none();
    let order = shape.order.unwrap_or_default().describe();
    let (subject, response) = if is_instant {
        let time = format_time(call.arguments.range.end);
        (format!("Values at the end of the range, {order}"), fetch_instant(call, api, query, time).await?)
    } else {
        (format!("Series with step={step}s, {order}"), fetch_range(call, api, query, step).await?)
    };

    let mut answer = call.start_answer(&subject, &response.warnings);
    answer.add_list(response.infos.iter().map(|info| format!("Note: {}", mark_text(info))), 2, "notes");
    if !is_instant
        && let Some(&window) = shape.windows_seconds.iter().min()
        && window < step
    {
        answer.add_line(&format!(
            "Warning: the query reads only {window}s of every {step}s, and skips the rest. \
             Write [{step}s] in it, or lower `step` to its window."
        ));
    }
    Ok((answer, response.data))
}

async fn fetch_instant(call: &ToolCall, api: &str, query: &str, time: String) -> Result<QueryResponse, ToolError> {
    call.api.get_json(&format!("/{api}/api/v1/query"), &vec![("query", query.to_owned()), ("time", time)]).await
}

/// The last step is at the end of the range.
async fn fetch_range(call: &ToolCall, api: &str, query: &str, step: u64) -> Result<QueryResponse, ToolError> {
    let range = call.arguments.range_seconds();
    let start = range.start + (range.end.abs_diff(range.start) % step) as i64;
    let params = vec![
        ("query", query.to_owned()),
        ("start", format_seconds(start)),
        ("end", format_seconds(range.end)),
        ("step", step.to_string()),
    ];
    let mut response: QueryResponse = call.api.get_json(&format!("/{api}/api/v1/query_range"), &params).await?;

    // The route may have moved the points to multiples of the step.
    let end = range.end as f64;
    if let QueryData::Matrix(all) = &mut response.data
        && !all.iter().any(|series| series.values.last().is_some_and(|point| point.0 == end))
    {
        let last = fetch_instant(call, api, query, format_seconds(range.end)).await?;
        append_instant(all, last.data, end);
        response.warnings.extend(last.warnings);
        response.warnings.dedup();
    }
    Ok(response)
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
