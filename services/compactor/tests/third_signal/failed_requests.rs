//! Fails each request to the store in turn. Once the store is well and the janitor has run, every row must be there, in
//! the running process and in the bucket alone.
//!
//! Each request fails once, and for good in two ways. The kinds of failure take turns; `OURO_SWEEP=full` tries all.

mod fixture;
mod stories;

use super::faulty_bucket::{FailureKind, FaultExtent, FaultInjector, RequestFault};
use super::process::{ToyProcess, call, wait_until};
use axum::http::Method;
use control::catalog::object_name::{OBJECT_FOLDERS, is_derived};
use control::credentials::CredentialState;
use control::state::AnyPart;
use fixture::{KEPT_GROUP, REMOVED_GROUP, SweepFixture};
use futures::future::LocalBoxFuture;
use futures::{FutureExt, StreamExt, stream};
use ouro_compactor::Compactor;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use telemetry::Exposition;

const KINDS: [FailureKind; 4] =
    [FailureKind::Refused, FailureKind::Unavailable, FailureKind::Hangs, FailureKind::Interrupted];
const EXTENTS: [FaultExtent; 3] = [FaultExtent::Once, FaultExtent::SameName, FaultExtent::AllRequests];
/// Most of a trial is spent waiting.
const CONCURRENT_TRIALS: usize = 8;

/// One run of a story, with at most one fault.
struct Trial<'a> {
    fixture: &'a SweepFixture,
    faults: FaultInjector,
    folder: &'a Path,
}

/// Arms the faults, and does some work until it has succeeded.
type Story = for<'a> fn(&'a Trial<'a>) -> LocalBoxFuture<'a, (ToyProcess, Compactor)>;

async fn sweep(story: Story, words: &[&str]) {
    let fixture = SweepFixture::prepare().await;
    let requests = run_trial(&fixture, story, words, None).await.numbered_requests();
    assert!(requests >= 10, "the story makes only {requests} requests");

    let is_full = std::env::var("OURO_SWEEP").is_ok_and(|value| value == "full");
    let mut faults = Vec::new();
    for request in 1..=requests {
        for (turn, extent) in EXTENTS.into_iter().enumerate() {
            let kinds = if is_full { &KINDS[..] } else { &KINDS[(request + turn) % KINDS.len()..][..1] };
            faults.extend(kinds.iter().map(|&kind| RequestFault { request, kind, extent }));
        }
    }

    let trials = faults.iter().map(|fault| run_trial(&fixture, story, words, Some(*fault)));
    let injectors: Vec<FaultInjector> = stream::iter(trials).buffer_unordered(CONCURRENT_TRIALS).collect().await;
    let failed = injectors.iter().filter_map(FaultInjector::failed_request).count();
    println!("{requests} requests, {} trials, {failed} with a failure", faults.len());
    assert!(failed > 0);
}

async fn run_trial(fixture: &SweepFixture, story: Story, words: &[&str], fault: Option<RequestFault>) -> FaultInjector {
    let folder = tempfile::tempdir().expect("a folder");
    let trial = Trial { fixture, faults: FaultInjector::new(fault), folder: folder.path() };
    let checked = async {
        let (process, compactor) = story(&trial).await;
        trial.faults.heal();
        check_nothing_lost(&process, &compactor, words).await;
        process.stop().await;
    };
    let is_passed = AssertUnwindSafe(checked).catch_unwind().await.is_ok();
    assert!(is_passed, "{fault:?}, which was {:?}", trial.faults.failed_request());
    trial.faults
}

async fn check_nothing_lost(process: &ToyProcess, compactor: &Compactor, words: &[&str]) {
    wait_for_janitor(process).await;
    assert_eq!(tokio::task::block_in_place(|| process.stored_words()), words);
    let mut metrics = Exposition::default();
    compactor.write_metrics(&mut metrics);
    assert!(metrics.metrics().iter().all(|metric| metric.name != "ouro_damaged_object_rows"), "an error is no damage");

    let snapshot = call(process.ingester.control().snapshot_router(), Method::GET, "/snapshot", "anonymous").await;
    let snapshot = String::from_utf8_lossy(&snapshot);
    assert!(snapshot.contains(KEPT_GROUP) && !snapshot.contains(REMOVED_GROUP), "{snapshot}");

    let rebuilt = integrity::rebuild_catalog(&process.store).await.expect("rebuilt");
    assert_eq!(rebuilt.faults, [""; 0]);
    assert!(rebuilt.catalog.blocks().eq(process.catalog().blocks()));
    let copy = integrity::part_copies::read_part_copy(&process.store, &AnyPart::new(CredentialState::default())).await;
    let credentials = copy.expect("read").expect("a copy").value().downcast::<CredentialState>().expect("its type");
    assert_eq!(Vec::from_iter(credentials.groups.keys()), [KEPT_GROUP]);
}

/// Waits until the bucket has only the objects of the catalog, and these are merged as far as they can be.
async fn wait_for_janitor(process: &ToyProcess) {
    let is_done = async || {
        let catalog = process.catalog();
        let mut is_tidy = catalog.segments().next().is_none() && catalog.merge_records().is_empty();
        for folder in OBJECT_FOLDERS {
            let listed = process.store.list(folder).await.unwrap_or_default();
            is_tidy &= listed.iter().all(|object| catalog.contains(&object.name) || is_derived(&object.name));
        }
        let has_copy = integrity::catalog_copies::find_newest_version(&process.store).await;
        is_tidy && has_copy.is_ok_and(|version| version >= Some(catalog.version()))
    };
    wait_until("the janitor has nothing left to do", is_done).await;
}
