//! The structure of rule files: Prometheus's format, the additions of `mimirtool`, and the `PrometheusRule` object of
//! the Prometheus Operator.

use super::yaml::{PathStep, TextMap};
use model::{RuleLanguage, TenantId};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Kinds of Kubernetes objects that can contain rules.
const OBJECT_KINDS: [&str; 3] = ["PrometheusRule", "PrometheusRuleList", "List"];

/// A document of a file, a `PrometheusRule`, or the `spec` of one.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DocumentText {
    groups: Option<Vec<Option<GroupText>>>,
    spec: Option<Box<DocumentText>>,
    items: Option<Vec<DocumentText>>,
    kind: Option<String>,
    #[serde(rename = "apiVersion")]
    _version: IgnoredAny,
    #[serde(rename = "metadata")]
    _metadata: IgnoredAny,
    #[serde(rename = "status")]
    _status: IgnoredAny,
    /// A field of other kinds, accepted so that the error can name the kind.
    #[serde(rename = "data")]
    _data: IgnoredAny,
    /// Used by `mimirtool` to identify the file.
    pub namespace: Option<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GroupText {
    pub name: Option<String>,
    pub interval: Option<String>,
    /// Queriers count each line once, however late it arrives.
    pub exact: Option<bool>,
    /// With `false`, an edit of an exact rule leaves the finished intervals alone.
    pub recount: Option<bool>,
    pub r#type: Option<RuleLanguage>,
    pub query_offset: Option<String>,
    /// Mimir's older name of `query_offset`.
    pub evaluation_delay: Option<String>,
    pub limit: Option<i64>,
    pub labels: Option<TextMap>,
    /// Lists may have empty items, which are skipped.
    pub rules: Option<Vec<Option<RuleText>>>,
    /// Mimir: tenants whose series the rules read.
    pub source_tenants: Option<Vec<TenantId>>,
    /// Mimir: evaluations fall on multiples of the interval.
    pub align_evaluation_time_on_interval: Option<bool>,
    /// Thanos, part of `PrometheusRule`: ignored, since rules never use partial responses.
    #[serde(rename = "partial_response_strategy", skip_serializing)]
    _partial: IgnoredAny,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RuleText {
    pub record: Option<String>,
    pub alert: Option<String>,
    pub r#type: Option<RuleLanguage>,
    pub expr: Option<String>,
    #[serde(rename = "for")]
    pub hold: Option<String>,
    pub keep_firing_for: Option<String>,
    pub labels: Option<TextMap>,
    pub annotations: Option<TextMap>,
}

/// Groups by namespace, as the configuration API lists them.
pub type NamespaceTexts = BTreeMap<String, Vec<GroupText>>;

/// A group and the path to it.
pub type PlacedGroup = (Vec<PathStep>, GroupText);

impl DocumentText {
    /// Collects the groups of the document and of the objects in it.
    pub(crate) fn groups(self) -> Result<Vec<PlacedGroup>, String> {
        let mut placed = Vec::new();
        self.collect(&[], &mut placed)?;
        Ok(placed)
    }

    fn collect(self, path: &[PathStep], placed: &mut Vec<PlacedGroup>) -> Result<(), String> {
        if let Some(kind) = self.kind.filter(|kind| !OBJECT_KINDS.contains(&kind.as_str())) {
            return Err(format!(
                "a Kubernetes object of kind {kind} has no rules; use a PrometheusRule or a plain rule file"
            ));
        }
        let step = |name: &str| [path, &[PathStep::Key(name.to_owned())]].concat();
        for (n, group) in self.groups.into_iter().flatten().enumerate() {
            let path = [step("groups"), vec![PathStep::Index(n)]].concat();
            placed.extend(group.map(|group| (path, group)));
        }
        if let Some(spec) = self.spec {
            spec.collect(&step("spec"), placed)?;
        }
        for (n, item) in self.items.into_iter().flatten().enumerate() {
            item.collect(&[step("items"), vec![PathStep::Index(n)]].concat(), placed)?;
        }
        Ok(())
    }
}

impl GroupText {
    pub fn is_exact(&self) -> bool {
        self.exact == Some(true)
    }

    /// Equal groups have equal texts.
    pub fn to_yaml(&self) -> String {
        settings::yaml::to_string(self)
    }
}
