//! Reads the attributes that `limits.traces.dimensions` names.

use crate::keys::{DimensionValue, MAX_NAME_BYTES};
use encoding::protobuf::{put_bytes, put_double, put_uint};
use hashbrown::HashMap;
use spans::{AttributeColumn, AttributeType, AttributeValues, ColumnResult, RowLevel, SpanTable};
use std::sync::Arc;

pub struct DimensionColumns<'t> {
    columns: Vec<(RowLevel, Arc<str>, &'t AttributeColumn)>,
}

impl<'t> DimensionColumns<'t> {
    pub fn read(table: &'t dyn SpanTable, names: &[Arc<str>]) -> ColumnResult<DimensionColumns<'t>> {
        let mut columns = Vec::new();
        for (position, key) in table.attribute_keys().iter().enumerate() {
            if matches!(key.level, RowLevel::Span | RowLevel::Resource)
                && let Some(name) = names.iter().find(|name| name[..] == key.name[..])
            {
                columns.push((key.level, name.clone(), table.attribute(position)?));
            }
        }
        Ok(DimensionColumns { columns })
    }

    /// Returns a code for each span, which is equal if the span's own dimensions are.
    pub fn span_codes(&self, span_count: usize) -> Vec<u32> {
        let mut codes = vec![0; span_count];
        let mut code_count = 1;
        for (_, _, column) in self.columns.iter().filter(|(level, ..)| *level == RowLevel::Span) {
            let mut refined: HashMap<(u32, i64), u32> = HashMap::new();
            for (at, row) in column.rows.iter().enumerate() {
                let value = match &column.values {
                    AttributeValues::Numbers(numbers) => numbers[at],
                    AttributeValues::Dictionary(dictionary) => dictionary.codes[at].into(),
                };
                let next_code = code_count + refined.len() as u32;
                let code = &mut codes[*row as usize];
                *code = *refined.entry((*code, value)).or_insert(next_code);
            }
            code_count += refined.len() as u32;
        }
        codes
    }

    /// Returns `None` if a value is too long.
    pub fn values(&self, span_row: u32, resource_row: u32) -> Option<Vec<DimensionValue>> {
        let mut values = Vec::new();
        for (level, name, column) in &self.columns {
            let row = if *level == RowLevel::Span { span_row } else { resource_row };
            if let Some(position) = column.position_of(row) {
                values.push(DimensionValue { level: *level, name: name.clone(), value: any_value(column, position)? });
            }
        }
        values.sort_unstable();
        Some(values)
    }
}

/// Returns a value as OTLP's message `AnyValue`, or `None` if it is too long. Many series can share one value of a
/// resource, so a long one must not be copied.
fn any_value(column: &AttributeColumn, position: usize) -> Option<Box<[u8]>> {
    let mut out = Vec::new();
    match (&column.values, column.value_type) {
        (AttributeValues::Dictionary(values), _) if values.bytes_at(position).len() > MAX_NAME_BYTES => return None,
        (AttributeValues::Dictionary(texts), AttributeType::Text) => put_bytes(&mut out, 1, texts.bytes_at(position)),
        (AttributeValues::Dictionary(messages), _) => out.extend_from_slice(messages.bytes_at(position)),
        (AttributeValues::Numbers(flags), AttributeType::Bool) => put_uint(&mut out, 2, flags[position] as u64),
        (AttributeValues::Numbers(bits), AttributeType::Double) => {
            put_double(&mut out, 4, f64::from_bits(bits[position] as u64));
        }
        (AttributeValues::Numbers(numbers), _) => put_uint(&mut out, 3, numbers[position] as u64),
    }
    Some(out.into())
}
