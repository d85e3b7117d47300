//! The state machine. Its JSON calls each owner a tenant, because releases have stored it so.

use crate::document_store::documents::{DocumentsByOwner, OwnedDocuments};
use crate::document_store::family::DocumentFamily;
use crate::state::collections::{OrdMap, list_changes, map_changes, set_in_map};
use crate::state::{ControlPart, FeatureVersion};
use model::{Role, TenantId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct DocumentStore<F: DocumentFamily> {
    /// Zero before the first change. A restore raises it to the clock, so that a control group that was rebuilt does
    /// not repeat the versions of the lost one.
    pub(crate) version: u64,
    #[serde(rename = "tenants")]
    pub(crate) owners: DocumentsByOwner<F>,
    /// The version with which a restored cluster began. Copies with a lower one are from the lost cluster.
    #[serde(default)]
    pub(crate) restored_at: u64,
    /// How often each name was removed, for readers that keep more of a tenant in memory than its documents.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) generations: OrdMap<TenantId, u64>,
}

/// `now` is the least new version.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", bound = "")]
pub enum DocumentCommand<F: DocumentFamily> {
    /// Applies if the owner's documents still have the version `planned_on`. A text of `None` deletes its document.
    Change { tenant: F::Owner, planned_on: u64, changes: Vec<(F::Key, Option<F::Text>)>, now: u64 },
    /// See [`DocumentFamily::withdraw_tenant`].
    Withdraw { tenant: TenantId },
    /// Applies if the store has never been changed. Only older releases propose it: a log entry holds no large store.
    Restore { copy: DocumentStore<F>, now: u64 },
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", bound = "")]
pub enum DocumentStoreChange<F: DocumentFamily> {
    Document(F::Owner, F::Key, Option<F::Text>),
    /// The version of an owner's documents. `None` removes all of them.
    Tenant(F::Owner, Option<u64>),
    Generation(TenantId, Option<u64>),
    Version {
        version: u64,
        restored_at: u64,
    },
}

impl<F: DocumentFamily> DocumentCommand<F> {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}

impl<F: DocumentFamily> DocumentStore<F> {
    pub fn documents(&self, owner: &F::Owner) -> Option<&Arc<OwnedDocuments<F>>> {
        self.owners.map().get(owner)
    }

    /// Those that have documents.
    pub fn owners(&self) -> impl Iterator<Item = &F::Owner> {
        self.owners.map().keys()
    }

    /// Returns the owners whose documents differ, with `None` for those that no longer have any.
    pub fn changed_owners<'a>(
        &'a self,
        older: &'a Self,
    ) -> impl Iterator<Item = (F::Owner, Option<Arc<OwnedDocuments<F>>>)> + 'a {
        map_changes(older.owners.map(), self.owners.map())
    }

    /// Applies a committed command. Returns false if it is malformed or its condition does not hold.
    pub fn apply(&mut self, command: &[u8]) -> bool {
        self.apply_with_features(command, FeatureVersion::SUPPORTED)
    }

    fn apply_with_features(&mut self, command: &[u8], features: FeatureVersion) -> bool {
        match serde_json::from_slice::<DocumentCommand<F>>(command) {
            Ok(DocumentCommand::Change { tenant: owner, planned_on, changes, now }) => {
                let is_too_new = changes.iter().any(|(key, _)| features < F::min_version(key));
                if is_too_new || self.documents(&owner).map_or(0, |before| before.version) != planned_on {
                    return false;
                }
                self.change_documents(owner, &changes, now);
            }
            Ok(DocumentCommand::Withdraw { tenant }) => F::withdraw_tenant(self, &tenant),
            Ok(DocumentCommand::Restore { copy, now }) if self.version == 0 => {
                self.version = now.max(copy.version + 1);
                self.owners = copy.owners.clone();
                for owner in copy.owners() {
                    self.owners.set_version(owner.clone(), self.version);
                }
            }
            _ => return false,
        }
        true
    }

    pub(crate) fn change_documents(
        &mut self,
        owner: F::Owner,
        changes: &[(F::Key, Option<F::Text>)],
        min_version: u64,
    ) {
        self.version = min_version.max(self.version + 1);
        let after = self.documents(&owner).cloned().unwrap_or_default().with_changes(changes, self.version);
        self.owners.set_documents(owner, (!after.texts.is_empty()).then(|| Arc::new(after)));
    }

    pub(crate) fn remove_owner(&mut self, owner: F::Owner) {
        if self.owners.set_documents(owner, None) {
            self.version += 1;
        }
    }
}

