//! The responses of Tempo's API (package `tempopb`).
//!
//! Grafana fails a whole query for a field that it does not know, so these have only Tempo's fields.

use crate::api::json_fields::{as_double, as_text, is_default};
use crate::api::otlp::OtlpAttribute;
use bytes::Bytes;
use prost::Message;
use serde::{Serialize, Serializer};
use std::collections::BTreeMap;

/// The status of an answer that lacks something.
pub const PARTIAL_STATUS: i32 = 1;

fn as_status<S: Serializer>(status: &i32, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(if *status == PARTIAL_STATUS { "PARTIAL" } else { "COMPLETE" })
}

/// `TraceByIDResponse`. Its JSON lacks the trace, which [`crate::api::OtlpJsonWriter`] writes.
#[derive(Clone, PartialEq, Message, Serialize)]
pub struct TempoTraceResponse {
    /// An `ExportTraceServiceRequest`, which has the fields of Tempo's `Trace`.
    #[prost(bytes = "bytes", tag = "1")]
    #[serde(skip)]
    pub trace: Bytes,
    #[prost(message, optional, tag = "2")]
    pub metrics: Option<TempoEmptyStats>,
    /// [`PARTIAL_STATUS`] or 0.
    #[prost(int32, tag = "3")]
    #[serde(serialize_with = "as_status", skip_serializing_if = "is_default")]
    pub status: i32,
    #[prost(string, tag = "4")]
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
}

/// Clients expect the message, but none of its fields.
#[derive(Clone, PartialEq, Message, Serialize)]
pub struct TempoEmptyStats {}

#[derive(Clone, PartialEq, Message, Serialize)]
pub struct TempoSearchResponse {
    #[prost(message, repeated, tag = "1")]
    pub traces: Vec<TempoTraceMatch>,
    #[prost(message, optional, tag = "2")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metrics: Option<TempoQueryStats>,
}

/// `TraceSearchMetadata`.
#[derive(Clone, PartialEq, Message, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TempoTraceMatch {
    /// Without zeros in front.
    #[prost(string, tag = "1")]
    #[serde(rename = "traceID")]
    pub trace_id: String,
    #[prost(string, tag = "2")]
    pub root_service_name: String,
    #[prost(string, tag = "3")]
    pub root_trace_name: String,
    #[prost(uint64, tag = "4")]
    #[serde(serialize_with = "as_text")]
    pub start_time_unix_nano: u64,
    #[prost(uint32, tag = "5")]
    pub duration_ms: u32,
    /// The first of `span_sets`, for older clients.
    #[prost(message, optional, tag = "6")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub span_set: Option<TempoSpanSet>,
    #[prost(message, repeated, tag = "7")]
    pub span_sets: Vec<TempoSpanSet>,
    #[prost(btree_map = "string, message", tag = "8")]
    pub service_stats: BTreeMap<String, TempoServiceStats>,
}

#[derive(Clone, PartialEq, Message, Serialize)]
pub struct TempoSpanSet {
    #[prost(message, repeated, tag = "1")]
    pub spans: Vec<TempoSpan>,
    #[prost(uint32, tag = "2")]
    pub matched: u32,
    #[prost(message, repeated, tag = "3")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attributes: Vec<OtlpAttribute>,
}

#[derive(Clone, PartialEq, Message, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TempoSpan {
    #[prost(string, tag = "1")]
    #[serde(rename = "spanID")]
    pub span_id: String,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(uint64, tag = "3")]
    #[serde(serialize_with = "as_text")]
    pub start_time_unix_nano: u64,
    #[prost(uint64, tag = "4")]
    #[serde(serialize_with = "as_text")]
    pub duration_nanos: u64,
    #[prost(message, repeated, tag = "5")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attributes: Vec<OtlpAttribute>,
}

#[derive(Clone, PartialEq, Message, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TempoServiceStats {
    #[prost(uint32, tag = "1")]
    pub span_count: u32,
    #[prost(uint32, tag = "2")]
    #[serde(skip_serializing_if = "is_default")]
    pub error_count: u32,
}

/// `SearchMetrics`.
#[derive(Clone, PartialEq, Message, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TempoQueryStats {
    #[prost(uint32, tag = "1")]
    pub inspected_traces: u32,
    #[prost(uint64, tag = "2")]
    #[serde(serialize_with = "as_text")]
    pub inspected_bytes: u64,
    #[prost(uint32, tag = "3")]
    pub total_blocks: u32,
    /// Less than `total_jobs` if the answer lacks something.
    #[prost(uint32, tag = "4")]
    pub completed_jobs: u32,
    #[prost(uint32, tag = "5")]
    pub total_jobs: u32,
    #[prost(uint64, tag = "7")]
    #[serde(serialize_with = "as_text", skip_serializing_if = "is_default")]
    pub inspected_spans: u64,
}

