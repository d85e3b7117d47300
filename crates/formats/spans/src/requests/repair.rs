//! Cuts long values and replaces invalid UTF-8, which senders written in C and C++ do not check.

use crate::requests::schema::{MAX_KEY_BYTES, SpanFieldType, SpanMessage};
use encoding::protobuf::{for_each_field, put_bytes, put_message};

/// The longest encoding of a character.
const MAX_CHAR_BYTES: usize = 4;

/// Appends the repaired fields of a message that has passed the inspection, which bounds its depth.
pub fn put_repaired(out: &mut Vec<u8>, kind: SpanMessage, message: &[u8], max_value_bytes: usize) {
    for_each_field(message, |field, raw| {
        let number = field.number;
        let mut put_nested =
            |inner, bytes| put_message(out, number, |out| put_repaired(out, inner, bytes, max_value_bytes));
        match (kind.field_type(number), field.bytes()) {
            (SpanFieldType::Attribute, Ok(bytes)) => put_nested(SpanMessage::KeyValue, bytes),
            (SpanFieldType::Nested(inner), Ok(bytes)) => put_nested(inner, bytes),
            (SpanFieldType::Text, Ok(text)) => put_bytes(out, number, repair_text(text, max_value_bytes).as_bytes()),
            (SpanFieldType::Key, Ok(key)) => put_bytes(out, number, repair_text(key, MAX_KEY_BYTES).as_bytes()),
            (SpanFieldType::Bytes, Ok(bytes)) => put_bytes(out, number, &bytes[..bytes.len().min(max_value_bytes)]),
            _ => out.extend_from_slice(raw),
        }
    });
}

/// Returns the whole characters within `max_bytes`. Invalid bytes become U+FFFD.
pub fn repair_text(text: &[u8], max_bytes: usize) -> String {
    let start = &text[..text.len().min(max_bytes.saturating_add(MAX_CHAR_BYTES))];
    let mut text = String::from_utf8_lossy(start).into_owned();
    text.truncate(text.floor_char_boundary(max_bytes));
    text
}
