//! HTTP API for operators. In a cluster, queriers forward these routes to a compactor.

use crate::backfill;
use crate::compactor::Compactor;
use crate::counters::CompactorTotals;
use crate::error::CompactorError;
use crate::merge_progress::MergeStatus;
use crate::reclaim;
use crate::retention::{ConfirmScope, HeldRows, expired_objects};
use crate::tenant_deletion;
use axum::extract::{DefaultBodyLimit, Query, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json, Router};
use control::catalog::Catalog;
use control::catalog::imports::MAX_UPLOAD_BYTES;
use http_server::{GET, POST, RouteTable, limit_bodies};
use integrity::CatalogObject;
use model::clock::unix_millis;
use model::{Signal, TenantId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use tenancy::RequestCaller;

/// Returns the route `/catalog` and those under `/compactor`. The two for deleting a tenant are Mimir's.
pub fn router(compactor: Compactor) -> Router {
    let routes = RouteTable::new(compactor)
        .route("/catalog", GET, list_objects)
        .route("/compactor/status", GET, compactor_status)
        .route("/compactor/expired", GET, list_expired)
        .route("/compactor/held", GET, list_held_rows)
        .route("/compactor/confirm", POST, confirm_expiry)
        .route("/compactor/reclaim", GET, reclaim::show_plan)
        .route("/compactor/reclaim", POST, reclaim::close_gaps)
        .route("/compactor/delete_tenant", POST, tenant_deletion::delete_tenant)
        .route("/compactor/delete_tenant_status", GET, tenant_deletion::deletion_status)
        .route("/compactor/import", POST, backfill::upload_block)
        .route("/compactor/import", GET, backfill::import_status)
        .route("/compactor/import_done", POST, backfill::save_catalog)
        .route("/compactor/backup_done", POST, record_backup);
    // Only uploads have a body.
    limit_bodies(routes.into_router(), DefaultBodyLimit::max(MAX_UPLOAD_BYTES.as_usize()))
}

/// Answers with all objects in the catalog: `[{name, bytes, rows, entries}]`. For segments, `entries` is `[shard,
/// after, through]`.
async fn list_objects(State(compactor): State<Compactor>) -> Response {
    json_response(compactor.read_catalog().await.map(|catalog| {
        let segments = catalog.segments().map(|segment| CatalogObject {
            name: segment.name.clone(),
            bytes: segment.bytes,
            rows: segment.rows,
            entries: Some((segment.shard, segment.after, segment.through)),
        });
        let blocks = catalog.blocks().map(|block| CatalogObject {
            name: block.name.clone(),
            bytes: block.bytes,
            rows: block.rows,
            entries: None,
        });
        segments.chain(blocks).collect::<Vec<_>>()
    }))
}

/// Answers with the work of this compactor and the objects in the catalog.
async fn compactor_status(State(compactor): State<Compactor>) -> Response {
    json_response(compactor.read_catalog().await.map(|catalog| CompactorStatus {
        leads: compactor.counts().leads(),
        merges: catalog.merge_leases().len() as u64,
        merge: compactor.current_merge(),
        objects: count_by_level(&catalog),
        done: compactor.counts().totals(),
    }))
}

#[derive(Serialize)]
struct CompactorStatus {
    /// Whether this compactor holds the janitor lease.
    leads: bool,
    /// The number of running merges of all compactors.
    merges: u64,
    /// The running merge of this compactor.
    merge: Option<MergeStatus>,
    objects: Vec<ObjectLevelStatus>,
    done: CompactorTotals,
}

/// The objects of one signal and level.
#[derive(Debug, Default, PartialEq, Serialize)]
struct ObjectLevelStatus {
    signal: &'static str,
    /// `segments`, or `blocks of level N`.
    kind: String,
    objects: u64,
    rows: u64,
    raw_bytes: u64,
    bytes: u64,
}

/// Sums up the objects by signal and level.
fn count_by_level(catalog: &Catalog) -> Vec<ObjectLevelStatus> {
    let mut kinds: BTreeMap<(Signal, u8), ObjectLevelStatus> = BTreeMap::new();
    let segments = catalog.segments().map(|s| (s.shard.signal, s.level, s.rows, s.raw_bytes, s.bytes));
    let blocks = catalog.blocks().map(|b| (b.signal, b.level, b.rows, b.raw_bytes, b.bytes));
    for (signal, level, rows, raw_bytes, bytes) in segments.chain(blocks) {
        let kind = kinds.entry((signal, level)).or_insert_with(|| ObjectLevelStatus {
            signal: signal.name(),
            kind: if level == 0 { "segments".to_owned() } else { format!("blocks of level {level}") },
            ..ObjectLevelStatus::default()
        });
        kind.objects += 1;
        kind.rows += rows;
        kind.raw_bytes += raw_bytes;
        kind.bytes += bytes;
    }
    kinds.into_values().collect()
}

/// The tenant whose objects to list, and a different retention to try.
#[derive(Deserialize)]
struct ExpiredParams {
    tenant: Option<TenantId>,
    /// Periods by the name of their signal.
    #[serde(flatten)]
    periods: BTreeMap<String, String>,
}

impl ExpiredParams {
    fn parse_periods(&self) -> Result<Vec<(Signal, Duration)>, String> {
        let periods = self.periods.iter().filter_map(|(name, text)| Some((Signal::from_name(name)?, text)));
        let parse = |(signal, text): (Signal, &String)| {
            settings::duration::parse(text).map(|period| (signal, period)).map_err(|why| format!("{signal}: {why}\n"))
        };
        periods.map(parse).collect()
    }
}

/// An object that has expired.
#[derive(Serialize)]
struct ExpiredObject {
    name: String,
    rows: u64,
    bytes: u64,
    tenants: Vec<TenantId>,
}

/// Answers with the objects in which all rows have expired, or would have with another retention. Some may be held.
/// Expired rows in objects that also have newer rows are removed when these objects are merged.
async fn list_expired(State(compactor): State<Compactor>, Query(wanted): Query<ExpiredParams>) -> Response {
    let periods = match wanted.parse_periods() {
        Ok(periods) => periods,
        Err(why) => return (StatusCode::BAD_REQUEST, why).into_response(),
    };
    let is_asked = |tenant: &TenantId| wanted.tenant.as_ref().is_none_or(|asked| asked == tenant);
    let retention = |tenant: &TenantId| {
        let changes = periods.iter().filter(|_| is_asked(tenant));
        let configured = compactor.limits(tenant).retention.clone();
        changes.fold(configured, |retention, (signal, period)| retention.with_period(*signal, *period))
    };
    json_response(compactor.read_catalog().await.map(|catalog| {
        let names = expired_objects(&catalog, unix_millis(), retention);
        let segments =
            catalog.segments().filter(|segment| names.contains(&segment.name)).map(|segment| ExpiredObject {
                name: segment.name.clone(),
                rows: segment.rows,
                bytes: segment.bytes,
                tenants: segment.tenants.iter().map(|entry| entry.tenant.clone()).collect(),
            });
        let blocks = catalog.blocks().filter(|block| names.contains(&block.name)).map(|block| ExpiredObject {
            name: block.name.clone(),
            rows: block.rows,
            bytes: block.bytes,
            tenants: vec![block.tenant.clone()],
        });
        segments.chain(blocks).filter(|object| object.tenants.iter().any(&is_asked)).collect::<Vec<_>>()
    }))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct HeldParams {
    tenant: Option<TenantId>,
}

/// Answers with the rows that wait for `compactor.retention_delay`.
async fn list_held_rows(State(compactor): State<Compactor>, Query(params): Query<HeldParams>) -> Response {
    let held = async { compactor.merger.retention.held_rows(&compactor.read_catalog().await?).await };
    let is_asked = |held: &HeldRows| params.tenant.as_ref().is_none_or(|asked| *asked == held.tenant);
    json_response(held.await.map(|held| Vec::from_iter(held.into_iter().filter(is_asked))))
}

/// Exactly one must be set, since a confirmation cannot be undone.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ConfirmParams {
    tenant: Option<TenantId>,
    clock: bool,
    all_tenants: bool,
}

/// Ends that wait, and answers with the rows that will now be destroyed.
async fn confirm_expiry(
    State(compactor): State<Compactor>,
    Extension(caller): Extension<RequestCaller>,
    Query(params): Query<ConfirmParams>,
) -> Response {
    let (what, scope) = match (params.tenant, params.clock, params.all_tenants) {
        (Some(tenant), false, false) => (format!("rows of {tenant}"), ConfirmScope::Tenant(tenant)),
        (None, true, false) => ("the clock".to_owned(), ConfirmScope::Clock),
        (None, false, true) => ("rows of all tenants".to_owned(), ConfirmScope::Everything),
        _ => {
            let why = "name what to confirm with one of tenant=NAME, clock=true and all_tenants=true\n";
            return (StatusCode::BAD_REQUEST, why).into_response();
        }
    };
    telemetry::audit("early expiry confirmed", caller.name(), format_args!("{what}"));
    json_response(async { compactor.merger.retention.confirm(&compactor.read_catalog().await?, &scope).await }.await)
}

/// Records that `ouro backup` has completed a backup. The clock of that command's host plays no part.
async fn record_backup(State(compactor): State<Compactor>) -> Response {
    match compactor.backups.record(unix_millis()).await {
        Ok(()) => StatusCode::OK.into_response(),
        Err(error) => (StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n")).into_response(),
    }
}

pub fn json_response<T: Serialize>(result: Result<T, CompactorError>) -> Response {
    match result {
        Ok(answer) => Json(answer).into_response(),
        Err(error) => (StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n")).into_response(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_catalogs::{catalog_with, replace_by_block, segment_entry};

    #[test]
    fn objects_are_summed_up_by_level() {
        let all = [
            segment_entry(Signal::Logs, 0, 0, 0),
            segment_entry(Signal::Logs, 0, 1, 0),
            segment_entry(Signal::Metrics, 0, 0, 0),
        ];
        let name = all[0].name.clone();
        let found: Vec<(&str, String, u64)> = count_by_level(&replace_by_block(catalog_with(all), "a", &[&name]))
            .into_iter()
            .map(|kind| (kind.signal, kind.kind, kind.objects))
            .collect();
        let want = [("logs", "segments", 1), ("logs", "blocks of level 1", 1), ("metrics", "segments", 1)];
        assert_eq!(found, want.map(|(signal, kind, objects)| (signal, kind.to_owned(), objects)));
    }
}
