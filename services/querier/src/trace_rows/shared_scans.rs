//! Lets other queriers take part in a search for traces, or in a TraceQL metrics query.
//!
//! A peer gets the names of the parts that the first querier has opened, and what hides their spans. It reads the parts
//! of heads from their leaders, which keep them for as long as the first querier renews their leases.

use super::TraceRows;
use crate::backends::split_thresholds::SplitThresholds;
use crate::error::QueryError;
use crate::object_cache::object_alias::is_alias;
use crate::pushdown::peer_tasks::task_client;
use crate::pushdown::served_task::ServedTask;
use crate::pushdown::sharing_attempt::{SharingAttempt, TaskKind};
use crate::read_control::parallel_reads::map_in_parallel;
use crate::read_control::read_budget::ReadBudget;
use crate::read_control::read_counters::ReadCounters;
use crate::rows::tenant_rows::TenantRows;
use control::deletes::DeleteRequest;
use delete_filter::HiddenSpans;
use eval::EvalError;
use eval::budget::EvalBudget;
use eval::source::SourceError;
use eval::threads::SpareThreads;
use model::{Reason, TimeRange};
use spans::{SpanTable, SpanWeights};
use std::sync::Arc;
use std::time::Duration;
use stored_traces::{
    TraceBudget, TracePart, TracePartScope, TracePeers, TraceSearchOptions, TraceSearchResult, TraceSource, VisitShare,
    column_error, traceql_error,
};
use traceql::metrics::{AggregationEvaluator, PartialAggregate, evaluate_aggregation_task};
use traceql::{MetricsExpr, SpansetPipeline, TraceqlBody};
use transport::v1::TraceTaskRequest;

const TRACE_TASK: TaskKind<TraceTaskRequest> = TaskKind {
    send: |link, request| Box::pin(async move { task_client(link).search_traces(request).await }),
    evaluate: evaluate_trace_task,
};

impl TraceRows {
    /// Like [`stored_traces::search`], with other queriers if it takes long. `query` is the text of `pipeline`. Blocks.
    pub fn search(
        &self,
        query: &str,
        pipeline: &SpansetPipeline,
        options: &TraceSearchOptions,
    ) -> Result<TraceSearchResult, SourceError> {
        let shared = self.with_peers(
            query,
            |splits| splits.searched_spans_per_peer,
            |peers, splits| {
                stored_traces::search_with_peers(self, pipeline, options, peers, splits.share_traces_after).map(Some)
            },
        )?;
        shared.map_or_else(|| stored_traces::search(self, pipeline, options), Ok)
    }

