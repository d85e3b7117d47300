//! Looks up traces in the trace index of a part: few ids in their buckets, many in the whole index.

use super::TracePart;
use crate::error::ReadResult;
use model::MemoryReservation;
use spans::TraceId;
use std::sync::Arc;
use traces::TraceIndex;

/// The whole index is read if it has at most this many bytes for each id. A bucket is smaller, but a request to the
/// object store is not, and a whole index serves later queries too.
const WHOLE_INDEX_BYTES_PER_ID: usize = 64 << 10;
/// Walking over this many entries costs about as much as one binary search.
const ENTRIES_PER_SEARCH: usize = 16;

/// Traces to look up in several parts.
pub(crate) struct WantedTraces<'i> {
    ids: &'i [TraceId],
    /// The hash and the position of each id, sorted.
    hashes: Vec<(u64, usize)>,
}

impl<'i> WantedTraces<'i> {
    pub fn new(ids: &'i [TraceId]) -> WantedTraces<'i> {
        let mut hashes: Vec<_> = ids.iter().map(|id| TraceIndex::hash_of(*id)).zip(0..).collect();
        hashes.sort_unstable();
        WantedTraces { ids, hashes }
    }

    fn find_in(&self, index: &TraceIndex, found: &mut dyn FnMut(usize, usize)) {
        if index.entries().len() > self.hashes.len() * ENTRIES_PER_SEARCH {
            for &(hash, position) in &self.hashes {
                index.row_groups_of_hash(hash).for_each(|group| found(position, group));
            }
            return;
        }
        let mut rest = &self.hashes[..];
        for (hash, group) in index.entries() {
            rest = &rest[rest.iter().take_while(|(wanted, _)| *wanted < hash).count()..];
            rest.iter().take_while(|(wanted, _)| *wanted == hash).for_each(|(_, position)| found(*position, group));
        }
    }
}

impl TracePart {
    /// Starts the reads of [`Self::find_traces`].
    pub(crate) fn prefetch_traces(&self, wanted: &WantedTraces<'_>) {
        match self.cached_index() {
            Some(_) => {}
            None if self.needs_whole_index(wanted) => self.reader.prefetch_trace_index(),
            None => self.reader.prefetch_traces(wanted.ids),
        }
    }

    /// Passes the position of an id and a row group that may have that trace, for all such pairs.
    pub(crate) fn find_traces(&self, wanted: &WantedTraces<'_>, found: &mut dyn FnMut(usize, usize)) -> ReadResult<()> {
        self.scope.budget.check()?;
        if let Some(index) = self.cached_index() {
            wanted.find_in(&index, found);
        } else if self.needs_whole_index(wanted) {
            wanted.find_in(&*self.whole_index(&MemoryReservation::new(self.scope.budget.account()))?, found);
        } else {
            let pairs = self.reader.find_traces(wanted.ids).map_err(|error| self.read_error(error))?;
            pairs.into_iter().for_each(|(position, group)| found(position, group));
        }
        Ok(())
    }

    pub(super) fn whole_index(&self, memory: &MemoryReservation) -> ReadResult<Arc<TraceIndex>> {
        if let Some(index) = self.cached_index() {
            return Ok(index);
        }
        memory.add(self.reader.trace_index_bytes())?;
        let index = Arc::new(self.reader.trace_index().map_err(|error| self.read_error(error))?);
        if let Some(key) = &self.key {
            self.scope.cache.insert_index(key, index.clone());
        }
        Ok(index)
    }

    fn cached_index(&self) -> Option<Arc<TraceIndex>> {
        self.scope.cache.index(self.key.as_ref()?)
    }

    fn needs_whole_index(&self, wanted: &WantedTraces<'_>) -> bool {
        self.reader.trace_index_bytes() <= wanted.ids.len() * WHOLE_INDEX_BYTES_PER_ID
    }
}
