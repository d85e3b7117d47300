//! The Monitor tab: the rate, the errors and the latency of a service's operations, from the span metrics.

use super::lookback::{JaegerLookback, MAX_TIME_MS};
use crate::api::request_params::{RequestParams, parse_flag};
use crate::api::tempo::params::parse_count;
use crate::api::tempo::request::TempoRequest;
use crate::api::tempo::streamed_body::{BodyWriter, StreamedBody};
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use eval::value::{QueryValue, SeriesPoints};
use model::Matcher;
use serde_json::{Value, json};
use spans::SpanKind;
use std::collections::BTreeSet;

const DEFAULT_LOOKBACK_MS: usize = 3_600_000;
const DEFAULT_STEP_MS: usize = 5_000;
const DEFAULT_RATE_WINDOW_MS: usize = 600_000;
/// A rate needs two samples, and the span metrics have one every 15 seconds.
const MIN_RATE_WINDOW_MS: usize = 30_000;
/// Each takes a query. Jaeger's interface asks for one.
const MAX_SERVICES: usize = 16;

#[derive(Debug, Clone, Copy)]
enum MonitorMetric {
    Calls,
    Errors,
    /// Has the quantile.
    Latencies(f64),
}

impl MonitorMetric {
    fn parse(name: &str, params: &RequestParams) -> Result<MonitorMetric, QueryError> {
        match name {
            "calls" => Ok(MonitorMetric::Calls),
            "errors" => Ok(MonitorMetric::Errors),
            "latencies" => {
                let quantile = params.get_required("quantile")?.parse().ok();
                let quantile = quantile.filter(|quantile| (0.0..=1.0).contains(quantile));
                let invalid = || QueryError::bad_input("invalid parameter \"quantile\": expected a number from 0 to 1");
                quantile.map(MonitorMetric::Latencies).ok_or_else(invalid)
            }
            _ => Err(QueryError::bad_input("the metrics are calls, errors and latencies")),
        }
    }

    /// Returns the end of its name, by which the interface recognizes it, and its description.
    fn describe(self) -> (&'static str, String) {
        match self {
            MonitorMetric::Calls => ("call_rate", "Calls per second.".to_owned()),
            MonitorMetric::Errors => ("error_rate", "The share of calls that failed.".to_owned()),
            MonitorMetric::Latencies(quantile) => ("latencies", format!("Milliseconds at the quantile {quantile}.")),
        }
    }
}

#[derive(Debug, Clone)]
struct MonitorQuery {
    metric: MonitorMetric,
    services: BTreeSet<String>,
    /// A regular expression for the label `span_kind`.
    kinds: String,
    is_by_operation: bool,
    lookback: JaegerLookback,
    step_ms: usize,
    rate_window_ms: usize,
}

impl MonitorQuery {
    fn parse(metric: &str, params: &RequestParams) -> Result<MonitorQuery, QueryError> {
        let metric = MonitorMetric::parse(metric, params)?;
        params.get_required("service")?;
        if params.get_all("service").count() > MAX_SERVICES {
            return Err(QueryError::bad_input(format!("invalid parameter \"service\": more than {MAX_SERVICES}")));
        }
        let millis = |name| parse_count(params, name, 1..=MAX_TIME_MS);
        Ok(MonitorQuery {
            metric,
            services: params.get_all("service").map(str::to_owned).collect(),
            kinds: parse_kinds(params)?,
            is_by_operation: params.get_parsed("groupByOperation", parse_flag)?.unwrap_or(false),
            lookback: JaegerLookback::parse(params, DEFAULT_LOOKBACK_MS)?,
            step_ms: millis("step")?.unwrap_or(DEFAULT_STEP_MS),
            rate_window_ms: millis("ratePer")?.unwrap_or(DEFAULT_RATE_WINDOW_MS).max(MIN_RATE_WINDOW_MS),
        })
    }

    fn promql(&self, service: &str) -> String {
        let matchers = format!("{}, span_kind=~\"{}\"", Matcher::equal("service", service), self.kinds);
        let labels = if self.is_by_operation { "service, span_name" } else { "service" };
        let rate = |metric: &str, more: &str| {
            format!("rate(traces_spanmetrics_{metric}{{{matchers}{more}}}[{}ms])", self.rate_window_ms)
        };
        let calls = |more: &str| format!("sum by ({labels}) ({})", rate("calls_total", more));
        match self.metric {
            MonitorMetric::Calls => calls(""),
            MonitorMetric::Errors => {
                format!("({} or 0 * {all}) / {all}", calls(", status_code=\"STATUS_CODE_ERROR\""), all = calls(""))
            }
            MonitorMetric::Latencies(quantile) => {
                format!("1000 * histogram_quantile({quantile}, sum by ({labels}, le) ({}))", rate("latency_bucket", ""))
            }
        }
    }

