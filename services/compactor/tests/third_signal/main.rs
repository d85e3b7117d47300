//! A signal that no service knows by name goes through the real ingester, compactor, catalog and backup.

mod damage;
mod derived;
mod failed_requests;
mod faulty_bucket;
mod gaps;
mod histories;
mod maintenance;
mod process;
mod toy;
mod undecodable;

use axum::http::Method;
use control::catalog::usage::{DayUsage, SignalUsage};
use control::deletes::DeleteCommand;
use control::state::FeatureVersion;
use integrity::backup::{BackupRepository, BackupRun, finish_restore, restore_objects};
use model::Signal;
use model::clock::unix_millis;
use process::{ToyProcess, call, open_store, tenant, wait_until};
use signals::SignalRegistry;
use toy::{TOY, ToySignal};

fn three_signals() -> SignalRegistry {
    builtin_signals::default_registry().with::<ToySignal>(ToySignal)
}

/// Starts a process with two segments of the tenants `a` and `b`.
async fn start_with_segments(folder: &std::path::Path) -> ToyProcess {
    let process = ToyProcess::start(folder, three_signals()).await;
    for (word, age_hours) in [("old", 5), ("new", 1)] {
        process.push("a", word, age_hours).await;
        process.push("b", word, age_hours).await;
        process.flush().await;
    }
    assert_eq!(process.catalog().segments().count(), 2);
    process
}

