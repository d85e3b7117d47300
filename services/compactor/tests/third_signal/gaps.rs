//! What a rebuild cannot place outlasts the janitor, and returns with its objects.

use super::process::{ToyProcess, open_store, tenant, wait_until};
use super::toy::TOY;
use crate::{start_with_segments, three_signals, wait_for_blocks};
use bytes::Bytes;
use control::catalog::ObjectName;
use control::deletes::DeleteCommand;
use integrity::ownership::OwnerMarker;
use model::clock::unix_millis;
use std::path::Path;

/// Starts with an empty disk, after a segment was replaced or removed. Returns its name and its bytes.
async fn restart_without(folder: &Path, position: usize, remains: Option<&'static str>) -> (ToyProcess, String, Bytes) {
    let process = start_with_segments(folder).await;
    let name = process.catalog().segments().nth(position).expect("a segment").name.clone();
    let intact = process.store.get(&name).await.expect("read");
    match remains {
        Some(text) => process.store.put(&name, text.into()).await.expect("written"),
        None => process.store.delete(&name).await.expect("deleted"),
    }
    (restart_with_empty_disk(process, folder).await, name, intact)
}

pub async fn restart_with_empty_disk(process: ToyProcess, folder: &Path) -> ToyProcess {
    process.stop().await;
    std::fs::remove_dir_all(folder.join("raft")).expect("the disk is lost");
    OwnerMarker::write_vacant(&open_store(folder)).await.expect("written");
    ToyProcess::start(folder, three_signals()).await
}

/// Flushes a row, and waits until the janitor has deleted its segment after a merge.
pub async fn let_janitor_run(process: &ToyProcess, word: &str) {
    process.push("c", word, 1).await;
    process.flush().await;
    process.push("c", word, 2).await;
    process.flush().await;
    let listed = process.store.list("segments").await.expect("listed");
    let is_own = |name: &str| ObjectName::parse(name).is_some_and(|name| name.history() == process.catalog().history());
    let newest = listed.into_iter().map(|object| object.name).filter(|name| is_own(name)).max();
    let is_deleted = async || match &newest {
        Some(name) => process.store.get_if_exists(name).await.expect("read").is_none(),
        None => true,
    };
    wait_until("the janitor has deleted a later segment", is_deleted).await;
}

pub fn words_of_a_and_b(process: &ToyProcess) -> Vec<String> {
    process.stored_words().into_iter().filter(|word| !word.starts_with("c/")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_segment_that_returns_is_placed_and_deleted_rows_stay_deleted() {
    // The last segment leaves no trace when it is missing.
    for (position, remains, gaps) in [(0, Some("damaged"), 1), (0, None, 1), (1, Some(""), 1), (1, None, 0)] {
        let folder = tempfile::tempdir().expect("a folder");
        let (process, name, intact) = restart_without(folder.path(), position, remains).await;
        assert_eq!((process.catalog().gaps().count(), process.stored_words().len()), (gaps, 2), "{name} {remains:?}");

        let compactor = process.start_compactor_with(|settings| settings.fan_in = 1);
        let created = unix_millis();
        let end = created * TOY.units_per_milli();
        let query = "old".to_owned();
        let request = DeleteCommand::Request { tenant: tenant("a"), signal: TOY, query, start: 0, end, created };
        compactor.commit_delete(request).await.expect("accepted");
        let_janitor_run(&process, "later").await;
        let kept = process.store.get_if_exists(&name).await.expect("read");
        assert_eq!(kept, remains.map(Bytes::from));

        process.store.put(&name, intact).await.expect("restored");
        let is_merged = async || process.store.get_if_exists(&name).await.expect("read").is_none();
        wait_until("the segment is placed and merged", is_merged).await;
        wait_until("the request is done", async || process.catalog().deletes().open_requests().next().is_none()).await;
        assert_eq!(process.catalog().gaps().count(), 0);
        process.stop().await;

        let process = ToyProcess::start(folder.path(), three_signals()).await;
        assert_eq!(words_of_a_and_b(&process), ["a/new", "b/new", "b/old"], "{name} {remains:?}");
        process.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn blocks_without_a_copy_of_the_catalog_stay_until_their_loss_is_accepted() {
    let folder = tempfile::tempdir().expect("a folder");
    let process = start_with_segments(folder.path()).await;
    process.start_compactor();
    wait_for_blocks(&process, 2).await;
    wait_until("the inputs are deleted", async || process.store.list("segments").await.expect("listed").is_empty())
        .await;
    let blocks = process.store.list("blocks").await.expect("listed");
    process.stop().await;
    std::fs::remove_dir_all(folder.path().join("objects/catalog")).expect("the copies are lost");
    std::fs::remove_dir_all(folder.path().join("raft")).expect("the disk is lost");
    OwnerMarker::write_vacant(&open_store(folder.path())).await.expect("written");

    let mut process = ToyProcess::start(folder.path(), three_signals()).await;
    for word in ["after one rebuild", "after two"] {
        process.start_compactor_with(|settings| settings.fan_in = 1);
        let_janitor_run(&process, word).await;
        assert!(blocks.iter().all(|block| process.catalog().gaps().any(|gap| gap.name == block.name)));
        assert!(blocks.iter().all(|block| folder.path().join("objects").join(&block.name).exists()));
        process = restart_with_empty_disk(process, folder.path()).await;
    }

    let accepted = blocks.iter().map(|block| block.name.clone()).filter(|name| name.starts_with("blocks/a/"));
    process.start_compactor_with(|settings| settings.accepted_losses.extend(accepted));
    wait_until("one is deleted", async || process.store.list("blocks/a").await.expect("listed").is_empty()).await;
    assert_eq!(process.store.list("blocks/b").await.expect("listed").len(), 1);
    process.stop().await;
}
