//! Reads a row group as a table of spans, one column at a time.

use super::column_id::SpanColumnId;
use super::header::SpanGroupHeader;
use super::meta::{SpanGroupEntry, SpanGroupMeta};
use super::text_filter::SpanTextFilter;
use crate::column::shapes::{ShapeBounds, ShapeIndex};
use crate::column::{codes, dictionary, doubles, numbers, shapes, sum_lengths, tree};
use crate::error::{TraceStoreError, require};
use crate::sections::{SpanSection, read_range};
use block::PartSections;
use block::codecs::frame;
use encoding::cursor::ByteCursor;
use model::TimeRange;
use spans::{
    AttributeColumn, AttributeKey, AttributeShapes, AttributeType, AttributeValues, ColumnResult, DictionaryColumn,
    NumberField, RowLevel, SpanColumns, SpanTable, SpanTree, TextField, TraceFragment, TraceId,
};
use std::borrow::Cow;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

/// An opened row group. Each column is read, checked and decoded when it is first requested, which may block.
///
/// Its attribute keys are sorted, and some row has each of them. Its errors contain a [`TraceStoreError`].
pub struct StoredSpans {
    sections: Arc<dyn PartSections>,
    decoded: Arc<DecodedColumns>,
}

/// The header of a row group and the columns that were requested so far. It cannot read, so a cache can keep it beyond
/// the query that opened it; see [`crate::TracePartReader::row_group_with`].
pub struct DecodedColumns {
    entry: SpanGroupEntry,
    header: SpanGroupHeader,
    memory_bytes: AtomicUsize,
    filter: OnceLock<SpanTextFilter>,
    fragments: OnceLock<Vec<TraceFragment>>,
    tree: OnceLock<SpanTree>,
    numbers: [OnceLock<Vec<i64>>; NumberField::ALL.len()],
    texts: [OnceLock<DictionaryColumn>; TextField::ALL.len()],
    shapes: [OnceLock<AttributeShapes>; RowLevel::ALL.len()],
    shape_indexes: [OnceLock<ShapeIndex>; RowLevel::ALL.len()],
    attributes: Vec<OnceLock<AttributeColumn>>,
}

impl DecodedColumns {
    fn new(entry: SpanGroupEntry, header: SpanGroupHeader) -> DecodedColumns {
        let attributes: Vec<_> = header.keys.iter().map(|_| OnceLock::new()).collect();
        let memory_bytes = size_of::<DecodedColumns>() + header.memory_bytes() + size_of_val(&attributes[..]);
        DecodedColumns {
            entry,
            header,
            memory_bytes: memory_bytes.into(),
            filter: OnceLock::new(),
            fragments: OnceLock::new(),
            tree: OnceLock::new(),
            numbers: Default::default(),
            texts: Default::default(),
            shapes: Default::default(),
            shape_indexes: Default::default(),
            attributes,
        }
    }

    /// Approximate memory use in bytes. It grows with each column that is decoded.
    pub fn memory_bytes(&self) -> usize {
        self.memory_bytes.load(Relaxed)
    }

    /// Returns the value of a cell, after decoding it and counting its memory if needed. An error is not remembered.
    fn get_or_decode<'c, T>(
        &self,
        cell: &'c OnceLock<T>,
        memory_bytes: impl FnOnce(&T) -> usize,
        decode: impl FnOnce() -> Result<T, TraceStoreError>,
    ) -> ColumnResult<&'c T> {
        if let Some(value) = cell.get() {
            return Ok(value);
        }
        let value = decode()?;
        Ok(cell.get_or_init(|| {
            self.memory_bytes.fetch_add(memory_bytes(&value), Relaxed);
            value
        }))
    }
}

impl StoredSpans {
    /// Reads the header.
    pub(crate) fn open(
        sections: Arc<dyn PartSections>,
        entry: SpanGroupEntry,
    ) -> Result<Arc<StoredSpans>, TraceStoreError> {
        let header = SpanGroupHeader::decode(&entry.read(&*sections, SpanSection::Headers)?, &entry)?;
        Ok(StoredSpans::resume(sections, Arc::new(DecodedColumns::new(entry, header))))
    }

    pub(crate) fn resume(sections: Arc<dyn PartSections>, decoded: Arc<DecodedColumns>) -> Arc<StoredSpans> {
        Arc::new(StoredSpans { sections, decoded })
    }

    pub fn meta(&self) -> &SpanGroupMeta {
        &self.decoded.entry.meta
    }

    pub fn decoded(&self) -> &Arc<DecodedColumns> {
        &self.decoded
    }

    /// See [`DecodedColumns::memory_bytes`].
    pub fn memory_bytes(&self) -> usize {
        self.decoded.memory_bytes()
    }

