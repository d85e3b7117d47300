//! Opens the configured store, and reads, writes, lists and deletes objects.
//!
//! Requests return boxed futures, because an `async fn` is compiled again in each crate that awaits it.

use crate::client::{KeySyntax, object_path, open_client};
use crate::connector::{describe_with_root_cause, find_cause, is_transient};
use crate::counters::{ReadCosts, StorageOperation};
use crate::environment::merge_options;
use crate::error::ObjectStorageError;
use crate::object::ObjectHandle;
use crate::refusal::StoreRefusal;
use crate::request_policy::RequestPolicy;
use crate::settings::ObjectStorageSettings;
use crate::upload::PART_BYTES;
use crate::upload_body::UploadBody;
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use object_store::multipart::MultipartStore;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt, local::LocalFileSystem};
use settings::redact_text;
use std::{fmt, path::PathBuf, sync::Arc, time::Duration, time::SystemTime};
use telemetry::Exposition;
use tokio::time::{error::Elapsed, timeout};
use url::Url;

/// The name that probes ask for. No such object exists.
const PROBE_NAME: &str = "probe";
const PROBE_ATTEMPTS: usize = 3;
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
const PROBE_RETRY_DELAY: Duration = Duration::from_millis(250);
const MAX_CONCURRENT_DELETES: usize = 16;
/// Writes and deletes in a row share the check that comes before them. A request can arrive as long as
/// `objects.timeout` after its check in any case, and a takeover waits much longer than this.
const MAX_OWNER_CHECK_AGE: Duration = Duration::from_secs(1);

/// Returns an error unless this installation has owned the store within the given time before the call.
type OwnerCheck = dyn Fn(Duration) -> BoxFuture<'static, Result<(), ObjectStorageError>> + Send + Sync;

/// A bucket with a prefix, or a local folder. Cheap to clone.
#[derive(Clone)]
pub struct ObjectStorage {
    pub(crate) client: Arc<dyn ObjectStore>,
    /// The same client, if the store supports multipart uploads.
    multipart: Option<Arc<dyn MultipartStore>>,
    /// Set if objects are local files, which are read without async I/O.
    pub(crate) folder: Option<PathBuf>,
    /// The folder or the URL, without secrets.
    location: Arc<str>,
    timeout: Duration,
    owner_check: Option<Arc<OwnerCheck>>,
    pub(crate) requests: Arc<RequestPolicy>,
}

/// An object in a listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedObject {
    pub name: String,
    pub bytes: u64,
    pub modified: SystemTime,
}

impl From<ObjectMeta> for ListedObject {
    fn from(meta: ObjectMeta) -> ListedObject {
        ListedObject { name: meta.location.to_string(), bytes: meta.size, modified: meta.last_modified.into() }
    }
}

impl ObjectStorage {
    /// Opens the store. Uses and creates `default_folder` if the settings have no URL.
    pub fn open(
        settings: &ObjectStorageSettings,
        default_folder: &std::path::Path,
    ) -> Result<ObjectStorage, ObjectStorageError> {
        if settings.url.is_empty() {
            return ObjectStorage::local(default_folder, settings.timeout);
        }
        let url = Url::parse(&settings.url).map_err(|e| settings.url_error(e))?;
        if url.scheme() == "file" {
            let folder = url.to_file_path().map_err(|()| settings.url_error("not an absolute path"))?;
            if !folder.exists() {
                tracing::warn!(folder = %folder.display(), "the folder of objects.url does not exist; creating it");
            }
            return ObjectStorage::local(&folder, settings.timeout);
        }
        ObjectStorage::remote(&url, settings, KeySyntax::Strict)
    }

    pub(crate) fn remote(
        url: &Url,
        settings: &ObjectStorageSettings,
        keys: KeySyntax,
    ) -> Result<ObjectStorage, ObjectStorageError> {
        // Variables that are not UTF-8 cannot be store options.
        let variables = std::env::vars_os().filter_map(|(k, v)| Some((k.into_string().ok()?, v.into_string().ok()?)));
        let options = merge_options(url.scheme(), variables, &settings.options);
        let (inner, parts) =
            open_client(url, &options, keys).map_err(|e| settings.url_error(describe_with_root_cause(&*e)))?;
        let location = redact_text(&settings.url).into();
        Ok(ObjectStorage {
            multipart: Some(parts),
            location,
            ..ObjectStorage::from_client(inner, None, settings.timeout)
        })
    }

