//! Turns a text into events.
//!
//! `serde_yaml_ng` checks the syntax and decodes scalars, but does not tell positions, anchors or quotes. These come
//! from the tokens of the same text, which are taken in step with its nodes.

use super::error::{YamlError, YamlPosition, YamlProblem};
use super::limits::YamlLimits;
use super::scan::{YamlToken, scan};
use serde::de::{DeserializeSeed, Deserializer, EnumAccess, Error, IgnoredAny, MapAccess, SeqAccess};
use serde::de::{VariantAccess, Visitor};
use std::fmt;
use unsafe_libyaml::yaml_token_type_t::{self as TokenKind, *};

const BETWEEN_DOCUMENTS: &[TokenKind] =
    &[YAML_STREAM_START_TOKEN, YAML_DOCUMENT_END_TOKEN, YAML_VERSION_DIRECTIVE_TOKEN, YAML_TAG_DIRECTIVE_TOKEN];
const STARTS: &[TokenKind] = &[
    YAML_BLOCK_SEQUENCE_START_TOKEN,
    YAML_BLOCK_MAPPING_START_TOKEN,
    YAML_FLOW_SEQUENCE_START_TOKEN,
    YAML_FLOW_MAPPING_START_TOKEN,
];
const ENDS: &[TokenKind] = &[YAML_BLOCK_END_TOKEN, YAML_FLOW_SEQUENCE_END_TOKEN, YAML_FLOW_MAPPING_END_TOKEN];

pub enum YamlEvent<'e> {
    Scalar(&'e str),
    Alias(&'e str),
    Start,
    ListEnd,
    MapEnd,
}

/// What is written before the content of a node. `anchor` and `tag` may be empty.
#[derive(Clone, Copy, Default)]
pub struct NodeHeader<'t> {
    pub position: YamlPosition,
    pub anchor: &'t str,
    pub tag: &'t str,
    pub is_quoted: bool,
}

type EventSink<'s> = dyn FnMut(YamlEvent<'_>, NodeHeader<'_>) -> Result<(), YamlError> + 's;

#[allow(clippy::disallowed_methods)]
pub fn read_events(
    text: &str,
    limits: &YamlLimits,
    max_documents: usize,
    sink: &mut EventSink<'_>,
) -> Result<(), YamlError> {
    let scanned = scan(text, limits)?;
    let mut reader = EventReader { tokens: &scanned.tokens, position: YamlPosition::default(), sink, refusal: None };
    for document in serde_yaml_ng::Deserializer::from_str(&scanned.without_aliases).take(max_documents) {
        while reader.take(BETWEEN_DOCUMENTS).is_some() {}
        if let Err(error) = reader.node_after(&[YAML_DOCUMENT_START_TOKEN]).deserialize(document) {
            return Err(reader.refusal.unwrap_or_else(|| syntax_error(text, &error)));
        }
    }
    Ok(())
}

fn syntax_error(text: &str, error: &serde_yaml_ng::Error) -> YamlError {
    // The error about a control character has no location.
    let find_control = || text.find(|c: char| c.is_control() && !"\t\n\r\u{85}".contains(c));
    let offset = error.location().map(|location| location.index()).filter(|offset| *offset > 0);
    let offset = offset.or_else(find_control).unwrap_or(0);
    let position = YamlPosition::default().after(text.get(..offset).unwrap_or_default());
    YamlError::from(YamlProblem::Syntax { why: error.to_string(), offset }).at(position)
}

struct EventReader<'t> {
    tokens: &'t [YamlToken<'t>],
    /// Of the last token that was taken.
    position: YamlPosition,
    sink: &'t mut EventSink<'t>,
    /// The sink's error, which serde cannot carry.
    refusal: Option<YamlError>,
}

