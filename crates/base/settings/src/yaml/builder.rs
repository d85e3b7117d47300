//! Builds trees from the parser's events, and stops at the first exceeded limit.

use super::error::{YamlError, YamlPosition, YamlProblem};
use super::lenient_forms;
use super::limits::{MAX_DEPTH, YamlLimits};
use super::node::{YamlContent, YamlNode};
use super::value::YamlNumber;
use granit_parser::{Event, Parser, ScalarStyle, Span, Tag};
use std::collections::HashMap;
use std::sync::Arc;

/// The overhead of a value, in addition to its text. Raising an estimate can make saved documents too large.
const VALUE_BYTES: usize = 32;
/// The overhead of `=~` or `!~`.
const REGEX_BYTES: usize = 256;
const STANDARD_TAG_PREFIX: &str = "tag:yaml.org,2002:";

type MapEntry = (YamlNode, YamlNode);

pub fn read_documents(text: &str, limits: YamlLimits, max_count: usize) -> Result<Vec<YamlNode>, YamlError> {
    let text = lenient_forms::normalize_lines(text);
    let without_controls = lenient_forms::hide_controls(&text);
    let has_controls = without_controls.is_some();
    let mut text = without_controls.map_or(text, Into::into);

    let mut reparsed_bytes = 0;
    loop {
        let error = match build_documents(&text, has_controls, &limits, max_count) {
            Ok(documents) => return Ok(documents),
            Err(error) => error,
        };

        reparsed_bytes += text.len();
        let edit = match error.problem() {
            YamlProblem::Syntax(cause) if reparsed_bytes <= limits.max_reparsed_bytes => {
                lenient_forms::find_edit(&text, cause)
            }
            _ => None,
        };
        let (range, replacement) = edit.ok_or(error)?;
        text.to_mut().replace_range(range, replacement);
    }
}

fn build_documents(
    text: &str,
    has_controls: bool,
    limits: &YamlLimits,
    max_count: usize,
) -> Result<Vec<YamlNode>, YamlError> {
    // Where libyaml, which Go's programs use, differs from YAML 1.2, files keep the meaning that they have there.
    let options = granit_parser::options! {
        block_scalar_eof_without_line_feed: true,
        block_scalar_indent_at_least_one: true,
        bom_inside_document_as_content: true,
        flow_nesting_limit: MAX_DEPTH,
    };

    let mut builder = TreeBuilder { has_controls, ..TreeBuilder::default() };
    let mut position = YamlPosition::default();
    let mut offset = 0;
    for event in Parser::new_from_str_with_options(text, options) {
        let (event, span) = event?;
        if event.is_node() {
            let start = find_start(&event, &span).max(offset);
            position = position.after(text.get(offset..start).unwrap_or_default());
            offset = start;
        }
        builder.add_event(event, position).and_then(|()| builder.check_limits(limits)).map_err(|e| e.at(position))?;
        if builder.documents.len() == max_count {
            break;
        }
    }
    Ok(builder.documents)
}

/// Returns the offset of a node in bytes. Its span leaves out its tag, and the `|` or `>` of a block.
fn find_start(event: &Event<'_>, span: &Span) -> usize {
    let block_header = event.scalar().and_then(|(_, style)| style.block_syntax()?.header_byte_range(span));
    let start = span.tag_start().unwrap_or(span.start).byte_offset().unwrap_or(0);
    block_header.map_or(start, |header| header.start.min(start))
}

#[derive(Default)]
struct TreeBuilder {
    /// Whether scalars may have stand-ins for control characters.
    has_controls: bool,
    documents: Vec<YamlNode>,
    open: Vec<OpenNode>,
    anchors: HashMap<usize, (YamlNode, NodeSize)>,
    values: usize,
    merged_entries: usize,
    text_bytes: usize,
    alias_bytes: usize,
    expanded_bytes: usize,
}

#[derive(Clone, Copy)]
struct NodeHeader {
    position: YamlPosition,
    anchor_id: Option<usize>,
    has_custom_tag: bool,
}

