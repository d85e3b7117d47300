//! Writes the list `resourceSpans` as JSON, one span at a time.

use crate::api::error::TraceApiError;
use crate::api::json_fields::{HexBytes, as_base64, as_text, is_default};
use crate::api::otlp::{OtlpAttribute, OtlpEvent, OtlpLink, OtlpSpan};
use crate::api::span_walker::WalkStep;
use serde::{Serialize, Serializer};

const KIND_NAMES: [&str; 6] = [
    "SPAN_KIND_UNSPECIFIED",
    "SPAN_KIND_INTERNAL",
    "SPAN_KIND_SERVER",
    "SPAN_KIND_CLIENT",
    "SPAN_KIND_PRODUCER",
    "SPAN_KIND_CONSUMER",
];
const STATUS_NAMES: [&str; 3] = ["STATUS_CODE_UNSET", "STATUS_CODE_OK", "STATUS_CODE_ERROR"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OtlpJsonDialect {
    /// OTLP/JSON: ids are hexadecimal, and enums are numbers.
    Otlp,
    /// Protobuf's standard mapping: ids are base64, and enums are names.
    Tempo,
}

/// Writes the elements of the list. The caller writes its brackets.
pub struct OtlpJsonWriter {
    dialect: OtlpJsonDialect,
    /// The JSON of the current resource up to its first scope, and of the current scope up to its first span.
    heads: [Vec<u8>; 2],
    /// How many of `heads` were written, and are not closed yet.
    open_heads: usize,
    /// How many of these the next span belongs to.
    current_heads: usize,
}

impl OtlpJsonWriter {
    pub fn new(dialect: OtlpJsonDialect) -> OtlpJsonWriter {
        OtlpJsonWriter { dialect, heads: Default::default(), open_heads: 0, current_heads: 0 }
    }

    /// Resources and scopes are written with their first span.
    pub fn write_step(&mut self, out: &mut Vec<u8>, step: &WalkStep) -> Result<(), TraceApiError> {
        match step {
            WalkStep::Resource { resource, schema_url } => {
                self.heads[0] = group_head("resource", resource, schema_url, "scopeSpans")?;
                self.current_heads = 0;
            }
            WalkStep::Scope { scope, schema_url } => {
                self.heads[1] = group_head("scope", scope, schema_url, "spans")?;
                self.current_heads = self.current_heads.min(1);
            }
            WalkStep::Span(span) => {
                self.open_groups(out);
                serde_json::to_writer(out, &SpanJson::new(span, self.dialect))?;
            }
        }
        Ok(())
    }

    /// Ends the last element. The next span begins a new list, which repeats its resource and scope.
    pub fn close(&mut self, out: &mut Vec<u8>) {
        out.extend(b"]}".repeat(self.open_heads));
        self.open_heads = 0;
        self.current_heads = 0;
    }

    fn open_groups(&mut self, out: &mut Vec<u8>) {
        if self.open_heads > 0 {
            out.extend(b"]}".repeat(self.open_heads - self.current_heads));
            out.push(b',');
        }
        self.heads[self.current_heads..].iter().for_each(|head| out.extend_from_slice(head));
        self.open_heads = self.heads.len();
        self.current_heads = self.heads.len();
    }
}

fn group_head(name: &str, origin: &impl Serialize, schema_url: &str, list: &str) -> Result<Vec<u8>, TraceApiError> {
    let mut head = format!("{{\"{name}\":").into_bytes();
    serde_json::to_writer(&mut head, origin)?;
    if !schema_url.is_empty() {
        head.extend_from_slice(b",\"schemaUrl\":");
        serde_json::to_writer(&mut head, schema_url)?;
    }
    head.extend(format!(",\"{list}\":[").bytes());
    Ok(head)
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct SpanJson<'s> {
    trace_id: IdJson<'s>,
    span_id: IdJson<'s>,
    #[serde(skip_serializing_if = "is_default")]
    trace_state: &'s str,
    #[serde(skip_serializing_if = "IdJson::is_empty")]
    parent_span_id: IdJson<'s>,
    #[serde(skip_serializing_if = "is_default")]
    flags: u32,
    name: &'s str,
    kind: EnumJson,
    #[serde(serialize_with = "as_text")]
    start_time_unix_nano: u64,
    #[serde(serialize_with = "as_text")]
    end_time_unix_nano: u64,
    #[serde(skip_serializing_if = "is_default")]
    attributes: &'s [OtlpAttribute],
    #[serde(skip_serializing_if = "is_default")]
    dropped_attributes_count: u32,
    #[serde(skip_serializing_if = "is_default")]
    events: &'s [OtlpEvent],
    #[serde(skip_serializing_if = "is_default")]
    dropped_events_count: u32,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    links: Vec<LinkJson<'s>>,
    #[serde(skip_serializing_if = "is_default")]
    dropped_links_count: u32,
    status: StatusJson<'s>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct LinkJson<'s> {
    trace_id: IdJson<'s>,
    span_id: IdJson<'s>,
    #[serde(skip_serializing_if = "is_default")]
    trace_state: &'s str,
    #[serde(skip_serializing_if = "is_default")]
    attributes: &'s [OtlpAttribute],
    #[serde(skip_serializing_if = "is_default")]
    dropped_attributes_count: u32,
    #[serde(skip_serializing_if = "is_default")]
    flags: u32,
}

#[derive(Default, Serialize)]
struct StatusJson<'s> {
    #[serde(skip_serializing_if = "is_default")]
    message: &'s str,
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<EnumJson>,
}

struct IdJson<'s>(&'s [u8], OtlpJsonDialect);

