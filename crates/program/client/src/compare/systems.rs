//! The requests to the old system and to Ouro.

use super::answer::{ComparedAnswer, IgnoredLabels};
use super::args::CompareArgs;
use crate::http::{ApiClient, normalize_address};
use anyhow::{Context, ensure};
use model::RuleLanguage;
use printing::format_time;
use std::fmt;
use std::ops::Range;
use std::time::Duration;
use tokio::sync::OnceCell;

const SECOND_NANOS: i64 = 1_000_000_000;
/// Newer rows may have reached only one of the systems.
const SETTLING_SECONDS: i64 = 120;
const DEFAULT_POINTS: i64 = 240;
/// Grafana's default for the scrape interval.
pub const SCRAPE_SECONDS: i64 = 15;
const MAX_ANSWER_BYTES: usize = 64 << 20;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(300);

/// In Unix seconds.
#[derive(Clone, Copy)]
pub struct ComparedRange {
    pub start: i64,
    pub end: i64,
    pub step: i64,
}

pub struct ComparedSystems {
    old_metrics: Option<ApiClient>,
    old_logs: Option<ApiClient>,
    has_closed_windows: OnceCell<bool>,
    pub ouro: ApiClient,
    ignored_labels: Vec<String>,
    pub range: ComparedRange,
    pub line_limit: Option<usize>,
    pub tolerance: f64,
}

impl ComparedRange {
    fn new(args: &CompareArgs) -> anyhow::Result<ComparedRange> {
        let end = args.to.map_or(model::clock::unix_seconds() as i64 - SETTLING_SECONDS, |to| to / SECOND_NANOS);
        let start = args.from.map_or(end - args.since.as_secs() as i64, |from| from / SECOND_NANOS).max(0);
        let default_step = ((end - start) / DEFAULT_POINTS / SCRAPE_SECONDS).max(1) * SCRAPE_SECONDS;
        let step = args.step.map_or(default_step, |step| step.as_secs().max(1) as i64);

        let range = ComparedRange { start, end, step };
        let points = range.aligned();
        ensure!(points.start < points.end, "the range has no whole step of {step}s; check --from, --to and --step");
        Ok(range)
    }

    /// Moves both ends inwards to multiples of the step, so that a frontend which aligns them changes nothing.
    pub fn aligned(self) -> ComparedRange {
        let ComparedRange { start, end, step } = self;
        ComparedRange { start: (start + step - 1) / step * step, end: end / step * step, step }
    }

    pub fn to_millis(self) -> Range<i64> {
        self.start * 1000..self.end * 1000
    }

    pub fn to_nanos(self) -> Range<i64> {
        self.start * SECOND_NANOS..self.end * SECOND_NANOS
    }

    pub fn to_params(self, shift_nanos: i64) -> Vec<(&'static str, String)> {
        let time = |seconds| format_time(seconds * SECOND_NANOS + shift_nanos);
        vec![("start", time(self.start)), ("end", time(self.end)), ("step", self.step.to_string())]
    }
}

impl fmt::Display for ComparedRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [start, end] = [self.start, self.end].map(|seconds| format_time(seconds * SECOND_NANOS));
        write!(f, "{start} to {end}, in steps of {}", settings::duration::format(Duration::from_secs(self.step as u64)))
    }
}

impl ComparedSystems {
    pub fn new(args: &CompareArgs) -> anyhow::Result<ComparedSystems> {
        let tenant = args.old_tenant.as_deref().or(args.server.tenant.as_deref());
        let own_address = normalize_address(&args.server.address)?;
        let connect = |url: &String| {
            let is_ouro = url.trim_end_matches('/').trim_end_matches("/prometheus") == own_address
                && tenant == args.server.tenant.as_deref();
            ensure!(!is_ouro, "{url} is also the --address of Ouro, so the answers would prove nothing");
            args.access.connect(url, tenant.unwrap_or_default())
        };
        Ok(ComparedSystems {
            old_metrics: args.old_metrics_url.as_ref().map(connect).transpose()?,
            old_logs: args.old_logs_url.as_ref().map(connect).transpose()?,
            has_closed_windows: OnceCell::new(),
            ouro: ApiClient::new(&args.server)?,
            ignored_labels: args.ignored_labels.clone(),
            range: ComparedRange::new(args)?,
            line_limit: args.limit,
            tolerance: args.tolerance,
        })
    }

