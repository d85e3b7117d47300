//! Parameters and responses that Loki's endpoints have in common.

use crate::api::api_request::ApiRequest;
use crate::api::loki_json;
use crate::api::loki_json::EntryDetail;
use crate::api::request_params::{self, parse_loki_time};
use crate::api::response_data::ResponseData;
use crate::error::QueryError;
use crate::execution::query_context::QueryWork;
use crate::execution::request_scope::parse_in_scope;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use eval::source::LogDirection;
use model::clock::unix_nanos;
use model::{Matcher, Reason};
use std::ops::Deref;
use tenancy::TenantLimits;

/// The default number of lines in a response.
const DEFAULT_LIMIT: usize = 100;
const HOUR_NS: i64 = 3_600_000_000_000;
/// The maximum number of steps in a range.
const MAX_STEPS: i64 = 11_000;

/// The `data` of a response, and warnings about missing rows.
pub type DataWithWarnings<T = String> = (T, Vec<String>);

/// A parsed request to Loki's API.
pub struct LokiRequest(ApiRequest);

impl From<ApiRequest> for LokiRequest {
    fn from(request: ApiRequest) -> LokiRequest {
        LokiRequest(request)
    }
}

impl Deref for LokiRequest {
    type Target = ApiRequest;

    fn deref(&self) -> &ApiRequest {
        &self.0
    }
}

impl LokiRequest {
    pub(crate) async fn run_query<T: Send + 'static>(
        &self,
        work: QueryWork<T>,
    ) -> Result<DataWithWarnings<T>, QueryError> {
        let admitted = self.admit_tenants()?;
        self.querier.executor().run_query(admitted, self.params.query_options()?, work).await
    }

    /// Returns `start` and `end` in nanoseconds. Without `start`, the range has the length of `since`, which is one
    /// hour by default.
    pub fn time_range(&self) -> Result<(i64, i64), QueryError> {
        let params = &self.params;
        let end = params.get_parsed("end", parse_loki_time)?.unwrap_or_else(unix_nanos);
        let since = params
            .get_parsed("since", request_params::parse_prometheus_duration)?
            .map_or(HOUR_NS, |ms| ms.saturating_mul(1_000_000));
        let start =
            params.get_parsed("start", parse_loki_time)?.unwrap_or_else(|| end.min(unix_nanos()).saturating_sub(since));
        if end < start {
            return Err(QueryError::bad_input("end timestamp must not be before or equal to start time"));
        }
        Ok((start, end))
    }

    pub fn limit(&self, most: u32) -> Result<usize, QueryError> {
        self.parse_count("limit", DEFAULT_LIMIT, most)
    }

    /// Parses a number between 1 and `most`.
    pub fn parse_count(&self, name: &str, default: usize, most: u32) -> Result<usize, QueryError> {
        let number =
            |text: &str| text.parse::<i64>().map_err(|_| QueryError::bad_input(format!("{text:?} is not a number")));
        match self.params.get_parsed(name, number)? {
            None => Ok(default),
            Some(count) if count <= 0 => Err(QueryError::bad_input(format!("{name} must be a positive value"))),
            Some(count) if count > i64::from(most) => {
                let text = format!(
                    "max entries limit per query exceeded, {name} > max_entries_limit ({count} > {most}) (limits.max_log_rows)"
                );
                Err(QueryError::bad_input(text))
            }
            Some(count) => Ok(count as usize),
        }
    }

    pub fn order(&self) -> Result<LogDirection, QueryError> {
        match self.params.get("direction").unwrap_or("backward").to_ascii_lowercase().as_str() {
            "backward" => Ok(LogDirection::Backward),
            "forward" => Ok(LogDirection::Forward),
            other => Err(QueryError::bad_input(format!("invalid direction '{other}'"))),
        }
    }

    /// Returns the step in nanoseconds. By default, a range has about 250 steps of at least a second.
    pub fn step(&self, start: i64, end: i64) -> Result<i64, QueryError> {
        let step = match self.params.get_parsed("step", request_params::parse_prometheus_duration)? {
            Some(millis) => millis.saturating_mul(1_000_000),
            None => (end.saturating_sub(start) / 1_000_000_000 / 250).max(1) * 1_000_000_000,
        };
        if step <= 0 {
            let text = "zero or negative query resolution step widths are not accepted. Try a positive integer";
            return Err(QueryError::bad_input(text));
        }
        if end.saturating_sub(start) / step > MAX_STEPS {
            let text = "exceeded maximum resolution of 11,000 points per time series. Try decreasing the query resolution (?step=XX)";
            return Err(QueryError::bad_input(text));
        }
        Ok(step)
    }

    /// Returns the first and last step of a metric query and the step size, in nanoseconds. Steps shorter than an hour
    /// are aligned to multiples of the step. Longer ones start at `start`, for example at midnight of a time zone.
    pub fn steps(&self, start: i64, end: i64) -> Result<(i64, i64, i64), QueryError> {
        let step = self.step(start, end)?;
        let (first, last) = if step < HOUR_NS { align_to_step(start, end, step) } else { (start, end) };
        Ok((first, last, step))
    }

    /// Returns the minimum distance of two lines in nanoseconds; 0 returns all lines.
    pub fn interval(&self) -> Result<i64, QueryError> {
        match self.params.get_parsed("interval", request_params::parse_prometheus_duration)?.unwrap_or(0) {
            millis if millis < 0 => Err(QueryError::bad_input("interval must be >= 0")),
            millis => Ok(millis.saturating_mul(1_000_000)),
        }
    }

    /// Whether the client wants the query's plans and the counts of its scans.
    pub fn wants_explanation(&self) -> Result<bool, QueryError> {
        Ok(self.params.get_bool("explain")?.unwrap_or(false))
    }

    /// Returns what the client wants beside each line.
    pub fn entry_detail(&self) -> EntryDetail {
        let flags = self.headers.get("x-loki-response-encoding-flags").and_then(|v| v.to_str().ok()).unwrap_or("");
        let has_flag = |name: &str| flags.split(',').any(|flag| flag.trim() == name);
        match (has_flag("categorize-labels"), has_flag("line-fields")) {
            (false, _) => EntryDetail::Plain,
            (true, false) => EntryDetail::Categories,
            (true, true) => EntryDetail::Fields,
        }
    }
}

