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
use crate::api::api_request::{ApiEndpoint, GET_OR_POST, endpoint};
use crate::api::loki_json::json_response;
use crate::error::QueryError;
use crate::querier::Querier;
use axum::Router;
use axum::response::Response;
use http_server::{GET, POST, RouteTable};
use serde_json::json;
use spans::api::grpc::TempoCallKind::{Metrics, Search, TagNames, TagValues};

/// The Tempo version whose API this is. Grafana enables features by it.
const TEMPO_API_VERSION: &str = "3.0.3";

pub fn routes(querier: Querier) -> Router {
    RouteTable::new(querier)
        .route("/tempo/api/echo", GET, async || "echo")
        .route("/tempo/api/status/buildinfo", GET, build_info)
        .route("/tempo/api/traces/{id}", GET_OR_POST, http_endpoint(whole_trace::trace_v1))
        .route("/tempo/api/v2/traces/{id}", GET_OR_POST, http_endpoint(whole_trace::trace_v2))
        .route("/tempo/api/search", GET_OR_POST, http_endpoint(search::search))
        .route("/tempo/api/search/tags", GET_OR_POST, http_endpoint(tags::names_v1))
        .route("/tempo/api/v2/search/tags", GET_OR_POST, http_endpoint(tags::names_v2))
        .route("/tempo/api/search/tag/{name}/values", GET_OR_POST, http_endpoint(tags::values_v1))
        .route("/tempo/api/v2/search/tag/{name}/values", GET_OR_POST, http_endpoint(tags::values_v2))
        .route("/tempo/api/metrics/query_range", GET_OR_POST, http_endpoint(metrics::query_range))
        .route("/tempo/api/metrics/query", GET_OR_POST, http_endpoint(metrics::query_instant))
        .route("/tempopb.StreamingQuerier/Search", POST, grpc::method(Search, search::search))
        .route("/tempopb.StreamingQuerier/SearchTags", POST, grpc::method(TagNames, tags::names_v1))
        .route("/tempopb.StreamingQuerier/SearchTagsV2", POST, grpc::method(TagNames, tags::names_v2))
        .route("/tempopb.StreamingQuerier/SearchTagValues", POST, grpc::method(TagValues, tags::values_v1))
        .route("/tempopb.StreamingQuerier/SearchTagValuesV2", POST, grpc::method(TagValues, tags::values_v2))
        .route("/tempopb.StreamingQuerier/MetricsQueryRange", POST, grpc::method(Metrics, metrics::query_range))
        .route("/tempopb.StreamingQuerier/MetricsQueryInstant", POST, grpc::method(Metrics, metrics::query_instant))
        .route("/api/v1/ouro/traces/export", GET_OR_POST, http_endpoint(export::export_spans))
        .into_router()
}

fn http_endpoint<F>(handler: fn(TempoRequest) -> F) -> ApiEndpoint
where
    F: Future<Output = Result<Response, QueryError>> + Send + 'static,
{
    endpoint(move |request: TempoRequest| async move { handler(request).await.unwrap_or_else(|error| failure(&error)) })
}

async fn build_info() -> Response {
    let revision = concat!("ouro-", env!("CARGO_PKG_VERSION"));
    let info = json!({
        "version": TEMPO_API_VERSION, "revision": revision,
        "branch": "", "buildUser": "", "buildDate": "", "goVersion": "",
    });
    json_response(info.to_string())
}