    pub fn ignored_labels(&self, query: &str) -> IgnoredLabels {
        IgnoredLabels::new(query, &self.ignored_labels)
    }

    /// Returns the answers of the old system and of Ouro. All points are `shift_nanos` later than those of the range.
    pub async fn ask_both(
        &self,
        query: &str,
        language: RuleLanguage,
        shift_nanos: i64,
    ) -> [anyhow::Result<ComparedAnswer>; 2] {
        let points = self.range.aligned().to_params(shift_nanos);
        self.ask_each([query, query], language, points, &self.ignored_labels(query)).await
    }

    /// Asks the old system the first query, and Ouro the second. A log query returns only one line.
    pub async fn ask_each(
        &self,
        queries: [&str; 2],
        language: RuleLanguage,
        mut params: Vec<(&'static str, String)>,
        ignored: &IgnoredLabels,
    ) -> [anyhow::Result<ComparedAnswer>; 2] {
        params.push(("partial_response", "false".into()));
        let mut own_path = "/prometheus/api/v1/query_range";
        if language == RuleLanguage::LogQl {
            own_path = "/loki/api/v1/query_range";
            params.extend([("limit", "1".into()), ("direction", "forward".into())]);
        }
        let [old_params, own_params] = queries.map(|query| [&params[..], &[("query", query.into())]].concat());

        let old = async {
            let (client, prefix) = self.old_system(language)?;
            let body = fetch(client, &format!("{prefix}/query_range"), &old_params).await?;
            ComparedAnswer::parse(&body, ignored)?.require_whole()
        };
        let own = async { ComparedAnswer::parse(&fetch(&self.ouro, own_path, &own_params).await?, ignored) };
        Box::pin(futures::future::join(old, own)).await.into()
    }

    /// Whether a window of the old system's PromQL includes its start, as in Prometheus 2.
    pub async fn has_closed_windows(&self) -> bool {
        let ask = async || {
            let query = "count_over_time(vector(1)[1s:1s]) == 2";
            let point = ComparedRange { start: self.range.end, end: self.range.end, step: 1 }.to_params(0);
            let [old, _] = self.ask_each([query, query], RuleLanguage::PromQl, point, &self.ignored_labels("")).await;
            old.is_ok_and(|answer| !answer.is_empty())
        };
        *self.has_closed_windows.get_or_init(ask).await
    }

    /// Asks the old system, so that a value which Ouro lacks is not overlooked.
    pub async fn label_values(
        &self,
        label: &str,
        selector: &str,
        language: RuleLanguage,
        range: ComparedRange,
    ) -> anyhow::Result<Vec<String>> {
        let mut params = range.to_params(0);
        if !selector.is_empty() {
            params.push((if language == RuleLanguage::LogQl { "query" } else { "match[]" }, selector.into()));
        }
        let (client, prefix) = self.old_system(language)?;
        fetch_strings(client, &format!("{prefix}/label/{}/values", model::percent::encode(label)), &params).await
    }

    pub fn old_system(&self, language: RuleLanguage) -> anyhow::Result<(&ApiClient, &'static str)> {
        Ok(match language {
            RuleLanguage::PromQl => (self.old_metrics.as_ref().context("PromQL needs --old-metrics-url")?, "/api/v1"),
            RuleLanguage::LogQl => (self.old_logs.as_ref().context("LogQL needs --old-logs-url")?, "/loki/api/v1"),
        })
    }
}

/// Fetches a list of label names or values.
pub async fn fetch_strings(client: &ApiClient, path: &str, params: &[(&str, String)]) -> anyhow::Result<Vec<String>> {
    let json: serde_json::Value = serde_json::from_slice(&fetch(client, path, params).await?)?;
    Ok(json["data"].as_array().into_iter().flatten().filter_map(|value| Some(value.as_str()?.into())).collect())
}

pub async fn fetch(client: &ApiClient, path: &str, params: &[(&str, String)]) -> anyhow::Result<Vec<u8>> {
    let read = async {
        let mut response = client.open_stream(path, params, "application/json").await?;
        let mut body = Vec::new();
        let is_whole = outbound::read_up_to(&mut response, MAX_ANSWER_BYTES, &mut body).await?;
        ensure!(is_whole, "the answer is above {} MiB; raise --step", MAX_ANSWER_BYTES >> 20);
        Ok(body)
    };
    tokio::time::timeout(ANSWER_TIMEOUT, read).await.context("the answer takes too long")?
}
