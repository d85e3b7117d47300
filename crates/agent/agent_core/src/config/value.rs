//! One value of a configuration file, which may be absent.

use crate::config::file::{ConfigFile, ConfigProvenance};
use crate::config::finding::FindingLevel;
use crate::config::node::{ConfigNode, NodeContent, NodeReading};
use model::{ByteSize, Labels, TenantId};
use std::fmt::Display;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

/// Reading a value never fails. An absent or empty one gives `None` or nothing, and so does an invalid one, after it
/// has added an error to the file's findings.
#[derive(Clone)]
pub struct ConfigValue<'f> {
    file: &'f ConfigFile,
    node: Option<&'f ConfigNode>,
    key: String,
    /// For an absent value, the line of its section.
    line: usize,
}

impl<'f> ConfigValue<'f> {
    pub(crate) fn new(file: &'f ConfigFile, node: Option<&'f ConfigNode>, key: String, line: usize) -> ConfigValue<'f> {
        if let Some(node) = node.filter(|node| node.reading.get() == NodeReading::Unread) {
            node.reading.set(NodeReading::Read);
        }
        ConfigValue { file, node, key, line: node.map_or(line, |node| node.line) }
    }

    /// The value of a key of this section. The key then counts as supported.
    pub fn get(&self, name: &str) -> ConfigValue<'f> {
        let found = self.section().iter().find(|(key, _)| key == name).map(|(_, value)| value);
        if let Some(section) = self.node.filter(|_| found.is_none()) {
            section.missing_keys.borrow_mut().push(name.to_owned());
        }
        ConfigValue::new(self.file, found, child_key(&self.key, name), self.line)
    }

    /// All keys of this section with their values. They then count as supported.
    pub fn entries(&self) -> Vec<(&'f str, ConfigValue<'f>)> {
        let value = |name, node| ConfigValue::new(self.file, Some(node), child_key(&self.key, name), self.line);
        self.section().iter().map(|(name, node)| (name.as_str(), value(name, node))).collect()
    }

    pub(crate) fn last_key(&self) -> Option<&'f str> {
        self.section().last().map(|(name, _)| name.as_str())
    }

    /// The items of this list.
    pub fn items(&self) -> Vec<ConfigValue<'f>> {
        let items: &[ConfigNode] = match self.content() {
            NodeContent::List(items) => items,
            NodeContent::Null => &[],
            _ => self.refuse_type("a list").unwrap_or_default(),
        };
        let value =
            |(index, node)| ConfigValue::new(self.file, Some(node), format!("{}[{index}]", self.key), self.line);
        items.iter().enumerate().map(value).collect()
    }

    /// Whether the key is written, even without a value.
    pub fn is_written(&self) -> bool {
        self.node.is_some()
    }

    /// Whether the key is written with a value.
    pub fn is_set(&self) -> bool {
        !matches!(self.content(), NodeContent::Null)
    }

    /// A hash of the content and of the file's path, valid within this process. It marks nothing as read.
    pub fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        (&self.file.path, self.file.origin, self.content()).hash(&mut hasher);
        hasher.finish()
    }

    pub fn is_list(&self) -> bool {
        matches!(self.content(), NodeContent::List(_))
    }

    pub fn is_section(&self) -> bool {
        matches!(self.content(), NodeContent::Section(_))
    }

    /// Reads a feature that is turned on by `true`, by its key alone or by a section, and off by `false`. Returns the
    /// section with its settings, which may be empty, or `None` if it is off.
    pub fn feature(&self, is_on_by_default: bool) -> Option<ConfigValue<'f>> {
        let is_on = match self.content() {
            NodeContent::Null => self.is_written() || is_on_by_default,
            NodeContent::Scalar(_) => self.boolean()?,
            _ => return Some(self.clone()),
        };
        is_on.then(|| ConfigValue { node: None, ..self.clone() })
    }

    pub fn text(&self) -> Option<&'f str> {
        match self.content() {
            NodeContent::Scalar(text) => Some(text),
            NodeContent::Null => None,
            _ => self.refuse_type("a single value"),
        }
    }

    /// Like `text`, but treats an empty text as absent.
    pub fn non_empty_text(&self) -> Option<&'f str> {
        self.text().filter(|text| !text.is_empty())
    }

    /// Like `text`, but a missing or empty text is an error.
    pub fn required_text(&self) -> Option<&'f str> {
        let text = self.non_empty_text();
        if text.is_none() && !self.is_list() && !self.is_section() {
            self.error("a value is required");
        }
        text
    }

    /// The texts of this list.
    pub fn texts(&self) -> Vec<String> {
        self.items().iter().map(|item| item.text().unwrap_or_default().to_owned()).collect()
    }

    /// Also takes `yes`, `no`, `on` and `off`, as YAML 1.1 and Go's programs do.
    pub fn boolean(&self) -> Option<bool> {
        self.convert(|text| {
            settings::yaml::parse_bool(text).ok_or_else(|| format!("expected true or false, found {text:?}"))
        })
    }

    /// Reads a number, an address or another type with `FromStr`.
    pub fn parse<T: FromStr<Err: Display>>(&self) -> Option<T> {
        self.convert(|text| text.parse().map_err(|error| format!("invalid value {text:?}: {error}")))
    }

    pub fn duration(&self) -> Option<Duration> {
        self.convert(settings::duration::parse)
    }

    pub fn size(&self) -> Option<ByteSize> {
        self.convert(ByteSize::from_str)
    }

    /// An empty text is no tenant.
    pub fn tenant(&self) -> Option<TenantId> {
        self.non_empty_text()?;
        self.convert(TenantId::new)
    }

    pub fn origin(&self) -> ConfigProvenance {
        self.file.origin
    }

    /// Whether the file is read for `--check`.
    pub fn is_checked(&self) -> bool {
        self.file.is_checked
    }

    /// With `--check`, warns if a path is missing. Its last part may have a `*`. This is no error, because the agent may
    /// run on another machine, or the file may appear later.
    pub fn check_exists(&self, path: &Path) {
        if self.is_checked()
            && let Err(error) = path.metadata()
            && settings::matching_files(path).is_empty()
        {
            self.warn(format!("{} is missing on this machine: {error}", path.display()));
        }
    }

    /// A path that the agent reads. A relative one starts at the folder of the file, as in Prometheus.
    pub fn path(&self) -> Option<PathBuf> {
        self.path_to_create().inspect(|path| self.check_exists(path))
    }

    /// Like `path`, for one that need not exist.
    pub fn path_to_create(&self) -> Option<PathBuf> {
        let path = self.non_empty_text()?;
        Some(self.file.path.parent().map_or_else(|| path.into(), |folder| folder.join(path)))
    }

    /// Reads a section of names and texts.
    pub fn labels(&self) -> Labels {
        Labels::from_pairs(self.entries().into_iter().filter_map(|(name, value)| Some((name, value.text()?))))
    }

    /// Converts the text, and reports the function's error for this key.
    pub fn convert<T, E: Display>(&self, convert: impl FnOnce(&'f str) -> Result<T, E>) -> Option<T> {
        convert(self.text()?).map_err(|error| self.error(error)).ok()
    }

    pub fn error(&self, text: impl Display) {
        self.file.add_finding(FindingLevel::Error, self.line, &self.key, text.to_string());
    }

    pub fn warn(&self, text: impl Display) {
        self.file.add_finding(FindingLevel::Warning, self.line, &self.key, text.to_string());
    }

    pub fn notice(&self, text: impl Display) {
        self.file.add_finding(FindingLevel::Notice, self.line, &self.key, text.to_string());
    }

    /// If the key is written, reports an error for it, and nothing about the keys below it.
    pub fn refuse(&self, why: impl Display) {
        if self.is_written() {
            self.error(why);
        }
        self.skip();
    }

    /// If the key has a value, adds a notice that it has no effect.
    pub fn ignore(&self, why: impl Display) {
        if self.is_set() {
            self.notice(format!("ignored: {why}"));
        }
        self.skip();
    }

    /// Accepts the key and all below it without a finding.
    pub fn skip(&self) {
        if let Some(node) = self.node {
            node.reading.set(NodeReading::Skipped);
        }
    }

    fn content(&self) -> &'f NodeContent {
        self.node.map_or(&NodeContent::Null, |node| &node.content)
    }

    fn section(&self) -> &'f [(String, ConfigNode)] {
        match self.content() {
            NodeContent::Section(entries) => entries,
            NodeContent::Null => &[],
            _ => self.refuse_type("a section with keys").unwrap_or_default(),
        }
    }

    fn refuse_type<T>(&self, expected: &str) -> Option<T> {
        let found = match self.content() {
            NodeContent::List(_) => "a list",
            NodeContent::Section(_) => "a section",
            NodeContent::Null | NodeContent::Scalar(_) => "a single value",
        };
        if self.node.is_some_and(|node| node.reading.get() != NodeReading::Skipped) {
            self.refuse(format!("expected {expected}, found {found}"));
        }
        None
    }
}

pub(crate) fn child_key(section: &str, name: &str) -> String {
    if section.is_empty() { name.to_owned() } else { format!("{section}.{name}") }
}
