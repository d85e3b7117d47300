//! The interface from which traces are read. The querier implements it over heads and objects.

use crate::budget::TraceBudget;
use crate::part::TracePart;
use eval::budget::EvalBudget;
use eval::source::SourceError;
use eval::threads::SpareThreads;
use model::TimeRange;
use spans::TraceId;
use std::sync::Arc;
use std::time::Duration;

/// A thread may keep one span open for this many bytes of the query's memory limit. Several threads share the limit.
const LIMIT_BYTES_PER_OPEN_SPAN: u64 = 1 << 10;
const MIN_OPEN_SPANS: u64 = 1 << 12;
const MAX_OPEN_SPANS: u64 = 1 << 18;

/// The spans that one query can read.
pub trait TraceSource: Sync {
    /// Opens the parts that have the spans which overlap a range, and maybe others. No part repeats the rows of another.
    fn parts(&self, range: TimeRange) -> Result<Vec<Arc<TracePart>>, SourceError>;

    /// Like [`Self::parts`], but may leave out those without spans of a trace.
    fn parts_of_trace(&self, _id: TraceId, range: TimeRange) -> Result<Vec<Arc<TracePart>>, SourceError> {
        self.parts(range)
    }

    /// How far apart the spans of a trace can be, and still be evaluated together.
    fn max_trace_duration(&self) -> Duration;

    fn budget(&self) -> Arc<dyn TraceBudget>;

    /// Returns a budget for the working memory of TraceQL.
    fn eval_budget(&self) -> EvalBudget<'_>;

    fn spare_threads(&self) -> &SpareThreads;

    fn join_limits(&self) -> TraceJoinLimits {
        let affordable = self.budget().account().limit() / LIMIT_BYTES_PER_OPEN_SPAN;
        let open_spans = affordable.clamp(MIN_OPEN_SPANS, MAX_OPEN_SPANS) as usize;
        TraceJoinLimits { open_spans, copied_spans: open_spans / 4 }
    }
}

/// Takes parts, and at most one task for each querier. Each gets a source of the same parts in the same order. Returns
/// the result of each task, or `None` if one has failed.
type TaskRunner<'p> = dyn Fn(&[Arc<TracePart>], Vec<Vec<u8>>) -> Result<Option<Vec<Vec<u8>>>, SourceError> + Sync + 'p;

/// The queriers that can take part in a scan.
pub struct TracePeers<'p> {
    /// Includes this one.
    pub querier_count: usize,
    /// The fewest spans for which another querier pays.
    pub spans_per_querier: usize,
    pub run_tasks: &'p TaskRunner<'p>,
}

/// Bounds the memory in which one thread joins fragments. No answer depends on it.
#[derive(Debug, Clone, Copy)]
pub struct TraceJoinLimits {
    /// How many spans the row groups that are open together may have, unless one large trace needs more.
    pub open_spans: usize,
    /// How many spans are copied out of their row groups at a time. A larger trace stays in its row groups.
    pub copied_spans: usize,
}
