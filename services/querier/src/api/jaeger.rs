//! Jaeger's query API, under `/jaeger/api`: what its interface and Grafana's Jaeger data source call.

mod list_body;
mod lookback;
mod monitor;
mod search;
mod services;

use self::list_body::JaegerAnswer;
use crate::api::api_request::{GET, boxed_endpoint};
use crate::api::tempo::request::{TempoAnswer, TempoRequest};
use crate::api::tempo::response::{JSON_TYPE, add_warnings, failure_status, typed_response};
use crate::querier::Querier;
use axum::Router;
use axum::response::{IntoResponse, Response};
use axum::routing::MethodRouter;
use futures::FutureExt;
use serde_json::json;
use std::sync::Arc;

pub fn routes() -> Router<Querier> {
    Router::new()
        .route("/jaeger/api/services", endpoint(services::services))
        .route("/jaeger/api/services/{name}/operations", endpoint(services::operation_names))
        .route("/jaeger/api/operations", endpoint(services::operations))
        .route("/jaeger/api/dependencies", endpoint(services::dependencies))
        .route("/jaeger/api/metrics/{name}", endpoint(monitor::metrics))
        .route("/jaeger/api/traces", endpoint(search::traces))
        .route("/jaeger/api/traces/{id}", endpoint(search::trace))
        .route("/jaeger/api/v3/services", endpoint(services::services_v3))
        .route("/jaeger/api/v3/operations", endpoint(services::operations_v3))
        .route("/jaeger/api/v3/trace-summaries", endpoint(search::summaries))
}

fn endpoint<F: Future<Output = JaegerAnswer> + Send + 'static>(
    handler: fn(TempoRequest) -> F,
) -> MethodRouter<Querier> {
    boxed_endpoint(GET, Arc::new(move |request| handler(TempoRequest::over_http(request)).map(respond).boxed()))
}

fn respond(answer: JaegerAnswer) -> Response {
    match answer {
        Ok(TempoAnswer { value, warnings }) => add_warnings(typed_response(JSON_TYPE, value), &warnings),
        Err(error) => {
            let status = failure_status(&error);
            let body = json!({"data": null, "errors": [{"code": status.as_u16(), "msg": error.text}]});
            (status, typed_response(JSON_TYPE, body.to_string())).into_response()
        }
    }
}
