//! Tempo's query API, under `/tempo/api` and as the gRPC service `tempopb.StreamingQuerier`.
//!
//! Both have the same handlers: a call's message is translated into parameters, and the answer into the format of the
//! request.

mod attributes;
mod export;
mod grpc;
mod metrics;
pub mod params;
pub mod request;
pub mod response;
mod search;
pub mod streamed_body;
mod tags;
pub mod trace_body;
pub mod whole_trace;

use self::request::TempoRequest;
use self::response::failure;
use crate::api::api_request::{GET_OR_POST, boxed_endpoint};
use crate::api::loki_json::json_response;
use crate::error::QueryError;
use crate::querier::Querier;
use axum::Router;
use axum::response::Response;
use axum::routing::{MethodRouter, get};
use futures::FutureExt;
use serde_json::json;
use spans::api::grpc::TempoCallKind::{Metrics, Search, TagNames, TagValues};
use std::sync::Arc;

/// The Tempo version whose API this is. Grafana enables features by it.
const TEMPO_API_VERSION: &str = "3.0.3";

pub fn routes() -> Router<Querier> {
    Router::new()
        .route("/tempo/api/echo", get("echo"))
        .route("/tempo/api/status/buildinfo", get(build_info))
        .route("/tempo/api/traces/{id}", endpoint(whole_trace::trace_v1))
        .route("/tempo/api/v2/traces/{id}", endpoint(whole_trace::trace_v2))
        .route("/tempo/api/search", endpoint(search::search))
        .route("/tempo/api/search/tags", endpoint(tags::names_v1))
        .route("/tempo/api/v2/search/tags", endpoint(tags::names_v2))
        .route("/tempo/api/search/tag/{name}/values", endpoint(tags::values_v1))
        .route("/tempo/api/v2/search/tag/{name}/values", endpoint(tags::values_v2))
        .route("/tempo/api/metrics/query_range", endpoint(metrics::query_range))
        .route("/tempo/api/metrics/query", endpoint(metrics::query_instant))
        .route("/tempopb.StreamingQuerier/Search", grpc::method(Search, search::search))
        .route("/tempopb.StreamingQuerier/SearchTags", grpc::method(TagNames, tags::names_v1))
        .route("/tempopb.StreamingQuerier/SearchTagsV2", grpc::method(TagNames, tags::names_v2))
        .route("/tempopb.StreamingQuerier/SearchTagValues", grpc::method(TagValues, tags::values_v1))
        .route("/tempopb.StreamingQuerier/SearchTagValuesV2", grpc::method(TagValues, tags::values_v2))
        .route("/tempopb.StreamingQuerier/MetricsQueryRange", grpc::method(Metrics, metrics::query_range))
        .route("/tempopb.StreamingQuerier/MetricsQueryInstant", grpc::method(Metrics, metrics::query_instant))
        .route("/api/v1/ouro/traces/export", endpoint(export::export_spans))
}

fn endpoint<F>(handler: fn(TempoRequest) -> F) -> MethodRouter<Querier>
where
    F: Future<Output = Result<Response, QueryError>> + Send + 'static,
{
    let respond = |answer: Result<Response, QueryError>| answer.unwrap_or_else(|error| failure(&error));
    boxed_endpoint(GET_OR_POST, Arc::new(move |request| handler(TempoRequest::over_http(request)).map(respond).boxed()))
}

async fn build_info() -> Response {
    let revision = concat!("ouro-", env!("CARGO_PKG_VERSION"));
    let info = json!({
        "version": TEMPO_API_VERSION, "revision": revision,
        "branch": "", "buildUser": "", "buildDate": "", "goVersion": "",
    });
    json_response(info.to_string())
}
