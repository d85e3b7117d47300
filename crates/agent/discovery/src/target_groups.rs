//! Lists of addresses with shared labels: the format of `static_configs`, target files and HTTP discovery.

use crate::meta_labels::ADDRESS_LABEL;
use crate::objects::null_as_default;
use crate::target_set::TargetPurpose;
use agent_core::config::{ConfigFile, ConfigValue};
use model::Labels;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The most memory that the targets of one file or response may take. Each target has a copy of its group's labels.
const MAX_TARGET_BYTES: usize = 64 << 20;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TargetGroup {
    addresses: Vec<String>,
    labels: Labels,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct JsonGroup {
    #[serde(deserialize_with = "null_as_default")]
    targets: Vec<String>,
    #[serde(deserialize_with = "null_as_default")]
    labels: BTreeMap<String, String>,
}

impl TargetGroup {
    pub fn read(section: &ConfigValue<'_>) -> TargetGroup {
        TargetGroup { addresses: section.get("targets").texts(), labels: section.get("labels").labels() }
    }

    pub(crate) fn targets(&self, purpose: TargetPurpose) -> Vec<Labels> {
        if self.addresses.is_empty() && purpose == TargetPurpose::Logs {
            return vec![self.labels.with(ADDRESS_LABEL, "localhost")];
        }
        self.addresses.iter().map(|address| self.labels.with(ADDRESS_LABEL, address)).collect()
    }

    /// Whether all addresses mean the agent's own machine.
    pub fn is_loopback(&self) -> bool {
        self.addresses.iter().all(|address| {
            let host = match address.strip_prefix('[') {
                Some(rest) => rest.split(']').next(),
                None => address.split(':').next(),
            };
            let is_own = |ip: IpAddr| ip.is_loopback() || ip.is_unspecified();
            host.is_some_and(|host| host == "localhost" || host.parse().is_ok_and(is_own))
        })
    }

    /// Whether each address is that of a Kubernetes service, as in `NAME.NAMESPACE.svc:8080`.
    pub fn has_only_services(&self) -> bool {
        self.addresses.iter().all(|address| address.split(['.', ':']).nth(2) == Some("svc"))
    }
}

#[derive(Debug, thiserror::Error)]
pub enum TargetListError {
    #[error("the text is not UTF-8")]
    Utf8,
    #[error("{0}")]
    Syntax(String),
    #[error("the labels of all targets take more than {} MiB", MAX_TARGET_BYTES >> 20)]
    TooLarge,
}

pub fn parse_target_groups(bytes: &[u8], is_json: bool) -> Result<Vec<TargetGroup>, TargetListError> {
    let text = str::from_utf8(bytes).map_err(|_| TargetListError::Utf8)?.trim_start_matches('\u{feff}');
    let groups = if is_json { parse_json(text) } else { parse_yaml(text) }.map_err(TargetListError::Syntax)?;
    let target_bytes: usize = groups.iter().map(|group| group.addresses.len() * group.labels.packed().len()).sum();
    if target_bytes > MAX_TARGET_BYTES {
        return Err(TargetListError::TooLarge);
    }
    Ok(groups)
}

/// The targets of all groups, each with a label that says where it was found.
pub fn targets_with_origin(groups: Vec<TargetGroup>, purpose: TargetPurpose, name: &str, origin: &str) -> Vec<Labels> {
    let expand = |group: TargetGroup| TargetGroup { labels: group.labels.with(name, origin), ..group }.targets(purpose);
    groups.into_iter().flat_map(expand).collect()
}

fn parse_json(text: &str) -> Result<Vec<TargetGroup>, String> {
    // A Go program writes an empty list as `null`.
    let groups: Option<Vec<JsonGroup>> = serde_json::from_slice(text.as_bytes()).map_err(|error| error.to_string())?;
    let convert = |group: JsonGroup| TargetGroup { addresses: group.targets, labels: Labels::from_pairs(group.labels) };
    Ok(groups.into_iter().flatten().map(convert).collect())
}

fn parse_yaml(text: &str) -> Result<Vec<TargetGroup>, String> {
    let file = ConfigFile::parse("", text);
    let groups = file.root().items().iter().map(TargetGroup::read).collect();
    match file.finish().into_iter().find(|finding| finding.is_error()) {
        Some(error) if error.key.is_empty() => Err(format!("line {}: {}", error.line, error.text)),
        Some(error) => Err(format!("line {}: {}: {}", error.line, error.key, error.text)),
        None => Ok(groups),
    }
}
