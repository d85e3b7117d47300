//! Changes the strings or the byte values of an OTLP request, and copies all else.

use super::json::OtlpSignal;
use super::schema::{FieldKind, MessageSchema};
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufFields, for_each_field, put_bytes};
use std::borrow::Cow;

/// The maximum nesting depth of messages.
const MAX_DEPTH: u32 = 128;
/// Longer paths are cut, because each value within an attribute is reported with its path.
const MAX_PATH_BYTES: usize = 256;

/// Takes the kind of a field, the keys that lead to it, and its content. Returns the new content if that changes.
type FieldRewriter<'a> = dyn FnMut(FieldKind, &str, &[u8]) -> Result<Option<String>, DecodeError> + 'a;

/// Replaces invalid UTF-8 in all strings of a request by U+FFFD. Senders written in C and C++ do not check their
/// strings, and otherwise one invalid line would make the whole request invalid.
pub fn sanitize(body: &[u8], request: OtlpSignal) -> Result<Vec<u8>, DecodeError> {
    rewrite_message(body, request.schema(), "", 0, &mut |kind, _, text| {
        Ok(match (kind, String::from_utf8_lossy(text)) {
            (FieldKind::Text, Cow::Owned(repaired)) => Some(repaired),
            _ => None,
        })
    })
}

/// Calls `replace` with each value of bytes as a text, and the keys that lead to it, joined by dots. A translation would
/// turn these values into base64.
///
/// # Errors
/// The request is malformed, or the replacements take more than `limit` bytes.
pub fn replace_byte_values(
    body: &[u8],
    request: OtlpSignal,
    limit: usize,
    replace: &mut dyn FnMut(&str, &str) -> Option<String>,
) -> Result<Vec<u8>, DecodeError> {
    let mut len = 0;
    rewrite_message(body, request.schema(), "", 0, &mut |kind, path, bytes| {
        let FieldKind::Base64 = kind else { return Ok(None) };
        let replaced = replace(path, &String::from_utf8_lossy(bytes));
        len += replaced.as_ref().map_or(0, String::len);
        if len > limit { Err(DecodeError::TooLarge { len, limit }) } else { Ok(replaced) }
    })
}

fn rewrite_message(
    message: &[u8],
    schema: &MessageSchema,
    path: &str,
    depth: u32,
    rewrite: &mut FieldRewriter<'_>,
) -> Result<Vec<u8>, DecodeError> {
    if depth > MAX_DEPTH {
        return Err(DecodeError::Protobuf { why: "messages are nested over 128 times" });
    }
    // Check the fields first: `for_each_field` stops at an invalid one without an error.
    let mut inner_path = Cow::Borrowed(path);
    for field in ProtobufFields::new(message) {
        let field = field?;
        if let (true, 1, Ok(key)) = (schema.is_attribute(), field.number, field.bytes()) {
            inner_path = Cow::Owned(extend_path(path, key));
        }
    }

    let mut out = Vec::with_capacity(message.len() + 16);
    let mut result = Ok(());
    for_each_field(message, |field, raw| {
        let changed = match (schema.field_kind(field.number), field.bytes()) {
            _ if result.is_err() => return,
            (Some(FieldKind::Nested(inner) | FieldKind::NestedRow(inner)), Ok(bytes)) => {
                rewrite_message(bytes, inner, &inner_path, depth + 1, rewrite).map(Some)
            }
            (Some(kind), Ok(bytes)) => rewrite(kind, path, bytes).map(|text| text.map(String::into_bytes)),
            _ => Ok(None),
        };
        match changed {
            Ok(Some(bytes)) => put_bytes(&mut out, field.number, &bytes),
            Ok(None) => out.extend_from_slice(raw),
            Err(error) => result = Err(error),
        }
    });
    result.map(|()| out)
}

fn extend_path(path: &str, key: &[u8]) -> String {
    let separator = if path.is_empty() { "" } else { "." };
    let mut path = [path, separator, &String::from_utf8_lossy(key)].concat();
    path.truncate(path.floor_char_boundary(MAX_PATH_BYTES));
    path
}
