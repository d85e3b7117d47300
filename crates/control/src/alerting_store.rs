//! The rule groups, notification configurations, silences and subscriptions that tenants save through the API.
//!
//! Documents are texts that rulers have validated. Rulers may encrypt those with secrets, whose text is then an
//! `envelope`.

mod envelope;

pub use envelope::DocumentEnvelope;

use crate::document_store::{DocumentCommand, DocumentFamily, DocumentStore, DocumentStoreChange, OwnedDocuments};
use crate::state::FeatureVersion;
use crate::state::collections::OrdMap;
use model::{Role, RuleLanguage, TenantId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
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

/// How older releases bring the copy of a ruler up to date.
#[derive(Debug, Serialize, Deserialize)]
pub struct AlertingUpdate {
    pub version: u64,
    /// All tenants that have documents; `None` if they are unchanged.
    pub tenants: BTreeMap<TenantId, Option<Arc<TenantDocuments>>>,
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

    /// For an older ruler. Returns `None` if a copy with the version `known` is current.
    pub fn update_since(&self, known: u64) -> Option<AlertingUpdate> {
        let is_of_this_cluster = (self.restored_at..=self.version).contains(&known);
        let if_new = |own: &Arc<TenantDocuments>| (own.version > known || !is_of_this_cluster).then(|| own.clone());
        let tenants = self.owners.map().iter().map(|(tenant, own)| (tenant.clone(), if_new(own)));
        (self.version != known).then(|| AlertingUpdate { version: self.version, tenants: tenants.collect() })
    }

    /// Brings a copy up to date with what an older ingester has sent.
    pub fn apply_update(&mut self, update: AlertingUpdate) {
        let with_documents = |(tenant, changed): (TenantId, Option<Arc<TenantDocuments>>)| {
            let documents = changed.or_else(|| self.documents(&tenant).cloned())?;
            Some((tenant, documents))
        };
        self.owners = OrdMap::from_iter(update.tenants.into_iter().filter_map(with_documents)).into();
        self.version = update.version;
    }
}

#[cfg(test)]
mod tests;
