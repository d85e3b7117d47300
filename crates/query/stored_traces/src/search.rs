//! Finds the newest or the slowest traces that match a query.

pub(crate) mod shared;
pub(crate) mod trace_match;

use crate::error::{ReadResult, column_error, traceql_error};
use crate::scan::part_set::{PartSet, TraceScanStats};
use crate::scan::whole_traces::WholeTraceScan;
use crate::source::TraceSource;
use eval::source::SourceError;
use model::{MemoryReservation, TimeRange, lock};
use serde::{Deserialize, Serialize};
use spans::{SpanTable, TraceId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};
use std::sync::{Mutex, PoisonError};
use trace_match::{TraceDescriber, TraceMatch};
use traceql::{Spanset, SpansetPipeline};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceSearchOptions {
    /// A trace is searched if one of its spans overlaps this.
    pub range: TimeRange,
    /// The maximum number of traces.
    pub limit: usize,
    pub spans_per_spanset: usize,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct TraceSearchResult {
    /// In the order of the search. They stay charged to the query.
    pub traces: Vec<TraceMatch>,
    pub stats: TraceScanStats,
}

/// Evaluates the pipeline on whole traces, and returns the matching ones that start last.
pub fn search(
    source: &dyn TraceSource,
    pipeline: &SpansetPipeline,
    options: &TraceSearchOptions,
) -> Result<TraceSearchResult, SourceError> {
    search_in_order(source, pipeline, options, TraceOrder::Newest)
}

/// Like [`search`], for the traces that take longest. It cannot end early, so it reads the whole range.
pub fn search_slowest(
    source: &dyn TraceSource,
    pipeline: &SpansetPipeline,
    options: &TraceSearchOptions,
) -> Result<TraceSearchResult, SourceError> {
    search_in_order(source, pipeline, options, TraceOrder::Slowest)
}

fn search_in_order(
    source: &dyn TraceSource,
    pipeline: &SpansetPipeline,
    options: &TraceSearchOptions,
    order: TraceOrder,
) -> Result<TraceSearchResult, SourceError> {
    if options.limit == 0 {
        return Ok(TraceSearchResult::default());
    }
    let parts = PartSet::for_traces(source, options.range)?;
    let first = FirstTraces { order, ..FirstTraces::new(&parts, pipeline, options) };
    let visit = |table: &dyn SpanTable, positions: &[u32]| first.evaluate(table, positions);
    WholeTraceScan::new(&parts, Some(pipeline), options.range, &visit).expecting(options.limit).run()?;
    Ok(TraceSearchResult { traces: first.finish(), stats: parts.stats() })
}

#[derive(Clone, Copy, PartialEq)]
enum TraceOrder {
    Newest,
    Slowest,
}

impl TraceOrder {
    /// The highest comes first.
    fn rank_of(self, times: TimeRange) -> i64 {
        match self {
            TraceOrder::Newest => times.min,
            TraceOrder::Slowest => times.max.saturating_sub(times.min),
        }
    }
}

/// The matches that come first so far, by their ranks.
struct FirstTraces<'s> {
    parts: &'s PartSet<'s>,
    pipeline: &'s SpansetPipeline,
    options: &'s TraceSearchOptions,
    order: TraceOrder,
    found: Mutex<BTreeMap<(i64, TraceId), (TraceMatch, MemoryReservation)>>,
}

impl<'s> FirstTraces<'s> {
    fn new(parts: &'s PartSet<'s>, pipeline: &'s SpansetPipeline, options: &'s TraceSearchOptions) -> FirstTraces<'s> {
        FirstTraces { parts, pipeline, options, order: TraceOrder::Newest, found: Mutex::default() }
    }

    fn evaluate(&self, table: &dyn SpanTable, positions: &[u32]) -> ReadResult<()> {
        let fragments = table.fragments().map_err(column_error)?;
        let rank_of = |position: u32| self.order.rank_of(fragments[position as usize].times);
        let least_rank = self.least_rank();
        let is_admitted = |position: &u32| {
            self.parts.cutoff.admits(fragments[*position as usize].times.min) && rank_of(*position) >= least_rank
        };
        let positions: Vec<u32> = positions.iter().copied().filter(is_admitted).collect();
        let spansets = self.pipeline.evaluate(table, &positions, &self.parts.eval_budget).map_err(traceql_error)?;
        let mut traces: Vec<&[Spanset]> = spansets.chunk_by(|a, b| a.fragment == b.fragment).collect();
        traces.sort_by_key(|sets| Reverse((rank_of(sets[0].fragment), fragments[sets[0].fragment as usize].id)));
        traces.truncate(self.options.limit);
        if traces.is_empty() {
            return Ok(());
        }
        let shown = self.options.spans_per_spanset;
        let memory = self.parts.new_charge();
        let describer = TraceDescriber::new(table, self.pipeline, &traces, shown, &self.parts.eval_budget, &memory);
        let mut describer = describer.map_err(traceql_error)?;
        for spansets in traces {
            self.parts.budget.check()?;
            self.insert(describer.describe(spansets).map_err(column_error)?)?;
        }
        Ok(())
    }

    fn insert(&self, trace: TraceMatch) -> ReadResult<()> {
        let least_rank = self.keep(trace)?;
        if self.order == TraceOrder::Newest {
            self.parts.cutoff.raise(least_rank);
        }
        Ok(())
    }

    /// Returns the new [`Self::least_rank`].
    fn keep(&self, trace: TraceMatch) -> ReadResult<i64> {
        let memory = self.parts.new_charge();
        memory.add(trace.memory_bytes())?;
        let mut found = lock(&self.found);
        found.insert((self.order.rank_of(trace.summary.times), trace.summary.id), (trace, memory));
        if found.len() > self.options.limit {
            found.pop_first();
        }
        drop(found);
        Ok(self.least_rank())
    }

    /// Returns the lowest rank with which another trace can still be kept.
    fn least_rank(&self) -> i64 {
        let found = lock(&self.found);
        match found.first_key_value() {
            Some(((rank, _), _)) if found.len() == self.options.limit => *rank,
            _ => i64::MIN,
        }
    }

    /// Returns the matches with all pieces of long traces. They are no longer charged.
    fn into_matches(self) -> Vec<TraceMatch> {
        let found = self.found.into_inner().unwrap_or_else(PoisonError::into_inner);
        found.into_values().map(|(trace, _)| trace).collect()
    }

    fn finish(self) -> Vec<TraceMatch> {
        let found = self.found.into_inner().unwrap_or_else(PoisonError::into_inner);
        for (_, memory) in found.values() {
            memory.leave_charged(memory.bytes());
        }
        // A trace that is longer than the maximum duration can be found in pieces.
        let mut ids = HashSet::new();
        found.into_values().rev().map(|(trace, _)| trace).filter(|trace| ids.insert(trace.summary.id)).collect()
    }
}
