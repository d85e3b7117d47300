//! Walks the spans of an `ExportTraceServiceRequest` without copying. Field numbers are those of opentelemetry-proto 1.x.

pub mod usual;

use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufField, ProtobufFields};
use std::hint::black_box;

const CACHE_LINE_BYTES: usize = 64;

/// A `ResourceSpans` or a `ScopeSpans`. Both have the same field numbers.
#[derive(Debug, Clone, Copy)]
pub struct SpanGroup<'a> {
    /// The `Resource` or `InstrumentationScope`.
    pub origin: &'a [u8],
    pub schema_url: &'a [u8],
    message: &'a [u8],
}

impl<'a> SpanGroup<'a> {
    fn read(message: &'a [u8]) -> Result<SpanGroup<'a>, DecodeError> {
        let mut group = SpanGroup { origin: &[], schema_url: &[], message };
        for field in ProtobufFields::new(message) {
            let field = field?;
            match field.number {
                1 => group.origin = field.bytes()?,
                3 => group.schema_url = field.bytes()?,
                _ => {}
            }
        }
        Ok(group)
    }

    /// Returns the `ScopeSpans` of a `ResourceSpans`.
    pub fn scopes(&self) -> impl Iterator<Item = Result<SpanGroup<'a>, DecodeError>> + use<'a> {
        // Skipping from span to span would wait for one cache miss after the other. These loads overlap.
        black_box(self.message.iter().step_by(CACHE_LINE_BYTES).fold(0u8, |sum, byte| sum ^ byte));
        repeated(self.message, 2).map(|message| SpanGroup::read(message?))
    }

    /// Returns the messages `Span` of a `ScopeSpans`.
    pub fn spans(&self) -> impl Iterator<Item = Result<&'a [u8], DecodeError>> + use<'a> {
        repeated(self.message, 2)
    }
}

/// Returns the `ResourceSpans` of a request.
pub fn resources(body: &[u8]) -> impl Iterator<Item = Result<SpanGroup<'_>, DecodeError>> {
    repeated(body, 1).map(|message| SpanGroup::read(message?))
}

/// Returns the values of a repeated field of messages.
pub fn repeated(message: &[u8], number: u32) -> impl Iterator<Item = Result<&[u8], DecodeError>> {
    let is_wanted =
        move |field: &Result<ProtobufField<'_>, DecodeError>| !matches!(field, Ok(field) if field.number != number);
    ProtobufFields::new(message).filter(is_wanted).map(|field| field?.bytes())
}

/// The numbers of the fields of a `Span`.
pub mod span_field {
    pub const TRACE_ID: u32 = 1;
    pub const SPAN_ID: u32 = 2;
    pub const TRACE_STATE: u32 = 3;
    pub const PARENT_SPAN_ID: u32 = 4;
    pub const NAME: u32 = 5;
    pub const KIND: u32 = 6;
    pub const START_TIME: u32 = 7;
    pub const END_TIME: u32 = 8;
    pub const ATTRIBUTES: u32 = 9;
    pub const DROPPED_ATTRIBUTES: u32 = 10;
    pub const EVENTS: u32 = 11;
    pub const DROPPED_EVENTS: u32 = 12;
    pub const LINKS: u32 = 13;
    pub const DROPPED_LINKS: u32 = 14;
    pub const STATUS: u32 = 15;
    pub const FLAGS: u32 = 16;
}
