//! Replaces invalid UTF-8 in the string fields of OTLP requests.

use super::json::OtlpSignal;
use super::schema::{FieldKind, MessageSchema};
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufFields, for_each_field, put_bytes};

/// The maximum nesting depth of messages.
const MAX_DEPTH: u32 = 128;

/// Replaces invalid UTF-8 in all strings of a request by U+FFFD. Senders written in C and C++ do not check their
/// strings, and otherwise one invalid line would make the whole request invalid.
pub fn sanitize(body: &[u8], request: OtlpSignal) -> Result<Vec<u8>, DecodeError> {
    let mut out = Vec::with_capacity(body.len() + 64);
    sanitize_message(body, request.schema(), 0, &mut out)?;
    Ok(out)
}

fn sanitize_message(message: &[u8], schema: &MessageSchema, depth: u32, out: &mut Vec<u8>) -> Result<(), DecodeError> {
    if depth > MAX_DEPTH {
        return Err(DecodeError::Protobuf { why: "messages are nested over 128 times" });
    }
    // Check the fields first: `for_each_field` stops at an invalid one without an error.
    ProtobufFields::new(message).try_for_each(|field| field.map(drop))?;
    let mut result = Ok(());
    for_each_field(message, |field, raw| match (schema.field_kind(field.number), field.bytes()) {
        (Some(FieldKind::Text), Ok(text)) => put_bytes(out, field.number, String::from_utf8_lossy(text).as_bytes()),
        (Some(FieldKind::Nested(inner) | FieldKind::NestedRow(inner)), Ok(bytes)) => {
            let mut part = Vec::with_capacity(bytes.len() + 16);
            let made = sanitize_message(bytes, inner, depth + 1, &mut part);
            put_bytes(out, field.number, &part);
            if result.is_ok() {
                result = made;
            }
        }
        _ => out.extend_from_slice(raw),
    });
    result
}
