//! Fails each request to the store in turn. Once the store is well and the janitor has run, every row must be there, in
//! the running process and in the bucket alone.
//!
//! Each request fails once and for good. The ways of failing take turns, and `OURO_SWEEP=full` tries all of them.

mod fixture;
mod stories;

use super::faulty_bucket::{FailureKind, FaultExtent, FaultInjector, RequestFault};
use super::process::{ToyProcess, call, wait_until};
use axum::http::Method;
use control::catalog::object_name::OBJECT_FOLDERS;
use control::credentials::CredentialState;
use control::state::AnyPart;
use fixture::{KEPT_GROUP, REMOVED_GROUP, SweepFixture};
use futures::future::LocalBoxFuture;
use futures::{FutureExt, StreamExt, stream};
use integrity::IntegrityError;
use integrity::part_copies::read_part_copy;
use objects::{ObjectStorage, ObjectStorageError};
use ouro_compactor::Compactor;
use std::cell::OnceCell;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::time::Duration;
use telemetry::Exposition;

const KINDS: [FailureKind; 4] =
    [FailureKind::Refused, FailureKind::Unavailable, FailureKind::Hangs, FailureKind::Interrupted];
const EXTENTS: [FaultExtent; 3] = [FaultExtent::Once, FaultExtent::SameName, FaultExtent::AllRequests];
/// Most of a trial is spent waiting.
const CONCURRENT_TRIALS: usize = 8;
/// With a shorter one, the trials spend their CPU time on looking for work.
const COMPACTOR_INTERVAL: Duration = Duration::from_millis(150);

/// One run of a story, with at most one fault.
struct Trial<'a> {
    fixture: &'a SweepFixture,
    faults: FaultInjector,
    folder: &'a Path,
    /// The bucket of the process, without faults.
    healthy_store: OnceCell<ObjectStorage>,
}

/// Arms the faults, and does some work until it has succeeded.
type Story = for<'a> fn(&'a Trial<'a>) -> LocalBoxFuture<'a, StoryEnd>;

enum StoryEnd {
    Running(Box<ToyProcess>, Compactor),
    /// The story has left the same objects as an earlier trial, which has started from them.
    KnownBucket,
}

async fn sweep(story: Story, words: &[&str]) {
    let fixture = SweepFixture::prepare().await;
    let requests = run_trial(&fixture, story, words, None).await.numbered_requests();
    // An import is the shortest story: two writes, the check of the owner after each, and a listing.
    assert!(requests >= 5, "the story makes only {requests} requests");

    let is_full = std::env::var("OURO_SWEEP").is_ok_and(|value| value == "full");
    let mut faults = Vec::new();
    for request in 1..=requests {
        for (position, extent) in EXTENTS.into_iter().enumerate() {
            for (turn, kind) in KINDS.into_iter().enumerate() {
                let has_extent_turn = extent == FaultExtent::Once || position == 1 + request % 2;
                if is_full || (has_extent_turn && turn == (request / 2 + position) % KINDS.len()) {
                    faults.push(RequestFault { request, kind, extent });
                }
            }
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
    let trial =
        Trial { fixture, faults: FaultInjector::new(fault), folder: folder.path(), healthy_store: OnceCell::new() };
    let checked = async {
        let StoryEnd::Running(process, compactor) = story(&trial).await else { return };
        trial.faults.heal();
        trial.check_rebuilt_catalog(&process).await;
        check_nothing_lost(&process, &compactor, words).await;
        process.stop().await;
    };
    let is_passed = AssertUnwindSafe(checked).catch_unwind().await.is_ok();
    assert!(is_passed, "{fault:?}, which was {:?}", trial.faults.failed_request());
    trial.faults
}

async fn check_nothing_lost(process: &ToyProcess, compactor: &Compactor, words: &[&str]) {
    assert_eq!(tokio::task::block_in_place(|| process.stored_words()), words);
    let mut metrics = Exposition::default();
    compactor.write_metrics(&mut metrics);
    assert!(metrics.metrics().iter().all(|metric| metric.name != "ouro_damaged_object_rows"), "an error is no damage");

    let snapshot = call(process.ingester.control().snapshot_router(), Method::GET, "/snapshot", "anonymous").await;
    let snapshot = String::from_utf8_lossy(&snapshot);
    assert!(snapshot.contains(KEPT_GROUP) && !snapshot.contains(REMOVED_GROUP), "{snapshot}");

    let kind = AnyPart::new(CredentialState::default());
    let mut copy = read_part_copy(&process.store, &kind).await;
    // The ingester may repeat a failed write just now, and delete the copy that was listed.
    if matches!(copy, Err(IntegrityError::Store(ObjectStorageError::NotFound { .. }))) {
        copy = read_part_copy(&process.store, &kind).await;
    }
    let credentials = copy.expect("read").expect("a copy").value().downcast::<CredentialState>().expect("its type");
    assert_eq!(Vec::from_iter(credentials.groups.keys()), [KEPT_GROUP]);
}

impl Trial<'_> {
    /// The compactor goes on, and may still merge blocks. So only a rebuild during which it did nothing is compared.
    async fn check_rebuilt_catalog(&self, process: &ToyProcess) {
        let is_compared = async || {
            self.wait_for_janitor(process).await;
            let catalog = process.catalog();
            let rebuilt = integrity::rebuild_catalog(&process.store).await.expect("rebuilt");
            let was_idle = catalog.merge_leases().is_empty() && process.catalog().version() == catalog.version();
            if was_idle {
                assert_eq!(rebuilt.faults, [""; 0]);
                assert_eq!(Vec::from_iter(rebuilt.catalog.blocks()), Vec::from_iter(catalog.blocks()));
            }
            was_idle
        };
        wait_until("the compactor is idle during a rebuild", is_compared).await;
    }

    /// Waits until all segments are merged, and the bucket has only the objects and a current copy of the catalog.
    async fn wait_for_janitor(&self, process: &ToyProcess) {
        let store = self.healthy_store.get().expect("the process was started");
        let is_done = async || {
            let catalog = process.catalog();
            if catalog.segments().next().is_some() || !catalog.merge_records().is_empty() {
                return false;
            }
            let mut listed = Vec::new();
            for folder in OBJECT_FOLDERS {
                listed.extend(store.list(folder).await.expect("listed"));
            }
            let copy_version = integrity::catalog_copies::find_newest_version(store).await.expect("listed");
            copy_version >= Some(catalog.version()) && listed.iter().all(|object| catalog.contains(&object.name))
        };
        wait_until("the janitor has nothing left to do", is_done).await;
    }
}
