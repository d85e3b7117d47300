//! The settings of `limits` or of one tenant, with their comments.

use serde_json::Value;
use std::collections::BTreeMap;

#[derive(Default)]
pub struct SettingsSection {
    /// The value and the comment of each key. A key has at most one dot.
    values: BTreeMap<&'static str, (Value, String)>,
    /// About the whole section.
    pub comments: Vec<String>,
}

impl SettingsSection {
    pub fn set(&mut self, key: &'static str, value: impl Into<Value>, comment: impl Into<String>) {
        self.values.insert(key, (value.into(), comment.into()));
    }

    /// Leaves out what a tenant inherits. Its lists replace the global ones, as in Loki and Mimir.
    pub fn without(mut self, defaults: &SettingsSection) -> SettingsSection {
        self.values.retain(|key, entry| defaults.values.get(key) != Some(entry));
        for (key, (value, _)) in &mut self.values {
            if value.is_array() && defaults.values.contains_key(key) {
                *value = serde_json::json!({"only": value.take()});
            }
        }
        self
    }

    /// Values are written as JSON, which is also YAML.
    pub fn render(&self, name: &str, depth: usize) -> String {
        let mut text = String::new();
        let mut add = |indent: usize, line: String| text += &format!("{}{line}\n", "  ".repeat(depth + indent));
        let comment_line =
            |comment: &str| format!("# {}", comment.replace(|c: char| c.is_control() || c.is_whitespace(), " "));
        add(0, format!("{name}:{}", if self.values.is_empty() { " {}" } else { "" }));

        let mut open_group = "";
        for (key, (value, comment)) in &self.values {
            let (group, key) = key.split_once('.').unwrap_or(("", key));
            if group != open_group && !group.is_empty() {
                add(1, format!("{group}:"));
            }
            open_group = group;

            let indent = 1 + usize::from(!group.is_empty());
            comment.lines().filter(|line| !line.is_empty()).for_each(|line| add(indent, comment_line(line)));
            if let Some(items) = value.as_array().filter(|items| items.iter().any(Value::is_object)) {
                add(indent, format!("{key}:"));
                items.iter().for_each(|item| add(indent + 1, format!("- {item}")));
            } else {
                add(indent, format!("{key}: {value}"));
            }
        }

        self.comments.iter().for_each(|comment| add(1, comment_line(comment)));
        text
    }
}
