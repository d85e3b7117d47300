//! A YAML document as a tree whose scalars keep their spelling.
//!
//! `serde_yaml_ng` tells either the type of a scalar or its spelling, so the text is read twice. It tells lines only
//! in errors, so [`find_location`] reads it once more and fails on purpose.

use super::NodeError;
use serde::de::{DeserializeSeed, Deserializer, EnumAccess, Error, MapAccess, SeqAccess, VariantAccess, Visitor};
use std::cell::Cell;
use std::collections::HashSet;
use std::{fmt, mem};

const MERGE_KEY: &str = "<<";

pub struct YamlNode {
    /// Its position among all nodes in the order of the text, with aliases expanded.
    pub number: usize,
    /// The spelling of a scalar.
    pub text: String,
    pub value: NodeValue,
}

pub enum NodeValue {
    Null,
    Bool(bool),
    Integer(i64),
    Float(f64),
    Text,
    List(Vec<YamlNode>),
    Map(Vec<(YamlNode, YamlNode)>),
}

impl YamlNode {
    pub fn items(&self) -> &[YamlNode] {
        if let NodeValue::List(items) = &self.value { items } else { &[] }
    }

    pub fn entries(&self) -> &[(YamlNode, YamlNode)] {
        if let NodeValue::Map(entries) = &self.value { entries } else { &[] }
    }

    pub fn get(&self, key: &str) -> Option<&YamlNode> {
        self.entries().iter().find(|(name, _)| name.text == key).map(|(_, value)| value)
    }

    /// A mapping's own keys win over merged ones, and earlier merged ones over later ones.
    pub(super) fn apply_merge_keys(&mut self) -> Result<(), NodeError> {
        match &mut self.value {
            NodeValue::List(items) => items.iter_mut().try_for_each(YamlNode::apply_merge_keys),
            NodeValue::Map(entries) => {
                entries.iter_mut().try_for_each(|(_, value)| value.apply_merge_keys())?;
                let merges: Vec<_> = entries.extract_if(.., |(key, _)| key.text == MERGE_KEY).collect();
                let mut known: HashSet<_> = entries.iter().map(|(key, _)| key.text.clone()).collect();
                for (_, source) in merges {
                    let merged = source.into_merged_entries()?;
                    entries.extend(merged.into_iter().filter(|(key, _)| known.insert(key.text.clone())));
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn into_merged_entries(mut self) -> Result<Vec<(YamlNode, YamlNode)>, NodeError> {
        match mem::replace(&mut self.value, NodeValue::Null) {
            NodeValue::Map(entries) => Ok(entries),
            NodeValue::List(items) => {
                let lists: Result<Vec<_>, _> = items.into_iter().map(YamlNode::into_merged_entries).collect();
                Ok(lists?.into_iter().flatten().collect())
            }
            _ => Err(NodeError::custom("`<<` needs a mapping or a list of mappings").at(&self)),
        }
    }
}

pub fn read(text: &str) -> Result<YamlNode, serde_yaml_ng::Error> {
    let mut root = ShapeReader { count: &Cell::new(0), fail_at: None }.deserialize(first_document(text))?;
    // An empty text has no scalar to spell.
    if !matches!(root.value, NodeValue::Null) {
        SpellingReader(&mut root).deserialize(first_document(text))?;
    }
    Ok(root)
}

pub fn find_location(text: &str, node_number: usize) -> Option<serde_yaml_ng::Location> {
    let reader = ShapeReader { count: &Cell::new(0), fail_at: Some(node_number) };
    reader.deserialize(first_document(text)).err()?.location()
}

fn first_document(text: &str) -> serde_yaml_ng::Deserializer<'_> {
    let documents = || serde_yaml_ng::Deserializer::from_str(text);
    documents().next().unwrap_or_else(documents)
}

/// Builds the tree without the spellings.
#[derive(Clone, Copy)]
struct ShapeReader<'a> {
    count: &'a Cell<usize>,
    fail_at: Option<usize>,
}

impl ShapeReader<'_> {
    fn node<E: Error>(self, value: NodeValue) -> Result<YamlNode, E> {
        let number = self.count.replace(self.count.get() + 1);
        if self.fail_at == Some(number) {
            return Err(E::custom("the searched node"));
        }
        Ok(YamlNode { number, text: String::new(), value })
    }
}

impl<'de> DeserializeSeed<'de> for ShapeReader<'_> {
    type Value = YamlNode;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<YamlNode, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for ShapeReader<'_> {
    type Value = YamlNode;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_none<E: Error>(self) -> Result<YamlNode, E> {
        self.node(NodeValue::Null)
    }

