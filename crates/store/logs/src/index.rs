//! The index of one tenant's part: its streams, and the position of each row group.

use crate::error::LogStoreError;
use crate::format::{FORMAT_VERSION, LogFormat, OLDEST_FORMAT_VERSION};
use crate::group_rows::GroupRun;
use crate::row_counts::CountInterval;
use block::codecs::frame::{self, FrameCompressor};
use encoding::cursor::ByteCursor;
use encoding::varint;
use model::{LabelSets, PackedLabels, TimeRange};
use std::ops::Range;
use std::sync::Arc;

/// Section kinds of a part.
pub const INDEX_SECTION: u8 = 1;
pub const TIMES_SECTION: u8 = 2;
pub const DATA_SECTION: u8 = 3;
pub const IDS_SECTION: u8 = 5;
pub const COUNTS_SECTION: u8 = 6;
pub const SEARCH_SECTION: u8 = 8;
pub const CLASSES_SECTION: u8 = 9;
pub const METADATA_COUNTS_SECTION: u8 = 10;
pub const LENGTHS_SECTION: u8 = 11;

/// The sections that contain data of every row group.
pub const ROW_GROUP_SECTIONS: [u8; 8] = [
    TIMES_SECTION,
    DATA_SECTION,
    IDS_SECTION,
    COUNTS_SECTION,
    SEARCH_SECTION,
    CLASSES_SECTION,
    METADATA_COUNTS_SECTION,
    LENGTHS_SECTION,
];

/// One value for each of [`ROW_GROUP_SECTIONS`].
#[derive(Debug, Default, Clone, Copy, PartialEq)]
pub struct PerSection<T>(pub [T; ROW_GROUP_SECTIONS.len()]);

impl<T> PerSection<T> {
    pub fn get(&self, kind: u8) -> &T {
        &self.0[position_of(kind)]
    }

    pub fn get_mut(&mut self, kind: u8) -> &mut T {
        &mut self.0[position_of(kind)]
    }
}

fn position_of(kind: u8) -> usize {
    ROW_GROUP_SECTIONS.partition_point(|other| *other < kind)
}

#[derive(Debug, PartialEq)]
pub struct LogPartIndex {
    pub version: u8,
    pub page_rows: u32,
    /// Whether a merge wrote it. No two of its row groups then have the same row.
    pub is_merged: bool,
    /// Sorted.
    pub streams: Arc<LabelSets>,
    pub groups: Vec<RowGroupEntry>,
}

/// The position of a row group. Each range is relative to its section.
#[derive(Debug, Default, PartialEq, Clone)]
pub struct RowGroupEntry {
    pub rows: u32,
    pub raw_bytes: u64,
    /// In the order of streams, each at most once.
    pub runs: Vec<GroupRun>,
    /// DATA: describes templates and columns.
    pub header: Range<u64>,
    /// DATA: follows the header.
    pub body: GroupBody,
    /// IDS: the id pool.
    pub ids: Range<u64>,
    /// TIMES: one range per page.
    pub times: Vec<Range<u64>>,
    /// SEARCH: empty if there is no table of keys.
    pub key_table: Range<u64>,
    pub key_directory_len: u32,
    /// Of all these ranges, in the order of [`ROW_GROUP_SECTIONS`]. It lets a merge copy them without decoding.
    pub checksum: u32,
    /// CLASSES: empty if there are none.
    pub classes: Range<u64>,
    /// LENGTHS: empty if they are not stored.
    pub line_lengths: Range<u64>,
    /// Whether the row counts include rows with structured metadata.
    pub counts_metadata: bool,
    /// Row counts for each [`CountInterval`], in [`RowGroupEntry::row_counts_section`]. Empty if there are none.
    pub row_counts: [Range<u64>; CountInterval::ALL.len()],
}