    fn read_series(&self, context: &QueryContext, service: &str) -> Result<Vec<SeriesPoints>, QueryError> {
        let query = self.promql(service);
        let expr = promql::parse(&query).map_err(|error| QueryError::bad_input(error.to_string()))?;
        let options = context.promql_options(&query, None);
        let JaegerLookback { end_ms, length_ms } = self.lookback;
        let answer = promql::range(&context.metrics, &expr, end_ms - length_ms, end_ms, self.step_ms as i64, &options)?;
        Ok(if let QueryValue::Matrix(series) = answer.value { series } else { Vec::new() })
    }

    fn write_answer(&self, context: &QueryContext, body: &mut StreamedBody) -> Result<(), QueryError> {
        self.lookback.check_length(context)?;
        let (metric, help) = self.metric.describe();
        let group = if self.is_by_operation { "service_operation" } else { "service" };
        body.write(format!(r#"{{"name":"{group}_{metric}","type":"GAUGE","help":"{help}","metrics":["#).as_bytes())?;
        let mut separator = "";
        for service in &self.services {
            for series in self.read_series(context, service)? {
                body.write(format!("{separator}{}", describe_series(&series)).as_bytes())?;
                separator = ",";
            }
        }
        body.write(b"]}")
    }
}

fn parse_kinds(params: &RequestParams) -> Result<String, QueryError> {
    let find_kind = |name: &str| SpanKind::ALL.into_iter().find(|kind| kind.name() == name);
    let kinds: Option<Vec<SpanKind>> = params.get_all("spanKind").map(find_kind).collect();
    let invalid = || QueryError::bad_input("invalid parameter \"spanKind\": expected a kind such as server");
    let mut kinds: BTreeSet<SpanKind> = kinds.ok_or_else(invalid)?.into_iter().collect();
    if kinds.is_empty() {
        kinds.insert(SpanKind::Server);
    }
    let labels: Vec<_> = kinds.iter().map(|kind| format!("SPAN_KIND_{}", kind.name().to_ascii_uppercase())).collect();
    Ok(labels.join("|"))
}

fn describe_series(series: &SeriesPoints) -> Value {
    let labels = series.labels();
    let describe_label = |(name, label)| Some(json!({"name": name, "value": labels.get(label)?}));
    let describe_point = |&(time_ms, value): &(i64, f64)| {
        // A time without calls has neither a latency nor a share of errors.
        let value = if value.is_finite() { json!(value) } else { json!("NaN") };
        let time = jiff::Timestamp::from_millisecond(time_ms).ok()?;
        Some(json!({"gaugeValue": {"doubleValue": value}, "timestamp": time.to_string()}))
    };
    let names = [("service_name", "service"), ("operation", "span_name")];
    json!({
        "labels": names.into_iter().filter_map(describe_label).collect::<Value>(),
        "metricPoints": series.points.iter().filter_map(describe_point).collect::<Value>(),
    })
}

pub fn metrics(request: &TempoRequest) -> Result<BodyWriter, QueryError> {
    let query = MonitorQuery::parse(&request.path_name, &request.params)?;
    Ok(Box::new(move |context, body| query.write_answer(context, body)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::tempo::params::test_params;

    #[test]
    fn the_name_of_a_service_stays_a_value() {
        let service = "a\"} or up{b=\"\\\n\u{7f}\u{200b}";
        for metric in ["calls", "errors", "latencies"] {
            let params = test_params("service=s&quantile=0.95&spanKind=client&spanKind=server&groupByOperation=true");
            let query = MonitorQuery::parse(metric, &params).expect(metric).promql(service);
            assert!(promql::parse(&query).is_ok(), "{query}");
        }
    }

    #[test]
    fn a_window_has_at_least_two_samples() {
        let query = MonitorQuery::parse("calls", &test_params("service=s&ratePer=5000")).expect("a query").promql("s");
        assert!(query.contains("[30000ms]"), "{query}");
    }

    #[test]
    fn bad_requests_are_refused() {
        for (metric, query, why) in [
            ("calls", "", "service"),
            ("calls", &"service=s&".repeat(17), "more than 16"),
            ("calls", "service=s&spanKind=.*", "spanKind"),
            ("calls", "service=s&step=0", "step"),
            ("calls", "service=s&groupByOperation=yes", "groupByOperation"),
            ("latencies", "service=s", "quantile"),
            ("latencies", "service=s&quantile=NaN", "quantile"),
            ("minstep", "", "calls, errors and latencies"),
        ] {
            let error = MonitorQuery::parse(metric, &test_params(query)).expect_err(query);
            assert!(error.text.contains(why), "{query}: {}", error.text);
        }
    }
}
