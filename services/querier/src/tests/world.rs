//! Shards of one tenant, as ingesters and the compactor would keep them, and a querier over them, in one process.

mod counts;
mod derived_objects;
mod ingesters;
mod merges;
mod span_merges;

use super::shard::{TestHead, TestShard, name_tenant_shards};
use super::span_head::TestSpanHead;
use crate::backends::QueryBackends;
use crate::backends::split_thresholds::SplitThresholds;
use crate::log_reader::{LogReader, PlannedLogs};
use crate::metric_rows::series_reader::SeriesReader;
use crate::object_cache::subrange_cache::SubrangeCache;
use crate::peer_service::PeerTaskService;
use crate::querier::Querier;
use crate::read_control::partial_response::PartialResponse;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::signal_reader::SignalReader;
use crate::rows::tenant_rows::TenantScope;
use crate::settings::QuerierSettings;
use block::{BlockMeta, HeadPartPool, SegmentMeta, SegmentReader, TenantPart};
use bytes::Bytes;
use control::catalog::{
    BlockEntry, Catalog, CatalogCommand, CatalogReply, CompactionLease, MergeInputs, ObjectName, RowPlace,
    SegmentEntry, TenantEntry,
};
use control::placement::PlacementTable;
use delete_filter::HiddenRows;
use mesh::ShardDirectory;
use model::{ByteSize, ShardCounts, ShardId, Signal, TenantId, TimeRange};
use node::ProcessNode;
use objects::ObjectStorage;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard};
use std::time::Duration;
use tempfile::TempDir;
use tenancy::{LimitTable, RetentionSettings, TenantLimits};
use tokio::runtime::Runtime;
use tonic::body::Body;
use tower::ServiceExt;
use transport::{ServiceLink, link, rows, v1};
use wire::batch::BatchHeader;

const SMALL_SPLITS: SplitThresholds = SplitThresholds {
    rows_per_peer: 8,
    counted_rows_per_peer: 8,
    rows_per_thread: 4,
    samples_per_peer: 5,
    samples_per_partition: 20,
    searched_spans_per_peer: 1,
    aggregated_spans_per_peer: 1,
    indexes_per_peer: 4,
    objects_per_slice: 4,
    share_search_after: Duration::ZERO,
    share_traces_after: Duration::ZERO,
    hedge_after: Duration::MAX,
    hedge_counts_after: Duration::MAX,
};

pub static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().expect("a runtime"));

/// The epoch of the first lease.
const EPOCH: u64 = 1;

struct IngesterState {
    shards: Vec<TestShard>,
    catalog: Catalog,
    blocks: u32,
    pool: Arc<HeadPartPool>,
    /// The shards that do not answer.
    leaderless: Vec<ShardId>,
    answer_delay: Option<std::time::Duration>,
    /// The next answers of shards to a tail.
    early_answers: Vec<EarlyAnswer>,
    names_shards: bool,
    now_ms: i64,
    /// Set while merges sample.
    sampling: Option<TenantLimits>,
}

/// The state of a shard when it answered.
struct EarlyAnswer {
    shard: u32,
    applied: u64,
    /// The log index and the catalog version of its last flush.
    flushed: (u64, u64),
}

/// Cheap to clone.
#[derive(Clone)]
struct FakeIngesters(Arc<Mutex<IngesterState>>);

pub struct TestWorld {
    signal: Signal,
    ingesters: FakeIngesters,
    store: ObjectStorage,
    directory: ShardDirectory,
    backends: Arc<QueryBackends>,
    folder: TempDir,
}

/// Returns backends that divide even the few rows of a test.
fn new_backends(directory: &ShardDirectory, store: &ObjectStorage) -> Arc<QueryBackends> {
    // The world expires the copy whenever it changes the catalog, so queries see blocks at once.
    let settings = QuerierSettings { catalog_age: Duration::MAX, ..QuerierSettings::default() };
    let _within = RUNTIME.enter();
    let ranges = SubrangeCache::new(store.clone(), &settings, Arc::default());
    Arc::new(QueryBackends::new(directory.clone(), ranges, Arc::default(), &settings, SMALL_SPLITS))
}

pub fn tenant() -> TenantId {
    TenantId::new("acme").expect("a name")
}

fn logs_settings() -> logs::LogStoreSettings {
    logs::LogStoreSettings { row_group: ByteSize(4 << 10), page_rows: 7, ..logs::LogStoreSettings::default() }
}

fn metrics_settings() -> metrics::MetricStoreSettings {
    metrics::MetricStoreSettings { page_samples: 20, ..metrics::MetricStoreSettings::default() }
}

