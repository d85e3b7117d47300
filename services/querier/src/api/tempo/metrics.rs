//! TraceQL's metrics queries.

use super::attributes::to_attributes;
use super::params::{DEFAULT_LOOKBACK_NS, SECOND_NS, checked_range, parse_count, parse_duration, parse_traceql};
use super::request::{TempoAnswer, TempoRequest};
use super::response::{partial_status, query_stats};
use crate::api::loki::request::check_query_range;
use crate::api::request_params::{RequestParams, parse_loki_time};
use crate::error::QueryError;
use crate::execution::answer_size::json_bytes;
use crate::span_series::run_metrics_query;
use axum::response::Response;
use model::TimeRange;
use model::clock::unix_nanos;
use serde::Serialize;
use spans::api::otlp::{OtlpAttribute, OtlpValueKind};
use spans::api::tempo::{
    TempoExemplar, TempoInstantResponse, TempoInstantSeries, TempoQueryStats, TempoRangeResponse, TempoRangeSeries,
    TempoSample,
};
use std::sync::Arc;
use traceql::metrics::{DEFAULT_MAX_SERIES, MetricsExemplar, MetricsOptions, MetricsSeries, MetricsSteps};
use traceql::{MetricsExpr, TraceqlBody};

const DEFAULT_EXEMPLARS: usize = 100;
const MAX_COUNT: usize = u32::MAX as usize;

#[derive(Debug, Clone)]
struct MetricsCall {
    text: String,
    expr: MetricsExpr,
    range: TimeRange,
    options: MetricsOptions,
}

impl MetricsCall {
    fn parse_instant(params: &RequestParams) -> Result<MetricsCall, QueryError> {
        let text = params.get("query").map_or_else(|| params.get_required("q"), Ok)?;
        let TraceqlBody::Metrics(expr) = parse_traceql(text)? else {
            return Err(QueryError::bad_input("invalid TraceQL query: it needs a metrics function such as | rate()"));
        };
        let end = params.get_parsed("end", parse_loki_time)?.unwrap_or_else(unix_nanos);
        let since = params.get_parsed("since", parse_duration)?.unwrap_or(DEFAULT_LOOKBACK_NS);
        let start = params.get_parsed("start", parse_loki_time)?.unwrap_or(end.saturating_sub(since));
        let max_series = parse_count(params, "maxSeries", 0..=MAX_COUNT)?.filter(|count| *count > 0);
        let range = checked_range(start, end)?;
        let options = MetricsOptions {
            steps: MetricsSteps::instant(start, end).map_err(|error| QueryError::bad_input(error.to_string()))?,
            max_exemplars: 0,
            max_series: max_series.unwrap_or(MAX_COUNT).min(DEFAULT_MAX_SERIES),
            measures_quantiles: params.get_bool("measured_quantiles")?.unwrap_or(false),
        };
        Ok(MetricsCall { text: text.to_owned(), expr, range, options })
    }

    fn parse_range(params: &RequestParams) -> Result<MetricsCall, QueryError> {
        let instant = MetricsCall::parse_instant(params)?;
        let TimeRange { min: start, max: end } = instant.range;
        let step = params.get_parsed("step", parse_step)?.unwrap_or_else(|| MetricsSteps::default_step(start, end));
        let mut steps =
            MetricsSteps::range(start, end, step).map_err(|error| QueryError::bad_input(error.to_string()))?;
        if params.get_bool("clip")?.unwrap_or(false) {
            steps = steps.clipped_to(TimeRange::new(start, end - 1));
        }
        let max_exemplars = parse_count(params, "exemplars", 0..=MAX_COUNT)?.unwrap_or(DEFAULT_EXEMPLARS);
        Ok(MetricsCall { options: MetricsOptions { steps, max_exemplars, ..instant.options }, ..instant })
    }

