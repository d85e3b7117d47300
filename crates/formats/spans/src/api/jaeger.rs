//! Writes a trace as the JSON of Jaeger's query API.
//!
//! The fields that Jaeger's spans lack become tags, with the names of OpenTelemetry's mapping to other formats.

use crate::api::error::TraceApiError;
use crate::api::json_fields::HexBytes;
use crate::api::otlp::{OtlpAttribute, OtlpEvent, OtlpResource, OtlpScope, OtlpSpan, OtlpValueKind};
use crate::api::span_walker::WalkStep;
use crate::{SpanKind, SpanStatus, TraceId};
use serde::Serialize;
use serde_json::Value;

/// JavaScript rounds larger numbers, so they are written as strings.
const MAX_SAFE_INTEGER: u64 = (1 << 53) - 1;

/// Writes one element of the list `data`.
pub struct JaegerTraceWriter {
    /// The entries of the object `processes`, which follows the spans.
    processes: Vec<u8>,
    process_count: usize,
    scope: OtlpScope,
    has_spans: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct JaegerSpan<'s> {
    #[serde(rename = "traceID")]
    trace_id: String,
    #[serde(rename = "spanID")]
    span_id: String,
    operation_name: &'s str,
    references: Vec<JaegerReference>,
    /// Unix microseconds.
    start_time: u64,
    /// Microseconds.
    duration: u64,
    tags: Vec<JaegerTag<'s>>,
    logs: Vec<JaegerLog<'s>>,
    #[serde(rename = "processID")]
    process_id: String,
    warnings: (),
}

#[derive(Serialize)]
struct JaegerReference {
    #[serde(rename = "refType")]
    kind: &'static str,
    #[serde(rename = "traceID")]
    trace_id: String,
    #[serde(rename = "spanID")]
    span_id: String,
}

#[derive(Serialize)]
struct JaegerTag<'s> {
    key: &'s str,
    #[serde(rename = "type")]
    value_type: &'static str,
    value: Value,
}

#[derive(Serialize)]
struct JaegerLog<'s> {
    /// Unix microseconds.
    timestamp: u64,
    fields: Vec<JaegerTag<'s>>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct JaegerProcess<'s> {
    service_name: String,
    tags: Vec<JaegerTag<'s>>,
}

impl JaegerTraceWriter {
    pub fn begin(out: &mut Vec<u8>, id: TraceId) -> JaegerTraceWriter {
        out.extend(format!("{{\"traceID\":\"{id}\",\"spans\":[").bytes());
        JaegerTraceWriter { processes: Vec::new(), process_count: 0, scope: OtlpScope::default(), has_spans: false }
    }

    pub fn write_step(&mut self, out: &mut Vec<u8>, step: WalkStep) -> Result<(), TraceApiError> {
        match step {
            WalkStep::Resource { resource, .. } => {
                self.processes.extend((self.process_count > 0).then_some(b','));
                self.process_count += 1;
                self.processes.extend(format!("\"p{}\":", self.process_count).bytes());
                serde_json::to_writer(&mut self.processes, &JaegerProcess::new(&resource))?;
            }
            WalkStep::Scope { scope, .. } => self.scope = scope,
            WalkStep::Span(span) => {
                out.extend(std::mem::replace(&mut self.has_spans, true).then_some(b','));
                serde_json::to_writer(out, &JaegerSpan::new(&span, &self.scope, self.process_count))?;
            }
        }
        Ok(())
    }

    /// The size of the text that `finish` will write.
    pub fn pending_bytes(&self) -> usize {
        self.processes.len()
    }

    pub fn finish(self, out: &mut Vec<u8>) {
        out.extend_from_slice(b"],\"processes\":{");
        out.extend(self.processes);
        out.extend_from_slice(b"},\"warnings\":null}");
    }
}