impl TestWorld {
    pub fn new(signal: Signal, shards: u32) -> TestWorld {
        let pool = Arc::new(HeadPartPool::new(ByteSize(u64::MAX)));
        let labels_as_sent =
            r#"{"tenants": {"acme": {"discover": {"service_name": []}}, "beta": {"discover": {"service_name": []}}}}"#;
        let limits = Arc::new(LimitTable::new(&serde_json::from_str(labels_as_sent).expect("limits")));
        let shard = |index| {
            let head = match signal {
                Signal::Logs => {
                    TestHead::Logs(logs::LogHead::with_limits(logs_settings(), limits.clone(), pool.clone()))
                }
                Signal::Traces => TestHead::Traces(TestSpanHead::new(pool.clone())),
                _ => TestHead::Metrics(metrics::MetricHead::new(metrics_settings())),
            };
            TestShard { id: ShardId::new(signal, index), head, applied: 0, flushed: (0, 0), pending_flush: None }
        };
        let all = (0..shards).map(shard).collect();
        let mut state = IngesterState {
            shards: all,
            catalog: Catalog::default(),
            blocks: 0,
            pool,
            leaderless: Vec::new(),
            answer_delay: None,
            early_answers: Vec::new(),
            names_shards: false,
            now_ms: 0,
            sampling: None,
        };
        state.catalog.apply(
            &CatalogCommand::Lease(CompactionLease { holder: "one".into(), ..CompactionLease::default() }).encode(),
        );
        let ingesters = FakeIngesters(Arc::new(Mutex::new(state)));
        let mut table = PlacementTable::default();
        table.apply(
            &control::placement::PlacementCommand::Read {
                shards: ShardCounts::from_iter([(Signal::Logs, shards), (Signal::Metrics, shards), (signal, shards)]),
            }
            .encode(),
        );
        let directory = ShardDirectory::for_ingester(ingesters.link(), Arc::new(table));
        let folder = tempfile::tempdir().expect("a folder");
        let store = ObjectStorage::open(&objects::ObjectStorageSettings::default(), folder.path()).expect("opens");
        let backends = new_backends(&directory, &store);
        TestWorld { signal, ingesters, store, directory, backends, folder }
    }

    /// Returns a complete querier.
    pub fn querier(&self, limits: Arc<LimitTable>) -> Querier {
        self.querier_with_catalog_age(limits, Duration::ZERO)
    }

    pub fn querier_with_catalog_age(&self, limits: Arc<LimitTable>, catalog_age: Duration) -> Querier {
        let settings = QuerierSettings { catalog_age, ..QuerierSettings::default() };
        let node = ProcessNode::new(2);
        Querier::with_splits(self.directory.clone(), None, self.store.clone(), limits, &settings, &node, SMALL_SPLITS)
    }

    /// Returns a judge over a querier with empty caches.
    pub fn judge(&self, fixture: &documents::fixture::DocumentFixture) -> judge::ApplicationJudge {
        judge::ApplicationJudge::new(self.services(fixture), "")
    }

    pub fn services(&self, fixture: &documents::fixture::DocumentFixture) -> services::ServiceDirectory {
        let limits = super::default_limits();
        let settings = ouro_querier::QuerierSettings { catalog_age: Duration::ZERO, ..Default::default() };
        let node = ProcessNode::new(2);
        let querier = ouro_querier::Querier::new(
            self.directory.clone(),
            None,
            self.store.clone(),
            limits.clone(),
            &settings,
            &node,
        );
        let counts = ::counts::CountKeeper {
            querier,
            store: self.store.clone(),
            directory: self.directory.clone(),
            limits,
            compute: node.compute().clone(),
            owners: ::counts::CountOwners::new(None),
            peers: Arc::default(),
            options: ::counts::CountOptions { keeps_figures: true, segment_age: Duration::ZERO },
        };
        let documents = RUNTIME.block_on(fixture.connect());
        services::ServiceDirectory { documents, counts }
    }

    /// Makes reads of segments fail, without saying that they are missing.
    pub fn break_store(&self) {
        let segments = self.folder.path().join("segments");
        std::fs::remove_dir_all(&segments).expect("removed");
        std::fs::write(&segments, "not a folder").expect("written");
    }

    /// Adds peers. Those with `false` fail every task.
    pub fn add_queriers(&self, works: &[bool]) {
        let mut given = self.backends.peers.test_peers.lock().expect("nobody panicked");
        for works in works {
            let routes = match works {
                true => {
                    let backends = new_backends(&self.directory, &self.store);
                    let service = PeerTaskService { backends, compute: ProcessNode::new(2).compute().clone() };
                    tonic::service::Routes::new(service.into_server())
                }
                false => tonic::service::Routes::default(),
            };
            let name = format!("querier-{}", given.len());
            given.push((name, link_to(routes)));
        }
    }

    /// Replaces the querier by one with empty caches and no peers.
    pub fn restart_querier(&mut self) {
        self.backends = new_backends(&self.directory, &self.store);
    }

