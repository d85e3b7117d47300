//! The ledger as compactors keep it below feature version 9: in the bucket, as JSON in one zstd frame.
//!
//! Below version 8 they know only one key, and must not destroy rows by an outdated ledger. So that key is
//! written until all members are upgraded, and it is the current ledger for as long as it exists.

use super::ledger::RetentionLedger;
use crate::error::CompactorError;
use control::state::FeatureVersion;
use integrity::IntegrityError;
use integrity::compression::{compress_json, decompress};
use objects::{ObjectStorage, VersionedObject};
use std::sync::atomic::{AtomicBool, Ordering};

const LEDGER_FOLDER: &str = "retention/ledger";
const LEGACY_NAME: &str = "retention/ledger.json.zst";

pub struct BucketLedger {
    store: ObjectStorage,
    versions: VersionedObject,
    /// Whether the last read found the key of older releases.
    has_legacy_object: AtomicBool,
}

impl BucketLedger {
    pub fn new(store: ObjectStorage) -> BucketLedger {
        BucketLedger { store, versions: VersionedObject::new(LEDGER_FOLDER), has_legacy_object: AtomicBool::new(false) }
    }

    /// Returns `None` if the ledger is missing or damaged.
    pub async fn read(&self) -> Result<Option<RetentionLedger>, CompactorError> {
        let mut data = self.store.get_if_exists(LEGACY_NAME).await?;
        self.has_legacy_object.store(data.is_some(), Ordering::Relaxed);
        if data.is_none() {
            data = self.versions.read(&self.store).await?;
        }

        let Some(data) = data else { return Ok(None) };
        let decoded = decompress(&data).and_then(|json| Ok(serde_json::from_slice(&json)?));
        Ok(decoded.inspect_err(|error| tracing::warn!(%error, "damaged retention ledger ignored")).ok())
    }

    /// Replaces the ledger that was just read. `version` is that of the cluster.
    pub async fn write(&self, ledger: &RetentionLedger, version: FeatureVersion) -> Result<(), CompactorError> {
        let data = compress_json(ledger).map_err(IntegrityError::from)?.into();
        if version < FeatureVersion::VERSIONED_LEDGER {
            return Ok(self.store.put(LEGACY_NAME, data).await?);
        }

        self.versions.write(&self.store, data).await?;
        if self.has_legacy_object.load(Ordering::Relaxed) {
            self.store.delete(LEGACY_NAME).await?;
        }
        Ok(())
    }

    pub async fn delete(&self) -> Result<(), CompactorError> {
        for object in self.store.list(LEDGER_FOLDER).await? {
            self.store.delete(&object.name).await?;
        }
        // In a bucket with versioning, deleting a missing object adds a version.
        if self.store.get_if_exists(LEGACY_NAME).await?.is_some() {
            self.store.delete(LEGACY_NAME).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::retention::ledger::LedgerInputs;
    use node::ClockJumpLimits;
    use objects::ObjectStorageSettings;
    use std::time::Duration;

    fn ledger_at(wall_ms: i64) -> RetentionLedger {
        let limits = ClockJumpLimits { max_step: Duration::ZERO, delay: Duration::ZERO };
        RetentionLedger::new(&LedgerInputs {
            wall_ms,
            rules: &Default::default(),
            deletes: &Default::default(),
            limits,
        })
    }

    #[tokio::test]
    async fn older_releases_find_the_current_ledger_or_none() {
        let folder = tempfile::tempdir().expect("a folder");
        let store = ObjectStorage::open(&ObjectStorageSettings::default(), folder.path()).expect("opens");
        let ledgers = BucketLedger::new(store.clone());
        assert_eq!(ledgers.read().await.expect("read"), None);

        // The version falls when a new control group begins with older members.
        for (wall_ms, version) in (1..).zip([7, 7, 8, 8, 7, 8].map(FeatureVersion)) {
            let ledger = ledger_at(wall_ms);
            ledgers.write(&ledger, version).await.expect("written");

            let is_mixed = version < FeatureVersion::VERSIONED_LEDGER;
            let for_older = store.get_if_exists(LEGACY_NAME).await.expect("read").map(Vec::from);
            assert_eq!(for_older, is_mixed.then(|| compress_json(&ledger).expect("packed")), "write {wall_ms}");
            assert_eq!(ledgers.read().await.expect("read"), Some(ledger));
        }
    }
}
