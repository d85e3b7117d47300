//! Relabeling rules with the syntax and behaviour of Prometheus's `metric_relabel_configs`.
//!
//! Documented at <https://prometheus.io/docs/prometheus/latest/configuration/configuration/#relabel_config>.

mod rule;

pub use rule::{LabelPair, RelabelAction, RelabelSettings};

use model::Labels;
use rule::RelabelRule;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

/// Compiled rules. Cheap to clone.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(try_from = "Vec<RelabelSettings>", into = "Vec<RelabelSettings>")]
pub struct RelabelRules(Arc<CompiledRules>);

#[derive(Debug, Default)]
struct CompiledRules {
    settings: Vec<RelabelSettings>,
    rules: Vec<RelabelRule>,
    fingerprint: u64,
}

/// The effect of the rules on a series.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RelabelOutcome<'a> {
    Unchanged,
    /// The new labels, sorted by name, unique and without empty values.
    Changed(Vec<LabelPair<'a>>),
    /// The series must not be stored.
    Dropped,
}

impl RelabelRules {
    pub fn is_empty(&self) -> bool {
        self.0.rules.is_empty()
    }

    /// Identifies the rules. Cached results of rules with another fingerprint are invalid.
    pub fn fingerprint(&self) -> u64 {
        self.0.fingerprint
    }

    /// The rules as they were written.
    pub fn settings(&self) -> &[RelabelSettings] {
        &self.0.settings
    }

    /// Returns the labels after the rules, without empty values; `None` if they are dropped.
    pub fn relabel(&self, labels: &Labels) -> Option<Labels> {
        match self.apply(&labels.iter().collect::<Vec<_>>()) {
            RelabelOutcome::Unchanged => Some(labels.clone()),
            RelabelOutcome::Changed(pairs) => {
                Labels::from_sorted(pairs.iter().map(|(name, value)| (&**name, &**value)))
            }
            RelabelOutcome::Dropped => None,
        }
    }

    /// Applies the rules to a series. `labels` must be sorted by name and unique.
    pub fn apply<'a>(&self, labels: &[(&'a str, &'a str)]) -> RelabelOutcome<'a> {
        // An empty value means that the label is absent.
        let given = labels.iter().filter(|(_, value)| !value.is_empty());
        let mut now: Vec<LabelPair<'a>> = given.map(|(name, value)| (Cow::from(*name), Cow::from(*value))).collect();
        if !self.0.rules.iter().all(|rule| rule.apply(&mut now)) || now.is_empty() {
            return RelabelOutcome::Dropped;
        }
        let same = |(now, given): (&LabelPair<'a>, &(&str, &str))| now.0 == given.0 && now.1 == given.1;
        match now.len() == labels.len() && now.iter().zip(labels).all(same) {
            true => RelabelOutcome::Unchanged,
            false => RelabelOutcome::Changed(now),
        }
    }
}

impl PartialEq for RelabelRules {
    fn eq(&self, other: &RelabelRules) -> bool {
        self.0.settings == other.0.settings
    }
}

/// An invalid rule. Numbers start at 1.
#[derive(Debug, thiserror::Error)]
#[error("rule {number} of relabel: {why}")]
pub struct RelabelError {
    pub number: usize,
    pub why: String,
}

impl TryFrom<Vec<RelabelSettings>> for RelabelRules {
    type Error = RelabelError;
    fn try_from(written: Vec<RelabelSettings>) -> Result<RelabelRules, RelabelError> {
        let ready = |(number, settings): (usize, &RelabelSettings)| {
            RelabelRule::compile(settings).map_err(|why| RelabelError { number, why })
        };
        let rules = (1..).zip(&written).map(ready).collect::<Result<Vec<RelabelRule>, _>>()?;
        let mut hasher = DefaultHasher::new();
        written.hash(&mut hasher);
        let fingerprint = if written.is_empty() { 0 } else { hasher.finish() };
        Ok(RelabelRules(Arc::new(CompiledRules { settings: written, rules, fingerprint })))
    }
}

impl From<RelabelRules> for Vec<RelabelSettings> {
    fn from(relabel: RelabelRules) -> Vec<RelabelSettings> {
        relabel.0.settings.clone()
    }
}

#[cfg(test)]
mod tests;
