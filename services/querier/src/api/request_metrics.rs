//! Requests, failures and latency of applications, from the metrics of HTTP servers.

use crate::api::prometheus::query_options;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use eval::value::{QueryValue, SampleValue};
use insights::{RequestFigures, SecondsInterval};
use std::collections::BTreeMap;

/// Name, label of the status, and seconds in a unit: of OpenTelemetry's conventions, current and old, and the name that
/// is usual with Prometheus' client libraries. The first that an application has counts.
const DURATION_HISTOGRAMS: [(&str, &str, f64); 3] = [
    ("http_server_request_duration_seconds", "http_response_status_code", 1.0),
    ("http_server_duration_milliseconds", "http_status_code", 1e-3),
    ("http_request_duration_seconds", "code", 1.0),
];

/// Returns figures by the name of the application.
pub fn measure_requests(
    context: &QueryContext,
    interval: SecondsInterval,
) -> Result<BTreeMap<String, RequestFigures>, QueryError> {
    let evaluate = |query: String| evaluate_by_job(context, &query, interval.end * 1000);
    let increase = |labels: &str, selector: String| {
        // OpenTelemetry's job is `namespace/service`.
        let by_job = format!("sum by ({labels}) (increase({selector}[{}s]))", interval.seconds());
        format!(r#"sum by ({labels}) (label_replace({by_job}, "job", "$1", "job", ".*/(.+)"))"#)
    };
    let mut figures = BTreeMap::new();
    for (name, status, unit) in DURATION_HISTOGRAMS {
        let requests = evaluate(increase("job", format!("{name}_count")))?;
        if requests.is_empty() {
            continue;
        }
        let failed = evaluate(increase("job", format!("{name}_count{{{status}=~\"5..\"}}")))?;
        let p95 = evaluate(format!("histogram_quantile(0.95, {})", increase("job, le", format!("{name}_bucket"))))?;
        for (job, count) in requests {
            figures.entry(job.clone()).or_insert(RequestFigures {
                requests: Some(count.round() as u64),
                failed_requests: Some(failed.get(&job).map_or(0, |count| count.round() as u64)),
                p95_seconds: p95.get(&job).map(|p95| p95 * unit),
            });
        }
    }
    Ok(figures)
}

fn evaluate_by_job(context: &QueryContext, query: &str, time_ms: i64) -> Result<BTreeMap<String, f64>, QueryError> {
    let expr = promql::parse(query).map_err(|error| QueryError::bad_input(error.to_string()))?;
    let answer = promql::evaluate_instant(&context.metrics, &expr, time_ms, &query_options(context, query, None))?;
    let QueryValue::Vector(samples) = answer.value else { return Ok(BTreeMap::new()) };
    let by_job = samples.iter().filter_map(|sample| match sample.value {
        SampleValue::Float(value) if value.is_finite() => Some((sample.labels.get("job")?.to_owned(), value)),
        _ => None,
    });
    Ok(by_job.collect())
}
