//! The compactor finds damaged and missing objects, works around them, and keeps reporting what is lost.

use super::process::{ToyProcess, tenant, wait_until};
use super::toy::TOY;
use crate::{start_with_segments, three_signals, wait_for_blocks};
use bytes::Bytes;
use control::catalog::MergeRecord;
use control::deletes::DeleteCommand;
use model::ByteSize;
use model::clock::unix_millis;
use ouro_compactor::Compactor;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use telemetry::Exposition;

/// Waits until the metric has exactly these tenants and conditions, all of one object.
pub async fn wait_for_report(compactor: &Compactor, object: &str, expected: &[(&str, &str)]) {
    let is_reported = async || {
        let mut out = Exposition::default();
        compactor.write_metrics(&mut out);
        let series = out.metrics().iter().filter(|metric| metric.name == "ouro_damaged_object_rows");
        let found = series.map(|metric| {
            ["object", "tenant", "condition"]
                .map(|name| &*metric.labels.iter().find(|own| own.0 == name).expect(name).1)
        });
        found.eq(expected.iter().map(|&(tenant, condition)| [object, tenant, condition]))
    };
    wait_until(&format!("{expected:?} is reported"), is_reported).await;
}

/// Damages the part of `a` in a segment. Returns its name and its intact bytes.
async fn damage_segment(process: &ToyProcess, position: usize) -> (String, Bytes) {
    let name = process.catalog().segments().nth(position).expect("a segment").name.clone();
    let intact = damage_object(process, &name).await;
    (name, intact)
}

pub async fn damage_object(process: &ToyProcess, name: &str) -> Bytes {
    let intact = process.store.get(name).await.expect("read");
    let mut data = intact.to_vec();
    data[8] ^= 1;
    process.store.put(name, data.into()).await.expect("written");
    intact
}

pub async fn delete_word(process: &ToyProcess, compactor: &Compactor, name: &str, word: &str) {
    delete_word_until(process, compactor, name, word, unix_millis() * TOY.units_per_milli()).await;
}

async fn delete_empty_range(process: &ToyProcess, compactor: &Compactor, name: &str) {
    delete_word_until(process, compactor, name, "old", 1).await;
}

async fn delete_word_until(process: &ToyProcess, compactor: &Compactor, name: &str, word: &str, end: i64) {
    request_delete(compactor, name, word, end).await;
    wait_until("the request is done", async || process.catalog().deletes().open_requests().next().is_none()).await;
}

