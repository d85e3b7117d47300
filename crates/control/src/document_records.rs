//! The documents of queriers, such as dashboards and status pages. The crate `documents` declares their kinds.
//!
//! A kind is only a name here, so a new one needs no feature version.

use crate::catalog::object_name::tenant_folder;
use crate::document_store::{DocumentFamily, DocumentStore};
use crate::state::FeatureVersion;
use model::{Role, TenantId, percent};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_128;

/// The kind of the records that say which delete requests were applied to their owner's documents.
pub const ERASURE_KIND: &str = "erasures";
/// About the JSON of a record without its texts.
const RECORD_JSON_BYTES: usize = 100;

pub type DocumentRecords = DocumentStore<RecordFamily>;
/// A new record, or `None` to delete one.
pub type RecordChange = (RecordKey, Option<Arc<DocumentRecord>>);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecordFamily;

/// A tenant or the installation, by the name of its folder in the bucket. The migration knows no more than that name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DocumentOwner(Arc<str>);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RecordKey {
    pub kind: Arc<str>,
    pub id: Arc<str>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentRecord {
    /// Unix milliseconds.
    pub saved_ms: i64,
    pub body: RecordBody,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parts: Option<DocumentParts>,
    /// Whether a tenant's document, or its part of this one, ends as soon as the tenant's deletion is requested.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ends_early: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RecordBody {
    Text(String),
    /// The object is never changed. `hash` is the XXH3 of its bytes.
    Object {
        name: String,
        bytes: u64,
        hash: u64,
    },
}

/// What a document of the installation says of tenants. A tenant's part is deleted with the tenant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentParts {
    /// Differs for each time that the parts were written.
    pub version: String,
    /// Unix milliseconds.
    pub written_ms: i64,
    pub texts: BTreeMap<TenantId, String>,
}

impl DocumentOwner {
    pub fn installation() -> DocumentOwner {
        DocumentOwner::from_folder("installation")
    }

    /// The hash separates names that differ only in case, or near their end.
    pub fn tenant(tenant: &TenantId) -> DocumentOwner {
        DocumentOwner(format!("{}-{:032x}", tenant_folder(tenant), xxh3_128(tenant.as_str().as_bytes())).into())
    }

    pub fn from_folder(name: &str) -> DocumentOwner {
        DocumentOwner(name.into())
    }

    pub fn folder(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for DocumentOwner {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.rsplit_once('-') {
            Some((name, _)) => write!(out, "tenant {}", percent::decode(&name.replace('=', "%"))),
            None => out.write_str("the installation"),
        }
    }
}

impl RecordKey {
    pub fn new(kind: &str, id: &str) -> RecordKey {
        RecordKey { kind: kind.into(), id: id.into() }
    }
}

impl DocumentRecord {
    pub fn new(saved_ms: i64, body: RecordBody) -> DocumentRecord {
        DocumentRecord { saved_ms, body, parts: None, ends_early: false }
    }
}

impl RecordBody {
    pub fn bytes(&self) -> u64 {
        match self {
            RecordBody::Text(text) => text.len() as u64,
            RecordBody::Object { bytes, .. } => *bytes,
        }
    }
}

impl DocumentFamily for RecordFamily {
    const TAG: u8 = 13;
    const NAME: &str = "documents";
    const MIN_VERSION: FeatureVersion = FeatureVersion::DOCUMENTS;
    const READERS: &[Role] = &[Role::Querier];

    type Owner = DocumentOwner;
    type Key = RecordKey;
    type Text = Arc<DocumentRecord>;

    fn document_bytes(key: &RecordKey, record: &Arc<DocumentRecord>) -> u64 {
        let (RecordBody::Text(text) | RecordBody::Object { name: text, .. }) = &record.body;
        let part_bytes: usize = record.parts.iter().flat_map(|parts| parts.texts.values()).map(String::len).sum();
        // The record of a replaced object has its name as the id. A full control group must not see growth in that.
        let id_bytes = if *key.id == **text { 0 } else { key.id.len() };
        (RECORD_JSON_BYTES + id_bytes + text.len() + part_bytes) as u64
    }

    fn min_version(_: &RecordKey) -> FeatureVersion {
        FeatureVersion::DOCUMENTS
    }

    fn withdraw_tenant(store: &mut DocumentRecords, tenant: &TenantId) {
        store.end_records(tenant, |record| record.ends_early);
    }

    fn remove_tenant(store: &mut DocumentRecords, tenant: &TenantId) {
        store.end_records(tenant, |_| true);
    }

    fn replaces_secrets(store: &DocumentRecords, copied: &DocumentRecords) -> bool {
        let has_lost_owner = store.changed_owners(copied).any(|(_, documents)| documents.is_none());
        has_lost_owner || store.erasure_mark() != copied.erasure_mark()
    }
}

impl DocumentRecords {
    pub fn find_record(&self, owner: &DocumentOwner, kind: &str, id: &str) -> Option<&Arc<DocumentRecord>> {
        self.documents(owner)?.get(&RecordKey::new(kind, id))
    }

    /// Sorted by kind and id.
    pub fn all_records(&self, owner: &DocumentOwner) -> &[(RecordKey, Arc<DocumentRecord>)] {
        self.documents(owner).map_or(&[], |documents| documents.texts.as_slice())
    }

    /// Sorted by id.
    pub fn records_of_kind(&self, owner: &DocumentOwner, kind: &str) -> &[(RecordKey, Arc<DocumentRecord>)] {
        let all = self.all_records(owner);
        &all[all.partition_point(|(key, _)| &*key.kind < kind)..all.partition_point(|(key, _)| &*key.kind <= kind)]
    }

    /// Changes when a delete request was applied, after which no earlier copy of the records may stay. Zero before.
    pub fn erasure_mark(&self) -> i64 {
        let erasures = self.owners().flat_map(|owner| self.records_of_kind(owner, ERASURE_KIND));
        erasures.fold(0, |sum, (_, record)| sum.wrapping_add(record.saved_ms))
    }

    /// Deletes records of a tenant, and its parts of the installation's records.
    fn end_records(&mut self, tenant: &TenantId, is_ended: fn(&DocumentRecord) -> bool) {
        let owner = DocumentOwner::tenant(tenant);
        let ended = self.all_records(&owner).iter().filter(|(_, record)| is_ended(record));
        let deletions: Vec<RecordChange> = ended.map(|(key, _)| (key.clone(), None)).collect();

        let mut without_parts = Vec::new();
        for (key, record) in self.all_records(&DocumentOwner::installation()) {
            if let Some(mut parts) = record.parts.clone()
                && is_ended(record)
                && parts.texts.remove(tenant).is_some()
            {
                let changed = DocumentRecord { parts: Some(parts), ..DocumentRecord::clone(record) };
                without_parts.push((key.clone(), Some(Arc::new(changed))));
            }
        }

        for (owner, changes) in [(owner, deletions), (DocumentOwner::installation(), without_parts)] {
            if !changes.is_empty() {
                self.change_documents(owner, &changes, 0);
            }
        }
    }
}
