//! Structured metadata as the text `{"name":"value","name":"value"}`, with `\` before `"` and `\`.
//!
//! It is split into templates like a line, so each name gets a column. Empty metadata is an empty text.

use crate::error::LogStoreError;
use encoding::json_scanner::find_closing_quote;
use model::Labels;
use std::borrow::Cow;

const MALFORMED: LogStoreError = LogStoreError::Corrupt { why: "structured metadata is malformed" };

/// The pairs must be sorted by name.
pub fn render_metadata<'p>(pairs: impl IntoIterator<Item = (&'p str, &'p str)>, out: &mut Vec<u8>) {
    let start = out.len();
    for (name, value) in pairs {
        out.push(if out.len() == start { b'{' } else { b',' });
        render_string(name, out);
        out.push(b':');
        render_string(value, out);
    }
    if out.len() > start {
        out.push(b'}');
    }
}

fn render_string(text: &str, out: &mut Vec<u8>) {
    out.push(b'"');
    let mut rest = text.as_bytes();
    while let Some(special) = memchr::memchr2(b'"', b'\\', rest) {
        out.extend_from_slice(&rest[..special]);
        out.extend([b'\\', rest[special]]);
        rest = &rest[special + 1..];
    }
    out.extend_from_slice(rest);
    out.push(b'"');
}

/// Replaces `pairs` with those of a text. They keep their escapes.
pub fn split_metadata<'t>(text: &'t str, pairs: &mut Vec<(&'t str, &'t str)>) -> Result<(), LogStoreError> {
    let read_string = |rest: &mut &'t str, before: u8| {
        let inner = rest.get(2..).filter(|_| rest.as_bytes().starts_with(&[before, b'"']))?;
        let end = find_closing_quote(inner.as_bytes(), 0)?;
        *rest = &inner[end + 1..];
        Some(&inner[..end])
    };
    pairs.clear();
    let mut rest = text;
    while rest != if pairs.is_empty() { "" } else { "}" } {
        let name = read_string(&mut rest, if pairs.is_empty() { b'{' } else { b',' });
        let Some(pair) = name.zip(read_string(&mut rest, b':')) else { return Err(MALFORMED) };
        pairs.push(pair);
    }
    Ok(())
}

pub fn parse_metadata(text: &str) -> Result<Labels, LogStoreError> {
    if text.is_empty() {
        return Ok(Labels::empty());
    }
    let mut pairs = Vec::with_capacity(16);
    split_metadata(text, &mut pairs)?;
    if !text.contains('\\') {
        return Labels::from_sorted(pairs).ok_or(MALFORMED);
    }
    let pairs: Vec<_> = pairs.into_iter().map(|(name, value)| (unescape(name), unescape(value))).collect();
    Labels::from_sorted(pairs.iter().map(|(name, value)| (&**name, &**value))).ok_or(MALFORMED)
}

fn unescape(text: &str) -> Cow<'_, str> {
    if !text.contains('\\') {
        return text.into();
    }
    let mut letters = text.chars();
    std::iter::from_fn(|| letters.next().filter(|letter| *letter != '\\').or_else(|| letters.next())).collect()
}

/// Returns the name in the literal before a slot of a template. `None` if it has escapes.
pub fn name_before_slot(literal: &[u8]) -> Option<&str> {
    let name = literal.strip_prefix(b"{\"").or(literal.strip_prefix(b"\",\""))?.strip_suffix(b"\":\"")?;
    std::str::from_utf8(name).ok().filter(|name| !name.contains(['"', '\\']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_round_trips() {
        for pairs in
            [vec![], vec![("a", "b")], vec![("trace_id", "\"quoted\\\""), ("x", "line\nbreak"), ("é", "{\",\":}")]]
        {
            let labels = Labels::from_pairs(pairs);
            let mut text = Vec::new();
            render_metadata(&labels, &mut text);
            assert_eq!(parse_metadata(std::str::from_utf8(&text).expect("utf-8")).ok(), Some(labels));
        }
        for bad in ["{", "{}", "{\"a\":\"b\"", "{\"a\":\"b\"}x", "{\"a\"\"b\"}", "{\"b\":\"1\",\"a\":\"2\"}", "x"] {
            assert!(parse_metadata(bad).is_err(), "{bad}");
        }
    }
}
