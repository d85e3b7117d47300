//! The subscriptions of a tenant. They are one document, which is encrypted like its notification configuration.

use super::confirmation::PendingConfirmation;
use super::destination::{DestinationKind, SubscriptionDestination};
use crate::error::RulerError;
use access::accounts::AccessHolder;
use alerting::notifications::NotificationConfig;
use control::credentials::SecretHash;
use model::TenantId;
use model::percent::encode_query;
use ring_crypto::rand::{SecureRandom, SystemRandom};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use xxhash_rust::xxh3::xxh3_64;

const MAX_SUBSCRIPTIONS: usize = 50;
const MAX_SUBSCRIPTIONS_PER_OWNER: usize = 5;
const MAX_APPLICATIONS: usize = 100;
/// For all names in one subscription.
const MAX_APPLICATION_BYTES: usize = 4096;
const STOP_KEY_BYTES: usize = 16;

/// One destination of one person. It stays while its switches are off, so that they need no new confirmation.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Subscription {
    pub id: String,
    pub owner: AccessHolder,
    pub owner_name: String,
    pub destination: SubscriptionDestination,
    /// What its owner calls it, since a URL is never shown. Can be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// Subscriptions with the same destination share it, so that they get each message once. Readers see this name.
    pub receiver: String,
    /// Where the owner reaches Ouro. Links begin with it if the settings have no such URL.
    pub base_url: String,
    pub is_for_tenant: bool,
    pub applications: BTreeSet<String>,
    /// Nothing else is sent to the destination while this is set.
    pub pending: Option<PendingConfirmation>,
    /// Set while it has ended and its destination needs no further notice of that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_end_announced: bool,
    /// The secret of the link that stops the mails to its address. Upkeep adds it where a stored one lacks it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop_key: Option<String>,
}

pub struct SavedSubscriptions {
    pub tenant: TenantId,
    /// The oldest first.
    pub list: Vec<Subscription>,
    pub digest: u64,
    /// The configuration to which they were last added.
    pub last_config: Mutex<Option<Arc<NotificationConfig>>>,
}

#[derive(Deserialize)]
struct SubscriptionDocument {
    subscriptions: Vec<Subscription>,
}

impl Subscription {
    pub fn lacks_stop_key(&self) -> bool {
        self.destination.kind == DestinationKind::Mail && self.stop_key.is_none()
    }

    pub fn add_stop_key(&mut self) {
        let mut bytes = [0; STOP_KEY_BYTES];
        if self.lacks_stop_key() && SystemRandom::new().fill(&mut bytes).is_ok() {
            self.stop_key = Some(hex::encode(bytes));
        }
    }

    /// Compares hashes, so that the time it takes tells nothing of the key.
    pub fn has_stop_key(&self, key: &str) -> bool {
        self.stop_key.as_deref().map(SecretHash::of) == Some(SecretHash::of(key))
    }

    /// Returns the path and query of the link that stops its mails.
    pub fn stop_path(&self, tenant: &TenantId) -> Option<String> {
        let key = self.stop_key.as_ref()?;
        Some(format!("/api/v1/alerts/unsubscribe?tenant={}&key={key}", encode_query(tenant.as_str())))
    }

    /// Turns the switch of an application, or else that of the tenant.
    pub fn switch(&mut self, application: Option<&str>, is_on: bool) -> Result<(), RulerError> {
        let Some(name) = application else {
            self.is_for_tenant = is_on;
            return Ok(());
        };
        if !is_on {
            self.applications.remove(name);
            return Ok(());
        }
        if name.is_empty() {
            return Err(RulerError::invalid("application is empty; leave it out to subscribe to the whole tenant"));
        }

        self.applications.insert(name.to_owned());
        let name_bytes: usize = self.applications.iter().map(String::len).sum();
        if self.applications.len() > MAX_APPLICATIONS || name_bytes > MAX_APPLICATION_BYTES {
            return Err(RulerError::Invalid(format!(
                "a subscription can name {MAX_APPLICATIONS} applications with {MAX_APPLICATION_BYTES} bytes in all; \
                 subscribe to the whole tenant"
            )));
        }
        Ok(())
    }
}

impl SavedSubscriptions {
    /// Returns no reason, since that could quote a secret.
    pub fn parse(tenant: &TenantId, text: &str) -> Option<SavedSubscriptions> {
        let document: SubscriptionDocument = serde_json::from_slice(text.as_bytes()).ok()?;
        Some(SavedSubscriptions {
            tenant: tenant.clone(),
            list: document.subscriptions,
            digest: xxh3_64(text.as_bytes()),
            last_config: Mutex::default(),
        })
    }
}

pub fn encode_subscriptions(list: &[Subscription]) -> Arc<str> {
    serde_json::json!({ "subscriptions": list }).to_string().into()
}

/// Fails if the owner cannot add a subscription to the list.
pub fn check_room(list: &[Subscription], owner: &AccessHolder) -> Result<(), RulerError> {
    if list.len() >= MAX_SUBSCRIPTIONS {
        return Err(RulerError::Invalid(format!(
            "the tenant has {MAX_SUBSCRIPTIONS} subscriptions, which is the limit; ask a manager to remove one"
        )));
    }
    let own_count = list.iter().filter(|other| other.owner.is_same(owner)).count();
    if own_count >= MAX_SUBSCRIPTIONS_PER_OWNER && *owner != AccessHolder::Anyone {
        return Err(RulerError::Invalid(format!(
            "you have {MAX_SUBSCRIPTIONS_PER_OWNER} destinations in this tenant, which is the limit; remove one first"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_document_stays_readable_and_bounded() {
        let text = r#"{"subscriptions": [{"id": "1", "owner": "local_owner", "owner_name": "Ada", "base_url": "",
            "receiver": "subscription-1",
            "destination": {"kind": "mail", "target": "a@example.org"}, "is_for_tenant": true, "applications": []}]}"#;
        let stored = SavedSubscriptions::parse(&TenantId::anonymous(), text).expect("readable").list.remove(0);
        assert!(stored.lacks_stop_key() && !stored.has_stop_key(""));
        let list = vec![stored; MAX_SUBSCRIPTIONS];
        for (owner, limit) in
            [(AccessHolder::LocalOwner, MAX_SUBSCRIPTIONS_PER_OWNER), (AccessHolder::Anyone, MAX_SUBSCRIPTIONS)]
        {
            assert!(check_room(&list[..limit - 1], &owner).is_ok() && check_room(&list[..limit], &owner).is_err());
        }
    }
}