impl<'t> EventReader<'t> {
    /// Takes the next token if it has one of these kinds, and returns its text.
    fn take(&mut self, kinds: &[TokenKind]) -> Option<&'t str> {
        let (token, rest) = self.tokens.split_first().filter(|(token, _)| kinds.contains(&token.kind))?;
        self.tokens = rest;
        self.position = token.position;
        Some(token.text)
    }

    fn take_header(&mut self) -> NodeHeader<'t> {
        let position = self.tokens.first().map_or(self.position, |token| token.position);
        let mut header = NodeHeader { position, ..NodeHeader::default() };
        while let Some(property) = self.take(&[YAML_ANCHOR_TOKEN, YAML_TAG_TOKEN]) {
            match property.strip_prefix('&') {
                Some(anchor) => header.anchor = anchor,
                None => header.tag = property,
            }
        }
        header
    }

    fn node_after(&mut self, separators: &'static [TokenKind]) -> NextNode<'_, 't> {
        NextNode { reader: self, separators }
    }

    fn emit<E: Error>(&mut self, event: YamlEvent<'_>, header: NodeHeader<'_>) -> Result<(), E> {
        (self.sink)(event, header).map_err(|error| {
            self.refusal = Some(error.at(header.position));
            E::custom("refused")
        })
    }
}

struct NextNode<'r, 't> {
    reader: &'r mut EventReader<'t>,
    /// The tokens that can come before the node, in this order.
    separators: &'static [TokenKind],
}

impl<'de> DeserializeSeed<'de> for NextNode<'_, '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        let reader = self.reader;
        for separator in self.separators {
            reader.take(&[*separator]);
        }

        let mut header = reader.take_header();
        if let Some(alias) = reader.take(&[YAML_ALIAS_TOKEN]) {
            deserializer.deserialize_ignored_any(IgnoredAny)?;
            return reader.emit(YamlEvent::Alias(alias.trim_start_matches('*')), header);
        }
        if let Some(scalar) = reader.take(&[YAML_SCALAR_TOKEN]) {
            header.is_quoted = scalar.starts_with(['\'', '"', '|', '>']);
            return deserializer.deserialize_str(ContentVisitor { reader, header });
        }

        // An empty value, a list without indentation and the pair in `[a: b]` have no tokens for start and end.
        let has_start = reader.take(STARTS).is_some();
        deserializer.deserialize_any(ContentVisitor { reader, header })?;
        if has_start {
            reader.take(&[YAML_FLOW_ENTRY_TOKEN]);
            reader.take(ENDS);
        }
        Ok(())
    }
}

struct ContentVisitor<'r, 't> {
    reader: &'r mut EventReader<'t>,
    header: NodeHeader<'t>,
}

impl<'de> Visitor<'de> for ContentVisitor<'_, '_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        self.reader.emit(YamlEvent::Scalar(text), self.header)
    }

    fn visit_unit<E: Error>(mut self) -> Result<(), E> {
        self.header.position = self.reader.position;
        self.visit_str("")
    }

    fn visit_none<E: Error>(self) -> Result<(), E> {
        self.visit_unit()
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        self.reader.emit::<A::Error>(YamlEvent::Start, self.header)?;
        let separators = &[YAML_FLOW_ENTRY_TOKEN, YAML_BLOCK_ENTRY_TOKEN];
        while items.next_element_seed(self.reader.node_after(separators))?.is_some() {}
        self.reader.emit(YamlEvent::ListEnd, self.header)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        self.reader.emit::<A::Error>(YamlEvent::Start, self.header)?;
        while map.next_key_seed(self.reader.node_after(&[YAML_FLOW_ENTRY_TOKEN, YAML_KEY_TOKEN]))?.is_some() {
            map.next_value_seed(self.reader.node_after(&[YAML_VALUE_TOKEN]))?;
        }
        self.reader.emit(YamlEvent::MapEnd, self.header)
    }

    /// A node with a custom tag.
    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<(), A::Error> {
        tagged.variant::<IgnoredAny>()?.1.newtype_variant_seed(self)
    }
}

impl<'de> DeserializeSeed<'de> for ContentVisitor<'_, '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}
