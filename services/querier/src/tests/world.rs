//! Shards of one tenant, as ingesters and the compactor would keep them, and a querier over them, in one process.

use crate::backends::split_thresholds::SplitThresholds;
use crate::object_cache::subrange_cache::SubrangeCache;
use crate::querier::{Querier, QueryBackends};
use crate::read_control::partial_response::PartialResponse;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::retention_filter::RetentionFilter;
use crate::rows::tenant_rows::TenantRows;
use crate::settings::QuerierSettings;
use block::{BlockMeta, HeadPartPool, SegmentMeta, SegmentReader, TenantPart};
use bytes::Bytes;
use catalog::{
    BlockEntry, Catalog, CatalogCommand, CatalogReply, CompactionLease, MergeInputs, ObjectName, RowPlace,
    SegmentEntry, TenantEntry,
};
use delete_filter::HiddenRows;
use eval::source::{LogSelection, LogSource, PageIter, SourceError};
use futures::stream;
use mesh::ShardDirectory;
use model::{ByteSize, SeriesSamples, ShardCounts, ShardId, Signal, TenantId, TimeRange};
use node::ProcessNode;
use objects::ObjectStorage;
use placement::PlacementTable;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard};
use std::time::Duration;
use tempfile::TempDir;
use tenancy::{LimitTable, RetentionSettings};
use tokio::runtime::Runtime;
use tonic::{Request, Response, Status, body::Body};
use tower::ServiceExt;
use transport::v1::control_server::{Control, ControlServer};
use transport::v1::read_server::{Read, ReadServer};
use transport::v1::select_reply::Reply as Rows;
use transport::{ServiceLink, link, rows, status, v1};
use wire::batch::BatchHeader;

const SMALL_SPLITS: SplitThresholds =
    SplitThresholds { rows_per_peer: 8, rows_per_thread: 4, samples_per_partition: 20 };

pub static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().expect("a runtime"));

/// The epoch of the first lease.
const EPOCH: u64 = 1;

pub enum TestHead {
    Logs(logs::LogHead),
    Metrics(metrics::MetricHead),
}

/// The shard whose leader runs an older version: it does not know the newest kind of query, ignores hints, and sends
/// each reply in its own message.
const OUTDATED_SHARD: u32 = 2;

pub struct TestShard {
    id: ShardId,
    head: TestHead,
    applied: u64,
    /// What the head has dropped: the last log index, and the catalog version that includes it.
    flushed: (u64, u64),
    /// What the catalog has and the head has not dropped yet.
    pending_flush: Option<(u64, u64)>,
}

