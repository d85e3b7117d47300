//! Builds trees from the parser's events, and stops at the first exceeded limit.

use super::error::{YamlError, YamlProblem};
use super::events::{NodeHeader, YamlEvent, read_events};
use super::limits::{MAX_DEPTH, YamlLimits};
use super::node::{YamlContent, YamlNode};
use super::respelling;
use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

/// The overhead of a value, in addition to its text. Raising an estimate can make saved documents too large.
const VALUE_BYTES: usize = 32;
/// The overhead of `=~` or `!~`.
const REGEX_BYTES: usize = 256;

type MapEntry = (YamlNode, YamlNode);

pub fn read_documents(text: &str, limits: YamlLimits, max_count: usize) -> Result<Vec<YamlNode>, YamlError> {
    let mut text = Cow::Borrowed(text.trim_start_matches('\u{feff}'));
    let mut reparsed_bytes = 0;
    loop {
        let mut builder = TreeBuilder { is_respelled: reparsed_bytes > 0, ..TreeBuilder::default() };
        let read = read_events(&text, &limits, max_count, &mut |event, header| {
            builder.add_event(event, header)?;
            builder.check_limits(&limits)
        });
        let Err(error) = read else { return Ok(builder.documents) };

        reparsed_bytes += text.len();
        let edit = respelling::find_edit(&text, &error).filter(|_| reparsed_bytes <= limits.max_reparsed_bytes);
        let (range, replacement) = edit.ok_or(error)?;
        text.to_mut().replace_range(range, &replacement);
    }
}

#[derive(Default)]
struct TreeBuilder {
    is_respelled: bool,
    documents: Vec<YamlNode>,
    open: Vec<OpenNode>,
    anchors: HashMap<String, (YamlNode, NodeSize)>,
    merged_entries: usize,
    alias_bytes: usize,
    expanded_bytes: usize,
}

/// A list or mapping whose end has not come yet. The children of a mapping are its keys and values in turn.
struct OpenNode {
    children: Vec<YamlNode>,
    size: NodeSize,
}

/// With aliases expanded.
#[derive(Clone, Copy)]
struct NodeSize {
    bytes: usize,
    depth: usize,
}

impl TreeBuilder {
    fn check_limits(&self, limits: &YamlLimits) -> Result<(), YamlError> {
        let problem = if self.open.last().is_some_and(|last| self.open.len() - 1 + last.size.depth > MAX_DEPTH) {
            YamlProblem::TooDeep
        } else if self.merged_entries > limits.max_tokens {
            YamlProblem::TooManyTokens(limits.max_tokens)
        } else if self.alias_bytes > limits.max_alias_bytes {
            YamlProblem::TooLarge(limits.max_alias_bytes)
        } else if self.expanded_bytes > limits.max_expanded_bytes {
            YamlProblem::TooLarge(limits.max_expanded_bytes)
        } else {
            return Ok(());
        };
        Err(problem.into())
    }

    fn add_event(&mut self, event: YamlEvent<'_>, header: NodeHeader<'_>) -> Result<(), YamlError> {
        match event {
            YamlEvent::Scalar(text) => {
                let text = if self.is_respelled { respelling::unescape(text) } else { text.to_owned() };
                let content = resolve_scalar(&text, header);
                let bytes = VALUE_BYTES + scalar_bytes(&text, &content);
                self.expanded_bytes += bytes;
                self.finish_node(header, text, content, NodeSize { bytes, depth: 0 });
            }
            YamlEvent::Alias(anchor) => {
                let (node, size) = self.anchors.get(anchor).ok_or_else(|| YamlError::invalid("unknown anchor"))?;
                self.alias_bytes += size.bytes;
                self.expanded_bytes += size.bytes;
                self.add_to_parent(node.clone(), *size);
            }
            YamlEvent::Start => {
                self.expanded_bytes += VALUE_BYTES;
                self.open.push(OpenNode { children: Vec::new(), size: NodeSize { bytes: VALUE_BYTES, depth: 1 } });
            }
            YamlEvent::ListEnd | YamlEvent::MapEnd => {
                let Some(OpenNode { children, size }) = self.open.pop() else { return Ok(()) };
                let content = match event {
                    YamlEvent::ListEnd => YamlContent::List(children.into()),
                    _ => YamlContent::Map(self.pair_children(children)?.into()),
                };
                self.finish_node(header, String::new(), content, size);
            }
        }
        Ok(())
    }

