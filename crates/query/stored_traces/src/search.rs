//! Finds the newest traces that match a query.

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
    /// Those that start last come first. They stay charged to the query.
    pub traces: Vec<TraceMatch>,
    pub stats: TraceScanStats,
}

/// Evaluates the pipeline on whole traces, and returns the matching ones that start last.
pub fn search(
    source: &dyn TraceSource,
    pipeline: &SpansetPipeline,
    options: &TraceSearchOptions,
) -> Result<TraceSearchResult, SourceError> {
    if options.limit == 0 {
        return Ok(TraceSearchResult::default());
    }
    let parts = PartSet::for_traces(source, options.range)?;
    let newest = NewestTraces::new(&parts, pipeline, options);
    let visit = |table: &dyn SpanTable, positions: &[u32]| newest.evaluate(table, positions);
    WholeTraceScan::new(&parts, Some(pipeline), options.range, &visit).expecting(options.limit).run()?;
    Ok(TraceSearchResult { traces: newest.finish(), stats: parts.stats() })
}

/// The newest matches so far.
struct NewestTraces<'s> {
    parts: &'s PartSet<'s>,
    pipeline: &'s SpansetPipeline,
    options: &'s TraceSearchOptions,
    found: Mutex<BTreeMap<(i64, TraceId), (TraceMatch, MemoryReservation)>>,
}

impl<'s> NewestTraces<'s> {
    fn new(parts: &'s PartSet<'s>, pipeline: &'s SpansetPipeline, options: &'s TraceSearchOptions) -> NewestTraces<'s> {
        NewestTraces { parts, pipeline, options, found: Mutex::default() }
    }

    fn evaluate(&self, table: &dyn SpanTable, positions: &[u32]) -> ReadResult<()> {
        let fragments = table.fragments().map_err(column_error)?;
        let is_admitted = |position: &u32| self.parts.cutoff.admits(fragments[*position as usize].times.min);
        let positions: Vec<u32> = positions.iter().copied().filter(is_admitted).collect();
        let spansets = self.pipeline.evaluate(table, &positions, &self.parts.eval_budget).map_err(traceql_error)?;
        // Fragments are in the order of their starts.
        let by_trace = spansets.chunk_by(|a, b| a.fragment == b.fragment);
        let traces: Vec<&[Spanset]> = by_trace.rev().take(self.options.limit).collect();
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
        self.parts.cutoff.raise(self.keep(trace)?);
        Ok(())
    }

    /// Returns the earliest start with which another trace can still be kept.
    fn keep(&self, trace: TraceMatch) -> ReadResult<i64> {
        let memory = self.parts.new_charge();
        memory.add(trace.memory_bytes())?;
        let mut found = lock(&self.found);
        found.insert((trace.summary.times.min, trace.summary.id), (trace, memory));
        if found.len() > self.options.limit {
            found.pop_first();
        }
        match found.first_key_value() {
            Some(((oldest, _), _)) if found.len() == self.options.limit => Ok(*oldest),
            _ => Ok(i64::MIN),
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
