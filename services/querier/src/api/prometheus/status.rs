//! Status endpoints that Grafana and other clients use.

use crate::api::api_request::ApiRequest;
use crate::api::dialect::PROMETHEUS_API;
use crate::api::json;
use crate::api::prometheus::request::{PrometheusRequest, parse_limit, respond};
use crate::api::prometheus_json;
use crate::api::request_params::parse_metadata_range;
use crate::error::QueryError;
use crate::federation::combined_limits::combine_limits;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use eval::value::QueryAnnotations;
use model::TimeRange;
use model::clock::unix_millis;
use serde_json::json;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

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
pub async fn tsdb(request: PrometheusRequest) -> Response {
    let result = async {
        let limit = request.params.get_parsed("limit", parse_limit)?.unwrap_or(DEFAULT_LIMIT);
        if limit == 0 {
            return Err(QueryError::bad_input("invalid parameter \"limit\": limit must be a positive number"));
        }
        let mut range = parse_metadata_range(&request.params)?;
        if request.params.get("start").is_none() {
            range = TimeRange::new(range.max.min(unix_millis()).saturating_sub(RECENT_WINDOW_MS), range.max);
        }
        request.run_query(move |context| {
            let found = context.metrics.without_span_series().matching_series(&[], range)?;
            let mut names: HashMap<&str, u64> = HashMap::new();
            let mut pairs: HashMap<String, u64> = HashMap::new();
            let mut values: HashMap<&str, HashSet<&str>> = HashMap::new();
            for labels in &found {
                *names.entry(labels.metric_name()).or_default() += 1;
                for (name, value) in labels {
                    *pairs.entry(format!("{name}={value}")).or_default() += 1;
                    values.entry(name).or_default().insert(value);
                }
            }
            let by_label = values.iter().map(|(name, values)| ((*name).to_owned(), values.len() as u64));
            let bytes = |values: &HashSet<&str>| values.iter().map(|value| value.len() as u64).sum::<u64>();
            let memory = values.iter().map(|(name, values)| ((*name).to_owned(), bytes(values)));
            let names = names.into_iter().filter(|(name, _)| !name.is_empty());
            let names = names.map(|(name, count)| (name.to_owned(), count));
            let series = found.len();
            let label_pairs = pairs.len();
            let min = range.min;
            let max = range.max.min(unix_millis());
            let mut out = format!(
                "{{\"headStats\":{{\"numSeries\":{series},\"numLabelPairs\":{label_pairs},\"minTime\":{min},\"maxTime\":{max}}}"
            );
            write_largest(&mut out, "seriesCountByMetricName", names, limit);
            write_largest(&mut out, "labelValueCountByLabelName", by_label, limit);
            write_largest(&mut out, "memoryInBytesByLabelName", memory, limit);
            write_largest(&mut out, "seriesCountByLabelValuePair", pairs.into_iter(), limit);
            out.push('}');
            Ok((out, QueryAnnotations::default()))
        })
        .await
    };
    respond(result.await)
}

fn write_largest(out: &mut String, title: &str, counts: impl Iterator<Item = (String, u64)>, limit: usize) {
    let mut sorted: Vec<(String, u64)> = counts.collect();
    sorted.sort_by(|a, b| Reverse(a.1).cmp(&Reverse(b.1)).then_with(|| a.0.cmp(&b.0)));
    out.push_str(&format!(",\"{title}\":"));
    json::write_list(out, sorted.iter().take(limit), |out, (name, count)| {
        out.push_str("{\"name\":");
        json::write_string(out, name);
        out.push_str(&format!(",\"value\":{count}}}"));
    });
}
