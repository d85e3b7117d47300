//! The rule groups, notification configurations and silences that tenants save through the API. A pure state machine
//! that the control group replicates.
//!
//! Documents are texts that rulers have validated. A change names the version on which it was planned, so rulers can
//! check limits without a lock, and it applies whole or not at all.

use control_state::{ControlPart, FeatureVersion};
use model::{RuleLanguage, TenantId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

const BYTES_PER_LOG_ENTRY: u64 = 4096;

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
}

/// A document's new text, or `None` to delete it.
pub type DocumentChange = (DocumentKey, Option<Arc<str>>);

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct TenantDocuments {
    /// The version of the store at their last change.
    pub version: u64,
    /// Sorted by key.
    pub texts: Vec<(DocumentKey, Arc<str>)>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct AlertingStore {
    /// Zero before the first change. It follows the clocks of the senders, so that a control group that was rebuilt
    /// does not repeat the versions of the lost one.
    pub version: u64,
    pub tenants: BTreeMap<TenantId, Arc<TenantDocuments>>,
}

/// `now` is in Unix milliseconds.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AlertingCommand {
    /// Applies if the tenant's documents still have the version `planned_on`.
    Change { tenant: TenantId, planned_on: u64, changes: Vec<DocumentChange>, now: u64 },
    /// Applies if the store has never been changed.
    Restore { copy: AlertingStore, now: u64 },
}

/// What a reader needs to bring its copy up to date.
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

impl TenantDocuments {
    pub fn get(&self, key: &DocumentKey) -> Option<&Arc<str>> {
        self.texts.binary_search_by(|(other, _)| other.cmp(key)).ok().map(|at| &self.texts[at].1)
    }

    /// Of several changes of one document, the last one counts.
    pub fn with_changes(&self, changes: &[DocumentChange], version: u64) -> TenantDocuments {
        let mut texts: BTreeMap<_, _> = self.texts.iter().map(|(key, text)| (key, Some(text))).collect();
        texts.extend(changes.iter().map(|(key, text)| (key, text.as_ref())));
        let texts = texts.into_iter().filter_map(|(key, text)| Some((key.clone(), text?.clone())));
        TenantDocuments { version, texts: texts.collect() }
    }
}

impl AlertingStore {
    /// Applies a committed command. Returns false if it is malformed or its condition does not hold.
    pub fn apply(&mut self, command: &[u8]) -> bool {
        match serde_json::from_slice(command) {
            Ok(AlertingCommand::Change { tenant, planned_on, changes, now }) => {
                let before = self.tenants.get(&tenant).cloned().unwrap_or_default();
                if before.version != planned_on {
                    return false;
                }
                self.version = now.max(self.version + 1);
                self.tenants.insert(tenant, Arc::new(before.with_changes(&changes, self.version)));
                self.tenants.retain(|_, documents| !documents.texts.is_empty());
            }
            Ok(AlertingCommand::Restore { copy, now }) if self.version == 0 => {
                *self = AlertingStore { version: now.max(copy.version + 1), ..copy };
                self.tenants.values_mut().for_each(|documents| Arc::make_mut(documents).version = self.version);
            }
            _ => return false,
        }
        true
    }

    /// Returns the next command that makes this store equal to `copy`, or `None` at the end. A command has about
    /// `max_bytes` of texts, since a log entry cannot hold all. An interrupted restore continues where it was.
    pub fn next_restore_command(&self, copy: &AlertingStore, max_bytes: usize, now: u64) -> Option<AlertingCommand> {
        if self.version == 0 {
            let copy = AlertingStore { version: copy.version, tenants: BTreeMap::new() };
            return Some(AlertingCommand::Restore { copy, now });
        }
        copy.tenants.iter().find_map(|(tenant, wanted)| {
            let restored = self.tenants.get(tenant).cloned().unwrap_or_default();
            if restored.texts.len() == wanted.texts.len() {
                return None;
            }
            let planned_on = restored.version;
            let mut changes = Vec::new();
            let mut bytes = 0;
            for (key, text) in wanted.texts.iter().filter(|(key, _)| restored.get(key).is_none()) {
                if bytes >= max_bytes {
                    break;
                }
                bytes += text.len();
                changes.push((key.clone(), Some(text.clone())));
            }
            (!changes.is_empty()).then(|| AlertingCommand::Change { tenant: tenant.clone(), planned_on, changes, now })
        })
    }

