//! Lists the running queries of all queriers, and stops one. A querier passes both requests on to the others.

use crate::execution::running_queries::ListedQuery;
use crate::querier::Querier;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use futures::future::join_all;
use http_server::{DELETE, GET, RouteTable};
use mesh::ForwardedRequest;
use model::Role;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tenancy::RequestCaller;

const MAX_LISTED_QUERIES: usize = 500;
const PEER_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Clone)]
struct QueryRoutes {
    querier: Querier,
    asks_peers: bool,
}

#[derive(Serialize, Deserialize)]
struct QueryListing {
    /// The oldest first.
    queries: Vec<ListedQuery>,
    warnings: Vec<String>,
}

/// Returns the routes for operators.
pub fn operator_router(querier: Querier) -> Router {
    build_router(QueryRoutes { querier, asks_peers: true })
}

pub fn member_router(querier: Querier) -> Router {
    build_router(QueryRoutes { querier, asks_peers: false })
}

fn build_router(routes: QueryRoutes) -> Router {
    RouteTable::new(routes)
        .route("/api/v1/ouro/queries", GET, list_queries)
        .route("/api/v1/ouro/queries/{id}", DELETE, stop_query)
        .into_router()
}

async fn list_queries(State(routes): State<QueryRoutes>, request: Parts) -> Json<QueryListing> {
    let member = routes.querier.backends().peers.mesh().map_or("", |mesh| &mesh.me().name);
    let mut listing = QueryListing { queries: routes.querier.executor().running.list(member), warnings: Vec::new() };
    for (name, answer) in routes.ask_peers(&request).await {
        match read_listing(answer).await {
            Ok(theirs) => {
                listing.queries.extend(theirs.queries);
                listing.warnings.extend(theirs.warnings);
            }
            Err(why) => listing.warnings.push(format!("the queries of {name} are unknown: {why}")),
        }
    }

    listing.queries.sort_by(|a, b| b.seconds.total_cmp(&a.seconds));
    if listing.queries.len() > MAX_LISTED_QUERIES {
        listing.warnings.push(format!("{} younger queries are left out", listing.queries.len() - MAX_LISTED_QUERIES));
        listing.queries.truncate(MAX_LISTED_QUERIES);
    }
    Json(listing)
}

async fn read_listing(answer: Result<Response, String>) -> Result<QueryListing, String> {
    let (head, body) = answer?.into_parts();
    let body = axum::body::to_bytes(body, usize::MAX).await.map_err(|error| error.to_string())?;
    serde_json::from_slice(&body).map_err(|_| format!("it answered {}", head.status))
}

async fn stop_query(State(routes): State<QueryRoutes>, Path(id): Path<String>, request: Parts) -> Response {
    let mut is_stopped = routes.querier.executor().running.stop(&id);
    let mut failure = None;
    if !is_stopped {
        for (name, answer) in routes.ask_peers(&request).await {
            match answer.map(|response| response.status()) {
                Ok(StatusCode::NO_CONTENT) => is_stopped = true,
                Ok(StatusCode::NOT_FOUND) => {}
                Ok(status) => failure = Some(format!("{name} may run the query, but answered {status}\n")),
                Err(why) => failure = Some(format!("{name} may run the query, but could not be asked: {why}\n")),
            }
        }
    }

    if is_stopped {
        if routes.asks_peers {
            telemetry::audit("query stopped", caller_name(&request), format_args!("{id}"));
        }
        return StatusCode::NO_CONTENT.into_response();
    }
    match failure {
        Some(why) => (StatusCode::SERVICE_UNAVAILABLE, why).into_response(),
        None => (StatusCode::NOT_FOUND, "no query with this id is running; it may have ended\n").into_response(),
    }
}

fn caller_name(request: &Parts) -> &str {
    request.extensions.get::<RequestCaller>().map_or("", RequestCaller::name)
}

impl QueryRoutes {
    /// Returns the name and the answer of each other querier.
    async fn ask_peers(&self, request: &Parts) -> Vec<(String, Result<Response, String>)> {
        let (true, Some(mesh)) = (self.asks_peers, self.querier.backends().peers.mesh()) else { return Vec::new() };
        let members = mesh.members().borrow().clone();
        let forwarded = &ForwardedRequest::new(request, Bytes::new(), caller_name(request), PEER_TIMEOUT);

        let mut calls = Vec::new();
        for member in members.with_role(Role::Querier).filter(|member| member.name != mesh.me().name) {
            calls.push(async move {
                (member.name.clone(), forwarded.send_to(mesh, member).await.map_err(|error| error.to_string()))
            });
        }
        join_all(calls).await
    }
}
