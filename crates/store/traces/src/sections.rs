//! The sections of a part of spans.

use crate::error::TraceStoreError;
use block::PartSections;
use bytes::Bytes;
use std::ops::Range;

pub(crate) const INDEX_SECTION: u8 = 1;
pub(crate) const TRACE_INDEX_SECTION: u8 = 7;
/// The kind of the section that [`crate::add_span_counts`] adds.
pub const SPAN_COUNTS_SECTION: u8 = 8;
/// A part has this section if its spans have weights that make up for all that were sampled out. It is never read.
pub const WEIGHED_SECTION: u8 = 9;

/// A section in which each row group has a range. A scan therefore reads only the kinds of columns that it needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpanSection {
    /// The keys of attributes, the locations of columns, and very short columns.
    Headers,
    Filters,
    /// Trace ids, trees, starts, durations, kinds, statuses, names, resources and scopes.
    Core,
    /// The ids of spans and their parents.
    SpanIds,
    /// The attributes of spans, status messages, events and links.
    Details,
}

/// One value for each [`SpanSection`].
pub(crate) type PerSpanSection<T> = [T; SpanSection::ALL.len()];

impl SpanSection {
    pub const ALL: [SpanSection; 5] = [Self::Headers, Self::Filters, Self::Core, Self::SpanIds, Self::Details];
    /// The sections that consist of columns.
    pub(crate) const OF_COLUMNS: [SpanSection; 3] = [Self::Core, Self::SpanIds, Self::Details];

    /// Its kind in the container.
    pub fn kind(self) -> u8 {
        self as u8 + 2
    }
}

/// Reads a range of a section. An empty range needs no read, and its section may be missing.
pub(crate) fn read_range(sections: &dyn PartSections, kind: u8, range: Range<u64>) -> Result<Bytes, TraceStoreError> {
    if range.is_empty() { Ok(Bytes::new()) } else { Ok(sections.read(kind, range)?) }
}

/// Returns the next `len` bytes from `offset` on, and advances it.
pub(crate) fn take_range(offset: &mut u64, len: u64) -> Result<Range<u64>, TraceStoreError> {
    let end = offset.checked_add(len).ok_or(TraceStoreError::Corrupt { why: "a length is too large" })?;
    Ok(std::mem::replace(offset, end)..end)
}