struct IngesterState {
    shards: Vec<TestShard>,
    catalog: Catalog,
    blocks: u32,
    pool: Arc<HeadPartPool>,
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

struct FakePayload(Bytes);

impl logs::StoredPayload for FakePayload {
    fn read(&self) -> std::io::Result<Bytes> {
        Ok(self.0.clone())
    }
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
                _ => TestHead::Metrics(metrics::MetricHead::new(metrics_settings())),
            };
            TestShard { id: ShardId::new(signal, index), head, applied: 0, flushed: (0, 0), pending_flush: None }
        };
        let all = (0..shards).map(shard).collect();
        let mut state = IngesterState { shards: all, catalog: Catalog::default(), blocks: 0, pool };
        state.catalog.apply(
            &CatalogCommand::Lease(CompactionLease { holder: "one".into(), ..CompactionLease::default() }).encode(),
        );
        let ingesters = FakeIngesters(Arc::new(Mutex::new(state)));
        let mut table = PlacementTable::default();
        table.apply(
            &placement::PlacementCommand::Read {
                shards: ShardCounts::from_iter([(Signal::Logs, shards), (Signal::Metrics, shards)]),
            }
            .encode(),
        );
        let directory = ShardDirectory::for_ingester(ingesters.link(), Arc::new(table));
        let folder = tempfile::tempdir().expect("a folder");
        let store = ObjectStorage::open(&objects::ObjectStorageSettings::default(), folder.path()).expect("opens");
        // Each query asks for the newest catalog, so that it sees blocks at once.
        let settings = QuerierSettings { catalog_age: Duration::ZERO, ..QuerierSettings::default() };
        let _within = RUNTIME.enter();
        let ranges = SubrangeCache::new(store.clone(), &settings, Arc::default());
        let parts = QueryBackends::new(directory.clone(), ranges, Arc::default(), &settings, SMALL_SPLITS);
        TestWorld { signal, ingesters, store, directory, backends: Arc::new(parts), _folder: folder }
    }

    /// Returns a complete querier.
    pub fn querier(&self, limits: Arc<LimitTable>) -> Querier {
        let settings = QuerierSettings { catalog_age: Duration::ZERO, ..QuerierSettings::default() };
        let node = ProcessNode::new(2);
        Querier::with_splits(self.directory.clone(), None, self.store.clone(), limits, &settings, &node, SMALL_SPLITS)
    }

    /// Adds peers. Those with `false` fail every task.
    pub fn add_queriers(&self, works: &[bool]) {
        let limits = Arc::new(LimitTable::new(&tenancy::LimitOverrides::default()));
        let mut given = self.backends.peers.test_peers.lock().expect("nobody panicked");
        for works in works {
            let routes = match works {
                true => tonic::service::Routes::new(self.querier(limits.clone()).peer_task_service()),
                false => tonic::service::Routes::default(),
            };
            let name = format!("querier-{}", given.len());
            given.push((name, link_to(routes)));
        }
    }

    /// Returns how many parts of queries shard leaders evaluated.
    pub fn head_pushdown_count(&self) -> u64 {
        self.backends.peer_task_counters.folded_in_heads.load(Relaxed)
    }

    /// Returns how many tasks were sent to peers, and how many of them failed.
    pub fn peer_task_counts(&self) -> (u64, u64) {
        let counts = &self.backends.peer_task_counters;
        (counts.sent.load(Relaxed), counts.failed.load(Relaxed))
    }

    /// Returns the source for the engines.
    pub fn tenant_rows(&self) -> TenantRows {
        self.tenant_rows_with_limit(ByteSize(u64::MAX))
    }

    /// Returns the source for a query that may hold at most `limit` bytes.
    pub fn tenant_rows_with_limit(&self, limit: ByteSize) -> TenantRows {
        TenantRows {
            backends: self.backends.clone(),
            tenant: tenant(),
            retention: RetentionFilter::new(&RetentionSettings::default()),
            budget: ReadBudget::new(limit, ByteSize(u64::MAX), Arc::new(|| false)),
            partial: Arc::new(PartialResponse::new(true)),
            runtime: RUNTIME.handle().clone(),
            closed: None,
            tail_start: None,
            limits: Arc::default(),
            add_levels: false,
        }
    }

    pub fn append(&self, shard: u32, header: &BatchHeader, body: &[u8]) {
        let mut state = self.ingesters.lock();
        let shard = &mut state.shards[shard as usize];
        shard.applied += 1;
        match &shard.head {
            TestHead::Logs(head) => {
                let payload: Bytes = wire::snappy::compress(body).into();
                let rest = Arc::new(FakePayload(payload.clone()));
                head.apply(shard.applied, header, &payload, rest).expect("applies");
            }
            TestHead::Metrics(head) => drop(head.apply(shard.applied, header, body).expect("applies")),
        }
    }

    /// Encodes the full row groups of a log head as parts.
    pub fn encode_parts(&self, shard: u32) {
        let TestHead::Logs(head) = &self.ingesters.lock().shards[shard as usize].head else { return };
        for mut task in head.part_tasks() {
            while task.run_step().expect("encodes") {}
        }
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
        let IngesterState { shards, catalog, .. } = &mut *state;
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
            created: 0,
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
        let hidden = HiddenRows::from_requests(asked.iter().map(|request| &**request)).expect("reads");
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
                created: 0,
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
        let replace = CatalogCommand::Replace { epoch: EPOCH, removed: names, added, without, anew: false };
        let replaced = state.catalog.apply(&replace.encode());
        assert!(matches!(replaced, CatalogReply::Done { .. }), "{replaced:?}");
    }

    fn write_object(&self, name: &str, data: Bytes) {
        RUNTIME.block_on(self.store.put(name, data)).expect("written");
    }
}