    fn local(folder: &std::path::Path, timeout: Duration) -> Result<ObjectStorage, ObjectStorageError> {
        let bad = |why: String| ObjectStorageError::Url { url: folder.display().to_string(), why };
        std::fs::create_dir_all(folder).map_err(|e| bad(e.to_string()))?;
        let folder = folder.canonicalize().map_err(|e| bad(e.to_string()))?;
        // A segment must be on disk before the log with its rows is truncated.
        let inner = LocalFileSystem::new_with_prefix(&folder).map_err(|e| bad(e.to_string()))?.with_fsync(true);
        Ok(ObjectStorage::from_client(Arc::new(inner), Some(folder), timeout))
    }

    /// Creates a store from a client, for tests. `folder` is set if its objects are files there.
    #[doc(hidden)]
    pub fn from_client(client: Arc<dyn ObjectStore>, folder: Option<PathBuf>, timeout: Duration) -> ObjectStorage {
        let location = folder.as_ref().map_or_else(|| client.to_string(), |folder| folder.display().to_string()).into();
        ObjectStorage {
            client,
            multipart: None,
            folder,
            location,
            timeout,
            owner_check: None,
            requests: Arc::default(),
        }
    }

    /// Returns a handle that writes and deletes only while `check` succeeds. The check must use another handle.
    pub fn with_owner_check(
        &self,
        check: impl Fn(Duration) -> BoxFuture<'static, Result<(), ObjectStorageError>> + Send + Sync + 'static,
    ) -> ObjectStorage {
        ObjectStorage { owner_check: Some(Arc::new(check)), ..self.clone() }
    }

    /// Returns an error if this handle may not write now. For work that must not begin on the wrong store.
    pub async fn check_owner(&self) -> Result<(), ObjectStorageError> {
        self.check_owner_within(Duration::ZERO).await
    }

    async fn check_owner_within(&self, max_age: Duration) -> Result<(), ObjectStorageError> {
        match &self.owner_check {
            Some(check) => check(max_age).await,
            None => Ok(()),
        }
    }

    /// Writes the counters of requests to the store.
    pub fn write_metrics(&self, out: &mut Exposition) {
        self.requests.counters.write(out);
    }

    /// How many requests have failed or were abandoned since the start of the process.
    pub fn unanswered_requests(&self) -> u64 {
        self.requests.counters.unanswered()
    }

    /// The store's name for operators: its folder or URL.
    pub fn describe(&self) -> String {
        self.location.to_string()
    }

    /// Whether objects are local files, which the kernel caches.
    pub fn is_local(&self) -> bool {
        self.folder.is_some()
    }

    /// Writes an object atomically. The time limit applies to each part of a large object.
    ///
    /// The owner is checked afterwards too. A new owner marks the store before it lists it, so it finds every object
    /// whose write succeeded, and the rows of all other writes stay in the former owner's journal.
    pub async fn put(&self, name: &str, data: Bytes) -> Result<(), ObjectStorageError> {
        self.put_body(name, UploadBody::Pieces(vec![data])).await
    }

    /// Like `put`, for bytes that are not in one piece of memory.
    pub fn put_body<'a>(&'a self, name: &'a str, body: UploadBody) -> BoxFuture<'a, Result<(), ObjectStorageError>> {
        Box::pin(async move {
            self.check_owner_within(MAX_OWNER_CHECK_AGE).await?;
            self.put_unchecked(name, &body).await?;
            self.check_owner().await
        })
    }

    async fn put_unchecked(&self, name: &str, body: &UploadBody) -> Result<(), ObjectStorageError> {
        let len = body.size_bytes();
        match (&self.multipart, body) {
            (Some(parts), _) if len > PART_BYTES => self.upload(parts, name, body).await,
            (None, UploadBody::File(..)) if len > PART_BYTES => self.copy_to_folder(name, body).await,
            _ => {
                let path = object_path(name);
                let data = body.read(name, 0..len).await?;
                self.request(StorageOperation::Put, name, |_| len, || self.client.put(&path, data.clone()))
                    .await
                    .map(drop)
            }
        }
    }

