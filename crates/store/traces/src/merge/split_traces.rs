//! Finds the traces that have fragments in several row groups of a merge.

use crate::TracePartReader;
use crate::error::TraceStoreError;
use crate::settings::TraceStoreSettings;
use spans::{SpanTable, TraceId};
use std::collections::HashMap;

/// A pass reads one fragment for this many bytes of a row group, or the minimum. With more fragments, the ids are read
/// several times, each time for a share of the hashes. Entries take six times the memory of a row group.
const GROUP_BYTES_PER_FRAGMENT: u64 = 4;
const MIN_FRAGMENTS_PER_PASS: u64 = 1 << 18;
/// A trace stays in fragments if it has more spans or bytes than this many row groups.
const MAX_TRACE_GROUPS: u64 = 2;

/// Two traces with the same hash count as one, which only delays one of them.
#[derive(Default)]
pub(super) struct SplitTraces {
    by_hash: HashMap<u64, SplitTrace>,
    /// Further traces are not joined. The map then takes about four times the memory of a row group.
    max_traces: usize,
    /// Some split traces are not listed.
    is_truncated: bool,
}

#[derive(Clone, Copy)]
struct SplitTrace {
    /// The position of its last row group.
    last_position: u32,
    is_joined: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct FragmentEntry {
    hash: u64,
    position: u32,
    spans: u32,
    /// Its share of its row group's size, or all of a row group that is too large to grow.
    bytes: u64,
}

impl SplitTraces {
    pub fn find(
        groups: &[(TracePartReader, usize)],
        settings: &TraceStoreSettings,
    ) -> Result<SplitTraces, TraceStoreError> {
        let fragments: u64 = groups.iter().map(|(input, group)| u64::from(input.row_groups()[*group].traces)).sum();
        let fragments_per_pass = (settings.row_group.0 / GROUP_BYTES_PER_FRAGMENT).max(MIN_FRAGMENTS_PER_PASS);
        let passes = fragments.div_ceil(fragments_per_pass);
        let max_spans = MAX_TRACE_GROUPS * u64::from(settings.group_rows);
        let max_bytes = MAX_TRACE_GROUPS.saturating_mul(settings.row_group.0);
        let mut found = SplitTraces { max_traces: (fragments_per_pass / 4 * 3) as usize, ..SplitTraces::default() };
        for pass in 0..passes {
            let entries = read_fragments(groups, max_bytes, |hash| hash % passes == pass)?;
            for of_trace in entries.chunk_by(|a, b| a.hash == b.hash) {
                if let [_, .., last] = of_trace {
                    let spans: u64 = of_trace.iter().map(|entry| u64::from(entry.spans)).sum();
                    let bytes = of_trace.iter().map(|entry| entry.bytes).fold(0, u64::saturating_add);
                    let is_joined = spans <= max_spans && bytes <= max_bytes;
                    found.insert(last.hash, SplitTrace { last_position: last.position, is_joined });
                }
            }
        }
        Ok(found)
    }

    fn insert(&mut self, hash: u64, trace: SplitTrace) {
        if self.by_hash.len() < self.max_traces {
            self.by_hash.insert(hash, trace);
        } else {
            self.is_truncated = true;
        }
    }

    /// Returns the position at which the fragments of a trace are joined. `None` if they need not wait.
    pub fn last_position(&self, id: TraceId) -> Option<usize> {
        let trace = self.by_hash.get(&id.stable_hash())?;
        trace.is_joined.then_some(trace.last_position as usize)
    }

    pub fn mark_not_joined(&mut self, id: TraceId) {
        self.by_hash.entry(id.stable_hash()).and_modify(|trace| trace.is_joined = false);
    }

    pub fn is_joined(&self, id: TraceId) -> bool {
        self.by_hash.get(&id.stable_hash()).map_or(!self.is_truncated, |trace| trace.is_joined)
    }
}

/// Returns the fragments with a wanted hash, sorted.
fn read_fragments(
    groups: &[(TracePartReader, usize)],
    max_bytes: u64,
    is_wanted: impl Fn(u64) -> bool,
) -> Result<Vec<FragmentEntry>, TraceStoreError> {
    let mut entries = Vec::new();
    for (position, (input, group)) in (0..).zip(groups) {
        let meta = input.row_groups()[*group];
        let span_bytes = meta.raw_bytes / u64::from(meta.spans.max(1));
        for fragment in input.row_group(*group)?.fragments()? {
            let hash = fragment.id.stable_hash();
            if is_wanted(hash) {
                let spans = fragment.rows.len() as u32;
                let bytes = if meta.raw_bytes > max_bytes { meta.raw_bytes } else { span_bytes * u64::from(spans) };
                entries.push(FragmentEntry { hash, position, spans, bytes });
            }
        }
    }
    entries.sort_unstable();
    Ok(entries)
}
