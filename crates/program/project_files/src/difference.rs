//! How an item differs from its file, as text.

use printing::printable_json;
use serde::Serialize;
use serde_json::{Value, json};
use settings::yaml;
use similar::TextDiff;

#[derive(Debug, Clone, PartialEq)]
pub struct ItemDifference {
    pub name: String,
    /// YAML. `None` if the item does not exist.
    pub before: Option<String>,
    pub after: Option<String>,
}

impl ItemDifference {
    /// `None` if they are equal.
    pub(crate) fn of_values(name: &str, before: Option<&Value>, after: Option<&Value>) -> Option<ItemDifference> {
        let difference =
            || ItemDifference { name: name.to_owned(), before: before.map(format_yaml), after: after.map(format_yaml) };
        (before != after).then(difference)
    }

    pub(crate) fn of_texts(name: String, before: Option<&String>, after: Option<&String>) -> Option<ItemDifference> {
        (before != after).then(|| ItemDifference { name, before: before.cloned(), after: after.cloned() })
    }

    /// Returns a line that names the change of `subject`, and for an update also the changed lines.
    pub fn format(&self, subject: &str) -> String {
        match (&self.before, &self.after) {
            (None, _) => format!("create {subject}\n"),
            (_, None) => format!("delete {subject}\n"),
            (Some(old), Some(new)) => format!("update {subject}\n{}", TextDiff::from_lines(old, new).unified_diff()),
        }
    }
}

/// YAML leaves some control characters unescaped, so a value with such characters is written as JSON.
pub fn format_yaml(value: &impl Serialize) -> String {
    let text = yaml::to_string(value);
    if printable_json(&text) == text {
        return text;
    }
    match json!(value) {
        Value::Object(members) => printable_json(&String::from_iter(
            members.iter().map(|(name, value)| format!("{}: {value}\n", json!(name))),
        )),
        other => printable_json(&format!("{other}\n")),
    }
}
