//! Replaces the texts in a request: names, status messages, trace states and the values of attributes.

use crate::requests::dropped::{key_of, rewrite_fields};
use crate::requests::inspect::MAX_DEPTH;
use crate::requests::schema::{SpanFieldType, SpanMessage};
use encoding::error::DecodeError;
use encoding::protobuf::put_bytes;

/// Longer paths are cut, because each value within an attribute is reported with its path.
const MAX_PATH_BYTES: usize = 256;

/// Takes the path of an attribute and a text. Returns the new text if it changes.
type TextReplacer<'a> = &'a mut dyn FnMut(&str, &str) -> Option<String>;

struct TextRewrite<'a> {
    replace: TextReplacer<'a>,
    /// The size of the result, apart from changes to the lengths of fields.
    len: usize,
    limit: usize,
}

/// Calls `replace` with each text, and the keys that lead to it, joined by dots. Outside of attributes, that path is
/// empty. Returns `None` if no text changes.
///
/// Malformed messages and values that are nested too deeply stay so, and [`super::check_request`] refuses them.
///
/// # Errors
/// The request grows beyond `limit` bytes.
pub fn replace_texts(body: &[u8], limit: usize, replace: TextReplacer<'_>) -> Result<Option<Vec<u8>>, DecodeError> {
    let mut rewrite = TextRewrite { replace, len: body.len(), limit };
    let changed = rewrite.rewrite_message(SpanMessage::Request, body, "", 0);
    if rewrite.len > limit { Err(DecodeError::TooLarge { len: rewrite.len, limit }) } else { Ok(changed) }
}

impl TextRewrite<'_> {
    fn rewrite_message(&mut self, kind: SpanMessage, message: &[u8], path: &str, depth: u32) -> Option<Vec<u8>> {
        let depth = depth + u32::from(matches!(kind, SpanMessage::Array | SpanMessage::Map));
        if depth > MAX_DEPTH {
            return None;
        }
        rewrite_fields(message, |number, bytes| {
            let changed = match kind.field_type(number) {
                SpanFieldType::Attribute | SpanFieldType::Nested(SpanMessage::KeyValue) => {
                    self.rewrite_message(SpanMessage::KeyValue, bytes, &extend_path(path, key_of(bytes)), depth)?
                }
                SpanFieldType::Nested(inner) => self.rewrite_message(inner, bytes, path, depth)?,
                SpanFieldType::Text | SpanFieldType::Bytes => self.rewrite_text(path, bytes)?,
                _ => return None,
            };
            let mut field = Vec::new();
            put_bytes(&mut field, number, &changed);
            Some(field)
        })
    }

    fn rewrite_text(&mut self, path: &str, text: &[u8]) -> Option<Vec<u8>> {
        if self.len > self.limit {
            return None;
        }
        let changed = (self.replace)(path, &String::from_utf8_lossy(text))?;
        self.len = self.len + changed.len() - text.len();
        Some(changed.into_bytes())
    }
}

fn extend_path(path: &str, key: &[u8]) -> String {
    let separator = if path.is_empty() { "" } else { "." };
    let mut path = [path, separator, &String::from_utf8_lossy(key)].concat();
    path.truncate(path.floor_char_boundary(MAX_PATH_BYTES));
    path
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{PlainSpan, encode_request};

    #[test]
    fn a_request_cannot_grow_beyond_the_limit() {
        let request = |name: &str| encode_request(&[PlainSpan::new(1, 1, 0, name)]);
        let long = "x".repeat(500);
        let mut replace = |_: &str, text: &str| (text == "short").then(|| long.clone());
        assert_eq!(replace_texts(&request("other"), 500, &mut replace), Ok(None));
        assert_eq!(replace_texts(&request("short"), 1000, &mut replace), Ok(Some(request(&long))));
        assert!(replace_texts(&request("short"), 500, &mut replace).is_err());
    }
}
