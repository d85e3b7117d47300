//! Objects that another history has written outlast the janitor, and an operator gets their rows back.

use super::gaps::{let_janitor_run, words_of_a_and_b};
use super::process::{ToyProcess, call, copy_folder, open_store, set_group, tenant, wait_until};
use super::toy::TOY;
use crate::{start_with_segments, three_signals, wait_for_blocks};
use axum::http::Method;
use control::deletes::DeleteCommand;
use integrity::ownership::OwnerMarker;
use integrity::reclaim_messages::ReclaimStep;
use model::TimeRange;
use model::clock::unix_millis;
use ouro_compactor::Compactor;
use std::path::Path;
use tempfile::TempDir;

fn new_folder() -> TempDir {
    tempfile::tempdir().expect("a folder")
}

/// Leaves a stopped installation with a block each of `a` and `b`, and a later segment of `a`.
async fn leave_installation(folder: &Path) {
    let process = start_with_segments(folder).await;
    process.start_compactor();
    wait_for_blocks(&process, 2).await;
    wait_until("the inputs are deleted", async || process.store.list("segments").await.expect("listed").is_empty())
        .await;
    process.stop().await;

    let process = ToyProcess::start(folder, three_signals()).await;
    set_group(&process, "old-team", Some(Default::default())).await;
    process.push("a", "last", 1).await;
    process.flush().await;
    process.stop().await;
}

async fn reclaim(compactor: &Compactor, discard: bool) {
    let router = ouro_compactor::router(compactor.clone());
    call(router.clone(), Method::GET, "/compactor/reclaim", "anonymous").await;
    let step = call(router, Method::POST, &format!("/compactor/reclaim?discard={discard}"), "anonymous").await;
    assert_eq!(serde_json::from_slice::<ReclaimStep>(&step).expect("JSON").failures, [""; 0]);
}

