//! JSON documents of one tenant in the object store. Each is replaced as a whole, and the last write wins.

use crate::api::error::WebError;
use axum::body::Bytes;
use control::catalog::object_name::document_folder;
use futures::{StreamExt, TryStreamExt, stream};
use model::clock::since_epoch;
use model::{QueryMemory, TenantId, lock};
use objects::{ListedObject, ObjectStorage};
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};
use tokio::sync::Semaphore;

/// A listing reads all documents.
const MAX_DOCUMENTS: usize = 200;
const MAX_TOTAL_BYTES: u64 = 32 << 20;
pub const MAX_CONCURRENT_READS: usize = 8;
/// A listing reads fewer documents at once if they are large.
const MAX_READING_BYTES: u64 = 2 << 20;
const MAX_ID_BYTES: usize = 64;
const MAX_TITLE_CHARS: usize = 200;

#[derive(Clone)]
pub struct TenantDocuments {
    store: ObjectStorage,
    folder: &'static str,
    pub tenant: TenantId,
}

pub struct ListedDocument<T> {
    pub id: String,
    /// Unix seconds.
    pub updated: u64,
    pub content: T,
}

/// The items of an answer. As trees they could take twenty times the size of their documents.
pub type DocumentDescriptions = Vec<Box<RawValue>>;

/// Lets the writes to each folder of each tenant take turns.
#[derive(Default)]
pub struct WriteLocks(Mutex<HashMap<String, Weak<tokio::sync::Mutex<()>>>>);

impl WriteLocks {
    pub(crate) fn for_folder(&self, folder: String) -> Arc<tokio::sync::Mutex<()>> {
        let mut locks = lock(&self.0);
        locks.retain(|_, lock| lock.strong_count() > 0);
        let entry = locks.entry(folder).or_default();
        let lock = entry.upgrade().unwrap_or_default();
        *entry = Arc::downgrade(&lock);
        lock
    }
}

impl TenantDocuments {
    pub fn new(store: &ObjectStorage, folder: &'static str, tenant: &TenantId) -> TenantDocuments {
        TenantDocuments { store: store.clone(), folder, tenant: tenant.clone() }
    }

    pub async fn read(&self, id: &str) -> Result<Option<Bytes>, WebError> {
        Ok(self.store.get_if_exists(&self.object_name(id)?).await?)
    }

    /// Stores a document if the tenant's quota allows it.
    pub async fn write(&self, id: &str, json: Bytes, locks: &WriteLocks) -> Result<(), WebError> {
        let turn = locks.for_folder(self.folder_name()).lock_owned().await;
        let documents = self.clone();
        let id = id.to_owned();
        // In a task of its own, so that a client cannot skip the second check by disconnecting.
        let task = tokio::spawn(async move {
            let _turn = turn;
            documents.write_within_quota(&id, json).await
        });
        task.await.unwrap_or(Err(WebError::Stopping))
    }

    /// Other queriers may write at the same time, and a bucket has no transactions. So the quota is checked again
    /// afterwards, and the write is undone if it is exceeded. Of two such writes, at least one sees the other.
    pub async fn write_within_quota(&self, id: &str, json: Bytes) -> Result<(), WebError> {
        let name = self.object_name(id)?;
        let bytes = json.len();
        let previous = self.read(id).await?;
        // A script may save the same document every minute, and buckets limit the versions of a key.
        if previous.as_ref() == Some(&json) {
            return Ok(());
        }
        if previous.as_ref().is_some_and(|previous| previous.len() >= bytes) {
            return Ok(self.store.put(&name, json).await?);
        }
        self.check_quota(&name, bytes).await?;
        self.store.put(&name, json).await?;
        let checked = self.check_quota(&name, bytes).await;
        match previous {
            _ if checked.is_ok() => {}
            Some(previous) => self.store.put(&name, previous).await?,
            None => self.store.delete(&name).await?,
        }
        checked
    }

    async fn check_quota(&self, name: &str, bytes: usize) -> Result<(), WebError> {
        let mut others = self.store.list(&self.folder_name()).await?;
        others.retain(|object| object.name != name);
        let total_bytes = others.iter().map(|object| object.bytes).sum::<u64>() + bytes as u64;
        if others.len() >= MAX_DOCUMENTS || total_bytes > MAX_TOTAL_BYTES {
            let limit = format!("{MAX_DOCUMENTS} {} with {} MiB together", self.folder, MAX_TOTAL_BYTES >> 20);
            return Err(WebError::Invalid(format!("tenant {} can have {limit}; delete some first", self.tenant)));
        }
        Ok(())
    }

    pub async fn delete(&self, id: &str) -> Result<(), WebError> {
        Ok(self.store.delete(&self.object_name(id)?).await?)
    }

