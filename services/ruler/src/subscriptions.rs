//! Who wants to be told when an application breaks.
//!
//! - `document` has the subscriptions of a tenant as they are stored, each with its `destination`.
//! - `routing` adds those in effect to the tenant's notification configuration.
//! - `confirmation` has the codes by which people prove that they read a mailbox, and the limits on sending them.
//! - `upkeep` deletes subscriptions that have ended, and `end_notice` tells their destinations.

pub mod confirmation;
pub mod destination;
pub mod document;
pub mod end_notice;
pub mod routing;
pub mod upkeep;

use crate::error::RulerError;
use crate::ruler::Ruler;
use crate::sources::encryption::encode_config;
use crate::sources::saved::SavedAlerting;
use crate::sources::tenant_copy::PreparedDocuments;
use control::alerting_store::DocumentKey;
use document::{Subscription, encode_subscriptions};
use model::TenantId;

pub use alerting::notifications::SubscribedApplications;

type SubscriptionEdit<'a> = dyn FnMut(&mut Vec<Subscription>) -> Result<(), RulerError> + Send + 'a;

impl Ruler {
    /// Returns `None` while this ruler cannot read the tenant's subscriptions, or the credentials of their owners.
    pub fn subscribed_applications(&self, tenant: &TenantId) -> Option<SubscribedApplications> {
        let services = &self.inner.services.dispatchers.services;
        let saved = services.find_loaded(tenant)?;
        let mut applications = SubscribedApplications::default();
        for subscription in saved.readable_subscriptions().ok()? {
            if services.subscribers.is_in_effect(tenant, subscription) {
                applications.add(subscription.is_for_tenant, &subscription.applications);
            }
        }
        Some(applications)
    }

    /// Commits an edit of the tenant's current subscriptions. It is repeated if another change comes first.
    pub(crate) async fn change_subscriptions(
        &self,
        tenant: &TenantId,
        edit: &mut SubscriptionEdit<'_>,
    ) -> Result<(), RulerError> {
        let encryption = &self.inner.encryption;

        let mut plan = |saved: &SavedAlerting| {
            let before = saved.readable_subscriptions()?;
            let mut after = before.to_vec();
            edit(&mut after)?;
            if after == before {
                return Ok(Vec::new());
            }
            if after.is_empty() {
                return Ok(vec![(DocumentKey::Subscriptions, None)]);
            }

            let stored = saved.documents.get(&DocumentKey::Subscriptions).map(|stored| &**stored);
            let text = encode_config(encryption.keyring(), tenant, stored, &encode_subscriptions(&after))?;
            Ok(vec![(DocumentKey::Subscriptions, Some(text))])
        };
        self.inner.documents.change(tenant, PreparedDocuments::new(), &mut plan).await
    }
}
