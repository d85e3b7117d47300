//! The fields that identify a span.

use crate::TraceId;
use crate::otlp::span_field;
use crate::otlp::usual::{UsualSpanField, split_span_field};
use crate::requests::refusal::SpanDefect;
use encoding::protobuf::{ProtobufField, ProtobufFields, WireValue};

#[derive(Debug, Clone, Copy, Default)]
pub struct SpanHead<'a> {
    pub trace_id: &'a [u8],
    pub span_id: &'a [u8],
    pub name: &'a [u8],
    /// Unix nanoseconds; `i64::MAX` if they do not fit.
    pub start: i64,
}

impl<'a> SpanHead<'a> {
    /// Reads a message `Span` up to its first malformed field.
    pub fn read(span: &'a [u8]) -> SpanHead<'a> {
        let mut head = SpanHead::default();
        let mut rest = span;
        loop {
            while let Some((field, tail)) = split_span_field(rest) {
                head.add_usual_field(&field);
                rest = tail;
            }
            let mut fields = ProtobufFields::new(rest);
            let Ok(Some(field)) = fields.read() else { return head };
            head.add_field(&field);
            rest = fields.rest();
        }
    }

    #[inline(always)]
    pub fn add_usual_field(&mut self, field: &UsualSpanField<'a>) {
        match *field {
            UsualSpanField::TraceId(id) => self.trace_id = id,
            UsualSpanField::SpanId(id) => self.span_id = id,
            UsualSpanField::Name(name) => self.name = name,
            UsualSpanField::Start(time) => self.start = time.try_into().unwrap_or(i64::MAX),
            _ => {}
        }
    }

    #[inline]
    pub fn add_field(&mut self, field: &ProtobufField<'a>) {
        match (field.number, field.value) {
            (span_field::TRACE_ID, WireValue::Bytes(id)) => self.trace_id = id,
            (span_field::SPAN_ID, WireValue::Bytes(id)) => self.span_id = id,
            (span_field::NAME, WireValue::Bytes(name)) => self.name = name,
            (span_field::START_TIME, WireValue::Fixed64(time)) => self.start = time.try_into().unwrap_or(i64::MAX),
            _ => {}
        }
    }

    /// Zero if the id is missing or too long.
    pub fn trace(&self) -> TraceId {
        TraceId::from_bytes(self.trace_id).unwrap_or_default()
    }

    /// Bridges from Zipkin and Jaeger send trace ids of 8 bytes.
    pub fn check_ids(&self) -> Result<(), SpanDefect> {
        check_id("trace", self.trace_id, 16)?;
        check_id("span", self.span_id, 8)
    }
}

fn check_id(owner: &'static str, id: &[u8], expected: usize) -> Result<(), SpanDefect> {
    match id.len() {
        _ if id.iter().all(|byte| *byte == 0) => Err(SpanDefect::MissingId { owner }),
        len if len == expected || len == 8 => Ok(()),
        len => Err(SpanDefect::IdLength { len, expected }),
    }
}
