//! Columns of byte strings: the distinct values, then the code of each row.

use super::hex_ids::{self, ExtractedIds};
use super::{ColumnOutput, codes, numbers, read_packed, sum_lengths};
use crate::error::{TraceStoreError, require};
use block::EncodingForm;
use encoding::cursor::ByteCursor;
use spans::{DictionaryColumn, PackedValues};

const LAYOUT_PLAIN: u8 = 0;
/// See [`hex_ids`].
const LAYOUT_WITH_IDS: u8 = 1;

pub fn put(
    out: &mut ColumnOutput,
    DictionaryColumn { values, codes }: &DictionaryColumn,
) -> Result<(), TraceStoreError> {
    out.put_count(values.len());
    numbers::put(out, &values.iter().map(|value| value.len() as i64).collect::<Vec<_>>())?;
    let extracted = if out.form == EncodingForm::Compact { hex_ids::extract(&values.bytes) } else { None };
    match extracted {
        Some(ExtractedIds { rest, ids }) => {
            out.bytes.push(LAYOUT_WITH_IDS);
            out.put_packed(&rest)?;
            out.put_packed(&ids)?;
        }
        None => {
            out.bytes.push(LAYOUT_PLAIN);
            out.put_packed(&values.bytes)?;
        }
    }
    codes::put(out, codes, values.len())
}

pub fn read(cursor: &mut ByteCursor<'_>, rows: usize) -> Result<DictionaryColumn, TraceStoreError> {
    let distinct = cursor.read_at_most(rows)?;
    let lengths = numbers::read(cursor, distinct)?;
    let bytes = match cursor.read_u8()? {
        LAYOUT_PLAIN => read_packed(cursor)?,
        LAYOUT_WITH_IDS => hex_ids::restore(&ExtractedIds { rest: read_packed(cursor)?, ids: read_packed(cursor)? })?,
        _ => return Err(TraceStoreError::corrupt("a list of texts has an unknown layout")),
    };
    require(sum_lengths(&lengths, bytes.len()) == Some(bytes.len()), "texts do not have their stated lengths")?;
    let mut end = 0;
    let ends = lengths.iter().map(|length| {
        end += *length as usize;
        end
    });
    let values = PackedValues { bytes, ends: ends.collect() };
    Ok(DictionaryColumn { values, codes: codes::read(cursor, rows, distinct)? })
}

/// The memory of a decoded column, in bytes.
pub fn memory_bytes(column: &DictionaryColumn) -> usize {
    column.values.bytes.capacity() + size_of_val(&column.values.ends[..]) + size_of_val(&column.codes[..])
}