    /// Returns a summary of each document. Summaries are not charged, so they must be small.
    pub async fn list<T: DeserializeOwned, S>(
        &self,
        memory: &QueryMemory,
        summarize: impl Fn(&str, T) -> S,
    ) -> Result<Vec<ListedDocument<S>>, WebError> {
        let keep = |ListedDocument { id, updated, content }: ListedDocument<T>| {
            Ok(Some(ListedDocument { content: summarize(&id, content), id, updated }))
        };
        self.read_all(memory, keep).await
    }

    /// Describes the documents for an answer, in the order of the descriptions' `title`, and charges them.
    pub async fn describe_by_title<T: DeserializeOwned>(
        &self,
        memory: &QueryMemory,
        describe: impl Fn(ListedDocument<T>) -> Option<Value>,
    ) -> Result<DocumentDescriptions, WebError> {
        let keep = |document| {
            let Some(description) = describe(document) else { return Ok(None) };
            let json = to_raw_value(&description)?;
            // The answer is a second copy.
            memory.charge(2 * json.get().len() as u64)?;
            Ok(Some((description["title"].as_str().map(str::to_lowercase), json)))
        };

        let mut all = self.read_all(memory, keep).await?;
        all.sort_by(|a, b| a.0.cmp(&b.0));
        Ok(all.into_iter().map(|(_, json)| json).collect())
    }

    /// Leaves out objects that are not such documents. The documents that are being read are charged to `memory`.
    async fn read_all<T: DeserializeOwned, S>(
        &self,
        memory: &QueryMemory,
        keep: impl Fn(ListedDocument<T>) -> Result<Option<S>, WebError>,
    ) -> Result<Vec<S>, WebError> {
        let objects = self.store.list(&self.folder_name()).await?;
        let largest_bytes = objects.iter().map(|object| object.bytes).max().unwrap_or(0);
        let reading_bytes = largest_bytes * objects.len().min(MAX_CONCURRENT_READS) as u64;
        memory.charge(reading_bytes.min(MAX_READING_BYTES).max(largest_bytes))?;

        let room = &Semaphore::new(MAX_READING_BYTES as usize);
        let keep = &keep;
        let reads = stream::iter(objects).map(|object| async move {
            let Some(id) = id_of(&object) else { return Ok(None) };
            let _room = room.acquire_many(object.bytes.min(MAX_READING_BYTES) as u32).await;
            let json = self.read(id).await?.unwrap_or_default();
            let Ok(content) = decode(&json) else { return Ok(None) };
            keep(ListedDocument { id: id.to_owned(), updated: since_epoch(object.modified).as_secs(), content })
        });
        Ok(reads.buffered(MAX_CONCURRENT_READS).try_collect::<Vec<_>>().await?.into_iter().flatten().collect())
    }

    /// Returns the Unix seconds of the last write of each document, by its id. Reads no document.
    pub async fn list_update_times(&self) -> Result<HashMap<String, u64>, WebError> {
        let objects = self.store.list(&self.folder_name()).await?;
        let entry = |object: &ListedObject| Some((id_of(object)?.to_owned(), since_epoch(object.modified).as_secs()));
        Ok(objects.iter().filter_map(entry).collect())
    }

    fn folder_name(&self) -> String {
        document_folder(self.folder, &self.tenant)
    }

    fn object_name(&self, id: &str) -> Result<String, WebError> {
        check_id(id)?;
        Ok(format!("{}/{id}.json", self.folder_name()))
    }
}

pub fn check_id(id: &str) -> Result<(), WebError> {
    if !is_valid_id(id) {
        return Err(WebError::Invalid(format!("an id has 1 to {MAX_ID_BYTES} letters, digits, - and _")));
    }
    Ok(())
}

pub fn id_of(object: &ListedObject) -> Option<&str> {
    object.name.rsplit('/').next()?.strip_suffix(".json").filter(|id| is_valid_id(id))
}

fn is_valid_id(id: &str) -> bool {
    (1..=MAX_ID_BYTES).contains(&id.len())
        && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

pub fn decode<T: DeserializeOwned>(json: &[u8]) -> Result<T, WebError> {
    if !json.trim_ascii_start().starts_with(b"{") {
        return Err(WebError::Invalid("the body must be a JSON object".into()));
    }
    Ok(serde_json::from_slice(json)?)
}

pub fn check_title(title: &str) -> Result<(), WebError> {
    match title.chars().count() {
        1..=MAX_TITLE_CHARS => Ok(()),
        _ => Err(WebError::Invalid(format!("a title has 1 to {MAX_TITLE_CHARS} characters"))),
    }
}