/// A list or mapping whose end has not come yet. The children of a mapping are its keys and values in turn.
struct OpenNode {
    header: NodeHeader,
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
        } else if self.values.max(self.merged_entries) > limits.max_values {
            YamlProblem::TooManyValues(limits.max_values)
        } else if self.text_bytes > limits.max_text_bytes {
            YamlProblem::TooMuchText(limits.max_text_bytes)
        } else if self.alias_bytes > limits.max_alias_bytes {
            YamlProblem::TooLarge(limits.max_alias_bytes)
        } else if self.expanded_bytes > limits.max_expanded_bytes {
            YamlProblem::TooLarge(limits.max_expanded_bytes)
        } else {
            return Ok(());
        };
        Err(problem.into())
    }

    fn add_event(&mut self, event: Event<'_>, position: YamlPosition) -> Result<(), YamlError> {
        let has_custom_tag = event.tag().is_some_and(|tag| tag.suffix_in_namespace(STANDARD_TAG_PREFIX).is_none());
        let header = NodeHeader { position, anchor_id: event.anchor_id(), has_custom_tag };
        self.values += usize::from(event.is_node());

        match event {
            Event::Scalar { value, style, tag, .. } => {
                let mut text = if style.is_omitted() { String::new() } else { value.into_owned() };
                if self.has_controls {
                    text = lenient_forms::restore_controls(&text);
                }
                let content = resolve_scalar(&text, style, tag.as_deref());
                let bytes = VALUE_BYTES + scalar_bytes(&text, &content);
                self.text_bytes += text.len();
                self.expanded_bytes += bytes;
                self.finish_node(header, text, content, NodeSize { bytes, depth: 0 });
            }
            Event::Alias { anchor_id, .. } => {
                let Some((node, size)) = self.anchors.get(&anchor_id) else {
                    return Err(YamlError::invalid("an anchor contains its own alias"));
                };
                self.alias_bytes += size.bytes;
                self.expanded_bytes += size.bytes;
                self.add_to_parent(node.clone(), *size);
            }
            Event::SequenceStart { .. } | Event::MappingStart { .. } => {
                self.expanded_bytes += VALUE_BYTES;
                let size = NodeSize { bytes: VALUE_BYTES, depth: 1 };
                self.open.push(OpenNode { header, children: Vec::new(), size });
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                let Some(OpenNode { header, children, size }) = self.open.pop() else { return Ok(()) };
                let content = match event {
                    Event::SequenceEnd { .. } => YamlContent::List(children.into()),
                    _ => YamlContent::Map(self.pair_children(children)?.into()),
                };
                self.finish_node(header, String::new(), content, size);
            }
            _ => {}
        }
        Ok(())
    }

    fn finish_node(&mut self, header: NodeHeader, text: String, content: YamlContent, size: NodeSize) {
        let node = YamlNode { position: header.position, text, content, has_custom_tag: header.has_custom_tag };
        if let Some(anchor_id) = header.anchor_id {
            self.anchors.insert(anchor_id, (node.clone(), size));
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

fn resolve_scalar(text: &str, style: ScalarStyle, tag: Option<&Tag>) -> YamlContent {
    let is_typed = match tag.and_then(|tag| tag.suffix_in_namespace(STANDARD_TAG_PREFIX)) {
        Some(name) => matches!(&*name, "null" | "bool" | "int" | "float"),
        None => style.is_plain(),
    };
    match text {
        _ if !is_typed => YamlContent::Text,
        "" | "~" | "null" | "Null" | "NULL" => YamlContent::Null(None),
        "true" | "True" | "TRUE" => YamlContent::Bool(true),
        "false" | "False" | "FALSE" => YamlContent::Bool(false),
        _ if text.starts_with(char::is_alphabetic) => YamlContent::Text,
        _ => YamlNumber::parse(text).map_or(YamlContent::Text, YamlContent::Number),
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