impl TestShard {
    fn cut(&self, through: u64) -> Vec<TenantPart> {
        match &self.head {
            TestHead::Logs(head) => head.freeze(through).encode().collect::<Result<_, _>>().expect("encodes"),
            TestHead::Metrics(head) => head.freeze(through).encode().collect::<Result<_, _>>().expect("encodes"),
        }
    }

    /// Answers like an ingester.
    fn select(&self, request: v1::SelectRequest, changed: u64) -> (Vec<Rows>, Result<(), Status>) {
        let tenant = tenant();
        let range = TimeRange::new(request.min_time, request.max_time);
        let matchers = rows::decode_matchers(request.matchers.clone()).expect("matchers");
        let (parts, lines) = match &self.head {
            TestHead::Logs(head) if request.parts() != v1::PartUse::Unspecified && self.id.index != OUTDATED_SHARD => {
                let (parts, rest) = head.view().split_parts(&tenant);
                (parts, Some(rest))
            }
            _ => (Vec::new(), None),
        };
        let stored_until = request.stored_until.max(parts.iter().map(|part| part.times().max).max());
        let describe = |part: &Arc<block::HeadPart>| {
            let id = Bytes::copy_from_slice(&part.id().to_le_bytes());
            v1::HeadPart { id, size: part.size(), min_time: part.times().min, max_time: part.times().max }
        };
        let mut replies = vec![Rows::Position(v1::HeadPosition {
            parts: parts.iter().map(describe).collect(),
            flushed: self.flushed.0,
            version: self.flushed.1.max(changed),
            applied: self.applied,
        })];
        if request.kind() == v1::SelectKind::Series {
            let found = match &self.head {
                TestHead::Logs(head) => head.view().series(&tenant, &matchers, range),
                TestHead::Metrics(head) => head.view().series(&tenant, &matchers, range),
            };
            replies.extend(found.iter().map(rows::encode_labels_reply));
            return (replies, Ok(()));
        }
        if request.kind() == v1::SelectKind::LabelValues {
            if self.id.index == OUTDATED_SHARD {
                return (replies, Ok(()));
            }
            let label = String::from_utf8(request.argument.to_vec()).expect("a name");
            let found = match &self.head {
                TestHead::Logs(head) => head.view().series(&tenant, &matchers, range),
                TestHead::Metrics(head) => head.view().series(&tenant, &matchers, range),
            };
            let all = found.iter().flat_map(model::Labels::iter);
            let wanted = all.filter(|(name, _)| label.is_empty() || label == *name);
            let values = wanted.map(|(name, value)| if label.is_empty() { name } else { value }.to_owned()).collect();
            replies.push(Rows::Values(v1::ValueList { values }));
            return (replies, Ok(()));
        }
        match &self.head {
            TestHead::Logs(head) if request.kind() == v1::SelectKind::Pushdown => {
                let view = lines.unwrap_or_else(|| head.view());
                let mut range = range;
                if let Some(after) = stored_until {
                    let stored = TimeRange::new(range.min, range.max.min(after));
                    let selection = logs::LineSelection { matchers, range: stored, ..logs::LineSelection::all() };
                    let pages = view.pages(&tenant, &selection);
                    replies.extend(pages.map(|page| Rows::Logs(rows::encode_log_page(page.expect("a page")))));
                    range.min = range.min.max(after + 1);
                }
                let source = HeadLineSource(view, range);
                let folded =
                    logql::evaluate_task(&source, &request.argument, &logql::LogqlOptions::default(), &mut |message| {
                        replies.push(Rows::Encoded(message.into()));
                        Ok(())
                    });
                if let Err(error) = folded {
                    return (replies, Err(status::grpc_status(error.reason(), error.to_string())));
                }
                replies.push(Rows::PushdownEnd(v1::PushdownEnd::default()));
            }
            TestHead::Logs(head) => {
                let selection = logs::LineSelection { matchers, range, contains: request.contains, needs_lines: true };
                let view = lines.unwrap_or_else(|| head.view());
                if request.kind == i32::from(v1::SelectKind::NewRows) {
                    let pages = view.pages_after(&tenant, &selection, request.after_index);
                    replies.extend(pages.map(|page| Rows::Logs(rows::encode_log_page(page.expect("a page")))));
                    return (replies, Ok(()));
                }
                let mut pages = match (request.limit as usize, request.newest) {
                    (0, _) => view.pages(&tenant, &selection),
                    (limit, false) => view.oldest_pages(&tenant, &selection, limit),
                    (limit, true) => view.newest_pages(&tenant, &selection, limit),
                };
                while let Some(page) = pages.next() {
                    let page = rows::encode_log_page(page.expect("a page"));
                    replies.push(Rows::Logs(v1::LogRows { time_bound: pages.time_bound(), ..page }));
                }
            }
            TestHead::Metrics(head) if request.kind() == v1::SelectKind::OldestTime => {
                let time = head.view().oldest_time(&tenant, range);
                replies.push(Rows::OldestTime(v1::OldestTime { time }));
            }
            TestHead::Metrics(head) if request.kind() == v1::SelectKind::Pushdown => {
                let series: Vec<SeriesSamples> = head.view().select(&tenant, &matchers, range).collect();
                let ids = series.iter().map(|series| series.labels().id().0 as u64).collect();
                let options = promql::PromqlOptions::default();
                let folded =
                    promql::evaluate_task(&super::SingleSource(series), &request.argument, &options, &mut |message| {
                        replies.push(Rows::Encoded(message.into()));
                        Ok(())
                    });
                if let Err(error) = folded {
                    return (replies, Err(status::grpc_status(error.reason(), error.to_string())));
                }
                replies.push(Rows::PushdownEnd(v1::PushdownEnd { series: ids, ..v1::PushdownEnd::default() }));
            }
            TestHead::Metrics(head) if self.id.index != OUTDATED_SHARD && !request.argument.is_empty() => {
                let hints = eval::source::SelectHints::decode(&request.argument).expect("hints");
                let projection = crate::metric_rows::series_partitions::columns_to_read(&hints);
                let view = head.view();
                let mut series = view.select_projected(&tenant, &matchers, range, &projection);
                let mut page = metrics::SeriesPageWriter::default();
                std::iter::from_fn(|| series.next_identified()).for_each(|one| page.push(one));
                replies.push(Rows::Encoded(page.take().into()));
            }
            TestHead::Metrics(head) => {
                let view = head.view();
                let projection = metrics::SeriesProjection { newest_only: request.newest, ..Default::default() };
                let series = view.select_projected(&tenant, &matchers, range, &projection);
                let mut pages = rows::SeriesPageBuilder::default();
                for one in series {
                    // Versions before pages sent each series alone.
                    if one.values.len() == 1 || !pages.try_add(&one) {
                        replies.push(Rows::Series(rows::encode_series(one)));
                    }
                }
                replies.push(Rows::Page(pages.take()));
            }
        }
        (replies, Ok(()))
    }
}

