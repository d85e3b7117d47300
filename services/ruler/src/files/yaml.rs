//! What rules need beyond the YAML reader: their meaning of empty fields, maps of labels, and the lines of mistakes.

use serde::de::{Deserialize, DeserializeOwned, Deserializer, Error, MapAccess, Visitor};
use settings::yaml::{YamlContent, YamlError, YamlLimits, YamlNode};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;

/// For files, and for groups that were accepted earlier.
pub const RULE_FILE_LIMITS: YamlLimits = YamlLimits { max_alias_bytes: 16 << 20, ..YamlLimits::FILE };

/// Reads a group, or a document with groups.
pub fn read_groups<T: DeserializeOwned>(root: &mut YamlNode) -> Result<T, YamlError> {
    resolve_nulls(root);
    root.deserialize()
}

/// An empty field of a group or a rule counts as absent, so a merge key can fill it. An empty label stays empty.
fn resolve_nulls(node: &mut YamlNode) {
    node.items_mut().iter_mut().for_each(resolve_nulls);
    for (key, value) in node.entries_mut() {
        if let YamlContent::Null(Some(merged)) = &value.content {
            *value = YamlNode::clone(merged);
        }
        match key.text.as_str() {
            "labels" | "annotations" => {}
            "source_tenants" => value.items_mut().iter_mut().for_each(YamlNode::keep_null_as_word),
            _ => resolve_nulls(value),
        }
    }
}

/// Texts by name. Numbers, dates and booleans keep their spelling; null is an empty text.
#[derive(Debug, Clone, Default, PartialEq, serde::Serialize)]
pub struct TextMap(pub BTreeMap<String, String>);

impl<'de> Deserialize<'de> for TextMap {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<TextMap, D::Error> {
        deserializer.deserialize_map(TextMapVisitor)
    }
}

struct TextMapVisitor;

impl<'de> Visitor<'de> for TextMapVisitor {
    type Value = TextMap;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a mapping of names to texts")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<TextMap, A::Error> {
        let mut texts = BTreeMap::new();
        while let Some(name) = map.next_key::<String>()? {
            match texts.entry(name) {
                Entry::Occupied(entry) => return Err(A::Error::custom(format!("duplicate key {}", entry.key()))),
                Entry::Vacant(entry) => entry.insert(map.next_value::<String>()?),
            };
        }
        Ok(TextMap(texts))
    }
}

/// A step on the path to a value.
#[derive(Debug, Clone, PartialEq)]
pub enum PathStep {
    Key(String),
    Index(usize),
}

/// Returns the line of the value at `path`, or of its closest parent that exists.
pub fn find_line(node: &YamlNode, path: &[PathStep]) -> usize {
    let child = path.first().and_then(|step| match step {
        PathStep::Key(key) => node.get(key),
        PathStep::Index(index) => node.items().get(*index),
    });
    child.map_or(node.position.line as usize, |child| find_line(child, &path[1..]))
}
