//! The index of a part: what each row group holds, and where row groups and the buckets of the trace index are.

use super::trace_index::{BUCKET_ENTRIES, MAX_ROW_GROUPS, TraceBucket};
use crate::error::{TraceStoreError, require};
use crate::row_group::{SpanGroupEntry, SpanGroupMeta};
use crate::sections::{INDEX_SECTION, PerSpanSection, SpanSection, TRACE_INDEX_SECTION, read_range, take_range};
use block::PartSections;
use block::codecs::frame::{self, FrameCompressor};
use encoding::cursor::ByteCursor;
use encoding::varint;
use model::TimeRange;
use std::ops::Range;

const FORMAT_VERSION: u8 = 1;

#[derive(Default)]
pub struct TracePartIndex {
    pub metas: Vec<SpanGroupMeta>,
    /// For each row group, its end in each section. It begins where the one before it ends.
    pub ends: Vec<PerSpanSection<u64>>,
    pub buckets: Vec<TraceBucket>,
    /// The stored numbers of damaged row groups, ascending. `ends` has them, and `metas` does not.
    pub skipped_groups: Vec<usize>,
    /// The stored numbers of row groups whose filters are damaged.
    pub skipped_filters: Vec<usize>,
}

impl TracePartIndex {
    pub fn entry(&self, group: usize) -> SpanGroupEntry {
        let mut ranges = SpanSection::ALL.map(|section| self.range_of(group..group + 1, section));
        if self.skipped_filters.contains(&self.stored_number(group)) {
            ranges[SpanSection::Filters as usize] = 0..0;
        }
        SpanGroupEntry { meta: self.metas[group], ranges }
    }

    /// Returns the bytes that consecutive row groups have in a section.
    pub fn range_of(&self, groups: Range<usize>, section: SpanSection) -> Range<u64> {
        let start_of = |group: usize| self.ends[..group].last().map_or(0, |ends| ends[section as usize]);
        let first = self.stored_number(groups.start);
        let end = if groups.is_empty() { first } else { self.stored_number(groups.end - 1) + 1 };
        start_of(first)..start_of(end)
    }

    fn stored_number(&self, group: usize) -> usize {
        self.skipped_groups.iter().fold(group, |number, skipped| number + usize::from(*skipped <= number))
    }

    fn skip_unusable(&mut self, sections: &dyn PartSections) {
        let stored = self.ends.len();
        let unusable =
            |section: SpanSection| (0..stored).filter(move |group| sections.is_unusable(section.kind(), *group));
        self.skipped_filters = unusable(SpanSection::Filters).collect();
        self.skipped_groups = unusable(SpanSection::Core).collect();
        for group in self.skipped_groups.iter().rev() {
            self.metas.remove(*group);
        }
    }

    pub fn trace_count(&self) -> usize {
        self.metas.iter().map(|meta| meta.traces as usize).sum()
    }

    pub fn memory_bytes(&self) -> usize {
        size_of_val(&self.metas[..]) + size_of_val(&self.ends[..]) + size_of_val(&self.buckets[..])
    }

    pub fn encode(&self) -> Result<Vec<u8>, TraceStoreError> {
        let mut content = Vec::new();
        varint::put_varint(&mut content, self.metas.len() as u64);
        for SpanGroupEntry { meta, ranges } in (0..self.metas.len()).map(|group| self.entry(group)) {
            put_meta(&mut content, &meta);
            ranges.iter().for_each(|range| varint::put_varint(&mut content, range.end - range.start));
        }
        let mut hash = 0;
        for TraceBucket { first_hash, range, .. } in &self.buckets {
            varint::put_varint(&mut content, first_hash - std::mem::replace(&mut hash, *first_hash));
            varint::put_varint(&mut content, range.end - range.start);
        }
        let mut section = vec![FORMAT_VERSION];
        FrameCompressor::new()?.pack(&mut section, &content)?;
        frame::seal(&mut section, 0);
        Ok(section)
    }

