//! The bucket refuses writes, or loses what a start from it needs.

use super::faulty_bucket::FaultInjector;
use super::gaps::{let_janitor_run, restart_with_empty_disk};
use super::process::{ToyProcess, call, set_group, wait_until};
use crate::{start_with_segments, three_signals, wait_for_blocks};
use axum::http::Method;
use objects::VersionedObject;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

async fn list_names(process: &ToyProcess, folder: &str) -> Vec<String> {
    process.store.list(folder).await.expect("listed").into_iter().map(|object| object.name).collect()
}

/// Starts with a segment of `a` and one of `b`.
async fn start_on_full_bucket(folder: &std::path::Path, refused_prefix: &'static str) -> (ToyProcess, FaultInjector) {
    let faults = FaultInjector::default();
    let process = ToyProcess::start_on(faults.open_store(&Arc::default()), folder, three_signals()).await;
    for tenant in ["a", "b"] {
        process.push(tenant, "old", 5).await;
        process.flush().await;
    }
    faults.refuse_writes(Some(refused_prefix));
    (process, faults)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shorter_retention_makes_room_while_all_writes_fail() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, _) = start_on_full_bucket(folder.path(), "").await;
    let compactor = process.start_compactor_with(|settings| settings.retention_delay = Duration::from_hours(48));

    process.set_limits(r#"{"tenants": {"b": {"retention": {"signal8": "3h"}}}}"#);
    call(ouro_compactor::router(compactor), Method::POST, "/compactor/confirm?tenant=b", "anonymous").await;
    wait_until("the expired segment is deleted", async || list_names(&process, "segments").await.len() == 1).await;
    assert_eq!(tokio::task::block_in_place(|| process.stored_words()), ["a/old"]);
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_tenant_makes_room_although_a_merge_keeps_failing() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, faults) = start_on_full_bucket(folder.path(), "blocks/c").await;
    process.set_limits(r#"{"defaults": {"deletion": true}}"#);
    let compactor = process.start_compactor();
    wait_for_blocks(&process, 2).await;
    process.push("c", "unmerged", 1).await;
    process.flush().await;

    faults.refuse_writes(Some(""));
    call(ouro_compactor::router(compactor), Method::POST, "/compactor/delete_tenant", "b").await;
    wait_until("its block is deleted", async || list_names(&process, "blocks/b").await.is_empty()).await;
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn inputs_stay_until_a_copy_of_the_catalog_lists_their_blocks() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, faults) = start_on_full_bucket(folder.path(), "catalog/").await;
    process.start_compactor();
    wait_for_blocks(&process, 2).await;
    wait_until("the blocks are verified", async || process.catalog().merge_records().is_empty()).await;

    process.set_limits(r#"{"tenants": {"b": {"retention": {"signal8": "3h"}}}}"#);
    wait_until("the expired block is deleted", async || list_names(&process, "blocks/b").await.is_empty()).await;
    let rebuilt = integrity::rebuild_catalog(&process.store).await.expect("rebuilt").catalog;
    assert_eq!(Vec::from_iter(rebuilt.tenants().into_iter().map(|tenant| tenant.as_str())), ["a"]);

    faults.refuse_writes(None);
    wait_until("the input is deleted", async || list_names(&process, "segments").await.is_empty()).await;
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_input_that_is_put_back_stays_while_its_block_is_missing() {
    let folder = tempfile::tempdir().expect("a folder");
    let process = start_with_segments(folder.path()).await;
    let input = list_names(&process, "segments").await.remove(0);
    let input_data = process.store.get(&input).await.expect("read");
    process.start_compactor();
    wait_until("the inputs are deleted", async || list_names(&process, "segments").await.is_empty()).await;

    let block = list_names(&process, "blocks/a").await.remove(0);
    let block_data = process.store.get(&block).await.expect("read");
    process.store.delete(&block).await.expect("deleted");
    process.store.put(&input, input_data).await.expect("written");
    let_janitor_run(&process, "later").await;
    assert!(list_names(&process, "segments").await.contains(&input));

    process.store.put(&block, block_data).await.expect("written");
    wait_until("it is deleted again", async || list_names(&process, "segments").await.is_empty()).await;
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_start_needs_is_written_again() {
    const FOLDERS: [&str; 3] = ["catalog", "control/state/credentials", "alerting"];
    let folder = tempfile::tempdir().expect("a folder");
    let process = start_with_segments(folder.path()).await;
    set_group(&process, "kept-group", Some(Default::default())).await;
    process.start_compactor();
    wait_until("the inputs are deleted", async || list_names(&process, "segments").await.is_empty()).await;

    let are_intact = async || {
        for folder in FOLDERS {
            let Some(newest) = list_names(&process, folder).await.into_iter().max() else { return false };
            if process.store.get_if_exists(&newest).await.expect("read").is_none_or(|data| data == "damaged") {
                return false;
            }
        }
        true
    };
    for is_lost in [true, false] {
        wait_until("all copies are intact", &are_intact).await;
        for folder in FOLDERS {
            for name in list_names(&process, folder).await {
                match is_lost {
                    true => process.store.delete(&name).await.expect("deleted"),
                    false => process.store.put(&name, "damaged".into()).await.expect("written"),
                }
            }
        }
    }
    wait_until("all copies are intact", &are_intact).await;

    let process = restart_with_empty_disk(process, folder.path()).await;
    assert_eq!(process.stored_words(), ["a/new", "a/old", "b/new", "b/old"]);
    let state = call(process.ingester.control().snapshot_router(), Method::GET, "/snapshot", "anonymous").await;
    assert!(String::from_utf8_lossy(&state).contains("kept-group"));
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_ledger_of_an_older_release_is_continued_and_removed() {
    let folder = tempfile::tempdir().expect("a folder");
    let process = start_with_segments(folder.path()).await;
    let limits = r#"{"tenants": {"b": {"retention": {"signal8": "30m"}}}}"#;
    process.set_limits(limits);
    process.start_compactor();
    wait_for_blocks(&process, 1).await;
    let read_ledger = async || {
        let state = call(process.ingester.control().snapshot_router(), Method::GET, "/snapshot", "anonymous").await;
        let state: Value = serde_json::from_slice(&state).expect("JSON");
        serde_json::from_str::<Value>(state["retention_ledger"]["text"].as_str()?).ok()
    };
    wait_until("the ledger is stored", async || read_ledger().await.is_some()).await;
    let ledger = integrity::compression::compress_json(&read_ledger().await).expect("packed");
    process.stop().await;

    // Without that ledger, the retention would count as new, and wait.
    let folder = tempfile::tempdir().expect("a folder");
    let process = start_with_segments(folder.path()).await;
    VersionedObject::new("retention/ledger").write(&process.store, ledger.into()).await.expect("written");
    let process = restart_with_empty_disk(process, folder.path()).await;
    process.set_limits(limits);
    process.start_compactor_with(|settings| settings.retention_delay = Duration::from_hours(48));
    wait_for_blocks(&process, 1).await;
    wait_until("the old ledger is deleted", async || list_names(&process, "retention").await.is_empty()).await;
    process.stop().await;
}
