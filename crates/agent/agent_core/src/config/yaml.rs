//! Parses YAML into a tree with line numbers, with aliases and merge keys resolved.

use saphyr_parser::{Event, Parser, ScalarStyle};
use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, HashMap};
use std::hash::{Hash, Hasher};

const MAX_DEPTH: usize = 64;
/// Most bytes that anchors and aliases may copy, which bounds what a small file can expand to.
const MAX_COPIED_BYTES: usize = 64 << 20;
/// Most bytes that are parsed again because of lines with too little indentation.
const MAX_REPARSED_BYTES: usize = 16 << 20;
/// The spaces that such a line gets.
const ADDED_INDENTATION: usize = 128;

#[derive(Debug, Clone)]
pub struct YamlNode {
    /// The line of the value's key, if it has one.
    pub line: usize,
    pub content: YamlContent,
    pub reading: Cell<NodeReading>,
    /// The keys that readers have looked for in this section, and not found.
    pub missing_keys: RefCell<Vec<String>>,
}

#[derive(Debug, Clone)]
pub enum YamlContent {
    Null,
    Scalar(String),
    List(Vec<YamlNode>),
    Section(Vec<(String, YamlNode)>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeReading {
    Unread,
    /// Its children count only if they are read too.
    Read,
    /// Nothing below it is reported.
    Skipped,
}

#[derive(Debug)]
pub struct YamlSyntaxError {
    pub line: usize,
    pub text: String,
}

/// Ignores line numbers and the order of keys.
impl Hash for YamlContent {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        std::mem::discriminant(self).hash(hasher);
        match self {
            YamlContent::Null => {}
            YamlContent::Scalar(text) => text.hash(hasher),
            YamlContent::List(items) => items.iter().map(|item| &item.content).collect::<Vec<_>>().hash(hasher),
            YamlContent::Section(entries) => {
                entries.iter().map(|(key, value)| (key, &value.content)).collect::<BTreeMap<_, _>>().hash(hasher)
            }
        }
    }
}

impl YamlNode {
    pub fn new(line: usize, content: YamlContent) -> YamlNode {
        YamlNode { line, content, reading: Cell::new(NodeReading::Unread), missing_keys: RefCell::default() }
    }

    /// The size of the tree in bytes, and its depth.
    fn measure(&self) -> (usize, usize) {
        let add = |(bytes, depth): (usize, usize), (key_bytes, child): (usize, &YamlNode)| {
            let (child_bytes, child_depth) = child.measure();
            (bytes + key_bytes + child_bytes, depth.max(child_depth + 1))
        };
        let own = (size_of::<YamlNode>(), 0);
        match &self.content {
            YamlContent::Null => own,
            YamlContent::Scalar(text) => (own.0 + text.len(), 0),
            YamlContent::List(items) => items.iter().map(|item| (0, item)).fold(own, add),
            YamlContent::Section(entries) => entries.iter().map(|(key, value)| (key.len(), value)).fold(own, add),
        }
    }
}

/// Parses a text with at most one document that is not empty.
///
/// Go's parser takes any indentation inside brackets and quotes, where it has no meaning. The standard and our parser
/// do not, so such lines are indented here. Their numbers stay the same.
pub fn parse_yaml(text: &str) -> Result<YamlNode, YamlSyntaxError> {
    let mut text = Cow::Borrowed(text.trim_start_matches('\u{feff}'));
    let mut reparsed_bytes = 0;
    loop {
        let error = match parse_standard_yaml(&text) {
            Ok(root) => return Ok(root),
            Err(error) => error,
        };
        reparsed_bytes += text.len();
        let offset =
            find_line_to_indent(&text, &error).filter(|_| reparsed_bytes <= MAX_REPARSED_BYTES).ok_or(error)?;
        text.to_mut().insert_str(offset, &" ".repeat(ADDED_INDENTATION));
    }
}

/// Returns the offset of the line. The parser tells its errors apart only by their texts.
fn find_line_to_indent(text: &str, error: &YamlSyntaxError) -> Option<usize> {
    let lines_before = match error.text.as_str() {
        "invalid indentation" | "invalid indentation in flow construct" => error.line.checked_sub(1)?,
        // This error has the line of the opening quote.
        "invalid indentation in quoted scalar" => error.line,
        _ => return None,
    };
    let starts = std::iter::once(0).chain(text.match_indices('\n').map(|(offset, _)| offset + 1));
    let indentation = " ".repeat(ADDED_INDENTATION);
    starts.skip(lines_before).find(|start| !text[*start..].starts_with(&indentation))
}

fn parse_standard_yaml(text: &str) -> Result<YamlNode, YamlSyntaxError> {
    let mut builder = TreeBuilder::default();
    for event in Parser::new_from_str(text) {
        let (event, span) =
            event.map_err(|error| YamlSyntaxError { line: error.marker().line(), text: error.info().to_owned() })?;
        builder.add_event(event, span.start.line())?;
    }
    Ok(builder.root.unwrap_or_else(|| YamlNode::new(1, YamlContent::Null)))
}

#[derive(Default)]
struct TreeBuilder {
    open: Vec<OpenCollection>,
    anchors: HashMap<usize, YamlNode>,
    copied_bytes: usize,
    root: Option<YamlNode>,
}

/// A list or section whose end has not come yet. The children of a section are its keys and values in turn.
struct OpenCollection {
    line: usize,
    /// 0 if it has none.
    anchor: usize,
    children: Vec<YamlNode>,
}

impl TreeBuilder {
    fn add_event(&mut self, event: Event<'_>, line: usize) -> Result<(), YamlSyntaxError> {
        match event {
            Event::Scalar(text, style, anchor, _) => {
                let is_null = style == ScalarStyle::Plain && matches!(&*text, "" | "~" | "null" | "Null" | "NULL");
                let content = if is_null { YamlContent::Null } else { YamlContent::Scalar(text.into_owned()) };
                self.add_node(YamlNode::new(line, content), anchor)
            }
            Event::Alias(anchor) => {
                let node = self.anchors.get(&anchor).cloned();
                let node =
                    node.ok_or_else(|| YamlSyntaxError { line, text: "an alias refers to its own parent".into() })?;
                self.count_copy(&node, line)?;
                self.add_node(node, 0)
            }
            Event::SequenceStart(anchor, _) | Event::MappingStart(anchor, _) => {
                self.check_depth(1, line)?;
                self.open.push(OpenCollection { line, anchor, children: Vec::new() });
                Ok(())
            }
            Event::SequenceEnd | Event::MappingEnd => {
                let Some(OpenCollection { line, anchor, children }) = self.open.pop() else { return Ok(()) };
                let content = match event {
                    Event::SequenceEnd => YamlContent::List(children),
                    _ => YamlContent::Section(pair_children(children)?),
                };
                self.add_node(YamlNode::new(line, content), anchor)
            }
            _ => Ok(()),
        }
    }

