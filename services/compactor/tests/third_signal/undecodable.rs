//! Rows that a bug makes unreadable stay until their own tenant ends them, and stop nobody else.

use super::damage::{damage_object, delete_word, request_delete, wait_for_report};
use super::process::{ToyProcess, tenant, wait_until};
use super::toy::{BuggyToySignal, ODD_WORD, TOY, ToySignal};
use crate::{start_with_segments, three_signals, wait_for_blocks};
use block::{ContainerMeta, SegmentReader};
use bytes::Bytes;
use control::deletes::DeleteCommand;
use integrity::carried_block::is_carried_block;
use model::clock::unix_millis;
use ouro_compactor::Compactor;
use signals::SignalRegistry;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

pub fn signals_with_bug() -> SignalRegistry {
    builtin_signals::default_registry().with::<BuggyToySignal>(ToySignal)
}

async fn start_with_bug(folder: &Path) -> ToyProcess {
    ToyProcess::start(folder, signals_with_bug()).await
}

/// Returns a process with two segments, and the name of the first. Its part of `b` cannot be decoded.
async fn start_with_odd_part(folder: &Path) -> (ToyProcess, String) {
    let process = start_with_bug(folder).await;
    for (name, word) in [("a", "old"), ("b", "old"), ("b", ODD_WORD)] {
        process.push(name, word, 5).await;
    }
    process.flush().await;
    let segment = process.catalog().segments().next().expect("a segment").name.clone();

    process.push("a", "new", 1).await;
    process.push("b", "new", 1).await;
    process.flush().await;
    (process, segment)
}

pub fn find_carried_block(process: &ToyProcess) -> Option<String> {
    process.catalog().blocks().map(|block| block.name.clone()).find(|name| is_carried_block(name))
}

async fn wait_until_inputs_are_deleted(process: &ToyProcess) {
    wait_until("no segment is left", async || process.store.list("segments").await.expect("listed").is_empty()).await;
}

/// Waits until the bucket has no segment, and the compactor reports the block that has the undecodable part.
async fn wait_until_carried(process: &ToyProcess, compactor: &Compactor) -> String {
    wait_until_inputs_are_deleted(process).await;
    let block = find_carried_block(process).expect("a carried block");
    wait_for_report(compactor, &block, &[("b", "undecodable")]).await;
    block
}

/// Returns all words that a program without the bug finds.
async fn read_after_upgrade(process: ToyProcess, folder: &Path) -> Vec<String> {
    process.stop().await;
    let process = ToyProcess::start(folder, three_signals()).await;
    let words = process.stored_words();
    process.stop().await;
    words
}