#[derive(Serialize)]
#[serde(untagged)]
enum EnumJson {
    Number(i32),
    Name(&'static str),
}

impl<'s> SpanJson<'s> {
    fn new(span: &'s OtlpSpan, dialect: OtlpJsonDialect) -> SpanJson<'s> {
        let status = span.status.as_ref().map(|status| StatusJson {
            message: &status.message,
            code: (status.code != 0).then(|| EnumJson::new(status.code, &STATUS_NAMES, dialect)),
        });
        SpanJson {
            trace_id: IdJson(&span.trace_id, dialect),
            span_id: IdJson(&span.span_id, dialect),
            trace_state: &span.trace_state,
            parent_span_id: IdJson(&span.parent_span_id, dialect),
            flags: span.flags,
            name: &span.name,
            kind: EnumJson::new(span.kind, &KIND_NAMES, dialect),
            start_time_unix_nano: span.start_time_unix_nano,
            end_time_unix_nano: span.end_time_unix_nano,
            attributes: &span.attributes,
            dropped_attributes_count: span.dropped_attributes_count,
            events: &span.events,
            dropped_events_count: span.dropped_events_count,
            links: span.links.iter().map(|link| LinkJson::new(link, dialect)).collect(),
            dropped_links_count: span.dropped_links_count,
            status: status.unwrap_or_default(),
        }
    }
}

impl<'s> LinkJson<'s> {
    fn new(link: &'s OtlpLink, dialect: OtlpJsonDialect) -> LinkJson<'s> {
        LinkJson {
            trace_id: IdJson(&link.trace_id, dialect),
            span_id: IdJson(&link.span_id, dialect),
            trace_state: &link.trace_state,
            attributes: &link.attributes,
            dropped_attributes_count: link.dropped_attributes_count,
            flags: link.flags,
        }
    }
}

impl IdJson<'_> {
    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Serialize for IdJson<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.1 {
            OtlpJsonDialect::Otlp => as_text(&HexBytes(self.0), serializer),
            OtlpJsonDialect::Tempo => as_base64(self.0, serializer),
        }
    }
}

impl EnumJson {
    /// A value without a name is a number in both dialects.
    fn new(value: i32, names: &[&'static str], dialect: OtlpJsonDialect) -> EnumJson {
        match names.get(value as usize) {
            Some(name) if dialect == OtlpJsonDialect::Tempo => EnumJson::Name(name),
            _ => EnumJson::Number(value),
        }
    }
}
