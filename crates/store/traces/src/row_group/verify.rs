//! Checks that a row group has the spans that were encoded, and those that the index describes.

use super::column_id::SpanColumnId;
use super::meta::SpanGroupMeta;
use super::stored_spans::StoredSpans;
use super::text_filter::SpanTextFilter;
use crate::error::{TraceStoreError, require};
use model::TimeRange;
use spans::{
    AttributeKey, AttributeShapes, AttributeType, AttributeValues, ColumnResult, DictionaryColumn, NumberField,
    RowLevel, SpanColumns, SpanTable, TextField,
};

/// Returns what the index says about a table.
pub fn describe(table: &dyn SpanTable, raw_bytes: u64) -> ColumnResult<SpanGroupMeta> {
    let fragments = table.fragments()?;
    let starts = table.numbers(NumberField::Start)?;
    Ok(SpanGroupMeta {
        spans: starts.len() as u32,
        traces: fragments.len() as u32,
        raw_bytes,
        starts: starts.iter().map(|start| TimeRange::new(*start, *start)).fold(TimeRange::EMPTY, TimeRange::union),
        times: fragments.iter().map(|fragment| fragment.times).fold(TimeRange::EMPTY, TimeRange::union),
    })
}

pub fn check_meta(stored: &StoredSpans) -> Result<(), TraceStoreError> {
    let found = describe(stored, stored.meta().raw_bytes)?;
    require(found == *stored.meta(), "a row group has other times than the index states")
}

/// Decodes all of a row group, and fails unless it has the spans of `original` and its filter passes their texts.
pub fn compare_tables(original: &dyn SpanTable, stored: &StoredSpans) -> Result<(), TraceStoreError> {
    let filter = stored.read_filter()?;
    for column in SpanColumnId::all(0) {
        let is_equal = match column {
            SpanColumnId::TraceIds => original.fragments()? == stored.fragments()?,
            SpanColumnId::Tree => original.tree()? == stored.tree()?,
            SpanColumnId::Number(field) => original.numbers(field)? == stored.numbers(field)?,
            SpanColumnId::Text(field) => original.texts(field)? == stored.texts(field)?,
            SpanColumnId::Shapes(level) => {
                original.shapes(level)?.codes == stored.shapes(level)?.codes
                    && keys_of_shapes(original, level)? == keys_of_shapes(stored, level)?
            }
            SpanColumnId::Attribute(_) | SpanColumnId::Padding => true,
        };
        if !is_equal {
            return Err(TraceStoreError::differs_in(column.name(&[])));
        }
    }
    for field in TextField::ALL {
        check_filter(&filter, original.texts(field)?, AttributeType::Text)?;
    }
    compare_attributes(original, stored, &filter)
}

/// Holds one decoded column at a time. The rows of an attribute are not stored: they follow from the shapes, which must
/// have been compared, and which must list a key once for each of its values.
fn compare_attributes(
    original: &dyn SpanTable,
    stored: &StoredSpans,
    filter: &SpanTextFilter,
) -> Result<(), TraceStoreError> {
    let stored_keys = stored.attribute_keys();
    let row_counts = count_rows_of_keys(stored)?;
    for (position, key) in original.attribute_keys().iter().enumerate() {
        let column = original.attribute(position)?;
        let is_equal = match stored_keys.binary_search(key) {
            Ok(stored_position) => {
                column.rows.len() == row_counts[stored_position]
                    && column.values == *stored.attribute_values(stored_position)?
            }
            Err(_) => column.rows.is_empty(),
        };
        if !is_equal {
            return Err(TraceStoreError::differs_in(SpanColumnId::Attribute(position).name(original.attribute_keys())));
        }
        if let AttributeValues::Dictionary(values) = &column.values {
            check_filter(filter, values, key.value_type)?;
        }
    }
    Ok(())
}

fn count_rows_of_keys(table: &dyn SpanTable) -> ColumnResult<Vec<usize>> {
    let mut rows_of_keys = vec![0; table.attribute_keys().len()];
    for level in RowLevel::ALL {
        let AttributeShapes { shapes, codes } = table.shapes(level)?;
        let mut rows_of_shapes = vec![0; shapes.len()];
        for code in codes {
            rows_of_shapes[*code as usize] += 1;
        }
        for (shape, rows) in shapes.iter().zip(rows_of_shapes) {
            for key in shape {
                rows_of_keys[*key as usize] += rows;
            }
        }
    }
    Ok(rows_of_keys)
}

fn check_filter(
    filter: &SpanTextFilter,
    column: &DictionaryColumn,
    value_type: AttributeType,
) -> Result<(), TraceStoreError> {
    if filter.passes_all(&column.values, value_type) { Ok(()) } else { Err(TraceStoreError::differs_in("the filter")) }
}

fn keys_of_shapes(table: &dyn SpanTable, level: RowLevel) -> ColumnResult<Vec<Vec<&AttributeKey>>> {
    let keys = table.attribute_keys();
    let shapes = table.shapes(level)?.shapes.iter();
    Ok(shapes.map(|shape| shape.iter().map(|key| &keys[*key as usize]).collect()).collect())
}
