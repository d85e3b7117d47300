//! Inhibition: a firing alert mutes the alerts that it explains.

use crate::alert::{LabelMap, PostedAlert};
use crate::error::NotificationError;
use crate::matchers::{MatcherSet, label_value};
use serde::Deserialize;
use std::collections::HashMap;

#[derive(Debug, Deserialize)]
#[serde(try_from = "InhibitRuleText")]
pub(crate) struct InhibitRule {
    source: MatcherSet,
    target: MatcherSet,
    equal: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct InhibitRuleText {
    source_matchers: MatcherSet,
    source_match: LabelMap,
    source_match_re: LabelMap,
    target_matchers: MatcherSet,
    target_match: LabelMap,
    target_match_re: LabelMap,
    equal: Vec<String>,
}

impl TryFrom<InhibitRuleText> for InhibitRule {
    type Error = NotificationError;

    fn try_from(text: InhibitRuleText) -> Result<InhibitRule, NotificationError> {
        Ok(InhibitRule {
            source: text.source_matchers.with_maps(text.source_match, text.source_match_re)?,
            target: text.target_matchers.with_maps(text.target_match, text.target_match_re)?,
            equal: text.equal,
        })
    }
}

impl InhibitRule {
    fn equal_values<'l>(&self, labels: &'l LabelMap) -> Vec<&'l str> {
        self.equal.iter().map(|name| label_value(labels, name)).collect()
    }
}

/// One firing source for each rule and each combination of its `equal` labels.
pub struct InhibitionIndex<'a> {
    rules: &'a [InhibitRule],
    sources: HashMap<(usize, Vec<&'a str>), &'a PostedAlert>,
}

impl<'a> InhibitionIndex<'a> {
    pub(crate) fn new(rules: &'a [InhibitRule], firing: impl Iterator<Item = &'a PostedAlert>) -> InhibitionIndex<'a> {
        let mut sources = HashMap::new();
        for alert in firing {
            for (n, rule) in rules.iter().enumerate().filter(|(_, rule)| rule.source.matches(&alert.labels)) {
                let source = sources.entry((n, rule.equal_values(&alert.labels))).or_insert(alert);
                // A source that is no target inhibits more alerts.
                if !rule.target.matches(&alert.labels) {
                    *source = alert;
                }
            }
        }
        InhibitionIndex { rules, sources }
    }

    /// Returns the fingerprint of an alert that inhibits this one. Alerts that match both sides of a rule do not
    /// inhibit each other, or themselves.
    pub fn find_source(&self, labels: &LabelMap) -> Option<u64> {
        self.rules.iter().enumerate().filter(|(_, rule)| rule.target.matches(labels)).find_map(|(n, rule)| {
            let source = self.sources.get(&(n, rule.equal_values(labels)))?;
            (!rule.source.matches(labels) || !rule.target.matches(&source.labels)).then(|| source.fingerprint())
        })
    }
}
