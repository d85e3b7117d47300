//! The model: each figure is a sum over spans or calls.

use super::SECOND;
use super::random_spans::{HOUR, end_of, service_of};
use model::TimeRange;
use model::percent::encode_query;
use serde_json::Value;
use spans::SpanKind::{Client, Consumer, Producer, Server};
use spans::SpanStatus;
use spans::fixture::PlainSpan;
use std::collections::BTreeMap;

pub struct SpanFigure {
    pub source: FigureSource,
    pub terms: Vec<FigureTerm>,
}

/// What one span or call adds to a figure.
pub struct FigureTerm {
    pub trace: u128,
    pub time: i64,
    pub labels: String,
    pub value: f64,
}

#[derive(Debug)]
pub enum FigureSource {
    /// The increase of a metric after `traces_spanmetrics_`, by the name of the span.
    SpanMetric(&'static str),
    /// That of one after `traces_service_graph_request_`, by client and server.
    ServiceGraph(&'static str),
    TraceqlOfCounts(&'static str),
    TraceqlOfRows(&'static str),
    /// A field of each operation.
    Operations(&'static str),
    /// A field of each application.
    Home(&'static str),
}

struct PlainCall<'s> {
    labels: String,
    caller: &'s PlainSpan,
    callee: &'s PlainSpan,
}

pub fn all_figures(spans: &[PlainSpan]) -> Vec<SpanFigure> {
    use FigureSource::*;

    let of_spans = |source: FigureSource, value: fn(&PlainSpan) -> f64| {
        let term = |span: &PlainSpan| FigureTerm {
            trace: span.trace,
            time: if matches!(source, SpanMetric(_) | Home(_)) { end_of(span) } else { span.start },
            labels: if matches!(source, Home(_) | TraceqlOfRows(_)) { service_of(span) } else { &span.name }.to_owned(),
            value: value(span) * weight_of(span),
        };
        SpanFigure { terms: spans.iter().map(term).collect(), source }
    };
    let calls = find_calls(spans);
    let of_calls = |metric: &'static str, value: fn(&PlainCall<'_>) -> f64| {
        let term = |call: &PlainCall<'_>| FigureTerm {
            trace: call.callee.trace,
            time: end_of(call.caller).max(end_of(call.callee)),
            labels: call.labels.clone(),
            value: value(call) * weight_of(call.caller).max(weight_of(call.callee)),
        };
        SpanFigure { source: ServiceGraph(metric), terms: calls.iter().map(term).collect() }
    };

    vec![
        of_spans(SpanMetric("calls_total"), |_| 1.0),
        of_spans(SpanMetric(r#"calls_total{status_code="STATUS_CODE_ERROR"}"#), |span| is_failed(span).into()),
        of_spans(SpanMetric("latency_sum"), seconds_of),
        of_spans(SpanMetric(r#"latency_bucket{le="0.128"}"#), |span| (seconds_of(span) <= 0.128).into()),
        of_spans(SpanMetric(r#"latency_bucket{le="1048.576"}"#), |span| (seconds_of(span) <= 1048.576).into()),
        of_calls("total", |_| 1.0),
        of_calls("failed_total", |call| (is_failed(call.caller) || is_failed(call.callee)).into()),
        of_calls("client_seconds_sum", |call| seconds_of(call.caller)),
        of_calls(r#"server_seconds_bucket{le="0.8"}"#, |call| (seconds_of(call.callee) <= 0.8).into()),
        of_spans(TraceqlOfCounts("{} | count_over_time() by (name)"), |_| 1.0),
        of_spans(TraceqlOfCounts("{} | sum_over_time(duration) by (name)"), seconds_of),
        of_spans(TraceqlOfRows("{duration < 1m} | count_over_time() by (resource.service.name)"), |span| {
            (seconds_of(span) < 60.0).into()
        }),
        of_spans(TraceqlOfRows("{trace:duration > 0} | count_over_time() by (resource.service.name)"), |_| 1.0),
        of_spans(Operations("count"), |span| is_request(span).into()),
        of_spans(Operations("errors"), |span| (is_request(span) && is_failed(span)).into()),
        of_spans(Home("requests"), |span| is_request(span).into()),
        of_spans(Home("failed_requests"), |span| (is_request(span) && is_failed(span)).into()),
    ]
}

fn find_calls(spans: &[PlainSpan]) -> Vec<PlainCall<'_>> {
    let mut calls = Vec::new();
    for callee in spans {
        let service = service_of(callee);
        if callee.name == "SELECT" {
            calls.push(PlainCall { labels: format!("{service}>sqlite"), caller: callee, callee });
        } else if callee.parent == 0 && callee.links.is_empty() {
            calls.push(PlainCall { labels: format!("user>{service}"), caller: callee, callee });
        }

        for caller in spans.iter().filter(|caller| matches!(caller.kind, Client | Producer)) {
            let mut named = callee.links.iter().map(|link| (link.0, link.1)).chain([(callee.trace, callee.parent)]);
            let is_near = (callee.start - caller.start).abs() <= 6 * HOUR * SECOND;
            if is_near && named.any(|ids| ids == (caller.trace, caller.id)) {
                calls.push(PlainCall { labels: format!("{}>{service}", service_of(caller)), caller, callee });
            }
        }
    }
    calls
}

fn weight_of(span: &PlainSpan) -> f64 {
    if span.trace_state.is_empty() { 1.0 } else { 2.0 }
}

fn seconds_of(span: &PlainSpan) -> f64 {
    span.duration as f64 / 1e9
}

fn is_failed(span: &PlainSpan) -> bool {
    span.status == SpanStatus::Error
}

fn is_request(span: &PlainSpan) -> bool {
    matches!(span.kind, Server | Consumer)
}

impl FigureSource {
    pub fn url(&self, seconds: TimeRange) -> String {
        let range = format!("start={}&end={}", seconds.min, seconds.max);
        let increase = |labels: &str, metric: String| {
            let query = format!("sum by ({labels}) (increase({metric}[{}s]))", seconds.max - seconds.min);
            format!("/prometheus/api/v1/query?time={}&query={}", seconds.max, encode_query(&query))
        };
        match self {
            Self::SpanMetric(name) => increase("span_name", format!("traces_spanmetrics_{name}")),
            Self::ServiceGraph(name) => increase("client, server", format!("traces_service_graph_request_{name}")),
            Self::TraceqlOfCounts(query) | Self::TraceqlOfRows(query) => {
                format!("/tempo/api/metrics/query?{range}&q={}", encode_query(query))
            }
            Self::Operations(_) => format!("/api/v1/ouro/traces/operations?{range}"),
            Self::Home(_) => format!("/api/v1/ouro/overview?{range}"),
        }
    }

    /// Returns the values of an answer by their labels.
    pub fn values(&self, answer: &Value) -> BTreeMap<String, f64> {
        let (list, labels, value): (&str, &[&str], &str) = match self {
            Self::SpanMetric(_) => ("/data/result", &["/metric/span_name"], "value/1"),
            Self::ServiceGraph(_) => ("/data/result", &["/metric/client", "/metric/server"], "value/1"),
            Self::TraceqlOfCounts(_) | Self::TraceqlOfRows(_) => ("/series", &["/labels/0/value/stringValue"], "value"),
            Self::Operations(field) => ("/operations", &["/name"], field),
            Self::Home(field) => ("/applications", &["/name"], field),
        };
        let read = |item: &Value| {
            let labels: Vec<&str> = labels.iter().filter_map(|label| item.pointer(label)?.as_str()).collect();
            let value = item.pointer(&format!("/{value}"))?;
            Some((labels.join(">"), value.as_f64().or_else(|| value.as_str()?.parse().ok())?))
        };
        answer.pointer(list).and_then(Value::as_array).into_iter().flatten().filter_map(read).collect()
    }
}
