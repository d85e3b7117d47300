//! Relabeling rules for what Alloy does between its components.

use super::value::AlloyValue;

pub fn set_label(line: u32, name: &str, value: &str) -> AlloyValue {
    AlloyValue::object(line).with("target_label", name).with("replacement", &*value.replace('$', "$$"))
}

/// Sets the label only where it has the value `old`, which is empty for a missing label.
pub fn replace_label(line: u32, name: &str, old: &str, new: &str) -> AlloyValue {
    set_label(line, name, new)
        .with("source_labels", vec![AlloyValue::new(line, name)])
        .with("regex", &*regex::escape(old))
}

/// The names and values of the map under a key.
pub fn labels_of<'v>(settings: &'v AlloyValue, key: &str) -> impl Iterator<Item = (&'v str, &'v str)> {
    let entries = settings.get(key).map(AlloyValue::entries).unwrap_or_default();
    entries.iter().filter_map(|(name, value)| Some((name.as_str(), value.as_text()?)))
}
