//! Encodes a table of spans as a row group.

use super::column_id::SpanColumnId;
use super::encoded::EncodedRowGroup;
use super::header::{MAX_INLINE_BYTES, RowCounts, SpanGroupAssembler};
use super::meta::{self, MAX_VALUES_PER_BYTE};
use super::text_filter::TextFilterBuilder;
use super::verify;
use crate::broken_encoder::is_broken;
use crate::column::{ColumnOutput, codes, dictionary, doubles, numbers, shapes, tree};
use crate::error::TraceStoreError;
use crate::sections::SpanSection;
use block::EncodingForm;
use bytes::Bytes;
use model::Signal;
use spans::{AttributeKey, AttributeType, AttributeValues, DictionaryColumn, NumberField, RowLevel, SpanTable};

/// What a row of each level takes in OTLP besides its texts and attributes, in bytes.
const RAW_ROW_BYTES: RowCounts = [68, 13, 30, 8, 10];
/// The same for an attribute, besides its name and its text.
const RAW_ATTRIBUTE_BYTES: usize = 8;

/// Encodes all spans of a table as one row group, however many there are, and reads it back. The table must be in
/// memory.
///
/// # Errors
/// Not even the plain form reads back, or the distinct values of a column have more than 4 GiB.
pub fn encode_row_group(table: &dyn SpanTable) -> Result<EncodedRowGroup, TraceStoreError> {
    block::encode_with_fallback(Signal::Traces, |form| encode_in_form(table, form))
}

pub(super) fn encode_in_form(table: &dyn SpanTable, form: EncodingForm) -> Result<EncodedRowGroup, TraceStoreError> {
    let group = SpanGroupEncoder::new(table, form)?.encode()?;
    verify::compare_tables(table, &*group.spans()?)?;
    Ok(group)
}

struct SpanGroupEncoder<'t> {
    table: &'t dyn SpanTable,
    row_counts: RowCounts,
    /// The keys that some row has, sorted.
    keys: Vec<AttributeKey>,
    /// The position in the table of each of `keys`.
    table_keys: Vec<usize>,
    /// The reverse of `table_keys`.
    stored_keys: Vec<u32>,
    out: ColumnOutput,
    filter: TextFilterBuilder,
    attribute_count: usize,
    raw_bytes: usize,
}

