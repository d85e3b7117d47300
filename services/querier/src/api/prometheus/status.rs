//! Status endpoints that Grafana and other clients use.

use crate::api::api_request::ApiRequest;
use crate::api::dialect::PROMETHEUS_API;
use crate::api::label_counts::{LabelCounts, count_series_by_value};
use crate::api::prometheus::request::{PreparedQuery, PrometheusRequest, parse_limit, respond};
use crate::api::prometheus_json;
use crate::api::request_params::parse_metadata_range;
use crate::error::QueryError;
use crate::federation::combined_limits::combine_limits;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use eval::json;
use eval::value::QueryAnnotations;
use model::clock::unix_millis;
use model::labels::METRIC_NAME;
use model::{QueryMemory, TimeRange};
use serde_json::json;
use std::cmp::Ordering;
use std::sync::Arc;

/// The default number of entries in each list.
const DEFAULT_LIMIT: usize = 10;
/// The length of the range if `start` is missing.
const RECENT_WINDOW_MS: i64 = 3_600_000;

/// Answers Grafana, which detects the server's type and version with it.
pub async fn build_info() -> impl IntoResponse {
    let version = env!("CARGO_PKG_VERSION");
    let data = format!(
        "{{\"version\":\"2.55.0\",\"revision\":\"ouro-{version}\",\"branch\":\"\",\"buildUser\":\"\",\"buildDate\":\"\",\"goVersion\":\"\",\
         \"application\":\"Ouro\",\"features\":{{\"ruler_config_api\":\"true\",\"alertmanager_config_api\":\"true\"}}}}"
    );
    (StatusCode::OK, prometheus_json::success(data, &QueryAnnotations::default()))
}

/// Answers with the tenant's limits as TOML, since there is no Prometheus configuration.
pub async fn config(request: ApiRequest) -> Response {
    respond(request.admit_tenants().map(|admitted| {
        let text = settings::render_toml(&*combine_limits(&admitted));
        (json!({ "yaml": text }).to_string(), QueryAnnotations::default())
    }))
}

/// Answers with the Prometheus flags that apply here and their values for the tenant.
pub async fn flags(request: ApiRequest) -> Response {
    respond(request.admit_tenants().map(|admitted| {
        let limits = combine_limits(&admitted);
        let retention =
            limits.retention.period(PROMETHEUS_API.signal).map_or_else(|| "0s".to_owned(), settings::duration::format);
        let flags = json!({
            "query.lookback-delta": settings::duration::format(promql::PromqlOptions::default().lookback),
            "query.timeout": settings::duration::format(limits.query_timeout),
            "storage.tsdb.retention.time": retention,
        });
        (flags.to_string(), QueryAnnotations::default())
    }))
}

/// Answers with statistics about the series of the last hour, or between `start` and `end`.
pub fn tsdb(request: &PrometheusRequest) -> PreparedQuery {
    let limit = request.params.get_parsed("limit", parse_limit)?.unwrap_or(DEFAULT_LIMIT);
    if limit == 0 {
        return Err(QueryError::bad_input("invalid parameter \"limit\": limit must be a positive number"));
    }
    let mut range = parse_metadata_range(&request.params)?;
    if request.params.get("start").is_none() {
        range = TimeRange::new(range.max.min(unix_millis()).saturating_sub(RECENT_WINDOW_MS), range.max);
    }

    Ok(Arc::new(move |context| {
        let found = context.metrics.without_span_series().matching_series(&[], range)?;
        let counts = count_series_by_value(&found, |_| true, &context.budget)?;
        let series = found.len();
        let label_pairs: usize = counts.values().map(|values| values.len()).sum();
        let min = range.min;
        let max = range.max.min(unix_millis());
        let mut out = format!(
            "{{\"headStats\":{{\"numSeries\":{series},\"numLabelPairs\":{label_pairs},\"minTime\":{min},\"maxTime\":{max}}}"
        );
        write_rankings(&mut out, &context.memory, &counts, limit)?;
        out.push('}');
        Ok((out, QueryAnnotations::default()))
    }))
}

/// A name, the value that follows it after `=`, and a count.
type RankedName<'l> = (&'l str, Option<&'l str>, u64);

fn write_rankings(
    out: &mut String,
    memory: &QueryMemory,
    counts: &LabelCounts<'_>,
    limit: usize,
) -> Result<(), QueryError> {
    let mut write_largest = |title: &str, mut all: Vec<RankedName<'_>>| {
        all.sort_unstable_by(|a, b| b.2.cmp(&a.2).then_with(|| compare_texts(a, b)));
        out.push_str(&format!(",\"{title}\":"));
        json::write_charged_list(out, memory, all.iter().take(limit), |out, ranked| {
            out.push_str("{\"name\":");
            json::write_string(out, &String::from_iter(text_parts(ranked)));
            out.push_str(&format!(",\"value\":{}}}", ranked.2));
        })
    };

    let metrics = counts.get(METRIC_NAME).into_iter().flatten().map(|(name, count)| (*name, None, *count));
    write_largest("seriesCountByMetricName", metrics.collect())?;
    let sizes = counts.iter().map(|(name, values)| (*name, None, values.len() as u64));
    write_largest("labelValueCountByLabelName", sizes.collect())?;
    let bytes = counts.iter().map(|(name, values)| (*name, None, values.keys().map(|value| value.len() as u64).sum()));
    write_largest("memoryInBytesByLabelName", bytes.collect())?;
    let pairs =
        counts.iter().flat_map(|(name, values)| values.iter().map(|(value, count)| (*name, Some(*value), *count)));
    Ok(write_largest("seriesCountByLabelValuePair", pairs.collect())?)
}

fn compare_texts(a: &RankedName<'_>, b: &RankedName<'_>) -> Ordering {
    if a.0 == b.0 { a.1.cmp(&b.1) } else { text_parts(a).flat_map(str::bytes).cmp(text_parts(b).flat_map(str::bytes)) }
}

fn text_parts<'l>((name, value, _): &RankedName<'l>) -> impl Iterator<Item = &'l str> {
    [*name, value.map_or("", |_| "="), value.unwrap_or("")].into_iter()
}
