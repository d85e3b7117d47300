//! The rows that rules read and write. Times are Unix milliseconds.

pub mod line_query;
pub mod memory_rows;

use crate::backend::{PUSH_PATH, RulerBackend};
use crate::error::RulerError;
use crate::group::RuleGroup;
use crate::memory_account::MemoryReservation;
use crate::record::{self, LabeledSample, RecordedValue};
use alerting::notifications::LabelMap;
use axum::body::Bytes;
use eval::source::LogDirection;
use line_query::{FoundLine, LineQuery};
use memory_rows::MemoryRows;
use model::{Labels, RuleLanguage, TenantId, lock};
use promql::rule_batch::{BatchAnswer, RULE_BATCH_PATH, RuleBatch};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tenancy::LimitTable;
use wire::prometheus::RemoteWriteVersion;

/// The memory of a parsed result: for each series, and for each byte of the answer.
const RESULT_SERIES_BYTES: usize = 1000;
const RESULT_BYTES_PER_BYTE: usize = 5;

pub enum RuleStorage {
    Remote(RemoteRows),
    /// For unit tests of rules.
    Memory(Mutex<MemoryRows>),
}

pub struct RemoteRows {
    pub backend: RulerBackend,
    pub limits: Arc<LimitTable>,
    pub timeout: Duration,
}

/// Whose rows a query reads.
#[derive(Clone, Copy)]
pub struct QueryTenants<'a> {
    pub owner: &'a TenantId,
    /// Empty for the owner's.
    pub sources: &'a [TenantId],
}

impl<'a> From<&'a RuleGroup> for QueryTenants<'a> {
    fn from(group: &'a RuleGroup) -> QueryTenants<'a> {
        QueryTenants { owner: &group.tenant, sources: &group.source_tenants }
    }
}

impl QueryTenants<'_> {
    /// Returns the value of `X-Scope-OrgID`, if the owner may read all sources.
    pub fn authorize(self, limits: &LimitTable) -> Result<String, RulerError> {
        let QueryTenants { owner, sources } = self;
        let limits = limits.tenant_limits(self.owner);
        match sources.iter().find(|source| *source != owner && !limits.rules.source_tenants.contains(source)) {
            Some(source) => Err(RulerError::Invalid(format!(
                "source_tenants: rules of {owner} may not read {source} (limits.rules.source_tenants)"
            ))),
            None if sources.is_empty() => Ok(owner.to_string()),
            None => Ok(sources.iter().map(TenantId::as_str).collect::<Vec<_>>().join("|")),
        }
    }
}

/// What a query does if it may lack rows because the catalog has a gap.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum GapPolicy {
    /// For results that are recorded. A sample has no mark for missing rows, and cannot be corrected when they return.
    Fail,
    /// For alerts. A gap lasts until an operator acts, and can concern all tenants.
    Allow,
}

/// Queries charge their results to `memory` before they parse them.
impl RuleStorage {
    pub async fn query_instant(
        &self,
        tenants: QueryTenants<'_>,
        language: RuleLanguage,
        query: &str,
        at: i64,
        gaps: GapPolicy,
        memory: &mut MemoryReservation,
    ) -> Result<Vec<LabeledSample<RecordedValue>>, RulerError> {
        let form = || query_form(query, &[("time", at)], gaps);
        match (self, language) {
            (Self::Memory(rows), _) => lock(rows).query_instant(language, query, at),
            (Self::Remote(rows), RuleLanguage::PromQl) => {
                parse_query_result(&rows.query("/prometheus/api/v1/query", tenants, form()).await?, memory)
            }
            (Self::Remote(rows), RuleLanguage::LogQl) => {
                parse_log_samples(&rows.query_json("/loki/api/v1/query", tenants, form(), memory).await?)
            }
        }
    }

