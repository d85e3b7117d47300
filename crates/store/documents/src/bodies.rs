//! The bodies that lie in the bucket, as `documents/OWNER/KIND/ID.RANDOM`.

use crate::document::SavedDocument;
use crate::error::DocumentError;
use crate::kind::DocumentKind;
use bytes::Bytes;
use control::document_records::{DocumentOwner, DocumentRecord, RecordBody, RecordChange, RecordKey};
use model::clock::unix_millis;
use objects::ObjectStorage;
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// The kind of the records of objects that no document has any more. Their ids are the objects' names.
pub const REPLACED_KIND: &str = "replaced-bodies";
const CACHE_BYTES: u64 = 8 << 20;
/// With so few, the cache has one shard, which the largest body fits into.
const ESTIMATED_CACHED_BODIES: usize = 32;

/// Cheap to clone.
#[derive(Clone)]
pub struct DocumentBodies {
    pub bucket: ObjectStorage,
    cache: Arc<Cache<String, Bytes, BodyWeighter>>,
}

#[derive(Clone)]
struct BodyWeighter;

impl Weighter<String, Bytes> for BodyWeighter {
    fn weight(&self, name: &String, body: &Bytes) -> u64 {
        (2 * name.len() + body.len()) as u64
    }
}

impl DocumentBodies {
    pub fn new(bucket: ObjectStorage) -> DocumentBodies {
        let cache = Cache::with_weighter(ESTIMATED_CACHED_BODIES, CACHE_BYTES, BodyWeighter);
        DocumentBodies { bucket, cache: Arc::new(cache) }
    }

    /// Concurrent reads of a body share one request.
    pub async fn read(&self, record: &DocumentRecord) -> Result<SavedDocument, DocumentError> {
        let body = match &record.body {
            RecordBody::Text(text) => Bytes::from(text.clone()),
            RecordBody::Object { name, hash, .. } => {
                self.cache.get_or_insert_async(name, self.fetch(name, *hash)).await?
            }
        };
        Ok(SavedDocument { saved_ms: record.saved_ms, body, parts: record.parts.clone() })
    }

    async fn fetch(&self, name: &str, hash: u64) -> Result<Bytes, DocumentError> {
        match self.bucket.get_if_exists(name).await? {
            // A copy, because a small body may hold on to a large buffer of its connection.
            Some(body) if xxh3_64(&body) == hash => Ok(Bytes::copy_from_slice(&body)),
            Some(_) => Err(DocumentError::Damaged(format!("the object {name} has changed"))),
            None => Err(DocumentError::Damaged(format!("the object {name} is missing"))),
        }
    }
}

/// Returns the change that has the object of a replaced record deleted later. `None` if the record has no object.
pub fn record_of_replaced(before: Option<&Arc<DocumentRecord>>) -> Option<RecordChange> {
    let body = &before?.body;
    let RecordBody::Object { name, .. } = body else { return None };
    Some((RecordKey::new(REPLACED_KIND, name), Some(Arc::new(DocumentRecord::new(unix_millis(), body.clone())))))
}

pub fn owner_folder(owner: &DocumentOwner) -> String {
    format!("documents/{}", owner.folder())
}

pub fn kind_folder(owner: &DocumentOwner, kind: DocumentKind) -> String {
    format!("{}/{}", owner_folder(owner), kind.name())
}