pub async fn request_delete(compactor: &Compactor, name: &str, word: &str, end: i64) {
    let created = unix_millis();
    let request =
        DeleteCommand::Request { tenant: tenant(name), signal: TOY, query: word.into(), start: 0, end, created };
    compactor.commit_delete(request).await.expect("accepted");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_segment_waits_to_be_restored_while_others_are_merged() {
    let folder = tempfile::tempdir().expect("a folder");
    let process = start_with_segments(folder.path()).await;
    let (name, intact) = damage_segment(&process, 0).await;
    let compactor = process.start_compactor_with(|settings| settings.scrub_rate = ByteSize(0));
    wait_for_report(&compactor, &name, &[("a", "damaged")]).await;
    wait_until("the intact segment is merged", async || process.catalog().segments().count() == 1).await;

    process.store.delete(&name).await.expect("deleted");
    wait_for_report(&compactor, &name, &[("a", "missing"), ("b", "missing")]).await;
    process.store.put(&name, intact).await.expect("restored");
    wait_for_report(&compactor, &name, &[]).await;
    assert_eq!(process.stored_words(), ["a/new", "a/old", "b/new", "b/old"]);
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn delete_requests_finish_and_the_loss_is_reported_until_it_is_accepted() {
    let folder = tempfile::tempdir().expect("a folder");
    let process = start_with_segments(folder.path()).await;
    let (name, _) = damage_segment(&process, 0).await;
    let compactor = process.start_compactor_with(|settings| settings.fan_in = 8);
    delete_word(&process, &compactor, "b", "new").await;
    delete_word(&process, &compactor, "a", "other").await;
    assert_eq!(process.stored_words(), ["a/new", "b/old"]);
    wait_for_report(&compactor, &name, &[("a", "lost")]).await;
    wait_until("the segment is deleted", async || process.store.get(&name).await.is_err()).await;
    process.stop().await;

    let process = ToyProcess::start(folder.path(), three_signals()).await;
    let compactor = process.start_compactor_with(|settings| settings.accepted_losses.push(name.clone()));
    wait_until("the marker is gone", async || process.catalog().blocks().all(|block| block.rows > 0)).await;
    wait_for_report(&compactor, &name, &[]).await;
    process.stop().await;
}

/// Returns a process without a compactor, and a merge whose block of `a` is damaged and was not read back yet.
async fn start_with_damaged_block(folder: &Path) -> (ToyProcess, Arc<MergeRecord>) {
    let process = start_with_segments(folder).await;
    process.start_compactor_with(|settings| settings.grace = Duration::from_hours(1));
    wait_for_blocks(&process, 2).await;
    process.stop().await;

    let process = ToyProcess::start(folder, three_signals()).await;
    let merge = process.catalog().merge_records()[0].clone();
    damage_object(&process, &merge.blocks[&tenant("a")][0]).await;
    (process, merge)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_block_is_rebuilt_before_a_delete_request_gives_up_its_inputs() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, _) = start_with_damaged_block(folder.path()).await;
    let compactor = process.start_compactor_with(|settings| {
        settings.grace = Duration::from_hours(1);
        settings.scrub_rate = ByteSize(0);
    });

    delete_empty_range(&process, &compactor, "a").await;
    assert_eq!(process.stored_words(), ["a/new", "a/old", "b/new", "b/old"]);
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_block_that_cannot_be_rebuilt_holds_no_delete_request() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, merge) = start_with_damaged_block(folder.path()).await;
    damage_object(&process, &merge.of[0]).await;
    let compactor = process.start_compactor();

    delete_empty_range(&process, &compactor, "b").await;
    assert_eq!(process.store.list("segments").await.expect("listed").len(), 2);
    delete_empty_range(&process, &compactor, "a").await;
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn inputs_are_deleted_once_the_block_that_they_could_not_rebuild_is_gone() {
    let folder = tempfile::tempdir().expect("a folder");
    let (process, merge) = start_with_damaged_block(folder.path()).await;
    damage_object(&process, &merge.of[0]).await;
    let compactor = process.start_compactor();
    let damaged_merges = || compactor.counts().damaged_merges.load(Relaxed);
    wait_until("the rebuild has failed", async || damaged_merges() == 1).await;

    // The intact input still has this word, and the block of `b` still names that input.
    delete_word(&process, &compactor, "a", "new").await;
    wait_until("the inputs are deleted", async || process.store.list("segments").await.expect("listed").is_empty())
        .await;
    assert_eq!(damaged_merges(), 0);
    assert_eq!(process.stored_words(), ["b/new", "b/old"]);
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_background_check_continues_after_a_restart() {
    let folder = tempfile::tempdir().expect("a folder");
    let process = start_with_segments(folder.path()).await;
    let (name, _) = damage_segment(&process, 1).await;
    // Nothing is merged, and the rate allows one object in hours.
    let start = |process: &ToyProcess| {
        process.start_compactor_with(|settings| {
            settings.fan_in = 8;
            settings.scrub_rate = ByteSize(1);
        })
    };
    let compactor = start(&process);
    wait_until("the progress is saved", async || {
        !process.store.list("control/scrub-progress").await.expect("listed").is_empty()
    })
    .await;
    wait_for_report(&compactor, &name, &[]).await;
    process.stop().await;

    let process = ToyProcess::start(folder.path(), three_signals()).await;
    wait_for_report(&start(&process), &name, &[("a", "damaged")]).await;
    process.stop().await;
}
