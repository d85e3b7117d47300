//! The number of series and label values per label, with Mimir's cardinality API.

use crate::api::label_counts::count_series_by_value;
use crate::api::prometheus::request::{PreparedQuery, PrometheusRequest};
use crate::api::prometheus_json;
use crate::api::request_params::RequestParams;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use eval::json;
use eval::value::QueryAnnotations;
use model::clock::unix_millis;
use model::{Labels, Matcher, TimeRange};
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

const DEFAULT_LIMIT: usize = 20;
const MAX_LIMIT: usize = 500;
/// By default, series with samples of the last 20 minutes are counted.
const ACTIVE_WINDOW_MS: i64 = 20 * 60_000;

/// Returns JSON without Prometheus' envelope. Warnings are a field of the object.
pub fn respond_bare(result: Result<(String, QueryAnnotations), QueryError>) -> Response {
    match result {
        Ok((mut data, warnings)) => {
            json::add_warnings(&mut data, &warnings.warnings);
            ([(header::CONTENT_TYPE, "application/json")], data).into_response()
        }
        Err(error) => prometheus_json::failure(&error),
    }
}

fn parse_cardinality_limit(params: &RequestParams) -> Result<usize, QueryError> {
    let number =
        |text: &str| text.parse::<usize>().map_err(|_| QueryError::bad_input(format!("{text:?} is not a number")));
    match params.get_parsed("limit", number)?.unwrap_or(DEFAULT_LIMIT) {
        limit if limit > MAX_LIMIT => {
            Err(QueryError::bad_input(format!("'limit' param cannot be greater than {MAX_LIMIT}")))
        }
        limit => Ok(limit),
    }
}

fn parse_selector_param(params: &RequestParams) -> Result<Vec<Matcher>, QueryError> {
    params
        .get("selector")
        .map_or(Ok(Vec::new()), |text| crate::api::request_params::parse_series_selector("selector", text))
}

/// Checks `count_method`. Both methods count series with samples in the last 20 minutes, because queries see heads and
/// objects alike.
fn check_method(params: &RequestParams) -> Result<(), QueryError> {
    match params.get("count_method").unwrap_or("inmemory") {
        "inmemory" | "active" => Ok(()),
        other => Err(QueryError::bad_input(format!(
            "invalid 'count_method' param '{other}'. valid options are: [inmemory active]"
        ))),
    }
}

/// Writes a response with `write` from the recent series that `selector` matches.
fn query_recent_series(
    request: &PrometheusRequest,
    write: impl Fn(&QueryContext, &HashSet<Labels>) -> Result<String, QueryError> + Send + Sync + 'static,
) -> PreparedQuery {
    let matchers = parse_selector_param(&request.params)?;
    let now = unix_millis();

    Ok(Arc::new(move |context| {
        let range = TimeRange::new(now.saturating_sub(ACTIVE_WINDOW_MS), i64::MAX);
        let found = context.metrics.without_span_series().series(&matchers, range)?;
        Ok((write(context, &found)?, QueryAnnotations::default()))
    }))
}

pub fn label_names(request: &PrometheusRequest) -> PreparedQuery {
    check_method(&request.params)?;
    let limit = parse_cardinality_limit(&request.params)?;

    query_recent_series(request, move |context, found| {
        let counts = count_series_by_value(found, |_| true, &context.budget)?;
        let total: usize = counts.values().map(BTreeMap::len).sum();
        let mut sorted: Vec<(&str, usize)> = counts.iter().map(|(name, values)| (*name, values.len())).collect();
        sorted.sort_by_key(|(name, values)| (Reverse(*values), *name));
        let mut out = format!("{{\"label_values_count_total\":{total},\"label_names_count\":{}", counts.len());
        out.push_str(",\"cardinality\":");
        json::write_list(&mut out, sorted.iter().take(limit), |out, (name, values)| {
            out.push_str("{\"label_name\":");
            json::write_string(out, name);
            out.push_str(&format!(",\"label_values_count\":{values}}}"));
        });
        out.push('}');
        Ok(out)
    })
}

pub fn label_values(request: &PrometheusRequest) -> PreparedQuery {
    check_method(&request.params)?;
    let limit = parse_cardinality_limit(&request.params)?;
    let wanted: Vec<String> = request.params.get_all("label_names[]").map(str::to_owned).collect();
    if wanted.is_empty() {
        return Err(QueryError::bad_input("'label_names[]' param is required"));
    }

    query_recent_series(request, move |context, found| {
        let names: HashSet<&str> = wanted.iter().map(String::as_str).collect();
        let counts = count_series_by_value(found, |name| names.contains(name), &context.budget)?;
        let mut out = format!("{{\"series_count_total\":{},\"labels\":", found.len());
        json::write_charged_list(&mut out, &context.memory, &wanted, |out, name| {
            let none = BTreeMap::new();
            let values = counts.get(name.as_str()).unwrap_or(&none);
            out.push_str("{\"label_name\":");
            json::write_string(out, name);
            let series: u64 = values.values().sum();
            out.push_str(&format!(",\"label_values_count\":{},\"series_count\":{series}", values.len()));
            out.push_str(",\"cardinality\":");
            let mut sorted: Vec<(&str, u64)> = values.iter().map(|(value, series)| (*value, *series)).collect();
            sorted.sort_unstable_by_key(|(value, series)| (Reverse(*series), *value));
            json::write_list(out, sorted.iter().take(limit), |out, (value, series)| {
                out.push_str("{\"label_value\":");
                json::write_string(out, value);
                out.push_str(&format!(",\"series_count\":{series}}}"));
            });
            out.push('}');
        })?;
        out.push('}');
        Ok(out)
    })
}

pub fn active_series(request: &PrometheusRequest) -> PreparedQuery {
    request.params.get_required("selector")?;

    query_recent_series(request, |context, found| {
        let mut sorted: Vec<&Labels> = found.iter().collect();
        sorted.sort_unstable();
        let mut out = String::from("{\"data\":");
        json::write_charged_list(&mut out, &context.memory, sorted, json::write_labels)?;
        out.push('}');
        Ok(out)
    })
}
