//! Limits and cancellation of a query.

use crate::ast::LogqlExpr;
use crate::log_entry::StreamEntries;
use eval::budget::EvalBudget;
use eval::threads::SpareThreads;
use log_columns::ScanStats;
use model::{ByteSize, QueryMemory, SearchCancellation};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The default of [`LogqlOptions::parallel_after`].
pub const PARALLEL_SEARCH_AFTER: Duration = Duration::from_millis(20);

/// Additional steps of a range whose ends are aligned to multiples of its step.
pub(crate) const ALIGNMENT_STEPS: u64 = 2;

/// Receives the best lines that a running log query has found so far. Lines that it finds later may displace them.
#[derive(Clone)]
pub struct LinePreview {
    /// The least time before the first call, and between two calls.
    pub interval: Duration,
    /// Lines beyond about this size are left out.
    pub max_bytes: usize,
    pub show: Arc<dyn Fn(Vec<StreamEntries>) + Send + Sync>,
}

/// Limits of one query, and how to cancel it.
#[derive(Clone)]
pub struct LogqlOptions {
    /// The account of the request. Each answer stays charged to it.
    pub memory: Arc<QueryMemory>,
    /// Maximum number of series in the result of an aggregation. Series that an outer aggregation consumes one by one
    /// are limited only by memory.
    pub max_series: usize,
    /// Maximum number of steps in a range query. A range that is aligned to multiples of its step may have two more.
    pub max_steps: u64,
    /// Polled during the evaluation. Returning true ends the query with `Cancelled`.
    pub is_cancelled: Arc<dyn Fn() -> bool + Send + Sync>,
    /// Returns a permit to use one more thread, if one is idle. The permit ends when it is dropped.
    pub spare_threads: Arc<SpareThreads>,
    /// A log query uses more threads once it has run this long. Most have their lines before, and further threads would
    /// only read lines that are not needed.
    pub parallel_after: Duration,
    pub preview: Option<LinePreview>,
    /// Whether the source may cache and reuse partial results of metric queries.
    pub caches_partials: bool,
    /// Gives rows a `detected_level` even if the query does not name that label.
    pub needs_levels: bool,
    /// Without it, a metric query may return its series in any order.
    pub needs_order: bool,
    /// The value of `now` in templates, in Unix nanoseconds.
    pub now: i64,
    /// Counts what the scans of this process read and skip.
    pub scan_stats: Arc<ScanStats>,
}

impl LogqlOptions {
    /// Returns the options with which a query runs.
    pub(crate) fn for_query(&self, expr: &LogqlExpr) -> LogqlOptions {
        LogqlOptions { needs_levels: self.needs_levels || expr.names_level(), ..self.clone() }
    }

    pub(crate) fn search_cancellation(&self) -> SearchCancellation {
        SearchCancellation(self.is_cancelled.clone())
    }

    pub(crate) fn new_budget(&self) -> EvalBudget<'_> {
        EvalBudget::with_account(&self.memory, &*self.is_cancelled)
    }
}

impl Default for LogqlOptions {
    fn default() -> LogqlOptions {
        LogqlOptions {
            memory: QueryMemory::with_limit(ByteSize::mib(256)),
            max_series: 100_000,
            max_steps: 11_000,
            is_cancelled: Arc::new(|| false),
            spare_threads: Arc::new(|| None),
            parallel_after: PARALLEL_SEARCH_AFTER,
            preview: None,
            caches_partials: false,
            needs_levels: false,
            needs_order: true,
            now: 0,
            scan_stats: Arc::default(),
        }
    }
}

impl fmt::Debug for LogqlOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogqlOptions")
            .field("memory", &self.memory)
            .field("max_series", &self.max_series)
            .field("max_steps", &self.max_steps)
            .field("now", &self.now)
            .finish_non_exhaustive()
    }
}
