//! The totals of one operation, and the report that is made of them.

use hashbrown::HashMap;
use serde::Serialize;
use spans::{SpanId, SpanKind, TraceId};
use std::sync::Arc;

/// A statement counts as repeated if one request makes it this often.
const MIN_REPEATS: u64 = 5;
const MAX_KNOWN_STATEMENTS: usize = 50;
const MAX_REPORTED_STATEMENTS: usize = 5;

#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct OperationReport {
    pub service: String,
    pub name: String,
    pub kind: &'static str,
    pub count: u64,
    pub errors: u64,
    pub seconds_p50: f64,
    pub seconds_p95: f64,
    pub seconds_total: f64,
    pub queries_mean: f64,
    pub queries_max: u64,
    /// Queries that run at the same time are added up.
    pub query_seconds_mean: f64,
    pub slowest_trace_id: String,
    /// Those that take the most time.
    pub repeated: Vec<RepeatedStatement>,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct RepeatedStatement {
    pub statement: String,
    /// The most times in one request.
    pub max_count: u64,
    /// How many requests repeat it.
    pub requests: u64,
    /// The time of all its repetitions in such a request.
    pub seconds_mean: f64,
    /// Its first span in the request with the most repetitions.
    pub trace_id: String,
    pub span_id: String,
}

/// The figure by which reports are sorted, the highest first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum OperationOrder {
    #[default]
    TotalTime,
    Count,
    FailedShare,
    Median,
    P95,
    Queries,
    QueryTime,
}

impl OperationOrder {
    /// By their names in the API.
    pub const ALL: [(&str, OperationOrder); 7] = [
        ("time", OperationOrder::TotalTime),
        ("count", OperationOrder::Count),
        ("errors", OperationOrder::FailedShare),
        ("p50", OperationOrder::Median),
        ("p95", OperationOrder::P95),
        ("queries", OperationOrder::Queries),
        ("query_time", OperationOrder::QueryTime),
    ];

    pub(crate) fn figure_of(self, report: &OperationReport) -> f64 {
        match self {
            OperationOrder::TotalTime => report.seconds_total,
            OperationOrder::Count => report.count as f64,
            OperationOrder::FailedShare => report.errors as f64 / report.count as f64,
            OperationOrder::Median => report.seconds_p50,
            OperationOrder::P95 => report.seconds_p95,
            OperationOrder::Queries => report.queries_mean,
            OperationOrder::QueryTime => report.query_seconds_mean,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct OperationKey {
    pub service: String,
    pub name: String,
    pub kind: SpanKind,
}

/// One request or run of an operation.
pub(crate) struct OperationRun {
    pub trace_id: TraceId,
    /// How many runs it stands for.
    pub weight: f64,
    pub seconds: f64,
    pub has_failed: bool,
    pub statements: HashMap<Arc<str>, StatementUse>,
}

/// The queries of one statement in one request.
#[derive(Clone, Copy)]
pub(crate) struct StatementUse {
    pub count: u64,
    pub seconds: f64,
    pub first_span: SpanId,
}

#[derive(Default)]
pub(crate) struct OperationTotals {
    /// The seconds and the weight of each run.
    runs: Vec<[f64; 2]>,
    errors: f64,
    queries: f64,
    queries_max: u64,
    query_seconds: f64,
    slowest: (f64, TraceId),
    repeated: HashMap<Arc<str>, RepetitionTotals>,
}

#[derive(Default)]
struct RepetitionTotals {
    requests: f64,
    seconds: f64,
    /// The count comes first, so that the worst example is the maximum.
    worst: (u64, TraceId, SpanId),
}

impl OperationTotals {
    /// Returns the bytes by which the totals have grown.
    pub fn add_run(&mut self, run: OperationRun) -> usize {
        let queries: u64 = run.statements.values().map(|used| used.count).sum();
        self.runs.push([run.seconds, run.weight]);
        self.errors += f64::from(run.has_failed) * run.weight;
        self.queries += queries as f64 * run.weight;
        self.queries_max = self.queries_max.max(queries);
        if (run.seconds, run.trace_id) > self.slowest {
            self.slowest = (run.seconds, run.trace_id);
        }
        let mut added_bytes = size_of::<[f64; 2]>();
        for (statement, used) in run.statements {
            self.query_seconds += used.seconds * run.weight;
            let is_known = self.repeated.contains_key(&statement);
            if used.count < MIN_REPEATS || (!is_known && self.repeated.len() == MAX_KNOWN_STATEMENTS) {
                continue;
            }
            added_bytes += if is_known { 0 } else { statement.len() + size_of::<RepetitionTotals>() };
            let totals = self.repeated.entry(statement).or_default();
            totals.requests += run.weight;
            totals.seconds += used.seconds * run.weight;
            totals.worst = totals.worst.max((used.count, run.trace_id, used.first_span));
        }
        added_bytes
    }

    /// There must be at least one run.
    pub fn into_report(mut self, key: OperationKey) -> OperationReport {
        self.runs.sort_unstable_by(|a, b| a[0].total_cmp(&b[0]));
        let runs = || self.runs.iter().copied();
        let count: f64 = runs().map(|[_, weight]| weight).sum();
        let percentile = |percent: u8| {
            let mut reached = 0.0;
            let run = runs().find(|[_, weight]| {
                reached += *weight;
                reached * 100.0 >= count * f64::from(percent)
            });
            run.map_or(0.0, |[seconds, _]| seconds)
        };

        let mut repeated: Vec<_> = self.repeated.iter().collect();
        repeated.sort_by(|a, b| b.1.seconds.total_cmp(&a.1.seconds).then(a.0.cmp(b.0)));
        repeated.truncate(MAX_REPORTED_STATEMENTS);
        OperationReport {
            service: key.service,
            name: key.name,
            kind: key.kind.name(),
            count: count.round() as u64,
            errors: self.errors.round() as u64,
            seconds_p50: percentile(50),
            seconds_p95: percentile(95),
            seconds_total: runs().map(|[seconds, weight]| seconds * weight).sum(),
            queries_mean: self.queries / count,
            queries_max: self.queries_max,
            query_seconds_mean: self.query_seconds / count,
            slowest_trace_id: self.slowest.1.to_string(),
            repeated: repeated.into_iter().map(|(statement, totals)| totals.report(statement)).collect(),
        }
    }
}

impl RepetitionTotals {
    fn report(&self, statement: &str) -> RepeatedStatement {
        let (max_count, trace_id, span_id) = self.worst;
        RepeatedStatement {
            statement: statement.into(),
            max_count,
            requests: self.requests.round() as u64,
            seconds_mean: self.seconds / self.requests,
            trace_id: trace_id.to_string(),
            span_id: span_id.to_string(),
        }
    }
}