#[derive(Debug, PartialEq, Clone)]
pub enum GroupBody {
    /// Only in version 5.
    Pages { dictionaries: Range<u64>, pages: Vec<Range<u64>> },
    /// The template numbers of all channels, then each column.
    Columns { templates: Range<u64>, columns: Range<u64> },
}

impl Default for GroupBody {
    fn default() -> GroupBody {
        GroupBody::Columns { templates: 0..0, columns: 0..0 }
    }
}

impl RowGroupEntry {
    pub fn times(&self) -> TimeRange {
        self.runs.iter().fold(TimeRange::EMPTY, |all, run| all.union(run.times))
    }

    pub fn page_count(&self) -> usize {
        self.times.len()
    }

    pub fn data_bytes(&self) -> u64 {
        let extent = self.extent(DATA_SECTION);
        extent.end - extent.start
    }

    /// The header, and what every reader of lines needs next.
    pub fn front(&self) -> Range<u64> {
        match &self.body {
            GroupBody::Pages { dictionaries: next, .. } | GroupBody::Columns { templates: next, .. } => {
                self.header.start..next.end
            }
        }
    }

    pub fn row_counts_section(&self) -> u8 {
        if self.counts_metadata { METADATA_COUNTS_SECTION } else { COUNTS_SECTION }
    }

    /// Returns all its bytes in a section.
    pub fn extent(&self, kind: u8) -> Range<u64> {
        let span = |ranges: &[Range<u64>]| ranges.first().zip(ranges.last()).map_or(0..0, |(a, b)| a.start..b.end);
        match (kind, &self.body) {
            (DATA_SECTION, GroupBody::Pages { pages, .. }) => self.header.start..span(pages).end.max(self.front().end),
            (DATA_SECTION, GroupBody::Columns { columns, .. }) => self.header.start..columns.end,
            (TIMES_SECTION, _) => span(&self.times),
            (IDS_SECTION, _) => self.ids.clone(),
            (COUNTS_SECTION, _) if !self.counts_metadata => span(&self.row_counts),
            (METADATA_COUNTS_SECTION, _) if self.counts_metadata => span(&self.row_counts),
            (SEARCH_SECTION, _) => self.key_table.clone(),
            (CLASSES_SECTION, _) => self.classes.clone(),
            (LENGTHS_SECTION, _) => self.line_lengths.clone(),
            _ => 0..0,
        }
    }

    /// Returns a copy with other stream numbers, which must be in the same order for it to be stored.
    pub fn with_streams(&self, renumber: impl Fn(u32) -> u32) -> RowGroupEntry {
        let mut entry = self.clone();
        entry.runs.iter_mut().for_each(|run| run.stream = renumber(run.stream));
        entry
    }

    /// Returns the rows of a page.
    pub fn rows_of_page(&self, page: usize, page_rows: u32) -> Range<u32> {
        let start = (page as u64 * u64::from(page_rows)).min(self.rows.into()) as u32;
        start..start.saturating_add(page_rows).min(self.rows)
    }
}

impl Default for LogPartIndex {
    fn default() -> LogPartIndex {
        LogPartIndex {
            version: FORMAT_VERSION,
            page_rows: 0,
            is_merged: false,
            streams: Arc::default(),
            groups: Vec::new(),
        }
    }
}

impl LogPartIndex {
    pub fn format(&self) -> LogFormat {
        LogFormat::of_version(self.version)
    }

    /// Approximate memory use in bytes.
    pub fn memory_bytes(&self) -> usize {
        let group_bytes = |group: &RowGroupEntry| {
            let ranges = group.page_count() * if self.format() == LogFormat::Pages { 2 } else { 1 };
            size_of::<RowGroupEntry>() + size_of::<GroupRun>() * group.runs.len() + size_of::<Range<u64>>() * ranges
        };
        self.streams.allocated_bytes() + self.groups.iter().map(group_bytes).sum::<usize>()
    }