    fn visit_unit<E: Error>(self) -> Result<YamlNode, E> {
        self.node(NodeValue::Null)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<YamlNode, E> {
        self.node(NodeValue::Bool(value))
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<YamlNode, E> {
        self.node(NodeValue::Integer(value))
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<YamlNode, E> {
        self.node(i64::try_from(value).map_or(NodeValue::Text, NodeValue::Integer))
    }

    fn visit_i128<E: Error>(self, _: i128) -> Result<YamlNode, E> {
        self.node(NodeValue::Text)
    }

    fn visit_u128<E: Error>(self, _: u128) -> Result<YamlNode, E> {
        self.node(NodeValue::Text)
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<YamlNode, E> {
        self.node(NodeValue::Float(value))
    }

    fn visit_str<E: Error>(self, _: &str) -> Result<YamlNode, E> {
        self.node(NodeValue::Text)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<YamlNode, A::Error> {
        let node = self.node(NodeValue::Null)?;
        let mut items = Vec::new();
        while let Some(item) = list.next_element_seed(self)? {
            items.push(item);
        }
        Ok(YamlNode { value: NodeValue::List(items), ..node })
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<YamlNode, A::Error> {
        let node = self.node(NodeValue::Null)?;
        let mut entries = Vec::new();
        while let Some(entry) = map.next_entry_seed(self, self)? {
            entries.push(entry);
        }
        Ok(YamlNode { value: NodeValue::Map(entries), ..node })
    }

    /// Drops a custom tag.
    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<YamlNode, A::Error> {
        tagged.variant::<String>()?.1.newtype_variant_seed(self)
    }
}

/// Adds the spellings to a tree of the same text.
struct SpellingReader<'a>(&'a mut YamlNode);

impl<'de> DeserializeSeed<'de> for SpellingReader<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        match self.0.value {
            NodeValue::List(_) => deserializer.deserialize_seq(self),
            NodeValue::Map(_) => deserializer.deserialize_map(self),
            _ => deserializer.deserialize_str(self),
        }
    }
}

impl<'de> Visitor<'de> for SpellingReader<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the same value as before")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        self.0.text = text.to_owned();
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        let NodeValue::List(items) = &mut self.0.value else { return Ok(()) };
        items.iter_mut().try_for_each(|item| list.next_element_seed(SpellingReader(item)).map(drop))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let NodeValue::Map(entries) = &mut self.0.value else { return Ok(()) };
        for (key, value) in entries {
            map.next_entry_seed(SpellingReader(key), SpellingReader(value))?;
            if let NodeValue::List(receivers) = &mut value.value
                && key.text == "receivers"
            {
                receivers.iter_mut().for_each(keep_null_name);
            }
        }
        Ok(())
    }
}

/// Earlier releases read `name: null` as the word, which saved routes can refer to.
fn keep_null_name(receiver: &mut YamlNode) {
    let NodeValue::Map(entries) = &mut receiver.value else { return };
    for (_, name) in entries.iter_mut().filter(|(key, _)| key.text == "name") {
        if matches!(name.value, NodeValue::Null) && name.text.eq_ignore_ascii_case("null") {
            name.value = NodeValue::Text;
        }
    }
}
