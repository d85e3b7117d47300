//! Backups between local folders.

use super::*;
use crate::ownership::OwnerMarker;
use objects::{ObjectStorage, ObjectStorageSettings};
use serde_json::json;
use std::cell::Cell;

const PAST_ID: &str = "20200101T000000.000Z";
const LATER_PAST_ID: &str = "20200102T000000.000Z";
const FUTURE_ID: &str = "90000101T000000.000Z";

struct TestStores {
    folder: tempfile::TempDir,
}

impl TestStores {
    fn new() -> TestStores {
        TestStores { folder: tempfile::tempdir().expect("a folder") }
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

    async fn back_up(&self, created: i64) -> (BackupManifest, u32) {
        let (manifest, count) = self.copy(created).await;
        self.repository().write_manifest(&manifest).await.expect("written");
        (manifest, count)
    }

    /// As a release that takes the id from its clock.
    async fn back_up_at(&self, id: &str, created: i64) {
        let manifest = BackupManifest { id: id.into(), started: None, ..self.copy(created).await.0 };
        self.repository().write_manifest(&manifest).await.expect("written");
    }

    async fn newest_id(&self) -> Result<String, BackupError> {
        Ok(self.repository().read_newest().await?.expect("a backup").id)
    }

    /// Copies a catalog with one segment, and `created` as its version. Also returns the number of transferred objects.
    async fn copy(&self, created: i64) -> (BackupManifest, u32) {
        let segment = json!({"name": "segments/a", "shard": {"signal": "logs", "index": 0}, "level": 0, "after": 0,
            "through": 1, "term": 1, "created": created, "rows": 1, "raw_bytes": 3, "bytes": 3, "tenants": []});
        let catalog = json!({"version": created, "shards": [], "segments": {"segments/a": segment}});
        let snapshot = serde_json::from_str(&json!({"catalog": catalog, "credentials": []}).to_string()).unwrap();
        let count = Cell::new(0);
        let progress = |_| count.set(count.get() + 1);
        let manifest = copy_snapshot(snapshot, &self.store("source"), &self.repository(), &progress).await.unwrap();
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
    let (first, first_count) = stores.back_up(1).await;
    let (second, second_count) = stores.back_up(1).await;
    stores.write(&["segments/a", "unknown/a"], "new").await;
    let (third, third_count) = stores.back_up(2).await;
    assert_eq!([first_count, second_count, third_count], [3, 0, 2]);
    let old = stores.restore(&first.id, "old").await.expect("restored");
    assert_eq!(stores.repository().prune(&third, 1).await.expect("pruned"), [first.id, second.id]);
    assert_eq!(stores.repository().list_copies().await.expect("listed").len(), 3);
    let new = stores.restore(&third.id, "new").await.expect("restored");
    for name in ["segments/a", "unknown/a"] {
        assert_eq!([old.get(name).await.unwrap(), new.get(name).await.unwrap()], ["old", "new"]);
    }
    assert_eq!(OwnerMarker::read(&new).await.expect("read"), OwnerMarker::Vacant);
    assert!(matches!(stores.restore(&third.id, "old").await, Err(BackupError::NotEmpty { .. })));
}

#[tokio::test]
async fn damage_leaves_the_restore_unfinished() {
    let stores = TestStores::new();
    let (incomplete, _) = stores.back_up(1).await;
    assert_eq!(incomplete.missing, ["segments/a"]);
    stores.write(&["segments/a"], "abc").await;
    let (manifest, _) = stores.back_up(1).await;
    stores.repository().write_copy(&manifest.objects[0], "abd".into()).await.expect("written");
    assert!(stores.repository().verify(&manifest, &|_| {}).await.is_err());
    assert!(matches!(stores.restore(&manifest.id, "new").await, Err(BackupError::DamagedBackup { .. })));
    assert!(check_restore_finished(&stores.store("new")).await.is_err());
    assert!(matches!(stores.restore(&incomplete.id, "new").await, Err(BackupError::UnfinishedRestore { .. })));
    stores.repository().write_copy(&manifest.objects[0], "abc".into()).await.expect("written");
    check_restore_finished(&stores.restore(&manifest.id, "new").await.expect("continued")).await.expect("finished");
}

#[tokio::test]
async fn a_backup_follows_one_from_a_fast_clock() {
    let stores = TestStores::new();
    stores.write(&["segments/a"], "abc").await;
    stores.back_up_at(FUTURE_ID, 1).await;
    let (second, _) = stores.back_up(2).await;
    assert!(second.has_advanced_id());
    assert_eq!(stores.newest_id().await.expect("read"), second.id);

    let (third, _) = stores.back_up(3).await;
    assert_eq!(stores.repository().prune(&third, 2).await.expect("pruned"), [FUTURE_ID]);
    assert_eq!(stores.newest_id().await.expect("read"), third.id);
}

#[tokio::test]
async fn pruning_keeps_the_new_backup_and_renamed_ones_wherever_they_sort() {
    let stores = TestStores::new();
    stores.write(&["segments/a"], "abc").await;
    stores.back_up_at("pinned", 1).await;
    let (created, _) = stores.back_up(2).await;
    stores.back_up_at(FUTURE_ID, 3).await;

    assert_eq!(stores.repository().prune(&created, 1).await.expect("pruned"), [FUTURE_ID]);
    assert_eq!(stores.newest_id().await.expect("read"), created.id);
    for id in ["pinned", created.id.as_str()] {
        stores.restore(id, id).await.expect("restored");
    }
}

#[tokio::test]
async fn the_order_of_released_backups_is_checked_against_their_catalogs() {
    for (ids, newest) in [
        ([PAST_ID, LATER_PAST_ID], Some(LATER_PAST_ID)),
        ([PAST_ID, FUTURE_ID], Some(FUTURE_ID)),
        ([FUTURE_ID, PAST_ID], Some(PAST_ID)),
        ([LATER_PAST_ID, PAST_ID], None),
    ] {
        let stores = TestStores::new();
        for (version, id) in (1..).zip(ids) {
            stores.back_up_at(id, version).await;
        }
        assert_eq!(stores.newest_id().await.ok().as_deref(), newest, "{ids:?}");
    }
}

#[tokio::test]
async fn an_unreadable_manifest_deletes_nothing_and_is_not_skipped() {
    for content in ["", "damaged"] {
        let stores = TestStores::new();
        stores.write(&["segments/a"], "abc").await;
        stores.back_up(1).await;
        let (damaged, _) = stores.back_up(2).await;
        stores.write(&[&format!("backups/backup-manifests/{}.json.zst", damaged.id)], content).await;
        assert!(matches!(stores.newest_id().await, Err(BackupError::DamagedBackup { .. })));
        assert!(stores.repository().prune(&damaged, 1).await.is_err());

        let (created, _) = stores.back_up(3).await;
        assert!(stores.repository().prune(&created, 2).await.is_err());
        assert_eq!(stores.store("source").list("backups").await.expect("listed").len(), 6);
    }
}