    fn add_node(&mut self, node: YamlNode, anchor: usize) -> Result<(), YamlSyntaxError> {
        if anchor != 0 {
            self.count_copy(&node, node.line)?;
            self.anchors.insert(anchor, node.clone());
        }
        match self.open.last_mut() {
            Some(parent) => parent.children.push(node),
            None if matches!(node.content, YamlContent::Null) => {}
            None if self.root.is_none() => self.root = Some(node),
            None => {
                return Err(YamlSyntaxError {
                    line: node.line,
                    text: "a second document begins; a file has one".into(),
                });
            }
        }
        Ok(())
    }

    fn count_copy(&mut self, node: &YamlNode, line: usize) -> Result<(), YamlSyntaxError> {
        let (bytes, depth) = node.measure();
        self.copied_bytes += bytes;
        if self.copied_bytes > MAX_COPIED_BYTES {
            return Err(YamlSyntaxError {
                line,
                text: format!("aliases expand to more than {} MiB", MAX_COPIED_BYTES >> 20),
            });
        }
        self.check_depth(depth, line)
    }

    fn check_depth(&self, added: usize, line: usize) -> Result<(), YamlSyntaxError> {
        match self.open.len() + added > MAX_DEPTH {
            true => Err(YamlSyntaxError { line, text: format!("values are nested more than {MAX_DEPTH} deep") }),
            false => Ok(()),
        }
    }
}

/// Turns keys and values into the entries of a section. Its own keys win over those that `<<` merges into it.
fn pair_children(children: Vec<YamlNode>) -> Result<Vec<(String, YamlNode)>, YamlSyntaxError> {
    let mut entries = Vec::new();
    let mut merged = Vec::new();
    let mut lines = HashMap::new();
    let mut children = children.into_iter();
    while let Some((key, value)) = children.next().zip(children.next()) {
        let line = key.line;
        let YamlContent::Scalar(key) = key.content else {
            return Err(YamlSyntaxError {
                line,
                text: "a key must be a text; is this a template with {{ … }}?".into(),
            });
        };
        if key == "<<" {
            collect_merged(value, &mut merged).ok_or(YamlSyntaxError { line, text: "`<<` takes sections".into() })?;
        } else if let Some(first) = lines.insert(key.clone(), line) {
            return Err(YamlSyntaxError {
                line,
                text: format!("`{key}` is also in line {first}; merge them into one"),
            });
        } else {
            entries.push((key, YamlNode { line, ..value }));
        }
    }
    entries.extend(merged.into_iter().filter(|(key, value)| lines.insert(key.clone(), value.line).is_none()));
    Ok(entries)
}

fn collect_merged(value: YamlNode, merged: &mut Vec<(String, YamlNode)>) -> Option<()> {
    match value.content {
        YamlContent::Section(entries) => merged.extend(entries),
        YamlContent::List(items) => items.into_iter().try_for_each(|item| collect_merged(item, merged))?,
        YamlContent::Null | YamlContent::Scalar(_) => return None,
    }
    Some(())
}
