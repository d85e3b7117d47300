//! The state machine.

use crate::alerting_store::documents::{DocumentChange, DocumentKey, DocumentsByTenant, TenantDocuments};
use crate::alerting_store::envelope::DocumentEnvelope;
use crate::state::collections::{OrdMap, list_changes, map_changes, set_in_map};
use crate::state::{ControlPart, FeatureVersion};
use model::{Role, TenantId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct AlertingStore {
    /// Zero before the first change. It follows the clocks of the senders, so that a control group that was rebuilt
    /// does not repeat the versions of the lost one.
    version: u64,
    tenants: DocumentsByTenant,
    /// The version with which a restored cluster began. Copies with a lower one are from the lost cluster.
    #[serde(default)]
    restored_at: u64,
    /// How often each name was removed.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    generations: OrdMap<TenantId, u64>,
}

/// `now` is in Unix milliseconds.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AlertingCommand {
    /// Applies if the tenant's documents still have the version `planned_on`.
    Change { tenant: TenantId, planned_on: u64, changes: Vec<DocumentChange>, now: u64 },
    /// Applies if the store has never been changed. Only older releases propose it: a log entry holds no large store.
    Restore { copy: AlertingStore, now: u64 },
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AlertingChange {
    Document(TenantId, DocumentKey, Option<Arc<str>>),
    /// The version of a tenant's documents. `None` removes all of them.
    Tenant(TenantId, Option<u64>),
    Generation(TenantId, Option<u64>),
    Version {
        version: u64,
        restored_at: u64,
    },
}

/// How older releases bring the copy of a ruler up to date.
#[derive(Debug, Serialize, Deserialize)]
pub struct AlertingUpdate {
    pub version: u64,
    /// All tenants that have documents; `None` if they are unchanged.
    pub tenants: BTreeMap<TenantId, Option<Arc<TenantDocuments>>>,
}

impl AlertingCommand {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}

impl AlertingStore {
    pub fn documents(&self, tenant: &TenantId) -> Option<&Arc<TenantDocuments>> {
        self.tenants.map().get(tenant)
    }

    /// Returns the stored text of each document with secrets.
    pub fn secret_documents(&self) -> impl Iterator<Item = (&TenantId, &Arc<str>)> {
        self.tenants.map().iter().flat_map(|(tenant, documents)| {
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

    /// Returns the tenants whose documents differ, with `None` for those that no longer have any.
    pub fn changed_tenants<'a>(
        &'a self,
        older: &'a AlertingStore,
    ) -> impl Iterator<Item = (TenantId, Option<Arc<TenantDocuments>>)> + 'a {
        map_changes(older.tenants.map(), self.tenants.map())
    }

    /// Applies a committed command. Returns false if it is malformed or its condition does not hold.
    pub fn apply(&mut self, command: &[u8]) -> bool {
        self.apply_with_features(command, FeatureVersion::SUPPORTED)
    }

    fn apply_with_features(&mut self, command: &[u8], features: FeatureVersion) -> bool {
        match serde_json::from_slice(command) {
            Ok(AlertingCommand::Change { tenant, planned_on, changes, now }) => {
                // An older replica cannot parse such a command.
                let has_subscriptions = changes.iter().any(|(key, _)| *key == DocumentKey::Subscriptions);
                if has_subscriptions && features < FeatureVersion::SUBSCRIPTIONS {
                    return false;
                }

                let before = self.documents(&tenant).cloned().unwrap_or_default();
                if before.version != planned_on {
                    return false;
                }
                self.version = now.max(self.version + 1);
                let after = before.with_changes(&changes, self.version);
                self.tenants.set_documents(tenant, (!after.texts.is_empty()).then(|| Arc::new(after)));
            }
            Ok(AlertingCommand::Restore { copy, now }) if self.version == 0 => {
                self.version = now.max(copy.version + 1);
                self.tenants = copy.tenants.clone();
                for tenant in copy.tenants.map().keys() {
                    self.tenants.set_version(tenant.clone(), self.version);
                }
            }
            _ => return false,
        }
        true
    }

    /// For an older ruler. Returns `None` if a copy with the version `known` is current.
    pub fn update_since(&self, known: u64) -> Option<AlertingUpdate> {
        let is_of_this_cluster = (self.restored_at..=self.version).contains(&known);
        let if_new = |own: &Arc<TenantDocuments>| (own.version > known || !is_of_this_cluster).then(|| own.clone());
        let tenants = self.tenants.map().iter().map(|(tenant, own)| (tenant.clone(), if_new(own)));
        (self.version != known).then(|| AlertingUpdate { version: self.version, tenants: tenants.collect() })
    }

    /// Brings a copy up to date with what an older ingester has sent.
    pub fn apply_update(&mut self, update: AlertingUpdate) {
        let with_documents = |(tenant, changed): (TenantId, Option<Arc<TenantDocuments>>)| {
            let documents = changed.or_else(|| self.documents(&tenant).cloned())?;
            Some((tenant, documents))
        };
        self.tenants = OrdMap::from_iter(update.tenants.into_iter().filter_map(with_documents)).into();
        self.version = update.version;
    }
}

impl ControlPart for AlertingStore {
    const TAG: u8 = 6;
    const NAME: &str = "alerting";
    const READERS: &[Role] = &[Role::Ruler];

    type Change = AlertingChange;

    fn may_commit(role: Role, _: &[u8]) -> bool {
        role == Role::Ruler
    }

    fn apply_command(&mut self, command: &[u8], features: FeatureVersion) -> Vec<u8> {
        self.apply_with_features(command, features).to_string().into_bytes()
    }

    fn version(&self) -> u64 {
        self.version
    }

    fn changes_since<'a>(&'a self, older: &'a AlertingStore) -> impl Iterator<Item = AlertingChange> + Send + 'a {
        let tenants = self.changed_tenants(older).flat_map(|(tenant, documents)| {
            let before = older.documents(&tenant).cloned().unwrap_or_default();
            tenant_changes(tenant, &before, documents.as_deref())
        });
        let generations = map_changes(&older.generations, &self.generations);
        let has_new_version = (self.version, self.restored_at) != (older.version, older.restored_at);
        let version = AlertingChange::Version { version: self.version, restored_at: self.restored_at };
        tenants
            .chain(generations.map(|(tenant, generation)| AlertingChange::Generation(tenant, generation)))
            .chain(has_new_version.then_some(version))
    }

    fn apply_change(&mut self, change: AlertingChange) {
        match change {
            AlertingChange::Document(tenant, key, text) => self.tenants.set_text(tenant, key, text),
            AlertingChange::Tenant(tenant, Some(version)) => self.tenants.set_version(tenant, version),
            AlertingChange::Tenant(tenant, None) => drop(self.tenants.set_documents(tenant, None)),
            AlertingChange::Generation(tenant, number) => drop(set_in_map(&mut self.generations, tenant, number)),
            AlertingChange::Version { version, restored_at } => {
                self.version = version;
                self.restored_at = restored_at;
            }
        }
    }

    fn remove_tenant(&mut self, tenant: &TenantId) {
        *self.generations.entry(tenant.clone()).or_default() += 1;
        if self.tenants.set_documents(tenant.clone(), None) {
            self.version += 1;
        }
    }

    fn size_bytes(&self) -> u64 {
        self.tenants.size_bytes()
    }

    /// A notification configuration is encrypted now, or has another key.
    fn replaces_secrets(&self, copied: &AlertingStore) -> bool {
        self.key_ids() != copied.key_ids()
    }

    fn restored(self, now_millis: u64) -> AlertingStore {
        let version = if self.version == 0 { 0 } else { now_millis.max(self.version + 1) };
        AlertingStore { version, restored_at: version, ..self }
    }
}

fn tenant_changes(tenant: TenantId, before: &TenantDocuments, after: Option<&TenantDocuments>) -> Vec<AlertingChange> {
    let mut changes = Vec::new();
    if let Some(after) = after {
        for (key, document) in list_changes(&before.texts, &after.texts, |(key, _)| key) {
            changes.push(AlertingChange::Document(tenant.clone(), key.clone(), document.map(|(_, text)| text.clone())));
        }
    }
    changes.push(AlertingChange::Tenant(tenant, after.map(|after| after.version)));
    changes
}

#[cfg(test)]
mod tests;
