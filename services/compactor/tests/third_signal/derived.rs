//! Derived objects follow their sources, are built again, and keep nothing of deleted rows.

use super::damage::delete_word;
use super::process::{ToyProcess, call, open_store, wait_until};
use super::toy::ToyRow;
use crate::{three_signals, wait_for_blocks};
use axum::http::Method;
use control::catalog::object_name::is_derived;
use integrity::backup::{BackupRepository, BackupRun, finish_restore, restore_objects};
use model::ByteSize;
use ouro_compactor::Compactor;
use std::path::Path;
use std::time::Duration;

const WORDS: [&str; 8] = ["w0", "w1", "w2", "w3", "w4", "w5", "w6", "w7"];

/// Returns when four blocks of two words are in one derived object. The number in a word is its age in hours.
async fn start_with_derived(folder: &Path, scrub_rate: ByteSize) -> (ToyProcess, Compactor) {
    let process = ToyProcess::start(folder, three_signals()).await;
    let compactor = process.start_compactor_with(|settings| {
        settings.block_bytes = ByteSize(1);
        settings.derive_bytes = ByteSize(1);
        settings.scrub_rate = scrub_rate;
    });
    for (age, word) in WORDS.iter().enumerate() {
        process.push("a", word, age as i64).await;
        process.flush().await;
        if age % 2 == 1 {
            wait_for_blocks(&process, age / 2 + 1).await;
        }
        wait_for_derived(&process, &WORDS[..=age]).await;
    }
    wait_until("the tier is merged", async || process.catalog().all_derived_objects().count() == 1).await;
    (process, compactor)
}

/// Returns the words of all derived objects in the bucket, sorted. `None` while one is outdated or unreadable.
async fn read_derived(process: &ToyProcess) -> Option<Vec<String>> {
    let catalog = process.catalog();
    let mut words = Vec::new();
    for object in process.store.list("blocks").await.ok()?.iter().filter(|object| is_derived(&object.name)) {
        catalog.derived_object(&object.name).filter(|entry| entry.sources.iter().all(|name| catalog.contains(name)))?;
        let sources: Vec<Vec<ToyRow>> = serde_json::from_slice(&process.store.get(&object.name).await.ok()?).ok()?;
        words.extend(sources.into_iter().flatten().map(|(_, word)| word));
    }
    words.sort();
    Some(words)
}

async fn wait_for_derived(process: &ToyProcess, words: &[&str]) {
    let has_words = async || read_derived(process).await.is_some_and(|found| found == words);
    wait_until(&format!("derived objects have {words:?}"), has_words).await;
}

fn derived_name(process: &ToyProcess) -> String {
    process.catalog().all_derived_objects().next().expect("an object").name.clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_and_expired_rows_leave_derived_objects() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, compactor) = start_with_derived(folder.path(), ByteSize(0)).await;
    let before = process.catalog();
    delete_word(&process, &compactor, "a", "w0").await;
    let after = process.catalog();
    assert!(after.all_derived_objects().flat_map(|entry| &entry.sources).all(|name| after.contains(name)));
    let rewritten = before.blocks().filter(|block| !after.contains(&block.name)).count();
    assert_eq!(rewritten, 1, "the others lack the word");
    wait_for_derived(&process, &WORDS[1..]).await;

    process.set_limits(r#"{"defaults": {"deletion": true, "retention": {"signal8": "330m"}}}"#);
    wait_for_derived(&process, &WORDS[1..6]).await;
    call(ouro_compactor::router(compactor), Method::POST, "/compactor/delete_tenant", "a").await;
    wait_for_derived(&process, &[]).await;
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delete_opens_no_block_that_a_derived_object_rules_out() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, compactor) = start_with_derived(folder.path(), ByteSize(0)).await;
    wait_until("the blocks are verified", async || process.catalog().merge_records().is_empty()).await;
    let before = process.catalog();
    for block in before.blocks() {
        process.store.put(&block.name, vec![0u8; block.bytes as usize].into()).await.expect("written");
    }

    delete_word(&process, &compactor, "a", "absent").await;
    assert!(before.blocks().all(|block| process.catalog().contains(&block.name)));
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn listings_and_merges_find_lost_and_damaged_objects() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, compactor) = start_with_derived(folder.path(), ByteSize(0)).await;
    process.store.delete(&derived_name(&process)).await.expect("deleted");
    wait_for_derived(&process, &WORDS).await;

    damage_derived(&process).await;
    delete_word(&process, &compactor, "a", "w0").await;
    wait_for_derived(&process, &WORDS[1..]).await;
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_background_check_finds_a_damaged_object() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, _) = start_with_derived(folder.path(), ByteSize::mib(10)).await;
    damage_derived(&process).await;
    wait_for_derived(&process, &WORDS).await;
    process.stop().await;
}

