//! One object, read by one query through the subrange cache.

use super::readahead::ReadaheadTracker;
use super::{MAX_CACHED_READ_BYTES, SUBRANGE_BYTES, SubrangeCache, concat_bytes};
use block::ObjectSource;
use bytes::Bytes;
use objects::{ObjectHandle, ObjectStorageError, ReadCosts};
use std::collections::HashSet;
use std::ops::Range;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use tracing::Instrument;

/// Reads block the thread.
pub struct CachedObject {
    ranges: SubrangeCache,
    name: Arc<str>,
    object: Arc<ObjectHandle>,
    /// The size in bytes, once it is known.
    size: Arc<OnceLock<u64>>,
    /// Counts what the reader requests from the object store.
    tally: Arc<ReadCosts>,
    reads: Mutex<ObjectReads>,
}

/// The reads so far.
#[derive(Default)]
struct ObjectReads {
    readahead: ReadaheadTracker,
    /// The indexes of subranges that were counted already.
    counted_subranges: HashSet<u64>,
}

impl SubrangeCache {
    /// Returns an object for blocking reads. `size` is its size, if known.
    pub fn open_object(&self, name: &str, size: Option<u64>, tally: Arc<ReadCosts>) -> CachedObject {
        // Threads started for a query are outside of the runtime.
        let _within = self.state.runtime.enter();
        let object = Arc::new(self.state.store.object(name));
        let size = Arc::new(size.map(OnceLock::from).unwrap_or_default());
        CachedObject { ranges: self.clone(), name: name.into(), object, size, tally, reads: Mutex::default() }
    }
}

impl CachedObject {
    /// Extends a range to whole subranges.
    fn align_to_subranges(&self, range: &Range<u64>) -> Result<Range<u64>, ObjectStorageError> {
        Ok(range.start / SUBRANGE_BYTES * SUBRANGE_BYTES
            ..range.end.next_multiple_of(SUBRANGE_BYTES).min(self.size()?).max(range.end))
    }

    /// Counts subranges that this query reads for the first time.
    fn count_subranges(&self, around: &Range<u64>) {
        let mut reads = self.reads.lock().unwrap_or_else(PoisonError::into_inner);
        for tile in around.start / SUBRANGE_BYTES..around.end.div_ceil(SUBRANGE_BYTES) {
            if reads.counted_subranges.insert(tile) {
                self.tally.add_needed(around.end.min((tile + 1) * SUBRANGE_BYTES) - tile * SUBRANGE_BYTES);
            }
        }
    }

    /// Starts reading subranges in the background. Errors are ignored.
    fn prefetch(&self, range: Range<u64>) {
        let Some(end) = self.size().ok().map(|size| range.end.min(size)).filter(|end| range.start < *end) else {
            return;
        };
        let Ok(around) = self.align_to_subranges(&(range.start..end)) else { return };
        self.count_subranges(&around);
        for start in (around.start..around.end).step_by(MAX_CACHED_READ_BYTES as usize) {
            let (ranges, name, tally) = (self.ranges.clone(), self.name.clone(), self.tally.clone());
            let part = start..around.end.min(start + MAX_CACHED_READ_BYTES);
            self.ranges.state.runtime.spawn(
                async move { ranges.read_subranges(&name, part, true, &tally).await.map(drop) }.in_current_span(),
            );
        }
    }
}

impl ObjectSource for CachedObject {
    fn name(&self) -> &str {
        &self.name
    }

    fn size(&self) -> Result<u64, ObjectStorageError> {
        match self.size.get() {
            Some(size) => Ok(*size),
            None => self.object.size().map(|size| *self.size.get_or_init(|| size)),
        }
    }

    fn read(&self, range: Range<u64>) -> Result<Bytes, ObjectStorageError> {
        let inner = &self.ranges.state;
        if inner.store.is_local() {
            return self.object.read_counted(range, &self.tally);
        }
        let more = self.reads.lock().unwrap_or_else(PoisonError::into_inner).readahead.record_read(&range);
        let around = self.align_to_subranges(&range)?;
        self.count_subranges(&around);
        more.into_iter().for_each(|more| self.prefetch(more));
        if around.end.saturating_sub(around.start) > MAX_CACHED_READ_BYTES {
            return inner.runtime.block_on(self.ranges.read_from_store(&self.name, range, &self.tally));
        }
        let data = inner.runtime.block_on(self.ranges.read_subranges(&self.name, around.clone(), true, &self.tally))?;
        let within = (range.start - around.start) as usize..(range.end - around.start) as usize;
        Ok(concat_bytes(data).slice(within))
    }

    fn prefetch(&self, range: Range<u64>) {
        if !self.ranges.state.store.is_local() {
            self.prefetch(range);
        }
    }

    fn has_cheap_reads(&self) -> bool {
        self.object.is_local()
    }

    fn with_costs(self: Arc<Self>, tally: &Arc<ReadCosts>) -> Arc<dyn ObjectSource> {
        let (ranges, name) = (self.ranges.clone(), self.name.clone());
        let (object, size, tally) = (self.object.clone(), self.size.clone(), tally.clone());
        Arc::new(CachedObject { ranges, name, object, size, tally, reads: Mutex::default() })
    }
}
