//! Assembles a querier from its components.

use crate::backends::QueryBackends;
use crate::backends::shard_heads::{HeadQuery, decode_head_page};
use crate::backends::split_thresholds::SplitThresholds;
use crate::cache_sweeper::sweep_caches;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use crate::execution::query_log::QueryLog;
use crate::execution::{QueryExecutor, QueryOptions};
use crate::object_cache::peer_queriers::PeerQueriers;
use crate::object_cache::prefetch;
use crate::object_cache::subrange_cache::SubrangeCache;
use crate::peer_service::PeerTaskService;
use crate::read_control::partial_response::PartialResponse;
use crate::settings::QuerierSettings;
use crate::tail::open_tails::OpenTails;
use control::catalog::Catalog;
use mesh::{Mesh, ShardDirectory};
use model::clock::unix_millis;
use model::{Signal, TenantId, TimeRange};
use node::{ProcessNode, StopSignal};
use objects::ObjectStorage;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use telemetry::Exposition;
use tenancy::{LimitTable, ReadAccess, TenantAccess};
use tonic::service::Routes;
use transport::ServiceLink;
use transport::v1::ranges_server::RangesServer;
use transport::v1::select_reply::Reply;
use transport::v1::{self, PartUse, SelectKind};

const RECENT_SPAN_MS: i64 = 3_600_000;

const CATALOG_TIMEOUT: Duration = Duration::from_secs(2);

/// Cheap to clone.
#[derive(Clone)]
pub struct Querier {
    pub(crate) state: Arc<QuerierState>,
}

pub(crate) struct QuerierState {
    pub executor: Arc<QueryExecutor>,
    pub limits: Arc<LimitTable>,
    subranges: SubrangeCache,
    pub tails: Arc<OpenTails>,
    /// Ends tails when the process stops.
    pub stopping: StopSignal,
}

impl Querier {
    /// The gRPC services for other queriers.
    pub fn peer_services(&self) -> Routes {
        let QueryExecutor { backends, compute, .. } = self.executor();
        let tasks = PeerTaskService { backends: backends.clone(), compute: compute.clone() };
        Routes::new(RangesServer::new(self.state.subranges.clone())).add_service(tasks.into_server())
    }

    /// `mesh` connects to the other queriers of a cluster. Must be called within the Tokio runtime.
    pub fn new(
        directory: ShardDirectory,
        mesh: Option<Mesh>,
        store: ObjectStorage,
        limits: Arc<LimitTable>,
        settings: &QuerierSettings,
        node: &ProcessNode,
    ) -> Querier {
        Querier::with_splits(directory, mesh, store, limits, settings, node, SplitThresholds::default())
    }

    pub(crate) fn with_splits(
        directory: ShardDirectory,
        mesh: Option<Mesh>,
        store: ObjectStorage,
        limits: Arc<LimitTable>,
        settings: &QuerierSettings,
        node: &ProcessNode,
        splits: SplitThresholds,
    ) -> Querier {
        let peers = PeerQueriers::new(mesh);
        let subranges = SubrangeCache::new(store, settings, peers.clone());
        let backends = Arc::new(QueryBackends::new(directory, subranges.clone(), peers, settings, splits));
        if !subranges.is_local() {
            let ends = prefetch::prefetch_object_ends(backends.catalog.clone(), subranges.clone(), settings.cache.0);
            node.spawn_until_stop("ends of objects", ends);
        }
        node.spawn_until_stop("sweeps of caches", sweep_caches(backends.clone()));
        let query_log = QueryLog::new(settings.slow_query);
        let state = QuerierState {
            executor: Arc::new(QueryExecutor {
                backends,
                compute: node.compute().clone(),
                query_log,
                running: Default::default(),
            }),
            limits,
            subranges,
            tails: Arc::default(),
            stopping: node.stop_signal(),
        };
        Querier { state: Arc::new(state) }
    }

    pub(crate) fn executor(&self) -> &QueryExecutor {
        &self.state.executor
    }

    pub(crate) fn backends(&self) -> &QueryBackends {
        &self.state.executor.backends
    }