    /// Lets queries hedge late tasks, and not only failed ones. No reader may exist.
    pub fn enable_hedging(&mut self) {
        Arc::get_mut(&mut self.backends).expect("no reader").splits.hedge_after = Duration::ZERO;
    }

    /// Adds a peer that never answers. Each of its open calls is a receiver of the returned channel.
    pub fn add_suspended_querier(&self) -> tokio::sync::watch::Sender<()> {
        let calls = tokio::sync::watch::Sender::new(());
        let counted = calls.clone();
        let link = link::in_memory(tower::service_fn(move |_: http::Request<Body>| {
            let call = counted.subscribe();
            async move {
                let _open = call;
                std::future::pending::<Result<http::Response<Body>, std::convert::Infallible>>().await
            }
        }));

        let mut given = model::lock(&self.backends.peers.test_peers);
        let name = format!("querier-{}", given.len());
        given.push((name, link));
        calls
    }

    /// Returns how many parts of queries shard leaders evaluated.
    pub fn head_pushdown_count(&self) -> u64 {
        self.backends.pushdown_counters.evaluated_in_heads.load(Relaxed)
    }

    /// Returns how many tasks were sent to peers, and how many of them failed.
    pub fn peer_task_counts(&self) -> (u64, u64) {
        let counts = &self.backends.pushdown_counters;
        (counts.sent.load(Relaxed), counts.failed.load(Relaxed))
    }

    /// Returns how many tasks were sent to peers, and how often one failed or its result was dropped.
    pub fn unused_task_counts(&self) -> (u64, u64) {
        let (sent, failed) = self.peer_task_counts();
        (sent, failed + self.backends.pushdown_counters.dropped.load(Relaxed))
    }

    pub fn log_reader(&self) -> LogReader {
        LogReader::new(self.scope())
    }

    pub fn lines(&self) -> PlannedLogs {
        self.log_reader().lines()
    }

    pub fn series_reader(&self) -> SeriesReader {
        SeriesReader::new(self.scope())
    }

    /// Returns a reader for the closed range, which has all samples if they are flushed.
    pub fn closed_series_reader(&self) -> SeriesReader {
        let closed = RUNTIME.block_on(self.series_reader().restrict_to_closed(TimeRange::new(-1 << 40, 1 << 40)));
        closed.expect("answers").expect("all leaders know their oldest sample")
    }

    /// Returns the scope of a query without limits.
    pub fn scope(&self) -> TenantScope {
        self.scope_with_limit(ByteSize(u64::MAX))
    }

    /// Returns the scope of a query that may hold at most `limit` bytes.
    pub fn scope_with_limit(&self, limit: ByteSize) -> TenantScope {
        TenantScope {
            backends: self.backends.clone(),
            tenant: tenant(),
            limits: Arc::default(),
            now_ms: 0,
            budget: ReadBudget::new(limit, ByteSize(u64::MAX), Arc::new(|| false)),
            partial: Arc::new(PartialResponse::new(true)),
            runtime: RUNTIME.handle().clone(),
            has_other_tenants: false,
        }
    }

    /// Returns the scope of a query at a time, for a tenant with this retention.
    pub fn scope_with_retention(&self, retention: RetentionSettings, now_ms: i64) -> TenantScope {
        TenantScope { limits: Arc::new(TenantLimits { retention, ..TenantLimits::default() }), now_ms, ..self.scope() }
    }

    pub fn append(&self, shard: u32, header: &BatchHeader, body: &[u8]) {
        let mut state = self.ingesters.lock();
        let shard = &mut state.shards[shard as usize];
        shard.applied += 1;
        match &shard.head {
            TestHead::Logs(head) => {
                let payload: Bytes = encoding::snappy::compress(body).into();
                let rest = Arc::new(payload.clone());
                head.apply(shard.applied, header, &payload, rest).expect("applies");
            }
            TestHead::Metrics(head) => drop(head.apply(shard.applied, header, body).expect("applies")),
            TestHead::Traces(head) => head.apply(shard.applied, body),
        }
    }

    pub fn applied_index(&self, shard: u32) -> u64 {
        self.ingesters.lock().shards[shard as usize].applied
    }

    /// Encodes the full row groups of a log head as parts.
    pub fn encode_parts(&self, shard: u32) {
        let TestHead::Logs(head) = &self.ingesters.lock().shards[shard as usize].head else { return };
        for task in head.part_tasks() {
            task.run().expect("encodes");
        }
    }

    /// Makes the tenant's home shard name the others, as in a cluster.
    pub fn enable_home_shard(&self) {
        self.ingesters.lock().names_shards = true;
    }

    pub fn remove_leaders(&self, signal: Signal) {
        let mut state = self.ingesters.lock();
        state.leaderless = (0..state.shards.len() as u32).map(|index| ShardId::new(signal, index)).collect();
    }

