//! Members push their own rows to a distributor over the port for members. Their certificates take the place of a token,
//! and whatever they send belongs to the tenant `ouro`.

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Path, Request, State};
use axum::response::{IntoResponse, Response};
use control::placement::PlacementTable;
use http::{HeaderMap, StatusCode};
use http_server::{POST, RouteTable};
use mesh::{ForwardedRequest, Mesh};
use model::Role;
use model::tenant::OURO_TENANT;
use std::sync::Arc;
use std::time::Duration;
use tenancy::RequestCaller;
use tokio::sync::watch;
use tower::ServiceExt;

/// Pushes to `path` of the first distributor that answers. Each has `timeout`.
pub async fn send_push(
    mesh: &Mesh,
    path: &str,
    headers: &HeaderMap,
    body: Bytes,
    timeout: Duration,
) -> anyhow::Result<StatusCode> {
    let (head, ()) = http::Request::post(format!("/observe{path}")).body(())?.into_parts();
    let mut request = ForwardedRequest::new(&head, body, &mesh.me().name, timeout);
    for (name, value) in headers {
        request = request.with_header(name.clone(), value.clone());
    }
    Ok(request.send_to_any(mesh, Role::Distributor).await?.status())
}

#[derive(Clone)]
struct PushReceiver {
    push_routes: Router,
    table: watch::Receiver<Arc<PlacementTable>>,
}

/// Returns the route of a distributor that receives these pushes, and passes them to `push_routes`.
pub fn member_push_router(push_routes: Router, table: watch::Receiver<Arc<PlacementTable>>) -> Router {
    RouteTable::new(PushReceiver { push_routes, table }).route("/observe/{*path}", POST, receive_push).into_router()
}

async fn receive_push(State(receiver): State<PushReceiver>, Path(path): Path<String>, request: Request) -> Response {
    // Members push before the cluster is ready. The distributor would count that as failed pushes, and the doctor warn.
    if receiver.table.borrow().writable().total() == 0 {
        return StatusCode::SERVICE_UNAVAILABLE.into_response();
    }

    let (head, body) = request.into_parts();
    let push = http::Request::post(format!("/{path}")).extension(RequestCaller::trusted_for(OURO_TENANT));
    let Ok(mut push) = push.body(body) else { return StatusCode::NOT_FOUND.into_response() };
    *push.headers_mut() = head.headers;
    receiver.push_routes.oneshot(push).await.into_response()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::OuroSettings;
    use axum::Extension;
    use axum::body::Body;
    use axum::routing::post;
    use control::placement::PlacementCommand;
    use tenancy::{LimitTable, TENANT_HEADER};

    /// Returns the status, and the tenant that the distributor would write to.
    async fn push_as_team(table: PlacementTable) -> (StatusCode, Bytes) {
        let name_tenant = async |Extension(caller): Extension<RequestCaller>| {
            tenancy::admit_write(&LimitTable::default(), &caller).expect("admitted").tenant().to_string()
        };
        let push_routes = Router::new().route("/api/v1/push", post(name_tenant));
        let routes = member_push_router(push_routes, watch::channel(Arc::new(table)).1);
        let request = http::Request::post("/observe/api/v1/push").header(TENANT_HEADER, "team").body(Body::empty());
        let response = routes.oneshot(request.expect("a request")).await.expect("a response");
        (response.status(), axum::body::to_bytes(response.into_body(), 100).await.expect("a body"))
    }

    #[tokio::test]
    async fn a_member_cannot_name_another_tenant() {
        let mut table = PlacementTable::default();
        let shards = OuroSettings::default().shards;
        table.apply(&PlacementCommand::Read { shards }.encode());
        table.apply(&PlacementCommand::Write { shards }.encode());
        assert_eq!(push_as_team(table).await, (StatusCode::OK, OURO_TENANT.into()));
    }

    #[tokio::test]
    async fn pushes_before_the_first_shard_do_not_reach_the_distributor() {
        assert_eq!(push_as_team(PlacementTable::default()).await, (StatusCode::SERVICE_UNAVAILABLE, Bytes::new()));
    }
}
