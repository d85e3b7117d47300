//! Uploads large objects in parts, several at the same time. A lost connection costs one part, and the time limit
//! applies to each part.

use crate::client::object_path;
use crate::counters::StorageOperation;
use crate::error::ObjectStorageError;
use crate::store::ObjectStorage;
use crate::upload_body::UploadBody;
use futures::{StreamExt, TryStreamExt, stream};
use object_store::multipart::{MultipartStore, PartId};
use object_store::{MultipartId, ObjectStoreExt};
use std::sync::Arc;
use tokio::runtime::Handle;

/// The size of a part, and of the largest object that is uploaded in one request. Stores require at least 5 MiB and at
/// most 10,000 parts; some require equal sizes.
pub const PART_BYTES: usize = 8 << 20;
/// Parts uploaded at the same time.
const MAX_CONCURRENT_PARTS: usize = 4;
/// Attempts per part, each with the full time limit.
const MAX_PART_ATTEMPTS: usize = 3;

/// A running upload. Dropping it before completion aborts it, because stores keep and charge for the parts of
/// incomplete uploads.
struct PendingUpload {
    store: ObjectStorage,
    parts: Arc<dyn MultipartStore>,
    name: String,
    id: MultipartId,
    is_complete: bool,
}

impl ObjectStorage {
    /// Uploads an object in parts. It becomes visible when it is complete.
    pub(crate) async fn upload(
        &self,
        parts: &Arc<dyn MultipartStore>,
        name: &str,
        body: &UploadBody,
    ) -> Result<(), ObjectStorageError> {
        let path = object_path(name);
        let id = self.request(StorageOperation::Upload, name, |_| 0, || parts.create_multipart(&path)).await?;
        let store = self.clone();
        let parts = parts.clone();
        let name = name.to_owned();
        let mut upload = PendingUpload { store, parts, name, id, is_complete: false };
        let sent = (0..body.size_bytes().div_ceil(PART_BYTES)).map(|number| upload.send_part(number, body));
        let sent: Vec<PartId> =
            stream::iter(sent.collect::<Vec<_>>()).buffered(MAX_CONCURRENT_PARTS).try_collect().await?;
        upload.complete(sent, body.size_bytes() as u64).await?;
        upload.is_complete = true;
        Ok(())
    }

    /// Like `upload`, for a store in a folder.
    pub(crate) async fn copy_to_folder(&self, name: &str, body: &UploadBody) -> Result<(), ObjectStorageError> {
        let path = object_path(name);
        let mut upload =
            self.request(StorageOperation::Upload, name, |_| 0, || self.client.put_multipart(&path)).await?;
        for start in (0..body.size_bytes()).step_by(PART_BYTES) {
            let data = body.read(name, start..start + PART_BYTES).await?;
            self.with_timeout(StorageOperation::Part, name, upload.put_part(data)).await?;
        }
        self.with_timeout(StorageOperation::Upload, name, upload.complete()).await.map(drop)
    }

    /// Deletes the files that a killed process has left of objects under `prefix/`, if the store is a folder. Listings
    /// do not show them. `is_abandoned` gets the name of the object. Blocks on I/O.
    pub fn delete_unfinished_files(&self, prefix: &str, is_abandoned: impl Fn(&str) -> bool) {
        let Some(folder) = &self.folder else { return };
        for file in walkdir::WalkDir::new(folder.join(prefix)).into_iter().flatten() {
            let relative = file.path().strip_prefix(folder).ok().and_then(|path| path.to_str());
            // The client writes `NAME#NUMBER`, and then renames it.
            if let Some((name, number)) = relative.and_then(|path| path.rsplit_once('#'))
                && number.parse::<u32>().is_ok()
                && is_abandoned(name)
                && let Err(error) = std::fs::remove_file(file.path())
            {
                tracing::warn!(object = name, %error, "cannot delete an unfinished file");
            }
        }
    }
}

impl PendingUpload {
    async fn send_part(&self, number: usize, body: &UploadBody) -> Result<PartId, ObjectStorageError> {
        let path = object_path(&self.name);
        let data = body.read(&self.name, number * PART_BYTES..(number + 1) * PART_BYTES).await?;
        let len = data.content_length();
        let send = || self.parts.put_part(&path, &self.id, number, data.clone());
        for _ in 1..MAX_PART_ATTEMPTS {
            match self.store.request(StorageOperation::Part, &self.name, |_| len, send).await {
                Err(ObjectStorageError::Timeout { .. }) if self.store.requests.may_retry() => {}
                answer => return answer,
            }
        }
        self.store.request(StorageOperation::Part, &self.name, |_| len, send).await
    }

    async fn complete(&self, parts: Vec<PartId>, len: u64) -> Result<(), ObjectStorageError> {
        let path = object_path(&self.name);
        let complete = || self.parts.complete_multipart(&path, &self.id, parts.clone());
        match self.store.request(StorageOperation::Upload, &self.name, |_| 0, complete).await {
            Ok(_) => Ok(()),
            // The upload may have completed although the response was lost. The store then no longer knows its id.
            Err(error) => match self.store.size(&self.name).await {
                Ok(there) if there == len => Ok(()),
                _ => Err(error),
            },
        }
    }
}

impl Drop for PendingUpload {
    fn drop(&mut self) {
        let Ok(runtime) = Handle::try_current() else { return };
        if self.is_complete {
            return;
        }
        let store = self.store.clone();
        let parts = self.parts.clone();
        let name = std::mem::take(&mut self.name);
        let id = std::mem::take(&mut self.id);
        runtime.spawn(async move {
            let path = object_path(&name);
            let aborted =
                store.request(StorageOperation::Upload, &name, |_| 0, || parts.abort_multipart(&path, &id)).await;
            if let Err(error) = aborted {
                tracing::warn!(object = name, %error, "cannot abort an incomplete upload");
            }
        });
    }
}
