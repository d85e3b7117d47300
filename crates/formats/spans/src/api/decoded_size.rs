//! Estimates the memory of decoded spans. An item of an array takes two bytes as OTLP, but dozens when it is decoded.

use crate::otlp::{resources, span_field};
use encoding::protobuf::ProtobufFields;

/// A decoded message, the unused room in its list, and its copy as a value of JSON.
const DECODED_MESSAGE_BYTES: usize = 128;
/// A text is decoded, and copied for Jaeger's format.
const TEXT_COPIES: usize = 2;
/// Shorter messages take at most about 1 MiB, and are not inspected.
const MIN_INSPECTED_BYTES: usize = 16 << 10;
/// The decoder refuses deeper messages.
const MAX_DEPTH: usize = 100;

#[derive(Clone, Copy)]
enum OtlpMessageKind {
    Span,
    /// Any other message with attributes, and the number of that field.
    WithAttributes(u32),
    Attribute,
    Value,
    Array,
}

impl OtlpMessageKind {
    const RESOURCE: Self = Self::WithAttributes(1);
    const MAP: Self = Self::WithAttributes(1);
    const SCOPE: Self = Self::WithAttributes(3);
    const EVENT: Self = Self::WithAttributes(3);
    const LINK: Self = Self::WithAttributes(4);

    /// Returns `None` for a field that has no message.
    fn of_field(self, number: u32) -> Option<OtlpMessageKind> {
        match (self, number) {
            (Self::Span, span_field::ATTRIBUTES) => Some(Self::Attribute),
            (Self::Span, span_field::EVENTS) => Some(Self::EVENT),
            (Self::Span, span_field::LINKS) => Some(Self::LINK),
            (Self::WithAttributes(attributes), _) if attributes == number => Some(Self::Attribute),
            (Self::Attribute, 2) | (Self::Array, 1) => Some(Self::Value),
            (Self::Value, 5) => Some(Self::Array),
            (Self::Value, 6) => Some(Self::MAP),
            _ => None,
        }
    }

    fn count_messages(self, message: &[u8], depth: usize) -> usize {
        let mut count = 1;
        for field in ProtobufFields::new(message).map_while(Result::ok) {
            if let Some(kind) = self.of_field(field.number).filter(|_| depth < MAX_DEPTH) {
                count += field.bytes().map_or(0, |inner| kind.count_messages(inner, depth + 1));
            }
        }
        count
    }

    fn decoded_bytes(self, message: &[u8]) -> usize {
        let messages = if message.len() < MIN_INSPECTED_BYTES { 0 } else { self.count_messages(message, 0) };
        message.len() * TEXT_COPIES + messages * DECODED_MESSAGE_BYTES
    }
}

/// Returns about the most memory that one step of a [`crate::api::SpanWalker`] over this request takes.
pub fn max_step_bytes(request: &[u8]) -> usize {
    let mut max_bytes: usize = 0;
    for resource in resources(request).map_while(Result::ok) {
        max_bytes = max_bytes.max(OtlpMessageKind::RESOURCE.decoded_bytes(resource.origin));
        for scope in resource.scopes().map_while(Result::ok) {
            max_bytes = max_bytes.max(OtlpMessageKind::SCOPE.decoded_bytes(scope.origin));
            let spans = scope.spans().map_while(Result::ok);
            max_bytes = spans.map(|span| OtlpMessageKind::Span.decoded_bytes(span)).fold(max_bytes, usize::max);
        }
    }
    max_bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{PlainSpan, PlainValue, encode_request};

    #[test]
    fn many_items_take_more_than_a_text_of_their_size() {
        let items = PlainValue::Array(vec![PlainValue::Bool(true); 10_000]);
        for (value, want) in [(PlainValue::Text("x".repeat(40_000)), 80_000..90_000), (items, 1_280_000..1_400_000)] {
            let attributes = vec![("a".to_owned(), value)];
            let span = PlainSpan::new(1, 1, 0, "span");
            for span in [
                PlainSpan { attributes: attributes.clone(), ..span.clone() },
                PlainSpan { resource: attributes.clone(), ..span.clone() },
                PlainSpan { scope_attributes: attributes.clone(), ..span.clone() },
                PlainSpan { events: vec![(0, String::new(), attributes.clone())], ..span.clone() },
                PlainSpan { links: vec![(2, 2, attributes.clone())], ..span.clone() },
            ] {
                let bytes = max_step_bytes(&encode_request(&[span]));
                assert!(want.contains(&bytes), "{bytes}");
            }
        }
    }
}
