//! The optional section with a summary of each row group. This crate compresses and checks the columns of a summary,
//! and does not interpret them.

use crate::error::LogStoreError;
use block::codecs::frame::{self, CHECKSUM_BYTES, FrameCompressor};
use block::{HeadPart, PartSections, TenantPart};
use encoding::cursor::ByteCursor;
use encoding::varint;
use std::ops::Range;

const SUMMARIES_SECTION: u8 = 7;
const OFFSET_BYTES: usize = size_of::<u32>();
/// A summary is left out if its rows take less than this many times its bytes.
const MIN_SIZE_RATIO: u64 = 8;

/// Builds the section, one row group after the other.
#[derive(Default)]
pub struct SummarySectionBuilder {
    /// The number of rows and the frame of each row group. The frame is empty if it has no summary.
    groups: Vec<(u32, Vec<u8>)>,
}

impl SummarySectionBuilder {
    /// Adds the next row group, with the columns of its summary if it has one.
    pub fn add_group(
        &mut self,
        rows: u32,
        columns: Option<&[Vec<u8>]>,
        compressor: &mut FrameCompressor,
    ) -> Result<(), LogStoreError> {
        let mut summary = Vec::new();
        if let Some(columns) = columns {
            for column in columns {
                let mut packed = Vec::new();
                compressor.pack(&mut packed, column)?;
                varint::put_bytes(&mut summary, &packed);
            }
            frame::seal(&mut summary, 0);
        }
        self.groups.push((rows, summary));
        Ok(())
    }

    /// Adds the only row group of a head part.
    pub fn copy_group(&mut self, rows: u32, part: &HeadPart) {
        let summary = part.section(SUMMARIES_SECTION).get(table_bytes(1)..).unwrap_or_default();
        self.groups.push((rows, summary.to_vec()));
    }

    /// Adds the section to the part, unless no row group has a summary. `version` is that of the summaries' contents.
    pub fn finish(self, version: u8, part: &mut TenantPart) {
        let part_bytes: u64 = part.sections.iter().map(|(_, bytes)| bytes.len() as u64).sum();
        let mut section = vec![version];
        let mut frames: Vec<u8> = Vec::new();
        for (rows, summary) in self.groups {
            let max_bytes = part_bytes * u64::from(rows) / part.rows.max(1) / MIN_SIZE_RATIO;
            if summary.len() as u64 <= max_bytes && u32::try_from(frames.len() + summary.len()).is_ok() {
                frames.extend(summary);
            }
            section.extend((frames.len() as u32).to_le_bytes());
        }

        if !frames.is_empty() {
            frame::seal(&mut section, 0);
            section.extend(frames);
            part.sections.push((SUMMARIES_SECTION, section.into()));
        }
    }
}

/// The table has the version, and the end of each row group's frame.
fn table_bytes(group_count: usize) -> usize {
    1 + OFFSET_BYTES * group_count + CHECKSUM_BYTES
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
    let table_len = table_bytes(group_count) as u64;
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
