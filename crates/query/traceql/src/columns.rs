//! Finds the columns that have the values of a field, and the rows of them that belong to a span.

mod intrinsics;
mod reader;

pub(crate) use intrinsics::entry_rows;
pub use reader::SpanFieldReader;

use crate::error::TraceqlResult;
use crate::field::{ATTRIBUTE_SCOPES, Intrinsic, SpanField};
use crate::row_set::RowSet;
use crate::value::FieldValue;
use crate::working_memory::WorkingMemory;
use spans::{
    AttributeType, AttributeValues, DictionaryColumn, NumberField, RowLevel, SpanId, SpanKind, SpanStatus, SpanTable,
    TraceFragment,
};
use std::borrow::Cow;
use std::ops::Range;

/// What a column has a row for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ColumnLevel {
    Rows(RowLevel),
    Trace,
}

/// A column that is not read yet.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ColumnSource {
    Attribute { key: usize, value_type: AttributeType },
    Intrinsic(Intrinsic),
}

/// The columns of a field at one level. An attribute has one for each of its types.
pub(crate) struct LevelSources {
    pub level: ColumnLevel,
    pub sources: Vec<ColumnSource>,
}

/// Lists the levels that have a field, without reading a column. The first that has a value for a span counts.
/// The fields of a parent are in the columns of its own.
pub(crate) fn find_sources(table: &dyn SpanTable, field: &SpanField) -> Vec<LevelSources> {
    let (scope, name) = match field {
        SpanField::Parent(field) => return find_sources(table, field),
        SpanField::Intrinsic(intrinsic) => {
            let level = intrinsics::level_of(*intrinsic);
            return vec![LevelSources { level, sources: vec![ColumnSource::Intrinsic(*intrinsic)] }];
        }
        SpanField::Attribute { scope, name } => (scope, name),
    };
    let keys = table.attribute_keys().iter().enumerate();
    let mut keys: Vec<_> =
        keys.filter(|(_, key)| scope.is_none_or(|scope| scope == key.level) && *key.name == **name).collect();
    keys.sort_by_key(|(_, key)| (ATTRIBUTE_SCOPES.iter().position(|(_, level)| *level == key.level), key.value_type));
    let levels = keys.chunk_by(|(_, a), (_, b)| a.level == b.level).map(|keys| LevelSources {
        level: ColumnLevel::Rows(keys[0].1.level),
        sources: keys
            .iter()
            .map(|(at, key)| ColumnSource::Attribute { key: *at, value_type: key.value_type })
            .collect(),
    });
    levels.collect()
}

pub(crate) struct FieldColumn<'a> {
    /// The rows of its level that have a value, unless all have one.
    pub rows: Option<&'a [u32]>,
    pub values: FieldColumnValues<'a>,
}