/// Extends a range to multiples of `step`, like Loki. Otherwise the windows of a graph would move at each refresh and
/// its values would change.
pub fn align_to_step(start: i64, end: i64, step: i64) -> (i64, i64) {
    let rest = end.rem_euclid(step);
    let last = if rest == 0 { end } else { end.saturating_add(step - rest) };
    (start.saturating_sub(start.rem_euclid(step)), last)
}

/// Writes the response. Errors are plain text, because clients match on it.
pub fn respond<T: Into<ResponseData>>(result: Result<DataWithWarnings<T>, QueryError>) -> Response {
    match result {
        Ok((data, warnings)) => loki_json::success(data, &warnings),
        Err(error) => failure(&error),
    }
}

/// Like [`respond`], without the usual envelope.
pub fn respond_bare(result: Result<DataWithWarnings, QueryError>) -> Response {
    match result {
        Ok((text, warnings)) => loki_json::object_response(text, &warnings),
        Err(error) => failure(&error),
    }
}

pub fn failure(error: &QueryError) -> Response {
    let status = match error.reason {
        // A query over its limits fails again on a retry, so the status must not be the one of a rate limit.
        Reason::OverLimit => StatusCode::BAD_REQUEST,
        reason => transport::status::http_status(reason),
    };
    (status, error.text.clone()).into_response()
}

pub fn parse_logql(text: &str) -> Result<logql::LogqlExpr, QueryError> {
    parse_in_scope(text.len(), |regexes| {
        logql::parse_with_budget(text, regexes).map_err(|e| QueryError::bad_input(e.to_string()))
    })
}

pub fn check_query_range(limits: &TenantLimits, start: i64, end: i64) -> Result<(), QueryError> {
    match limits.max_query_range {
        Some(limit) if end.saturating_sub(start) as u128 > limit.as_nanos() => {
            let asked = std::time::Duration::from_nanos(end.saturating_sub(start) as u64);
            let text = format!(
                "the query time range exceeds the limit (query length: {asked:?}, limit: {limit:?}, limits.max_query_range)"
            );
            Err(QueryError::bad_input(text))
        }
        _ => Ok(()),
    }
}

/// Parses a selector without pipeline stages. `{}` matches everything.
pub fn parse_selector(text: &str) -> Result<Vec<Matcher>, QueryError> {
    let inside = text.trim().strip_prefix('{').and_then(|text| text.strip_suffix('}'));
    if inside.is_some_and(|inside| inside.trim().is_empty()) {
        return Ok(Vec::new());
    }
    match parse_logql(text)? {
        logql::LogqlExpr::Log(log) if log.stages.is_empty() => Ok(log.matchers),
        _ => Err(QueryError::bad_input(format!("only label matchers are supported: {text}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_aligned_to_their_step() {
        for (range, step, want) in [
            ((100, 200), 10, (100, 200)),
            ((101, 199), 10, (100, 200)),
            ((-5, 5), 10, (-10, 10)),
            ((7, 7), 10, (0, 10)),
            (
                (1_700_000_000_123_000_000, 1_700_000_001_000_000_000),
                250_000_000,
                (1_700_000_000_000_000_000, 1_700_000_001_000_000_000),
            ),
            ((i64::MIN, i64::MAX), 1_000, (i64::MIN, i64::MAX)),
        ] {
            assert_eq!(align_to_step(range.0, range.1, step), want, "{range:?} by {step}");
        }
    }
}