    pub fn get<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<Bytes, ObjectStorageError>> {
        Box::pin(async move {
            let path = object_path(name);
            self.request(StorageOperation::Get, name, Bytes::len, || async {
                self.client.get(&path).await?.bytes().await
            })
            .await
        })
    }

    /// Like [`get`](Self::get), but a missing object is `None`.
    pub async fn get_if_exists(&self, name: &str) -> Result<Option<Bytes>, ObjectStorageError> {
        match self.get(name).await {
            Err(ObjectStorageError::NotFound { .. }) => Ok(None),
            data => data.map(Some),
        }
    }

    /// Reads a byte range. Returns an error if it reaches past the end.
    pub async fn get_range(&self, name: &str, range: std::ops::Range<u64>) -> Result<Bytes, ObjectStorageError> {
        self.get_range_counted(name, range, &ReadCosts::default()).await
    }

    /// Like `get_range`, and adds the cost to `tally`.
    pub fn get_range_counted<'a>(
        &'a self,
        name: &'a str,
        range: std::ops::Range<u64>,
        tally: &'a ReadCosts,
    ) -> BoxFuture<'a, Result<Bytes, ObjectStorageError>> {
        Box::pin(async move {
            let path = object_path(name);
            let len = range.end.saturating_sub(range.start);
            // Stores refuse an empty range, so an object that was cut to nothing would not count as damaged.
            if len == 0 {
                return Ok(Bytes::new());
            }
            let get = || self.client.get_range(&path, range.clone());
            let data = if self.is_local() {
                self.request(StorageOperation::Read, name, Bytes::len, get).await?
            } else {
                let read = || self.requests.hedge_read(len as usize, tally, get);
                self.with_timeout(StorageOperation::Read, name, self.requests.retry(self.timeout, read)).await?
            };
            tracing::trace!(name, start = range.start, len, "read");
            match data.len() as u64 == len {
                true => Ok(data),
                // Stores return a shorter range at the end of an object.
                false => {
                    let why = format!("the object has only {} of the {len} requested bytes", data.len());
                    Err(ObjectStorageError::Failed { operation: "read", name: name.to_owned(), why })
                }
            }
        })
    }

    pub fn size<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<u64, ObjectStorageError>> {
        Box::pin(async move {
            let path = object_path(name);
            Ok(self.request(StorageOperation::Head, name, |_| 0, || self.client.head(&path)).await?.size)
        })
    }

    /// Checks within ten seconds that the store answers, accepts the credentials and has the bucket. Returns the last
    /// failure otherwise. Probes are not counted as requests, and leave the budget of retries to these.
    pub fn probe(&self) -> BoxFuture<'_, Result<(), ObjectStorageError>> {
        Box::pin(async move {
            if self.folder.as_ref().is_some_and(|folder| !folder.is_dir()) {
                return Err(ObjectStorageError::ProbeFailed {
                    why: format!("the folder {} does not exist", self.location),
                });
            }
            let mut failure = String::new();
            for _ in 0..PROBE_ATTEMPTS {
                failure = match timeout(PROBE_TIMEOUT, self.client.get(&object_path(PROBE_NAME))).await {
                    Ok(Ok(_) | Err(object_store::Error::NotFound { .. })) => return Ok(()),
                    Ok(Err(error)) => self.describe_failure(&error),
                    Err(_) => format!("no answer within {PROBE_TIMEOUT:?}"),
                };
                tokio::time::sleep(PROBE_RETRY_DELAY).await;
            }
            Err(ObjectStorageError::ProbeFailed { why: failure })
        })
    }

    /// Deletes an object. Succeeds if there is none.
    pub fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), ObjectStorageError>> {
        Box::pin(async move {
            self.check_owner_within(MAX_OWNER_CHECK_AGE).await?;
            let path = object_path(name);
            match self.request(StorageOperation::Delete, name, |_| 0, || self.client.delete(&path)).await {
                Err(ObjectStorageError::NotFound { .. }) => Ok(()),
                other => other,
            }
        })
    }

    /// Deletes several objects at a time, and yields each one that is gone. Deletes begin only while it is polled.
    pub fn delete_all(&self, objects: Vec<ListedObject>) -> BoxStream<'_, Result<ListedObject, ObjectStorageError>> {
        let delete = move |object: ListedObject| async move { self.delete(&object.name).await.map(|()| object) };
        stream::iter(objects).map(delete).buffer_unordered(MAX_CONCURRENT_DELETES).boxed()
    }

    /// Lists all objects whose names begin with `prefix/`. The time limit applies to each page.
    pub fn list<'a>(&'a self, prefix: &'a str) -> BoxFuture<'a, Result<Vec<ListedObject>, ObjectStorageError>> {
        Box::pin(async move {
            let path = object_path(prefix);
            let mut all = Vec::<ObjectMeta>::new();
            loop {
                // If a page fails, the listing resumes after the last name.
                let after = all.last().map(|meta| meta.location.clone());
                let open = || async {
                    let mut rest = match &after {
                        Some(after) => self.client.list_with_offset(Some(&path), after),
                        None => self.client.list(Some(&path)),
                    };
                    let first = rest.try_next().await?;
                    Ok((first, rest))
                };
                let (mut next, mut rest) = self.request(StorageOperation::List, prefix, |_| 0, open).await?;
                loop {
                    let Some(meta) = next else { return Ok(all.into_iter().map(ListedObject::from).collect()) };
                    all.push(meta);
                    match timeout(self.timeout, rest.try_next()).await {
                        Ok(Ok(following)) => next = following,
                        Ok(Err(error)) if self.may_resume_listing(&error, &all) => break,
                        answer => next = self.check_answer(StorageOperation::List, prefix, answer)?,
                    }
                }
            }
        })
    }

    /// Whether a failed listing can resume after the names so far. That needs ordered names, which some stores do not
    /// return.
    fn may_resume_listing(&self, error: &object_store::Error, given: &[ObjectMeta]) -> bool {
        is_transient(error) && given.is_sorted_by(|a, b| a.location < b.location) && self.requests.may_retry()
    }

    /// Returns an object for reads from blocking threads. Must be called within a tokio runtime.
    pub fn object(&self, name: &str) -> ObjectHandle {
        ObjectHandle::new(self.clone(), name, self.folder.as_ref().map(|folder| folder.join(name)))
    }

    /// Makes a request, with retries for transient failures, within the time limit. `bytes` returns the transferred
    /// bytes for the counters.
    pub(crate) async fn request<T, F: Future<Output = Result<T, object_store::Error>>>(
        &self,
        operation: StorageOperation,
        name: &str,
        bytes: impl Fn(&T) -> usize,
        request: impl Fn() -> F,
    ) -> Result<T, ObjectStorageError> {
        let request = || self.requests.count_request(operation, &bytes, request());
        self.with_timeout(operation, name, self.requests.retry(self.timeout, request)).await
    }

    pub(crate) async fn with_timeout<T>(
        &self,
        operation: StorageOperation,
        name: &str,
        answer: impl Future<Output = Result<T, object_store::Error>>,
    ) -> Result<T, ObjectStorageError> {
        self.check_answer(operation, name, timeout(self.timeout, answer).await)
    }

    fn check_answer<T>(
        &self,
        operation: StorageOperation,
        name: &str,
        answer: Result<Result<T, object_store::Error>, Elapsed>,
    ) -> Result<T, ObjectStorageError> {
        match answer {
            Ok(answer) => answer.map_err(|error| self.convert_error(operation, name, &error)),
            Err(_) => Err(ObjectStorageError::Timeout {
                operation: operation.name(),
                name: name.to_owned(),
                limit: self.timeout,
            }),
        }
    }

    fn convert_error(
        &self,
        operation: StorageOperation,
        name: &str,
        error: &object_store::Error,
    ) -> ObjectStorageError {
        let name = name.to_owned();
        match error {
            object_store::Error::NotFound { .. } => ObjectStorageError::NotFound { name },
            _ => ObjectStorageError::Failed { operation: operation.name(), name, why: self.describe_failure(error) },
        }
    }

    fn describe_failure(&self, error: &object_store::Error) -> String {
        match find_cause::<StoreRefusal>(error) {
            Some(refusal) => format!("{}: {refusal}", self.location),
            None => redact_text(&describe_with_root_cause(error)),
        }
    }
}

/// Shows only the name, because the clients' own output includes key ids.
impl fmt::Debug for ObjectStorage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Store").field(&self.describe()).finish()
    }
}

#[cfg(test)]
mod listing_tests;

#[cfg(test)]
mod tests;