    pub fn encode(&self, compressor: &mut FrameCompressor) -> Result<Vec<u8>, LogStoreError> {
        let runs: usize = self.groups.iter().map(|group| group.runs.len()).sum();
        let mut body = Vec::with_capacity(self.streams.allocated_bytes() + runs * size_of::<GroupRun>());
        varint::put_varint(&mut body, self.page_rows.into());
        body.push(self.is_merged.into());
        varint::put_varint(&mut body, self.streams.len() as u64);
        self.streams.iter().for_each(|labels| varint::put_bytes(&mut body, labels.as_str().as_bytes()));
        varint::put_varint(&mut body, self.groups.len() as u64);
        for group in &self.groups {
            group.encode(&mut body);
        }
        for group in &self.groups {
            group.encode_appendix(&mut body);
        }
        for RowGroupEntry { line_lengths, .. } in &self.groups {
            varint::put_varint(&mut body, line_lengths.end - line_lengths.start);
        }

        let mut out = vec![FORMAT_VERSION];
        compressor.pack(&mut out, &body)?;
        frame::seal(&mut out, 0);
        Ok(out)
    }

    pub fn decode(data: &[u8]) -> Result<LogPartIndex, LogStoreError> {
        let version = *data.first().ok_or(LogStoreError::Corrupt { why: "the index is empty" })?;
        if version > FORMAT_VERSION {
            return Err(LogStoreError::UnsupportedVersion { version, newest: FORMAT_VERSION });
        }
        if version < OLDEST_FORMAT_VERSION {
            return Err(LogStoreError::corrupt("the index has an invalid version"));
        }
        let packed = frame::open(data)?.get(1..).ok_or(LogStoreError::Corrupt { why: "the index is empty" })?;
        let body = frame::unpack(packed)?;
        let mut cursor = ByteCursor::new(&body);
        let page_rows = u32::try_from(cursor.read_varint()?).ok().filter(|rows| *rows > 0);
        let page_rows = page_rows.ok_or(LogStoreError::Corrupt { why: "pages have no rows" })?;
        let mut index = LogPartIndex { version, page_rows, ..LogPartIndex::default() };
        index.is_merged = index.format().has_columns() && cursor.read_u8()? != 0;
        // A vector that grows by doubling is briefly held twice. Reserved pages that are never touched cost nothing.
        let count = cursor.read_count(1)?;
        let mut streams = LabelSets::with_capacity(count, cursor.len());
        for _ in 0..count {
            let labels = PackedLabels::parse(cursor.read_bytes()?);
            let labels = labels.ok_or(LogStoreError::Corrupt { why: "a label set is malformed" })?;
            if !streams.push(labels) {
                return Err(LogStoreError::corrupt("the label sets have more than 4 GiB"));
            }
        }
        streams.shrink_to_fit();
        index.streams = Arc::new(streams);
        let mut at = PerSection::default();
        for _ in 0..cursor.read_count(1)? {
            let group = RowGroupEntry::decode(&mut cursor, &mut at, &index)?;
            index.groups.push(group);
        }
        // Parts of version 5 can end here.
        if !cursor.is_empty() {
            index.groups.iter_mut().try_for_each(|group| group.decode_appendix(&mut cursor, &mut at))?;
        }
        if !cursor.is_empty() {
            for group in &mut index.groups {
                group.line_lengths = take_range(at.get_mut(LENGTHS_SECTION), &mut cursor)?;
            }
        }
        Ok(index)
    }
}

/// Reads a length and returns the next range of that length. `at` is the end of the range before.
fn take_range(at: &mut u64, cursor: &mut ByteCursor<'_>) -> Result<Range<u64>, LogStoreError> {
    let start = *at;
    *at = start.checked_add(cursor.read_varint()?).ok_or(LogStoreError::Corrupt { why: "a range is too long" })?;
    Ok(start..*at)
}

