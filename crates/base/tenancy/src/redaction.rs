//! Settings that replace or hash text in rows before they are stored.

use model::Signal;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// The key itself is no setting, so nothing that shows limits can reveal it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RedactionSettings {
    /// `limits.redact.key_file`: a file with a secret of at least 16 bytes, the same on all distributors. All rules need
    /// it. It is read again every minute.
    pub key_file: Option<PathBuf>,
    /// `limits.redact.rules`: what is replaced, in order. The rules of a template and of a tenant follow the global ones.
    pub rules: Vec<RedactionRule>,
    /// `limits.redact.spans`: apply the rules to the names, attributes, events and status messages of spans.
    pub spans: bool,
    /// `limits.redact.metrics`: apply the rules to the labels of series and exemplars, and to help texts.
    pub metrics: bool,
    /// `limits.redact.imports`: apply the rules to the rows of `ouro import`. That command then needs the key.
    pub imports: bool,
}

impl Default for RedactionSettings {
    fn default() -> RedactionSettings {
        RedactionSettings { key_file: None, rules: Vec::new(), spans: true, metrics: true, imports: true }
    }
}

impl RedactionSettings {
    /// Whether any rule applies to the signal.
    pub fn covers(&self, signal: Signal) -> bool {
        let is_exempt = (signal == Signal::Traces && !self.spans) || (signal == Signal::Metrics && !self.metrics);
        !self.rules.is_empty() && !is_exempt
    }
}

/// The keys of the agent's stage `replace`, and `hash`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RedactionRule {
    /// A regular expression. The groups of each match are replaced.
    pub expression: String,
    /// The text or template that takes the place of a group.
    pub replace: String,
    /// Replace a group by 16 hex digits of its HMAC-SHA256 instead.
    pub hash: bool,
    /// Change only the label, structured metadata or attribute of this name.
    pub source: Option<String>,
}
