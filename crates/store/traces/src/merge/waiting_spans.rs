//! Fragments that wait for the last row group of their traces.

use super::owned_spans::OwnedSpans;
use spans::{ColumnResult, GatheredSpans, SpanColumns, SpanRun, SpanTable, TraceId};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

#[derive(Default)]
pub(super) struct WaitingSpans {
    by_position: HashMap<usize, DueSpans>,
    memory_bytes: u64,
}

/// The fragments that wait for one row group.
#[derive(Default)]
pub(super) struct DueSpans {
    pub sources: Vec<Arc<dyn SpanColumns>>,
    pub runs: Vec<SpanRun>,
    /// The memory of the sources that no later row group needs.
    freed_bytes: u64,
}

impl WaitingSpans {
    pub fn memory_bytes(&self) -> u64 {
        self.memory_bytes
    }

    pub fn take(&mut self, position: usize) -> DueSpans {
        let due = self.by_position.remove(&position).unwrap_or_default();
        self.memory_bytes -= due.freed_bytes;
        due
    }

    /// Copies runs of the row group at position `now`. Each comes with the later position that it waits for.
    pub fn add(&mut self, source: Arc<dyn SpanColumns>, now: usize, runs: Vec<(usize, SpanRun)>) -> ColumnResult<()> {
        // A copy is freed with its last fragment, so those that wait about equally long share one.
        let mut by_wait: BTreeMap<u32, Vec<(usize, SpanRun)>> = BTreeMap::new();
        for (position, run) in runs {
            by_wait.entry((position - now).ilog2()).or_default().push((position, run));
        }
        for runs in by_wait.into_values() {
            let positions = runs.iter().map(|(position, run)| (run.trace_id, *position)).collect();
            let table = GatheredSpans::new(vec![source.clone()], runs.into_iter().map(|(_, run)| run).collect())?;
            self.add_copy(Arc::new(OwnedSpans::copy(&table)?), &positions)?;
        }
        Ok(())
    }

    fn add_copy(&mut self, copy: Arc<OwnedSpans>, positions: &HashMap<TraceId, usize>) -> ColumnResult<()> {
        let source: Arc<dyn SpanColumns> = copy.clone();
        for fragment in copy.fragments()? {
            let due = self.by_position.entry(positions[&fragment.id]).or_default();
            if !due.sources.last().is_some_and(|last| Arc::ptr_eq(last, &source)) {
                due.sources.push(source.clone());
            }
            due.runs.push(SpanRun::of_fragment(due.sources.len() as u32 - 1, fragment));
        }
        if let Some(last) = positions.values().max() {
            let bytes = copy.memory_bytes();
            self.by_position.entry(*last).or_default().freed_bytes += bytes;
            self.memory_bytes += bytes;
        }
        Ok(())
    }
}
