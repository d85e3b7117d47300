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
    /// An alert is in an entry for each of its integrations.
    checked: HashMap<u64, bool>,
    /// All inhibited alerts. Only needed if the index cannot answer.
    inhibited: Option<HashSet<u64>>,
}

impl<'a> MutedAlerts<'a> {
    pub fn new(config: &'a NotificationConfig, silences: &'a [Silence], now: i64) -> MutedAlerts<'a> {
        MutedAlerts { config, silences, now, checked: HashMap::new(), inhibited: None }
    }

    pub fn contains(&mut self, alerts: &AlertStore, fingerprint: u64, labels: &LabelMap) -> bool {
        if let Some(is_muted) = self.checked.get(&fingerprint) {
            return *is_muted;
        }
        let is_muted = self.is_inhibited(alerts, fingerprint, labels)
            || self.silences.iter().any(|silence| silence.mutes(labels, self.now));
        self.checked.insert(fingerprint, is_muted);
        is_muted
    }

    fn is_inhibited(&mut self, alerts: &AlertStore, fingerprint: u64, labels: &LabelMap) -> bool {
        alerts.inhibition.inhibits(&self.config.inhibit_rules, labels).unwrap_or_else(|| {
            self.inhibited.get_or_insert_with(|| find_inhibited(alerts, self.config, self.now)).contains(&fingerprint)
        })
    }
}

fn find_inhibited(alerts: &AlertStore, config: &NotificationConfig, now: i64) -> HashSet<u64> {
    let posted: Vec<_> = alerts.iter().map(|(_, alert)| &alert.posted).collect();
    let sources = alerts.iter().zip(config.find_inhibitors(&posted, now));
    sources.filter(|(_, source)| source.is_some()).map(|((fingerprint, _), _)| fingerprint).collect()
}