impl<'t> SpanGroupEncoder<'t> {
    fn new(table: &'t dyn SpanTable, form: EncodingForm) -> Result<SpanGroupEncoder<'t>, TraceStoreError> {
        let all_keys = table.attribute_keys();
        let mut row_counts = RowCounts::default();
        let mut is_used = vec![false; all_keys.len()];
        for level in RowLevel::ALL {
            row_counts[level as usize] = table.row_count(level)?;
            table.shapes(level)?.shapes.iter().flatten().for_each(|key| is_used[*key as usize] = true);
        }
        let mut table_keys: Vec<usize> = (0..all_keys.len()).filter(|key| is_used[*key]).collect();
        table_keys.sort_by_key(|key| &all_keys[*key]);
        let mut stored_keys = vec![0; all_keys.len()];
        for (stored, key) in table_keys.iter().enumerate() {
            stored_keys[*key] = stored as u32;
        }
        Ok(SpanGroupEncoder {
            keys: table_keys.iter().map(|key| all_keys[*key].clone()).collect(),
            raw_bytes: row_counts.iter().zip(RAW_ROW_BYTES).map(|(rows, bytes)| rows * bytes).sum(),
            out: ColumnOutput::new(form)?,
            filter: TextFilterBuilder::default(),
            attribute_count: 0,
            table,
            row_counts,
            table_keys,
            stored_keys,
        })
    }

    fn encode(mut self) -> Result<EncodedRowGroup, TraceStoreError> {
        let mut assembler = SpanGroupAssembler::default();
        for column in SpanColumnId::all(self.keys.len()) {
            self.out.bytes.clear();
            self.put_column(column, assembler.column_bytes())?;
            assembler.push_column(column.section(&self.keys), &self.out.bytes);
        }
        let mut sections = assembler.finish(&mut self.out, self.row_counts, &self.keys)?;
        sections[SpanSection::Filters as usize] = self.filter.finish(self.out.form);
        Ok(EncodedRowGroup {
            meta: verify::describe(self.table, self.raw_bytes as u64)?,
            sections: sections.map(|bytes| Bytes::from(bytes.into_boxed_slice())),
            trace_hashes: self.table.fragments()?.iter().map(|fragment| fragment.id.stable_hash()).collect(),
        })
    }

    fn put_column(&mut self, column: SpanColumnId, earlier_bytes: u64) -> Result<(), TraceStoreError> {
        let table = self.table;
        match column {
            SpanColumnId::TraceIds => tree::put_trace_ids(&mut self.out, table.fragments()?),
            SpanColumnId::Tree => tree::put_tree(&mut self.out, table.fragments()?, table.tree()?),
            SpanColumnId::Number(field) => self.put_numbers(field),
            SpanColumnId::Text(field) => self.put_dictionary(table.texts(field)?, AttributeType::Text),
            SpanColumnId::Shapes(level) => shapes::put(&mut self.out, table.shapes(level)?, &self.stored_keys),
            SpanColumnId::Attribute(key) => self.put_attribute(key),
            SpanColumnId::Padding => {
                self.put_padding(earlier_bytes);
                Ok(())
            }
        }
    }

    fn put_numbers(&mut self, field: NumberField) -> Result<(), TraceStoreError> {
        let SpanGroupEncoder { table, out, row_counts, .. } = self;
        let values = table.numbers(field)?;
        match field {
            NumberField::ParentId => {
                tree::put_parent_ids(out, values, table.tree()?, table.numbers(NumberField::SpanId)?)
            }
            NumberField::Start => {
                let mut before = values.iter().copied().min().unwrap_or(0);
                let steps = values.iter().map(|start| start.wrapping_sub(std::mem::replace(&mut before, *start)));
                numbers::put(out, &steps.collect::<Vec<_>>())
            }
            NumberField::Resource | NumberField::Scope => {
                let level = if field == NumberField::Resource { RowLevel::Resource } else { RowLevel::Scope };
                let rows: Vec<u32> = values.iter().map(|row| *row as u32).collect();
                codes::put(out, &rows, row_counts[level as usize])
            }
            NumberField::Duration if out.form == EncodingForm::Compact && is_broken("columns") => {
                numbers::put(out, &values.iter().map(|duration| duration ^ 1).collect::<Vec<_>>())
            }
            _ => numbers::put(out, values),
        }
    }

    fn put_dictionary(&mut self, column: &DictionaryColumn, value_type: AttributeType) -> Result<(), TraceStoreError> {
        self.filter.add_values(&column.values, value_type);
        let lengths: Vec<usize> = column.values.iter().map(<[u8]>::len).collect();
        self.raw_bytes += column.codes.iter().map(|code| lengths[*code as usize]).sum::<usize>();
        dictionary::put(&mut self.out, column)
    }

    fn put_attribute(&mut self, key: usize) -> Result<(), TraceStoreError> {
        let table = self.table;
        let column = table.attribute(self.table_keys[key])?;
        self.attribute_count += column.rows.len();
        self.raw_bytes += column.rows.len() * (self.keys[key].name.len() + RAW_ATTRIBUTE_BYTES);
        self.out.put_count(column.rows.len());
        match (&column.values, column.value_type) {
            (AttributeValues::Numbers(bits), AttributeType::Double) => doubles::put(&mut self.out, bits),
            (AttributeValues::Numbers(values), _) => numbers::put(&mut self.out, values),
            (AttributeValues::Dictionary(values), value_type) => self.put_dictionary(values, value_type),
        }
    }

    fn put_padding(&mut self, earlier_bytes: u64) {
        let values = self.row_counts.into_iter().fold(self.attribute_count, usize::max);
        let excess = values.saturating_sub(meta::max_values(earlier_bytes));
        if excess > 0 {
            self.out.bytes.resize(excess.div_ceil(MAX_VALUES_PER_BYTE).max(MAX_INLINE_BYTES + 1), 0);
        }
    }
}
