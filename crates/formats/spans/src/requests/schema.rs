//! The types of the fields in the messages of spans. Numbers are those of opentelemetry-proto 1.x.

use crate::otlp::span_field;

/// Longer keys of attributes are cut, because queries hold all keys of a row group in memory.
pub const MAX_KEY_BYTES: usize = 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SpanMessage {
    Request,
    ResourceSpans,
    ScopeSpans,
    Resource,
    Scope,
    Span,
    Event,
    Link,
    Status,
    KeyValue,
    AnyValue,
    Array,
    Map,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpanFieldType {
    Unknown,
    Varint,
    Fixed32,
    Fixed64,
    Text,
    Key,
    Bytes,
    /// Has at most this many bytes.
    Id(usize),
    /// A `KeyValue` that is stored in a column of its own.
    Attribute,
    Nested(SpanMessage),
}

impl SpanMessage {
    #[inline(always)]
    pub fn field_type(self, number: u32) -> SpanFieldType {
        use SpanFieldType::{Attribute, Bytes, Fixed32, Fixed64, Id, Key, Nested, Text, Unknown, Varint};
        use SpanMessage::{AnyValue, Array, Event, KeyValue, Link, Map, Resource, Scope, Span, Status};
        match (self, number) {
            (Span, span_field::TRACE_ID) => Id(16),
            (Span, span_field::SPAN_ID | span_field::PARENT_SPAN_ID) => Id(8),
            (Span, span_field::TRACE_STATE | span_field::NAME) => Text,
            (Span, span_field::KIND | span_field::DROPPED_ATTRIBUTES) => Varint,
            (Span, span_field::DROPPED_EVENTS | span_field::DROPPED_LINKS) => Varint,
            (Span, span_field::START_TIME | span_field::END_TIME) => Fixed64,
            (Span, span_field::ATTRIBUTES) => Attribute,
            (Span, span_field::EVENTS) => Nested(Event),
            (Span, span_field::LINKS) => Nested(Link),
            (Span, span_field::STATUS) => Nested(Status),
            (Span, span_field::FLAGS) => Fixed32,
            (Resource, 1) | (Scope | Event, 3) | (Link, 4) => Attribute,
            (Resource, 2) | (Scope | Event, 4) | (Link, 5) | (Status, 3) | (AnyValue, 2 | 3) => Varint,
            (Scope, 1 | 2) | (Event | Status, 2) | (Link, 3) | (AnyValue, 1) => Text,
            (Event, 1) | (AnyValue, 4) => Fixed64,
            (Link, 1) => Id(16),
            (Link, 2) => Id(8),
            (Link, 6) => Fixed32,
            (KeyValue, 1) => Key,
            (KeyValue, 2) | (Array, 1) => Nested(AnyValue),
            (AnyValue, 5) => Nested(Array),
            (AnyValue, 6) => Nested(Map),
            (AnyValue, 7) => Bytes,
            (Map, 1) => Nested(KeyValue),
            (Self::Request, 1) => Nested(Self::ResourceSpans),
            (Self::ResourceSpans, 1) => Nested(Resource),
            (Self::ResourceSpans, 2) => Nested(Self::ScopeSpans),
            (Self::ScopeSpans, 1) => Nested(Scope),
            (Self::ScopeSpans, 2) => Nested(Span),
            _ => Unknown,
        }
    }

    /// Names the message in the error text about one of its spans.
    pub fn subject(self) -> &'static str {
        match self {
            SpanMessage::Resource => "its resource",
            SpanMessage::Scope => "its scope",
            _ => "it",
        }
    }
}
