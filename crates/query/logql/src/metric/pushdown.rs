//! Pushdown of range aggregations: other members count the rows that they have, and the querier merges their partial
//! results. Rows may be distributed in any way.

use super::MetricEvaluation;
use super::accumulator::SampleAccumulator;
use super::range_aggregation::RangeSampler;
use super::sample_collector::SampleCollector;
use super::series_set::{SeriesLimit, SeriesSet};
use crate::ast::{LogqlExpr, MetricExpr};
use crate::error::LogqlError;
use crate::options::{ALIGNMENT_STEPS, LogqlOptions};
use crate::parse;
use eval::EvalError;
use eval::aggregate::SeriesGrouping;
use eval::column::StepGrid;
use eval::source::{LogSource, PartialResult, SourceError};
use model::{Labels, Reason};
use serde::{Deserialize, Serialize};

/// Approximate size of a message in bytes. A message with a single large series may be larger.
const MESSAGE_BYTES: usize = 1 << 20;

/// A range aggregation for another member.
#[derive(Serialize, Deserialize)]
struct PushdownTask {
    /// The text of the range aggregation.
    query: String,
    /// The grouping of an outer `sum`.
    pushed: Option<SeriesGrouping>,
    grid: StepGrid,
    max_series: usize,
    now: i64,
}

impl MetricEvaluation<'_> {
    /// Encodes the task for other members. `query` is the [`RangeSampler::canonical_text`].
    pub(super) fn encode_task(&self, sampler: &RangeSampler<'_>, query: String, limit: SeriesLimit) -> Option<Vec<u8>> {
        let LogqlOptions { now, caches_partials, .. } = *self.options;
        let max_series = limit.max_series();
        let task = PushdownTask { query, pushed: sampler.outer_grouping.cloned(), grid: self.grid, max_series, now };
        postcard::to_vec(&(task, caches_partials, limit == SeriesLimit::Sketch)).ok()
    }
}

impl RangeSampler<'_> {
    /// Returns the text of the range aggregation, if it parses back to the same aggregation.
    pub(super) fn canonical_text(&self) -> Option<String> {
        let aggregation = MetricExpr::Range(Box::new(self.aggregation.clone()));
        let query = format!("{aggregation:#}");
        matches!(parse(&query), Ok(LogqlExpr::Metric(read)) if read == aggregation).then_some(query)
    }
}

impl SampleCollector<'_> {
    /// Merges partial results of other members.
    pub(super) fn merge_results(&self, results: &[PartialResult], set: &mut SeriesSet) -> Result<(), LogqlError> {
        results.iter().flat_map(|result| &result.messages).try_for_each(|message| self.merge_message(message, set))
    }

    fn merge_message(&self, mut part: &[u8], set: &mut SeriesSet) -> Result<(), LogqlError> {
        while !part.is_empty() {
            let ((labels, other), rest): ((Labels, SampleAccumulator), _) =
                postcard::take_from_bytes(part).map_err(invalid_message)?;
            if !other.is_compatible(self.sampler.aggregation, self.grid.steps) {
                return Err(invalid_message("the partial result is of another aggregation or number of steps"));
            }
            self.merge_series(&labels, other, set)?;
            part = rest;
        }
        Ok(())
    }
}

/// Whether a task is one for [`evaluate_task`], and not a search. Both begin with the text of their query.
pub fn is_metric_task(task: &[u8]) -> bool {
    postcard::take_from_bytes::<&str>(task)
        .is_ok_and(|(query, _)| matches!(crate::parse_stored(query), Ok(LogqlExpr::Metric(_))))
}

/// Evaluates a task over the rows of a source, and passes the partial result to `emit` in messages. `options` has the
/// resource limits; the other values are part of the task.
pub fn evaluate_task(
    source: &dyn LogSource,
    task: &[u8],
    options: &LogqlOptions,
    emit: &mut dyn FnMut(Vec<u8>) -> Result<(), EvalError>,
) -> Result<(), LogqlError> {
    let (task, caches_partials, is_sketch): (PushdownTask, bool, bool) =
        postcard::from_bytes(task).map_err(invalid_message)?;
    let PushdownTask { query, pushed, grid, max_series, now } = task;
    let limit = if is_sketch { SeriesLimit::Sketch } else { SeriesLimit::Count(max_series) };
    let Ok(LogqlExpr::Metric(MetricExpr::Range(aggregation))) = crate::parse_stored(&query) else {
        return Err(invalid_message("the query is not a range aggregation"));
    };
    if grid.step < 1 || grid.steps as u64 > options.max_steps + ALIGNMENT_STEPS + 1 {
        return Err(invalid_message("the steps are out of range"));
    }

    let options = LogqlOptions { now, caches_partials, ..options.clone() };
    let budget = options.new_budget();
    let evaluation = MetricEvaluation { source, grid, options: &options, budget: &budget };
    let mut set = evaluation.collect_series(&RangeSampler::new(&aggregation, pushed.as_ref(), &options)?, limit)?;

    let mut part = Vec::new();
    for series in 0..set.keys.len() {
        budget.check_cancelled()?;
        let labels = set.keys.get(series).to_labels();
        let mut accumulator = set.states.take_accumulator(series);
        for piece in [accumulator.split_off_blocks(), Some(accumulator)].into_iter().flatten() {
            postcard::to_extend(&(&labels, piece), &mut part).map_err(invalid_message)?;
        }
        if part.len() >= MESSAGE_BYTES {
            emit(std::mem::take(&mut part))?;
        }
    }
    if part.is_empty() { Ok(()) } else { Ok(emit(part)?) }
}

/// The error for tasks and messages that cannot be decoded. They come from members of the same cluster, so the client
/// is not at fault.
fn invalid_message(why: impl std::fmt::Display) -> LogqlError {
    let text = format!("cannot decode the pushdown of a range aggregation: {why}");
    EvalError::Source(SourceError::new(Reason::Internal, text)).into()
}
