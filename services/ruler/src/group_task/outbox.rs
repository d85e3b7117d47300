//! The alerts of a group that the dispatcher of its tenant has not confirmed.

use crate::alert::RESOLVED_RETENTION_MS;
use crate::dispatcher::TenantDispatchers;
use crate::slot_lease::SlotLease;
use alerting::notifications::PostedAlert;
use model::TenantId;
use std::collections::BTreeMap;
use std::time::Duration;

const RETRY_DELAY: Duration = Duration::from_secs(1);

/// By fingerprint.
#[derive(Default)]
pub struct AlertOutbox {
    first: BTreeMap<u64, PostedAlert>,
    /// The ends of alerts that are firing in `first`. A dispatcher ignores the end of an alert that it never had.
    afterwards: BTreeMap<u64, PostedAlert>,
}

impl AlertOutbox {
    pub fn add(&mut self, alerts: Vec<PostedAlert>, now: i64) {
        for (fingerprint, alert) in alerts.into_iter().map(|alert| (alert.fingerprint(), alert)) {
            self.afterwards.remove(&fingerprint);
            let is_unseen_end =
                !alert.is_firing(now) && self.first.get(&fingerprint).is_some_and(|first| first.is_firing(now));
            if is_unseen_end { &mut self.afterwards } else { &mut self.first }.insert(fingerprint, alert);
        }
        self.first.retain(|_, alert| alert.ends_at > now - RESOLVED_RETENTION_MS);
        self.afterwards.retain(|fingerprint, _| self.first.contains_key(fingerprint));
    }

    /// Retries until all alerts are confirmed or the lease ends. Can be dropped at any point.
    pub async fn deliver(&mut self, dispatchers: &TenantDispatchers, tenant: &TenantId, lease: &SlotLease) {
        while !self.first.is_empty() && lease.check().is_ok() {
            match dispatchers.call_owner(tenant, Some(self.first.values().cloned().collect())).await {
                Ok(_) => self.first = std::mem::take(&mut self.afterwards),
                Err(_) => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
    }
}
