//! Spans as plain values, from which tests and load generators write requests.

use crate::batch::SpanBatch;
use crate::fields::{SpanKind, SpanStatus};
use crate::gathered::GatheredSpans;
use crate::otlp::span_field;
use encoding::protobuf::{put_bytes, put_double, put_fixed64, put_message, put_uint};

#[derive(Debug, Clone, PartialEq)]
pub enum PlainValue {
    Text(String),
    Int(i64),
    Double(f64),
    Bool(bool),
    Array(Vec<PlainValue>),
}

pub type PlainAttributes = Vec<(String, PlainValue)>;

#[derive(Debug, Clone, Default, PartialEq)]
pub struct PlainSpan {
    pub trace: u128,
    pub id: u64,
    pub parent: u64,
    pub name: String,
    pub kind: SpanKind,
    pub status: SpanStatus,
    pub status_message: String,
    pub trace_state: String,
    /// Unix nanoseconds.
    pub start: i64,
    /// Nanoseconds.
    pub duration: i64,
    pub resource: PlainAttributes,
    pub scope_name: String,
    pub scope_version: String,
    pub scope_attributes: PlainAttributes,
    pub attributes: PlainAttributes,
    /// Each has its nanoseconds since the start, and its name.
    pub events: Vec<(i64, String, PlainAttributes)>,
    /// Each has the ids of a trace and a span.
    pub links: Vec<(u128, u64, PlainAttributes)>,
}

impl PlainSpan {
    pub fn new(trace: u128, id: u64, parent: u64, name: &str) -> PlainSpan {
        PlainSpan { trace, id, parent, name: name.into(), ..PlainSpan::default() }
    }

    pub fn at(self, start: i64, duration: i64) -> PlainSpan {
        PlainSpan { start, duration, ..self }
    }

    pub fn in_service(mut self, name: &str) -> PlainSpan {
        self.resource.push((crate::SERVICE_NAME.into(), PlainValue::Text(name.into())));
        self
    }

    pub fn with(mut self, key: &str, value: PlainValue) -> PlainSpan {
        self.attributes.push((key.into(), value));
        self
    }

    fn scope(&self) -> (&str, &str, &PlainAttributes) {
        (&self.scope_name, &self.scope_version, &self.scope_attributes)
    }

    fn write_scope(&self, out: &mut Vec<u8>) {
        put_text(out, 1, &self.scope_name);
        put_text(out, 2, &self.scope_version);
        put_attributes(out, 3, &self.scope_attributes);
    }

    fn write(&self, out: &mut Vec<u8>) {
        put_bytes(out, span_field::TRACE_ID, &self.trace.to_be_bytes());
        put_bytes(out, span_field::SPAN_ID, &self.id.to_be_bytes());
        put_text(out, span_field::TRACE_STATE, &self.trace_state);
        if self.parent != 0 {
            put_bytes(out, span_field::PARENT_SPAN_ID, &self.parent.to_be_bytes());
        }
        put_text(out, span_field::NAME, &self.name);
        put_code(out, span_field::KIND, self.kind as u64);
        put_fixed64(out, span_field::START_TIME, self.start as u64);
        put_fixed64(out, span_field::END_TIME, self.start.wrapping_add(self.duration) as u64);
        put_attributes(out, span_field::ATTRIBUTES, &self.attributes);
        for (offset, name, attributes) in &self.events {
            put_message(out, span_field::EVENTS, |out| {
                put_fixed64(out, 1, self.start.wrapping_add(*offset) as u64);
                put_text(out, 2, name);
                put_attributes(out, 3, attributes);
            });
        }
        for (trace, span, attributes) in &self.links {
            put_message(out, span_field::LINKS, |out| {
                put_bytes(out, 1, &trace.to_be_bytes());
                put_bytes(out, 2, &span.to_be_bytes());
                put_attributes(out, 4, attributes);
            });
        }
        put_message(out, span_field::STATUS, |out| {
            put_text(out, 2, &self.status_message);
            put_code(out, 3, self.status as u64);
        });
    }
}

/// Returns an `ExportTraceServiceRequest`. Neighbours with the same resource and scope share them.
pub fn encode_request(spans: &[PlainSpan]) -> Vec<u8> {
    let mut out = Vec::new();
    for spans in spans.chunk_by(|a, b| a.resource == b.resource && a.scope() == b.scope()) {
        put_message(&mut out, 1, |out| {
            put_message(out, 1, |out| put_attributes(out, 1, &spans[0].resource));
            put_message(out, 2, |out| {
                put_message(out, 1, |out| spans[0].write_scope(out));
                spans.iter().for_each(|span| put_message(out, 2, |out| span.write(out)));
            });
        });
    }
    out
}

pub fn table_of(spans: &[PlainSpan]) -> GatheredSpans {
    SpanBatch::table_of(&encode_request(spans)).expect("the request is well-formed")
}

fn put_text(out: &mut Vec<u8>, number: u32, text: &str) {
    if !text.is_empty() {
        put_bytes(out, number, text.as_bytes());
    }
}

fn put_code(out: &mut Vec<u8>, number: u32, code: u64) {
    if code != 0 {
        put_uint(out, number, code);
    }
}

fn put_attributes(out: &mut Vec<u8>, number: u32, attributes: &PlainAttributes) {
    for (key, value) in attributes {
        put_message(out, number, |out| {
            put_bytes(out, 1, key.as_bytes());
            put_value(out, 2, value);
        });
    }
}

fn put_value(out: &mut Vec<u8>, number: u32, value: &PlainValue) {
    put_message(out, number, |out| match value {
        PlainValue::Text(text) => put_bytes(out, 1, text.as_bytes()),
        PlainValue::Bool(flag) => put_uint(out, 2, u64::from(*flag)),
        PlainValue::Int(int) => put_uint(out, 3, *int as u64),
        PlainValue::Double(double) => put_double(out, 4, *double),
        PlainValue::Array(items) => put_message(out, 5, |out| items.iter().for_each(|item| put_value(out, 1, item))),
    });
}
