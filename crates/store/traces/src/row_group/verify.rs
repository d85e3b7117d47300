//! Checks that a row group has the spans that were encoded, and those that the index describes.

use super::column_id::SpanColumnId;
use super::meta::SpanGroupMeta;
use super::stored_spans::StoredSpans;
use crate::error::{TraceStoreError, require};
use model::TimeRange;
use spans::{AttributeKey, ColumnResult, NumberField, RowLevel, SpanColumns, SpanTable};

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

pub fn compare_tables(original: &dyn SpanTable, stored: &StoredSpans) -> Result<(), TraceStoreError> {
    let keys = stored.attribute_keys();
    let differs_in = |column: SpanColumnId| TraceStoreError::VerificationFailed { column: column.name(keys) };
    // Shapes are compared below, and would show a key that is missing.
    for (position, key) in original.attribute_keys().iter().enumerate() {
        if let Ok(stored_position) = keys.binary_search(key)
            && original.attribute(position)? != stored.attribute(stored_position)?
        {
            return Err(differs_in(SpanColumnId::Attribute(stored_position)));
        }
    }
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
            return Err(differs_in(column));
        }
    }
    Ok(())
}

fn keys_of_shapes(table: &dyn SpanTable, level: RowLevel) -> ColumnResult<Vec<Vec<&AttributeKey>>> {
    let keys = table.attribute_keys();
    let shapes = table.shapes(level)?.shapes.iter();
    Ok(shapes.map(|shape| shape.iter().map(|key| &keys[*key as usize]).collect()).collect())
}