    /// Returns `None` if a copy with the version `known` is current.
    pub fn update_since(&self, known: u64) -> Option<AlertingUpdate> {
        let is_new = |documents: &TenantDocuments| documents.version > known || self.version < known;
        let tenants = self.tenants.iter().map(|(tenant, own)| (tenant.clone(), is_new(own).then(|| own.clone())));
        (self.version != known).then(|| AlertingUpdate { version: self.version, tenants: tenants.collect() })
    }

    pub fn text_bytes(&self) -> u64 {
        self.tenants.values().flat_map(|documents| &documents.texts).map(|(_, text)| text.len() as u64).sum()
    }
}

impl ControlPart for AlertingStore {
    const TAG: u8 = 6;
    const NAME: &str = "alerting";

    fn apply_command(&mut self, command: &[u8], _: FeatureVersion) -> Vec<u8> {
        self.apply(command).to_string().into_bytes()
    }

    fn remove_tenant(&mut self, tenant: &TenantId) {
        if self.tenants.remove(tenant).is_some() {
            self.version += 1;
        }
    }

    fn snapshot_cost(&self) -> u64 {
        self.text_bytes() / BYTES_PER_LOG_ENTRY
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(store: &mut AlertingStore, tenant: &str, planned_on: u64, text: Option<&str>) -> bool {
        let tenant = TenantId::new(tenant).expect("a name");
        let changes = vec![(DocumentKey::NotificationConfig, text.map(Arc::from))];
        store.apply(&AlertingCommand::Change { tenant, planned_on, changes, now: 100 }.encode())
    }

    fn changed_since(store: &AlertingStore, known: u64) -> Option<Vec<bool>> {
        Some(store.update_since(known)?.tenants.values().map(Option::is_some).collect())
    }

    #[test]
    fn changes_apply_only_to_the_version_that_they_were_planned_on() {
        let mut store = AlertingStore::default();
        assert!(change(&mut store, "a", 0, Some("one")) && change(&mut store, "b", 0, Some("one")));
        let before = store.clone();
        assert!(!change(&mut store, "a", 0, Some("two")) && !store.apply(b"{"));
        assert_eq!(store, before);
        assert_eq!(
            [100, 101, 999].map(|known| changed_since(&store, known)),
            [Some(vec![false, true]), None, Some(vec![true, true])]
        );
        assert!(change(&mut store, "a", 100, None));
        assert_eq!(changed_since(&store, 101), Some(vec![false]));
    }

    #[test]
    fn a_large_store_is_restored_in_small_commands() {
        let texts =
            Vec::from_iter((0..5).map(|n| (DocumentKey::Silence { id: n.to_string() }, "x".repeat(1000).into())));
        let documents = Arc::new(TenantDocuments { version: 500, texts });
        let tenants = ["a", "b"].map(|name| (TenantId::new(name).expect("a name"), documents.clone()));
        let lost = AlertingStore { version: 500, tenants: tenants.into() };
        let mut rebuilt = AlertingStore::default();
        while let Some(command) = rebuilt.next_restore_command(&lost, 2000, 100) {
            assert!(command.encode().len() < 2500 && rebuilt.apply(&command.encode()));
        }
        assert!(rebuilt.tenants.values().all(|own| own.texts == documents.texts));
        assert_eq!(changed_since(&rebuilt, lost.version), Some(vec![true, true]));
    }

    #[test]
    fn a_restored_store_replaces_the_copies_of_its_readers() {
        let mut lost = AlertingStore::default();
        let mut rebuilt = AlertingStore::default();
        change(&mut lost, "a", 0, Some("copied"));
        let restore = AlertingCommand::Restore { copy: lost.clone(), now: 200 }.encode();
        change(&mut lost, "a", 100, Some("not copied"));
        assert!(rebuilt.apply(&restore) && !lost.apply(&restore));
        assert_eq!(changed_since(&rebuilt, lost.version), Some(vec![true]));
    }
}