    /// Returns the results of the first rules of a batch, which the caller charges when it parses them. Rows in memory
    /// gain nothing from batches, and return none.
    pub async fn query_batch(&self, tenants: QueryTenants<'_>, batch: &RuleBatch) -> Result<BatchAnswer, RulerError> {
        let Self::Remote(rows) = self else { return Ok(BatchAnswer::default()) };
        let tenants = tenants.authorize(&rows.limits)?;
        let answer = rows
            .backend
            .post(RULE_BATCH_PATH, "application/octet-stream", &tenants, batch.encode(), rows.timeout)
            .await?;
        BatchAnswer::decode(&answer).ok_or_else(|| RulerError::InvalidAnswer("not the results of a batch".into()))
    }

    /// Evaluates PromQL, and leaves out histograms.
    pub async fn query_floats(
        &self,
        tenants: QueryTenants<'_>,
        query: &str,
        at: i64,
        memory: &mut MemoryReservation,
    ) -> Result<Vec<LabeledSample>, RulerError> {
        let samples = self.query_instant(tenants, RuleLanguage::PromQl, query, at, GapPolicy::Allow, memory).await?;
        Ok(samples.into_iter().filter_map(|(labels, value)| Some((labels, value.as_float()?))).collect())
    }

    /// Returns the series that a query had before this ruler's first evaluation. A unit test has no such time.
    pub async fn query_earlier_series(
        &self,
        tenants: QueryTenants<'_>,
        language: RuleLanguage,
        query: &str,
        [start, end, step]: [i64; 3],
        memory: &mut MemoryReservation,
    ) -> Result<Vec<LabelMap>, RulerError> {
        let Self::Remote(rows) = self else { return Ok(Vec::new()) };
        let path =
            if language == RuleLanguage::LogQl { "/loki/api/v1/query_range" } else { "/prometheus/api/v1/query_range" };
        let form = query_form(query, &[("start", start), ("end", end), ("step", step)], GapPolicy::Allow);
        record::parse_label_sets(&rows.query_json(path, tenants, form, memory).await?)
    }

    /// Returns the lines of a log query, oldest first.
    pub async fn query_lines(
        &self,
        tenants: QueryTenants<'_>,
        query: &LineQuery,
    ) -> Result<Vec<FoundLine>, RulerError> {
        let is_backward = query.direction == LogDirection::Backward;
        let mut lines = match self {
            Self::Memory(rows) => lock(rows).query_lines(query)?,
            Self::Remote(rows) => {
                let Range { start, end } = query.range_ns;
                let direction = if is_backward { "backward" } else { "forward" };
                let form = query_form(&query.log.to_string(), &[], GapPolicy::Allow);
                let form = format!("{form}&start={start}&end={end}&limit={}&direction={direction}", query.limit);
                parse_lines(&rows.query("/loki/api/v1/query_range", tenants, form).await?)?
            }
        };

        if is_backward {
            lines.reverse();
        }
        lines.sort_by_key(|line| line.time_ns);
        Ok(lines)
    }

    pub async fn push(&self, tenant: &TenantId, series: &[(Labels, RecordedValue)], at: i64) -> Result<(), RulerError> {
        match self {
            Self::Memory(rows) => {
                series.iter().for_each(|(labels, value)| lock(rows).push_samples(labels, [(at, value.clone())]))
            }
            Self::Remote(rows) => {
                let body = encoding::snappy::compress(&record::encode_push(series, at));
                rows.backend.post(PUSH_PATH, "application/x-protobuf", tenant.as_str(), body, rows.timeout).await?;
            }
        }
        Ok(())
    }
}

impl RemoteRows {
    /// Checks the sources for each query, so that a withdrawn permission takes effect at once.
    async fn query(&self, path: &'static str, tenants: QueryTenants<'_>, form: String) -> Result<Bytes, RulerError> {
        let tenants = tenants.authorize(&self.limits)?;
        self.backend.post(path, "application/x-www-form-urlencoded", &tenants, form.into_bytes(), self.timeout).await
    }