/// Waits until the bucket has only listed objects, and reads them after a restart.
async fn check_settled_words(process: ToyProcess, folder: &Path, want: &[&str]) {
    assert_eq!(process.catalog().gaps().next(), None);
    wait_until("the janitor has nothing left to do", async || {
        let listed = integrity::list_stored_objects(&process.store).await.expect("listed");
        let catalog = process.catalog();
        let is_idle = catalog.discarded_objects().count() + catalog.deletes().open_requests().count() == 0;
        is_idle && listed.iter().all(|object| catalog.contains(&object.name))
    })
    .await;
    process.stop().await;

    let process = ToyProcess::start(folder, three_signals()).await;
    process.store.check_owner().await.expect("the bucket is its own");
    assert_eq!(words_of_a_and_b(&process), want);
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_that_are_copied_in_stay_until_an_operator_decides() {
    let old = new_folder();
    leave_installation(old.path()).await;

    for (discard, want) in [(false, &["a/last", "a/new", "a/old", "b/new", "b/old"][..]), (true, &[])] {
        let new = new_folder();
        let process = ToyProcess::start(new.path(), three_signals()).await;
        copy_folder(&old.path().join("objects"), &new.path().join("objects"));
        let compactor = process.start_compactor_with(|settings| settings.fan_in = 1);
        for word in ["one", "two", "three"] {
            let_janitor_run(&process, word).await;
        }
        let moved_tokens = new.path().join("objects/control/foreign/control/state/credentials");
        wait_until("the old tokens are set aside", async || moved_tokens.exists()).await;
        assert_eq!(process.catalog().gaps().count(), 3);
        assert_eq!(process.catalog().find_gap(&tenant("c"), TOY, TimeRange::ALL), None);

        reclaim(&compactor, discard).await;
        check_settled_words(process, new.path(), want).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn blocks_return_without_any_catalog_and_an_open_delete_request_applies() {
    let folder = new_folder();
    leave_installation(folder.path()).await;
    for lost in ["objects/catalog", "raft"] {
        std::fs::remove_dir_all(folder.path().join(lost)).expect(lost);
    }
    OwnerMarker::write_vacant(&open_store(folder.path())).await.expect("written");

    let process = ToyProcess::start(folder.path(), three_signals()).await;
    assert_eq!(process.stored_words(), ["a/last"]);
    let compactor = process.start_compactor();
    let created = unix_millis();
    let end = created * TOY.units_per_milli();
    let request =
        DeleteCommand::Request { tenant: tenant("b"), signal: TOY, query: "old".into(), start: 0, end, created };
    compactor.commit_delete(request).await.expect("accepted");

    reclaim(&compactor, false).await;
    check_settled_words(process, folder.path(), &["a/last", "a/new", "a/old", "b/new"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disk_that_was_rolled_back_loses_neither_flushed_rows_nor_revocations() {
    for lost_words in [&["x"][..], &["x", "y", "z"]] {
        let [folder, snapshot] = [(); 2].map(|()| new_folder());
        let disk = folder.path().join("raft");
        let process = start_with_segments(folder.path()).await;
        set_group(&process, "former-team", Some(Default::default())).await;
        process.stop().await;
        copy_folder(&disk, snapshot.path());

        let process = ToyProcess::start(folder.path(), three_signals()).await;
        for word in lost_words {
            process.push("b", word, 1).await;
            process.flush().await;
        }
        set_group(&process, "former-team", None).await;
        process.stop().await;
        std::fs::remove_dir_all(&disk).expect("removed");
        copy_folder(snapshot.path(), &disk);

        let process = ToyProcess::start(folder.path(), three_signals()).await;
        wait_until("answers warn", async || process.catalog().gaps().count() == lost_words.len()).await;
        wait_until("the group is revoked again", async || {
            let state = call(process.ingester.control().snapshot_router(), Method::GET, "/snapshot", "anonymous").await;
            !String::from_utf8_lossy(&state).contains(r#""former-team":{"#)
        })
        .await;
        let compactor = process.start_compactor_with(|settings| settings.fan_in = 1);
        let_janitor_run(&process, "same indexes").await;

        reclaim(&compactor, false).await;
        let all = ["a/new", "a/old", "b/new", "b/old", "b/x", "b/y", "b/z"];
        check_settled_words(process, folder.path(), &all[..4 + lost_words.len()]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_disk_that_adopts_its_bucket_keeps_the_later_blocks() {
    let [folder, snapshot] = [(); 2].map(|()| new_folder());
    let disk = folder.path().join("raft");
    ToyProcess::start(folder.path(), three_signals()).await.stop().await;
    copy_folder(&disk, snapshot.path());
    leave_installation(folder.path()).await;
    std::fs::remove_dir_all(&disk).expect("removed");
    copy_folder(snapshot.path(), &disk);
    // This spares the wait for the heartbeat.
    OwnerMarker::write_vacant(&open_store(folder.path())).await.expect("written");

    // Each question of an import takes an epoch, until those of the later blocks are used again.
    let process = ToyProcess::start(folder.path(), three_signals()).await;
    let compactor = process.start_compactor_with(|settings| settings.fan_in = 1);
    for _ in 0..10 {
        let router = ouro_compactor::router(compactor.clone());
        call(router, Method::GET, "/compactor/import?tenant=a&signal=logs", "anonymous").await;
    }
    call(process.ingester.bucket_claims().router(), Method::POST, "/catalog/adopt", "anonymous").await;
    let_janitor_run(&process, "later").await;

    reclaim(&compactor, false).await;
    check_settled_words(process, folder.path(), &["a/last", "a/new", "a/old", "b/new", "b/old"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_that_takes_its_bucket_back_loses_no_row() {
    let [owner, other] = [(); 2].map(|()| new_folder());
    let process = start_with_segments(owner.path()).await;
    let segments = Vec::from_iter(process.catalog().segments().map(|segment| segment.name.clone()));
    process.push("a", "unflushed", 1).await;
    process.stop().await;
    // This spares the wait for the heartbeat.
    OwnerMarker::write_vacant(&open_store(owner.path())).await.expect("written");

    // The other process merges the owner's segments with its own, and deletes them.
    let process = ToyProcess::start_on(open_store(owner.path()), other.path(), three_signals()).await;
    process.push("b", "other", 1).await;
    process.flush().await;
    process.start_compactor_with(|settings| settings.fan_in = 3);
    wait_until("the inputs are deleted", async || process.store.list("segments").await.expect("listed").is_empty())
        .await;
    process.stop().await;

    let process = ToyProcess::start(owner.path(), three_signals()).await;
    process.store.check_owner().await.expect_err("the bucket is another's");
    process.push("a", "waiting", 1).await;
    OwnerMarker::write_vacant(&open_store(owner.path())).await.expect("written");
    call(process.ingester.bucket_claims().router(), Method::POST, "/catalog/adopt", "anonymous").await;
    for name in ["a", "b"] {
        assert!(process.catalog().find_gap(&tenant(name), TOY, TimeRange::ALL).is_some(), "{name}");
    }
    process.flush().await;

    let compactor = process.start_compactor_with(|settings| settings.accepted_losses.clone_from(&segments));
    reclaim(&compactor, false).await;
    wait_until("the replaced segments are given up", async || {
        segments.iter().all(|name| !process.catalog().contains(name))
    })
    .await;
    let all = ["a/new", "a/old", "a/unflushed", "a/waiting", "b/new", "b/old", "b/other"];
    check_settled_words(process, owner.path(), &all).await;
}