impl<'s> JaegerSpan<'s> {
    fn new(span: &'s OtlpSpan, scope: &OtlpScope, process: usize) -> JaegerSpan<'s> {
        let has_parent = !span.parent_span_id.is_empty();
        let parent = has_parent.then(|| JaegerReference::new("CHILD_OF", &span.trace_id, &span.parent_span_id));
        let links = span.links.iter().map(|link| JaegerReference::new("FOLLOWS_FROM", &link.trace_id, &link.span_id));
        JaegerSpan {
            trace_id: HexBytes(&span.trace_id).to_string(),
            span_id: HexBytes(&span.span_id).to_string(),
            operation_name: &span.name,
            references: parent.into_iter().chain(links).collect(),
            start_time: span.start_time_unix_nano / 1000,
            duration: span.end_time_unix_nano.saturating_sub(span.start_time_unix_nano) / 1000,
            tags: span.attributes.iter().map(JaegerTag::new).chain(field_tags(span, scope)).collect(),
            logs: span.events.iter().map(JaegerLog::new).collect(),
            process_id: format!("p{process}"),
            warnings: (),
        }
    }
}

fn field_tags<'s>(span: &OtlpSpan, scope: &OtlpScope) -> Vec<JaegerTag<'s>> {
    let status = span.status.clone().unwrap_or_default();
    let code = SpanStatus::from_code(status.code.into());
    let kind = Some(SpanKind::from_code(span.kind.into())).filter(|kind| *kind != SpanKind::Unspecified);
    let texts = [
        ("span.kind", kind.map_or("", SpanKind::name)),
        ("otel.status_code", ["", "OK", "ERROR"][code as usize]),
        ("otel.status_description", &status.message),
        ("otel.scope.name", &scope.name),
        ("otel.scope.version", &scope.version),
        ("w3c.tracestate", &span.trace_state),
    ];
    let given = texts.into_iter().filter(|(_, text)| !text.is_empty()).map(|(key, text)| JaegerTag::text(key, text));
    let error = (code == SpanStatus::Error).then(|| JaegerTag { key: "error", value_type: "bool", value: true.into() });
    given.chain(error).collect()
}

impl JaegerReference {
    fn new(kind: &'static str, trace_id: &[u8], span_id: &[u8]) -> JaegerReference {
        JaegerReference { kind, trace_id: HexBytes(trace_id).to_string(), span_id: HexBytes(span_id).to_string() }
    }
}

impl<'s> JaegerTag<'s> {
    fn new(attribute: &'s OtlpAttribute) -> JaegerTag<'s> {
        let (value_type, value) = match attribute.kind() {
            Some(OtlpValueKind::Bool(flag)) => ("bool", Value::from(*flag)),
            Some(OtlpValueKind::Int(number)) if number.unsigned_abs() > MAX_SAFE_INTEGER => {
                ("int64", Value::from(number.to_string()))
            }
            Some(OtlpValueKind::Int(number)) => ("int64", Value::from(*number)),
            Some(OtlpValueKind::Double(number)) if number.is_finite() => ("float64", Value::from(*number)),
            Some(OtlpValueKind::Bytes(_)) => ("binary", Value::from(attribute.value_text())),
            _ => ("string", Value::from(attribute.value_text())),
        };
        JaegerTag { key: &attribute.key, value_type, value }
    }

    fn text(key: &'s str, text: &str) -> JaegerTag<'s> {
        JaegerTag { key, value_type: "string", value: text.into() }
    }
}

impl JaegerLog<'_> {
    fn new(event: &OtlpEvent) -> JaegerLog<'_> {
        let name = std::iter::once(JaegerTag::text("event", &event.name));
        let fields = name.chain(event.attributes.iter().map(JaegerTag::new)).collect();
        JaegerLog { timestamp: event.time_unix_nano / 1000, fields }
    }
}

impl JaegerProcess<'_> {
    fn new(resource: &OtlpResource) -> JaegerProcess<'_> {
        let others = resource.attributes.iter().filter(|attribute| attribute.key != crate::SERVICE_NAME);
        JaegerProcess { service_name: resource.service_name(), tags: others.map(JaegerTag::new).collect() }
    }
}
