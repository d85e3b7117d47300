//! Extracts fields from lines of JSON and logfmt.

use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::fmt;

/// Calls `visit` with the name and the JSON text of each field of an object. Stops silently at an error: a truncated
/// line may contain its time before the end.
pub(super) fn visit_json_fields<'l>(object: &'l str, visit: impl FnMut(&str, &'l str)) {
    let _ = serde_json::Deserializer::from_str(object).deserialize_map(FieldVisitor(visit));
}

/// Returns the JSON text of the first field with this name.
fn json_field<'l>(object: &'l str, name: &str) -> Option<&'l str> {
    let mut found = None;
    visit_json_fields(object, |key, value| found = found.or((key == name).then_some(value)));
    found
}

/// Returns the JSON text of a field, whose name may be a path through nested objects: `record.time`.
pub(super) fn json_path<'l>(mut object: &'l str, mut path: &str) -> Option<&'l str> {
    // Each step reads the object again, so the depth is limited.
    for _ in 0..8 {
        if let Some(value) = json_field(object, path) {
            return Some(value);
        }
        let (outer, inner) = path.split_once('.')?;
        (object, path) = (json_field(object, outer)?, inner);
    }
    None
}

/// Returns the text of a JSON value that may be a time: a string without its quotes, the time in one of the objects
/// that loggers use for it, or else the value as written.
pub(super) fn json_time_text(value: &str) -> Cow<'_, str> {
    if !value.starts_with('{') {
        return unquote(value);
    }
    let field = |name| json_field(value, name).map(unquote);
    // MongoDB
    if let Some(date) = json_field(value, "$date") {
        return unquote(json_field(date, "$numberLong").unwrap_or(date));
    }
    // Log4j 2, and the `Timestamp` of Protocol Buffers
    if let Some(seconds) = field("epochSecond").or_else(|| field("seconds")) {
        let nanos = field("nanoOfSecond").or_else(|| field("nanos")).unwrap_or_default();
        return format!("{seconds}.{nanos:0>9}").into();
    }
    // PHP's `DateTime`
    match (field("date"), field("timezone")) {
        (Some(date), Some(zone)) => format!("{date} {zone}").into(),
        _ => value.into(),
    }
}

fn unquote(value: &str) -> Cow<'_, str> {
    let text = value.starts_with('"').then(|| serde_json::from_str::<JsonText<'_>>(value).ok()).flatten();
    text.map_or(value.into(), |text| text.0)
}

/// Returns the pairs at the start of a logfmt line. Values lose their quotes, and keep their escapes.
pub(super) fn logfmt_pairs(mut rest: &str) -> impl Iterator<Item = (&str, &str)> {
    std::iter::from_fn(move || {
        let pair = rest.trim_start();
        let (key, behind) = pair.split_at(pair.bytes().position(|byte| matches!(byte, b'=' | b' ' | b'"'))?);
        let behind = behind.strip_prefix('=')?;
        let value;
        (value, rest) = match behind.as_bytes().first() {
            Some(quote @ (b'"' | b'\'')) => split_quoted(&behind[1..], *quote),
            _ => behind.split_once(' ').unwrap_or((behind, "")),
        };
        Some((key, value))
    })
}

/// Splits a text at the first `quote` that no backslash escapes.
fn split_quoted(text: &str, quote: u8) -> (&str, &str) {
    let mut is_escaped = false;
    let end = text.bytes().position(|byte| {
        let is_end = byte == quote && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    });
    end.map_or((text, ""), |end| (&text[..end], &text[end + 1..]))
}

struct FieldVisitor<F>(F);

impl<'de, F: FnMut(&str, &'de str)> Visitor<'de> for FieldVisitor<F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<(), A::Error> {
        while let Some((key, value)) = map.next_entry::<JsonText<'de>, &RawValue>()? {
            (self.0)(&key.0, value.get());
        }
        Ok(())
    }
}

/// A string that is borrowed if it has no escapes.
#[derive(serde::Deserialize)]
struct JsonText<'a>(#[serde(borrow)] Cow<'a, str>);
