//! A value of a file with its place, and what is wrong with it.

use settings::yaml::{YamlContent, YamlError, YamlNode};
use std::fmt;
use std::path::Path;
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileMistake {
    pub file: Arc<Path>,
    /// `None` if it concerns the whole file.
    pub line: Option<u32>,
    pub text: String,
}

#[derive(Debug, Clone)]
pub struct PlacedNode {
    pub file: Arc<Path>,
    /// That of its key, if it has one.
    pub line: u32,
    pub node: YamlNode,
}

impl FileMistake {
    pub fn of_file(file: &Path, text: impl fmt::Display) -> FileMistake {
        FileMistake { file: file.into(), line: None, text: text.to_string() }
    }

    pub fn of_yaml(file: &Path, error: &YamlError) -> FileMistake {
        FileMistake { file: file.into(), line: Some(error.position().line), text: error.problem().to_string() }
    }
}

impl fmt::Display for FileMistake {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = self.line.map(|line| format!(":{line}")).unwrap_or_default();
        write!(out, "{}{line}: {}", self.file.display(), self.text)
    }
}

impl PlacedNode {
    pub fn mistake(&self, text: impl fmt::Display) -> FileMistake {
        FileMistake { file: self.file.clone(), line: Some(self.line), text: text.to_string() }
    }

    pub fn is_list(&self) -> bool {
        matches!(self.node.content, YamlContent::List(_))
    }

    /// An empty value has no entries.
    pub fn entries(&self, what: &str) -> Result<Vec<(String, PlacedNode)>, FileMistake> {
        if !self.node.is_null() && !matches!(self.node.content, YamlContent::Map(_)) {
            return Err(self.mistake(format!("{what} must be a mapping, such as {{name: …}}")));
        }
        Ok(self.node.entries().iter().map(|(key, value)| (key.text.clone(), self.child(key, value))).collect())
    }

    /// A single value counts as a list of one.
    pub fn items(&self) -> Vec<PlacedNode> {
        match &self.node.content {
            YamlContent::Null(_) => Vec::new(),
            YamlContent::List(items) => items.iter().map(|item| self.child(item, item)).collect(),
            _ => vec![self.clone()],
        }
    }

    /// `step` is a key or an index.
    pub fn get(&self, step: &str) -> Option<PlacedNode> {
        if let Some((key, value)) = self.node.entries().iter().find(|(key, _)| key.text == step) {
            return Some(self.child(key, value));
        }
        self.node.items().get(step.parse::<usize>().ok()?).map(|item| self.child(item, item))
    }

    /// Follows the path as far as the file has it.
    pub fn descend(&self, path: &[String]) -> PlacedNode {
        match path.split_first().and_then(|(step, rest)| Some((self.get(step)?, rest))) {
            Some((child, rest)) => child.descend(rest),
            None => self.clone(),
        }
    }

    pub fn text(&self, what: &str) -> Result<&str, FileMistake> {
        if !self.node.is_scalar() || self.node.is_null() {
            return Err(self.mistake(format!("{what} must be a text")));
        }
        Ok(&self.node.text)
    }

    pub fn to_json(&self) -> serde_json::Value {
        serde_json::json!(self.node.to_value())
    }

    fn child(&self, key: &YamlNode, value: &YamlNode) -> PlacedNode {
        PlacedNode { file: self.file.clone(), line: key.position.line, node: value.clone() }
    }
}
