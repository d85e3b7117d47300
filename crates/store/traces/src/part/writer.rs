//! Joins row groups into a part.

use super::index::TracePartIndex;
use super::trace_index::{MAX_ROW_GROUPS, TraceIndex};
use crate::error::TraceStoreError;
use crate::row_group::EncodedRowGroup;
use crate::sections::{INDEX_SECTION, PerSpanSection, SPAN_COUNTS_SECTION, SpanSection, TRACE_INDEX_SECTION};
use block::TenantPart;
use block::codecs::frame::{self, FrameCompressor};
use bytes::Bytes;
use model::{TenantId, TimeRange};

#[derive(Default)]
pub struct TracePartWriter {
    groups: Vec<EncodedRowGroup>,
    rows: u64,
    memory_bytes: usize,
}

impl TracePartWriter {
    pub fn new() -> TracePartWriter {
        TracePartWriter::default()
    }

    /// Appends a row group, unless it has no spans.
    pub fn push(&mut self, group: EncodedRowGroup) {
        if group.meta.spans > 0 {
            self.rows += u64::from(group.meta.spans);
            self.memory_bytes += group.memory_bytes();
            self.groups.push(group);
        }
    }

    pub fn rows(&self) -> u64 {
        self.rows
    }

    pub fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// About the size that the part has so far.
    pub fn memory_bytes(&self) -> usize {
        self.memory_bytes
    }

    /// Returns the part, whose times are those of the starts of its spans. It may have no row groups.
    pub fn finish(mut self, tenant: TenantId) -> Result<TenantPart, TraceStoreError> {
        if self.groups.len() > MAX_ROW_GROUPS {
            let why = format!("it has more than {MAX_ROW_GROUPS} row groups");
            return Err(TraceStoreError::Encode { what: "a part of spans", why });
        }
        let (trace_index, buckets) = TraceIndex::new(self.groups.iter().map(|group| &*group.trace_hashes)).encode();
        let metas = self.groups.iter().map(|group| group.meta).collect();
        let index = TracePartIndex { metas, ends: self.section_ends(), buckets, ..TracePartIndex::default() };
        let mut sections = vec![(INDEX_SECTION, Bytes::from(index.encode()?))];
        sections.extend(SpanSection::ALL.map(|section| (section.kind(), self.take_section(section))));
        sections.push((TRACE_INDEX_SECTION, trace_index.into()));
        sections.retain(|(_, bytes)| !bytes.is_empty());
        let raw_bytes = index.metas.iter().fold(0, |sum, meta| meta.raw_bytes.saturating_add(sum));
        let times = index.metas.iter().map(|meta| meta.starts).fold(TimeRange::EMPTY, TimeRange::union);
        Ok(TenantPart { tenant, rows: self.rows, raw_bytes, series: 0, free_rows: 0, times, sections })
    }

    fn section_ends(&self) -> Vec<PerSpanSection<u64>> {
        let mut ends = PerSpanSection::<u64>::default();
        let advance = |group: &EncodedRowGroup| {
            ends.iter_mut().zip(&group.sections).for_each(|(end, bytes)| *end += bytes.len() as u64);
            ends
        };
        self.groups.iter().map(advance).collect()
    }

    /// Takes the bytes out of the row groups, so that only one section at a time is in memory twice.
    fn take_section(&mut self, section: SpanSection) -> Bytes {
        let pieces = self.groups.iter_mut().map(|group| std::mem::take(&mut group.sections[section as usize]));
        pieces.collect::<Vec<Bytes>>().concat().into()
    }
}

/// Stores encoded span counts in a part, compressed and with a checksum. They replace earlier ones.
pub fn add_span_counts(part: &mut TenantPart, encoded: &[u8]) -> Result<(), TraceStoreError> {
    let mut section = Vec::new();
    FrameCompressor::new()?.pack(&mut section, encoded)?;
    frame::seal(&mut section, 0);
    part.sections.retain(|(kind, _)| *kind != SPAN_COUNTS_SECTION);
    part.sections.push((SPAN_COUNTS_SECTION, section.into()));
    Ok(())
}
