//! The work during which requests fail.

use super::fixture::ALL_WORDS;
use super::{COMPACTOR_INTERVAL, StoryEnd, Trial, sweep};
use crate::damage::delete_word;
use crate::faulty_bucket::FaultInjector;
use crate::process::{ToyProcess, tenant, wait_until};
use crate::three_signals;
use crate::toy::ODD_WORD;
use crate::undecodable::{find_carried_block, signals_with_bug};
use axum::body::Body;
use axum::http::Request;
use block::BlockMeta;
use bytes::Bytes;
use futures::FutureExt;
use integrity::backup::{BackupError, BackupRepository, BackupRun, finish_restore, prune_backups, restore_objects};
use logs::{LogHead, LogStoreSettings};
use model::{BatchId, ByteSize, Signal};
use object_store::memory::InMemory;
use objects::ObjectStorage;
use ouro_compactor::Compactor;
use std::sync::Arc;
use tenancy::RequestCaller;
use tower::ServiceExt;
use wire::batch::BatchHeader;

impl Trial<'_> {
    async fn start_on(&self, objects: &Arc<InMemory>) -> ToyProcess {
        self.healthy_store.get_or_init(|| FaultInjector::default().open_store(objects));
        ToyProcess::start_on(self.faults.open_store(objects), self.folder, three_signals()).await
    }

    async fn start_and_arm(&self) -> ToyProcess {
        let process = self.start_on(&self.fixture.vacant_bucket().await).await;
        self.faults.arm();
        process
    }

    /// For stories whose work ends before the compactor begins.
    fn heal_and_compact(&self, process: ToyProcess) -> StoryEnd {
        // The janitor would fill such a gap, and hide that an error was taken for damage.
        assert_eq!(process.catalog().gaps().next(), None);
        self.faults.heal();
        let compactor = start_compactor(&process);
        StoryEnd::Running(process.into(), compactor)
    }

    async fn back_up(&self, source: &ObjectStorage, repository: &BackupRepository) -> Result<(), BackupError> {
        let snapshot = serde_json::from_slice(&self.fixture.snapshot)?;
        let run = BackupRun::begin(source, repository).await?;
        let manifest = run.copy_snapshot(snapshot, None, &|_| {}).await?.manifest;
        assert_eq!(manifest.missing, [""; 0]);
        repository.write_manifest(&manifest).await?;
        prune_backups(repository, source, &manifest, 1).await.map(drop)
    }

    async fn start_restored(&self, repository: &BackupRepository) -> StoryEnd {
        let objects = Arc::default();
        let target = self.faults.open_store(&objects);
        let is_restored = async || match restore_newest(repository, &target).await {
            // Only the response to the last request was lost.
            Err(BackupError::NotEmpty { .. }) => true,
            result => result.is_ok(),
        };
        wait_until("the backup is restored", is_restored).await;

        self.faults.heal();
        if self.fixture.has_seen(&target).await {
            return StoryEnd::KnownBucket;
        }
        self.heal_and_compact(self.start_on(&objects).await)
    }
}

fn start_compactor(process: &ToyProcess) -> Compactor {
    process.start_compactor_with(|settings| settings.interval = COMPACTOR_INTERVAL)
}

async fn restore_newest(repository: &BackupRepository, target: &ObjectStorage) -> Result<(), BackupError> {
    let id = repository.list_backups().await?.pop().expect("a backup");
    let manifest = repository.read_manifest(&id).await?;
    assert_eq!(restore_objects(&manifest, repository, target, &|_| {}).await?.lost_rows, []);
    finish_restore(&manifest, target).await
}

