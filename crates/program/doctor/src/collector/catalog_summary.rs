//! Reads from the catalog how far compaction is behind, and how many series tenants have.

use crate::facts::{CatalogFacts, SeriesUsage};
use model::TenantId;
use querier::Querier;
use std::collections::BTreeMap;
use std::time::Duration;
use tenancy::LimitTable;

const CATALOG_TIMEOUT: Duration = Duration::from_secs(5);

/// The series are those of the usage API. To count the active ones would read all of them.
pub(crate) async fn summarize_catalog(
    querier: &Querier,
    limits: &LimitTable,
    only: Option<&TenantId>,
) -> Result<CatalogFacts, String> {
    let catalog = tokio::time::timeout(CATALOG_TIMEOUT, querier.newest_catalog())
        .await
        .map_err(|_| format!("the control group did not answer within {CATALOG_TIMEOUT:?}"))?
        .map_err(|error| error.to_string())?;
    let today = integrity::usage_reports::today();
    let mut usage = BTreeMap::new();
    catalog.update_usage(&mut usage, today, today);
    usage.retain(|tenant, _| only.is_none_or(|only| only == tenant));
    let series = usage.iter().filter_map(|(tenant, usage)| {
        let limit = limits.tenant_limits(tenant).max_series?;
        Some(SeriesUsage { tenant: tenant.to_string(), series: usage.series, limit })
    });
    let oldest_ms = catalog.segments().map(|segment| segment.created).min();
    let age_seconds = |created_ms: i64| (model::clock::unix_millis() - created_ms).max(0).unsigned_abs() / 1000;
    Ok(CatalogFacts { oldest_segment_seconds: oldest_ms.map(age_seconds), series: series.collect() })
}
