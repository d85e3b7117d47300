//! Fake shards that record appended batches and return prepared results.

use control::tenant_route::TenantRoute;
use futures::future::BoxFuture;
use model::{Reason, ShardCounts, ShardId, Signal, TenantId};
use ouro_distributor::{AppendError, AppendOutcome, ShardAppender};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use tokio::sync::Semaphore;
use tokio::time::Instant;
use wire::batch::{ShardBatch, ShardLogEntry};

type AppendResult = Result<Vec<AppendOutcome>, AppendError>;

pub struct RecordingShards {
    entries: Mutex<Vec<(ShardId, Vec<ShardBatch>)>>,
    results: Mutex<VecDeque<AppendResult>>,
    /// The route of each batch.
    pub routes: Mutex<Vec<u64>>,
    pub taken_routes: Mutex<Vec<TenantRoute>>,
    /// If set, the shards keep this route, and return the batches of any other.
    pub kept_route: Mutex<Option<TenantRoute>>,
    /// The index of a shard that never answers.
    pub silent_shard: Mutex<Option<u32>>,
    /// Each append takes a permit before it returns.
    pub append_permits: Semaphore,
    pub is_remote: AtomicBool,
    pub prefers_zstd: AtomicBool,
    pub accepts_zstd: AtomicBool,
    pub trace_shards: AtomicU32,
    pub shards_by_load: AtomicU32,
}

impl RecordingShards {
    pub fn new() -> Arc<RecordingShards> {
        RecordingShards::with_permits(Semaphore::MAX_PERMITS)
    }

    pub fn with_permits(open: usize) -> Arc<RecordingShards> {
        Arc::new(RecordingShards {
            entries: Mutex::default(),
            results: Mutex::default(),
            routes: Mutex::default(),
            taken_routes: Mutex::default(),
            kept_route: Mutex::default(),
            silent_shard: Mutex::default(),
            append_permits: Semaphore::new(open),
            is_remote: AtomicBool::new(false),
            prefers_zstd: AtomicBool::new(false),
            accepts_zstd: AtomicBool::new(true),
            trace_shards: AtomicU32::new(4),
            shards_by_load: AtomicU32::new(1),
        })
    }

    /// Queues the result for a later append. Appends without a queued result succeed.
    pub fn queue_result(&self, answer: AppendResult) {
        self.results.lock().expect("not poisoned").push_back(answer);
    }

    pub fn entries(&self) -> Vec<(ShardId, Vec<ShardBatch>)> {
        self.entries.lock().expect("not poisoned").clone()
    }

    pub fn batches(&self) -> Vec<(ShardId, ShardBatch)> {
        let entries = self.entries().into_iter();
        entries.flat_map(|(shard, batches)| batches.into_iter().map(move |batch| (shard, batch))).collect()
    }

    /// Returns the only recorded batch.
    pub fn only_batch(&self) -> ShardBatch {
        let mut batches = self.batches();
        assert_eq!(batches.len(), 1);
        batches.remove(0).1
    }
}

impl ShardAppender for RecordingShards {
    fn shards(&self) -> ShardCounts {
        ShardCounts::default().with_count(Signal::Traces, self.trace_shards.load(Relaxed))
    }

    fn shards_by_load(&self, _: &TenantId, _: Signal) -> u32 {
        self.shards_by_load.load(Relaxed)
    }

    fn is_remote(&self) -> bool {
        self.is_remote.load(Relaxed)
    }

    fn prefers_zstd(&self) -> bool {
        self.prefers_zstd.load(Relaxed)
    }

    fn accepts_zstd(&self, _: ShardId) -> bool {
        self.accepts_zstd.load(Relaxed)
    }

    /// As if the tenant's home shard were down.
    fn list_guest(&self, _: ShardId, _: TenantId, _: Instant) -> BoxFuture<'_, Result<(), AppendError>> {
        Box::pin(async { Err(AppendError { reason: Reason::Unavailable, text: "no home".into(), retry_after: None }) })
    }

    fn take_route<'a>(
        &'a self,
        _: ShardId,
        _: &'a TenantId,
        route: &'a TenantRoute,
        _: Instant,
    ) -> BoxFuture<'a, Result<TenantRoute, AppendError>> {
        self.taken_routes.lock().expect("not poisoned").push(route.clone());
        let kept = self.kept_route.lock().expect("not poisoned").clone();
        Box::pin(async { Ok(kept.unwrap_or(route.clone())) })
    }

    fn append(
        &self,
        shard: ShardId,
        batches: Vec<ShardBatch>,
        routes: Vec<u64>,
        deadline: Instant,
    ) -> BoxFuture<'_, AppendResult> {
        Box::pin(async move {
            if *self.silent_shard.lock().expect("not poisoned") == Some(shard.index) {
                std::future::pending::<()>().await;
            }
            self.routes.lock().expect("not poisoned").extend(&routes);
            if self.kept_route.lock().expect("not poisoned").as_ref().is_some_and(|kept| kept.id() != routes[0]) {
                return Ok(vec![AppendOutcome { needs_route: true, ..AppendOutcome::default() }; batches.len()]);
            }
            assert!(deadline > Instant::now());
            let logged = ShardLogEntry::decode(ShardLogEntry::encode_batches(&batches)).expect("can be logged");
            assert_eq!(logged, ShardLogEntry::Batches(batches.clone()));
            let stored = vec![AppendOutcome::default(); batches.len()];
            self.entries.lock().expect("not poisoned").push((shard, batches));
            self.append_permits.acquire().await.expect("open").forget();
            self.results.lock().expect("not poisoned").pop_front().unwrap_or(Ok(stored))
        })
    }
}