#[tokio::test(flavor = "multi_thread")]
async fn start_from_the_bucket() {
    async fn story(trial: &Trial<'_>) -> StoryEnd {
        let objects = trial.fixture.vacant_bucket().await;
        trial.faults.arm();
        trial.heal_and_compact(trial.start_on(&objects).await)
    }
    sweep(|trial| story(trial).boxed_local(), &ALL_WORDS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_of_an_outdated_replica() {
    async fn story(trial: &Trial<'_>) -> StoryEnd {
        trial.fixture.write_recovered_disk(trial.folder);
        trial.faults.arm();
        trial.heal_and_compact(trial.start_on(&trial.fixture.owned_bucket()).await)
    }
    sweep(|trial| story(trial).boxed_local(), &ALL_WORDS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn backup() {
    async fn story(trial: &Trial<'_>) -> StoryEnd {
        let source = trial.faults.open_store(&trial.fixture.owned_bucket());
        let repository = BackupRepository::new(trial.faults.open_store(&Arc::default()), three_signals());
        trial.faults.arm();
        // The second one shares the objects of the first, and deletes it.
        for _ in 0..2 {
            wait_until("the backup is complete", async || trial.back_up(&source, &repository).await.is_ok()).await;
        }
        trial.faults.heal();
        trial.start_restored(&repository).await
    }
    sweep(|trial| story(trial).boxed_local(), &ALL_WORDS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restore() {
    async fn story(trial: &Trial<'_>) -> StoryEnd {
        let source = FaultInjector::default().open_store(&trial.fixture.owned_bucket());
        let repository = BackupRepository::new(trial.faults.open_store(&Arc::default()), three_signals());
        trial.back_up(&source, &repository).await.expect("copied");
        trial.faults.arm();
        trial.start_restored(&repository).await
    }
    sweep(|trial| story(trial).boxed_local(), &ALL_WORDS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn merges() {
    async fn story(trial: &Trial<'_>) -> StoryEnd {
        let process = trial.start_and_arm().await;
        let compactor = start_compactor(&process);
        trial.wait_for_janitor(&process).await;
        StoryEnd::Running(process.into(), compactor)
    }
    sweep(|trial| story(trial).boxed_local(), &ALL_WORDS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn derived_objects() {
    async fn story(trial: &Trial<'_>) -> StoryEnd {
        let process = trial.start_and_arm().await;
        let compactor = process.start_compactor_with(|settings| {
            settings.interval = COMPACTOR_INTERVAL;
            settings.block_bytes = ByteSize(1);
            settings.derive_bytes = ByteSize(1);
        });
        let are_blocks_covered = async || {
            let catalog = process.catalog();
            let sources = Vec::from_iter(catalog.all_derived_objects().flat_map(|entry| &entry.sources));
            catalog.segments().next().is_none() && catalog.blocks().all(|block| sources.contains(&&block.name))
        };
        wait_until("all blocks have a derived object", are_blocks_covered).await;
        StoryEnd::Running(process.into(), compactor)
    }
    sweep(|trial| story(trial).boxed_local(), &ALL_WORDS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_undecodable_part_is_carried() {
    async fn story(trial: &Trial<'_>) -> StoryEnd {
        let objects = trial.fixture.vacant_bucket().await;
        let process = ToyProcess::start_on(trial.faults.open_store(&objects), trial.folder, signals_with_bug()).await;
        process.push("b", ODD_WORD, 1).await;
        process.flush().await;
        trial.faults.arm();
        process.start_compactor_with(|settings| {
            settings.interval = COMPACTOR_INTERVAL;
            // A failure can leave the segment without others to merge it with.
            settings.fan_in = 1;
        });
        wait_until("no segment is left", async || process.catalog().segments().next().is_none()).await;
        assert!(find_carried_block(&process).is_some());
        trial.faults.heal();
        process.stop().await;
        trial.heal_and_compact(trial.start_on(&objects).await)
    }
    let mut words = [&ALL_WORDS[..], &["b/odd"]].concat();
    words.sort_unstable();
    sweep(|trial| story(trial).boxed_local(), &words).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deletes() {
    async fn story(trial: &Trial<'_>) -> StoryEnd {
        let process = trial.start_and_arm().await;
        let compactor = start_compactor(&process);
        delete_word(&process, &compactor, "a", "new").await;
        StoryEnd::Running(process.into(), compactor)
    }
    sweep(|trial| story(trial).boxed_local(), &Vec::from_iter(ALL_WORDS.into_iter().filter(|word| *word != "a/new")))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn expiry() {
    async fn story(trial: &Trial<'_>) -> StoryEnd {
        let process = trial.start_and_arm().await;
        process.set_limits(r#"{"tenants": {"b": {"retention": {"signal8": "30m"}}}}"#);
        let compactor = start_compactor(&process);
        wait_until("the rows have expired", async || !process.catalog().tenants().contains(&tenant("b"))).await;
        trial.wait_for_janitor(&process).await;
        StoryEnd::Running(process.into(), compactor)
    }
    sweep(|trial| story(trial).boxed_local(), &ALL_WORDS[..4]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn imports() {
    async fn story(trial: &Trial<'_>) -> StoryEnd {
        let process = trial.start_and_arm().await;
        let compactor = start_compactor(&process);
        let upload = "/compactor/import?id=1&window=1&rows=1&total=1&read=1";
        for (path, body) in [(upload, encode_upload()), ("/compactor/import_done", Bytes::new())] {
            wait_until(path, async || post(&compactor, path, body.clone()).await).await;
        }
        StoryEnd::Running(process.into(), compactor)
    }
    sweep(|trial| story(trial).boxed_local(), &[&ALL_WORDS[..], &["c/1 other rows"]].concat()).await;
}

/// Returns whether the request has succeeded.
async fn post(compactor: &Compactor, path: &str, body: Bytes) -> bool {
    let request = Request::post(path).extension(RequestCaller::trusted_for("c")).body(Body::from(body));
    let response = ouro_compactor::router(compactor.clone()).oneshot(request.expect("a request")).await;
    let status = response.expect("an answer").status();
    assert!(!status.is_client_error(), "{path}: {status} tells the client not to try again");
    status.is_success()
}

/// A block with one line of the tenant `c`.
fn encode_upload() -> Bytes {
    let mut push = wire::loki::LokiPushBuilder::new();
    push.begin_stream(r#"{app="a"}"#);
    push.entry(1, "imported", None::<(&str, &str)>);
    let body = push.finish();
    let header = BatchHeader::of_loki_push(BatchId(1), tenant("c"), &body).expect("a push");

    let payload = Bytes::from(encoding::snappy::compress(&body));
    let head = LogHead::new(LogStoreSettings::default());
    head.apply(1, &header, &payload, Arc::new(payload.clone())).expect("applies");
    let part = head.freeze(1).encode().next().expect("a part").expect("encodes");
    let signal = Signal::Logs;
    let meta = BlockMeta { signal, level: 1, epoch: 0, created: 0, order: 0, after: 0, shard: 0, flushed: Vec::new() };
    block::write_block(meta, part).0
}
