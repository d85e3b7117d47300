//! A replica with the log and the bucket of an earlier release.

use super::*;
use documents::{are_documents_imported, are_folders_emptied};
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

const LEDGER: &str = r#"{"rules":1}"#;

fn owner() -> DocumentOwner {
    DocumentOwner::tenant(&tenant("a"))
}

/// It has a segment, a ledger and two documents.
async fn released_group(version: FeatureVersion) -> TestGroup {
    let group = TestGroup::open(tempfile::tempdir().expect("a folder"), ByteSize::mib(1024)).await;
    group.control.raise_version(version).await.expect("raised");
    group.flush().await;

    let store = group.store("objects");
    let ledger = ::integrity::compression::compress_json(&json!({"rules": 1})).expect("packed");
    store.put("retention/ledger.json.zst", ledger.into()).await.expect("written");
    for kind in ["dashboards", "links"] {
        store.put(&format!("{kind}/{}/x.json", owner().folder()), "{}".into()).await.expect("written");
    }
    group
}

fn assert_imported(group: &TestGroup) {
    let records = group.control.part::<DocumentRecords>();
    assert!(are_documents_imported(&records));
    assert!(["dashboards", "links"].iter().all(|kind| records.find_record(&owner(), kind, "x").is_some()));
    assert_eq!(group.control.part::<control::retention::StoredLedger>().text(), Some(LEDGER));
}

/// Drops the migration after so many polls.
async fn kill_migration(group: &TestGroup, mut polls: usize) {
    let store = group.store("objects");
    let restore = group.restore();
    let mut migration = pin!(restore.migrate(&store));
    poll_fn(|context| {
        polls -= 1;
        let polled = migration.as_mut().poll(context).map(|result| result.expect("migrated"));
        if polls == 0 { Poll::Ready(()) } else { polled }
    })
    .await;
}

#[tokio::test]
async fn no_member_is_served_until_a_migration_that_is_killed_again_and_again_has_ended() {
    let mut group = released_group(FeatureVersion(4)).await;
    for polls in 1.. {
        let catalog = group.client(Role::Querier).update(&PartCopy::<Catalog>::default(), Default::default()).await;
        if catalog.is_ok() {
            assert!(polls > 1);
            break;
        }
        let refusal = group.save_silence("a", "1", Some("quiet")).await.expect_err("no role works yet");
        assert!(refusal.code() == Code::Unavailable && refusal.message().contains("stop all members"), "{refusal}");

        kill_migration(&group, polls).await;
        group.host.shutdown().await;
        group = TestGroup::open(group.folder, ByteSize::mib(1024)).await;
    }
    assert_imported(&group);
    assert_eq!(group.control.feature_version(), FeatureVersion::SUPPORTED);
}

#[tokio::test]
async fn a_bucket_that_refuses_the_documents_does_not_stop_the_roles() {
    let group = released_group(FeatureVersion(4)).await;
    let store = group.store("objects");
    let obstacle = group.folder.path().join("objects/documents");
    std::fs::write(&obstacle, "").expect("written");

    group.restore().migrate(&store).await.expect("raised");
    assert_eq!(group.control.feature_version(), FeatureVersion::SUPPORTED);
    assert!(!are_documents_imported(&group.control.part()));

    std::fs::remove_file(obstacle).expect("removed");
    group.restore().import_released(&store).await.expect("imported");
    assert_imported(&group);
}

#[tokio::test]
async fn only_migrated_data_is_recovered_by_force() {
    let group = released_group(FeatureVersion(4)).await;
    assert!(crate::recovery::check_migrated(&group.control).is_err());
    group.restore().migrate(&group.store("objects")).await.expect("migrated");
    assert!(crate::recovery::check_migrated(&group.control).is_ok());
}

#[tokio::test]
async fn files_go_once_all_members_are_upgraded_and_the_bucket_has_their_records() {
    let group = released_group(FeatureVersion::FLOOR).await;
    let store = group.store("objects");
    let copier = StateCopier::new(group.control.clone(), store.clone());
    let count_files = async || store.list("links").await.expect("listed").len();
    for _ in 0..2 {
        assert!(!group.restore().import_released(&store).await.expect("imported"));
        copier.save_changes().await.expect("copied");
    }
    assert_imported(&group);
    assert_eq!(count_files().await, 1);

    group.restore().migrate(&store).await.expect("raised");
    assert!(group.restore().import_released(&store).await.expect("emptied"));
    assert!(are_folders_emptied(&group.control.part(), ""));
    assert_eq!((count_files().await, store.list("retention").await.expect("listed").len()), (0, 0));
    assert_imported(&group);
}

#[tokio::test]
async fn the_released_copy_of_rules_is_read_and_then_stops_its_releases() {
    let released = TestGroup::with_catalog(1, catalog_of(0)).await;
    released.save_silence("a", "1", Some("quiet")).await.expect("saved");
    let json = serde_json::to_vec(&released.control.part::<AlertingStore>()).expect("encoded");

    let group = TestGroup::new(2).await;
    let store = group.store("objects");
    store.put("alerting/documents.json", json.into()).await.expect("written");
    group.restore().restore_saved_parts(&store).await.expect("restored");
    group.restore().restore_catalog(catalog_of(0)).await.expect("restored");
    assert_eq!(group.documents_of("a"), released.documents_of("a"));

    StateCopier::new(group.control.clone(), store).save_changes().await.expect("copied");
    assert!(has_bytes(&group.folder.path().join("objects/alerting"), "needs a release"));
    assert!(has_bytes(&group.folder.path().join("objects/control"), "quiet"));
}
