//! Compares what was just encoded with its source.

use super::LogPartReader;
use super::lines::{LINE_CHANNEL, METADATA_CHANNEL, PageLines, PagePrefix};
use crate::error::LogStoreError;
use crate::group_rows::{GroupRows, LogRow};
use crate::index::{GroupBody, LogPartIndex, ROW_GROUP_SECTIONS, RowGroupEntry};

/// So many lines are built at a time. They then stay in the CPU cache until they are compared.
const ROWS_PER_COMPARISON: usize = 256;

impl LogPartReader {
    /// Decodes the only row group, and compares it with the rows that it was encoded from.
    pub(crate) fn compare_rows(&self, source: &GroupRows) -> Result<(), LogStoreError> {
        let index = &self.0.index;
        let group = &index.groups[0];
        require(group.rows as usize == source.rows.len() && group.runs == source.runs, "streams")?;

        let mut reader = self.0.open_group(0)?;
        require(reader.layout.has_metadata() != source.metadata.is_empty(), "metadata")?;
        for (page, rows) in source.rows.chunks(index.page_rows as usize).enumerate() {
            let times = reader.times(&self.0, page, usize::MAX)?;
            require(times.iter().copied().eq(rows.iter().map(|row| row.time)), "times")?;
            let prefix = PagePrefix { page, rows: rows.len(), times, has_exact_times: true };
            compare_page(&mut reader.open_page(&self.0, prefix), rows, source)?;
        }

        self.verify_keys(group)?;
        self.verify_row_counts(0)
    }

    /// Checks that a finished part has this index, and that each entry points to the bytes of its row group.
    pub(crate) fn compare_index(&self, source: &LogPartIndex) -> Result<(), LogStoreError> {
        let index = &self.0.index;
        require(index.streams == source.streams, "label sets")?;
        require(index.page_rows == source.page_rows && index.groups.len() == source.groups.len(), "row groups")?;
        for (group, original) in index.groups.iter().zip(&source.groups) {
            require(group.rows == original.rows && group.runs == original.runs, "streams")?;
            require(list_lengths(group) == list_lengths(original), "lengths of row groups")?;
            // Version 5 stores no checksum, but the source has one.
            require(self.compute_checksum(group)? == original.checksum, "row groups")?;
        }
        Ok(())
    }

    fn compute_checksum(&self, group: &RowGroupEntry) -> Result<u32, LogStoreError> {
        let mut checksum = 0;
        for kind in ROW_GROUP_SECTIONS {
            checksum = crc32c::crc32c_append(checksum, &self.0.read(kind, group.extent(kind))?);
        }
        Ok(checksum)
    }
}

/// The ranges themselves differ for a row group that was copied.
fn list_lengths(group: &RowGroupEntry) -> Vec<u64> {
    let mut ranges = vec![&group.header, &group.ids, &group.key_table, &group.classes, &group.line_lengths];
    ranges.extend(group.times.iter().chain(&group.row_counts));
    match &group.body {
        GroupBody::Pages { dictionaries, pages } => ranges.extend([dictionaries].into_iter().chain(pages)),
        GroupBody::Columns { templates, columns } => ranges.extend([templates, columns]),
    }

    let mut lengths = vec![group.raw_bytes, group.key_directory_len.into()];
    lengths.extend(ranges.into_iter().map(|range| range.end - range.start));
    lengths
}

fn compare_page(page: &mut PageLines<'_>, rows: &[LogRow], source: &GroupRows) -> Result<(), LogStoreError> {
    require(has_texts(page, LINE_CHANNEL, rows.iter().map(|row| source.line(row)))?, "lines")?;
    if !source.metadata.is_empty() {
        require(has_texts(page, METADATA_CHANNEL, rows.iter().map(|row| source.metadata(row)))?, "metadata")?;
    }

    if let Some(lengths) = page.line_lengths()? {
        require(lengths.iter().copied().eq(rows.iter().map(|row| row.end - row.start)), "lengths of lines")?;
    }
    // Only the annotator knows what the classes should be, so it is enough that they decode.
    page.classes()?;
    Ok(())
}

fn has_texts<'t>(
    page: &mut PageLines<'_>,
    channel: usize,
    mut texts: impl ExactSizeIterator<Item = &'t [u8]>,
) -> Result<bool, LogStoreError> {
    let all_rows: Vec<u32> = (0..texts.len() as u32).collect();
    for rows in all_rows.chunks(ROWS_PER_COMPARISON) {
        let (decoded, ends) = page.channel(channel)?.build_lines(rows, 0)?;
        if ends.len() != rows.len() {
            return Ok(false);
        }

        let mut start = 0;
        for end in ends {
            if decoded.get(start..end as usize).is_none_or(|line| Some(line) != texts.next()) {
                return Ok(false);
            }
            start = end as usize;
        }
    }
    Ok(true)
}

fn require(is_equal: bool, what: &'static str) -> Result<(), LogStoreError> {
    if is_equal { Ok(()) } else { Err(LogStoreError::ReadBackDiffers { what }) }
}