#[tokio::test(flavor = "multi_thread")]
async fn the_part_is_carried_once_and_merged_after_an_upgrade() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, _) = start_with_odd_part(folder.path()).await;
    let compactor = process.start_compactor();
    let block = wait_until_carried(&process, &compactor).await;
    delete_word(&process, &compactor, "a", "old").await;
    assert_eq!(compactor.counts().rebuilt_blocks.load(Relaxed), 0);
    process.stop().await;

    // No check of all objects is needed to report it again, and neither setting ends it.
    let process = start_with_bug(folder.path()).await;
    process.set_limits(r#"{"tenants": {"b": {"retention": {"shorter": [{"signal8": "old", "keep": "3h"}]}}}}"#);
    let compactor = process.start_compactor_with(|settings| {
        settings.accepted_losses.push(block.clone());
        settings.scrub_rate = model::ByteSize(0);
    });
    wait_for_report(&compactor, &block, &[("b", "undecodable")]).await;
    delete_word(&process, &compactor, "a", "other").await;
    assert_eq!(find_carried_block(&process), Some(block.clone()));
    process.stop().await;

    let process = ToyProcess::start(folder.path(), three_signals()).await;
    assert_eq!(process.stored_words(), ["a/new", "b/new", "b/odd", "b/old"]);
    let compactor = process.start_compactor();
    wait_until("the block is merged", async || find_carried_block(&process).is_none()).await;
    wait_for_report(&compactor, &block, &[]).await;
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accepting_the_loss_of_a_neighbour_keeps_the_part() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, segment) = start_with_odd_part(folder.path()).await;
    damage_object(&process, &segment).await;
    let compactor = process.start_compactor_with(|settings| settings.accepted_losses.push(segment));
    wait_until_carried(&process, &compactor).await;
    assert_eq!(read_after_upgrade(process, folder.path()).await, ["a/new", "b/new", "b/odd", "b/old"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_carried_block_that_is_damaged_is_carried_again_after_a_restart() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, _) = start_with_odd_part(folder.path()).await;
    process.start_compactor_with(|settings| settings.grace = Duration::from_hours(1));
    // The other segment is merged beside the rewrite. Left alone, it would wait for the end of its window.
    wait_until("both segments are replaced", async || process.catalog().segments().next().is_none()).await;
    process.stop().await;

    let process = start_with_bug(folder.path()).await;
    damage_object(&process, &find_carried_block(&process).expect("a block")).await;
    wait_until_carried(&process, &process.start_compactor()).await;
    assert_eq!(read_after_upgrade(process, folder.path()).await, ["a/new", "a/old", "b/new", "b/odd", "b/old"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delete_request_that_may_select_its_rows_waits_for_the_upgrade() {
    for is_carried_first in [false, true] {
        let folder = tempfile::tempdir().expect("a folder");
        let (process, _) = start_with_odd_part(folder.path()).await;
        let compactor = process.start_compactor();
        if is_carried_first {
            wait_until_carried(&process, &compactor).await;
        }
        hold_delete_request(&process, &compactor).await;
        process.stop().await;

        let process = ToyProcess::start(folder.path(), three_signals()).await;
        process.start_compactor();
        wait_until("the request is done", async || open_queries(&process).is_empty()).await;
        assert_eq!(read_after_upgrade(process, folder.path()).await, ["a/new", "a/old", "b/odd"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_gives_the_part_up_so_that_a_delete_request_finishes() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, _) = start_with_odd_part(folder.path()).await;
    let block = hold_delete_request(&process, &process.start_compactor()).await;
    process.stop().await;

    let process = start_with_bug(folder.path()).await;
    process.start_compactor_with(|settings| settings.accepted_losses.push(block));
    wait_until("the request is done", async || open_queries(&process).is_empty()).await;
    wait_until("no block of b is left", async || process.catalog().tenant_blocks(&tenant("b"), TOY).is_empty()).await;
    assert_eq!(read_after_upgrade(process, folder.path()).await, ["a/new", "a/old"]);
}

/// Requests to delete a word of the undecodable part, and then one that it lacks. Returns the carried block.
async fn hold_delete_request(process: &ToyProcess, compactor: &Compactor) -> String {
    for word in ["old", "new"] {
        request_delete(compactor, "b", word, unix_millis() * TOY.units_per_milli()).await;
    }
    wait_until("the later request is done", async || !open_queries(process).contains(&"new".to_owned())).await;
    let block = wait_until_carried(process, compactor).await;
    assert_eq!(open_queries(process), ["old"]);
    block
}

fn open_queries(process: &ToyProcess) -> Vec<String> {
    process.catalog().deletes().open_requests().map(|(_, request)| request.query.clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_retention_or_deletion_of_its_tenant_ends_the_part() {
    for is_deleted in [false, true] {
        let folder = tempfile::tempdir().expect("a folder");
        let (process, _) = start_with_odd_part(folder.path()).await;
        let compactor = process.start_compactor();
        let block = wait_until_carried(&process, &compactor).await;
        if is_deleted {
            let created = unix_millis();
            let end = created * TOY.units_per_milli();
            let request = DeleteCommand::Request {
                tenant: tenant("b"),
                signal: TOY,
                query: String::new(),
                start: i64::MIN,
                end,
                created,
            };
            compactor.commit_delete(request).await.expect("accepted");
        } else {
            process.set_limits(r#"{"tenants": {"b": {"retention": {"signal8": "3h"}}}}"#);
        }
        wait_until("the block is deleted", async || process.store.get(&block).await.is_err()).await;
        wait_for_report(&compactor, &block, &[]).await;
        assert_eq!(find_carried_block(&process), None);
        process.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_loss_marker_gives_way_to_the_intact_bytes_of_its_segment() {
    let folder = tempfile::tempdir().expect("a folder");
    let process = start_with_bug(folder.path()).await;
    process.push("b", ODD_WORD, 1).await;
    process.push("c", "new", 1).await;
    process.flush().await;

    // An earlier release has taken the part for damaged, and has dropped it for a neighbour's delete request.
    let segment = process.catalog().segments().next().expect("a segment").name.clone();
    let intact = damage_object(&process, &segment).await;
    let compactor = process.start_compactor_with(|settings| settings.grace = Duration::from_hours(1));
    delete_word(&process, &compactor, "c", "new").await;
    wait_for_report(&compactor, &segment, &[("b", "lost")]).await;
    process.stop().await;

    let process = start_with_bug(folder.path()).await;
    process.store.put(&segment, intact).await.expect("written");
    wait_until_carried(&process, &process.start_compactor()).await;
    assert_eq!(read_after_upgrade(process, folder.path()).await, ["b/odd"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_block_is_decoded_only_without_the_hash_of_its_writer() {
    for has_hash in [true, false] {
        let folder = tempfile::tempdir().expect("a folder");
        let process = start_with_segments(folder.path()).await;
        process.start_compactor_with(|settings| settings.grace = Duration::from_hours(1));
        wait_for_blocks(&process, 2).await;
        process.stop().await;

        let process = start_with_bug(folder.path()).await;
        let name = process.catalog().tenant_blocks(&tenant("b"), TOY)[0].name.clone();
        let mut data = write_odd_word(&process, &name).to_vec();
        if !has_hash {
            let hash_end = data.len() - 8;
            data[hash_end - 6..hash_end].fill(0);
        }
        process.store.put(&name, data.into()).await.expect("written");

        let compactor = process.start_compactor();
        wait_until_inputs_are_deleted(&process).await;
        wait_until("all objects are checked", async || compactor.counts().scrub_passes.load(Relaxed) > 0).await;
        wait_for_report(&compactor, &name, &[]).await;
        assert_eq!(process.catalog().contains(&name), has_hash);
        assert_eq!(read_after_upgrade(process, folder.path()).await.contains(&"b/old".to_owned()), !has_hash);
    }
}

/// Returns a block as a faulty encoder would have written it.
fn write_odd_word(process: &ToyProcess, name: &str) -> Bytes {
    let reader = SegmentReader::open(process.store.object(name)).expect("opens");
    let ContainerMeta::Block(meta) = reader.directory().meta.clone() else { panic!("{name} is no block") };
    let mut part = reader.copy_part(&tenant("b")).expect("read").expect("a part");
    part.sections[0].1 = String::from_utf8_lossy(&part.sections[0].1).replace("old", ODD_WORD).into();
    block::write_block(meta, part).0
}
