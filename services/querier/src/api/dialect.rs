//! The differences between the APIs of Loki and Prometheus.

use crate::api::loki::request as loki_request;
use crate::api::prometheus_json;
use crate::api::request_params::{parse_loki_time, parse_prometheus_time};
use crate::error::QueryError;
use axum::response::Response;
use model::Signal;

/// What code that serves both APIs must know of each.
pub struct ApiDialect {
    /// The rows that the API serves.
    pub signal: Signal,
    /// The parameter with the selectors of a delete request.
    pub selector_param: &'static str,
    /// Returns a time in the signal's unit.
    pub parse_time: fn(&str) -> Result<i64, QueryError>,
    /// Whether a delete request must have a start.
    pub requires_start: bool,
    pub failure: fn(&QueryError) -> Response,
}

pub const LOKI_API: ApiDialect = ApiDialect {
    signal: Signal::Logs,
    selector_param: "query",
    parse_time: parse_loki_time,
    requires_start: true,
    failure: loki_request::failure,
};

pub const PROMETHEUS_API: ApiDialect = ApiDialect {
    signal: Signal::Metrics,
    selector_param: "match[]",
    parse_time: parse_prometheus_time,
    requires_start: false,
    failure: prometheus_json::failure,
};
