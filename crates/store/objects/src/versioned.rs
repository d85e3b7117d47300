//! A value that changes, stored without writing any key twice.
//!
//! A bucket with versioning keeps every write of a key, and some refuse the key after 10,000. So each version of the
//! value is an object of its own, `FOLDER/NUMBER-TIME`, and the greatest name is the current one. Of two writers that
//! race, the one with the later clock wins.

use crate::error::ObjectStorageError;
use crate::store::ObjectStorage;
use bytes::Bytes;
use futures::future::BoxFuture;
use model::clock::unix_nanos;

/// How often a read lists the folder while writers keep deleting the version that it found.
const MAX_READ_ATTEMPTS: usize = 3;
/// Numbers in names have this many digits, so that names sort as the numbers do.
const DIGITS: usize = 20;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionedObject {
    folder: String,
    legacy_name: Option<String>,
}

struct ObjectVersion {
    name: String,
    number: u64,
}

impl VersionedObject {
    pub fn new(folder: impl Into<String>) -> VersionedObject {
        VersionedObject { folder: folder.into(), legacy_name: None }
    }

    /// Names the one key that older releases rewrite. It is read while the folder has no version, and never changed.
    /// It must differ from the folder, because a local store cannot have a file and a folder of one name.
    pub fn with_legacy_name(self, name: impl Into<String>) -> VersionedObject {
        VersionedObject { legacy_name: Some(name.into()), ..self }
    }

    /// Returns the current value, or `None` if the store says that none was written. A failed request is an error.
    pub fn read<'a>(&'a self, store: &'a ObjectStorage) -> BoxFuture<'a, Result<Option<Bytes>, ObjectStorageError>> {
        Box::pin(async move {
            for _ in 0..MAX_READ_ATTEMPTS {
                let Some(newest) = self.list_versions(store).await?.pop() else {
                    return self.read_legacy(store).await;
                };
                if let Some(data) = store.get_if_exists(&newest.name).await? {
                    return Ok(Some(data));
                }
            }
            let why = format!("its newest object was listed but not found, {MAX_READ_ATTEMPTS} times");
            Err(ObjectStorageError::Failed { operation: "get", name: self.folder.clone(), why })
        })
    }

    /// Returns what an older release wrote last.
    pub async fn read_legacy(&self, store: &ObjectStorage) -> Result<Option<Bytes>, ObjectStorageError> {
        match &self.legacy_name {
            Some(name) => store.get_if_exists(name).await,
            None => Ok(None),
        }
    }

    /// Stores the next version, and deletes old ones. The next write repeats a delete that fails.
    pub fn write<'a>(&'a self, store: &'a ObjectStorage, data: Bytes) -> BoxFuture<'a, Result<(), ObjectStorageError>> {
        Box::pin(async move {
            let mut versions = self.list_versions(store).await?;
            // It stays, because a listing is not atomic: one that runs now could miss both it and the new version.
            let previous = versions.pop();

            let number = previous.map_or(1, |previous| previous.number.saturating_add(1));
            // The time ranks this write above an earlier one that timed out and still arrives.
            let name = format!("{}/{number:0DIGITS$}-{:0DIGITS$}", self.folder, unix_nanos().max(0));
            store.put(&name, data).await?;

            for old in versions {
                if let Err(error) = store.delete(&old.name).await {
                    tracing::warn!(object = old.name, %error, "cannot delete a replaced object");
                    break;
                }
            }
            Ok(())
        })
    }

    /// Oldest first. Other objects in the folder are left out.
    async fn list_versions(&self, store: &ObjectStorage) -> Result<Vec<ObjectVersion>, ObjectStorageError> {
        let mut versions = Vec::new();
        for object in store.list(&self.folder).await? {
            if let Some(number) = self.parse_number(&object.name) {
                versions.push(ObjectVersion { name: object.name, number });
            }
        }
        versions.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(versions)
    }

    fn parse_number(&self, name: &str) -> Option<u64> {
        let (number, time) = name.strip_prefix(&self.folder)?.strip_prefix('/')?.split_once('-')?;
        let is_padded = |text: &str| text.len() == DIGITS && text.bytes().all(|byte| byte.is_ascii_digit());
        if is_padded(number) && is_padded(time) { number.parse().ok() } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::ObjectStorageSettings;
    use std::collections::BTreeSet;

    fn open_store() -> (tempfile::TempDir, ObjectStorage) {
        let folder = tempfile::tempdir().expect("a folder");
        let store = ObjectStorage::open(&ObjectStorageSettings::default(), folder.path()).expect("opens");
        (folder, store)
    }

    #[tokio::test]
    async fn each_write_has_a_new_key_and_old_ones_go() {
        let (_folder, store) = open_store();
        let object = VersionedObject::new("value").with_legacy_name("value.json");
        assert_eq!(object.read(&store).await.expect("read"), None);
        for name in ["value.json", "value/notes"] {
            store.put(name, "old".into()).await.expect("written");
        }
        assert_eq!(object.read(&store).await.expect("read"), Some("old".into()));

        let mut names = BTreeSet::new();
        for turn in 0..12 {
            let data = Bytes::from(turn.to_string());
            object.write(&store, data.clone()).await.expect("written");
            assert_eq!(object.read(&store).await.expect("read"), Some(data));
            names.extend(store.list("value").await.expect("listed").into_iter().map(|object| object.name));
        }
        assert_eq!(names.len(), 12 + 1);
        assert_eq!(store.list("value").await.expect("listed").len(), 2 + 1);
    }

    #[tokio::test]
    async fn a_version_of_a_fast_clock_is_replaced() {
        let (_folder, store) = open_store();
        let object = VersionedObject::new("value");
        store.put(&format!("value/{:020}-{}", 1, u64::MAX), "fast".into()).await.expect("written");
        object.write(&store, "right".into()).await.expect("written");
        assert_eq!(object.read(&store).await.expect("read"), Some("right".into()));
    }
}
