//! Copies chosen rows of several columns into one.

use crate::columns::{AttributeColumn, AttributeShapes, AttributeType, AttributeValues, is_constant};
use crate::dictionary::{DictionaryBuilder, DictionaryColumn, PackedValues};
use hashbrown::HashMap;

/// Stands for a row or code that was not copied.
pub(super) const ABSENT: u32 = u32::MAX;

#[derive(Debug, Clone, Copy)]
pub(super) struct SourceRow {
    pub source: u32,
    pub row: u32,
}

pub(super) fn copy_numbers(columns: &[&[i64]], rows: &[SourceRow]) -> Vec<i64> {
    match columns {
        // Half of the columns are constant, and reading them in order is cheaper.
        [only] if is_constant(only) => vec![only[0]; rows.len()],
        [only] => rows.iter().map(|from| only[from.row as usize]).collect(),
        _ => rows.iter().map(|from| columns[from.source as usize][from.row as usize]).collect(),
    }
}

pub(super) fn copy_dictionary(columns: &[&DictionaryColumn], rows: &[SourceRow]) -> DictionaryColumn {
    let sources: Vec<_> = columns.iter().map(|column| (&column.codes[..], column.values.len())).collect();
    if let [only] = columns {
        // Its values are distinct already.
        let mut values = PackedValues::default();
        let codes = copy_codes(&sources, rows, |_, code| values.push(only.values.get(code)));
        return DictionaryColumn { values, codes };
    }
    let mut values = DictionaryBuilder::default();
    let codes = copy_codes(&sources, rows, |source, code| values.intern(columns[source].values.get(code)));
    DictionaryColumn { values: values.finish(), codes }
}

/// `own_keys` translates the keys of each source.
pub(super) fn copy_shapes(columns: &[&AttributeShapes], own_keys: &[Vec<u32>], rows: &[SourceRow]) -> AttributeShapes {
    let sources: Vec<_> = columns.iter().map(|column| (&column.codes[..], column.shapes.len())).collect();
    let mut shapes = Vec::new();
    let mut known = HashMap::new();
    let codes = copy_codes(&sources, rows, |source, code| {
        let keys = columns[source].shapes[code as usize].iter().map(|key| own_keys[source][*key as usize]);
        *known.entry(keys.collect::<Vec<u32>>()).or_insert_with_key(|shape| {
            shapes.push(shape.clone());
            shapes.len() as u32 - 1
        })
    });
    AttributeShapes { shapes, codes }
}

/// Each source has its codes and their number. `translate` is called once for each code that is used.
fn copy_codes(
    sources: &[(&[u32], usize)],
    rows: &[SourceRow],
    mut translate: impl FnMut(usize, u32) -> u32,
) -> Vec<u32> {
    if matches!(sources, [(_, 1)]) && !rows.is_empty() {
        return vec![translate(0, 0); rows.len()];
    }

    let mut translated: Vec<Vec<u32>> = sources.iter().map(|(_, count)| vec![ABSENT; *count]).collect();
    let copy = |from: &SourceRow| {
        let source = from.source as usize;
        let code = sources[source].0[from.row as usize];
        let own = &mut translated[source][code as usize];
        if *own == ABSENT {
            *own = translate(source, code);
        }
        *own
    };
    rows.iter().map(copy).collect()
}

/// Each column comes with the new number of each row of its source.
pub(super) fn copy_attribute(value_type: AttributeType, columns: &[(&AttributeColumn, &[u32])]) -> AttributeColumn {
    let mut chosen = Vec::with_capacity(columns.iter().map(|(column, _)| column.rows.len()).sum());
    let mut numbers = Vec::new();
    let mut dictionaries = Vec::new();
    for (source, (column, own_rows)) in columns.iter().enumerate() {
        for (position, row) in column.rows.iter().enumerate() {
            let own = own_rows[*row as usize];
            if own != ABSENT {
                chosen.push((own, SourceRow { source: source as u32, row: position as u32 }));
            }
        }
        match &column.values {
            AttributeValues::Numbers(values) => numbers.push(&values[..]),
            AttributeValues::Dictionary(values) => dictionaries.push(values),
        }
    }
    let (rows, positions) = sort_by_row(&chosen);
    let values = if value_type.has_dictionary() {
        AttributeValues::Dictionary(copy_dictionary(&dictionaries, &positions))
    } else {
        AttributeValues::Numbers(copy_numbers(&numbers, &positions))
    };
    AttributeColumn { value_type, rows, values }
}

/// Sorts distinct rows without comparing them: the place of a row is the number of bits before its own.
fn sort_by_row(chosen: &[(u32, SourceRow)]) -> (Vec<u32>, Vec<SourceRow>) {
    let words = chosen.iter().map(|(row, _)| *row as usize / 64 + 1).max().unwrap_or(0);
    let mut bits = vec![0u64; words];
    for (row, _) in chosen {
        bits[*row as usize / 64] |= 1 << (row % 64);
    }
    let mut total = 0;
    let count_before = |word: &u64| {
        let before = total;
        total += word.count_ones();
        before
    };
    let rows_before: Vec<u32> = bits.iter().map(count_before).collect();

    let mut rows = vec![0; chosen.len()];
    let mut positions = vec![SourceRow { source: 0, row: 0 }; chosen.len()];
    for &(row, position) in chosen {
        let word = row as usize / 64;
        let place = rows_before[word] + (bits[word] & ((1 << (row % 64)) - 1)).count_ones();
        rows[place as usize] = row;
        positions[place as usize] = position;
    }
    (rows, positions)
}
