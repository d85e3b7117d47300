//! Sorts the attributes of a batch into columns.

use crate::attribute_cache::AttributeCache;
use crate::columns::{AttributeColumn, AttributeKey, AttributeShapes, AttributeType, AttributeValues};
use crate::dictionary::{DictionaryBuilder, DictionaryColumn};
use crate::fields::RowLevel;
use crate::otlp::usual::ScalarAttribute;
use encoding::error::DecodeError;
use encoding::protobuf::ProtobufFields;
use hashbrown::HashMap;

#[derive(Default)]
pub(super) struct AttributeBuilder {
    keys: Vec<AttributeKey>,
    columns: Vec<GrowingColumn>,
    levels: [GrowingLevel; RowLevel::ALL.len()],
    /// The key and the code of recent attributes.
    recent: AttributeCache<(u32, u32)>,
}

pub(super) struct BatchAttributes {
    pub keys: Vec<AttributeKey>,
    pub columns: Vec<AttributeColumn>,
    pub shapes: [AttributeShapes; RowLevel::ALL.len()],
}

#[derive(Default)]
struct GrowingColumn {
    /// Each row with its code, which is a position in `numbers` or in `dictionary`.
    cells: Vec<(u32, u32)>,
    numbers: Vec<i64>,
    dictionary: DictionaryBuilder,
    /// The key that last followed this one in a row. It usually does again, which saves a lookup.
    next_key: u32,
}

#[derive(Default)]
struct GrowingLevel {
    /// For each type, the positions of keys by their names.
    keys: [HashMap<Box<[u8]>, u32>; AttributeType::ALL.len()],
    shape_codes: HashMap<Vec<u32>, u32>,
    shapes: AttributeShapes,
    /// The keys of the row that is being added.
    open_shape: Vec<u32>,
}

/// A value as its column takes it.
enum ColumnValue<'m> {
    Number(i64),
    Bytes(&'m [u8]),
}

impl AttributeBuilder {
    pub fn key_count(&self) -> usize {
        self.keys.len()
    }

    /// Adds a message `KeyValue` to the next row of a level.
    #[inline(always)]
    pub fn add(&mut self, level: RowLevel, message: &[u8]) -> Result<(), DecodeError> {
        let Some((key, code)) = self.recent.get(level as u8, message) else { return self.add_new(level, message) };
        self.add_cell(level, key, |_| code);
        Ok(())
    }

    #[inline(never)]
    fn add_new(&mut self, level: RowLevel, message: &[u8]) -> Result<(), DecodeError> {
        let (name, value_type, value) = read_scalar(message).map_or_else(|| read_any_attribute(message), Ok)?;
        let key = self.find_key(level, name, value_type)?;
        if let Some(code) = self.add_cell(level, key, |column| column.add_value(value)) {
            self.recent.insert(level as u8, message, (key, code));
        }
        Ok(())
    }

    /// Returns the code, or `None` if the row has this key already.
    #[inline(always)]
    fn add_cell(
        &mut self,
        level: RowLevel,
        key: u32,
        find_code: impl FnOnce(&mut GrowingColumn) -> u32,
    ) -> Option<u32> {
        let level = &mut self.levels[level as usize];
        let row = level.shapes.codes.len() as u32;
        let column = &mut self.columns[key as usize];
        if column.cells.last().is_some_and(|(last_row, _)| *last_row == row) {
            return None;
        }

        let code = find_code(column);
        column.cells.push((row, code));
        level.open_shape.push(key);
        Some(code)
    }

    fn find_key(&mut self, level: RowLevel, name: &[u8], value_type: AttributeType) -> Result<u32, DecodeError> {
        let Some(&previous) = self.levels[level as usize].open_shape.last() else {
            return self.find_or_add_key(level, name, value_type);
        };
        let guess = self.columns[previous as usize].next_key;
        let guessed = &self.keys[guess as usize];
        if guessed.level == level && guessed.value_type == value_type && guessed.name.as_bytes() == name {
            return Ok(guess);
        }
        let key = self.find_or_add_key(level, name, value_type)?;
        self.columns[previous as usize].next_key = key;
        Ok(key)
    }