    /// Returns the values of an attribute without their rows, which saves reading the shapes. They are not kept.
    pub fn attribute_values(&self, key: usize) -> Result<Cow<'_, AttributeValues>, TraceStoreError> {
        match self.decoded.attributes[key].get() {
            Some(column) => Ok(Cow::Borrowed(&column.values)),
            None => self.read_attribute_values(key).map(Cow::Owned),
        }
    }

    /// Checks the checksums of all columns.
    pub(crate) fn check_columns(&self) -> Result<(), TraceStoreError> {
        SpanColumnId::all(self.attribute_keys().len()).try_for_each(|column| self.read_column(column, |_| Ok(())))
    }

    /// Returns the names and sizes of the columns that are not in the header.
    pub(crate) fn column_sizes(&self) -> impl Iterator<Item = (String, u64)> {
        let header = &self.decoded.header;
        SpanColumnId::all(header.keys.len()).filter_map(|column| {
            let location = header.location(column);
            location.section.map(|_| (column.name(&header.keys), location.range.end - location.range.start))
        })
    }

    fn rows(&self, level: RowLevel) -> usize {
        self.decoded.header.row_counts[level as usize]
    }

    fn read_column<T>(
        &self,
        column: SpanColumnId,
        decode: impl FnOnce(&mut ByteCursor<'_>) -> Result<T, TraceStoreError>,
    ) -> Result<T, TraceStoreError> {
        let header = &self.decoded.header;
        let location = header.location(column);
        match location.section {
            Some(section) => {
                let sealed = read_range(&*self.sections, section.kind(), location.range.clone())?;
                decode(&mut ByteCursor::new(frame::open(&sealed)?))
            }
            None => decode(&mut ByteCursor::new(header.inline_column(&location.range))),
        }
    }

    fn decode_numbers(&self, field: NumberField, cursor: &mut ByteCursor<'_>) -> Result<Vec<i64>, TraceStoreError> {
        match field {
            NumberField::ParentId => tree::read_parent_ids(cursor, self.tree()?, self.numbers(NumberField::SpanId)?),
            NumberField::Start => self.decode_starts(cursor),
            NumberField::Resource => self.decode_references(RowLevel::Resource, cursor),
            NumberField::Scope => self.decode_references(RowLevel::Scope, cursor),
            NumberField::EventCount => self.decode_counts(RowLevel::Event, cursor),
            NumberField::LinkCount => self.decode_counts(RowLevel::Link, cursor),
            _ => numbers::read(cursor, self.rows(field.level())),
        }
    }

    fn decode_starts(&self, cursor: &mut ByteCursor<'_>) -> Result<Vec<i64>, TraceStoreError> {
        let mut starts = numbers::read(cursor, self.rows(RowLevel::Span))?;
        let mut before = self.meta().starts.min;
        for start in &mut starts {
            *start = before.wrapping_add(*start);
            before = *start;
        }
        Ok(starts)
    }

    fn decode_references(&self, level: RowLevel, cursor: &mut ByteCursor<'_>) -> Result<Vec<i64>, TraceStoreError> {
        let rows = codes::read(cursor, self.rows(RowLevel::Span), self.rows(level))?;
        Ok(rows.into_iter().map(i64::from).collect())
    }

    fn decode_counts(&self, level: RowLevel, cursor: &mut ByteCursor<'_>) -> Result<Vec<i64>, TraceStoreError> {
        let counts = numbers::read(cursor, self.rows(RowLevel::Span))?;
        let total = self.rows(level);
        require(sum_lengths(&counts, total) == Some(total), "spans have more or fewer events or links than stated")?;
        Ok(counts)
    }

    fn read_attribute_values(&self, key: usize) -> Result<AttributeValues, TraceStoreError> {
        let AttributeKey { level, value_type, .. } = self.attribute_keys()[key];
        self.read_column(SpanColumnId::Attribute(key), |cursor| {
            let count = cursor.read_at_most(self.rows(level))?;
            Ok(match value_type {
                AttributeType::Int | AttributeType::Bool => AttributeValues::Numbers(numbers::read(cursor, count)?),
                AttributeType::Double => AttributeValues::Numbers(doubles::read(cursor, count)?),
                AttributeType::Text | AttributeType::Encoded => {
                    AttributeValues::Dictionary(dictionary::read(cursor, count)?)
                }
            })
        })
    }

    fn read_attribute(&self, key: usize) -> Result<AttributeColumn, TraceStoreError> {
        let AttributeKey { level, value_type, .. } = self.attribute_keys()[key];
        let shapes = self.shapes(level)?;
        let cell = &self.decoded.shape_indexes[level as usize];
        let index = self.decoded.get_or_decode(cell, ShapeIndex::memory_bytes, || Ok(ShapeIndex::new(shapes)))?;
        let rows = index.rows_of(key as u32, &shapes.codes);
        let values = self.read_attribute_values(key)?;
        let count = match &values {
            AttributeValues::Numbers(numbers) => numbers.len(),
            AttributeValues::Dictionary(column) => column.codes.len(),
        };
        require(count == rows.len(), "an attribute has more or fewer values than rows")?;
        Ok(AttributeColumn { value_type, rows, values })
    }

    pub(super) fn read_filter(&self) -> Result<SpanTextFilter, TraceStoreError> {
        SpanTextFilter::decode(&self.decoded.entry.read(&*self.sections, SpanSection::Filters)?)
    }

    pub(crate) fn read_trace_ids(&self) -> Result<Vec<TraceId>, TraceStoreError> {
        self.read_column(SpanColumnId::TraceIds, |cursor| tree::read_trace_ids(cursor, self.meta().traces as usize))
    }

    fn read_fragments(&self) -> Result<Vec<TraceFragment>, TraceStoreError> {
        let ids = self.read_trace_ids()?;
        let starts = self.numbers(NumberField::Start)?;
        let durations = self.numbers(NumberField::Duration)?;
        let fragments =
            self.read_column(SpanColumnId::Tree, |cursor| tree::read_fragment_rows(cursor, ids.len(), starts.len()))?;
        let fragments = ids.into_iter().zip(fragments).map(|(id, tree::FragmentRows { rows, rooted_rows })| {
            let positions = rows.start as usize..rows.end as usize;
            let times = times_of(&starts[positions.clone()], &durations[positions]);
            TraceFragment { id, rows, rooted_rows, times }
        });
        Ok(fragments.collect())
    }
}

