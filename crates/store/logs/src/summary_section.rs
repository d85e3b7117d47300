//! The optional section with a summary of each row group. This crate compresses and checks the columns of a summary,
//! and does not interpret them.

use crate::error::LogStoreError;
use block::{PartSections, TenantPart};
use codecs::frame::{self, CHECKSUM_BYTES, FrameCompressor};
use std::ops::Range;
use wire::cursor::ByteCursor;
use wire::varint;

const SUMMARIES_SECTION: u8 = 7;
const OFFSET_BYTES: usize = size_of::<u32>();

/// Builds the section, one row group after the other.
pub struct SummarySectionBuilder {
    /// The version, and the end of each row group's frame.
    table: Vec<u8>,
    frames: Vec<u8>,
    compressor: FrameCompressor,
}

impl SummarySectionBuilder {
    /// `version` is that of the summaries' contents.
    pub fn new(version: u8) -> Result<SummarySectionBuilder, LogStoreError> {
        Ok(SummarySectionBuilder { table: vec![version], frames: Vec::new(), compressor: FrameCompressor::new()? })
    }

    /// Adds the summary of the next row group, or skips the row group if that would take more than `max_bytes`.
    pub fn add_group(&mut self, columns: &[Vec<u8>], max_bytes: u64) -> Result<(), LogStoreError> {
        let mut summary = Vec::new();
        for column in columns {
            let mut packed = Vec::new();
            self.compressor.pack(&mut packed, column)?;
            varint::put_bytes(&mut summary, &packed);
        }
        frame::seal(&mut summary, 0);
        if summary.len() as u64 <= max_bytes && u32::try_from(self.frames.len() + summary.len()).is_ok() {
            self.frames.extend(summary);
        }
        self.end_group();
        Ok(())
    }

    /// Leaves the next row group without a summary.
    pub fn skip_group(&mut self) {
        self.end_group();
    }

    fn end_group(&mut self) {
        self.table.extend((self.frames.len() as u32).to_le_bytes());
    }

    /// Adds the section to the part, unless no row group has a summary. All row groups must be added or skipped.
    pub fn finish(self, part: &mut TenantPart) {
        let SummarySectionBuilder { table: mut section, frames, .. } = self;
        if !frames.is_empty() {
            frame::seal(&mut section, 0);
            section.extend(frames);
            part.sections.push((SUMMARIES_SECTION, section.into()));
        }
    }
}

/// Reads the columns of a row group's summary. Returns `None` if there is none of this version.
pub fn read_summary(
    sections: &dyn PartSections,
    group: usize,
    group_count: usize,
    version: u8,
) -> Result<Option<Vec<Vec<u8>>>, LogStoreError> {
    let Some(range) = find_frame(sections, group, group_count, version)? else { return Ok(None) };
    let summary = sections.read(SUMMARIES_SECTION, range)?;
    let mut cursor = ByteCursor::new(frame::open(&summary)?);
    let mut columns = Vec::new();
    while !cursor.is_empty() {
        columns.push(frame::unpack(cursor.read_bytes()?)?);
    }
    Ok(Some(columns))
}

fn find_frame(
    sections: &dyn PartSections,
    group: usize,
    group_count: usize,
    version: u8,
) -> Result<Option<Range<u64>>, LogStoreError> {
    let Some(section_len) = sections.len(SUMMARIES_SECTION) else { return Ok(None) };
    let table_len = (1 + OFFSET_BYTES * group_count + CHECKSUM_BYTES) as u64;
    // Other versions may have another table, so theirs is not checked.
    let table = sections.read(SUMMARIES_SECTION, 0..table_len.min(section_len))?;
    if table.first() != Some(&version) {
        return Ok(None);
    }
    let (ends, _) = frame::open(&table)?.get(1..).unwrap_or_default().as_chunks::<OFFSET_BYTES>();
    let end_of = |group: usize| ends.get(group).map(|end| table_len + u64::from(u32::from_le_bytes(*end)));
    let start = group.checked_sub(1).and_then(end_of).unwrap_or(table_len);
    Ok(end_of(group).map(|end| start..end).filter(|range| !range.is_empty()))
}
