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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notifications::alert::PostedAlert;
    use crate::notifications::dispatch::DispatchState;
    use crate::notifications::shared_fields::ConfigSource;

    const INHIBITION: &str = "inhibit_rules: [{source_matchers: [n=a], target_matchers: [n=b]}]";

    fn config_text(receiver: &str, more: &str) -> String {
        format!(
            "route: {{receiver: {receiver}, group_by: [n], group_wait: 0s}}\n\
             receivers: [{{name: {receiver}, webhook_configs: [{{url: 'http://unused'}}]}}]\n{more}"
        )
    }

    fn of_operator(more: &str) -> NotificationConfig {
        let source = ConfigSource::Operator { folder: "".as_ref() };
        NotificationConfig::parse(&config_text("ops", more), source).expect("valid")
    }

    fn of_tenant(receiver: &str, more: &str) -> NotificationConfig {
        NotificationConfig::of_tenant(&config_text(receiver, more)).expect("valid")
    }

    /// Posts alerts, and returns who is told of which within three seconds.
    fn notify(state: &mut DispatchState, config: &NotificationConfig, alerts: &[&str], start: i64) -> Vec<String> {
        state.post(alerts.iter().copied().map(PostedAlert::with_labels).collect(), config, 9, start);
        let mut told = Vec::new();
        for now in [start + 1000, start + 2000, start + 3000] {
            for planned in state.plan(config, &[], 9, now) {
                let owner = if config.defining(&planned.receiver).is_from_operator { "operator" } else { "tenant" };
                told.push(format!("{owner} {}: {}", planned.receiver, planned.group_labels["n"]));
                state.finish(&planned, &Ok(()), now);
            }
        }
        told.sort();
        told
    }

    fn check(tenant: NotificationConfig, operator: NotificationConfig, want: &[&str]) {
        let config = tenant.with_operator_routes(&operator);
        assert_eq!(notify(&mut DispatchState::default(), &config, &["n=a", "n=b"], 1000), want);
    }

    #[test]
    fn each_configuration_inhibits_only_for_its_own_receivers() {
        check(
            of_tenant("chat", INHIBITION),
            of_operator(""),
            &["operator ops: a", "operator ops: b", "tenant chat: a"],
        );
        check(of_tenant("chat", ""), of_operator(INHIBITION), &["operator ops: a", "tenant chat: a", "tenant chat: b"]);
    }

    #[test]
    fn a_receiver_of_the_same_name_takes_nothing_away() {
        let want = ["operator ops (operator): a", "operator ops (operator): b", "tenant ops: a", "tenant ops: b"];
        check(of_tenant("ops", ""), of_operator(""), &want);
    }

    #[test]
    fn a_first_receiver_repeats_nothing_for_the_operator() {
        let operator = of_operator("");
        let both = of_tenant("chat", "").with_operator_routes(&operator);
        let mut state = DispatchState::default();
        assert_eq!(notify(&mut state, &operator, &["n=a"], 1000), ["operator ops: a"]);
        assert_eq!(notify(&mut state, &both, &[], 10_000), ["tenant chat: a"]);
    }

    #[test]
    fn an_unreadable_configuration_delays_only_its_own_receivers() {
        let operator = of_operator("");
        let both = of_tenant("ops", "").with_operator_routes(&operator);
        let mut state = DispatchState::default();
        assert_eq!(notify(&mut state, &both, &["n=a"], 1000).len(), 2);
        assert_eq!(
            notify(&mut state, &operator.without_tenant_routes(), &["n=b"], 10_000),
            ["operator ops (operator): b"]
        );
        assert_eq!(notify(&mut state, &both, &[], 20_000), ["tenant ops: b"]);
    }
}
