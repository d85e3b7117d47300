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
        TraceJoinLimits { open_spans: 1 << 18, copied_spans: 1 << 16 }
    }
}

/// Bounds the memory in which one thread joins fragments. No answer depends on it.
#[derive(Debug, Clone, Copy)]
pub struct TraceJoinLimits {
    /// How many spans the row groups that are open together may have, unless one large trace needs more.
    pub open_spans: usize,
    /// How many spans are copied out of their row groups at a time. A larger trace stays in its row groups.
    pub copied_spans: usize,
}
