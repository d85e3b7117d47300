//! A YAML document as a tree whose nodes have positions, and whose scalars keep their spelling.

use super::error::{YamlError, YamlPosition, YamlProblem};
use super::value::{YamlNumber, YamlValue};
use std::collections::HashMap;
use std::sync::Arc;

/// Clones and aliases share their children.
#[derive(Debug, Clone, Default)]
pub struct YamlNode {
    pub position: YamlPosition,
    /// The spelling of a scalar. Empty for lists and mappings.
    pub text: String,
    pub content: YamlContent,
    /// Such as `!vault`. It has no effect on the content.
    pub has_custom_tag: bool,
}

#[derive(Debug, Clone)]
pub enum YamlContent {
    /// Has the value from a merge key that this null overrides, if there is one.
    Null(Option<Arc<YamlNode>>),
    Bool(bool),
    Number(YamlNumber),
    Text,
    List(Arc<[YamlNode]>),
    /// Keys may repeat. Merged entries come last.
    Map(Arc<[(YamlNode, YamlNode)]>),
}

impl Default for YamlContent {
    fn default() -> YamlContent {
        YamlContent::Null(None)
    }
}

impl YamlNode {
    pub fn is_null(&self) -> bool {
        matches!(self.content, YamlContent::Null(_))
    }

    pub fn is_scalar(&self) -> bool {
        !matches!(self.content, YamlContent::List(_) | YamlContent::Map(_))
    }

    /// Empty unless this is a list.
    pub fn items(&self) -> &[YamlNode] {
        if let YamlContent::List(items) = &self.content { items } else { &[] }
    }

    pub fn items_mut(&mut self) -> &mut [YamlNode] {
        if let YamlContent::List(items) = &mut self.content { Arc::make_mut(items) } else { &mut [] }
    }

    /// Empty unless this is a mapping.
    pub fn entries(&self) -> &[(YamlNode, YamlNode)] {
        if let YamlContent::Map(entries) = &self.content { entries } else { &[] }
    }

    pub fn entries_mut(&mut self) -> &mut [(YamlNode, YamlNode)] {
        if let YamlContent::Map(entries) = &mut self.content { Arc::make_mut(entries) } else { &mut [] }
    }

    pub fn get(&self, key: &str) -> Option<&YamlNode> {
        self.entries().iter().find(|(name, _)| name.text == key).map(|(_, value)| value)
    }

    pub fn get_mut(&mut self, key: &str) -> Option<&mut YamlNode> {
        self.entries_mut().iter_mut().find(|(name, _)| name.text == key).map(|(_, value)| value)
    }

    /// Makes the word `null` a text, for places where it can be a name.
    pub fn keep_null_as_word(&mut self) {
        if self.text.eq_ignore_ascii_case("null") {
            self.content = YamlContent::Text;
        }
    }

    /// Returns an error with this node's position.
    pub fn error(&self, why: &str) -> YamlError {
        YamlError::invalid(why).at(self.position)
    }

    /// Refuses keys that repeat or are no scalars, at any depth.
    pub fn check_keys(&self) -> Result<(), YamlError> {
        self.check_keys_below(&mut Vec::new())
    }

    pub(super) fn check_as_key(&self) -> Result<(), YamlError> {
        if self.is_scalar() {
            Ok(())
        } else {
            Err(self.error("a key must be a text; is this a template with {{ … }}?"))
        }
    }

    fn check_keys_below<'n>(&'n self, path: &mut Vec<&'n str>) -> Result<(), YamlError> {
        let mut lines = HashMap::new();
        for (key, value) in self.entries() {
            key.check_as_key()?;
            path.push(&key.text);
            if let Some(first) = lines.insert(&key.text, key.position.line) {
                let problem = YamlProblem::RepeatedKey { key: path.join("."), first, second: key.position.line };
                return Err(YamlError::from(problem).at(key.position));
            }
            value.check_keys_below(path)?;
            path.pop();
        }
        self.items().iter().try_for_each(|item| item.check_keys_below(path))
    }

    /// Keys become texts, and numbers lose their spelling. A key that repeats has its last value.
    pub fn to_value(&self) -> YamlValue {
        match &self.content {
            YamlContent::Null(_) => YamlValue::Null,
            YamlContent::Bool(value) => YamlValue::Bool(*value),
            YamlContent::Number(number) => YamlValue::Number(*number),
            YamlContent::Text => YamlValue::Text(self.text.clone()),
            YamlContent::List(items) => YamlValue::List(items.iter().map(YamlNode::to_value).collect()),
            YamlContent::Map(entries) => {
                let mut last: HashMap<_, _> = entries.iter().map(|(key, value)| (&key.text, value)).collect();
                let unique = entries.iter().filter_map(|(key, _)| last.remove_entry(&key.text));
                YamlValue::Map(unique.map(|(key, value)| (key.clone(), value.to_value())).collect())
            }
        }
    }
}
