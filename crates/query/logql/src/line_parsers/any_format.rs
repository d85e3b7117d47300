//! The one definition of the fields in a line's text, for `where`, `extract_fields` and the web interface.
//!
//! They are the members of a JSON object, also behind a prefix, and then the pairs of logfmt. Colours do not count.

use super::json::{self, FieldSink};
use super::logfmt::{self, LogfmtMode};
use crate::log_entry::LogEntry;
use crate::row::{extracted_name, is_error, is_label_name};
use encoding::colors::{ESCAPE, strip_colors};
use hashbrown::HashSet;
use model::Labels;
use std::borrow::Cow;
use std::cell::Cell;

pub(crate) const LENIENT_LOGFMT: LogfmtMode = LogfmtMode { strict: false, keep_empty: false };
/// Each field of a nested object repeats the object's name, so a short line could otherwise give a huge list.
const MAX_LISTED_NAME_BYTES: usize = 256;

/// Calls `found` with each wanted field, until it sets `is_done`. The fields before a fault count.
pub(crate) fn parse_fields<'l>(
    line: &'l str,
    is_wanted: &dyn Fn(&str) -> bool,
    is_done: &Cell<bool>,
    found: &mut FieldSink<'l, '_>,
) {
    let found: &mut FieldSink<'l, '_> = &mut |name, value| found(name, without_colors(value));
    match strip_colors(line) {
        Cow::Borrowed(plain) => parse_plain_line(plain, is_wanted, is_done, found),
        Cow::Owned(plain) => parse_plain_line(&plain, is_wanted, is_done, &mut |name, value| {
            found(name.into_owned().into(), value.into_owned().into());
        }),
    }
}

/// Escapes can put colours into a value, although its line has none.
fn without_colors(value: Cow<'_, str>) -> Cow<'_, str> {
    match value {
        Cow::Owned(text) if text.contains(ESCAPE) => strip_colors(&text).into_owned().into(),
        plain => plain,
    }
}

fn parse_plain_line<'l>(
    line: &'l str,
    is_wanted: &dyn Fn(&str) -> bool,
    is_done: &Cell<bool>,
    found: &mut FieldSink<'l, '_>,
) {
    let mut pairs = line;
    if let Some(start) = line.find('{') {
        let (prefix, object) = line.split_at(start);
        let end = json::parse_all_members(object, is_wanted, is_done, found);
        // The strings of an object have no pairs. But braces can also stand within the value of a pair.
        if prefix.is_empty() || end == Ok(object.len()) && prefix.ends_with([' ', '\t']) {
            pairs = prefix;
        }
    }
    if !pairs.contains('=') {
        return;
    }

    let _ = logfmt::parse_raw_pairs(pairs, LENIENT_LOGFMT, is_done, |key, value| {
        if let Some(name) = name_of_pair(key)
            && is_wanted(&name)
        {
            found(name, value);
        }
    });
}

/// Returns the name of a key. Unlike `json` and `logfmt`, it keeps the letters and digits of all scripts.
pub(crate) fn field_name(key: &str) -> Cow<'_, str> {
    if is_label_name(key) {
        return Cow::Borrowed(key);
    }
    let mut name = String::new();
    push_field_name(&mut name, key);
    Cow::Owned(name)
}

/// Appends a key to the name of the object that has it.
pub(crate) fn push_field_name(name: &mut String, key: &str) {
    let key = key.trim();
    if key.starts_with(|first: char| !name.is_empty() || first.is_alphanumeric() && !first.is_alphabetic()) {
        name.push('_');
    }
    name.extend(key.chars().map(|c| if c.is_alphanumeric() { c } else { '_' }));
}

/// Returns `None` for a word that only has `=` in it, such as `/search?q=shoes`.
pub(crate) fn name_of_pair(key: &str) -> Option<Cow<'_, str>> {
    let is_foreign = |c: char| c.is_ascii() && !c.is_ascii_alphanumeric() && !"_.-@/".contains(c);
    if key.is_empty() || key.starts_with(['.', '-', '/']) || key.contains(is_foreign) {
        return None;
    }
    Some(field_name(key))
}

/// Returns the fields in the text of an entry, in their order, as `extract_fields` would name them. `labels` are those
/// of its stream, with or without the entry's own.
pub fn list_line_fields<'e>(labels: &Labels, entry: &'e LogEntry) -> Vec<(Cow<'e, str>, Cow<'e, str>)> {
    let is_stored = |name: &str| {
        labels.get(name).or(entry.structured_metadata.get(name)).is_some() && entry.parsed.get(name).is_none()
    };
    let is_listed = |name: &str| name.len() <= MAX_LISTED_NAME_BYTES && !is_error(name);

    let mut fields = Vec::new();
    let mut names = HashSet::new();
    parse_fields(&entry.line, &is_listed, &Cell::new(false), &mut |name, value| {
        let name = if is_stored(&name) { extracted_name(&name) } else { name };
        if names.insert(name.clone()) && !value.is_empty() {
            fields.push((name, value));
        }
    });
    fields
}

/// Whether a line is one JSON object, or only pairs. A sentence with a pair in it is not.
pub fn has_only_fields(line: &str) -> bool {
    let line = line.trim();
    if line.starts_with('{') {
        return json::parse_all_members(line, &|_| false, &Cell::new(false), &mut |_, _| {}) == Ok(line.len());
    }

    let mut position = 0;
    while let Some(blanks) = line.as_bytes()[position..].iter().position(|byte| *byte > b' ') {
        let start = position + blanks;
        let token = logfmt::read_token(line, start);
        let Some((key, _)) = token.pair else { return false };
        if start + key.len() == token.end || name_of_pair(key).is_none() {
            return false;
        }
        position = token.end;
    }
    position > 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listed_fields_keep_their_order_and_avoid_stored_names() {
        let entry = LogEntry {
            time_ns: 0,
            position: 0,
            line: r#"z=1 app=b id=2 z=3 line_level=x {"größe":[1],"none":null}"#.into(),
            structured_metadata: Labels::from_pairs([("id", "m")]),
            parsed: Labels::from_pairs([("line_level", "info")]),
            empty_fields: Vec::new(),
        };
        let fields = list_line_fields(&Labels::from_pairs([("app", "a"), ("line_level", "info")]), &entry);
        let fields: Vec<String> = fields.iter().map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!(fields.join(" "), "größe=[1] z=1 app_extracted=b id_extracted=2 line_level=x");
    }

    #[test]
    fn sentences_have_more_than_fields() {
        for line in [r#" {"a":{"b":[1]}} "#, r#"a=1 b="x y" c= uri=/?q=1"#] {
            assert!(has_only_fields(line), "{line}");
        }
        for line in [r#"{"a":1} and more"#, r#"{"a":"#, "retry a=1", "a=1 done", "/?q=1", r#"a="open"#, ""] {
            assert!(!has_only_fields(line), "{line}");
        }
    }
}
