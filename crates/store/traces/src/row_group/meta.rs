//! What is known about a row group without reading it.

use crate::error::TraceStoreError;
use crate::sections::{PerSpanSection, SpanSection, read_range};
use block::PartSections;
use block::codecs::frame::CHECKSUM_BYTES;
use bytes::Bytes;
use model::TimeRange;
use std::ops::Range;

/// Replaces a damaged filter: an empty frame, which every text passes.
const EMPTY_FILTER: [u8; CHECKSUM_BYTES] = [0; CHECKSUM_BYTES];

/// Describes the spans of a row group. Times are Unix nanoseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SpanGroupMeta {
    pub spans: u32,
    pub traces: u32,
    /// About the size of the spans as OTLP.
    pub raw_bytes: u64,
    /// The first and the last start of a span.
    pub starts: TimeRange,
    /// From the first start to the last end.
    pub times: TimeRange,
}

/// A row group and its place in a part.
#[derive(Debug, Clone)]
pub struct SpanGroupEntry {
    pub meta: SpanGroupMeta,
    pub ranges: PerSpanSection<Range<u64>>,
}

impl SpanGroupEntry {
    pub fn read(&self, sections: &dyn PartSections, section: SpanSection) -> Result<Bytes, TraceStoreError> {
        let range = self.ranges[section as usize].clone();
        if section == SpanSection::Filters && range.is_empty() {
            return Ok(Bytes::from_static(&EMPTY_FILTER));
        }
        read_range(sections, section.kind(), range)
    }

    /// See [`max_values`].
    pub fn max_values(&self) -> usize {
        let ranges = SpanSection::OF_COLUMNS.iter().map(|section| &self.ranges[*section as usize]);
        max_values(ranges.fold(0, |sum: u64, range| sum.saturating_add(range.end - range.start)))
    }
}

pub const MAX_VALUES_PER_BYTE: usize = 64;
const MAX_VALUES_WITHOUT_BYTES: u64 = 1 << 16;

/// Returns how many rows a level can have, and how many attributes, if the columns take this many bytes.
///
/// A constant column takes a few bytes for any number of rows. Without this limit, a few wrong bytes could make a reader
/// allocate gigabytes. The encoder pads the rare row group that would exceed it.
pub fn max_values(column_bytes: u64) -> usize {
    let values = column_bytes.saturating_mul(MAX_VALUES_PER_BYTE as u64).saturating_add(MAX_VALUES_WITHOUT_BYTES);
    values.min(u32::MAX.into()) as usize
}