    fn find_or_add_key(&mut self, level: RowLevel, name: &[u8], value_type: AttributeType) -> Result<u32, DecodeError> {
        let known = &mut self.levels[level as usize].keys[value_type as usize];
        if let Some(key) = known.get(name) {
            return Ok(*key);
        }
        let key = self.keys.len() as u32;
        let text = std::str::from_utf8(name).map_err(|_| DecodeError::Utf8)?;
        known.insert(name.into(), key);
        self.keys.push(AttributeKey { level, name: text.into(), value_type });
        self.columns.push(GrowingColumn::default());
        Ok(key)
    }

    pub fn end_row(&mut self, level: RowLevel) {
        let GrowingLevel { shape_codes, shapes, open_shape, .. } = &mut self.levels[level as usize];
        let repeated = shapes.codes.last().filter(|code| shapes.shapes[**code as usize].iter().eq(&*open_shape));
        let code = repeated.or_else(|| shape_codes.get(open_shape)).copied().unwrap_or_else(|| {
            let code = shapes.shapes.len() as u32;
            shapes.shapes.push(open_shape.clone());
            shape_codes.insert(open_shape.clone(), code);
            code
        });
        shapes.codes.push(code);
        open_shape.clear();
    }

    pub fn finish(self) -> BatchAttributes {
        let columns = self.columns.into_iter().zip(&self.keys).map(|(column, key)| column.finish(key.value_type));
        BatchAttributes { columns: columns.collect(), keys: self.keys, shapes: self.levels.map(|level| level.shapes) }
    }
}

impl GrowingColumn {
    /// Returns its code.
    fn add_value(&mut self, value: ColumnValue<'_>) -> u32 {
        match value {
            ColumnValue::Number(number) => {
                self.numbers.push(number);
                self.numbers.len() as u32 - 1
            }
            ColumnValue::Bytes(bytes) => self.dictionary.intern(bytes),
        }
    }

    fn finish(self, value_type: AttributeType) -> AttributeColumn {
        let codes = self.cells.iter().map(|(_, code)| *code);
        let values = if value_type.has_dictionary() {
            AttributeValues::Dictionary(DictionaryColumn { values: self.dictionary.finish(), codes: codes.collect() })
        } else {
            AttributeValues::Numbers(codes.map(|code| self.numbers[code as usize]).collect())
        };
        AttributeColumn { value_type, rows: self.cells.iter().map(|(row, _)| *row).collect(), values }
    }
}

/// The name, the type and the value of an attribute.
type ParsedAttribute<'m> = (&'m [u8], AttributeType, ColumnValue<'m>);

#[inline(always)]
fn read_scalar(message: &[u8]) -> Option<ParsedAttribute<'_>> {
    let ScalarAttribute { name, value_type, text, number } = ScalarAttribute::read(message)?;
    Some(match value_type {
        1 => (name, AttributeType::Text, ColumnValue::Bytes(text)),
        2 => (name, AttributeType::Bool, ColumnValue::Number((number != 0).into())),
        3 => (name, AttributeType::Int, ColumnValue::Number(number as i64)),
        _ => (name, AttributeType::Double, ColumnValue::Number(number as i64)),
    })
}

#[inline(never)]
fn read_any_attribute(message: &[u8]) -> Result<ParsedAttribute<'_>, DecodeError> {
    let mut name: &[u8] = &[];
    let mut any_value: &[u8] = &[];
    for field in ProtobufFields::new(message) {
        let field = field?;
        match field.number {
            1 => name = field.bytes()?,
            2 => any_value = field.bytes()?,
            _ => {}
        }
    }
    let (value_type, value) = read_value(any_value)?;
    Ok((name, value_type, value))
}

/// Reads an `AnyValue`. As protobuf specifies, the last of its alternatives counts.
fn read_value(message: &[u8]) -> Result<(AttributeType, ColumnValue<'_>), DecodeError> {
    let mut value = (AttributeType::Encoded, ColumnValue::Bytes(message));
    for field in ProtobufFields::new(message) {
        let field = field?;
        value = match field.number {
            1 => (AttributeType::Text, ColumnValue::Bytes(field.bytes()?)),
            2 => (AttributeType::Bool, ColumnValue::Number((field.varint()? != 0).into())),
            3 => (AttributeType::Int, ColumnValue::Number(field.int()?)),
            4 => (AttributeType::Double, ColumnValue::Number(field.fixed64()? as i64)),
            5..=7 => (AttributeType::Encoded, ColumnValue::Bytes(message)),
            _ => continue,
        };
    }
    Ok(value)
}
