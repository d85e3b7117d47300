//! Tells whether an alert is inhibited, without going through the other alerts.

use crate::notifications::alert::LabelMap;
use crate::notifications::config::NotificationConfig;
use crate::notifications::inhibition::InhibitRule;
use std::collections::{BTreeSet, HashMap};
use std::hash::BuildHasher;

/// An alert can be a source of thousands of rules.
const MAX_INDEXED_SOURCES: usize = 200_000;

/// The hash of a rule and of the values of its `equal` labels, and whether the source is a target of the rule too.
type SourceKey = (u64, bool);

/// Counts the firing alerts that are sources of each rule.
#[derive(Default)]
pub struct InhibitionIndex {
    /// The alerts that have begun since the last update.
    pending: BTreeSet<u64>,
    keys_by_alert: HashMap<u64, Vec<SourceKey>>,
    counts: HashMap<SourceKey, usize>,
    total_count: usize,
    has_overflowed: bool,
}

impl InhibitionIndex {
    pub fn add(&mut self, fingerprint: u64) {
        self.pending.insert(fingerprint);
    }

    pub fn remove(&mut self, fingerprint: u64) {
        self.pending.remove(&fingerprint);
        for key in self.keys_by_alert.remove(&fingerprint).unwrap_or_default() {
            self.total_count -= 1;
            match self.counts.get_mut(&key) {
                Some(count) if *count > 1 => *count -= 1,
                _ => drop(self.counts.remove(&key)),
            }
        }
    }

    /// Applies the rules to the alerts that were added.
    pub fn update<'a>(&mut self, config: &NotificationConfig, labels_of: impl Fn(u64) -> Option<&'a LabelMap>) {
        for fingerprint in std::mem::take(&mut self.pending) {
            let Some(labels) = labels_of(fingerprint).filter(|_| !self.has_overflowed) else { continue };
            let matching = config.all_inhibit_rules().enumerate().filter(|(_, rule)| rule.source.matches(labels));
            let key = |(position, rule)| (self.hash(position, rule, labels), rule.target.matches(labels));
            let keys: Vec<SourceKey> = matching.map(key).collect();
            self.total_count += keys.len();
            if self.total_count > MAX_INDEXED_SOURCES {
                *self = InhibitionIndex { has_overflowed: true, ..InhibitionIndex::default() };
            } else if !keys.is_empty() {
                keys.iter().for_each(|key| *self.counts.entry(*key).or_default() += 1);
                self.keys_by_alert.insert(fingerprint, keys);
            }
        }
    }

    /// `None` if there were too many sources to index. Alerts that match both sides of a rule do not inhibit each other.
    /// `first` is the position of the first of the rules among all.
    pub fn inhibits(&self, rules: &[InhibitRule], first: usize, labels: &LabelMap) -> Option<bool> {
        if self.counts.is_empty() {
            return (!self.has_overflowed).then_some(false);
        }
        let mut matching = (first..).zip(rules).filter(|(_, rule)| rule.target.matches(labels));
        Some(matching.any(|(position, rule)| {
            let hash = self.hash(position, rule, labels);
            self.counts.contains_key(&(hash, false))
                || (self.counts.contains_key(&(hash, true)) && !rule.source.matches(labels))
        }))
    }

    fn hash(&self, position: usize, rule: &InhibitRule, labels: &LabelMap) -> u64 {
        self.counts.hasher().hash_one((position, rule.equal_labels(labels)))
    }
}