    /// Runs `work` on the read pool as one query of the tenants, and again if an object cannot be read. Also returns
    /// warnings about missing rows.
    pub async fn run_query<T: Send + 'static>(
        &self,
        admitted: Vec<TenantAccess<ReadAccess>>,
        options: QueryOptions,
        work: impl Fn(&QueryContext) -> Result<T, QueryError> + Send + Sync + 'static,
    ) -> Result<(T, Vec<String>), QueryError> {
        self.executor().run_query(admitted, options, Arc::new(work)).await
    }

    /// Reads the parts of heads from the memory of an ingester in this process, which must be the only one.
    pub fn read_heads_directly(&self, pool: Arc<block::HeadPartPool>) {
        self.backends().object_readers.head_parts.set_local_pool(pool);
    }

    pub async fn newest_catalog(&self) -> Result<Arc<Catalog>, QueryError> {
        self.backends().catalog.newest().await
    }

    /// Returns the other queriers, except those that have just been slow.
    pub fn list_available_peers(&self) -> Vec<ServiceLink> {
        self.backends().peers.available().into_iter().map(|(_, link)| link).collect()
    }

    /// Returns the last copy of the catalog, without a request.
    pub fn last_catalog(&self) -> Arc<Catalog> {
        self.backends().catalog.last_fetched()
    }

    /// The names of the objects in which queries have missed rows.
    pub fn list_damaged_objects(&self) -> Vec<String> {
        self.backends().object_readers.salvaged.list_losses()
    }

    /// Returns times that include those of the tenant's rows in heads, in the unit of the signal. The end is open if a
    /// head does not tell it. Fails if a shard leader cannot be asked.
    pub async fn find_unflushed_times(&self, tenant: &TenantId, signal: Signal) -> Result<TimeRange, QueryError> {
        let heads = &self.backends().heads;
        let mut times = TimeRange::EMPTY;
        if heads.lacks_signal(signal) {
            return Ok(times);
        }
        let query = match signal {
            Signal::Metrics => HeadQuery::new(tenant, signal, SelectKind::OldestTime),
            _ => HeadQuery {
                parts: PartUse::Encode,
                times_only: true,
                ..HeadQuery::new(tenant, signal, SelectKind::Rows)
            },
        };

        for mut head in heads.query_all(&query, &PartialResponse::new(true)).await? {
            for part in &head.parts {
                times = times.union(part.times);
            }
            while let Some(reply) = head.next_reply().await? {
                match reply {
                    Reply::Logs(message) => {
                        for time in &decode_head_page(head.shard, message)?.times {
                            times.include(*time);
                        }
                    }
                    Reply::OldestTime(v1::OldestTime { time: Some(oldest), .. }) => {
                        times = times.union(TimeRange::new(oldest, i64::MAX));
                    }
                    // A few spans. Decoding them is not worth the chance that they are old.
                    Reply::Encoded(_) => {
                        let recent = (unix_millis() - RECENT_SPAN_MS) * signal.units_per_milli();
                        times = times.union(TimeRange::new(recent, i64::MAX));
                    }
                    _ => {}
                }
            }
        }
        Ok(times)
    }

    /// Whether a head may have a row of the tenant within `range`. Fails if a shard leader cannot be asked.
    pub async fn has_unflushed_rows(
        &self,
        tenant: &TenantId,
        signal: Signal,
        range: TimeRange,
    ) -> Result<bool, QueryError> {
        let heads = &self.backends().heads;
        if heads.lacks_signal(signal) {
            return Ok(false);
        }
        let rows = HeadQuery { range, ..HeadQuery::new(tenant, signal, SelectKind::Rows) };
        let query = match signal {
            Signal::Logs => HeadQuery { limit: Some(1), ..rows },
            Signal::Metrics => HeadQuery { kind: SelectKind::OldestTime, ..rows },
            _ => HeadQuery { parts: PartUse::Encode, ..rows },
        };

        for mut head in heads.query_all(&query, &PartialResponse::new(true)).await? {
            let mut has_rows = head.parts.iter().any(|part| part.times.overlaps(range));
            while !has_rows && let Some(reply) = head.next_reply().await? {
                has_rows = match reply {
                    Reply::Logs(message) => !decode_head_page(head.shard, message)?.is_empty(),
                    Reply::OldestTime(oldest) => oldest.time.is_some_and(|time| time <= range.max),
                    Reply::Encoded(_) => true,
                    _ => false,
                };
            }
            if has_rows {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the tenants with rows, as far as shard leaders and the catalog can be reached.
    pub async fn list_tenants(&self) -> BTreeSet<TenantId> {
        self.list_tenants_checked().await.0
    }

    /// Also returns whether all leaders and the catalog answered.
    pub async fn list_tenants_checked(&self) -> (BTreeSet<TenantId>, bool) {
        let QueryBackends { heads, catalog, .. } = self.backends();
        let (mut tenants, has_all_heads) = heads.list_tenants().await;
        let newest = tokio::time::timeout(CATALOG_TIMEOUT, catalog.newest()).await.ok().and_then(Result::ok);
        let is_complete = has_all_heads && newest.is_some();
        tenants.extend(newest.unwrap_or_else(|| catalog.last_fetched()).tenants().into_iter().cloned());
        (tenants, is_complete)
    }

    /// Writes this querier's metrics.
    pub fn write_metrics(&self, out: &mut Exposition) {
        self.executor().query_log.write_metrics(out);
        let permits = self.executor().compute.read_permits().counts();
        let memory = self.executor().compute.memory();
        for (name, help, value) in [
            ("ouro_queries_running", "Queries, and parts of queries, that are running.", permits.running as u64),
            ("ouro_queries_waiting", "Queries that wait for a read permit.", permits.waiting as u64),
            ("ouro_querier_summary_bytes", "Memory of cached log summaries.", self.backends().summaries.weight()),
            ("ouro_query_memory_bytes", "Memory held by queries.", memory.held().0),
            ("ouro_query_memory_limit_bytes", "Memory that all queries together may hold now.", memory.limit().0),
        ] {
            out.gauge(name, help, &[], value as f64);
        }
        self.backends().missed_shortcuts.write_metrics(out);
        self.state.subranges.write_metrics(out);
        self.backends().object_readers.salvaged.write_metrics(out);
        self.backends().pushdown_counters.write_metrics(out);
        self.backends().results.iter().for_each(|results| results.write_metrics(out));
    }
}
