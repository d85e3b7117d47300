//! Settings that replace or hash text in logs and spans before they are stored.

use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// The key itself is no setting, so nothing that shows limits can reveal it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RedactionSettings {
    /// `limits.redact.key_file`: a file with a secret of at least 16 bytes, the same on all distributors. All rules need
    /// it. It is read again every minute.
    pub key_file: Option<PathBuf>,
    /// `limits.redact.rules`: what is replaced in lines and their metadata, in order. A tenant's list replaces the
    /// global one.
    pub rules: Vec<RedactionRule>,
    /// `limits.redact.spans`: apply the rules to the names, attributes, events and status messages of spans too.
    pub spans: bool,
    /// `limits.redact.imports`: apply the rules to the lines of `ouro import` too. That command then needs the key.
    pub imports: bool,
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
    /// Change only the structured metadata or span attribute of this name.
    pub source: Option<String>,
}
