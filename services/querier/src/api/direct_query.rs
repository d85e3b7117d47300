//! Queries by other code of this process. They have the limits and the caches of a client's queries.

use crate::api::api_request::ApiRequest;
use crate::api::loki;
use crate::api::prometheus::{self, InstantQuery, SteppedQuery};
use crate::api::request_params::RequestParams;
use crate::error::QueryError;
use crate::execution::QueryOptions;
use crate::execution::query_context::{QueryContext, QueryWork};
use crate::execution::request_scope::{RequestKind, RequestOrigin, run_as_request, set_request_origin};
use crate::metric_rows::count_history::RuleSamples;
use crate::querier::Querier;
use bytes::Bytes;
use eval::value::{QueryAnswer, QueryValue, SampleValue};
use model::{Labels, Matcher, Reason, TimeRange};
use std::sync::Arc;
use tenancy::{ReadAccess, TenantAccess};

/// Callers keep answers outside of the memory of queries, and a tenant can write any labels.
const MAX_TYPED_ANSWER_BYTES: usize = 1 << 20;
const MAX_JSON_ANSWER_BYTES: usize = 8 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QueryDialect {
    Promql,
    Logql,
}

/// When a query is evaluated, in Unix milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EvaluationTimes {
    Instant { time_ms: i64 },
    Range { start_ms: i64, end_ms: i64, step_ms: i64 },
}

#[derive(Debug, Clone)]
pub struct DirectQuery {
    pub text: String,
    pub times: EvaluationTimes,
    /// Fail, and do not warn, if rows cannot be read.
    pub require_complete: bool,
    /// Only [`Querier::query_metrics`] has this option.
    pub rule_samples: RuleSamples,
    /// Leave out the lines that the count of an exact rule lacks. Only [`Querier::query_metrics`] has this option.
    pub is_stored_only: bool,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct FloatAnswer {
    pub series: Vec<FloatSeries>,
    pub warnings: Vec<String>,
    /// Whether an exact rule has only its stored samples, although the query wanted its other lines too.
    pub lacks_lines: bool,
}

/// A series without its native histograms. That of a scalar has no labels.
#[derive(Debug, Clone, PartialEq)]
pub struct FloatSeries {
    pub labels: Labels,
    /// Unix milliseconds and values, which may be NaN or infinite. An instant query has exactly one.
    pub points: Vec<(i64, f64)>,
}

impl DirectQuery {
    pub fn instant(text: impl Into<String>, time_ms: i64) -> DirectQuery {
        DirectQuery::new(text.into(), EvaluationTimes::Instant { time_ms })
    }

    pub fn range(text: impl Into<String>, start_ms: i64, end_ms: i64, step_ms: i64) -> DirectQuery {
        DirectQuery::new(text.into(), EvaluationTimes::Range { start_ms, end_ms, step_ms })
    }

    fn new(text: String, times: EvaluationTimes) -> DirectQuery {
        DirectQuery { text, times, require_complete: false, rule_samples: RuleSamples::All, is_stored_only: false }
    }

    /// Both dialects read these parameters in the same way.
    fn to_params(&self) -> RequestParams {
        let seconds = |millis: i64| format!("{:.3}", millis as f64 / 1000.0);
        let mut pairs = vec![("query", self.text.clone()), ("partial_response", (!self.require_complete).to_string())];
        match self.times {
            EvaluationTimes::Instant { time_ms } => pairs.push(("time", seconds(time_ms))),
            EvaluationTimes::Range { start_ms, end_ms, step_ms } => {
                pairs.extend([
                    ("start", seconds(start_ms)),
                    ("end", seconds(end_ms)),
                    ("step", format!("{step_ms}ms")),
                ]);
            }
        }
        RequestParams::from_pairs(pairs.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
    }
}

impl Querier {
    /// Evaluates PromQL that Ouro has written. It is parsed on the caller's thread.
    ///
    /// # Errors
    /// Those of a client's query, or the answer is larger than 1 MiB.
    pub async fn query_metrics(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        query: &DirectQuery,
    ) -> Result<FloatAnswer, QueryError> {
        let evaluate = async {
            set_request_origin(RequestOrigin { query: Some(query.text.clone()), ..RequestOrigin::default() });
            let work = self.prepare_promql(query)?;
            let DirectQuery { require_complete, rule_samples, is_stored_only, .. } = *query;
            let adds_uncounted_lines = !is_stored_only;
            let options =
                QueryOptions { require_complete, rule_samples, adds_uncounted_lines, ..QueryOptions::default() };
            let (mut answer, missing) = self.executor().run_query(vec![admitted.clone()], options, work).await?;
            answer.warnings.extend(missing);
            Ok(answer)
        };
        run_as_request(RequestKind::Query, self.executor().compute.memory().new_query(), evaluate).await
    }

