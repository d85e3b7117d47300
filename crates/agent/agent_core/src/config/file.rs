//! A configuration file, and the findings about it.

use crate::config::envsubst::substitute;
use crate::config::finding::{ConfigFinding, FindingLevel};
use crate::config::node::{ConfigNode, NodeContent, NodeReading};
use crate::config::value::{ConfigValue, child_key};
use settings::yaml::YamlNode;
use std::cell::RefCell;
use std::path::{Path, PathBuf};

/// A key is suggested for an unknown one that is at most this many edits away.
const MAX_SUGGESTION_DISTANCE: usize = 2;

/// Decides what absent keys mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ConfigProvenance {
    Other,
    Promtail,
    PrintedByPromtail,
}

pub struct ConfigFile {
    pub(crate) path: PathBuf,
    root: ConfigNode,
    is_parsed: bool,
    pub(crate) is_checked: bool,
    pub(crate) origin: ConfigProvenance,
    findings: RefCell<Vec<ConfigFinding>>,
}

impl ConfigFile {
    /// Parses YAML or JSON. `path` names the file in findings, and relative paths in it start at its folder. Invalid
    /// syntax gives an empty file with one finding.
    pub fn parse(path: impl AsRef<Path>, text: &str) -> ConfigFile {
        match ConfigNode::parse(text) {
            Ok(root) => ConfigFile::with_root(path.as_ref(), root),
            Err(error) => ConfigFile::invalid(
                path.as_ref(),
                error.position().line as usize,
                format!("invalid YAML: {}", error.problem()),
            ),
        }
    }

    /// Like `parse`, after replacing variables and escapes as Promtail's `-config.expand-env` does.
    pub fn parse_with_envsubst(path: &Path, text: &str, lookup: &dyn Fn(&str) -> Option<String>) -> ConfigFile {
        let (text, warnings) = match substitute(text, lookup) {
            Ok(expanded) => expanded,
            Err(error) => return ConfigFile::invalid(path, error.line, error.text),
        };
        let file = ConfigFile::parse(path, &text);
        for warning in warnings {
            file.add_finding(FindingLevel::Warning, warning.line, "", warning.text);
        }
        file
    }

    /// For a file that was translated from another syntax.
    pub fn from_tree(path: &Path, root: &YamlNode) -> ConfigFile {
        ConfigFile::with_root(path, ConfigNode::convert(root, root.position.line))
    }

    /// An empty file whose only finding is this error.
    pub fn invalid(path: &Path, line: usize, text: String) -> ConfigFile {
        let file = ConfigFile::with_root(path, ConfigNode::new(1, NodeContent::Null));
        file.add_finding(FindingLevel::Error, line, "", text);
        ConfigFile { is_parsed: false, ..file }
    }

    /// Reads the file for `--check`, which also looks for the files that it names.
    pub fn checked(self) -> ConfigFile {
        ConfigFile { is_checked: true, ..self }
    }

    pub fn with_origin(self, origin: ConfigProvenance) -> ConfigFile {
        ConfigFile { origin, ..self }
    }

    pub fn root(&self) -> ConfigValue<'_> {
        ConfigValue::new(self, Some(&self.root), String::new(), 1)
    }

    /// Returns all findings by line, with an error for each key that was not read.
    pub fn finish(self) -> Vec<ConfigFinding> {
        self.report_unread_keys(&self.root, "");
        let mut findings = self.findings.into_inner();
        findings.sort_by_key(|finding| finding.line);
        findings.dedup();
        findings
    }

    pub(crate) fn add_finding(&self, level: FindingLevel, line: usize, key: &str, text: String) {
        // All keys are missing in a file that could not be parsed.
        if self.is_parsed {
            let file = self.path.display().to_string();
            let text = settings::redact_credentials(&text);
            self.findings.borrow_mut().push(ConfigFinding { level, file, line, key: key.to_owned(), text });
        }
    }

    fn with_root(path: &Path, root: ConfigNode) -> ConfigFile {
        ConfigFile {
            path: path.into(),
            root,
            is_parsed: true,
            is_checked: false,
            origin: ConfigProvenance::Other,
            findings: RefCell::default(),
        }
    }

    fn report_unread_keys(&self, node: &ConfigNode, key: &str) {
        if node.reading.get() == NodeReading::Skipped {
            return;
        }
        match &node.content {
            NodeContent::Null | NodeContent::Scalar(_) => {}
            NodeContent::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    self.report_unread_keys(item, &format!("{key}[{index}]"));
                }
            }
            NodeContent::Section(entries) => {
                for (name, value) in entries {
                    match value.reading.get() {
                        NodeReading::Unread => {
                            let text = unsupported_text(name, &node.missing_keys.borrow());
                            let key = child_key(key, &settings::redact_key(name));
                            self.add_finding(FindingLevel::Error, value.line, &key, text);
                        }
                        _ => self.report_unread_keys(value, &child_key(key, name)),
                    }
                }
            }
        }
    }
}

fn unsupported_text(name: &str, known: &[String]) -> String {
    let nearest = known.iter().map(|known| (strsim::damerau_levenshtein(name, known), known)).min();
    match nearest {
        // The names of many discoveries differ in a few letters only.
        Some((distance, known)) if distance <= MAX_SUGGESTION_DISTANCE.min(name.len() / 4) && !is_discovery(name) => {
            format!("this key is not supported; did you mean `{known}`?")
        }
        _ => "this key is not supported".to_owned(),
    }
}

fn is_discovery(name: &str) -> bool {
    name.ends_with("_sd_configs")
}
