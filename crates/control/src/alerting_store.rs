//! The rule groups, notification configurations, silences and subscriptions that tenants save through the API.
//!
//! Documents are texts that rulers have validated. Rulers may encrypt those with secrets, whose text is then an
//! `envelope`.

mod envelope;

pub use envelope::DocumentEnvelope;

use crate::document_store::{DocumentCommand, DocumentFamily, DocumentStore, DocumentStoreChange, OwnedDocuments};
use crate::state::FeatureVersion;
use model::{Role, RuleLanguage, TenantId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// About the JSON of a document's key.
const KEY_JSON_BYTES: u64 = 64;

pub type AlertingStore = DocumentStore<AlertingFamily>;
pub type AlertingCommand = DocumentCommand<AlertingFamily>;
pub type AlertingChange = DocumentStoreChange<AlertingFamily>;
pub type TenantDocuments = OwnedDocuments<AlertingFamily>;
/// A document's new text, or `None` to delete it.
pub type DocumentChange = (DocumentKey, Option<Arc<str>>);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AlertingFamily;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DocumentKey {
    /// Mimir's API and Loki's have separate namespaces, because their tools delete groups that they do not know.
    RuleGroup {
        api: RuleLanguage,
        namespace: String,
        name: String,
    },
    NotificationConfig,
    Silence {
        id: String,
    },
    /// Who is told when an application breaks.
    Subscriptions,
}

impl DocumentKey {
    /// The documents that rulers encrypt if they have a key.
    pub const WITH_SECRETS: [DocumentKey; 2] = [DocumentKey::NotificationConfig, DocumentKey::Subscriptions];
}

impl DocumentFamily for AlertingFamily {
    const TAG: u8 = 6;
    const NAME: &str = "alerting";
    const MIN_VERSION: FeatureVersion = FeatureVersion::INITIAL;
    const READERS: &[Role] = &[Role::Ruler];

    type Owner = TenantId;
    type Key = DocumentKey;
    type Text = Arc<str>;

    fn document_bytes(_: &DocumentKey, text: &Arc<str>) -> u64 {
        KEY_JSON_BYTES + text.len() as u64
    }

    fn min_version(key: &DocumentKey) -> FeatureVersion {
        if *key == DocumentKey::Subscriptions { FeatureVersion::SUBSCRIPTIONS } else { FeatureVersion::INITIAL }
    }

    /// None of these documents is public.
    fn withdraw_tenant(_: &mut AlertingStore, _: &TenantId) {}

    fn remove_tenant(store: &mut AlertingStore, tenant: &TenantId) {
        *store.generations.entry(tenant.clone()).or_default() += 1;
        store.remove_owner(tenant.clone());
    }

    /// A notification configuration is encrypted now, or has another key.
    fn replaces_secrets(store: &AlertingStore, copied: &AlertingStore) -> bool {
        store.key_ids() != copied.key_ids()
    }
}

impl AlertingStore {
    /// Returns the stored text of each document with secrets.
    pub fn secret_documents(&self) -> impl Iterator<Item = (&TenantId, &Arc<str>)> {
        self.owners.map().iter().flat_map(|(tenant, documents)| {
            DocumentKey::WITH_SECRETS.into_iter().filter_map(move |key| Some((tenant, documents.get(&key)?)))
        })
    }

    /// Returns the keys with which documents with secrets are encrypted, and `None` if any is plain.
    pub fn key_ids(&self) -> BTreeSet<Option<String>> {
        let envelopes = self.secret_documents().map(|(_, text)| DocumentEnvelope::parse(text));
        envelopes.map(|envelope| Some(envelope?.key_id.to_owned())).collect()
    }

    /// Changes when the tenant is deleted. Rulers then drop the alerts that they have in memory.
    pub fn generation(&self, tenant: &TenantId) -> u64 {
        self.generations.get(tenant).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests;