    pub fn remove_leader(&self, shard: ShardId) {
        self.ingesters.lock().leaderless.push(shard);
    }

    /// Leaders accept a query at once, and send its first message this much later.
    pub fn delay_answers(&self, delay: std::time::Duration) {
        self.ingesters.lock().answer_delay = Some(delay);
    }

    /// A tail gets one more answer of a shard as of now, as if the shard had answered before the next pushes.
    pub fn answer_early(&self, shard: u32) {
        let mut state = self.ingesters.lock();
        let TestShard { applied, flushed, .. } = state.shards[shard as usize];
        state.early_answers.push(EarlyAnswer { shard, applied, flushed });
    }

    /// Ends the leases of all parts.
    pub fn expire_leases(&self) {
        let state = self.ingesters.lock();
        (0..2).for_each(|_| state.pool.expire_leases());
    }

    /// Adds a segment to the catalog. The head still has its rows.
    pub fn write_segment(&self, shard: u32) {
        self.drop_flushed(shard);
        let mut state = self.ingesters.lock();
        let IngesterState { shards, catalog, now_ms, .. } = &mut *state;
        let shard = &mut shards[shard as usize];
        let after = shard.flushed.0;
        let through = shard.applied;
        let parts = shard.cut(through);
        if parts.is_empty() {
            return;
        }
        let meta = SegmentMeta { shard: shard.id, level: 0, after, through, term: 1, created: 0 };
        let name = ObjectName::Segment { shard: shard.id, after, through, term: 1 }.to_string();
        let (data, directory) = block::write_segment(meta, parts);
        let tenants = directory.parts.iter().map(|part| {
            let min = part.times.min;
            let max = part.times.max;
            TenantEntry { tenant: part.tenant.clone(), rows: part.rows, min, max, size: Default::default() }
        });
        let segment = SegmentEntry {
            name: name.clone(),
            shard: shard.id,
            level: 0,
            after,
            through,
            term: 1,
            created: *now_ms,
            order: 0,
            rows: directory.parts.iter().map(|part| part.rows).sum(),
            raw_bytes: 0,
            bytes: data.len() as u64,
            tenants: tenants.collect(),
        };
        self.write_object(&name, data);
        self.backends.catalog.expire();
        match catalog.apply(&CatalogCommand::Add { segment }.encode()) {
            CatalogReply::Done { version } => shard.pending_flush = Some((through, version)),
            other => panic!("{other:?}"),
        }
    }

    /// Drops rows from the head that the catalog has.
    pub fn drop_flushed(&self, shard: u32) {
        let shard = &mut self.ingesters.lock().shards[shard as usize];
        let Some(cut) = shard.pending_flush.take() else { return };
        match &shard.head {
            TestHead::Logs(head) => head.drop_frozen(cut.0),
            TestHead::Metrics(head) => head.drop_frozen(cut.0),
            TestHead::Traces(head) => head.drop_through(cut.0),
        }
        shard.flushed = cut;
    }

    /// Leaves the querier with a fresh copy that has no objects, but a higher version than the catalog.
    pub fn copy_lost_catalog(&self) {
        let current = std::mem::take(&mut self.ingesters.lock().catalog);
        self.ingesters.lock().catalog.resume(0, current.version() + 1);
        RUNTIME.block_on(self.backends.catalog.newest()).expect("fetched");
        self.ingesters.lock().catalog = current;
    }

    /// Returns the number of rows in objects.
    pub fn stored_rows(&self) -> u64 {
        let IngesterState { catalog, .. } = &*self.ingesters.lock();
        catalog.segments().map(|s| s.rows).sum::<u64>() + catalog.blocks().map(|b| b.rows).sum::<u64>()
    }

    fn write_object(&self, name: &str, data: Bytes) {
        RUNTIME.block_on(self.store.put(name, data)).expect("written");
    }

    /// Creates a delete request. Returns its version.
    pub fn request_delete(&self, query: &str, range: TimeRange) -> u64 {
        let signal = self.signal;
        let query = query.to_owned();
        let start = range.min;
        let end = range.max;
        let ask = control::deletes::DeleteCommand::Request { tenant: tenant(), signal, query, start, end, created: 0 };
        self.backends.catalog.expire();
        self.ingesters.delete(ask).version
    }

    /// Marks a request as processed.
    pub fn finish_delete(&self, request: u64) {
        self.backends.catalog.expire();
        self.ingesters.delete(control::deletes::DeleteCommand::Finish { done: vec![(tenant(), request)] });
    }
}

fn link_to(routes: tonic::service::Routes) -> ServiceLink {
    let routes = routes.prepare();
    link::in_memory(tower::service_fn(move |request: http::Request<Body>| {
        let routes = routes.clone();
        async move { routes.oneshot(request).await.map(|response| response.map(Body::new)) }
    }))
}
