//! Evaluates log queries: the first or last matching lines of a time range, with their labels.

mod line_search;
mod top_lines;

use line_search::find_top_lines;
use top_lines::{LineCandidate, TopLines};

use crate::ast::LogqlExpr;
use crate::error::LogqlError;
use crate::options::LogqlOptions;
use crate::plan::{LogPlan, PlanOutput};
use eval::budget::EvalBudget;
use eval::source::{LogDirection, LogSelection, LogSource};
use model::{Labels, TimeRange};
use std::collections::BTreeMap;

/// Approximate memory of an entry in addition to its strings, in bytes.
const ENTRY_BYTES: usize = 256;
/// The response text needs as much memory as the lines themselves.
const ANSWER_COPIES: usize = 2;

/// Lines with the same labels, in the order of the query.
#[derive(Debug, Clone, PartialEq)]
pub struct StreamEntries {
    /// Stream labels, structured metadata and parsed labels.
    pub labels: Labels,
    pub entries: Vec<LogEntry>,
}

impl StreamEntries {
    /// Returns the stream labels of an entry: all labels except its structured metadata and parsed labels.
    pub fn stream_labels(&self, entry: &LogEntry) -> Labels {
        // All three sets are sorted.
        let mut own = [&entry.structured_metadata, &entry.parsed].map(|labels| labels.iter().peekable());
        self.labels.without(|name| {
            own.iter_mut().any(|labels| {
                while labels.next_if(|(other, _)| *other < name).is_some() {}
                labels.peek().is_some_and(|(other, _)| *other == name)
            })
        })
    }

    /// Returns the bytes of shared memory that [`select_entries`] has left charged for these lines.
    pub fn charged_bytes(&self) -> usize {
        ANSWER_COPIES * self.entries.iter().map(|entry| entry.memory_bytes(&self.labels)).sum::<usize>()
    }
}

/// A log line after the last pipeline stage.
#[derive(Debug, Clone, PartialEq)]
pub struct LogEntry {
    /// Unix nanoseconds.
    pub time_ns: i64,
    /// The place in the whole result, oldest first. It orders lines of one time that have different labels.
    pub position: usize,
    pub line: String,
    pub structured_metadata: Labels,
    /// Labels that stages added, including `__error__` and `__error_details__`.
    pub parsed: Labels,
    /// Names of parsed fields with an empty value, which [`Labels`] cannot represent.
    pub empty_fields: Vec<String>,
}

impl LogEntry {
    fn memory_bytes(&self, all_labels: &Labels) -> usize {
        let labels = [all_labels, &self.structured_metadata, &self.parsed].map(|labels| labels.packed().len());
        let empty_fields = self.empty_fields.iter().map(|name| size_of::<String>() + name.len());
        ENTRY_BYTES + self.line.len() + empty_fields.chain(labels).sum::<usize>()
    }
}

/// Evaluates a log query: returns at most `limit` lines with `start_ns <= time < end_ns`, the earliest (`Forward`) or
/// the latest (`Backward`), grouped by labels.
///
/// Streams are sorted by labels. Lines of one stream with equal times are in the order received, or in exactly the
/// reverse order for `Backward`. Duplicates (same stream, time, text and metadata) are returned once.
///
/// # Errors
/// Fails for a metric query. A line that a stage cannot process is no error: it gets the parsed label `__error__`.
pub fn select_entries(
    source: &dyn LogSource,
    expr: &LogqlExpr,
    start_ns: i64,
    end_ns: i64,
    limit: usize,
    direction: LogDirection,
    options: &LogqlOptions,
) -> Result<Vec<StreamEntries>, LogqlError> {
    let LogqlExpr::Log(log) = expr else {
        return Err(LogqlError::WrongQueryType("expected a log query, got a metric query"));
    };
    if limit == 0 || end_ns <= start_ns {
        return Ok(Vec::new());
    }
    let plan = LogPlan::new(&log.stages, PlanOutput::WHOLE_ROWS, options.now)?;
    let pipeline = plan.pipeline.clone();
    let range = TimeRange::new(start_ns, end_ns - 1);
    let mut selection = LogSelection {
        matchers: log.matchers.clone(),
        range,
        contains: plan.contains(),
        hints: plan.scan_hints(options),
        needs_lines: true,
        direction,
        // Filters may drop lines, so the source must not stop at `limit`.
        limit: pipeline.is_empty().then_some(limit),
        cutoff: None,
        time_grid: model::TimeGrid::ALL,
        partials: None,
    };
    loop {
        let budget = EvalBudget::new(options.max_memory, &*options.is_cancelled)
            .with_shared_memory(options.shared_memory.as_deref());
        let best = find_top_lines(source, &selection, &pipeline, TopLines::new(limit, direction, &budget), options)?;
        // The source may have counted duplicates towards the limit, so lines may be missing. Read again without the
        // limit.
        if !best.has_repeats() || selection.limit.take().is_none() {
            let streams = group_by_labels(best.into_lines(), direction);
            budget.hold_answer(streams.iter().map(StreamEntries::charged_bytes).sum())?;
            return Ok(streams);
        }
    }
}

/// Returns strings that every line in the result of a log query must contain.
///
/// # Errors
/// Fails if a stage cannot be compiled, or for a metric query.
pub fn required_texts(expr: &LogqlExpr) -> Result<Vec<String>, LogqlError> {
    match expr {
        LogqlExpr::Log(log) => Ok(LogPlan::new(&log.stages, PlanOutput::WHOLE_ROWS, 0)?.contains()),
        _ => Err(LogqlError::WrongQueryType("expected a log query, got a metric query")),
    }
}

/// Groups lines by labels and keeps the query order within each group.
fn group_by_labels(candidates: Vec<LineCandidate>, direction: LogDirection) -> Vec<StreamEntries> {
    let mut streams: BTreeMap<Labels, Vec<LogEntry>> = BTreeMap::new();
    let count = candidates.len();
    for (at, mut candidate) in candidates.into_iter().enumerate() {
        candidate.entry.position = if direction == LogDirection::Forward { at } else { count - 1 - at };
        streams.entry(candidate.labels).or_default().push(candidate.entry);
    }
    streams.into_iter().map(|(labels, entries)| StreamEntries { labels, entries }).collect()
}