impl RowGroupEntry {
    fn encode(&self, out: &mut Vec<u8>) {
        varint::put_varint(out, self.rows.into());
        varint::put_varint(out, self.raw_bytes);
        let base = self.times().min;
        varint::put_signed(out, base);
        varint::put_varint(out, self.runs.len() as u64);
        let mut last = 0;
        for run in &self.runs {
            varint::put_varint(out, u64::from(run.stream - last));
            last = run.stream;
            varint::put_varint(out, run.rows.into());
            varint::put_varint(out, run.times.min.wrapping_sub(base) as u64);
            varint::put_varint(out, run.times.max.wrapping_sub(run.times.min) as u64);
        }
        let mut put_len = |range: &Range<u64>| varint::put_varint(out, range.end - range.start);
        // Merges copy no row group of version 5, so the rest of DATA is the columns.
        let front = self.front();
        put_len(&self.header);
        put_len(&(self.header.end..front.end));
        put_len(&(front.end..self.extent(DATA_SECTION).end));
        let row_counts = if self.counts_metadata { Default::default() } else { self.row_counts.clone() };
        for range in self.times.iter().chain(&row_counts).chain([&self.ids]) {
            put_len(range);
        }
    }

    fn encode_appendix(&self, out: &mut Vec<u8>) {
        out.extend(self.checksum.to_le_bytes());
        out.extend(self.key_directory_len.to_le_bytes());
        out.push(self.counts_metadata.into());
        let row_counts = if self.counts_metadata { &self.row_counts[..] } else { &[] };
        for range in [&self.key_table, &self.classes].into_iter().chain(row_counts) {
            varint::put_varint(out, range.end - range.start);
        }
    }

    fn decode_appendix(&mut self, cursor: &mut ByteCursor<'_>, at: &mut PerSection<u64>) -> Result<(), LogStoreError> {
        let has_keys = matches!(self.body, GroupBody::Columns { .. });
        if has_keys {
            self.checksum = u32::from_le_bytes(cursor.read_array()?);
            self.key_directory_len = u32::from_le_bytes(cursor.read_array()?);
        } else {
            cursor.read_slice(2)?;
        }
        self.counts_metadata = cursor.read_u8()? != 0;
        // In version 5, the section has other keys, which are not read.
        let search = take_range(at.get_mut(SEARCH_SECTION), cursor)?;
        self.key_table = if has_keys { search } else { 0..0 };
        self.classes = take_range(at.get_mut(CLASSES_SECTION), cursor)?;
        for counts in self.row_counts.iter_mut().filter(|_| self.counts_metadata) {
            *counts = take_range(at.get_mut(METADATA_COUNTS_SECTION), cursor)?;
        }
        Ok(())
    }

