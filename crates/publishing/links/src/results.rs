//! Visitors choose only among the queries of a link, and share their results. A popular link therefore costs as much as
//! one visitor.

use crate::public_dashboard::PublicLanguage;
use crate::visits::OpenedLink;
use access::gate::AccessGate;
use bytes::Bytes;
use model::clock::unix_millis;
use model::{TenantId, lock};
use objects::ObjectStorage;
use querier::{Querier, QueryDialect, UsageTenants};
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};
use usage::{UsagePrices, read_unflushed};

const MAX_RESULT_AGE: Duration = Duration::from_secs(15);
/// Usage takes a read for each day, and calls to the leaders of all shards.
const MAX_USAGE_AGE: Duration = Duration::from_secs(60);
const RESULT_CACHE_BYTES: u64 = 32 << 20;
/// With so few, the cache has one shard, which the largest result fits into.
const ESTIMATED_CACHED_RESULTS: usize = 32;
/// For each tenant, as for its own requests. A parsed query holds memory while it waits for a read permit.
pub const MAX_RUNNING_QUERIES: usize = 64;

pub struct LinkResults {
    querier: Querier,
    gate: Arc<AccessGate>,
    store: ObjectStorage,
    prices: UsagePrices,
    /// By the id of the link and the index of the query.
    results: Cache<(String, usize), PublicResult, PublicResultWeighter>,
    turns: LinkQueryTurns,
}

/// Bounds the queries of each tenant's links. The gate cannot: it counts visitors by address, and only until they leave.
#[derive(Default)]
pub struct LinkQueryTurns(Mutex<BTreeMap<TenantId, Arc<Semaphore>>>);

#[derive(Clone)]
struct PublicResult {
    evaluated: Instant,
    /// `None` if the query failed.
    json: Option<Bytes>,
}

#[derive(Clone)]
struct PublicResultWeighter;

impl Weighter<(String, usize), PublicResult> for PublicResultWeighter {
    fn weight(&self, (id, _): &(String, usize), result: &PublicResult) -> u64 {
        (id.len() + size_of::<PublicResult>() + result.json.as_ref().map_or(0, Bytes::len)) as u64
    }
}

impl LinkQueryTurns {
    /// Returns `None` if `max_queries` of the tenant are running or waiting already.
    pub async fn take_turn(&self, tenant: &TenantId, max_queries: Option<u32>) -> Option<OwnedSemaphorePermit> {
        let new_turns = || Arc::new(Semaphore::new(MAX_RUNNING_QUERIES));
        let turns = lock(&self.0).entry(tenant.clone()).or_insert_with(new_turns).clone();
        // The map has one reference, and so has each query.
        let queries = Arc::strong_count(&turns) - 1;
        if max_queries.is_some_and(|limit| queries > limit as usize) {
            return None;
        }
        turns.acquire_owned().await.ok()
    }
}

impl LinkResults {
    pub fn new(querier: Querier, gate: Arc<AccessGate>, store: ObjectStorage, prices: UsagePrices) -> LinkResults {
        let results = Cache::with_weighter(ESTIMATED_CACHED_RESULTS, RESULT_CACHE_BYTES, PublicResultWeighter);
        LinkResults { querier, gate, store, prices, results, turns: LinkQueryTurns::default() }
    }

    /// Returns the JSON of a query. A link for usage has no queries, and its report has the index 0.
    ///
    /// A failure is only `None`, because errors can quote labels and lines that the dashboard does not show.
    pub async fn read_result(self: Arc<Self>, link: OpenedLink, index: usize) -> Option<Bytes> {
        // A task of its own fills the cache even if the visitor leaves.
        tokio::spawn(async move { self.cached_result(&link, index).await }).await.ok()?
    }

    async fn cached_result(&self, link: &OpenedLink, index: usize) -> Option<Bytes> {
        let key = (link.id.clone(), index);
        let max_age = if link.stored.usage.is_some() { MAX_USAGE_AGE } else { MAX_RESULT_AGE };
        let outdated = self.results.remove_if(&key, |result| result.evaluated.elapsed() > max_age);
        let evaluate = async {
            let json = if link.stored.usage.is_some() {
                // Usage names its days, so the last answer can be shown during an outage.
                self.read_usage(link).await.or(outdated.and_then(|(_, result)| result.json))
            } else {
                drop(outdated);
                self.run_query(link, index).await
            };
            Ok::<_, Infallible>(PublicResult { json, evaluated: Instant::now() })
        };
        self.results.get_or_insert_async(&key, evaluate).await.ok()?.json
    }

    async fn read_usage(&self, link: &OpenedLink) -> Option<Bytes> {
        let shown = link.stored.usage.as_ref()?;
        let tenants = UsageTenants::Listed(shown.tenants.clone());
        let unflushed = read_unflushed(&self.querier, &shown.days(), None, &tenants).await.ok()?;
        let json = shown.render(&unflushed, &self.store, &self.prices).await;
        json.inspect_err(|error| tracing::warn!(%error, "cannot read the usage of a public link")).ok()
    }

    async fn run_query(&self, link: &OpenedLink, index: usize) -> Option<Bytes> {
        let admitted = counts::admit_trusted_read(self.gate.store.limits(), &link.tenant).ok()?;
        let turn = self.turns.take_turn(&link.tenant, admitted.limits().max_concurrent_requests);
        let _turn = timeout(admitted.limits().query_timeout, turn).await.ok()??;

        let shown = &link.stored.shown;
        let query = shown.queries.get(index)?;
        let dialect = match query.language {
            PublicLanguage::Promql => QueryDialect::Promql,
            PublicLanguage::Logql => QueryDialect::Logql,
        };
        let query = query.to_direct_query(shown.range_seconds, unix_millis())?;
        self.querier.query_json(&admitted, dialect, &query).await.ok()
    }
}