    /// Returns the series in the form of `convert`. The warnings also say whether series were left out.
    async fn run<S: Serialize + Send + 'static>(
        self,
        request: &TempoRequest,
        convert: fn(MetricsSeries) -> S,
    ) -> Result<TempoAnswer<(Vec<S>, TempoQueryStats)>, QueryError> {
        let MetricsCall { text, expr, range, options } = self;
        let max_series = options.max_series;
        let answer = request.run_query(Arc::new(move |context| {
            check_query_range(&context.limits, range.min, range.max)?;
            let answer = run_metrics_query(&context.traces, &text, &expr, &options)?;
            let series: Vec<S> = answer.series.into_iter().map(convert).collect();
            let stats = TempoQueryStats { inspected_spans: answer.inspected_spans, ..query_stats(context) };
            context.reserve_answer(json_bytes(&series)?)?;
            Ok(((series, stats), answer.is_truncated))
        }));
        let TempoAnswer { value: (value, is_truncated), mut warnings } = answer.await?;
        warnings.extend(is_truncated.then(|| format!("the answer has only {max_series} series, which is the limit")));
        Ok(TempoAnswer { value, warnings })
    }
}

/// Parses seconds or a duration. Returns nanoseconds.
fn parse_step(text: &str) -> Result<i64, QueryError> {
    match text.parse::<f64>() {
        Ok(seconds) if seconds.is_finite() => Ok((seconds * SECOND_NS as f64).round() as i64),
        _ => parse_duration(text),
    }
}

pub async fn query_range(request: TempoRequest) -> Result<Response, QueryError> {
    let call = MetricsCall::parse_range(&request.params)?;
    let TempoAnswer { value: (series, stats), warnings } = call.run(&request, to_range_series).await?;
    let (status, message) = partial_status(&warnings);
    let value = TempoRangeResponse { series, metrics: Some(stats), status, message };
    request.respond(TempoAnswer { value, warnings })
}

pub async fn query_instant(request: TempoRequest) -> Result<Response, QueryError> {
    let call = MetricsCall::parse_instant(&request.params)?;
    let TempoAnswer { value: (series, stats), warnings } = call.run(&request, to_instant_series).await?;
    let (status, message) = partial_status(&warnings);
    let value = TempoInstantResponse { series, metrics: Some(stats), status, message };
    request.respond(TempoAnswer { value, warnings })
}

fn to_instant_series(series: MetricsSeries) -> TempoInstantSeries {
    let value = series.samples.last().map_or(0.0, |(_, value)| *value);
    TempoInstantSeries { labels: to_attributes(series.labels), value }
}

fn to_range_series(series: MetricsSeries) -> TempoRangeSeries {
    let to_sample = |(time, value): (i64, f64)| TempoSample { value, timestamp_ms: time / 1_000_000 };
    TempoRangeSeries {
        labels: to_attributes(series.labels),
        samples: series.samples.into_iter().map(to_sample).collect(),
        exemplars: series.exemplars.into_iter().map(to_exemplar).collect(),
    }
}

fn to_exemplar(exemplar: MetricsExemplar) -> TempoExemplar {
    let labels = vec![OtlpAttribute::new("trace:id", OtlpValueKind::Text(format!("{:x}", exemplar.trace_id.0)))];
    TempoExemplar { labels, value: exemplar.value, timestamp_ms: exemplar.time / 1_000_000 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::tempo::params::test_params;

    #[test]
    fn an_instant_answer_keeps_a_series_that_is_only_a_marker() {
        let labels = vec![("__meta_error".to_owned(), traceql::TraceqlValue::Text("__too_many_values__".to_owned()))];
        let series = to_instant_series(MetricsSeries { labels, samples: Vec::new(), exemplars: Vec::new() });
        assert_eq!((series.labels.len(), series.value), (1, 0.0));
    }

    #[test]
    fn times_have_several_formats_and_steps_are_bounded() {
        for (query, want) in [
            ("q={}|rate()&start=100&end=200.5&step=15", Some((100_000, 200_500))),
            ("query={}|rate()&end=1970-01-01T02:00:00Z&step=1m", Some((3_600_000, 7_200_000))),
            ("q={}|rate()&end=200000000000&since=30s&step=0.5", Some((170_000, 200_000))),
            ("q={}|rate()&step=0", None),
            ("q={}|rate()&step=-1", None),
            ("q={}|rate()&step=NaN", None),
            ("q={}|rate()&step=1ms", None),
            ("q={}|rate()&start=5&end=4", None),
            ("q={}|rate()&exemplars=many", None),
            ("q={}", None),
            ("", None),
        ] {
            let range = MetricsCall::parse_range(&test_params(query)).ok().map(|call| call.range);
            assert_eq!(range.map(|range| (range.min / 1_000_000, range.max / 1_000_000)), want, "{query}");
        }
    }
}