    /// Reads the next row group. `at` has the ends of the row group before in each section.
    fn decode(
        cursor: &mut ByteCursor<'_>,
        at: &mut PerSection<u64>,
        index: &LogPartIndex,
    ) -> Result<RowGroupEntry, LogStoreError> {
        let page_rows = index.page_rows;
        let streams = index.streams.len();
        let rows = u32::try_from(cursor.read_varint()?)
            .map_err(|_| LogStoreError::Corrupt { why: "a row group is too large" })?;
        let mut group = RowGroupEntry { rows, raw_bytes: cursor.read_varint()?, ..RowGroupEntry::default() };
        let base = cursor.read_signed()?;
        let mut last = 0u64;
        let mut counted = 0u64;
        let runs = cursor.read_count(1)?;
        group.runs.reserve_exact(runs);
        for position in 0..runs {
            let step = cursor.read_varint()?;
            last = last.saturating_add(step);
            if last >= streams as u64 || (position > 0 && step == 0) {
                return Err(LogStoreError::corrupt("a row group refers to an unknown stream"));
            }
            let rows = cursor.read_varint()?;
            counted = counted.saturating_add(rows);
            let min = base.wrapping_add(cursor.read_varint()? as i64);
            let max = min.wrapping_add(cursor.read_varint()? as i64);
            let run = GroupRun { stream: last as u32, rows: rows as u32, times: TimeRange::new(min, max) };
            group.runs.push(run);
        }
        if counted != u64::from(rows) {
            return Err(LogStoreError::corrupt("the rows of the streams in a row group do not add up"));
        }
        let pages = rows.div_ceil(page_rows) as usize;
        if pages > cursor.len() {
            return Err(LogStoreError::corrupt("a row group has more pages than the index can hold"));
        }
        let data = at.get_mut(DATA_SECTION);
        group.header = take_range(data, cursor)?;
        let next = take_range(data, cursor)?;
        group.body = match index.format() {
            LogFormat::Pages => {
                let _filter_len = cursor.read_varint()?;
                let pages = (0..pages).map(|_| take_range(data, cursor)).collect::<Result<_, _>>()?;
                GroupBody::Pages { dictionaries: next, pages }
            }
            LogFormat::Columns => GroupBody::Columns { templates: next, columns: take_range(data, cursor)? },
        };
        group.times = (0..pages).map(|_| take_range(at.get_mut(TIMES_SECTION), cursor)).collect::<Result<_, _>>()?;
        for marks in &mut group.row_counts {
            *marks = take_range(at.get_mut(COUNTS_SECTION), cursor)?;
        }
        group.ids = take_range(at.get_mut(IDS_SECTION), cursor)?;
        Ok(group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Labels;

    fn index() -> LogPartIndex {
        let group = |from: u64, min: i64| RowGroupEntry {
            rows: 25,
            raw_bytes: 999,
            runs: vec![
                GroupRun { stream: 0, rows: 5, times: TimeRange::new(min, min + 7) },
                GroupRun { stream: 2, rows: 20, times: TimeRange::new(min + 3, i64::MAX) },
            ],
            header: from..from + 10,
            body: GroupBody::Columns { templates: from + 10..from + 15, columns: from + 15..from + 25 },
            times: (0..3).map(|n| from / 25 * 6 + n * 2..from / 25 * 6 + 2 + n * 2).collect(),
            key_table: from / 25 * 8..from / 25 * 8 + 8,
            key_directory_len: 5,
            checksum: 0x0102_0304,
            classes: 0..0,
            line_lengths: from..from + 25,
            counts_metadata: false,
            row_counts: [from / 25..from / 25 + 1, from / 25 + 1..from / 25 + 1],
            ids: from / 25 * 9..from / 25 * 9 + 9,
        };
        let mut streams = LabelSets::default();
        assert!(["a", "b", "c"].iter().all(|name| streams.push((&Labels::from_pairs([("app", *name)])).into())));
        let groups = vec![group(0, -5), group(25, i64::MIN)];
        LogPartIndex { page_rows: 10, streams: Arc::new(streams), groups, ..LogPartIndex::default() }
    }

    #[test]
    fn an_index_round_trips() {
        let mut compressor = FrameCompressor::new().expect("a context");
        let encoded = index().encode(&mut compressor).expect("encodes");
        assert_eq!(LogPartIndex::decode(&encoded).expect("decodes"), index());
        assert_eq!(index().groups[0].rows_of_page(2, 10), 20..25);
        for len in 0..encoded.len() {
            assert!(LogPartIndex::decode(&encoded[..len]).is_err());
        }
        for at in 0..encoded.len() {
            let mut bytes = encoded.clone();
            bytes[at] ^= 4;
            assert!(LogPartIndex::decode(&bytes).is_err());
        }
        let mut only_sealed = Vec::new();
        frame::seal(&mut only_sealed, 0); // the first byte of the checksum is taken for the version
        assert!(LogPartIndex::decode(&only_sealed).is_err());
        let mut newer = encoded;
        newer[0] = FORMAT_VERSION + 1;
        let text = LogPartIndex::decode(&newer).expect_err("is newer").to_string();
        assert_eq!(text, "the logs of this part have format version 8; this program reads up to 7 and must be updated");
    }
}
