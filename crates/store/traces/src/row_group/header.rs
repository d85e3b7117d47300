//! The header of a row group: its numbers of rows, the keys of its attributes, and where each column is.

use super::column_id::SpanColumnId;
use super::meta::SpanGroupEntry;
use crate::column::{ColumnOutput, read_packed};
use crate::error::{TraceStoreError, require};
use crate::sections::{PerSpanSection, SpanSection, take_range};
use block::codecs::frame;
use encoding::cursor::ByteCursor;
use encoding::varint;
use spans::{AttributeKey, AttributeType, RowLevel};
use std::ops::Range;

/// Columns up to this size are stored in the header. They need no read and no checksum of their own there, and are
/// compressed together.
pub const MAX_INLINE_BYTES: usize = 96;

/// A column's location is its length times this, plus 0 for the header or 1 + its position in
/// [`SpanSection::OF_COLUMNS`].
const PLACES: u64 = 4;

pub type RowCounts = [usize; RowLevel::ALL.len()];

pub struct SpanGroupHeader {
    pub row_counts: RowCounts,
    /// Strictly ascending.
    pub keys: Vec<AttributeKey>,
    locations: Vec<ColumnLocation>,
    inline_columns: Vec<u8>,
}

pub struct ColumnLocation {
    /// `None` for the header.
    pub section: Option<SpanSection>,
    /// Within the whole section and with the checksum, or within the inline columns.
    pub range: Range<u64>,
}

impl SpanGroupHeader {
    pub fn decode(sealed: &[u8], entry: &SpanGroupEntry) -> Result<SpanGroupHeader, TraceStoreError> {
        let content = read_packed(&mut ByteCursor::new(frame::open(sealed)?))?;
        let cursor = &mut ByteCursor::new(&content);
        let mut row_counts = RowCounts::default();
        for count in &mut row_counts {
            *count = cursor.read_at_most(entry.max_values())?;
        }
        let spans = row_counts[RowLevel::Span as usize];
        require(spans == entry.meta.spans as usize, "a row group has more or fewer spans than the index states")?;
        let keys = (0..cursor.read_count(3)?).map(|_| read_key(cursor)).collect::<Result<Vec<_>, _>>()?;
        require(keys.is_sorted_by(|a, b| a < b), "the keys of attributes are not sorted")?;
        let inline_columns = cursor.read_bytes()?.to_vec();
        let locations = read_locations(cursor, keys.len(), inline_columns.len(), entry)?;
        Ok(SpanGroupHeader { row_counts, keys, locations, inline_columns })
    }

    pub fn location(&self, column: SpanColumnId) -> &ColumnLocation {
        &self.locations[column.position(self.keys.len())]
    }

    pub fn inline_column(&self, range: &Range<u64>) -> &[u8] {
        &self.inline_columns[range.start as usize..range.end as usize]
    }

    pub fn memory_bytes(&self) -> usize {
        let names: usize = self.keys.iter().map(|key| key.name.len()).sum();
        names + size_of_val(&self.keys[..]) + size_of_val(&self.locations[..]) + self.inline_columns.len()
    }
}

fn read_key(cursor: &mut ByteCursor<'_>) -> Result<AttributeKey, TraceStoreError> {
    let level = RowLevel::ALL[cursor.read_at_most(RowLevel::ALL.len() - 1)?];
    let value_type = AttributeType::ALL[cursor.read_at_most(AttributeType::ALL.len() - 1)?];
    Ok(AttributeKey { level, name: cursor.read_text()?.into(), value_type })
}

fn read_locations(
    cursor: &mut ByteCursor<'_>,
    key_count: usize,
    inline_bytes: usize,
    entry: &SpanGroupEntry,
) -> Result<Vec<ColumnLocation>, TraceStoreError> {
    let mut offsets = entry.ranges.clone().map(|range| range.start);
    let mut inline_offset = 0;
    let mut locations = Vec::new();
    for _ in SpanColumnId::all(key_count) {
        let location = cursor.read_varint()?;
        let section = (location % PLACES).checked_sub(1).map(|place| SpanSection::OF_COLUMNS[place as usize]);
        let offset = section.map_or(&mut inline_offset, |section| &mut offsets[section as usize]);
        locations.push(ColumnLocation { section, range: take_range(offset, location / PLACES)? });
    }
    let is_filled = |section: &SpanSection| offsets[*section as usize] == entry.ranges[*section as usize].end;
    let are_all_filled = SpanSection::OF_COLUMNS.iter().all(is_filled) && inline_offset == inline_bytes as u64;
    require(are_all_filled, "the columns of a row group do not have their stated lengths")?;
    Ok(locations)
}

/// Distributes columns, which come in stored order, over the header and the sections.
#[derive(Default)]
pub struct SpanGroupAssembler {
    sections: PerSpanSection<Vec<u8>>,
    locations: Vec<u8>,
    inline_columns: Vec<u8>,
}

impl SpanGroupAssembler {
    pub fn push_column(&mut self, section: SpanSection, column: &[u8]) {
        let place = SpanSection::OF_COLUMNS.iter().position(|other| *other == section);
        let location = match place.filter(|_| column.len() > MAX_INLINE_BYTES) {
            Some(place) => {
                let out = &mut self.sections[section as usize];
                let start = out.len();
                out.extend_from_slice(column);
                frame::seal(out, start);
                (out.len() - start) as u64 * PLACES + 1 + place as u64
            }
            None => {
                self.inline_columns.extend_from_slice(column);
                column.len() as u64 * PLACES
            }
        };
        varint::put_varint(&mut self.locations, location);
    }

    /// The bytes so far, without the inline columns.
    pub fn column_bytes(&self) -> u64 {
        self.sections.iter().map(|section| section.len() as u64).sum()
    }

    /// Returns all sections. That of filters is empty.
    pub fn finish(
        mut self,
        out: &mut ColumnOutput,
        row_counts: RowCounts,
        keys: &[AttributeKey],
    ) -> Result<PerSpanSection<Vec<u8>>, TraceStoreError> {
        let mut content = Vec::new();
        for count in row_counts.into_iter().chain([keys.len()]) {
            varint::put_varint(&mut content, count as u64);
        }
        for key in keys {
            content.extend([key.level as u8, key.value_type as u8]);
            varint::put_bytes(&mut content, key.name.as_bytes());
        }
        varint::put_bytes(&mut content, &self.inline_columns);
        content.extend_from_slice(&self.locations);
        out.bytes.clear();
        out.put_packed(&content)?;
        frame::seal(&mut out.bytes, 0);
        self.sections[SpanSection::Headers as usize] = out.bytes.clone();
        Ok(self.sections)
    }
}