async fn wait_for_blocks(process: &ToyProcess, count: usize) {
    wait_until("segments are merged", async || process.catalog().segments().count() == 0).await;
    wait_until("blocks are final", async || process.catalog().blocks().count() == count).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_are_replayed_flushed_and_counted() {
    let folder = tempfile::tempdir().expect("a folder");
    let process = start_with_segments(folder.path()).await;
    process.push("a", "logged", 0).await;
    process.stop().await;

    let process = ToyProcess::start(folder.path(), three_signals()).await;
    process.flush().await;
    assert_eq!(process.stored_words(), ["a/logged", "a/new", "a/old", "b/new", "b/old"]);
    let catalog = process.catalog();
    let mut sent = (0, 0);
    for day in catalog.recent_usage_days() {
        let mut report = DayUsage::new();
        catalog.update_usage(&mut report, day, day);
        let usage = &report[&tenant("a")];
        assert!(usage.get(TOY).stored_bytes > 0);
        assert_eq!(Signal::INITIAL.map(|signal| usage.get(signal)), [SignalUsage::default(); 2]);
        sent = (sent.0 + usage.get(TOY).rows, sent.1 + usage.get(TOY).raw_bytes);
    }
    assert_eq!(sent, (3, 12));
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn usage_lacks_copies_and_keeps_expired_rows() {
    let folder = tempfile::tempdir().expect("a folder");
    let process = ToyProcess::start_with_shards(open_store(folder.path()), folder.path(), three_signals(), 2).await;
    process.push("a", "old", 5).await;
    let time = unix_millis() * TOY.units_per_milli();
    for shard in 0..2 {
        process.push_to_shard(shard, "a", "new", time).await;
    }
    process.flush().await;
    process.set_limits(r#"{"tenants": {"a": {"retention": {"signal8": "3h"}}}}"#);
    process.start_compactor_with(|settings| settings.fan_in = 1);
    wait_until("the segments are merged", async || process.catalog().segments().count() == 0).await;
    assert_eq!(process.stored_words(), ["a/new", "a/new"]);

    let catalog = process.catalog();
    let day = catalog.recent_usage_days().next().expect("a day");
    let mut report = DayUsage::new();
    catalog.update_usage(&mut report, day, day);
    let usage = report[&tenant("a")].get(TOY);
    assert_eq!((usage.rows, usage.raw_bytes), (2, 6));
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn usage_counts_a_row_and_a_series_once_across_shards() {
    let folder = tempfile::tempdir().expect("a folder");
    let process = ToyProcess::start_with_shards(open_store(folder.path()), folder.path(), three_signals(), 2).await;
    process.start_compactor_with(|settings| settings.fan_in = 1);
    let time = unix_millis() * TOY.units_per_milli();
    for (shard, words) in [(0, ["first", "resent"]), (1, ["resent", "last"])] {
        for word in words {
            process.push_to_shard(shard, "a", word, time).await;
        }
        process.flush().await;
        wait_until("the segment is merged", async || process.catalog().segments().count() == 0).await;
    }
    wait_until("the series are counted", async || process.catalog().due_series_counts().is_empty()).await;

    let catalog = process.catalog();
    let mut days = Vec::new();
    for day in catalog.recent_usage_days() {
        let mut report = DayUsage::new();
        catalog.update_usage(&mut report, day, day);
        let usage = report[&tenant("a")].get(TOY);
        days.push((usage.rows, usage.series));
    }
    // Midnight may have passed between the flushes.
    assert!(days == [(3, 3)] || days == [(2, 2), (1, 2)], "{days:?}");
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn segments_are_merged_and_rows_expire() {
    let folder = tempfile::tempdir().expect("a folder");
    let process = start_with_segments(folder.path()).await;
    process.set_limits(r#"{"tenants": {"b": {"retention": {"signal8": "3h"}}}}"#);
    process.start_compactor();
    wait_for_blocks(&process, 2).await;
    assert_eq!(process.stored_words(), ["a/new", "a/old", "b/new"]);
    let has_no_segments = async || process.store.list("segments").await.expect("listed").is_empty();
    wait_until("the blocks are verified and their inputs deleted", has_no_segments).await;

    process.set_limits(r#"{"tenants": {"b": {"retention": {"signal8": "30m"}}}}"#);
    wait_for_blocks(&process, 1).await;
    assert_eq!(process.stored_words(), ["a/new", "a/old"]);

    process.set_limits(r#"{"tenants": {"a": {"retention": {"shorter": [{"signal8": "old", "keep": "30m"}]}}}}"#);
    wait_until("the block is rewritten", async || process.catalog().blocks().all(|block| block.rows == 1)).await;
    assert_eq!(process.stored_words(), ["a/new"]);
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_and_tenants_are_deleted() {
    let folder = tempfile::tempdir().expect("a folder");
    let process = start_with_segments(folder.path()).await;
    process.set_limits(r#"{"defaults": {"deletion": true}}"#);
    let compactor = process.start_compactor();
    wait_for_blocks(&process, 2).await;
    let open_signals = || process.catalog().deletes().open_requests().map(|(_, open)| open.signal).collect::<Vec<_>>();

    let query = "old".to_owned();
    let request = DeleteCommand::Request {
        tenant: tenant("a"),
        signal: TOY,
        query,
        start: 0,
        end: i64::MAX,
        created: unix_millis(),
    };
    compactor.commit_delete(request).await.expect("accepted");
    wait_until("the request is processed", async || open_signals().is_empty()).await;
    assert_eq!(process.stored_words(), ["a/new", "b/new", "b/old"]);

    process.push("b", "unflushed", 1).await;
    call(ouro_compactor::router(compactor), Method::POST, "/compactor/delete_tenant", "b").await;
    wait_for_blocks(&process, 1).await;
    assert!(open_signals().contains(&TOY), "the head still has a row");
    process.flush().await;
    wait_until("the tenant is deleted", async || open_signals().is_empty()).await;
    assert_eq!(process.stored_words(), ["a/new"]);
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_is_restored_and_continued() {
    let [source, backups, target] = [(); 3].map(|()| tempfile::tempdir().expect("a folder"));
    let process = start_with_segments(source.path()).await;
    process.start_compactor();
    wait_for_blocks(&process, 2).await;
    process.push("a", "segment", 0).await;
    process.flush().await;
    let snapshot = call(process.ingester.control().snapshot_router(), Method::GET, "/snapshot", "anonymous").await;
    let snapshot = serde_json::from_slice(&snapshot).expect("a snapshot");
    let repository = BackupRepository::new(open_store(backups.path()), three_signals());
    let run = BackupRun::begin(&process.store, &repository).await.expect("begun");
    let manifest = run.copy_snapshot(snapshot, None, &|_| {}).await.expect("copied").manifest;
    process.stop().await;

    restore_objects(&manifest, &repository, &open_store(target.path()), &|_| {}).await.expect("restored");
    finish_restore(&manifest, &open_store(target.path())).await.expect("finished");
    let process = ToyProcess::start(target.path(), three_signals()).await;
    process.push("b", "later", 0).await;
    process.flush().await;
    assert_eq!(process.stored_words(), ["a/new", "a/old", "a/segment", "b/later", "b/new", "b/old"]);
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signal_gets_no_shards_before_its_feature_version() {
    let folder = tempfile::tempdir().expect("a folder");
    let signals = builtin_signals::default_registry().with(ToySignal::<{ FeatureVersion::SUPPORTED.0 + 1 }>);
    let process = ToyProcess::start(folder.path(), signals).await;
    let shards = process.ingester.control().table().borrow().readable();
    assert!(shards.signals().eq(Signal::BUILT_IN), "{shards:?}");
    process.stop().await;
}
