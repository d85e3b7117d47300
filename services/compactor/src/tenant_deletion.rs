//! Deletes all data of a tenant on request of an operator, and reports the progress.
//!
//! It creates a delete request without a selector for each signal. The rows are therefore hidden at once, the request
//! can be cancelled for a while, and rows that the tenant writes later are kept. Public links end at once, and the
//! tenant leaves status pages. Everything else goes after `compactor.delete_delay` ([`crate::tenant_removal`]).

use crate::api::json_response;
use crate::compactor::Compactor;
use crate::error::CompactorError;
use crate::shard_heads::known_shards;
use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use control::catalog::Catalog;
use control::deletes::{DeleteCommand, DeleteProgress, DeleteReply, DeleteRequest};
use model::{ShardCounts, Signal, TenantId};
use serde::Serialize;
use tenancy::RequestCaller;

/// `POST /compactor/delete_tenant`
pub async fn delete_tenant(
    State(compactor): State<Compactor>,
    Extension(caller): Extension<RequestCaller>,
    headers: HeaderMap,
) -> Response {
    let tenant = match parse_tenant(&headers) {
        Ok(tenant) => tenant,
        Err(why) => return (StatusCode::BAD_REQUEST, why).into_response(),
    };
    if !compactor.limits(&tenant).deletion {
        let text = format!("tenant {tenant} may not delete rows (limits.deletion is false)\n");
        return (StatusCode::FORBIDDEN, text).into_response();
    }
    telemetry::audit("deletion requested", caller.name(), format_args!("all data of {tenant}"));
    match request_deletion(&compactor, &tenant).await {
        Ok(()) => StatusCode::OK.into_response(),
        Err(error) => (StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n")).into_response(),
    }
}

async fn request_deletion(compactor: &Compactor, tenant: &TenantId) -> Result<(), CompactorError> {
    let created = compactor.directory.agreed_time_ms().await;
    for signal in known_shards(&compactor.directory)?.signals() {
        match compactor.commit_delete(request_all_rows(tenant, signal, created)).await? {
            DeleteReply::Accepted { .. } => {}
            other => return Err(CompactorError::Refused(format!("{other:?}"))),
        }
    }
    Ok(documents::withdraw_tenant(&compactor.directory, &compactor.merger.store, tenant).await?)
}

/// Returns a request that the deletion of a tenant lacks, because its signal got its first shards later. `request` is any
/// open request of the tenant.
pub fn find_missing_request(
    catalog: &Catalog,
    tenant: &TenantId,
    request: &DeleteRequest,
    shards: ShardCounts,
) -> Option<DeleteCommand> {
    let initial: ShardCounts = Signal::INITIAL.into_iter().map(|signal| (signal, 1)).collect();
    let covers = |shards| catalog.deletes().deletes_tenant(tenant, request, shards);
    if !covers(initial) {
        return None;
    }
    let signal = shards.signals().find(|signal| !covers(initial.with_count(*signal, 1)))?;
    Some(request_all_rows(tenant, signal, request.created))
}

fn request_all_rows(tenant: &TenantId, signal: Signal, created: i64) -> DeleteCommand {
    let end = created.saturating_mul(signal.units_per_milli());
    DeleteCommand::Request { tenant: tenant.clone(), signal, query: String::new(), start: i64::MIN, end, created }
}

/// `GET /compactor/delete_tenant_status`
pub async fn deletion_status(State(compactor): State<Compactor>, headers: HeaderMap) -> Response {
    match parse_tenant(&headers) {
        Ok(tenant) => {
            json_response(compactor.read_catalog().await.map(|catalog| DeletionStatus::new(&catalog, tenant)))
        }
        Err(why) => (StatusCode::BAD_REQUEST, why).into_response(),
    }
}

fn parse_tenant(headers: &HeaderMap) -> Result<TenantId, String> {
    let named = headers.get("x-scope-orgid").and_then(|value| value.to_str().ok()).unwrap_or_default();
    TenantId::new(named).map_err(|why| format!("X-Scope-OrgID: {why}\n"))
}

/// The data that a tenant still has.
#[derive(Debug, PartialEq, Serialize)]
struct DeletionStatus {
    tenant_id: TenantId,
    /// Whether a deletion was requested, and no object in the catalog has data of the tenant any more.
    blocks_deleted: bool,
    /// When the deletion was requested, in Unix milliseconds, and whether it is complete.
    asked: Option<i64>,
    processed: bool,
    segments: u64,
    blocks: u64,
    rows: u64,
}

impl DeletionStatus {
    fn new(catalog: &Catalog, tenant: TenantId) -> DeletionStatus {
        let all: Vec<_> =
            catalog.deletes().tenant_requests(&tenant).iter().filter(|request| request.is_whole_tenant()).collect();
        let asked = all.iter().map(|request| request.created).max();
        let newest = all.iter().filter(|request| Some(request.created) == asked);
        let processed =
            asked.is_some() && newest.clone().all(|request| matches!(request.progress, DeleteProgress::Processed(_)));
        let segments: Vec<u64> =
            catalog.segments().filter_map(|segment| segment.tenant(&tenant)).map(|entry| entry.rows).collect();
        let blocks: Vec<u64> =
            catalog.blocks().filter(|block| block.tenant == tenant).map(|block| block.rows).collect();
        DeletionStatus {
            blocks_deleted: processed && segments.is_empty() && blocks.is_empty(),
            asked,
            processed,
            segments: segments.len() as u64,
            blocks: blocks.len() as u64,
            rows: segments.iter().chain(&blocks).sum(),
            tenant_id: tenant,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_catalogs::{catalog_with, replace_by_block, segment_entry};

    #[test]
    fn a_deletion_is_extended_to_a_signal_that_gets_its_first_shards() {
        let check = |requested: &[Signal], want: Option<Signal>| {
            let mut catalog = Catalog::default();
            let tenant = TenantId::new("a").expect("a name");
            for signal in requested {
                let command = request_all_rows(&tenant, *signal, 7);
                catalog.apply(&control::catalog::CatalogCommand::Delete { command, epoch: None }.encode());
            }
            let request = &catalog.deletes().tenant_requests(&tenant)[0];
            let shards = ShardCounts::default().with_count(Signal::Traces, 1);
            let want = want.map(|signal| request_all_rows(&tenant, signal, 7));
            assert_eq!(find_missing_request(&catalog, &tenant, request, shards), want);
        };
        check(&Signal::INITIAL, Some(Signal::Traces));
        check(&Signal::BUILT_IN, None);
        // The request for metrics was cancelled.
        check(&[Signal::Logs], None);
    }

    #[test]
    fn a_tenant_is_deleted_when_no_object_has_its_data() {
        let first = segment_entry(Signal::Logs, 0, 0, 0);
        let mut catalog = catalog_with([first.clone(), segment_entry(Signal::Metrics, 0, 0, 0)]);
        let tenant = TenantId::new("a").expect("a name");
        let status = |catalog: &Catalog| DeletionStatus::new(catalog, tenant.clone());
        let now = status(&catalog);
        assert_eq!((now.blocks_deleted, now.segments, now.blocks, now.rows, now.asked), (false, 2, 0, 2, None));
        let mut versions = Vec::new();
        for signal in Signal::INITIAL {
            let tenant = tenant.clone();
            let query = String::new();
            let command = DeleteCommand::Request { tenant, signal, query, start: i64::MIN, end: 9, created: 7 };
            match catalog.apply(&control::catalog::CatalogCommand::Delete { command, epoch: None }.encode()) {
                control::catalog::CatalogReply::Delete { reply: DeleteReply::Accepted { request }, .. } => {
                    versions.push(request.version)
                }
                other => panic!("{other:?}"),
            }
        }
        let mut catalog = replace_by_block(catalog, "a", &[&first.name]);
        let now = status(&catalog);
        assert_eq!((now.processed, now.segments, now.blocks, now.asked), (false, 1, 1, Some(7)));
        let names = catalog.segments().map(|s| s.name.clone()).chain(catalog.blocks().map(|b| b.name.clone()));
        let remove = control::catalog::CatalogCommand::Remove { names: names.collect(), epoch: None };
        catalog.apply(&remove.encode());
        assert!(!status(&catalog).blocks_deleted, "heads may have rows");
        let done = versions.into_iter().map(|version| (tenant.clone(), version)).collect();
        catalog.apply(
            &control::catalog::CatalogCommand::Delete { command: DeleteCommand::Finish { done }, epoch: None }.encode(),
        );
        assert!(status(&catalog).blocks_deleted);
    }
}