impl<F: DocumentFamily> ControlPart for DocumentStore<F> {
    const TAG: u8 = F::TAG;
    const NAME: &'static str = F::NAME;
    const MIN_VERSION: FeatureVersion = F::MIN_VERSION;
    const READERS: &'static [Role] = F::READERS;

    type Change = DocumentStoreChange<F>;

    fn may_commit(role: Role, command: &[u8]) -> bool {
        if role == Role::Compactor {
            return matches!(serde_json::from_slice(command), Ok(DocumentCommand::<F>::Withdraw { .. }));
        }
        F::READERS.contains(&role)
    }

    fn apply_command(&mut self, command: &[u8], features: FeatureVersion) -> Vec<u8> {
        self.apply_with_features(command, features).to_string().into_bytes()
    }

    fn version(&self) -> u64 {
        self.version
    }

    fn changes_since<'a>(&'a self, older: &'a Self) -> impl Iterator<Item = Self::Change> + Send + 'a {
        let owners = self.changed_owners(older).flat_map(|(owner, documents)| {
            let before = older.documents(&owner).cloned().unwrap_or_default();
            owner_changes::<F>(owner, &before, documents.as_deref())
        });
        let generations = map_changes(&older.generations, &self.generations);
        let has_new_version = (self.version, self.restored_at) != (older.version, older.restored_at);
        let version = DocumentStoreChange::Version { version: self.version, restored_at: self.restored_at };
        owners
            .chain(generations.map(|(tenant, generation)| DocumentStoreChange::Generation(tenant, generation)))
            .chain(has_new_version.then_some(version))
    }

    fn apply_change(&mut self, change: Self::Change) {
        match change {
            DocumentStoreChange::Document(owner, key, text) => self.owners.set_text(owner, key, text),
            DocumentStoreChange::Tenant(owner, Some(version)) => self.owners.set_version(owner, version),
            DocumentStoreChange::Tenant(owner, None) => drop(self.owners.set_documents(owner, None)),
            DocumentStoreChange::Generation(tenant, number) => drop(set_in_map(&mut self.generations, tenant, number)),
            DocumentStoreChange::Version { version, restored_at } => {
                self.version = version;
                self.restored_at = restored_at;
            }
        }
    }

    fn remove_tenant(&mut self, tenant: &TenantId) {
        F::remove_tenant(self, tenant);
    }

    fn size_bytes(&self) -> u64 {
        self.owners.size_bytes()
    }

    fn replaces_secrets(&self, copied: &Self) -> bool {
        F::replaces_secrets(self, copied)
    }

    fn restored(self, now_millis: u64) -> Self {
        let version = if self.version == 0 { 0 } else { now_millis.max(self.version + 1) };
        DocumentStore { version, restored_at: version, ..self }
    }
}

fn owner_changes<F: DocumentFamily>(
    owner: F::Owner,
    before: &OwnedDocuments<F>,
    after: Option<&OwnedDocuments<F>>,
) -> Vec<DocumentStoreChange<F>> {
    let mut changes = Vec::new();
    if let Some(after) = after {
        for (key, document) in list_changes(&before.texts, &after.texts, |(key, _)| key) {
            let text = document.map(|(_, text)| text.clone());
            changes.push(DocumentStoreChange::Document(owner.clone(), key.clone(), text));
        }
    }
    changes.push(DocumentStoreChange::Tenant(owner, after.map(|after| after.version)));
    changes
}
