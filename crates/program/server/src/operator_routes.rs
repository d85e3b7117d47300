//! The routes for operators that only an ingester or a compactor can answer. Queriers forward them, so that one address
//! serves all commands.
//!
//! The routes have the same patterns on both ends, so the gate of the querier applies the same policy as that of the
//! target would.

use access::gate::{AccessGate, AccessMode};
use axum::body::{Body, Bytes};
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json, Router};
use cluster::ClusterMember;
use doctor::ProcessReporter;
use futures::{StreamExt, stream};
use http::request::Parts;
use http::{Method, StatusCode};
use http_server::{GET, POST, RouteTable, limit_bodies, wrap_routes};
use mesh::{ForwardedRequest, Mesh};
use model::Role;
use model::tenant::ANONYMOUS;
use querier::Querier;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tenancy::{AccessGrants, RequestCaller, TENANT_HEADER, VerifiedCredential};

/// For all members that are tried. It is less than commands wait, so that they show the reason. A link to a member that
/// hangs breaks within seconds.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(120);
const STATUS_TIMEOUT: Duration = Duration::from_secs(15);
const MAX_CONCURRENT_STATUSES: usize = 32;
const MAX_STATUS_BYTES: usize = 1 << 20;

type ForwardResult = Result<Response, (StatusCode, String)>;

/// Returns the routes of a querier.
pub fn proxy_router(mesh: Mesh) -> Router {
    let forward_to = |role| move |mesh, caller, head, body| forward(role, mesh, caller, head, body);
    let routes = RouteTable::new(mesh)
        .route("/snapshot", GET, forward_to(Role::Ingester))
        .route("/catalog/adopt", POST, forward_to(Role::Ingester))
        .route("/catalog", GET, forward_to(Role::Compactor))
        .route("/compactor/expired", GET, forward_to(Role::Compactor))
        .route("/compactor/held", GET, forward_to(Role::Compactor))
        .route("/compactor/confirm", POST, forward_to(Role::Compactor))
        .route("/compactor/reclaim", GET.or(POST), forward_to(Role::Compactor))
        .route("/compactor/delete_tenant", POST, forward_to(Role::Compactor))
        .route("/compactor/delete_tenant_status", GET, forward_to(Role::Compactor))
        .route("/compactor/import", GET.or(POST), forward_to(Role::Compactor))
        .route("/compactor/import_done", POST, forward_to(Role::Compactor))
        .route("/compactor/backup_done", POST, forward_to(Role::Compactor))
        .route("/compactor/status", GET, collect_statuses);
    // The gate has limited the bodies.
    limit_bodies(routes.into_router(), DefaultBodyLimit::disable())
}

/// Returns the routes of the operator's pages. They lie under `/api`, which proxies pass, so they need
/// [`refuse_tenants`] in a single process too.
pub fn page_router(
    reporter: &Arc<ProcessReporter>,
    querier: &Querier,
    gate: &Arc<AccessGate>,
    cluster: Option<Mesh>,
) -> Router {
    doctor::cluster_router(reporter.clone(), querier.clone())
        .merge(web::api::tenant_router(querier.clone(), gate.clone(), cluster))
        .merge(querier::running_queries::operator_router(querier.clone()))
}

/// With open access, a proxy before the queriers may be what keeps tenants apart. It names the tenant in every request,
/// which operators have no reason to do, except to delete one.
pub fn refuse_tenants(routes: Router, mode: AccessMode) -> Router {
    if mode != AccessMode::Open {
        return routes;
    }
    wrap_routes(routes, async |request: Request, next: Next| {
        let names_tenant = request.headers().get_all(TENANT_HEADER).iter().any(|tenant| tenant != ANONYMOUS);
        if names_tenant && !request.uri().path().starts_with("/compactor/delete_tenant") {
            let why = "this route is for operators; send the request without a tenant\n";
            return (StatusCode::FORBIDDEN, why).into_response();
        }
        next.run(request).await
    })
}

/// Wraps routes on the port for members. Their caller is the administrator whom the querier names.
pub fn accept_forwarded(routes: Router) -> Router {
    wrap_routes(routes, |mut request, next| {
        let name = mesh::forwarded_actor(request.headers());
        let grants = AccessGrants { admin: true, ..AccessGrants::default() };
        let credential = Arc::new(VerifiedCredential { name, grants, token_expires: None, account: None });
        let current = credential.clone();
        let caller =
            RequestCaller::verified(credential, Arc::new(move || Some(current.clone())), request.headers(), None);
        request.extensions_mut().insert(caller);
        next.run(request)
    })
}