async fn damage_derived(process: &ToyProcess) {
    let name = derived_name(process);
    let mut data = process.store.get(&name).await.expect("read").to_vec();
    data[0] ^= 1;
    process.store.put(&name, data.into()).await.expect("written");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuilt_catalog_keeps_them_and_a_backup_does_not() {
    let [source, backups, target] = [(); 3].map(|()| tempfile::tempdir().expect("a folder"));
    let (process, _) = start_with_derived(source.path(), ByteSize(0)).await;
    let name = derived_name(&process);
    let is_kept =
        async || integrity::rebuild_catalog(&process.store).await.is_ok_and(|own| own.catalog.contains(&name));
    wait_until("the copy of the catalog has it", is_kept).await;

    let snapshot = call(process.ingester.control().snapshot_router(), Method::GET, "/snapshot", "anonymous").await;
    let snapshot = serde_json::from_slice(&snapshot).expect("a snapshot");
    let repository = BackupRepository::new(open_store(backups.path()), three_signals());
    let run = BackupRun::begin(&process.store, &repository).await.expect("begun");
    let manifest = run.copy_snapshot(snapshot, None, &|_| {}).await.expect("copied").manifest;
    process.stop().await;

    let store = open_store(target.path());
    restore_objects(&manifest, &repository, &store, &|_| {}).await.expect("restored");
    finish_restore(&manifest, &store).await.expect("finished");
    assert!(!integrity::rebuild_catalog(&store).await.expect("rebuilt").catalog.contains(&name));
    assert!(store.get(&name).await.is_err());
}

const NEVER: Duration = Duration::from_hours(1000);

/// Returns when two segments have derived objects, and a new process has merged them without building any.
async fn merge_without_deriving(folder: &Path, grace: Duration) -> (ToyProcess, Compactor) {
    let process = ToyProcess::start(folder, three_signals()).await;
    for word in &WORDS[..2] {
        process.push("a", word, 0).await;
        process.flush().await;
    }
    process.start_compactor_with(|settings| {
        settings.derive_bytes = ByteSize(1);
        settings.segment_age = NEVER;
    });
    wait_for_derived(&process, &WORDS[..2]).await;
    wait_until("the job has ended", async || process.catalog().merge_leases().is_empty()).await;
    process.stop().await;

    let process = ToyProcess::start(folder, three_signals()).await;
    let compactor = process.start_compactor_with(|settings| {
        settings.derive_bytes = ByteSize(0);
        settings.grace = grace;
    });
    wait_for_blocks(&process, 1).await;
    (process, compactor)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ancestor_outlasts_a_pause_and_a_restart_unless_it_is_damaged() {
    for is_damaged in [false, true] {
        let folder = tempfile::tempdir().expect("a folder");
        merge_without_deriving(folder.path(), NEVER).await.0.stop().await;
        let process = ToyProcess::start(folder.path(), three_signals()).await;
        wait_for_blocks(&process, 1).await;
        let ancestor = derived_name(&process);
        if is_damaged {
            damage_derived(&process).await;
        }

        process.start_compactor_with(|settings| {
            settings.derive_bytes = ByteSize(1);
            settings.grace = NEVER;
            settings.scrub_rate = ByteSize(0);
        });
        wait_until("the ancestor is removed", async || !process.catalog().contains(&ancestor)).await;
        // A small block that cannot inherit waits for its next merge.
        assert_eq!(process.catalog().all_derived_objects().count(), usize::from(!is_damaged));
        process.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unused_ancestor_is_removed_after_the_grace_period() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, _) = merge_without_deriving(folder.path(), Duration::from_millis(100)).await;
    wait_for_derived(&process, &[]).await;
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delete_does_not_wait_for_an_ancestor() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, compactor) = merge_without_deriving(folder.path(), NEVER).await;
    delete_word(&process, &compactor, "a", "w0").await;
    assert_eq!(process.catalog().all_derived_objects().count(), 0);
    process.stop().await;
}