/// The lines of a head.
struct HeadLineSource(logs::LogHeadView, TimeRange);

impl LogSource for HeadLineSource {
    fn select(&self, selection: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        let LogSelection { matchers, range, contains, needs_lines, .. } = selection.clone();
        let selection = logs::LineSelection { matchers, range: range.intersect(self.1), contains, needs_lines };
        Ok(Box::new(self.0.pages(&tenant(), &selection).map(|page| Ok(page.expect("a page")))))
    }
}

impl TestWorld {
    /// Creates a delete request. Returns its version.
    pub fn request_delete(&self, query: &str, range: TimeRange) -> u64 {
        let signal = self.signal;
        let query = query.to_owned();
        let start = range.min;
        let end = range.max;
        let ask = deletes::DeleteCommand::Ask { tenant: tenant(), signal, query, start, end, created: 0 };
        self.ingesters.delete(ask).version
    }

    /// Marks a request as processed.
    pub fn finish_delete(&self, request: u64) {
        self.ingesters.delete(deletes::DeleteCommand::Finish { done: vec![(tenant(), request)] });
    }
}

impl FakeIngesters {
    fn delete(&self, command: deletes::DeleteCommand) -> v1::DeleteReply {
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
        let changed = state.catalog.deletes().changed_version();
        let together = request.accepts_batches && shard.index != OUTDATED_SHARD;
        let (mut replies, end) = state.shards[shard.index as usize].select(request, changed);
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

    async fn forward(&self, _: Request<v1::ForwardRequest>) -> Result<Response<v1::ProposeReply>, Status> {
        Err(Status::unimplemented("nobody asks"))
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
