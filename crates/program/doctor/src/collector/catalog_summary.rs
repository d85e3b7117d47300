//! Reads from the catalog how far compaction is behind, which gaps it has, and how many series tenants have.

use crate::facts::{CatalogFacts, SeriesUsage};
use control::catalog::{CatalogGap, GapKind};
use model::TenantId;
use querier::Querier;
use std::collections::BTreeMap;
use std::time::Duration;
use tenancy::LimitTable;

const CATALOG_TIMEOUT: Duration = Duration::from_secs(5);
/// Without any copy of the catalog, each block is a gap.
const MAX_NAMED_GAPS: usize = 100;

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
    let mut gaps = catalog.gaps().filter(|gap| only.is_none_or(|tenant| gap.may_concern(tenant)));
    Ok(CatalogFacts {
        oldest_segment_seconds: oldest_ms.map(age_seconds),
        series: series.collect(),
        gaps: gaps.by_ref().take(MAX_NAMED_GAPS).map(|gap| (gap.name.clone(), describe_gap(gap))).collect(),
        further_gaps: gaps.count(),
    })
}

fn describe_gap(gap: &CatalogGap) -> String {
    let tenant = match &gap.kind {
        GapKind::UnlistedBlock { tenant: Some(tenant), .. } => format!("tenant {tenant}"),
        GapKind::UnlistedBlock { tenant: None, .. } => "the tenant in its name".to_owned(),
        // A tenant's own report must not name the others.
        GapKind::UnlistedSegment { tenants: Some(_), .. } if gap.can_be_filled() => {
            "the tenants that `ouro catalog reclaim` names".to_owned()
        }
        _ if gap.tenants().is_some() => "the tenants that the ingester's log names".to_owned(),
        _ => "unknown tenants".to_owned(),
    };
    format!("{}; {} of {tenant}", gap.cause(), gap.signal())
}