    /// Returns the names of the labels that a metric has had since a Unix millisecond, including `__name__`.
    pub async fn list_metric_labels(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        metric: &str,
        start_ms: i64,
    ) -> Result<Vec<String>, QueryError> {
        let selectors = [vec![Matcher::equal("__name__", metric)]];
        let work: QueryWork<Vec<String>> = Arc::new(move |context: &QueryContext| {
            let names = context.metrics.label_values("", &selectors, TimeRange::new(start_ms, i64::MAX))?;
            check_answer_size(names.iter().map(|name| name.len()).sum())?;
            Ok(names.into_iter().map(String::from).collect())
        });
        let list = self.executor().run_query(vec![admitted.clone()], QueryOptions::default(), work);
        let (names, _) = run_as_request(RequestKind::Names, self.executor().compute.memory().new_query(), list).await?;
        Ok(names)
    }

    /// Evaluates a query that a tenant has written, and returns the JSON that a client of the dialect would get. The
    /// query goes on if the future is dropped.
    ///
    /// # Errors
    /// Those of a client's query, or the answer is larger than 8 MiB. Their texts can quote rows.
    pub async fn query_json(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        dialect: QueryDialect,
        query: &DirectQuery,
    ) -> Result<Bytes, QueryError> {
        let compute = self.executor().compute.clone();
        let request = ApiRequest::for_tenant(self.clone(), admitted.tenant());
        let answer = answer_json(request, dialect, query.clone());
        let answer = run_as_request(RequestKind::Query, compute.memory().new_query(), answer);

        // Parsing and writing can take long, so they share the pool with handlers. That needs a task of its own: within
        // a handler, the query could be given the thread that this handler needs to poll it.
        let holder = format!("{}: direct", admitted.tenant());
        let task = tokio::spawn(async move { compute.poll_fairly(&holder, answer).await });
        task.await.map_err(|_| QueryError::new(Reason::Unavailable, "the querier is stopping"))?
    }

    fn prepare_promql(&self, query: &DirectQuery) -> Result<QueryWork<FloatAnswer>, QueryError> {
        let params = query.to_params();
        if matches!(query.times, EvaluationTimes::Instant { .. }) {
            let instant = InstantQuery::from_params(&params)?;
            return Ok(Arc::new(move |context| FloatAnswer::from_answer(instant.evaluate(context, None)?, context)));
        }
        let stepped = SteppedQuery::from_params(&params, self.backends().results.clone())?;
        Ok(Arc::new(move |context| FloatAnswer::from_answer(stepped.evaluate(context, None)?.answer, context)))
    }
}

async fn answer_json(mut request: ApiRequest, dialect: QueryDialect, query: DirectQuery) -> Result<Bytes, QueryError> {
    request.set_params(query.to_params());
    let is_range = matches!(query.times, EvaluationTimes::Range { .. });
    let response = match dialect {
        QueryDialect::Promql => prometheus::answer_query(request, is_range).await?,
        QueryDialect::Logql => loki::answer_query(request, is_range).await?,
    };
    let json = axum::body::to_bytes(response.into_body(), MAX_JSON_ANSWER_BYTES).await;
    // The copy has no spare capacity, which a cache would not count.
    Ok(Bytes::copy_from_slice(&json.map_err(|_| answer_too_large(MAX_JSON_ANSWER_BYTES))?))
}

impl FloatAnswer {
    fn from_answer(answer: QueryAnswer, context: &QueryContext) -> Result<FloatAnswer, QueryError> {
        let mut series = Vec::new();
        match answer.value {
            QueryValue::Scalar(points) => series.push(FloatSeries { labels: Labels::empty(), points }),
            QueryValue::String { .. } => {}
            QueryValue::Vector(samples) => {
                for sample in samples {
                    if let SampleValue::Float(value) = sample.value {
                        series.push(FloatSeries { labels: sample.labels, points: vec![(sample.time_ms, value)] });
                    }
                }
            }
            QueryValue::Matrix(all) => {
                series.extend(all.into_iter().map(|one| FloatSeries { labels: one.labels(), points: one.points }));
            }
        }
        check_answer_size(series.iter().map(|one| one.labels.packed().len() + size_of_val(&one.points[..])).sum())?;
        let lacks_lines = context.metrics.lacks_uncounted_lines();
        Ok(FloatAnswer { series, warnings: answer.annotations.warnings, lacks_lines })
    }
}

fn check_answer_size(bytes: usize) -> Result<(), QueryError> {
    if bytes > MAX_TYPED_ANSWER_BYTES { Err(answer_too_large(MAX_TYPED_ANSWER_BYTES)) } else { Ok(()) }
}

fn answer_too_large(limit_bytes: usize) -> QueryError {
    QueryError::new(Reason::Unprocessable, format!("the answer is larger than {limit_bytes} bytes, which is the limit"))
}
