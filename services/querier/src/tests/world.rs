//! Shards of one tenant, as ingesters and the compactor would keep them, and a querier over them, in one process.

mod derived_objects;
mod span_merges;

use super::shard::{OUTDATED_SHARD, TestHead, TestShard, name_tenant_shards};
use super::span_head::TestSpanHead;
use crate::backends::QueryBackends;
use crate::backends::split_thresholds::SplitThresholds;
use crate::log_rows::log_reader::LogReader;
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
use futures::stream;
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
use tonic::{Request, Response, Status};
use tower::ServiceExt;
use transport::v1::control_server::{Control, ControlServer};
use transport::v1::read_server::{Read, ReadServer};
use transport::v1::select_reply::Reply as Rows;
use transport::v1::slices_server::SlicesServer;
use transport::{ServiceLink, link, rows, v1};
use wire::batch::BatchHeader;

const SMALL_SPLITS: SplitThresholds = SplitThresholds {
    rows_per_peer: 8,
    rows_per_thread: 4,
    samples_per_partition: 20,
    bytes_per_slice: u64::MAX,
    objects_per_slice: 4,
    share_search_after: Duration::ZERO,
    hedge_after: Duration::MAX,
};

pub static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().expect("a runtime"));

/// The epoch of the first lease.
const EPOCH: u64 = 1;

struct IngesterState {
    shards: Vec<TestShard>,
    catalog: Catalog,
    blocks: u32,
    pool: Arc<HeadPartPool>,
    /// The signal whose shards do not answer.
    leaderless: Option<Signal>,
    names_shards: bool,
    now_ms: i64,
    /// Set while merges sample.
    sampling: Option<TenantLimits>,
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
    _folder: TempDir,
}

/// Returns backends that divide even the few rows of a test.
fn new_backends(directory: &ShardDirectory, store: &ObjectStorage) -> Arc<QueryBackends> {
    // Each query asks for the newest catalog, so that it sees blocks at once.
    let settings = QuerierSettings { catalog_age: Duration::ZERO, ..QuerierSettings::default() };
    let _within = RUNTIME.enter();
    let ranges = SubrangeCache::new(store.clone(), &settings, Arc::default());
    Arc::new(QueryBackends::new(directory.clone(), ranges, Arc::default(), &settings, SMALL_SPLITS))
}

pub fn tenant() -> TenantId {
    TenantId::new("acme").expect("a name")
}

fn logs_settings() -> logs::LogStoreSettings {
    logs::LogStoreSettings {
        row_group: ByteSize(4 << 10),
        page_rows: 7,
        verify: true,
        ..logs::LogStoreSettings::default()
    }
}

fn metrics_settings() -> metrics::MetricStoreSettings {
    metrics::MetricStoreSettings { page_samples: 20, ..metrics::MetricStoreSettings::default() }
}

impl TestWorld {
    pub fn new(signal: Signal, shards: u32) -> TestWorld {
        let pool = Arc::new(HeadPartPool::new(ByteSize(u64::MAX)));
        let labels_as_sent = r#"{"tenants": {"acme": {"discover": {"service_name": []}}}}"#;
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
            leaderless: None,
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
        TestWorld { signal, ingesters, store, directory, backends, _folder: folder }
    }

    /// Returns a complete querier.
    pub fn querier(&self, limits: Arc<LimitTable>) -> Querier {
        let settings = QuerierSettings { catalog_age: Duration::ZERO, ..QuerierSettings::default() };
        let node = ProcessNode::new(2);
        Querier::with_splits(self.directory.clone(), None, self.store.clone(), limits, &settings, &node, SMALL_SPLITS)
    }