/// `SearchTagsResponse`.
#[derive(Clone, PartialEq, Message, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TempoTagNames {
    #[prost(string, repeated, tag = "1")]
    pub tag_names: Vec<String>,
    #[prost(message, optional, tag = "2")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metrics: Option<TempoEmptyStats>,
}

/// `SearchTagsV2Response`.
#[derive(Clone, PartialEq, Message, Serialize)]
pub struct TempoScopedTagNames {
    #[prost(message, repeated, tag = "1")]
    pub scopes: Vec<TempoTagScope>,
    #[prost(message, optional, tag = "2")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metrics: Option<TempoEmptyStats>,
}

#[derive(Clone, PartialEq, Message, Serialize)]
pub struct TempoTagScope {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(string, repeated, tag = "2")]
    pub tags: Vec<String>,
}

/// `SearchTagValuesResponse`.
#[derive(Clone, PartialEq, Message, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TempoTagValues {
    #[prost(string, repeated, tag = "1")]
    pub tag_values: Vec<String>,
    #[prost(message, optional, tag = "2")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metrics: Option<TempoEmptyStats>,
}

/// `SearchTagValuesV2Response`.
#[derive(Clone, PartialEq, Message, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TempoTypedTagValues {
    #[prost(message, repeated, tag = "1")]
    pub tag_values: Vec<TempoTagValue>,
    #[prost(message, optional, tag = "2")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metrics: Option<TempoEmptyStats>,
}

#[derive(Clone, PartialEq, Message, Serialize)]
pub struct TempoTagValue {
    #[prost(string, tag = "1")]
    #[serde(rename = "type")]
    pub value_type: String,
    #[prost(string, tag = "2")]
    pub value: String,
}

/// `QueryRangeResponse`.
#[derive(Clone, PartialEq, Message, Serialize)]
pub struct TempoRangeResponse {
    #[prost(message, repeated, tag = "1")]
    pub series: Vec<TempoRangeSeries>,
    #[prost(message, optional, tag = "2")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metrics: Option<TempoQueryStats>,
    /// [`PARTIAL_STATUS`] or 0.
    #[prost(int32, tag = "3")]
    #[serde(serialize_with = "as_status", skip_serializing_if = "is_default")]
    pub status: i32,
    #[prost(string, tag = "4")]
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
}

#[derive(Clone, PartialEq, Message, Serialize)]
pub struct TempoRangeSeries {
    #[prost(message, repeated, tag = "1")]
    pub labels: Vec<OtlpAttribute>,
    #[prost(message, repeated, tag = "2")]
    pub samples: Vec<TempoSample>,
    #[prost(message, repeated, tag = "4")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub exemplars: Vec<TempoExemplar>,
}

#[derive(Clone, PartialEq, Message, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TempoSample {
    #[prost(double, tag = "1")]
    #[serde(serialize_with = "as_double")]
    pub value: f64,
    #[prost(int64, tag = "2")]
    #[serde(serialize_with = "as_text")]
    pub timestamp_ms: i64,
}

#[derive(Clone, PartialEq, Message, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TempoExemplar {
    #[prost(message, repeated, tag = "1")]
    pub labels: Vec<OtlpAttribute>,
    #[prost(double, tag = "2")]
    #[serde(serialize_with = "as_double")]
    pub value: f64,
    #[prost(int64, tag = "3")]
    #[serde(serialize_with = "as_text")]
    pub timestamp_ms: i64,
}

/// `QueryInstantResponse`.
#[derive(Clone, PartialEq, Message, Serialize)]
pub struct TempoInstantResponse {
    #[prost(message, repeated, tag = "1")]
    pub series: Vec<TempoInstantSeries>,
    #[prost(message, optional, tag = "2")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metrics: Option<TempoQueryStats>,
    /// [`PARTIAL_STATUS`] or 0.
    #[prost(int32, tag = "3")]
    #[serde(serialize_with = "as_status", skip_serializing_if = "is_default")]
    pub status: i32,
    #[prost(string, tag = "4")]
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
}

#[derive(Clone, PartialEq, Message, Serialize)]
pub struct TempoInstantSeries {
    #[prost(message, repeated, tag = "1")]
    pub labels: Vec<OtlpAttribute>,
    #[prost(double, tag = "2")]
    #[serde(serialize_with = "as_double")]
    pub value: f64,
}
