//! The routes behind the editor of LogQL. proto/openapi describes them.

use crate::api::api_request::{GET_OR_POST, endpoint};
use crate::api::loki::request::{LokiRequest, failure};
use crate::api::loki_json::json_response;
use crate::error::QueryError;
use crate::execution::{QueryOptions, request_scope};
use crate::querier::Querier;
use axum::Router;
use axum::response::Response;
use http_server::{GET, RouteTable, wrap_routes};
use serde_json::json;

pub fn editor_router(querier: Querier) -> Router {
    let routes = RouteTable::new(querier).route("/api/v1/ouro/complete", GET, endpoint(complete_query)).route(
        "/api/v1/ouro/outline",
        GET_OR_POST,
        endpoint(outline_query),
    );
    wrap_routes(routes.into_router(), request_scope::run_in_scope)
}

async fn complete_query(request: LokiRequest) -> Response {
    list_completions(&request).await.map_or_else(|error| failure(&error), json_response)
}

async fn list_completions(request: &LokiRequest) -> Result<String, QueryError> {
    let query = request.params.get("query").unwrap_or_default().to_owned();
    let running = request.querier.run_query(request.admit_tenants()?, QueryOptions::default(), move |_| {
        Ok(json!(logql::completion::complete(&query)).to_string())
    });
    Ok(running.await?.0)
}

/// Reads no data, so it does not wait for the tenant's queries.
async fn outline_query(request: LokiRequest) -> Response {
    let query = request.params.get("query").unwrap_or_default();
    let parsed = request_scope::parse_in_scope(query.len(), |regexes| {
        logql::parse::parse_outline(query, regexes).map_err(|error| QueryError::bad_input(error.to_string()))
    });
    match parsed {
        Ok(outline) => json_response(serde_json::to_string(&outline).expect("an outline has only string keys")),
        Err(error) => failure(&error),
    }
}
