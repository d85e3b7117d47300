//! Responses in Prometheus' JSON format, byte by byte.

use crate::api::response_data::ResponseData;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use eval::json;
use eval::value::{QueryAnnotations, QueryValue};
use model::Reason;
use promql::SampleStats;
use std::sync::Arc;
use std::time::Instant;

const JSON_CONTENT_TYPE: &str = "application/json";

/// The maximum number of info annotations, as in Prometheus. Warnings are never cut, because one may say that rows are
/// missing.
const MAX_INFOS: usize = 10;

/// `{"status":"success","data":…}`.
pub fn success(data: impl Into<ResponseData>, warnings: &QueryAnnotations) -> Response {
    let mut data = data.into();
    data.prepend("{\"status\":\"success\",\"data\":");
    let out = data.end_mut();
    for (name, texts) in [("warnings", &warnings.warnings), ("infos", &limit_infos(&warnings.infos))] {
        if !texts.is_empty() {
            out.push_str(&format!(",\"{name}\":"));
            json::write_strings(out, texts.iter().map(String::as_str));
        }
    }
    out.push('}');
    ([(header::CONTENT_TYPE, JSON_CONTENT_TYPE)], data.into_body()).into_response()
}

fn limit_infos(infos: &[String]) -> Vec<String> {
    let mut first: Vec<String> = infos.iter().take(MAX_INFOS).cloned().collect();
    if infos.len() > MAX_INFOS {
        first.push(format!("{} more info annotations omitted", infos.len() - MAX_INFOS));
    }
    first
}

/// Returns `{"status":"error","errorType":…,"error":…}` with the matching HTTP status.
pub fn failure(error: &QueryError) -> Response {
    let (status, kind) = match error.reason {
        Reason::BadInput | Reason::TooLarge => (StatusCode::BAD_REQUEST, "bad_data"),
        Reason::Timeout => (StatusCode::SERVICE_UNAVAILABLE, "timeout"),
        Reason::Unavailable => (StatusCode::SERVICE_UNAVAILABLE, "unavailable"),
        Reason::NotFound => (StatusCode::NOT_FOUND, "not_found"),
        Reason::Internal => (StatusCode::INTERNAL_SERVER_ERROR, "internal"),
        // Prometheus has no status 429 for queries: a query over its limits is an execution error.
        Reason::Unprocessable | Reason::OverLimit => (StatusCode::UNPROCESSABLE_ENTITY, "execution"),
        reason => (transport::status::http_status(reason), "bad_data"),
    };
    let mut out = format!("{{\"status\":\"error\",\"errorType\":\"{kind}\",\"error\":");
    json::write_string(&mut out, &error.text);
    out.push('}');
    (status, [(header::CONTENT_TYPE, JSON_CONTENT_TYPE)], out).into_response()
}

/// Returns the `data` of a query's response.
pub fn answer_data(value: QueryValue) -> ResponseData {
    let mut out = String::from("{\"resultType\":");
    match value {
        QueryValue::Matrix(series) => return ResponseData::matrix(series),
        QueryValue::Vector(samples) => return ResponseData::vector(samples),
        QueryValue::Scalar(points) => {
            out.push_str("\"scalar\",\"result\":");
            let (time, value) = points.first().copied().unwrap_or((0, f64::NAN));
            json::write_point(&mut out, time, value);
        }
        QueryValue::String { time_ms, text } => {
            out.push_str("\"string\",\"result\":[");
            json::write_seconds(&mut out, time_ms);
            out.push(',');
            json::write_string(&mut out, &text);
            out.push(']');
        }
    }
    out.push('}');
    out.into()
}

/// Timings and sample counts of a query, for requests with `stats`.
pub struct PrometheusStats {
    /// Whether to include counts per step (`stats=all`).
    each_step: bool,
    /// When the request was received, when it was parsed, and when its evaluation started.
    received_at: Instant,
    parsed_at: Instant,
    started_at: Instant,
    tally: Arc<SampleStats>,
}

impl PrometheusStats {
    /// Returns `None` if the request has no `stats` parameter.
    pub fn from_param(
        stats: Option<&str>,
        received_at: Instant,
        parsed_at: Instant,
        tally: SampleStats,
    ) -> Option<PrometheusStats> {
        let each_step = stats? == "all";
        Some(PrometheusStats { each_step, received_at, parsed_at, started_at: Instant::now(), tally: Arc::new(tally) })
    }

    pub fn tally(&self) -> Arc<SampleStats> {
        self.tally.clone()
    }

    /// Adds the statistics to the `data` of a response, under Prometheus' names. Sorting is part of the evaluation
    /// here. `cached_steps` steps came from the result cache and read no samples.
    pub fn write_to(&self, data: &mut ResponseData, context: &QueryContext, kept: u64) {
        let data = data.end_mut();
        let seconds = |from: Instant, to: Instant| to.saturating_duration_since(from).as_secs_f64();
        let now = Instant::now();
        let tally = &self.tally;
        let parsing = seconds(self.received_at, self.parsed_at);
        let waiting = seconds(self.parsed_at, self.started_at);
        let evaluation = seconds(self.started_at, now);
        let all = seconds(self.received_at, now);
        data.truncate(data.len() - 1);
        data.push_str(&format!(
            ",\"stats\":{{\"timings\":{{\"evalTotalTime\":{evaluation},\"resultSortTime\":0,\
             \"queryPreparationTime\":{parsing},\"innerEvalTime\":{evaluation},\"execQueueTime\":{waiting},\
             \"execTotalTime\":{all}}},\"samples\":{{"
        ));
        if self.each_step {
            data.push_str("\"totalQueryableSamplesPerStep\":");
            json::write_list(data, tally.per_step(), |out, (time, samples)| {
                out.push('[');
                json::write_seconds(out, time);
                out.push_str(&format!(",{samples}]"));
            });
            data.push(',');
        }
        let total = tally.total();
        let peak = tally.peak();
        let series = context.counters.series();
        let read = context.counters.samples();
        data.push_str(&format!(
            "\"totalQueryableSamples\":{total},\"peakSamples\":{peak},\"samplesRead\":{read},\"seriesRead\":{series}}},\
             \"results\":{{\"stepsKept\":{kept}}}"
        ));
        json::write_object_stats(data, context.object_read_counts());
        data.push_str("}}");
    }
}
