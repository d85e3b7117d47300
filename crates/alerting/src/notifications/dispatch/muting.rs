//! Finds the alerts that are silenced or inhibited, among those that a plan looks at.

use super::alert_store::AlertStore;
use crate::notifications::alert::LabelMap;
use crate::notifications::config::NotificationConfig;
use crate::notifications::silence::Silence;
use std::collections::{HashMap, HashSet};

/// Valid for one plan.
pub struct MutedAlerts<'a> {
    config: &'a NotificationConfig,
    silences: &'a [Silence],
    now: i64,
    /// An alert is in an entry for each of its integrations. The flag says whether the operator's inhibitions apply.
    checked: HashMap<(u64, bool), bool>,
    /// All inhibited alerts, by that flag. Only needed if the index cannot answer.
    inhibited: HashMap<bool, HashSet<u64>>,
}

impl<'a> MutedAlerts<'a> {
    pub fn new(config: &'a NotificationConfig, silences: &'a [Silence], now: i64) -> MutedAlerts<'a> {
        MutedAlerts { config, silences, now, checked: HashMap::new(), inhibited: HashMap::new() }
    }

    pub fn contains(&mut self, alerts: &AlertStore, fingerprint: u64, labels: &LabelMap, receiver: &str) -> bool {
        let (config, first_rule) = self.config.find_inhibiting(receiver);
        if let Some(is_muted) = self.checked.get(&(fingerprint, config.is_from_operator)) {
            return *is_muted;
        }

        let is_inhibited = alerts.inhibition.inhibits(&config.inhibit_rules, first_rule, labels).unwrap_or_else(|| {
            let inhibited = self.inhibited.entry(config.is_from_operator);
            inhibited.or_insert_with(|| find_inhibited(alerts, config, self.now)).contains(&fingerprint)
        });
        let is_muted = is_inhibited || self.silences.iter().any(|silence| silence.mutes(labels, self.now));
        self.checked.insert((fingerprint, config.is_from_operator), is_muted);
        is_muted
    }
}

fn find_inhibited(alerts: &AlertStore, config: &NotificationConfig, now: i64) -> HashSet<u64> {
    let posted: Vec<_> = alerts.iter().map(|(_, alert)| &alert.posted).collect();
    let sources = alerts.iter().zip(config.find_inhibitors(&posted, now));
    sources.filter(|(_, source)| source.is_some()).map(|((fingerprint, _), _)| fingerprint).collect()
}
