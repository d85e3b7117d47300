//! `GET /api/v1/ouro/refused`: why rows of the caller's tenants were not stored.

use crate::gate::{AccessError, AccessGate};
use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::{Extension, Json, Router};
use futures::{StreamExt, stream};
use http_server::{GET, RouteTable};
use mesh::Mesh;
use model::{Role, TenantId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tenancy::{RefusalEntry, RequestCaller, TENANT_HEADER};
use tower::{BoxError, ServiceExt};
use transport::ServiceLink;

const DISTRIBUTOR_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_CONCURRENT_REQUESTS: usize = 16;
const MAX_REPORT_BYTES: usize = 16 << 20;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct RefusalReport {
    /// The most recent reason first.
    pub refused: Vec<RefusalEntry>,
    /// Names the distributors whose refusals are missing.
    pub warnings: Vec<String>,
}

/// Reports the refusals of all distributors of `cluster`, or without one those of this process.
pub fn refusal_router(gate: Arc<AccessGate>, cluster: Option<Mesh>) -> Router {
    RouteTable::new((gate, cluster)).route("/api/v1/ouro/refused", GET, report_refusals).into_router()
}

/// The route by which a distributor tells queriers whose pushes it has refused.
pub fn refused_tenants_router(gate: Arc<AccessGate>) -> Router {
    RouteTable::new(gate).route("/refusals/tenants", GET, list_own_tenants).into_router()
}

async fn list_own_tenants(State(gate): State<Arc<AccessGate>>) -> Json<Vec<TenantId>> {
    Json(gate.refusals.tenants())
}

/// Returns the tenants that may have refusals in this process or in a distributor of `cluster`, and a warning for each
/// distributor that does not answer.
pub async fn list_refused_tenants(gate: &AccessGate, cluster: Option<&Mesh>) -> (Vec<TenantId>, Vec<String>) {
    let mut tenants = gate.refusals.tenants();
    let Some(mesh) = cluster else { return (tenants, Vec::new()) };
    let (lists, warnings) = ask_distributors::<Vec<TenantId>>(mesh, "/refusals/tenants", None).await;
    tenants.extend(lists.into_iter().flatten());
    (tenants, warnings)
}

async fn report_refusals(
    State((gate, cluster)): State<(Arc<AccessGate>, Option<Mesh>)>,
    Extension(caller): Extension<RequestCaller>,
) -> Result<Json<RefusalReport>, AccessError> {
    let admitted = tenancy::admit_reads(gate.store.limits(), &caller)?;
    let mut report = RefusalReport::default();
    match cluster {
        None => report.refused.extend(admitted.iter().flat_map(|tenant| gate.refusals.list(tenant, SystemTime::now()))),
        Some(mesh) => report.add_distributors(&mesh, &tenancy::join_tenants(&admitted)).await,
    }
    report.refused.sort_by_key(|entry| Reverse(entry.last_seen));
    Ok(Json(report))
}

impl RefusalReport {
    async fn add_distributors(&mut self, mesh: &Mesh, tenants: &str) {
        let (reports, warnings) = ask_distributors::<RefusalReport>(mesh, "/api/v1/ouro/refused", Some(tenants)).await;
        for entry in reports.into_iter().flat_map(|report| report.refused) {
            self.add_entry(entry);
        }
        self.warnings = warnings;
    }

    fn add_entry(&mut self, new: RefusalEntry) {
        let same = self.refused.iter_mut().find(|entry| entry.tenant == new.tenant && entry.reason == new.reason);
        let Some(entry) = same else { return self.refused.push(new) };
        entry.pushes += new.pushes;
        entry.rows += new.rows;
        if new.last_seen > entry.last_seen {
            (entry.last_seen, entry.example) = (new.last_seen, new.example);
        }
    }
}

/// Returns the answers, and a warning for each distributor without one.
async fn ask_distributors<T: DeserializeOwned>(
    mesh: &Mesh,
    path: &str,
    tenants: Option<&str>,
) -> (Vec<T>, Vec<String>) {
    let members = mesh.members().borrow().clone();
    let fetches = members.with_role(Role::Distributor).map(|member| async move {
        (&member.name, tokio::time::timeout(DISTRIBUTOR_TIMEOUT, fetch_json(mesh.link(member), path, tenants)).await)
    });
    let mut results = stream::iter(fetches.collect::<Vec<_>>()).buffer_unordered(MAX_CONCURRENT_REQUESTS);

    let mut answers = Vec::new();
    let mut warnings = Vec::new();
    while let Some((name, result)) = results.next().await {
        match result {
            Ok(Ok(answer)) => answers.push(answer),
            _ => warnings.push(format!("{name} did not answer, so its refusals are missing")),
        }
    }
    (answers, warnings)
}

async fn fetch_json<T: DeserializeOwned>(link: ServiceLink, path: &str, tenants: Option<&str>) -> Result<T, BoxError> {
    let mut request = http::Request::get(path);
    if let Some(tenants) = tenants {
        request = request.header(TENANT_HEADER, tenants);
    }
    let request = request.body(tonic::body::Body::empty())?;
    let body = Body::new(link.oneshot(request).await?.into_body());
    Ok(serde_json::from_slice(&to_bytes(body, MAX_REPORT_BYTES).await?)?)
}
