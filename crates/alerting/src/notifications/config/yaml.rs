//! Reads YAML as Alertmanager does with Go's `yaml.v2`: the type of a field decides what a scalar means.
//!
//! The text becomes a tree first, with aliases and merge keys resolved. Any struct that derives `Deserialize` can then
//! be read from it. `flatten` and `untagged` hide the types of fields, so configurations must not use them.

mod deserializer;
mod tree;

pub use tree::YamlNode;

use crate::notifications::error::{NotificationError, invalid};
use serde::de::DeserializeOwned;
use std::fmt;

/// A longer list of the valid keys would bury the name of the unknown one.
const MAX_LISTED_KEYS: usize = 8;

/// What is wrong with a node.
#[derive(Debug, thiserror::Error)]
#[error("{why}")]
pub struct NodeError {
    why: String,
    /// From the node up to the root, such as `[0]` and `.receivers`.
    steps: Vec<String>,
    node_number: Option<usize>,
}

impl NodeError {
    /// The innermost node gives the line.
    fn at(mut self, node: &YamlNode) -> NodeError {
        self.node_number.get_or_insert(node.number);
        self
    }

    fn below(mut self, step: String) -> NodeError {
        self.steps.push(step);
        self
    }

    fn describe(&self, text: &str) -> String {
        let path: String = self.steps.iter().rev().map(String::as_str).collect();
        let path = path.strip_prefix('.').unwrap_or(&path);
        let separator = if path.is_empty() { "" } else { ": " };
        let location = self.node_number.and_then(|number| tree::find_location(text, number));
        let location = location.map(|found| format!(" at line {} column {}", found.line(), found.column()));
        format!("{path}{separator}{}{}", self.why, location.unwrap_or_default())
    }
}

impl serde::de::Error for NodeError {
    fn custom<T: fmt::Display>(why: T) -> NodeError {
        NodeError { why: why.to_string(), steps: Vec::new(), node_number: None }
    }

    fn unknown_field(key: &str, known: &'static [&'static str]) -> NodeError {
        match known.len() {
            1..=MAX_LISTED_KEYS => NodeError::custom(format!("unknown field `{key}` (known: {})", known.join(", "))),
            _ => NodeError::custom(format!("unknown field `{key}`")),
        }
    }
}

/// Reads the first document of a text. The caller must bound its size with aliases expanded.
pub fn parse_tree(text: &str) -> Result<YamlNode, NotificationError> {
    let mut root = tree::read(text).or_else(|error| invalid(error.to_string()))?;
    root.apply_merge_keys().or_else(|error| invalid(error.describe(text)))?;
    Ok(root)
}

/// Errors have the path of the key and its line.
pub fn parse<T: DeserializeOwned>(text: &str) -> Result<T, NotificationError> {
    T::deserialize(&parse_tree(text)?).or_else(|error| invalid(error.describe(text)))
}

#[cfg(test)]
mod tests;