    /// Adds peers. Those with `false` fail every task.
    pub fn add_queriers(&self, works: &[bool]) {
        let mut given = self.backends.peers.test_peers.lock().expect("nobody panicked");
        for works in works {
            let routes = match works {
                true => {
                    let backends = new_backends(&self.directory, &self.store);
                    let service = PeerTaskService { backends, compute: ProcessNode::new(2).compute().clone() };
                    tonic::service::Routes::new(SlicesServer::new(service))
                }
                false => tonic::service::Routes::default(),
            };
            let name = format!("querier-{}", given.len());
            given.push((name, link_to(routes)));
        }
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

    pub fn log_reader(&self) -> LogReader {
        LogReader::new(self.scope())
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

    /// Encodes the full row groups of a log head as parts.
    pub fn encode_parts(&self, shard: u32) {
        let TestHead::Logs(head) = &self.ingesters.lock().shards[shard as usize].head else { return };
        for mut task in head.part_tasks() {
            while task.run_step().expect("encodes") {}
        }
    }

    /// Makes the tenant's home shard name the others, as in a cluster.
    pub fn enable_home_shard(&self) {
        self.ingesters.lock().names_shards = true;
    }

    pub fn remove_leaders(&self, signal: Signal) {
        self.ingesters.lock().leaderless = Some(signal);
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

    /// Returns the number of rows in objects.
    pub fn stored_rows(&self) -> u64 {
        let IngesterState { catalog, .. } = &*self.ingesters.lock();
        catalog.segments().map(|s| s.rows).sum::<u64>() + catalog.blocks().map(|b| b.rows).sum::<u64>()
    }

    /// Merges up to `count` adjacent objects, starting with the one at `first`, if there are at least two.
    pub fn merge_objects(&self, first: usize, count: usize, part_bytes: u64) {
        let mut state = self.ingesters.lock();
        let flushed = |shard: ShardId| state.shards[shard.index as usize].flushed.0;
        let segments = state.catalog.segments().map(|s| (s.place(), s.name.clone(), s.through <= flushed(s.shard)));
        let blocks = state.catalog.blocks().map(|block| (block.place, block.name.clone(), true));
        let mut all: Vec<(RowPlace, String, bool)> = segments.chain(blocks).collect();
        all.sort();
        let first = first % all.len().max(1);
        // Objects with rows that a head still has are not merged. In a cluster, the compactor's minimum age prevents
        // that.
        let run = all.into_iter().skip(first).take(count).take_while(|(_, _, dropped)| *dropped);
        let names: Vec<String> = run.map(|(_, name, _)| name).collect();
        if names.len() >= 2 {
            self.replace_objects(&mut state, names, part_bytes);
        }
    }

    /// Rewrites each object separately.
    pub fn rewrite_objects(&self) {
        let mut state = self.ingesters.lock();
        let segments = state.catalog.segments().map(|segment| segment.name.clone());
        let names: Vec<String> = segments.chain(state.catalog.blocks().map(|block| block.name.clone())).collect();
        names.into_iter().for_each(|name| self.replace_objects(&mut state, vec![name], u64::MAX));
    }

    /// Merges objects like the compactor, without deleted rows.
    fn replace_objects(&self, state: &mut IngesterState, names: Vec<String>, part_bytes: u64) {
        let asked: Vec<_> = state.catalog.deletes().open_requests().map(|(_, request)| request.clone()).collect();
        let of_rows = asked.iter().filter(|request| request.signal != Signal::Traces);
        let hidden = HiddenRows::from_requests(of_rows.map(|request| &**request)).expect("reads");
        let inputs = MergeInputs::from_names(&state.catalog, &names).expect("all are there");
        let _within = RUNTIME.enter();
        let open =
            |name: &String| SegmentReader::open(self.store.object(name)).expect("opens").tenant_sections(&tenant());
        let sections = names.iter().filter_map(open);
        let place = inputs.place().expect("a place");
        let flushed = inputs.flushed();
        let parts: Vec<TenantPart> = match self.signal {
            Signal::Logs => {
                let readers: Vec<_> = sections.map(|s| logs::LogPartReader::open(s).expect("opens")).collect();
                let merge = logs::LogMerge::new(tenant(), &readers, TimeRange::ALL, part_bytes, &logs_settings());
                let merge = merge.expect("begins").with_filter(Box::new(move |page| hidden.remove_hidden(page)));
                merge.collect::<Result<_, _>>().expect("merges")
            }
            Signal::Traces => self.merge_spans(state, &names, part_bytes),
            _ => {
                let readers: Vec<_> =
                    sections.map(|s| Arc::new(metrics::MetricPartReader::open(s).expect("opens"))).collect();
                let range = TimeRange::ALL;
                let merge = metrics::MetricMerge::new(tenant(), &readers, range, part_bytes, &metrics_settings());
                let merge =
                    merge.expect("begins").with_filter(Box::new(move |series, _| hidden.remove_from_series(series)));
                merge.collect::<Result<_, _>>().expect("merges")
            }
        };
        let mut added = Vec::new();
        for part in parts {
            state.blocks += 1;
            let name = ObjectName::block(&tenant(), self.signal, EPOCH, state.blocks).to_string();
            let meta = BlockMeta {
                signal: self.signal,
                level: inputs.level(),
                epoch: EPOCH,
                created: 0,
                order: place.order,
                after: place.after,
                shard: place.shard.index,
                flushed: flushed.iter().map(|(shard, through)| (shard.index, *through)).collect(),
            };
            let rows = part.rows;
            let TimeRange { min, max } = part.times;
            let (data, _) = block::write_block(meta, part);
            added.push(BlockEntry {
                name: name.clone(),
                signal: self.signal,
                tenant: tenant(),
                level: inputs.level(),
                place,
                created: state.now_ms,
                rows,
                raw_bytes: 0,
                bytes: data.len() as u64,
                min,
                max,
                flushed: flushed.clone(),
                without: asked.iter().map(|request| request.version).collect(),
                shortened: Vec::new(),
            });
            self.write_object(&name, data);
        }
        let without = asked.iter().map(|request| (tenant(), request.version)).collect();
        let replace = CatalogCommand::Replace { epoch: EPOCH, removed: names, added, without, is_repair: false };
        let replaced = state.catalog.apply(&replace.encode());
        assert!(matches!(replaced, CatalogReply::Done { .. }), "{replaced:?}");
    }

    fn write_object(&self, name: &str, data: Bytes) {
        RUNTIME.block_on(self.store.put(name, data)).expect("written");
    }
}

impl TestWorld {
    /// Creates a delete request. Returns its version.
    pub fn request_delete(&self, query: &str, range: TimeRange) -> u64 {
        let signal = self.signal;
        let query = query.to_owned();
        let start = range.min;
        let end = range.max;
        let ask = control::deletes::DeleteCommand::Request { tenant: tenant(), signal, query, start, end, created: 0 };
        self.ingesters.delete(ask).version
    }

    /// Marks a request as processed.
    pub fn finish_delete(&self, request: u64) {
        self.ingesters.delete(control::deletes::DeleteCommand::Finish { done: vec![(tenant(), request)] });
    }
}

impl FakeIngesters {
    fn delete(&self, command: control::deletes::DeleteCommand) -> v1::DeleteReply {
        match self.lock().catalog.apply(&CatalogCommand::Delete { command, epoch: None }.encode()) {
            CatalogReply::Delete { reply, version } => {
                let reply = serde_json::to_vec(&reply).expect("writes").into();
                v1::DeleteReply { reply, version }
            }
            other => panic!("{other:?}"),
        }
    }

    fn lock(&self) -> MutexGuard<'_, IngesterState> {
        self.0.lock().expect("nobody panicked")
    }

    fn link(&self) -> ServiceLink {
        let routes = tonic::service::Routes::new(ReadServer::new(self.clone()));
        link_to(routes.add_service(ControlServer::new(self.clone())))
    }
}

fn link_to(routes: tonic::service::Routes) -> ServiceLink {
    let routes = routes.prepare();
    link::in_memory(tower::service_fn(move |request: http::Request<Body>| {
        let routes = routes.clone();
        async move { routes.oneshot(request).await.map(|response| response.map(Body::new)) }
    }))
}

#[tonic::async_trait]
impl Read for FakeIngesters {
    type SelectStream = stream::Iter<std::vec::IntoIter<Result<v1::SelectReply, Status>>>;

    async fn select(&self, request: Request<v1::SelectRequest>) -> Result<Response<Self::SelectStream>, Status> {
        let request = request.into_inner();
        let shard = rows::decode_shard(request.shard).expect("a shard");
        let state = self.lock();
        if state.leaderless == Some(shard.signal) {
            return Err(Status::unavailable("no leader"));
        }
        let changed = state.catalog.deletes().changed_version();
        let together = request.accepts_batches && shard.index != OUTDATED_SHARD;
        let (mut replies, end) = state.shards[shard.index as usize].select(request, changed);
        if state.names_shards
            && let Some(Rows::Position(position)) = replies.first_mut()
        {
            name_tenant_shards(&state.shards, shard, position);
        }
        drop(state);
        if together {
            let batch = replies.drain(1..).map(|reply| v1::SelectReply { reply: Some(reply) }).collect();
            replies.push(Rows::Batch(v1::ReplyBatch { replies: batch }));
        }
        let replies = replies.into_iter().map(|reply| Ok(v1::SelectReply { reply: Some(reply) }));
        let replies: Vec<_> = replies.chain(end.err().map(Err)).collect();
        Ok(Response::new(stream::iter(replies)))
    }

    async fn read_part(&self, request: Request<v1::ReadPartRequest>) -> Result<Response<v1::ReadPartReply>, Status> {
        let v1::ReadPartRequest { id, start, end, .. } = request.into_inner();
        let id = u128::from_le_bytes(id[..].try_into().expect("an id"));
        let data = self.lock().pool.read(&tenant(), id, start..end).ok_or_else(|| Status::not_found("no such part"))?;
        Ok(Response::new(v1::ReadPartReply { data }))
    }
}

#[tonic::async_trait]
impl Control for FakeIngesters {
    async fn catalog(&self, _: Request<v1::CatalogRequest>) -> Result<Response<v1::CatalogReply>, Status> {
        let catalog = &self.lock().catalog;
        Ok(Response::new(v1::CatalogReply { version: catalog.version(), catalog: catalog.encode().into() }))
    }

    async fn propose(&self, _: Request<v1::ProposeRequest>) -> Result<Response<v1::ProposeReply>, Status> {
        Err(Status::unimplemented("nobody proposes"))
    }

    async fn delete(&self, request: Request<v1::DeleteRequest>) -> Result<Response<v1::DeleteReply>, Status> {
        let command = serde_json::from_slice(&request.into_inner().command).expect("a command");
        Ok(Response::new(self.delete(command)))
    }

    async fn remove_tenant(
        &self,
        _: Request<v1::RemoveTenantRequest>,
    ) -> Result<Response<v1::RemoveTenantReply>, Status> {
        Err(Status::unimplemented("nobody asks"))
    }

    async fn placement(&self, _: Request<v1::PlacementRequest>) -> Result<Response<v1::PlacementReply>, Status> {
        Err(Status::unimplemented("the placement stays as it is"))
    }
}