async fn forward(
    role: Role,
    State(mesh): State<Mesh>,
    Extension(caller): Extension<RequestCaller>,
    head: Parts,
    body: Bytes,
) -> ForwardResult {
    let mut request = ForwardedRequest::new(&head, body, caller.name(), FORWARD_TIMEOUT).streamed();
    // The administrator may name any tenant.
    if let Some(tenant) = head.headers.get(TENANT_HEADER) {
        request = request.with_header(TENANT_HEADER, tenant.clone());
    }
    let answer = tokio::time::timeout(FORWARD_TIMEOUT, request.send_to_any(&mesh, role)).await;
    let answer = answer.map_err(|_| unavailable(format!("no {role} answered within {FORWARD_TIMEOUT:?}")))?;
    answer.map_err(|error| unavailable(error.to_string()))
}

/// Asks all compactors, because each knows only its own work.
async fn collect_statuses(
    State(mesh): State<Mesh>,
    Extension(caller): Extension<RequestCaller>,
    mut head: Parts,
) -> ForwardResult {
    // `HEAD` needs the bodies too.
    head.method = Method::GET;
    let request = ForwardedRequest::new(&head, Bytes::new(), caller.name(), STATUS_TIMEOUT);
    let members = mesh.members().borrow().clone();
    let fetches: Vec<_> =
        members.with_role(Role::Compactor).map(|member| fetch_status(&request, &mesh, member)).collect();
    let statuses = stream::iter(fetches).buffered(MAX_CONCURRENT_STATUSES).collect().await;
    combine_statuses(statuses).map(|status| Json(status).into_response()).map_err(unavailable)
}

/// The name of a compactor, and its answer.
type NamedStatus = (String, Result<Value, String>);

async fn fetch_status(request: &ForwardedRequest, mesh: &Mesh, compactor: &ClusterMember) -> NamedStatus {
    let status = async { read_status(request.send_to(mesh, compactor).await.map_err(|e| e.to_string())?).await };
    (compactor.name.clone(), status.await)
}

async fn read_status(response: Response<Body>) -> Result<Value, String> {
    let is_success = response.status().is_success();
    let body = axum::body::to_bytes(response.into_body(), MAX_STATUS_BYTES).await.map_err(|error| error.to_string())?;
    let status = serde_json::from_slice(&body).ok().filter(|status: &Value| is_success && status.is_object());
    status.ok_or_else(|| String::from_utf8_lossy(&body).trim().to_owned())
}

/// Returns the status of the compactor that maintains the bucket, or else of the first, and adds `compactors` with the
/// work of each.
fn combine_statuses(statuses: Vec<NamedStatus>) -> Result<Value, String> {
    let answers = statuses.iter().filter_map(|(_, status)| status.as_ref().ok());
    let Some(mut combined) = answers.min_by_key(|status| status["leads"] != true).cloned() else {
        let failures = statuses.into_iter().filter_map(|(name, status)| Some(format!("{name}: {}", status.err()?)));
        return Err(mesh::ForwardError::NoAnswer { role: Role::Compactor, failures: failures.collect() }.to_string());
    };
    let describe = |(name, status): NamedStatus| match status {
        Ok(status) => json!({"name": name, "leads": status["leads"], "merge": status["merge"], "done": status["done"]}),
        Err(why) => json!({"name": name, "error": why}),
    };
    combined["compactors"] = statuses.into_iter().map(describe).collect();
    Ok(combined)
}

fn unavailable(why: String) -> (StatusCode, String) {
    (StatusCode::SERVICE_UNAVAILABLE, why + "\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::get;

    #[tokio::test]
    async fn a_proxy_for_tenants_does_not_reach_these_routes() {
        use AccessMode::{Open, Tokens};
        use tower::ServiceExt;
        let routes = Router::new().route("/snapshot", get("")).route("/compactor/delete_tenant", get(""));
        for (mode, path, tenant, expected) in [
            (Open, "/snapshot", "team", 403),
            (Open, "/snapshot", ANONYMOUS, 200),
            (Open, "/compactor/delete_tenant", "team", 200),
            (Tokens, "/snapshot", "team", 200),
        ] {
            let request = Request::builder().uri(path).header(TENANT_HEADER, tenant).body(Body::empty());
            let response = refuse_tenants(routes.clone(), mode).oneshot(request.expect("a request")).await;
            assert_eq!(response.expect("a response").status(), expected, "{mode:?} {path} {tenant}");
        }
    }

    #[test]
    fn the_status_is_that_of_the_leader_and_lists_all_compactors() {
        let working = |name: &str, leads| (name.to_owned(), Ok(json!({"leads": leads, "done": name})));
        let silent = || ("c".to_owned(), Err("no answer".to_owned()));
        let status = combine_statuses(vec![working("a", false), working("b", true), silent()]).expect("a status");
        assert_eq!(status["done"], "b");
        assert_eq!(status["compactors"][0], json!({"name": "a", "leads": false, "merge": null, "done": "a"}));
        assert_eq!(status["compactors"][2], json!({"name": "c", "error": "no answer"}));
        assert_eq!(combine_statuses(vec![silent()]), Err("no compactor answered: c: no answer".to_owned()));
        assert!(combine_statuses(Vec::new()).expect_err("none runs").starts_with("no compactor is running"));
    }
}
