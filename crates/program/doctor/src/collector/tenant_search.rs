//! Compares the tenants with the settings and searches them for agents, in a bounded time.

use super::agent_search::search_agents;
use crate::facts::TenantFacts;
use futures::{StreamExt, stream};
use model::TenantId;
use querier::Querier;
use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;
use tenancy::LimitTable;
use tokio::time::{sleep, timeout};

const LIST_TIMEOUT: Duration = Duration::from_secs(5);
/// For all tenants together.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(20);
const MAX_CONCURRENT_TENANTS: usize = 8;

/// Searches one tenant, or all. Fails if they cannot be listed.
pub(crate) async fn search_tenants(
    querier: &Querier,
    limits: &LimitTable,
    only: Option<TenantId>,
) -> Result<TenantFacts, String> {
    let tenants: BTreeSet<TenantId> = match &only {
        Some(tenant) => std::iter::once(tenant.clone()).collect(),
        None => timeout(LIST_TIMEOUT, querier.list_tenants())
            .await
            .map_err(|_| format!("the shards did not list their tenants within {LIST_TIMEOUT:?}"))?,
    };
    let overrides = limits.overrides();
    let is_unknown = |named: &&TenantId| only.is_none() && **named != TenantId::ouro() && !tenants.contains(*named);
    let unknown = overrides.tenants().filter(is_unknown).map(TenantId::to_string).collect();

    let mut facts = TenantFacts { count: tenants.len(), skipped: tenants.len(), agents: Vec::new(), unknown };
    let searches = stream::iter(tenants).map(|tenant| search_agents(querier, limits, tenant));
    let mut results = pin!(searches.buffer_unordered(MAX_CONCURRENT_TENANTS).take_until(sleep(SEARCH_TIMEOUT)));
    while let Some(found) = results.next().await {
        facts.skipped -= 1;
        facts.agents.extend(found);
    }
    facts.agents.sort_by(|a, b| a.tenant.cmp(&b.tenant));
    Ok(facts)
}
