//! Options and limits of evaluations.

use crate::sample_stats::SampleStats;
use eval::budget::EvalBudget;
use eval::threads::SpareThreads;
use model::{ByteSize, QueryMemory};
use std::{fmt, sync::Arc, time::Duration};

/// Options and limits of an evaluation. The defaults are those of Prometheus.
#[derive(Clone)]
pub struct PromqlOptions {
    /// The lookback: how long the last sample of a series is used.
    pub lookback: Duration,
    /// The step of subqueries without a step.
    pub default_step: Duration,
    /// Allow experimental functions, aggregations and modifiers.
    pub experimental: bool,
    /// Remove metric names at the end of the query and not at each operator, so that `label_replace` and `by` still see
    /// them.
    pub delayed_name_removal: bool,
    /// Use the start times of samples to detect counter resets.
    pub start_timestamps: bool,
    /// The account of the request. Each answer stays charged to it.
    pub memory: Arc<QueryMemory>,
    /// The maximum number of steps of a range query.
    pub max_steps: u64,
    /// The text of the query. Aggregations can be pushed down only if it is set.
    pub query_text: Option<Arc<str>>,
    /// Reserves one more thread if one is idle, until the returned value is dropped.
    pub spare_threads: Arc<SpareThreads>,
    /// Where to count the samples that are read, if statistics are wanted.
    pub sample_stats: Option<Arc<SampleStats>>,
    /// Called often. The query ends once it returns true.
    pub is_cancelled: Arc<dyn Fn() -> bool + Send + Sync>,
}

impl PromqlOptions {
    pub(crate) fn new_budget(&self) -> EvalBudget<'_> {
        EvalBudget::with_account(&self.memory, &*self.is_cancelled)
    }
}

impl Default for PromqlOptions {
    fn default() -> PromqlOptions {
        PromqlOptions {
            lookback: Duration::from_secs(300),
            default_step: Duration::from_secs(60),
            experimental: false,
            delayed_name_removal: false,
            start_timestamps: true,
            memory: QueryMemory::with_limit(ByteSize::mib(1024)),
            max_steps: 11_000,
            query_text: None,
            spare_threads: Arc::new(|| None),
            sample_stats: None,
            is_cancelled: Arc::new(|| false),
        }
    }
}

impl fmt::Debug for PromqlOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options")
            .field("lookback", &self.lookback)
            .field("default_step", &self.default_step)
            .field("experimental", &self.experimental)
            .field("delayed_name_removal", &self.delayed_name_removal)
            .field("start_timestamps", &self.start_timestamps)
            .field("memory", &self.memory)
            .field("max_steps", &self.max_steps)
            .finish_non_exhaustive()
    }
}
