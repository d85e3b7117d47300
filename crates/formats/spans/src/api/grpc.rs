//! The calls of the gRPC service `tempopb.StreamingQuerier`.
//!
//! A request is translated into the parameters of the HTTP API, so that both are checked by the same code. gRPC cannot
//! tell zero from a missing number, so zeros are left out.

mod frames;

pub use frames::{frame_response, read_frame};

use crate::api::error::TraceApiError;
use prost::Message;
use std::collections::BTreeMap;

/// The message of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TempoCallKind {
    Search,
    TagNames,
    TagValues,
    /// `QueryRangeRequest`, and `QueryInstantRequest`, which has its first three fields.
    Metrics,
}

/// The parameter for the name of a tag, which the HTTP API has in the path.
pub const TAG_NAME_PARAM: &str = "tag";

type CallParams = Vec<(String, String)>;

#[derive(Clone, PartialEq, Message)]
struct TempoSearchCall {
    #[prost(btree_map = "string, string", tag = "1")]
    tags: BTreeMap<String, String>,
    #[prost(uint32, tag = "2")]
    min_duration_ms: u32,
    #[prost(uint32, tag = "3")]
    max_duration_ms: u32,
    #[prost(uint32, tag = "4")]
    limit: u32,
    #[prost(uint32, tag = "5")]
    start: u32,
    #[prost(uint32, tag = "6")]
    end: u32,
    #[prost(string, tag = "8")]
    query: String,
    #[prost(uint32, tag = "9")]
    spans_per_span_set: u32,
}

#[derive(Clone, PartialEq, Message)]
struct TempoTagNamesCall {
    #[prost(string, tag = "1")]
    scope: String,
    #[prost(string, tag = "2")]
    query: String,
    #[prost(uint32, tag = "3")]
    start: u32,
    #[prost(uint32, tag = "4")]
    end: u32,
    #[prost(uint32, tag = "5")]
    max_tags_per_scope: u32,
}

#[derive(Clone, PartialEq, Message)]
struct TempoTagValuesCall {
    #[prost(string, tag = "1")]
    tag_name: String,
    #[prost(string, tag = "2")]
    query: String,
    #[prost(uint32, tag = "4")]
    start: u32,
    #[prost(uint32, tag = "5")]
    end: u32,
    #[prost(uint32, tag = "6")]
    max_tag_values: u32,
}

#[derive(Clone, PartialEq, Message)]
struct TempoMetricsCall {
    #[prost(string, tag = "1")]
    query: String,
    /// Unix nanoseconds, like `end`.
    #[prost(uint64, tag = "2")]
    start: u64,
    #[prost(uint64, tag = "3")]
    end: u64,
    /// Nanoseconds.
    #[prost(uint64, tag = "4")]
    step: u64,
    #[prost(uint32, tag = "16")]
    exemplars: u32,
    #[prost(uint32, tag = "17")]
    max_series: u32,
}

impl TempoCallKind {
    pub fn decode_params(self, message: &[u8]) -> Result<CallParams, TraceApiError> {
        let params = match self {
            TempoCallKind::Search => search_params(TempoSearchCall::decode(message)?),
            TempoCallKind::TagNames => {
                let TempoTagNamesCall { scope, query, start, end, max_tags_per_scope } = Message::decode(message)?;
                let [start, end, limit] = [start, end, max_tags_per_scope].map(|number| nonzero(number, ""));
                vec![("scope", scope), ("q", query), ("start", start), ("end", end), ("limit", limit)]
            }
            TempoCallKind::TagValues => {
                let TempoTagValuesCall { tag_name, query, start, end, max_tag_values } = Message::decode(message)?;
                let [start, end, limit] = [start, end, max_tag_values].map(|number| nonzero(number, ""));
                vec![(TAG_NAME_PARAM, tag_name), ("q", query), ("start", start), ("end", end), ("limit", limit)]
            }
            TempoCallKind::Metrics => metrics_params(TempoMetricsCall::decode(message)?),
        };
        let given = params.into_iter().filter(|(_, value)| !value.is_empty());
        Ok(given.map(|(name, value)| (name.to_owned(), value)).collect())
    }
}

fn search_params(call: TempoSearchCall) -> Vec<(&'static str, String)> {
    let tags = call.tags.into_iter().map(|(key, value)| format!("{key}={}", serde_json::Value::from(value)));
    vec![
        ("q", call.query),
        ("tags", tags.collect::<Vec<_>>().join(" ")),
        ("minDuration", nonzero(call.min_duration_ms, "ms")),
        ("maxDuration", nonzero(call.max_duration_ms, "ms")),
        ("start", nonzero(call.start, "")),
        ("end", nonzero(call.end, "")),
        ("limit", nonzero(call.limit, "")),
        ("spss", nonzero(call.spans_per_span_set, "")),
    ]
}

fn metrics_params(call: TempoMetricsCall) -> Vec<(&'static str, String)> {
    // A time of up to ten digits would be read as seconds.
    let nanos = |time: u64| if time == 0 { String::new() } else { format!("{time:011}") };
    vec![
        ("q", call.query),
        ("start", nanos(call.start)),
        ("end", nanos(call.end)),
        ("step", nonzero(call.step, "ns")),
        ("exemplars", nonzero(call.exemplars, "")),
        ("maxSeries", nonzero(call.max_series, "")),
    ]
}

fn nonzero(number: impl Into<u64>, unit: &str) -> String {
    match number.into() {
        0 => String::new(),
        number => format!("{number}{unit}"),
    }
}
