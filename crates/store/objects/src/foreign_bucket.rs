//! Reads a bucket or folder that other programs write, and that may therefore have any keys.

use crate::client::KeySyntax;
use crate::error::ObjectStorageError;
use crate::file::read_at;
use crate::key_escape::{escape_key, is_escaped, unescape_key};
use crate::settings::ObjectStorageSettings;
use crate::store::{ListedObject, ObjectStorage};
use bytes::Bytes;
use futures::future::BoxFuture;
use model::clock::since_epoch;
use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use url::Url;
use walkdir::WalkDir;

/// The `name` of a listed object identifies it. Show [`ListedObject::key`] to users.
#[derive(Debug)]
pub enum ForeignBucket {
    Remote(ObjectStorage),
    Folder { root: PathBuf, timeout: Duration },
}

impl ListedObject {
    /// The key below the prefix. Invalid UTF-8 is replaced.
    pub fn key(&self) -> String {
        String::from_utf8_lossy(&unescape_key(&self.name)).into_owned()
    }

    /// Whether the key has an empty segment, `.`, `..` or a control character. Not all stores can return such objects.
    pub fn has_unusual_key(&self) -> bool {
        is_escaped(&self.name)
    }
}

impl ForeignBucket {
    /// Neither connects nor creates a folder.
    pub fn open(settings: &ObjectStorageSettings) -> Result<ForeignBucket, ObjectStorageError> {
        let mut url = Url::parse(&settings.url).map_err(|error| settings.url_error(error))?;
        if url.scheme() == "file" {
            let root = url.to_file_path().ok().filter(|root| root.is_dir());
            let root = root.ok_or_else(|| settings.url_error("it names no existing folder"))?;
            return Ok(ForeignBucket::Folder { root, timeout: settings.timeout });
        }

        if let Some(prefix) = url.path().strip_prefix('/').filter(|prefix| !prefix.is_empty()) {
            let prefix = escape_key(prefix.strip_suffix('/').unwrap_or(prefix).as_bytes());
            url.set_path(&format!("/{prefix}"));
        }
        ObjectStorage::remote(&url, settings, KeySyntax::Any).map(ForeignBucket::Remote)
    }

    pub fn is_local(&self) -> bool {
        matches!(self, ForeignBucket::Folder { .. })
    }

    /// The latest time at which a local file can have come into its folder, in Unix nanoseconds. Unlike the time of
    /// modification, no tool can preserve it. Blocks. Returns `None` for a remote object.
    pub fn change_time(&self, object: &ListedObject) -> Option<i64> {
        let ForeignBucket::Folder { root, .. } = self else { return None };
        let path = root.join(OsString::from_vec(unescape_key(&object.name)));
        let file = path.metadata().ok()?;
        let changed = file.ctime().saturating_mul(1_000_000_000).saturating_add(file.ctime_nsec());
        let Ok(created) = file.created() else { return Some(changed) };

        // A file that is moved keeps its time of creation, but changes its folder. A new owner, mode or link does not.
        let folder_changed = path.parent()?.metadata().ok()?.modified().ok()?;
        let latest = since_epoch(created.max(folder_changed)).as_nanos();
        Some(changed.min(latest.try_into().unwrap_or(i64::MAX)))
    }

    /// Lists all objects below `folder`, which may be empty.
    pub fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<ListedObject>, ObjectStorageError>> {
        Box::pin(async move {
            match self {
                ForeignBucket::Remote(store) if folder.is_empty() => store.list("").await,
                ForeignBucket::Remote(store) => store.list(&escape_key(folder.as_bytes())).await,
                ForeignBucket::Folder { root, timeout } => {
                    let root = root.clone();
                    let start = root.join(folder);
                    run_blocking("list", folder, *timeout, move || list_files(&root, &start)).await
                }
            }
        })
    }

    /// Reads a byte range. The error is `NotFound` too if the key cannot be requested.
    pub fn get_range<'a>(
        &'a self,
        object: &'a ListedObject,
        range: Range<u64>,
    ) -> BoxFuture<'a, Result<Bytes, ObjectStorageError>> {
        Box::pin(async move {
            let key = object.key();
            // A URL with these segments names another object, possibly outside the prefix.
            if key.split('/').any(|segment| matches!(segment, "." | "..")) {
                return Err(ObjectStorageError::NotFound { name: key });
            }
            match self {
                ForeignBucket::Remote(store) => store.get_range(&object.name, range).await,
                ForeignBucket::Folder { root, timeout } => {
                    let path = root.join(OsString::from_vec(unescape_key(&object.name)));
                    run_blocking("read", &key, *timeout, move || Ok(read_at(&File::open(path)?, range)?.into())).await
                }
            }
        })
    }
}

fn list_files(root: &Path, start: &Path) -> io::Result<Vec<ListedObject>> {
    let mut objects = Vec::new();
    for entry in WalkDir::new(start).min_depth(1).follow_links(true) {
        let (metadata, entry) = match entry.and_then(|entry| Ok((entry.metadata()?, entry))) {
            Ok(found) => found,
            // A link that leads in a circle or to nothing hides no file.
            Err(error) if error.io_error().is_none_or(|cause| cause.kind() == io::ErrorKind::NotFound) => continue,
            Err(error) => return Err(error.into()),
        };
        if let Some(key) = entry.path().strip_prefix(root).ok().filter(|_| metadata.is_file()) {
            let name = escape_key(key.as_os_str().as_bytes());
            objects.push(ListedObject { name, bytes: metadata.len(), modified: metadata.modified()? });
        }
    }
    Ok(objects)
}

async fn run_blocking<T: Send + 'static>(
    operation: &'static str,
    name: &str,
    limit: Duration,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, ObjectStorageError> {
    let name = name.to_owned();
    let Ok(joined) = tokio::time::timeout(limit, tokio::task::spawn_blocking(work)).await else {
        return Err(ObjectStorageError::Timeout { operation, name, limit });
    };
    joined.map_err(io::Error::other).flatten().map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => ObjectStorageError::NotFound { name },
        _ => ObjectStorageError::Failed { operation, name, why: error.to_string() },
    })
}
