//! The querier and the components that it consists of.

use crate::backends::shard_heads::ShardHeads;
use crate::backends::split_thresholds::SplitThresholds;
use crate::cache_sweeper::sweep_caches;
use crate::error::QueryError;
use crate::execution::query_log::QueryLog;
use crate::log_rows::summaries::{SummaryCache, new_summary_cache};
use crate::object_cache::catalog_copy::CatalogCopy;
use crate::object_cache::head_parts::HeadPartClient;
use crate::object_cache::object_readers::ObjectReaders;
use crate::object_cache::peer_queriers::PeerQueriers;
use crate::object_cache::prefetch;
use crate::object_cache::subrange_cache::SubrangeCache;
use crate::pushdown::peer_tasks;
use crate::result_cache::ResultCache;
use crate::settings::QuerierSettings;
use crate::tail::OpenTails;
use catalog::Catalog;
use mesh::{Mesh, ShardDirectory};
use model::TenantId;
use node::{ComputePools, ProcessNode, StopSignal};
use objects::ObjectStorage;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use telemetry::Exposition;
use tenancy::LimitTable;
use tonic::service::Routes;
use transport::ServiceLink;
use transport::v1::ranges_server::RangesServer;

const CATALOG_TIMEOUT: Duration = Duration::from_secs(2);

/// The components from which queries read.
pub struct QueryBackends {
    pub heads: ShardHeads,
    pub catalog: Arc<CatalogCopy>,
    pub object_readers: ObjectReaders,
    pub summaries: SummaryCache,
    /// Connects to any ingester.
    pub control: ServiceLink,
    /// The other queriers.
    pub peers: Arc<PeerQueriers>,
    pub peer_task_counters: peer_tasks::PeerTaskCounters,
    /// `None` if `querier.results` is 0.
    pub results: Option<Arc<ResultCache>>,
    pub splits: SplitThresholds,
}

impl QueryBackends {
    pub fn new(
        directory: ShardDirectory,
        ranges: SubrangeCache,
        peers: Arc<PeerQueriers>,
        settings: &QuerierSettings,
        splits: SplitThresholds,
    ) -> QueryBackends {
        let catalog = Arc::new(CatalogCopy::new(directory.clone(), settings.catalog_age));
        QueryBackends {
            control: directory.control_link(),
            heads: ShardHeads::new(directory.clone()),
            object_readers: ObjectReaders::new(
                ranges,
                HeadPartClient::new(directory),
                catalog.clone(),
                settings.indexes,
            ),
            summaries: new_summary_cache(settings.summaries),
            catalog,
            peers,
            peer_task_counters: peer_tasks::PeerTaskCounters::default(),
            results: ResultCache::new(settings),
            splits,
        }
    }
}

/// Cheap to clone.
#[derive(Clone)]
pub struct Querier {
    pub(crate) state: Arc<QuerierState>,
}

pub(crate) struct QuerierState {
    pub backends: Arc<QueryBackends>,
    pub limits: Arc<LimitTable>,
    pub compute: ComputePools,
    pub subranges: SubrangeCache,
    pub tails: Arc<OpenTails>,
    /// Ends tails when the process stops.
    pub stopping: StopSignal,
    pub query_log: QueryLog,
}

impl Querier {
    /// The gRPC services for other queriers.
    pub fn peer_services(&self) -> Routes {
        Routes::new(self.subrange_service()).add_service(self.peer_task_service())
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
            let ends = prefetch::prefetch_object_ends(
                backends.catalog.clone(),
                subranges.clone(),
                settings.cache.0,
                node.stop_signal(),
            );
            node.spawn("ends of objects", ends);
        }
        node.spawn("sweeps of caches", sweep_caches(backends.clone(), node.stop_signal()));
        let inner = QuerierState {
            backends,
            limits,
            compute: node.compute().clone(),
            subranges,
            tails: Arc::default(),
            stopping: node.stop_signal(),
            query_log: QueryLog::new(settings.slow_query),
        };
        Querier { state: Arc::new(inner) }
    }

    /// Reads the parts of heads from the memory of an ingester in this process, which must be the only one.
    pub fn read_heads_directly(&self, pool: Arc<block::HeadPartPool>) {
        self.state.backends.object_readers.head_parts.set_local_pool(pool);
    }

    pub async fn newest_catalog(&self) -> Result<Arc<Catalog>, QueryError> {
        self.state.backends.catalog.newest().await
    }

    /// Returns the tenants with rows, as far as shard leaders and the catalog can be reached.
    pub async fn list_tenants(&self) -> BTreeSet<TenantId> {
        let QueryBackends { heads, catalog, .. } = &*self.state.backends;
        let mut tenants = heads.list_tenants().await;
        let newest = tokio::time::timeout(CATALOG_TIMEOUT, catalog.newest()).await.ok().and_then(Result::ok);
        tenants.extend(newest.unwrap_or_else(|| catalog.last_fetched()).stored_usage().into_keys());
        tenants
    }

    /// Returns the gRPC service with which other queriers read subranges.
    fn subrange_service(&self) -> RangesServer<SubrangeCache> {
        RangesServer::new(self.state.subranges.clone())
    }

    /// Writes this querier's metrics.
    pub fn write_metrics(&self, out: &mut Exposition) {
        self.state.query_log.write_metrics(out);
        let places = self.state.compute.read_permits().counts();
        let memory = self.state.compute.memory();
        for (name, help, value) in [
            ("ouro_queries_running", "Queries, and parts of queries, that are running.", places.running as u64),
            ("ouro_queries_waiting", "Queries that wait for a read permit.", places.waiting as u64),
            ("ouro_querier_summary_bytes", "Memory of cached log summaries.", self.state.backends.summaries.weight()),
            ("ouro_query_memory_bytes", "Memory held by queries.", memory.held().0),
            ("ouro_query_memory_limit_bytes", "Memory that all queries together may hold now.", memory.limit().0),
        ] {
            out.gauge(name, help, &[], value as f64);
        }
        self.state.subranges.write_metrics(out);
        self.state.backends.peer_task_counters.write_metrics(out);
        self.state.backends.results.iter().for_each(|results| results.write_metrics(out));
    }
}