fn times_of(starts: &[i64], durations: &[i64]) -> TimeRange {
    let ends = starts.iter().zip(durations).map(|(start, duration)| start.saturating_add(0.max(*duration)));
    TimeRange::new(starts.iter().copied().fold(i64::MAX, i64::min), ends.fold(i64::MIN, i64::max))
}

fn attribute_memory_bytes(column: &AttributeColumn) -> usize {
    let values = match &column.values {
        AttributeValues::Numbers(numbers) => size_of_val(&numbers[..]),
        AttributeValues::Dictionary(column) => dictionary::memory_bytes(column),
    };
    values + size_of_val(&column.rows[..])
}

impl SpanColumns for StoredSpans {
    fn row_count(&self, level: RowLevel) -> ColumnResult<usize> {
        Ok(self.rows(level))
    }

    fn numbers(&self, field: NumberField) -> ColumnResult<&[i64]> {
        let read = || self.read_column(SpanColumnId::Number(field), |cursor| self.decode_numbers(field, cursor));
        let cell = &self.decoded.numbers[field as usize];
        self.decoded.get_or_decode(cell, |numbers| size_of_val(&numbers[..]), read).map(Vec::as_slice)
    }

    fn texts(&self, field: TextField) -> ColumnResult<&DictionaryColumn> {
        self.decoded.get_or_decode(&self.decoded.texts[field as usize], dictionary::memory_bytes, || {
            self.read_column(SpanColumnId::Text(field), |cursor| dictionary::read(cursor, self.rows(field.level())))
        })
    }

    fn attribute_keys(&self) -> &[AttributeKey] {
        &self.decoded.header.keys
    }

    fn attribute(&self, key: usize) -> ColumnResult<&AttributeColumn> {
        self.decoded.get_or_decode(&self.decoded.attributes[key], attribute_memory_bytes, || self.read_attribute(key))
    }

    fn shapes(&self, level: RowLevel) -> ColumnResult<&AttributeShapes> {
        self.decoded.get_or_decode(&self.decoded.shapes[level as usize], shapes::memory_bytes, || {
            let max_values = self.decoded.entry.max_values();
            let bounds = ShapeBounds { level, rows: self.rows(level), keys: self.attribute_keys(), max_values };
            self.read_column(SpanColumnId::Shapes(level), |cursor| shapes::read(cursor, &bounds))
        })
    }

    fn may_have_text(&self, text: &str) -> ColumnResult<bool> {
        let read = || self.read_filter();
        Ok(self.decoded.get_or_decode(&self.decoded.filter, SpanTextFilter::memory_bytes, read)?.may_contain(text))
    }
}

impl SpanTable for StoredSpans {
    fn fragments(&self) -> ColumnResult<&[TraceFragment]> {
        let cell = &self.decoded.fragments;
        self.decoded.get_or_decode(cell, |all| size_of_val(&all[..]), || self.read_fragments()).map(Vec::as_slice)
    }

    fn tree(&self) -> ColumnResult<&SpanTree> {
        let SpanGroupMeta { spans, traces, .. } = *self.meta();
        let decode = |cursor: &mut ByteCursor<'_>| tree::read_tree(cursor, traces as usize, spans as usize);
        let memory_bytes = |tree: &SpanTree| size_of_val(&tree.parents[..]) + size_of_val(&tree.descendants[..]);
        self.decoded.get_or_decode(&self.decoded.tree, memory_bytes, || self.read_column(SpanColumnId::Tree, decode))
    }
}
