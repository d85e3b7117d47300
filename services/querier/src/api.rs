//! The query APIs of Loki, Prometheus, Tempo and Jaeger, compatible with their clients.

mod api_request;
mod body_pieces;
mod delete_requests;
mod dialect;
pub mod direct_query;
mod jaeger;
mod label_counts;
mod loki;
mod loki_json;
mod prometheus;
mod prometheus_json;
pub mod query_editor;
mod query_result;
mod read_consistency;
mod request_params;
mod response_data;
pub mod running_queries;
mod tempo;

pub use api_request::ApiRequest;
pub use loki::request::{LokiRequest, check_query_range, failure as loki_failure, parse_logql, parse_selector};
pub use loki_json::json_response;
pub use request_params::parse_loki_time;
pub use tempo::params::parse_spanset_query;
pub use tempo::response::add_warnings as add_warning_header;

use crate::execution::request_scope;
use crate::querier::Querier;
use axum::Router;
use http_server::{POST, RouteTable, wrap_routes};

/// Returns all query routes. Each accepts GET and POST.
pub fn router(querier: Querier) -> Router {
    let apis = [loki::routes, prometheus::routes, delete_requests::routes, tempo::routes, jaeger::routes];
    let routes = apis.into_iter().fold(Router::new(), |all, routes| all.merge(routes(querier.clone())));
    wrap_routes(wrap_routes(routes, read_consistency::check_read_consistency), request_scope::run_in_scope)
}

/// Returns the routes for rulers: those of [`router`], and one for batches of rules.
pub fn ruler_router(querier: Querier) -> Router {
    let evaluate = api_request::endpoint(prometheus::rule_batch::evaluate_rules);
    let batches = RouteTable::new(querier.clone()).route("/prometheus/rule_batch/1", POST, evaluate);
    wrap_routes(batches.into_router(), request_scope::run_in_scope).merge(router(querier))
}
