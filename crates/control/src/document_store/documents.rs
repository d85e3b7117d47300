//! The documents of one tenant, and those of all tenants.

use crate::state::collections::{OrdMap, set_in_list, set_in_map};
use model::{RuleLanguage, TenantId};
use serde::{Deserialize, Serialize, Serializer};
use std::collections::BTreeMap;
use std::sync::Arc;

/// About the JSON of a document's key.
const KEY_JSON_BYTES: u64 = 64;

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

/// A document's new text, or `None` to delete it.
pub type DocumentChange = (DocumentKey, Option<Arc<str>>);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TenantDocuments {
    /// The version of the store at their last change.
    pub version: u64,
    /// Sorted by key.
    pub texts: Vec<(DocumentKey, Arc<str>)>,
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

    fn size_bytes(&self) -> u64 {
        self.texts.iter().map(|(_, text)| document_bytes(text)).sum()
    }
}

fn document_bytes(text: &str) -> u64 {
    KEY_JSON_BYTES + text.len() as u64
}

type TenantMap = OrdMap<TenantId, Arc<TenantDocuments>>;

/// Keeps the total size, so that a change need not visit other tenants. Its JSON is that of the map.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(from = "TenantMap")]
pub(crate) struct DocumentsByTenant {
    map: TenantMap,
    size_bytes: u64,
}

impl DocumentsByTenant {
    pub fn map(&self) -> &TenantMap {
        &self.map
    }

    pub fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// Returns whether the tenant had documents.
    pub fn set_documents(&mut self, tenant: TenantId, documents: Option<Arc<TenantDocuments>>) -> bool {
        self.size_bytes += documents.as_ref().map_or(0, |documents| documents.size_bytes());
        let before = set_in_map(&mut self.map, tenant, documents);
        self.size_bytes -= before.as_ref().map_or(0, |documents| documents.size_bytes());
        before.is_some()
    }

    pub fn set_text(&mut self, tenant: TenantId, key: DocumentKey, text: Option<Arc<str>>) {
        self.size_bytes += text.as_deref().map_or(0, document_bytes);
        let texts = &mut Arc::make_mut(self.map.entry(tenant).or_default()).texts;
        let before = set_in_list(texts, |(key, _)| key, &key, text.map(|text| (key.clone(), text)));
        self.size_bytes -= before.map_or(0, |(_, text)| document_bytes(&text));
    }

    pub fn set_version(&mut self, tenant: TenantId, version: u64) {
        Arc::make_mut(self.map.entry(tenant).or_default()).version = version;
    }
}

impl From<TenantMap> for DocumentsByTenant {
    fn from(map: TenantMap) -> DocumentsByTenant {
        DocumentsByTenant { size_bytes: map.values().map(|documents| documents.size_bytes()).sum(), map }
    }
}

impl Serialize for DocumentsByTenant {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.map.serialize(serializer)
    }
}
