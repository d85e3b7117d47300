//! The tree of a configuration file, which records what has been read. Each alias has its own copy.

use settings::yaml::{self, YamlContent, YamlError, YamlLimits, YamlNode};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

pub struct ConfigNode {
    /// The line of the value's key, if it has one.
    pub line: usize,
    pub content: NodeContent,
    pub reading: Cell<NodeReading>,
    /// The keys that readers have looked for in this section, and not found.
    pub missing_keys: RefCell<Vec<String>>,
}

pub enum NodeContent {
    Null,
    Scalar(String),
    List(Vec<ConfigNode>),
    Section(Vec<(String, ConfigNode)>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeReading {
    Unread,
    /// Its children count only if they are read too.
    Read,
    /// Nothing below it is reported.
    Skipped,
}

/// Ignores line numbers and the order of keys.
impl Hash for NodeContent {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        std::mem::discriminant(self).hash(hasher);
        match self {
            NodeContent::Null => {}
            NodeContent::Scalar(text) => text.hash(hasher),
            NodeContent::List(items) => items.iter().map(|item| &item.content).collect::<Vec<_>>().hash(hasher),
            NodeContent::Section(entries) => {
                entries.iter().map(|(key, value)| (key, &value.content)).collect::<BTreeMap<_, _>>().hash(hasher)
            }
        }
    }
}

impl ConfigNode {
    pub fn new(line: usize, content: NodeContent) -> ConfigNode {
        ConfigNode { line, content, reading: Cell::new(NodeReading::Unread), missing_keys: RefCell::default() }
    }

    pub fn parse(text: &str) -> Result<ConfigNode, YamlError> {
        let root = yaml::parse(text, YamlLimits::FILE)?;
        root.check_keys()?;
        Ok(ConfigNode::convert(&root, root.position.line))
    }

    pub fn convert(node: &YamlNode, line: u32) -> ConfigNode {
        let convert_item = |item: &YamlNode| ConfigNode::convert(item, item.position.line);
        let convert_entry =
            |(key, value): &(YamlNode, YamlNode)| (key.text.clone(), ConfigNode::convert(value, key.position.line));
        let content = match &node.content {
            YamlContent::Null(_) => NodeContent::Null,
            YamlContent::List(items) => NodeContent::List(items.iter().map(convert_item).collect()),
            YamlContent::Map(entries) => NodeContent::Section(entries.iter().map(convert_entry).collect()),
            _ => NodeContent::Scalar(node.text.clone()),
        };
        ConfigNode::new(line as usize, content)
    }
}