    fn finish_node(&mut self, header: NodeHeader<'_>, text: String, content: YamlContent, size: NodeSize) {
        let has_custom_tag = !header.tag.is_empty() && standard_tag(header.tag).is_none();
        let node = YamlNode { position: header.position, text, content, has_custom_tag };

        // The anchor that begins last counts, also if it is inside this node.
        let is_superseded = self.anchors.get(header.anchor).is_some_and(|(other, _)| other.position > node.position);
        if !header.anchor.is_empty() && !is_superseded {
            self.anchors.insert(header.anchor.to_owned(), (node.clone(), size));
        }
        self.add_to_parent(node, size);
    }

    fn add_to_parent(&mut self, node: YamlNode, size: NodeSize) {
        let Some(parent) = self.open.last_mut() else {
            self.anchors = HashMap::new();
            return self.documents.push(node);
        };
        parent.size.bytes += size.bytes;
        parent.size.depth = parent.size.depth.max(size.depth + 1);
        parent.children.push(node);
    }

    fn pair_children(&mut self, children: Vec<YamlNode>) -> Result<Vec<MapEntry>, YamlError> {
        let mut entries = Vec::with_capacity(children.len() / 2);
        let mut merged = Vec::new();
        let mut children = children.into_iter();
        while let Some((mut key, value)) = children.next().zip(children.next()) {
            if key.is_null() {
                key.content = YamlContent::Text;
            }
            match key.text.as_str() {
                "<<" => collect_merged(&value, &mut merged)?,
                _ => entries.push((key, value)),
            }
        }

        if !merged.is_empty() {
            // Nested merge keys copy the same entries at each level, even without an alias.
            self.merged_entries += merged.len();
            merge_entries(&mut entries, merged);
        }
        Ok(entries)
    }
}

fn standard_tag(tag: &str) -> Option<&str> {
    tag.strip_prefix("!!").or_else(|| tag.strip_prefix("!<tag:yaml.org,2002:")?.strip_suffix('>'))
}

fn resolve_scalar(text: &str, header: NodeHeader<'_>) -> YamlContent {
    let is_typed = match standard_tag(header.tag) {
        Some(name) => matches!(name, "null" | "bool" | "int" | "float"),
        None => !header.is_quoted,
    };
    match text {
        _ if !is_typed => YamlContent::Text,
        "" | "~" | "null" | "Null" | "NULL" => YamlContent::Null(None),
        "true" | "True" | "TRUE" => YamlContent::Bool(true),
        "false" | "False" | "FALSE" => YamlContent::Bool(false),
        _ if text.starts_with(char::is_alphabetic) => YamlContent::Text,
        _ => text.parse().map_or(YamlContent::Text, YamlContent::Number),
    }
}

fn scalar_bytes(text: &str, content: &YamlContent) -> usize {
    match content {
        YamlContent::Text => text.len() + REGEX_BYTES * text.matches('~').count(),
        YamlContent::Number(_) => text.split(|c: char| !c.is_ascii_digit()).map(str::len).max().unwrap_or(0),
        _ => 0,
    }
}

fn collect_merged(source: &YamlNode, merged: &mut Vec<MapEntry>) -> Result<(), YamlError> {
    if source.is_scalar() {
        return Err(source.error("`<<` needs a mapping or a list of mappings"));
    }
    merged.extend_from_slice(source.entries());
    source.items().iter().try_for_each(|item| collect_merged(item, merged))
}

/// A mapping's own keys win over merged ones, and earlier merged ones over later ones.
fn merge_entries(entries: &mut Vec<MapEntry>, merged: Vec<MapEntry>) {
    let mut indexes: HashMap<String, usize> = entries.iter().map(|(key, _)| key.text.clone()).zip(0..).collect();
    for (key, value) in merged {
        let index = *indexes.entry(key.text.clone()).or_insert(entries.len());
        if index == entries.len() {
            entries.push((key, value));
        } else if let YamlContent::Null(overridden @ None) = &mut entries[index].1.content {
            *overridden = match value.content {
                YamlContent::Null(inner) => inner,
                _ => Some(Arc::new(value)),
            };
        }
    }
}
