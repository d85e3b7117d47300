//! The server's version and limits, for Loki's clients.

use crate::api::api_request::ApiRequest;
use crate::api::dialect::LOKI_API;
use crate::api::loki::request::failure;
use crate::api::loki_json;
use crate::error::QueryError;
use crate::federation::combined_limits::combine_limits;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use serde_json::{Map, Value, json};
use std::sync::Arc;
use std::time::Duration;
use tenancy::TenantLimits;

/// The Loki version whose API this is.
const LOKI_API_VERSION: &str = "3.4.0";

pub async fn build_info() -> Response {
    let version = env!("CARGO_PKG_VERSION");
    loki_json::json_response(format!(
        "{{\"version\":\"{LOKI_API_VERSION}\",\"revision\":\"ouro-{version}\",\"branch\":\"\",\"buildUser\":\"\",\"buildDate\":\"\",\"goVersion\":\"\"}}"
    ))
}

fn combined_limits(request: &ApiRequest) -> Result<Arc<TenantLimits>, QueryError> {
    Ok(combine_limits(&request.admit_tenants()?))
}

/// Returns a tenant's limits under their Loki names. Zero means no limit.
fn loki_limits(limits: &TenantLimits) -> Map<String, Value> {
    let span = |span: Option<Duration>| span.map_or_else(|| "0s".to_owned(), settings::duration::format);
    let all = [
        ("max_entries_limit_per_query", json!(limits.max_log_rows)),
        ("max_label_name_length", json!(limits.max_label_name_length)),
        ("max_label_names_per_series", json!(limits.max_label_names)),
        ("max_label_value_length", json!(limits.max_label_value_length)),
        ("max_line_size", json!(limits.max_line_size.0)),
        ("max_query_bytes_read", json!(limits.query_bytes.0)),
        ("max_query_length", json!(span(limits.max_query_range))),
        ("query_timeout", json!(span(Some(limits.query_timeout)))),
        ("reject_old_samples", json!(limits.reject_old.is_some())),
        ("reject_old_samples_max_age", json!(span(limits.reject_old))),
        ("retention_period", json!(span(limits.retention.period(LOKI_API.signal)))),
        ("allow_structured_metadata", json!(true)),
        ("volume_enabled", json!(true)),
    ];
    all.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Answers Logs Drilldown, which requests the limits before it shows anything.
pub async fn drilldown_limits(request: ApiRequest) -> Response {
    match combined_limits(&request) {
        Ok(limits) => {
            // Patterns are computed per query, so they are always available.
            let body = json!({ "limits": loki_limits(&limits), "pattern_ingester_enabled": true, "version": LOKI_API_VERSION });
            loki_json::json_response(body.to_string())
        }
        Err(error) => failure(&error),
    }
}

/// Answers with the same limits as YAML.
pub async fn limits(request: ApiRequest) -> Response {
    match combined_limits(&request) {
        Ok(limits) => {
            let lines = loki_limits(&limits).into_iter().map(|(name, value)| format!("{name}: {value}\n"));
            ([(header::CONTENT_TYPE, "text/plain; charset=utf-8")], lines.collect::<String>()).into_response()
        }
        Err(error) => failure(&error),
    }
}
