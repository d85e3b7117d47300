//! The query APIs of Loki, Prometheus, Tempo and Jaeger, compatible with their clients.

mod api_request;
mod body_pieces;
mod delete_requests;
mod dialect;
pub mod insight_api;
mod jaeger;
mod label_counts;
mod loki;
mod loki_json;
mod prometheus;
mod prometheus_json;
mod query_result;
mod read_consistency;
mod request_metrics;
mod request_params;
mod response_data;
mod tempo;

use crate::execution::request_scope;
use crate::querier::Querier;
use axum::Router;
use axum::middleware::from_fn;
use axum::routing::MethodFilter;

/// Returns all query routes. Each accepts GET and POST.
pub fn router(querier: Querier) -> Router {
    let routes = Router::new().merge(loki::routes()).merge(prometheus::routes()).merge(delete_requests::routes());
    routes
        .merge(tempo::routes())
        .merge(jaeger::routes())
        .layer(from_fn(read_consistency::check_read_consistency))
        .layer(from_fn(request_scope::run_in_scope))
        .with_state(querier)
}

/// Returns the routes for rulers: those of [`router`], and one for batches of rules.
pub fn ruler_router(querier: Querier) -> Router {
    let evaluate = api_request::endpoint(MethodFilter::POST, prometheus::rule_batch::evaluate_rules);
    let batches = Router::new().route("/prometheus/rule_batch/1", evaluate).layer(from_fn(request_scope::run_in_scope));
    batches.with_state(querier.clone()).merge(router(querier))
}