    /// Lets several queriers add spans to a function of the metrics query `query`. `share` divides the spans, and passes
    /// the given task on. Returns `None` if the caller must add them itself. Blocks.
    pub fn aggregate_with_peers(
        &self,
        query: &str,
        evaluator: &AggregationEvaluator<'_>,
        is_sampled: bool,
        share: impl FnOnce(&TracePeers<'_>, &[u8]) -> Result<Option<Vec<Vec<u8>>>, SourceError>,
    ) -> Result<Option<PartialAggregate>, SourceError> {
        self.with_peers(
            query,
            |splits| splits.aggregated_spans_per_peer,
            |peers, _| {
                let Some(task) = evaluator.encode_task(is_sampled) else { return Ok(None) };
                let Some(results) = share(peers, &task)? else { return Ok(None) };
                evaluator.merge_shares(&results).map_err(traceql_error)
            },
        )
    }

    /// Returns `None` if there is no peer, or if `work` does not use their results.
    fn with_peers<T>(
        &self,
        query: &str,
        spans_per_peer: fn(&SplitThresholds) -> usize,
        work: impl FnOnce(&TracePeers<'_>, &SplitThresholds) -> Result<Option<T>, SourceError>,
    ) -> Result<Option<T>, SourceError> {
        // A trace can have spans of several tenants, but a peer's task has one tenant.
        let [tenant] = &self.tenants[..] else { return Ok(None) };
        let rows = tenant.rows();
        let Some(attempt) = SharingAttempt::new(rows, &self.spare_threads) else { return Ok(None) };

        let run_tasks = |parts: &[Arc<TracePart>], tasks: Vec<Vec<u8>>| -> Result<_, SourceError> {
            let Some(common) = describe_scan(rows, query, parts) else { return Ok(None) };
            let requests = tasks.into_iter().map(|task| TraceTaskRequest { task: task.into(), ..common.clone() });
            Ok(attempt.evaluate(&TRACE_TASK, requests.collect())?)
        };
        let splits = &rows.backends.splits;
        let peers = TracePeers {
            querier_count: attempt.querier_count(),
            spans_per_querier: spans_per_peer(splits),
            run_tasks: &run_tasks,
        };
        let outcome = work(&peers, splits)?;
        if outcome.is_some() {
            attempt.finish();
        }
        Ok(outcome)
    }
}

/// Returns a request without a task, or `None` if only this querier has a part: one that a leader has sent in its
/// reply, or what is left of a damaged object.
fn describe_scan(rows: &TenantRows, query: &str, parts: &[Arc<TracePart>]) -> Option<TraceTaskRequest> {
    let names = parts.iter().map(|part| part.name().filter(|name| !is_alias(name)).map(str::to_owned));
    Some(TraceTaskRequest {
        tenant: rows.tenant.to_string(),
        parts: names.collect::<Option<_>>()?,
        // The parts of a tenant all hide the same spans.
        hiding_requests: serde_json::to_vec(parts.first()?.hidden().requests()).ok()?.into(),
        oldest_time: rows.retention.clip(TimeRange::ALL).min,
        max_duration_nanos: u64::try_from(rows.limits.traces.max_duration.as_nanos()).unwrap_or(u64::MAX),
        query: query.to_owned(),
        task: Default::default(),
        max_bytes: rows.budget.tenant_limit(),
        max_read: rows.budget.remaining_read(),
    })
}

/// Sends the result of a share and the costs to the caller. Blocks.
pub fn evaluate_trace_task(task: &ServedTask<'_>, request: &TraceTaskRequest) -> Result<(), QueryError> {
    let body = traceql::parse(&request.query).map_err(invalid_request)?.body;
    let source = RequestedParts {
        parts: open_parts(task, request)?,
        max_trace_duration: Duration::from_nanos(request.max_duration_nanos),
        budget: task.budget.clone(),
        spare_threads: task.spare_threads.clone(),
    };
    let result = match &body {
        TraceqlBody::Search(pipeline) => stored_traces::evaluate_search_task(&source, pipeline, &request.task)?,
        TraceqlBody::Metrics(expr) => aggregate_share(&source, expr, &VisitShare::decode(&request.task)?)?,
    };
    task.send_partial(result)?;
    Ok(task.send_costs(&ReadCounters::default())?)
}

fn aggregate_share(source: &dyn TraceSource, expr: &MetricsExpr, share: &VisitShare) -> Result<Vec<u8>, SourceError> {
    let mut has_candidates = false;
    let result =
        evaluate_aggregation_task(expr, &share.visitor_task, &source.eval_budget(), &mut |evaluator, is_sampled| {
            let pipeline = &evaluator.aggregation().pipeline;
            let visited = share.visit(source, pipeline, || evaluator.new_partial(), row_visitor(evaluator, is_sampled));
            let (partials, found_any) = visited.map_err(EvalError::Source)?;
            has_candidates = found_any;
            Ok(partials)
        });
    VisitShare::encode_result(has_candidates, result.map_err(traceql_error)?)
}

/// Returns a visitor that adds rows to a function of a metrics query.
pub fn row_visitor(
    evaluator: &AggregationEvaluator<'_>,
    is_sampled: bool,
) -> impl Fn(&mut PartialAggregate, &dyn SpanTable, &[u32]) -> Result<(), SourceError> + Sync {
    move |partial, table, rows| {
        let weights = SpanWeights::read(table, is_sampled).map_err(column_error)?;
        evaluator.add_rows(partial, table, rows, &weights).map_err(traceql_error)
    }
}

fn open_parts(task: &ServedTask<'_>, request: &TraceTaskRequest) -> Result<Vec<Arc<TracePart>>, QueryError> {
    let ServedTask { backends, tenant, budget, .. } = task;
    let readers = &backends.object_readers;
    let hiding: Vec<DeleteRequest> = serde_json::from_slice(&request.hiding_requests).map_err(invalid_request)?;
    let scope = Arc::new(TracePartScope {
        tenant: tenant.clone(),
        cache: readers.decoded_spans.clone(),
        budget: budget.clone(),
        hidden: HiddenSpans::from_requests(&hiding)?,
        retained: TimeRange::new(request.oldest_time, i64::MAX),
    });

    let open = |name: &String| {
        budget.check()?;
        let reader = readers.traces(name, tenant, budget)?;
        let reader = reader.ok_or_else(|| invalid_request(format!("{name} has no spans of the tenant")))?;
        Ok(Arc::new(TracePart::new(Some(name), reader, scope.clone())))
    };
    map_in_parallel(&request.parts, |name| !readers.has_traces(name, tenant), open)
}

fn invalid_request(why: impl std::fmt::Display) -> QueryError {
    QueryError::new(Reason::Internal, format!("invalid request for a trace query: {why}"))
}

struct RequestedParts {
    parts: Vec<Arc<TracePart>>,
    max_trace_duration: Duration,
    budget: Arc<ReadBudget>,
    spare_threads: Arc<SpareThreads>,
}

impl TraceSource for RequestedParts {
    fn parts(&self, _: TimeRange) -> Result<Vec<Arc<TracePart>>, SourceError> {
        Ok(self.parts.clone())
    }

    fn max_trace_duration(&self) -> Duration {
        self.max_trace_duration
    }

    fn budget(&self) -> Arc<dyn TraceBudget> {
        self.budget.clone()
    }

    fn eval_budget(&self) -> EvalBudget<'_> {
        self.budget.eval_budget()
    }

    fn spare_threads(&self) -> &SpareThreads {
        &*self.spare_threads
    }
}
