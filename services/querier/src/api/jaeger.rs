//! Jaeger's query API, under `/jaeger/api`: what its interface and Grafana's Jaeger data source call.

mod list_body;
mod lookback;
mod monitor;
mod search;
mod services;

use crate::api::api_request::{ApiEndpoint, endpoint};
use crate::api::tempo::request::{TempoAnswer, TempoRequest};
use crate::api::tempo::response::{JSON_TYPE, add_warnings, failure_status, typed_response};
use crate::api::tempo::streamed_body::{BodyWriter, stream_answer};
use crate::api::tempo::whole_trace::require_trace;
use crate::error::QueryError;
use crate::querier::Querier;
use axum::Router;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use http_server::{GET, RouteTable};
use list_body::DATA_LIST;
use serde_json::json;

pub fn routes(querier: Querier) -> Router {
    RouteTable::new(querier)
        .route("/jaeger/api/services", GET, body_endpoint(|_| Ok(services::list_services(DATA_LIST))))
        .route("/jaeger/api/services/{name}/operations", GET, body_endpoint(services::operation_names))
        .route("/jaeger/api/operations", GET, body_endpoint(|request| services::list_operations(request, DATA_LIST)))
        .route("/jaeger/api/dependencies", GET, body_endpoint(services::dependencies))
        .route("/jaeger/api/metrics/{name}", GET, body_endpoint(monitor::metrics))
        .route("/jaeger/api/traces", GET, body_endpoint(search::traces))
        .route("/jaeger/api/traces/{id}", GET, body_endpoint(search::trace))
        .route("/jaeger/api/v3/services", GET, body_endpoint(|_| Ok(services::list_services("services"))))
        .route(
            "/jaeger/api/v3/operations",
            GET,
            body_endpoint(|request| services::list_operations(request, "operations")),
        )
        .route("/jaeger/api/v3/trace-summaries", GET, body_endpoint(search::summaries))
        .into_router()
}

type PrepareBody = fn(&TempoRequest) -> Result<BodyWriter, QueryError>;

fn body_endpoint(prepare: PrepareBody) -> ApiEndpoint {
    endpoint(move |request: TempoRequest| async move { respond(answer(request, prepare).await) })
}

async fn answer(request: TempoRequest, prepare: PrepareBody) -> Result<TempoAnswer<Body>, QueryError> {
    let write = prepare(&request)?;
    // Only the lookup of an unknown trace writes nothing.
    require_trace(stream_answer(request, write).await?)
}

fn respond(answer: Result<TempoAnswer<Body>, QueryError>) -> Response {
    match answer {
        Ok(TempoAnswer { value, warnings }) => add_warnings(typed_response(JSON_TYPE, value), &warnings),
        Err(error) => {
            let status = failure_status(&error);
            let body = json!({"data": null, "errors": [{"code": status.as_u16(), "msg": error.text}]});
            (status, typed_response(JSON_TYPE, body.to_string())).into_response()
        }
    }
}
