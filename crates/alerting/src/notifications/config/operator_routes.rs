//! Adds the operator's configuration to a tenant's. An alert goes down both routing trees, and each tree has its own
//! receivers, templates, time intervals and inhibitions.

use super::NotificationConfig;
use crate::notifications::alert::LabelMap;
use crate::notifications::inhibition::InhibitRule;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Tells the operator's receiver from one of the tenant with the same name.
const OPERATOR_SUFFIX: &str = " (operator)";

impl NotificationConfig {
    /// The digest of the result of [`Self::with_operator_routes`].
    pub fn digest_with(&self, operator: &NotificationConfig) -> u64 {
        xxh3_64_with_seed(&operator.digest.to_le_bytes(), self.digest)
    }

    pub fn with_operator_routes(&self, operator: &NotificationConfig) -> NotificationConfig {
        let renamed = operator.avoid_names(&|name| self.has_own_receiver(name));
        NotificationConfig { operator: Some(Arc::new(renamed)), digest: self.digest_with(operator), ..self.clone() }
    }

    /// Returns the operator's configuration for a tenant whose own cannot be read. The log keeps what the tenant's
    /// receivers know, so that they later get what they have missed. Any of them may have the name of one of these.
    pub fn without_tenant_routes(&self) -> NotificationConfig {
        let renamed = self.avoid_names(&|name| self.has_own_receiver(name));
        NotificationConfig { lacks_tenant_routes: true, digest: !self.digest, ..renamed }
    }

    /// Renames receivers, because the log and the API know them only by their names.
    fn avoid_names(&self, is_taken: &dyn Fn(&str) -> bool) -> NotificationConfig {
        if !self.receivers.keys().any(|name| is_taken(name)) {
            return self.clone();
        }
        let rename = |name: &str| {
            let mut unique = name.to_owned();
            while is_taken(&unique) || (unique != name && self.has_own_receiver(&unique)) {
                unique += OPERATOR_SUFFIX;
            }
            unique
        };
        let receivers = self.receivers.iter().map(|(name, integrations)| (rename(name), integrations.clone()));
        NotificationConfig {
            receivers: Arc::new(HashMap::from_iter(receivers)),
            route: Arc::new(self.route.rename_receivers(&rename)),
            ..self.clone()
        }
    }

    /// This configuration, and the operator's if it was added.
    pub(super) fn layers(&self) -> impl Iterator<Item = &NotificationConfig> {
        std::iter::once(self).chain(self.operator.as_deref())
    }

    /// The receivers that alerts with the `fixed` labels can reach. The operator's file also has those of other tenants.
    pub fn receiver_names(&self, fixed: &LabelMap) -> BTreeSet<&str> {
        self.layers().flat_map(|config| config.route.reachable_receivers(fixed)).collect()
    }

    pub(crate) fn all_inhibit_rules(&self) -> impl Iterator<Item = &InhibitRule> {
        let of_operator = self.operator.iter().flat_map(|operator| operator.inhibit_rules.iter());
        self.inhibit_rules.iter().chain(of_operator)
    }

    /// Returns the configuration whose inhibitions apply to a receiver, and the position of its first rule among all.
    pub(crate) fn find_inhibiting(&self, receiver: &str) -> (&NotificationConfig, usize) {
        match &self.operator {
            Some(operator) if operator.has_own_receiver(receiver) => (operator, self.inhibit_rules.len()),
            _ => (self, 0),
        }
    }
}
