//! Exports the result of a PromQL query, or of a metric query in LogQL, at one time or at each step of a range.

use super::label_table::LabelTable;
use super::progress::ExportProgress;
use super::windows::QueryWindows;
use crate::http::{ApiClient, RequestError, parse_response};
use crate::language::QueryLanguage;
use anyhow::{Context, bail, ensure};
use bytes::Bytes;
use model::Labels;
use printing::format_time;
use promql::{PromqlExpr, PromqlOptions};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

pub const ROW_NAME: &str = "rows";
/// Servers allow 11,000 steps in a query.
const MAX_WINDOW_STEPS: f64 = 10_000.0;
const TARGET_RESPONSE_BYTES: f64 = (32 << 20) as f64;
const NANOS_PER_SECOND: i64 = 1_000_000_000;
const PROMETHEUS_API: &str = "/prometheus/api/v1";

pub struct AggregateQuery {
    text: String,
    api: &'static str,
    /// In nanoseconds. Without it, the query is evaluated at the end of the range.
    step: Option<i64>,
}

#[derive(Deserialize)]
struct AggregateResponse<'b> {
    #[serde(borrow)]
    data: QueryResult<'b>,
    #[serde(default)]
    warnings: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct QueryResult<'b> {
    result_type: ResultType,
    /// Parsed series take ten times the memory of their text, so each is parsed when it is written.
    #[serde(borrow)]
    result: &'b RawValue,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum ResultType {
    Vector,
    Matrix,
    Scalar,
    String,
}

/// Unix seconds, and a number.
type ResultSample = (f64, String);

#[derive(Default, Deserialize)]
#[serde(default)]
struct ResultSeries {
    metric: BTreeMap<String, String>,
    value: Option<ResultSample>,
    values: Vec<ResultSample>,
    #[serde(alias = "histograms")]
    histogram: Option<IgnoredAny>,
}

impl AggregateQuery {
    pub fn new(text: &str, language: QueryLanguage, step: Option<&str>) -> anyhow::Result<AggregateQuery> {
        let api = if language == QueryLanguage::Metrics { PROMETHEUS_API } else { "/loki/api/v1" };
        Ok(AggregateQuery { text: text.to_owned(), api, step: step.map(parse_step).transpose()? })
    }

    pub fn is_instant(&self) -> bool {
        self.step.is_none()
    }

    /// The range is in nanoseconds.
    pub async fn export(&self, client: &ApiClient, range: &Range<i64>, table: &mut LabelTable) -> anyhow::Result<()> {
        // An instant query is a single step.
        let steps = self.step.map_or(range.end..range.end.saturating_add(1), |step| find_steps(range, step));
        ensure!(!steps.is_empty(), "no multiple of --step is in the range; use a longer range or a shorter step");

        let mut progress = ExportProgress::new(&steps, ROW_NAME);
        let mut windows = QueryWindows::new(&steps, 1, 1);
        let mut again = Vec::new();
        let mut warnings = BTreeSet::new();
        while let Some(window) = again.pop().or_else(|| windows.next()) {
            match self.fetch(client, &window).await {
                Ok(body) => {
                    warnings.extend(add_response(table, &body)?);
                    let width = window.end - window.start;
                    let share = (body.len() as f64 / TARGET_RESPONSE_BYTES).max(width as f64 / MAX_WINDOW_STEPS);
                    windows.adapt_width(width, share);
                    progress.advance_to(window.end, table.count());
                }
                Err(error) => again.extend(windows.plan_retry(window, error, &mut progress).await?),
            }
        }

        drop(progress);
        for warning in warnings {
            eprintln!("warning: {warning}");
        }
        Ok(())
    }

    async fn fetch(&self, client: &ApiClient, steps: &Range<i64>) -> Result<Bytes, RequestError> {
        let mut params = vec![("query", self.text.clone()), ("partial_response", "false".to_owned())];
        if self.api == PROMETHEUS_API {
            // Otherwise some windows could have these lines, and others lack them without a warning.
            params.push(("uncounted_lines", "false".to_owned()));
        } else {
            params.push(("all_series", "true".to_owned()));
        }
        let route = if let Some(step) = self.step {
            params.push(("start", format_time(steps.start * step)));
            params.push(("end", format_time((steps.end - 1) * step)));
            params.push(("step", (step / NANOS_PER_SECOND).to_string()));
            "query_range"
        } else {
            params.push(("time", format_time(steps.start)));
            "query"
        };
        client.get_bytes(&format!("{}/{route}", self.api), &params, ("Accept", "application/json")).await
    }
}

/// Whether parts of a range have the same result as the whole.
pub fn has_independent_steps(expr: &PromqlExpr) -> bool {
    expr.selectors().is_empty() || promql::sample_range(expr, 0, 0, 1000, &PromqlOptions::default()).is_some()
}

fn parse_step(text: &str) -> anyhow::Result<i64> {
    let step = settings::duration::parse(text).context("--step")?;
    ensure!(!step.is_zero() && step.subsec_nanos() == 0, "--step must be whole seconds, such as 30s, 1h or 1d");
    i64::try_from(step.as_nanos()).context("--step is too long")
}

/// Returns the times of evaluation, divided by the step. A query looks back, so the start of the range is left out.
fn find_steps(range: &Range<i64>, step: i64) -> Range<i64> {
    range.start.div_euclid(step) + 1..range.end.div_euclid(step) + 1
}

/// Returns the warnings of the response.
fn add_response(table: &mut LabelTable, body: &[u8]) -> anyhow::Result<Vec<String>> {
    let response: AggregateResponse<'_> = serde_json::from_slice(body).context("cannot parse the response")?;
    let result = response.data.result.get();
    match response.data.result_type {
        ResultType::Vector | ResultType::Matrix => {
            let all_series: Vec<&RawValue> = serde_json::from_str(result).context("cannot parse the response")?;
            for series in all_series {
                add_series(table, parse_response(series.get().as_bytes())?)?;
            }
        }
        ResultType::Scalar => {
            let value = Some(parse_response(result.as_bytes())?);
            add_series(table, ResultSeries { value, ..ResultSeries::default() })?;
        }
        ResultType::String => bail!("the query returns a string; only numbers can be exported"),
    }
    Ok(response.warnings)
}

fn add_series(table: &mut LabelTable, series: ResultSeries) -> anyhow::Result<()> {
    if series.histogram.is_some() {
        bail!("the query returns native histograms; use histogram_count, histogram_sum or histogram_quantile");
    }
    let mut samples = Vec::new();
    for (seconds, text) in series.values.iter().chain(&series.value) {
        let value = text.parse().with_context(|| format!("the response has the invalid number {text:?}"))?;
        samples.push(((seconds * 1000.0).round() as i64, value));
    }
    table.add_series(&Labels::from_pairs(series.metric), &samples)
}
