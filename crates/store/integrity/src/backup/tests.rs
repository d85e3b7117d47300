//! Backups between local folders.

mod damage_sweep;
mod fixture;
mod pruning;
mod undecodable;

use super::repository::{copy_name, manifest_names};
use super::*;
use crate::compression::decompress;
use crate::ownership::OwnerMarker;
use fixture::{BackedUpServer, DOCUMENT, ObjectDamage, TestBucket};
use objects::ObjectStorage;
use std::cell::Cell;
use std::path::Path;

const PAST_ID: &str = "20200101T000000.000Z";
const LATER_PAST_ID: &str = "20200102T000000.000Z";
const FUTURE_ID: &str = "90000101T000000.000Z";

/// Returns a server with the lines 1 and 2, an empty repository, and the name of the segment.
async fn start_with_segment() -> (BackedUpServer, TestBucket, String) {
    let mut server = BackedUpServer::new();
    let segment = server.flush(&[1, 2]).await;
    (server, TestBucket::new(), segment)
}

async fn newest_id(backups: &TestBucket) -> Option<String> {
    Some(backups.repository().read_newest().await.ok()??.id)
}

#[tokio::test]
async fn backups_share_unchanged_objects_and_keep_their_own_versions() {
    let (server, mut backups, _) = start_with_segment().await;
    let source = &server.bucket.store;
    backups.store = ObjectStorage::open(&Default::default(), &Path::new(&source.describe()).join("backups")).unwrap();
    for name in ["segments/orphan", "control/first/a", "unknown/a"] {
        source.put(name, "text".into()).await.unwrap();
    }

    let repository = backups.repository();
    for (text, expected_transfers) in [("old", 3), ("old", 0), ("new", 1)] {
        server.save_document(text).await;
        let transfers = Cell::new(0);
        let run = BackupRun::begin(source, &repository).await.unwrap();
        let copied = run.copy_snapshot(server.snapshot(), None, &|_| transfers.set(transfers.get() + 1)).await.unwrap();
        repository.write_manifest(&copied.manifest).await.unwrap();
        assert_eq!(transfers.get(), expected_transfers);
    }

    for (id, text) in backups.ids().await.iter().zip(["old", "old", "new"]) {
        let target = backups.restore(id).await.0.bucket;
        assert_eq!(target.store.get(DOCUMENT).await.unwrap(), text);
        assert_eq!(OwnerMarker::read(&target.store).await.unwrap(), OwnerMarker::Vacant);
        let manifest = repository.read_manifest(id).await.unwrap();
        let again = restore_objects(&manifest, &repository, &target.store, &|_| {}).await;
        assert!(matches!(again, Err(BackupError::NotEmpty { .. })));
    }
}

#[tokio::test]
async fn an_unfinished_restore_reports_damage_again_until_the_copy_is_back() {
    let (mut server, backups, segment) = start_with_segment().await;
    let other = server.back_up(&backups).await;
    let manifest = server.back_up(&backups).await;
    let copy = copy_name(&manifest.objects[0]);
    backups.damage(&copy, ObjectDamage::Flip(200)).await;
    let repository = backups.repository();
    assert_eq!(check_backup(&manifest, &repository, &|_| {}).await.unwrap().damaged_copies, [copy.as_str()]);

    let target = TestBucket::new();
    let restore = async |manifest| restore_objects(manifest, &repository, &target.store, &|_| {}).await;
    for _ in 0..2 {
        assert!(restore(&manifest).await.unwrap().has_new_losses);
    }
    assert!(check_restore_finished(&target.store).await.is_err());
    assert!(matches!(restore(&other).await, Err(BackupError::UnfinishedRestore { .. })));

    backups.damage(&copy, ObjectDamage::Flip(200)).await;
    assert!(!restore(&manifest).await.unwrap().has_new_losses);
    finish_restore(&manifest, &target.store).await.unwrap();
    check_restore_finished(&target.store).await.unwrap();
    assert!(manifest.objects[0].matches(&target.store.get(&segment).await.unwrap()));
}

#[tokio::test]
async fn a_damaged_object_is_named_and_copied_again_after_its_repair() {
    for was_copied_by_release in [false, true] {
        let (mut server, backups, segment) = start_with_segment().await;
        server.bucket.damage(&segment, ObjectDamage::Flip(200)).await;
        if was_copied_by_release {
            server.back_up_as_released(&backups, PAST_ID).await;
            assert_eq!(backups.restore(PAST_ID).await.1.lost_rows.len(), 1);
        }
        assert_eq!(server.back_up(&backups).await.lost_rows[&segment], 2);

        // After the repair, the copy is good even if the bucket is damaged again.
        for _ in 0..2 {
            server.bucket.damage(&segment, ObjectDamage::Flip(200)).await;
            assert_eq!(server.back_up_and_prune(&backups, 1).await.held, []);
            assert_eq!(backups.restorable_lines().await, [1, 2]);
        }
    }
}

