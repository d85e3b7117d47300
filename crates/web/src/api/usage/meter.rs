//! Measures the applications of a tenant with ordinary queries, under the tenant's limits.

use super::shares::{ApplicationWeights, DAY_SECONDS, TenantShares, UNNAMED};
use access::gate::AccessGate;
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use model::clock::unix_millis;
use model::{Signal, TenantId};
use querier::Querier;
use serde::Deserialize;
use std::collections::BTreeMap;
use tenancy::{LimitTable, TENANT_HEADER};
use tower::{BoxError, ServiceExt};

/// Bounds the cost of one query.
const MAX_INTERVAL_SECONDS: i64 = 6 * 3600;
const MAX_ANSWER_BYTES: usize = 2 << 20;
const MAX_NAME_CHARS: usize = 100;
/// After this many, an interval is given up.
const MAX_FAILURES: u32 = 3;

#[derive(Clone)]
pub struct ApplicationMeter {
    /// The querier's API, without a check of credentials.
    pub query_routes: Router,
}

#[derive(Deserialize)]
struct MeterAnswer {
    data: MeterVector,
    #[serde(default)]
    warnings: Vec<String>,
}

#[derive(Deserialize)]
struct MeterVector {
    result: Vec<MeterSample>,
}

#[derive(Deserialize)]
struct MeterSample {
    metric: BTreeMap<String, String>,
    value: (f64, String),
}

impl ApplicationMeter {
    pub fn new(querier: &Querier, gate: &AccessGate) -> ApplicationMeter {
        ApplicationMeter { query_routes: gate.protect_internal(querier::router(querier.clone())) }
    }

    /// Continues to measure `day` until `until_seconds` after its start. Stops at the first interval that fails.
    pub async fn advance(
        &self,
        shares: &mut TenantShares,
        tenant: &TenantId,
        limits: &LimitTable,
        day: i64,
        until_seconds: i64,
    ) -> Result<(), BoxError> {
        let oldest_sample = limits.tenant_limits(tenant).retention.oldest_time(Signal::Metrics, unix_millis()) / 1000;
        while shares.done_seconds < until_seconds {
            let seconds = (until_seconds - shares.done_seconds).min(MAX_INTERVAL_SECONDS);
            let end = day * DAY_SECONDS + shares.done_seconds + seconds;
            let retained_seconds = end.saturating_sub(oldest_sample).clamp(0, seconds);
            match self.measure(tenant, end, seconds, retained_seconds).await {
                Ok(measured) => {
                    shares.add(measured);
                    shares.series_known_seconds += retained_seconds;
                }
                Err(error) if shares.failures + 1 < MAX_FAILURES => {
                    shares.failures += 1;
                    return Err(error);
                }
                Err(error) => tracing::warn!(%tenant, %error, end, "usage of an interval stays without applications"),
            }
            shares.done_seconds += seconds;
            shares.failures = 0;
        }
        Ok(())
    }

    /// Measures the `seconds` before `end`, of which the last `retained_seconds` still have their samples.
    async fn measure(
        &self,
        tenant: &TenantId,
        end: i64,
        seconds: i64,
        retained_seconds: i64,
    ) -> Result<BTreeMap<String, ApplicationWeights>, BoxError> {
        let sum_lines = |function| format!(r#"sum by (service_name) ({function}({{service_name=~".+"}}[{seconds}s]))"#);
        let series = format!(r#"{{__name__=~".+", __name__!~"{}"}}"#, model::health_series::HEALTH_METRICS.join("|"));
        let count_series = format!("count by (service_name, job) (last_over_time({series}[{seconds}s]))");
        let mut measured = BTreeMap::<String, ApplicationWeights>::new();
        for (name, lines) in self.query(tenant, "loki", &sum_lines("count_over_time"), end).await? {
            measured.entry(name).or_default().lines += lines;
        }
        if !measured.is_empty() {
            for (name, bytes) in self.query(tenant, "loki", &sum_lines("bytes_over_time"), end).await? {
                measured.entry(name).or_default().bytes += bytes;
            }
        }
        for (name, series) in self.query(tenant, "prometheus", &count_series, end).await? {
            measured.entry(name).or_default().series_seconds += series * retained_seconds.unsigned_abs();
        }
        Ok(measured)
    }

    async fn query(
        &self,
        tenant: &TenantId,
        api: &str,
        query: &str,
        time: i64,
    ) -> Result<Vec<(String, u64)>, BoxError> {
        let query = model::percent::encode_query(query);
        let request = Request::get(format!("/{api}/api/v1/query?time={time}&query={query}"))
            .header(TENANT_HEADER, tenant.as_str())
            .body(Body::empty())?;
        // The query takes turns at the same threads as a request of this tenant. Within that request's task, each would
        // wait for the other.
        let task = node::spawn_task(self.query_routes.clone().oneshot(request));
        let Ok(response) = node::AbortOnDrop(task).join().await?;
        let is_success = response.status().is_success();
        let body = to_bytes(response.into_body(), MAX_ANSWER_BYTES).await;
        let body = body.map_err(|_| "there are too many applications")?;
        if !is_success {
            return Err(String::from_utf8_lossy(&body).trim().into());
        }
        let answer: MeterAnswer = serde_json::from_slice(&body)?;
        // A partial result would be stored for ever.
        if let Some(warning) = answer.warnings.into_iter().next() {
            return Err(warning.into());
        }
        let read = |sample: MeterSample| Ok((application_of(&sample.metric), sample.value.1.parse::<f64>()? as u64));
        answer.data.result.into_iter().map(read).collect()
    }
}

/// OpenTelemetry's job is `namespace/service`.
fn application_of(labels: &BTreeMap<String, String>) -> String {
    let job = labels.get("job").and_then(|job| job.rsplit('/').next());
    let name = labels.get("service_name").map(String::as_str).or(job).unwrap_or(UNNAMED);
    name.chars().take(MAX_NAME_CHARS).collect()
}