pub(crate) enum FieldColumnValues<'a> {
    Numbers(Cow<'a, [i64]>, NumberMeaning),
    Dictionary(&'a DictionaryColumn, AttributeType),
    Computed(Vec<FieldValue<'a>>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NumberMeaning {
    Int,
    Double,
    Bool,
    Duration,
    Kind,
    Status,
    SpanId,
}

impl NumberMeaning {
    /// See [`NumberMeaning::keyword_code`].
    pub const KEYWORD_CODES: usize = 8;

    #[inline]
    pub fn value_of(self, number: i64) -> FieldValue<'static> {
        match self {
            NumberMeaning::Int => FieldValue::Int(number),
            NumberMeaning::Double => FieldValue::Double(f64::from_bits(number as u64)),
            NumberMeaning::Bool => FieldValue::Bool(number != 0),
            NumberMeaning::Duration => FieldValue::Duration(number),
            NumberMeaning::Kind => FieldValue::Kind(SpanKind::from_code(number)),
            NumberMeaning::Status => FieldValue::Status(SpanStatus::from_code(number)),
            NumberMeaning::SpanId => FieldValue::SpanId(SpanId(number as u64)),
        }
    }

    pub fn is_keyword(self) -> bool {
        matches!(self, NumberMeaning::Bool | NumberMeaning::Kind | NumberMeaning::Status)
    }

    /// Returns a number below [`NumberMeaning::KEYWORD_CODES`] that stands for the same keyword.
    #[inline]
    pub fn keyword_code(number: i64) -> usize {
        (number as u64).min(NumberMeaning::KEYWORD_CODES as u64 - 1) as usize
    }
}

impl<'a> FieldColumn<'a> {
    pub fn load(
        table: &'a dyn SpanTable,
        source: ColumnSource,
        memory: &mut WorkingMemory<'_>,
    ) -> TraceqlResult<FieldColumn<'a>> {
        let column = match source {
            ColumnSource::Attribute { key, .. } => table.attribute(key)?,
            ColumnSource::Intrinsic(intrinsic) => {
                return Ok(FieldColumn { rows: None, values: intrinsics::load(table, intrinsic, memory)? });
            }
        };
        let meaning = match column.value_type {
            AttributeType::Double => NumberMeaning::Double,
            AttributeType::Bool => NumberMeaning::Bool,
            _ => NumberMeaning::Int,
        };
        let values = match &column.values {
            AttributeValues::Numbers(numbers) => FieldColumnValues::Numbers(numbers.into(), meaning),
            AttributeValues::Dictionary(dictionary) => FieldColumnValues::Dictionary(dictionary, column.value_type),
        };
        Ok(FieldColumn { rows: Some(&column.rows), values })
    }

    #[inline]
    pub fn value_at(&self, position: usize) -> FieldValue<'a> {
        match &self.values {
            FieldColumnValues::Numbers(numbers, meaning) => meaning.value_of(numbers[position]),
            FieldColumnValues::Dictionary(column, value_type) => value_type.decode(column.bytes_at(position)).into(),
            FieldColumnValues::Computed(values) => values[position],
        }
    }

    /// Returns the rows of its level that have a value.
    pub fn present_rows(&self) -> RowSet {
        match (self.rows, &self.values) {
            (Some(rows), _) => {
                RowSet::from_rows(rows.last().map_or(0, |last| *last as usize + 1), rows.iter().copied())
            }
            (None, FieldColumnValues::Numbers(numbers, _)) => RowSet::all(numbers.len()),
            (None, FieldColumnValues::Dictionary(column, _)) => RowSet::all(column.codes.len()),
            (None, FieldColumnValues::Computed(values)) => RowSet::all(values.len()),
        }
    }
}

/// Relates spans to the rows of a level.
pub(crate) enum LevelMap<'a> {
    Spans,
    /// For each span, the row of its resource or scope.
    Shared(&'a [i64]),
    /// For each span, its first event or link, and then their total.
    Children(Vec<u32>),
    Traces(&'a [TraceFragment]),
}

impl<'a> LevelMap<'a> {
    pub fn load(
        table: &'a dyn SpanTable,
        level: ColumnLevel,
        memory: &mut WorkingMemory<'_>,
    ) -> TraceqlResult<LevelMap<'a>> {
        let counts = match level {
            ColumnLevel::Trace => return Ok(LevelMap::Traces(table.fragments()?)),
            ColumnLevel::Rows(RowLevel::Span) => return Ok(LevelMap::Spans),
            ColumnLevel::Rows(RowLevel::Resource) => {
                return Ok(LevelMap::Shared(table.numbers(NumberField::Resource)?));
            }
            ColumnLevel::Rows(RowLevel::Scope) => return Ok(LevelMap::Shared(table.numbers(NumberField::Scope)?)),
            ColumnLevel::Rows(RowLevel::Event) => table.numbers(NumberField::EventCount)?,
            ColumnLevel::Rows(RowLevel::Link) => table.numbers(NumberField::LinkCount)?,
        };
        memory.charge::<u32>(counts.len())?;
        Ok(LevelMap::Children(spans::row_starts(counts)))
    }

    #[inline]
    pub fn rows_of(&self, span: u32) -> Range<u32> {
        let row = match self {
            LevelMap::Spans => span,
            LevelMap::Shared(rows) => rows[span as usize] as u32,
            LevelMap::Children(starts) => return starts[span as usize]..starts[span as usize + 1],
            LevelMap::Traces(fragments) => fragments.partition_point(|fragment| fragment.rows.end <= span) as u32,
        };
        row..row + 1
    }

    /// Returns the spans that have any of these rows.
    pub fn spans_of(&self, rows: RowSet) -> RowSet {
        let mut spans = RowSet::default();
        match self {
            LevelMap::Spans => return rows,
            LevelMap::Shared(shared) => return RowSet::from_values(shared, |row| rows.contains(row as u32)),
            LevelMap::Children(starts) => {
                let mut span = 0;
                for row in rows.iter() {
                    while starts[span + 1] <= row {
                        span += 1;
                    }
                    spans.insert(span as u32);
                }
            }
            LevelMap::Traces(fragments) => {
                rows.iter().for_each(|fragment| spans.insert_range(fragments[fragment as usize].rows.clone()));
            }
        }
        spans
    }
}
