//! A row group in memory, between the encoder or a reader and the writer of a part.

use super::meta::{SpanGroupEntry, SpanGroupMeta};
use super::stored_spans::StoredSpans;
use crate::error::TraceStoreError;
use crate::sections::{PerSpanSection, SpanSection};
use block::codecs::frame;
use block::{MemorySections, PartSections};
use bytes::Bytes;
use spans::TraceId;
use std::sync::Arc;

/// The bytes of a row group, which do not depend on its place in a part. Cheap to clone.
#[derive(Clone)]
pub struct EncodedRowGroup {
    pub(crate) meta: SpanGroupMeta,
    pub(crate) sections: PerSpanSection<Bytes>,
    /// [`TraceId::stable_hash`] of each trace.
    pub(crate) trace_hashes: Arc<[u64]>,
}

impl EncodedRowGroup {
    /// Reads a stored row group and checks its checksums, so that damage does not spread to other objects.
    pub(crate) fn copy(
        sections: &dyn PartSections,
        entry: &SpanGroupEntry,
    ) -> Result<EncodedRowGroup, TraceStoreError> {
        let mut copy = EncodedRowGroup { meta: entry.meta, sections: Default::default(), trace_hashes: Arc::default() };
        for section in SpanSection::ALL {
            copy.sections[section as usize] = entry.read(sections, section)?;
        }
        frame::open(&copy.sections[SpanSection::Filters as usize])?;
        let spans = copy.spans()?;
        spans.check_columns()?;
        copy.trace_hashes = spans.read_trace_ids()?.into_iter().map(TraceId::stable_hash).collect();
        Ok(copy)
    }

    pub fn meta(&self) -> &SpanGroupMeta {
        &self.meta
    }

    pub fn memory_bytes(&self) -> usize {
        self.sections.iter().map(Bytes::len).sum::<usize>() + size_of_val(&*self.trace_hashes)
    }

    /// Opens the row group. Each call decodes the columns again.
    pub fn spans(&self) -> Result<Arc<StoredSpans>, TraceStoreError> {
        let ranges = self.sections.each_ref().map(|bytes| 0..bytes.len() as u64);
        let sections = SpanSection::ALL.map(|section| (section.kind(), self.sections[section as usize].clone()));
        StoredSpans::open(Arc::new(MemorySections(sections.into())), SpanGroupEntry { meta: self.meta, ranges })
    }
}
