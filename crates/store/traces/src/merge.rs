//! The two stages of merging a tenant's parts. Each holds a bounded number of spans in memory.
//!
//! [`FragmentJoiner`] reads one row group after the other, and holds back fragments until the last one of their trace
//! is read. [`RowGroupPacker`] makes row groups of the usual size from the result. The caller samples traces between
//! the stages, and counts and encodes what comes out.

mod owned_spans;
mod packer;
mod split_traces;
mod waiting_spans;

pub use packer::RowGroupPacker;

use crate::error::TraceStoreError;
use crate::settings::TraceStoreSettings;
use crate::{EncodedRowGroup, StoredSpans, TracePartReader};
use spans::{ColumnResult, GatheredSpans, RowLevel, SpanColumns, SpanRun, SpanTable, TraceId};
use split_traces::SplitTraces;
use std::sync::Arc;
use waiting_spans::WaitingSpans;

/// Fragments wait for the rest of their traces until they take this many times the size of a row group.
const MAX_WAITING_GROUPS: u64 = 6;

/// Returns the rows to keep as runs of source 0, or `None` for all rows.
pub type SelectKeptRuns<'f> = &'f dyn Fn(&StoredSpans) -> ColumnResult<Option<Vec<SpanRun>>>;

/// The traces whose last fragment is in one row group of the inputs.
pub struct JoinedTraces {
    /// May be empty.
    pub table: Arc<dyn SpanTable>,
    /// The stored row group, if it has exactly these spans.
    pub unchanged: Option<EncodedRowGroup>,
}

pub struct FragmentJoiner {
    /// The row groups of all inputs, in the order in which they are read.
    groups: Vec<(TracePartReader, usize)>,
    position: usize,
    split_traces: SplitTraces,
    waiting: WaitingSpans,
    max_waiting_bytes: u64,
    duplicates: u64,
}

impl FragmentJoiner {
    /// Reads the trace ids of all inputs. Blocks.
    pub fn new(inputs: &[TracePartReader], settings: &TraceStoreSettings) -> Result<FragmentJoiner, TraceStoreError> {
        let groups_of = |input: &TracePartReader| {
            let input = input.clone();
            (0..input.row_groups().len()).map(move |group| (input.clone(), group))
        };
        let mut groups: Vec<_> = inputs.iter().flat_map(groups_of).collect();
        // The last start is close to the time of arrival. The first one may be that of a span that lasted hours.
        groups.sort_by_key(|(input, group)| input.row_groups()[*group].starts.max);
        Ok(FragmentJoiner {
            split_traces: SplitTraces::find(&groups, settings)?,
            groups,
            position: 0,
            waiting: WaitingSpans::default(),
            max_waiting_bytes: settings.row_group.0.saturating_mul(MAX_WAITING_GROUPS),
            duplicates: 0,
        })
    }

    pub fn is_finished(&self) -> bool {
        self.position == self.groups.len()
    }

    /// The number of spans that were dropped as equal to another.
    pub fn duplicates(&self) -> u64 {
        self.duplicates
    }

    /// Whether the fragment of a trace that was just returned has all spans that the inputs have of it. It does not if the
    /// trace is too large for a row group, or if too many spans were waiting.
    pub fn is_whole(&self, id: TraceId) -> bool {
        self.split_traces.is_joined(id)
    }

    /// Reads the next row group. Returns `None` after the last. Blocks.
    pub fn join_next(&mut self, select: SelectKeptRuns<'_>) -> Result<Option<JoinedTraces>, TraceStoreError> {
        let Some((input, group)) = self.groups.get(self.position) else { return Ok(None) };
        let encoded = input.copy_row_group(*group)?;
        let stored = encoded.spans()?;
        let kept = select(&stored)?;
        let keeps_all = kept.is_none();
        let runs = kept.map_or_else(|| fragment_runs(&*stored, 0), Ok)?;
        let run_count = runs.len();
        let mut due = self.waiting.take(self.position);
        let runs = self.hold_back(&stored, runs)?;
        self.position += 1;
        if keeps_all && runs.len() == run_count && due.runs.is_empty() {
            return Ok(Some(JoinedTraces { table: stored, unchanged: Some(encoded) }));
        }
        let source = due.sources.len() as u32;
        due.sources.push(stored);
        due.runs.extend(runs.into_iter().map(|run| SpanRun { source, ..run }));
        let rows: usize = due.runs.iter().map(|run| run.rows.len()).sum();
        let table = GatheredSpans::new(due.sources, due.runs)?;
        self.duplicates += (rows - table.row_count(RowLevel::Span)?) as u64;
        Ok(Some(JoinedTraces { table: Arc::new(table), unchanged: None }))
    }

    /// Makes the runs wait whose traces continue in a later row group. Returns the others.
    fn hold_back(&mut self, stored: &Arc<StoredSpans>, runs: Vec<SpanRun>) -> ColumnResult<Vec<SpanRun>> {
        let has_room = self.waiting.memory_bytes() < self.max_waiting_bytes;
        let mut ready = Vec::with_capacity(runs.len());
        let mut held = Vec::new();
        for run in runs {
            match self.split_traces.last_position(run.trace_id).filter(|last| *last > self.position) {
                Some(last) if has_room => held.push((last, run)),
                Some(_) => {
                    self.split_traces.mark_not_joined(run.trace_id);
                    ready.push(run);
                }
                None => ready.push(run),
            }
        }
        self.waiting.add(stored.clone(), self.position, held)?;
        Ok(ready)
    }
}

fn fragment_runs(table: &dyn SpanTable, source: u32) -> ColumnResult<Vec<SpanRun>> {
    Ok(table.fragments()?.iter().map(|fragment| SpanRun::of_fragment(source, fragment)).collect())
}
