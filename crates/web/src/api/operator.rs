//! `GET /tenants`: all tenants with their limits, for the administrator.

use access::accounts::list_refused_tenants;
use access::gate::AccessGate;
use axum::extract::State;
use axum::{Json, Router};
use control::credentials::CredentialKind;
use http_server::{GET, RouteTable};
use mesh::Mesh;
use model::TenantId;
use querier::Querier;
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use tenancy::LimitOverrides;

#[derive(Serialize)]
struct TenantListing {
    /// As they are written, so that the reader sees where each limit comes from.
    limits: LimitOverrides,
    tenants: BTreeMap<TenantId, ListedTenant>,
    /// Why tenants may be missing.
    warnings: Vec<String>,
}

#[derive(Default, Serialize)]
struct ListedTenant {
    /// Bytes per second. `None` is unlimited.
    ingestion_rate: Option<u64>,
    max_series: Option<u64>,
    /// The groups that name it.
    groups: Vec<String>,
    /// The number of tokens that name it.
    tokens: usize,
}

pub fn tenant_router(querier: Querier, gate: Arc<AccessGate>, cluster: Option<Mesh>) -> Router {
    RouteTable::new((querier, gate, cluster)).route("/api/v1/ouro/tenants", GET, list_tenants).into_router()
}

/// A tenant exists if it has rows, limits, refusals, a group or a token.
async fn list_tenants(
    State((querier, gate, cluster)): State<(Querier, Arc<AccessGate>, Option<Mesh>)>,
) -> Json<TenantListing> {
    let ((with_rows, is_complete), (refused, mut warnings)) =
        tokio::join!(querier.list_tenants_checked(), list_refused_tenants(&gate, cluster.as_ref()));
    if !is_complete {
        warnings.push("tenants may be missing, because the catalog or the leader of a shard did not answer".to_owned());
    }

    let limits = gate.store.limits();
    let names = with_rows.into_iter().chain(limits.named_tenants()).chain(refused);
    let mut tenants: BTreeMap<_, _> = names.map(|tenant| (tenant, ListedTenant::default())).collect();
    let credentials = gate.store.table();
    for (name, group) in credentials.groups() {
        for tenant in &group.scope.tenants {
            tenants.entry(tenant.clone()).or_default().groups.push(name.clone());
        }
    }
    for tenant in credentials.credentials(CredentialKind::Token).flat_map(|token| &token.record.scope.tenants) {
        tenants.entry(tenant.clone()).or_default().tokens += 1;
    }
    for (tenant, listed) in &mut tenants {
        let own = limits.tenant_limits(tenant);
        listed.ingestion_rate = own.ingestion_rate.map(|rate| rate.0);
        listed.max_series = own.max_series;
    }
    let mut written = limits.overrides();
    for tenant in credentials.stored.limits.keys() {
        if let Err(error) = written.set(tenant.clone(), limits.own_settings(tenant)) {
            warnings.push(error.text);
        }
    }
    Json(TenantListing { limits: written, tenants, warnings })
}
