//! The metrics that are computed from counts. Their names and buckets are those that Grafana expects.

use crate::durations::{CALL_BOUNDS, DoublingBounds, LATENCY_BOUNDS, class_latency_bucket};
use crate::keys::CallSide;
use model::MetricMetadata;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CountedThing {
    Spans,
    Calls(CallSide),
    FailedCalls,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CounterValue {
    Count,
    Seconds,
    Buckets,
}

#[derive(Debug)]
pub struct SpanMetric {
    pub name: &'static str,
    pub counts: CountedThing,
    pub value: CounterValue,
}

const CLIENT_CALLS: CountedThing = CountedThing::Calls(CallSide::Client);
const SERVER_CALLS: CountedThing = CountedThing::Calls(CallSide::Server);

pub static SPAN_METRICS: [SpanMetric; 12] = [
    SpanMetric::new("traces_spanmetrics_calls_total", CountedThing::Spans, CounterValue::Count),
    SpanMetric::new("traces_spanmetrics_latency_bucket", CountedThing::Spans, CounterValue::Buckets),
    SpanMetric::new("traces_spanmetrics_latency_count", CountedThing::Spans, CounterValue::Count),
    SpanMetric::new("traces_spanmetrics_latency_sum", CountedThing::Spans, CounterValue::Seconds),
    SpanMetric::new("traces_service_graph_request_total", SERVER_CALLS, CounterValue::Count),
    SpanMetric::new("traces_service_graph_request_failed_total", CountedThing::FailedCalls, CounterValue::Count),
    SpanMetric::new("traces_service_graph_request_server_seconds_bucket", SERVER_CALLS, CounterValue::Buckets),
    SpanMetric::new("traces_service_graph_request_server_seconds_count", SERVER_CALLS, CounterValue::Count),
    SpanMetric::new("traces_service_graph_request_server_seconds_sum", SERVER_CALLS, CounterValue::Seconds),
    SpanMetric::new("traces_service_graph_request_client_seconds_bucket", CLIENT_CALLS, CounterValue::Buckets),
    SpanMetric::new("traces_service_graph_request_client_seconds_count", CLIENT_CALLS, CounterValue::Count),
    SpanMetric::new("traces_service_graph_request_client_seconds_sum", CLIENT_CALLS, CounterValue::Seconds),
];

impl SpanMetric {
    const fn new(name: &'static str, counts: CountedThing, value: CounterValue) -> SpanMetric {
        SpanMetric { name, counts, value }
    }

    pub fn bounds(&self) -> DoublingBounds {
        if self.counts == CountedThing::Spans { LATENCY_BOUNDS } else { CALL_BOUNDS }
    }

    #[inline]
    pub fn bucket_of_class(&self, class: u8) -> usize {
        usize::from(if self.counts == CountedThing::Spans {
            class_latency_bucket(class)
        } else {
            class.min(CALL_BOUNDS.len)
        })
    }

    /// Returns the value of `le` for each series of a family. Without buckets, there is one, and it is empty.
    pub fn bound_labels(&self) -> Vec<String> {
        if self.value != CounterValue::Buckets {
            return vec![String::new()];
        }
        let finite = (0..self.bounds().len).map(|bucket| (self.bounds().nanos(bucket) as f64 / 1e9).to_string());
        finite.chain(["+Inf".to_owned()]).collect()
    }
}

/// Returns the type and the description of each metric.
pub fn span_metric_metadata() -> impl Iterator<Item = MetricMetadata> {
    let all = [
        ("traces_spanmetrics_calls_total", "counter", "Spans."),
        ("traces_spanmetrics_latency", "histogram", "Durations of spans in seconds."),
        ("traces_service_graph_request_total", "counter", "Calls between two services."),
        (
            "traces_service_graph_request_failed_total",
            "counter",
            "Calls in which the client or the server has an error.",
        ),
        ("traces_service_graph_request_server_seconds", "histogram", "Durations of calls at the server."),
        ("traces_service_graph_request_client_seconds", "histogram", "Durations of calls at the client."),
    ];
    all.into_iter().map(|(family, kind, help)| MetricMetadata {
        family: family.into(),
        kind: kind.into(),
        help: help.into(),
        unit: String::new(),
    })
}