    pub fn read(sections: &dyn PartSections) -> Result<TracePartIndex, TraceStoreError> {
        let len = sections.len(INDEX_SECTION).ok_or(TraceStoreError::Corrupt { why: "the part has no index" })?;
        let sealed = read_range(sections, INDEX_SECTION, 0..len)?;
        let mut cursor = ByteCursor::new(frame::open(&sealed)?);
        let version = cursor.read_u8()?;
        if version != FORMAT_VERSION {
            return Err(TraceStoreError::UnsupportedVersion { version, newest: FORMAT_VERSION });
        }
        let content = frame::unpack(cursor.rest())?;
        let cursor = &mut ByteCursor::new(&content);
        let mut index = TracePartIndex::default();
        for _ in 0..cursor.read_at_most(MAX_ROW_GROUPS)? {
            index.read_group(cursor)?;
        }
        index.read_buckets(cursor)?;
        index.check_lengths(sections)?;
        index.skip_unusable(sections);
        Ok(index)
    }

    fn read_group(&mut self, cursor: &mut ByteCursor<'_>) -> Result<(), TraceStoreError> {
        let meta = read_meta(cursor)?;
        let mut ends = self.ends.last().copied().unwrap_or_default();
        for end in &mut ends {
            take_range(end, cursor.read_varint()?)?;
        }
        self.metas.push(meta);
        self.ends.push(ends);
        let max_spans = self.entry(self.metas.len() - 1).max_values();
        let is_possible = (1..=meta.spans).contains(&meta.traces) && meta.spans as usize <= max_spans;
        require(is_possible, "a row group has an impossible number of spans or traces")
    }

    fn read_buckets(&mut self, cursor: &mut ByteCursor<'_>) -> Result<(), TraceStoreError> {
        let mut remaining = self.trace_count();
        let mut first_hash = 0u64;
        let mut offset = 0;
        while remaining > 0 {
            first_hash = first_hash.saturating_add(cursor.read_varint()?);
            let range = take_range(&mut offset, cursor.read_varint()?)?;
            let entry_count = remaining.min(BUCKET_ENTRIES);
            self.buckets.push(TraceBucket { first_hash, entry_count, range });
            remaining -= entry_count;
        }
        Ok(())
    }

    fn check_lengths(&self, sections: &dyn PartSections) -> Result<(), TraceStoreError> {
        let ends = SpanSection::ALL.map(|section| (section.kind(), self.range_of(0..self.metas.len(), section).end));
        let buckets_end = self.buckets.last().map_or(0, |bucket| bucket.range.end);
        let mut ends = ends.into_iter().chain([(TRACE_INDEX_SECTION, buckets_end)]);
        let do_agree = ends.all(|(kind, end)| sections.len(kind).unwrap_or(0) == end);
        require(do_agree, "a section is longer or shorter than the index states")
    }
}

fn put_meta(out: &mut Vec<u8>, meta: &SpanGroupMeta) {
    for count in [meta.spans.into(), meta.traces.into(), meta.raw_bytes] {
        varint::put_varint(out, count);
    }
    varint::put_signed(out, meta.starts.min);
    varint::put_varint(out, meta.starts.max.abs_diff(meta.starts.min));
    varint::put_varint(out, meta.times.max.abs_diff(meta.starts.max));
}

fn read_meta(cursor: &mut ByteCursor<'_>) -> Result<SpanGroupMeta, TraceStoreError> {
    let spans = cursor.read_u32()?;
    let traces = cursor.read_u32()?;
    let raw_bytes = cursor.read_varint()?;
    let first_start = cursor.read_signed()?;
    let last_start = first_start.saturating_add_unsigned(cursor.read_varint()?);
    let last_end = last_start.saturating_add_unsigned(cursor.read_varint()?);
    let starts = TimeRange::new(first_start, last_start);
    Ok(SpanGroupMeta { spans, traces, raw_bytes, starts, times: TimeRange::new(first_start, last_end) })
}
