//! Inhibition: a firing alert mutes the alerts that it explains.

use crate::notifications::alert::{LabelMap, PostedAlert};
use crate::notifications::error::NotificationError;
use crate::notifications::matchers::{MatcherSet, MatcherTexts};
use model::RegexBudget;
use serde::Deserialize;
use std::collections::{BTreeSet, HashMap};

#[derive(Debug)]
pub(crate) struct InhibitRule {
    pub source: MatcherSet,
    pub target: MatcherSet,
    equal: BTreeSet<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct InhibitRuleText {
    /// Ignored: Alertmanager has it only in traces and events.
    #[serde(rename = "name")]
    _name: String,
    source_matchers: MatcherTexts,
    source_match: LabelMap,
    source_match_re: LabelMap,
    target_matchers: MatcherTexts,
    target_match: LabelMap,
    target_match_re: LabelMap,
    equal: BTreeSet<String>,
}

impl InhibitRuleText {
    pub fn build(self, budget: &mut RegexBudget) -> Result<InhibitRule, NotificationError> {
        Ok(InhibitRule {
            source: self.source_matchers.with_maps(self.source_match, self.source_match_re).compile(budget)?,
            target: self.target_matchers.with_maps(self.target_match, self.target_match_re).compile(budget)?,
            equal: self.equal,
        })
    }
}

impl InhibitRule {
    /// Gives each of `alerts` that this rule inhibits, and that has no source yet, its source. Alerts that match both
    /// sides of a rule do not inhibit each other, or themselves.
    pub fn add_sources<'a>(&self, alerts: &[&'a PostedAlert], sources: &mut [Option<&'a PostedAlert>], now: i64) {
        // One source for each combination of the `equal` labels, and whether it is a target too.
        let mut candidates = HashMap::new();
        for alert in alerts.iter().filter(|alert| alert.is_firing(now) && self.source.matches(&alert.labels)) {
            let is_target = self.target.matches(&alert.labels);
            let candidate = candidates.entry(self.equal_labels(&alert.labels)).or_insert((*alert, is_target));
            // A source that is no target inhibits more alerts.
            if !is_target {
                *candidate = (*alert, false);
            }
        }
        if candidates.is_empty() {
            return;
        }
        for (PostedAlert { labels, .. }, source) in alerts.iter().zip(sources) {
            if source.is_none()
                && self.target.matches(labels)
                && let Some((candidate, is_target)) = candidates.get(&self.equal_labels(labels))
                && !(*is_target && self.source.matches(labels))
            {
                *source = Some(candidate);
            }
        }
    }

    /// Goes through the shorter of the two lists. Alerts have no labels with empty values.
    pub fn equal_labels<'l>(&self, labels: &'l LabelMap) -> Vec<(&'l String, &'l String)> {
        if self.equal.len() < labels.len() {
            self.equal.iter().filter_map(|name| labels.get_key_value(name)).collect()
        } else {
            labels.iter().filter(|(name, _)| self.equal.contains(*name)).collect()
        }
    }
}