    async fn query_json(
        &self,
        path: &'static str,
        tenants: QueryTenants<'_>,
        form: String,
        memory: &mut MemoryReservation,
    ) -> Result<Bytes, RulerError> {
        let answer = self.query(path, tenants, form).await?;
        // A series is an object with an object of labels.
        memory.grow(result_bytes(&answer, answer.iter().filter(|byte| **byte == b'{').count() / 2))?;
        Ok(answer)
    }
}

/// Charges a `prometheus.QueryResult` to `memory`, and parses it.
pub fn parse_query_result(
    answer: &[u8],
    memory: &mut MemoryReservation,
) -> Result<Vec<LabeledSample<RecordedValue>>, RulerError> {
    let series = wire::prometheus::series(answer, RemoteWriteVersion::V1).take_while(Result::is_ok);
    memory.grow(result_bytes(answer, series.count()))?;
    record::parse_samples(answer)
}

fn result_bytes(answer: &[u8], series: usize) -> usize {
    answer.len() * RESULT_BYTES_PER_BYTE + series * RESULT_SERIES_BYTES
}

fn seconds(millis: i64) -> String {
    format!("{}.{:03}", millis.div_euclid(1000), millis.rem_euclid(1000))
}

fn query_form(query: &str, times: &[(&str, i64)], gaps: GapPolicy) -> String {
    let mut form = url::form_urlencoded::Serializer::new(String::new());
    form.append_pair("query", query);
    for (name, time) in times {
        form.append_pair(name, &seconds(*time));
    }
    let allows_gaps = if gaps == GapPolicy::Allow { "true" } else { "false" };
    form.append_pair("partial_response", "false").append_pair("allow_gaps", allows_gaps).finish()
}

#[derive(Deserialize)]
struct LokiAnswer<T> {
    data: LokiAnswerData<T>,
}

#[derive(Deserialize)]
struct LokiAnswerData<T> {
    result: T,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum LokiInstantResult {
    Vector(Vec<LokiAnswerSample>),
    Scalar((f64, String)),
}

#[derive(Deserialize)]
struct LokiAnswerSample {
    metric: LabelMap,
    value: (f64, String),
}

#[derive(Deserialize)]
struct LokiAnswerStream {
    #[serde(default)]
    stream: LabelMap,
    values: Vec<(String, String)>,
}

fn parse_result<T: DeserializeOwned>(answer: &[u8]) -> Result<T, RulerError> {
    Ok(serde_json::from_slice::<LokiAnswer<T>>(answer)
        .map_err(|e| RulerError::InvalidAnswer(e.to_string()))?
        .data
        .result)
}

fn parse_number<T: std::str::FromStr>(text: &str) -> Result<T, RulerError> {
    text.parse().map_err(|_| RulerError::InvalidAnswer(format!("{text:?} is not a number")))
}

fn parse_log_samples(answer: &[u8]) -> Result<Vec<LabeledSample<RecordedValue>>, RulerError> {
    let samples = match parse_result(answer)? {
        LokiInstantResult::Vector(samples) => samples,
        LokiInstantResult::Scalar(value) => vec![LokiAnswerSample { metric: LabelMap::new(), value }],
    };
    samples
        .into_iter()
        .map(|sample| Ok((sample.metric, RecordedValue::Float(parse_number(&sample.value.1)?))))
        .collect()
}

fn parse_lines(answer: &[u8]) -> Result<Vec<FoundLine>, RulerError> {
    let mut lines = Vec::new();
    for LokiAnswerStream { stream, values } in parse_result::<Vec<LokiAnswerStream>>(answer)? {
        let labels = Labels::from_pairs(stream);
        for (time_ns, text) in values {
            lines.push(FoundLine { time_ns: parse_number(&time_ns)?, text, labels: labels.clone() });
        }
    }
    Ok(lines)
}
