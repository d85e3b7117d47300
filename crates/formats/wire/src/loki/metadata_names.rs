//! Converts names of structured metadata to names that LogQL can select.

use super::PushEntry;
use crate::otlp::push_label;
use encoding::error::DecodeError;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Whether a name needs no conversion: it has only letters, digits and underscores, and does not start with a digit.
#[inline]
pub fn is_label_name(name: &str) -> bool {
    let is_letter = |byte: u8| byte.is_ascii_alphabetic() || byte == b'_';
    name.bytes().next().is_some_and(is_letter) && name.bytes().all(|byte| is_letter(byte) || byte.is_ascii_digit())
}

/// Returns the name under which queries show the metadata `name`.
pub fn stored_name(name: &str) -> Cow<'_, str> {
    if is_label_name(name) {
        return Cow::Borrowed(name);
    }
    if name.is_empty() {
        return Cow::Borrowed("_");
    }
    let mut stored = String::with_capacity(name.len() + 4);
    push_label(&mut stored, name);
    Cow::Owned(stored)
}

/// Returns the metadata of an entry with converted names: `trace.id` becomes `trace_id`, and `1st` becomes `key_1st`.
/// If several names become the same, their distinct values are joined by `;` in the order of the original names, as
/// OpenTelemetry specifies for the labels of metrics. The result is sorted by name.
pub fn stored_metadata(entry: &PushEntry<'_>) -> Result<Vec<(String, String)>, DecodeError> {
    // If a name occurs twice, the last value is used.
    let mut sent = BTreeMap::new();
    for pair in entry.metadata() {
        let (name, value) = pair?;
        sent.insert(name, value);
    }

    let mut values: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (name, value) in sent.into_iter().filter(|(_, value)| !value.is_empty()) {
        values.entry(stored_name(name).into_owned()).or_default().push(value);
    }
    let join = |(name, mut values): (String, Vec<&str>)| {
        let mut seen = std::collections::HashSet::new();
        values.retain(|value| seen.insert(*value));
        (name, values.join(";"))
    };
    Ok(values.into_iter().map(join).collect())
}
