//! Decides which subscriptions are in effect, and adds them to the configuration of their tenant.

use super::destination::{DestinationKind, MessageForm};
use super::document::{SavedSubscriptions, Subscription};
use crate::settings::RulerSettings;
use access::gate::AccessGate;
use alerting::notifications::{NotificationConfig, OutageSubscriber, SubscribedApplications};
use model::clock::unix_seconds;
use model::{TenantId, lock};
use std::collections::BTreeMap;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub struct SubscriberRouter {
    pub gate: Arc<AccessGate>,
    pub settings: RulerSettings,
}

impl SubscriberRouter {
    /// Until then, every owner seems to have lost their access.
    pub fn knows_credentials(&self) -> bool {
        self.gate.is_open() || self.gate.store.is_loaded()
    }

    pub fn has_ended(&self, tenant: &TenantId, subscription: &Subscription) -> bool {
        let now = unix_seconds();
        let has_access = self.gate.is_open() || subscription.owner.is_editor(&self.gate.store.table(), tenant, now);
        !has_access || subscription.pending.as_ref().is_some_and(|pending| pending.has_expired(now))
    }

    pub fn is_in_effect(&self, tenant: &TenantId, subscription: &Subscription) -> bool {
        subscription.pending.is_none() && !self.has_ended(tenant, subscription)
    }

    /// The operator's file also has the receivers of other tenants, which are not offered.
    pub fn offered_receivers<'c>(&self, tenant: &TenantId, config: &'c NotificationConfig) -> Vec<&'c str> {
        let names = config.receiver_names(&self.settings.tenant_labels(tenant));
        names.into_iter().filter(|name| !config.integration_kinds(name).is_empty()).collect()
    }

    /// Cheap unless `base` or the subscriptions in effect have changed.
    pub fn extend_config(&self, base: &Arc<NotificationConfig>, saved: &SavedSubscriptions) -> Arc<NotificationConfig> {
        let in_effect = Vec::from_iter(saved.list.iter().filter(|one| self.is_in_effect(&saved.tenant, one)));
        let mut digest = xxh3_64_with_seed(&saved.digest.to_le_bytes(), base.digest);
        for subscription in &in_effect {
            digest = xxh3_64_with_seed(subscription.id.as_bytes(), digest);
        }

        let mut last_config = lock(&saved.last_config);
        if let Some(config) = last_config.as_ref().filter(|config| config.digest == digest) {
            return config.clone();
        }
        let subscribers = self.build_subscribers(base, saved, &in_effect);
        last_config.insert(Arc::new(base.with_subscribers(subscribers, digest))).clone()
    }

    fn build_subscribers(
        &self,
        base: &Arc<NotificationConfig>,
        saved: &SavedSubscriptions,
        in_effect: &[&Subscription],
    ) -> Vec<OutageSubscriber> {
        let mut by_receiver = BTreeMap::new();
        for subscription in in_effect {
            let entry = by_receiver.entry(subscription.receiver.clone());
            let (_, all) = entry.or_insert((subscription, SubscribedApplications::default()));
            all.add(subscription.is_for_tenant, &subscription.applications);
        }

        // The list of subscriptions tells people about a receiver or a mail server that is gone.
        let offered = self.offered_receivers(&saved.tenant, base);
        let mut subscribers = Vec::new();
        for (name, (oldest, applications)) in by_receiver {
            let Subscription { destination, base_url, .. } = oldest;
            let stop_path = oldest.stop_path(&saved.tenant);
            let form = MessageForm::Outage { stop_path: stop_path.as_deref() };
            if destination.kind == DestinationKind::Receiver {
                if offered.contains(&name.as_str()) {
                    subscribers.push(OutageSubscriber::new(&name, applications, base.clone(), base_url));
                }
            } else if let Ok(config) = destination.build_config(&name, &self.settings.notifications.mail, form) {
                subscribers.push(OutageSubscriber::new(&name, applications, Arc::new(config), base_url));
            }
        }
        subscribers
    }
}
