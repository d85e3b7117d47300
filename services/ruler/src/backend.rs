//! The client for queries and pushes. It uses the same HTTP APIs as other clients, in this process or over the network
//! of the cluster.

use crate::error::RulerError;
use axum::Router;
use axum::body::{Body, Bytes};
use control::state::FeatureVersion;
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use mesh::Mesh;
use model::{Role, TenantId};
use promql::rule_batch::RULE_BATCH_PATH;
use std::time::Duration;
use tokio::time::timeout;
use tower::ServiceExt;
use transport::ServiceLink;
use wire::prometheus::write::QUERY_RESULT_TYPE;

const PUSH_PATH: &str = "/api/v1/push";
/// The timeout of requests to other rulers.
const PEER_TIMEOUT: Duration = Duration::from_secs(5);

/// The access to queriers and distributors. Cheap to clone.
#[derive(Clone)]
pub enum RulerBackend {
    /// The routes of the querier and the distributor in this process.
    InProcess(Router),
    /// Any live querier or distributor of the cluster.
    Cluster(Mesh),
}

/// Sends a request to another member, and reads the whole response.
async fn send_to_member(link: ServiceLink, request: Request<Bytes>) -> Result<Response<Bytes>, String> {
    let request = request.map(|body| tonic::body::Body::new(Full::new(body)));
    let (parts, body) = link.oneshot(request).await.map_err(|e| e.to_string())?.into_parts();
    Ok(Response::from_parts(parts, body.collect().await.map_err(|e| e.to_string())?.to_bytes()))
}

/// Gets JSON from another ruler, or posts it if there is a body.
pub(crate) async fn call_ruler(
    link: ServiceLink,
    path: &str,
    tenant: &TenantId,
    body: Option<Bytes>,
) -> Result<Bytes, String> {
    let request = if body.is_some() { Request::post(path) } else { Request::get(path) };
    let request = request.header(tenancy::TENANT_HEADER, tenant.as_str()).body(body.unwrap_or_default());
    let response = timeout(PEER_TIMEOUT, send_to_member(link, request.map_err(|e| e.to_string())?)).await;
    match response.map_err(|_| format!("no answer within {} s", PEER_TIMEOUT.as_secs()))?? {
        response if response.status().is_success() => Ok(response.into_body()),
        response => Err(format!("status {}", response.status())),
    }
}

impl RulerBackend {
    /// Returns the names and links of the other live members with a role.
    pub(crate) fn other_members(&self, role: Role) -> Vec<(String, ServiceLink)> {
        let RulerBackend::Cluster(mesh) = self else { return Vec::new() };
        let members = mesh.members().borrow().clone();
        let others = members.with_role(role).filter(|member| member.id != mesh.me().id);
        others.map(|member| (member.name.clone(), mesh.link(member))).collect()
    }

    /// Whether all live rulers spread groups. An older one would take their times for gaps, and backfill them.
    pub(crate) fn may_spread_groups(&self) -> bool {
        let RulerBackend::Cluster(mesh) = self else { return true };
        let members = mesh.members().borrow().clone();
        let spreads = |version| FeatureVersion::from_announcement(version) >= FeatureVersion::SPREAD_RULE_GROUPS;
        members.with_role(Role::Ruler).all(|ruler| spreads(&ruler.version))
    }

    /// Sends a query for `a` or `a|b`. Returns a `prometheus.QueryResult` for instant PromQL queries, and JSON for others.
    pub async fn query(
        &self,
        path: &'static str,
        tenants: &str,
        form: String,
        deadline: Duration,
    ) -> Result<Vec<u8>, RulerError> {
        self.post(path, "application/x-www-form-urlencoded", tenants, form.into_bytes(), deadline).await
    }

    /// Sends an encoded `RuleBatch`, and returns the encoded answer.
    pub async fn query_batch(&self, tenants: &str, batch: Vec<u8>, deadline: Duration) -> Result<Vec<u8>, RulerError> {
        self.post(RULE_BATCH_PATH, "application/octet-stream", tenants, batch, deadline).await
    }

    /// Pushes a body of remote write 1.0.
    pub async fn push(&self, tenant: &TenantId, body: Vec<u8>, deadline: Duration) -> Result<(), RulerError> {
        self.post(PUSH_PATH, "application/x-protobuf", tenant.as_str(), body, deadline).await.map(drop)
    }

    async fn post(
        &self,
        path: &'static str,
        kind: &str,
        tenants: &str,
        body: Vec<u8>,
        deadline: Duration,
    ) -> Result<Vec<u8>, RulerError> {
        let unreachable = |why: String| RulerError::Unreachable { path, why };
        let outcome = timeout(deadline, self.send(path, kind, tenants, body)).await;
        let late = |_| unreachable(format!("no answer within {deadline:?} (ruler.timeout)"));
        let (status, bytes) = outcome.map_err(late)?.map_err(unreachable)?;
        match status.is_success() {
            true => Ok(bytes),
            false => {
                let json: serde_json::Value = serde_json::from_slice(&bytes).unwrap_or_default();
                let text = json["error"].as_str().unwrap_or(&String::from_utf8_lossy(&bytes)).trim().to_owned();
                Err(RulerError::BadStatus { path, status: status.as_u16(), text })
            }
        }
    }

    async fn send(
        &self,
        path: &'static str,
        kind: &str,
        tenants: &str,
        body: Vec<u8>,
    ) -> Result<(StatusCode, Vec<u8>), String> {
        let request = Request::post(path)
            .header("content-type", kind)
            .header("x-scope-orgid", tenants)
            .header("accept", QUERY_RESULT_TYPE)
            .body(body)
            .map_err(|e| e.to_string())?;
        match self {
            RulerBackend::InProcess(routes) => {
                let Ok(response) = routes.clone().oneshot(request.map(Body::from)).await;
                let status = response.status();
                let body = response.into_body().collect().await.map_err(|e| e.to_string())?;
                Ok((status, body.to_bytes().into()))
            }
            RulerBackend::Cluster(mesh) => {
                let role = if path == PUSH_PATH { Role::Distributor } else { Role::Querier };
                let link = mesh.any_link(role).ok_or_else(|| format!("no live {role}"))?;
                let response = send_to_member(link, request.map(Bytes::from)).await?;
                Ok((response.status(), response.into_body().into()))
            }
        }
    }
}
