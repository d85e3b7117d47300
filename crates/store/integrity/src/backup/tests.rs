//! Backups between local folders.

use super::*;
use crate::ownership::OwnerMarker;
use objects::{ObjectStorage, ObjectStorageSettings};
use serde_json::json;
use std::cell::Cell;

struct TestStores {
    folder: tempfile::TempDir,
    backups: Cell<u32>,
}

impl TestStores {
    fn new() -> TestStores {
        TestStores { folder: tempfile::tempdir().expect("a folder"), backups: Cell::new(0) }
    }

    fn store(&self, name: &str) -> ObjectStorage {
        ObjectStorage::open(&ObjectStorageSettings::default(), &self.folder.path().join(name)).expect("opens")
    }

    fn repository(&self) -> BackupRepository {
        BackupRepository::new(self.store("source/backups"))
    }

    async fn write(&self, names: &[&str], text: &'static str) {
        for name in names {
            self.store("source").put(name, text.into()).await.expect("written");
        }
    }

    /// Backs up a catalog with one segment. Also returns the number of transferred objects.
    async fn back_up(&self, created: i64) -> (BackupManifest, u32) {
        let segment = json!({"name": "segments/a", "shard": {"signal": "logs", "index": 0}, "level": 0, "after": 0,
            "through": 1, "term": 1, "created": created, "rows": 1, "raw_bytes": 3, "bytes": 3, "tenants": []});
        let catalog = json!({"version": 1, "shards": [], "segments": {"segments/a": segment}});
        let snapshot = serde_json::from_str(&json!({"catalog": catalog, "credentials": []}).to_string()).unwrap();
        let count = Cell::new(0);
        let progress = |_| count.set(count.get() + 1);
        let mut manifest = copy_snapshot(snapshot, &self.store("source"), &self.repository(), &progress).await.unwrap();
        manifest.id = self.backups.replace(self.backups.get() + 1).to_string();
        self.repository().write_manifest(&manifest).await.expect("written");
        (manifest, count.get())
    }

    async fn restore(&self, id: &str, target: &str) -> Result<ObjectStorage, BackupError> {
        let repository = self.repository();
        let target = self.store(target);
        restore_backup(&repository.read_manifest(id).await?, &repository, &target, &|_| {}).await?;
        Ok(target)
    }
}

#[tokio::test]
async fn backups_share_unchanged_objects_and_keep_their_own_versions() {
    let stores = TestStores::new();
    stores.write(&["segments/a", "segments/orphan", "control/first/a", "unknown/a", "unknown/b"], "old").await;
    assert_eq!(stores.back_up(1).await.1, 3);
    assert_eq!(stores.back_up(1).await.1, 0);
    stores.write(&["segments/a", "unknown/a"], "new").await;
    assert_eq!(stores.back_up(2).await.1, 2);
    let old = stores.restore("0", "old").await.expect("restored");
    assert_eq!(stores.repository().prune(1).await.expect("pruned"), ["0", "1"]);
    assert_eq!(stores.repository().list_copies().await.expect("listed").len(), 3);
    let new = stores.restore("2", "new").await.expect("restored");
    for name in ["segments/a", "unknown/a"] {
        assert_eq!([old.get(name).await.unwrap(), new.get(name).await.unwrap()], ["old", "new"]);
    }
    assert_eq!(OwnerMarker::read(&new).await.expect("read"), OwnerMarker::Vacant);
    assert!(matches!(stores.restore("2", "old").await, Err(BackupError::NotEmpty { .. })));
}

#[tokio::test]
async fn damage_leaves_the_restore_unfinished() {
    let stores = TestStores::new();
    assert_eq!(stores.back_up(1).await.0.missing, ["segments/a"]);
    stores.write(&["segments/a"], "abc").await;
    let (manifest, _) = stores.back_up(1).await;
    stores.repository().write_copy(&manifest.objects[0], "abd".into()).await.expect("written");
    assert!(stores.repository().verify(&manifest, &|_| {}).await.is_err());
    assert!(matches!(stores.restore("1", "new").await, Err(BackupError::DamagedBackup { .. })));
    assert!(check_restore_finished(&stores.store("new")).await.is_err());
    assert!(matches!(stores.restore("0", "new").await, Err(BackupError::UnfinishedRestore { .. })));
    stores.repository().write_copy(&manifest.objects[0], "abc".into()).await.expect("written");
    check_restore_finished(&stores.restore("1", "new").await.expect("continued")).await.expect("finished");
}