#[tokio::test]
async fn an_object_of_another_installation_is_missing_and_new_only_once() {
    let (mut server, backups, segment) = start_with_segment().await;
    let mut other = BackedUpServer::new();
    assert_eq!(other.flush(&[3, 4]).await, segment);
    server.bucket = other.bucket;
    assert_eq!(server.copy_to(&backups).await.newly_missing, [segment.as_str()]);
    assert_eq!(server.back_up(&backups).await.missing, [segment]);
    assert_eq!(server.copy_to(&backups).await.newly_missing, [""; 0]);
}

#[tokio::test]
async fn each_scrub_continues_the_last_and_remembers_what_it_cannot_mend() {
    let (mut server, backups, first) = start_with_segment().await;
    server.flush(&[3]).await;
    server.flush(&[4]).await;
    server.back_up(&backups).await;
    server.bucket.damage(&first, ObjectDamage::Remove).await;
    let copies = backups.names("backup-objects/segments").await;
    for name in &copies {
        backups.damage(name, ObjectDamage::Flip(200)).await;
    }

    let mut progress = Default::default();
    for mended in [&[], &copies[1..2], &copies[2..], &[]] {
        let report = scrub::scrub_repository(&backups.repository(), &server.bucket.store, progress, 1).await.unwrap();
        assert_eq!(report.mended, mended);
        assert_eq!(Vec::from_iter(report.damaged()), [&copies[0]]);
        progress = report.progress;
    }
}

#[tokio::test]
async fn no_flipped_bit_changes_a_manifest_unnoticed_and_each_copy_mends_the_other() {
    let (mut server, backups, _) = start_with_segment().await;
    let names = manifest_names(&server.back_up(&backups).await.id);
    let intact = backups.store.get(&names[0]).await.unwrap();
    let json = decompress(&intact).unwrap();
    for bit in 0..intact.len() * 8 {
        let mut flipped = intact.to_vec();
        flipped[bit / 8] ^= 1 << (bit % 8);
        assert!(decompress(&flipped).ok().is_none_or(|read| read == json), "bit {bit}");
    }

    for name in &names {
        backups.damage(name, ObjectDamage::Truncate(40)).await;
        server.back_up(&backups).await;
        assert_eq!(backups.store.get(name).await.unwrap(), intact);
    }
}

#[tokio::test]
async fn a_backup_follows_one_from_a_fast_clock() {
    let (mut server, backups, _) = start_with_segment().await;
    server.back_up_as_released(&backups, FUTURE_ID).await;
    let second = server.back_up(&backups).await;
    assert!(second.has_advanced_id());
    assert_eq!(newest_id(&backups).await, Some(second.id));

    let third = server.back_up(&backups).await;
    assert_eq!(server.prune(&backups, &third, 2).await.unwrap().deleted, [FUTURE_ID]);
    assert_eq!(newest_id(&backups).await, Some(third.id));
}

#[tokio::test]
async fn pruning_keeps_the_new_backup_and_renamed_ones_wherever_they_sort() {
    let (mut server, backups, _) = start_with_segment().await;
    server.back_up_as_released(&backups, "pinned").await;
    server.merge(&[1]).await;
    let created = server.back_up(&backups).await;
    server.back_up_as_released(&backups, FUTURE_ID).await;

    assert_eq!(server.prune(&backups, &created, 1).await.unwrap().deleted, [FUTURE_ID]);
    assert_eq!(newest_id(&backups).await, Some(created.id));
    assert_eq!(backups.restorable_lines().await, [1, 2]);
}

#[tokio::test]
async fn the_order_of_released_backups_is_checked_against_their_catalogs() {
    for (ids, newest) in [
        ([PAST_ID, LATER_PAST_ID], Some(LATER_PAST_ID)),
        ([PAST_ID, FUTURE_ID], Some(FUTURE_ID)),
        ([FUTURE_ID, PAST_ID], Some(PAST_ID)),
        ([LATER_PAST_ID, PAST_ID], None),
    ] {
        let (mut server, backups, _) = start_with_segment().await;
        for (line, id) in (3..).zip(ids) {
            server.flush(&[line]).await;
            server.back_up_as_released(&backups, id).await;
        }
        assert_eq!(newest_id(&backups).await.as_deref(), newest, "{ids:?}");
    }
}
