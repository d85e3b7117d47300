//! Which attributes each row has. The columns of attributes store only values, and get their rows from here.

use super::{ColumnOutput, codes, numbers, sum_lengths};
use crate::error::{TraceStoreError, require};
use encoding::cursor::ByteCursor;
use spans::{AttributeKey, AttributeShapes, RowLevel};

const TOO_MANY_VALUES: &str = "a row group has too many attributes for its size";

/// `stored_keys` has the stored position of each key that the shapes use.
pub fn put(out: &mut ColumnOutput, column: &AttributeShapes, stored_keys: &[u32]) -> Result<(), TraceStoreError> {
    let AttributeShapes { shapes, codes } = column;
    let lengths: Vec<i64> = shapes.iter().map(|shape| shape.len() as i64).collect();
    let keys: Vec<i64> = shapes.iter().flatten().map(|key| stored_keys[*key as usize].into()).collect();
    out.put_count(shapes.len());
    numbers::put(out, &lengths)?;
    numbers::put(out, &keys)?;
    codes::put(out, codes, shapes.len())
}

/// What the shapes of a level must agree with.
pub struct ShapeBounds<'h> {
    pub level: RowLevel,
    pub rows: usize,
    pub keys: &'h [AttributeKey],
    /// For the attributes of all rows together.
    pub max_values: usize,
}

pub fn read(cursor: &mut ByteCursor<'_>, bounds: &ShapeBounds<'_>) -> Result<AttributeShapes, TraceStoreError> {
    let shape_count = cursor.read_at_most(bounds.rows)?;
    let lengths = numbers::read(cursor, shape_count)?;
    let key_count =
        sum_lengths(&lengths, bounds.max_values).ok_or(TraceStoreError::Corrupt { why: TOO_MANY_VALUES })?;
    let mut keys = numbers::read(cursor, key_count)?.into_iter().map(|key| key as u32);
    let shapes = lengths.iter().map(|length| keys.by_ref().take(*length as usize).collect()).collect();
    let column = AttributeShapes { shapes, codes: codes::read(cursor, bounds.rows, shape_count)? };
    check_keys(&column, bounds)?;
    let values: u64 = column.codes.iter().map(|code| column.shapes[*code as usize].len() as u64).sum();
    require(values <= bounds.max_values as u64, TOO_MANY_VALUES)?;
    Ok(column)
}

fn check_keys(column: &AttributeShapes, bounds: &ShapeBounds<'_>) -> Result<(), TraceStoreError> {
    let mut last_shapes = vec![usize::MAX; bounds.keys.len()];
    for (code, shape) in column.shapes.iter().enumerate() {
        for key in shape.iter().map(|key| *key as usize) {
            require(bounds.keys.get(key).is_some_and(|key| key.level == bounds.level), "a shape has an unknown key")?;
            require(std::mem::replace(&mut last_shapes[key], code) != code, "a shape has a key twice")?;
        }
    }
    Ok(())
}

/// The memory of a decoded column, in bytes.
pub fn memory_bytes(column: &AttributeShapes) -> usize {
    lists_memory_bytes(&column.shapes) + size_of_val(&column.codes[..])
}

fn lists_memory_bytes(lists: &[Vec<u32>]) -> usize {
    size_of_val(lists) + lists.iter().map(|list| list.capacity() * size_of::<u32>()).sum::<usize>()
}

/// Finds the rows of a key in a time that depends on their number, so that thousands of rare keys stay cheap.
pub struct ShapeIndex {
    /// For each shape, its rows.
    rows: Vec<Vec<u32>>,
    /// Each key with each shape that has it, sorted.
    shapes_of_keys: Vec<(u32, u32)>,
}

/// A key that at least one row in this many has is found faster by looking at all rows.
const SCANNED_SHARE: usize = 8;

impl ShapeIndex {
    pub fn new(AttributeShapes { shapes, codes }: &AttributeShapes) -> ShapeIndex {
        let mut rows = vec![Vec::new(); shapes.len()];
        for (row, code) in codes.iter().enumerate() {
            rows[*code as usize].push(row as u32);
        }
        let pairs = shapes.iter().enumerate().flat_map(|(code, keys)| keys.iter().map(move |key| (*key, code as u32)));
        let mut shapes_of_keys: Vec<_> = pairs.collect();
        shapes_of_keys.sort_unstable();
        ShapeIndex { rows, shapes_of_keys }
    }

    /// `codes` are those that the index was made of.
    pub fn rows_of(&self, key: u32, codes: &[u32]) -> Vec<u32> {
        let first = self.shapes_of_keys.partition_point(|(other, _)| *other < key);
        let pairs = self.shapes_of_keys[first..].iter().take_while(|(other, _)| *other == key);
        let shapes = pairs.map(|(_, code)| *code as usize);
        let count: usize = shapes.clone().map(|code| self.rows[code].len()).sum();
        let mut rows = Vec::with_capacity(count);
        if count * SCANNED_SHARE < codes.len() {
            shapes.for_each(|code| rows.extend_from_slice(&self.rows[code]));
            rows.sort();
        } else {
            let mut has_key = vec![false; self.rows.len()];
            shapes.for_each(|code| has_key[code] = true);
            rows.extend((0..codes.len() as u32).filter(|row| has_key[codes[*row as usize] as usize]));
        }
        rows
    }

    pub fn memory_bytes(&self) -> usize {
        lists_memory_bytes(&self.rows) + size_of_val(&self.shapes_of_keys[..])
    }
}
