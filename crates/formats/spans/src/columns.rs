//! The columns of attributes.
//!
//! A key has one column for each type that it occurs with, since one language sends a number where another sends a text.

use crate::dictionary::DictionaryColumn;
use crate::fields::RowLevel;
use encoding::protobuf::{ProtobufField, WireValue};
use wire::otlp::AttributeValue;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AttributeType {
    Text,
    Int,
    /// The numbers are the bits of each value.
    Double,
    /// The numbers are 0 and 1.
    Bool,
    /// Arrays, maps, bytes and empty values, each as OTLP's message `AnyValue`.
    Encoded,
}

impl AttributeType {
    pub const ALL: [AttributeType; 5] = [Self::Text, Self::Int, Self::Double, Self::Bool, Self::Encoded];

    /// Whether its columns have [`AttributeValues::Dictionary`].
    pub fn has_dictionary(self) -> bool {
        matches!(self, AttributeType::Text | AttributeType::Encoded)
    }
}

/// Identifies a column of attributes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AttributeKey {
    pub level: RowLevel,
    pub name: Box<str>,
    pub value_type: AttributeType,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttributeColumn {
    pub value_type: AttributeType,
    /// The rows of its level that have the attribute, strictly ascending.
    pub rows: Vec<u32>,
    /// One for each of `rows`.
    pub values: AttributeValues,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AttributeValues {
    Numbers(Vec<i64>),
    Dictionary(DictionaryColumn),
}

impl AttributeColumn {
    /// Returns the position of a row in `rows` and `values`.
    pub fn position_of(&self, row: u32) -> Option<usize> {
        self.rows.binary_search(&row).ok()
    }

    pub fn value_at(&self, position: usize) -> AttributeValue<'_> {
        match (&self.values, self.value_type) {
            (AttributeValues::Numbers(bits), AttributeType::Double) => {
                AttributeValue::Double(f64::from_bits(bits[position] as u64))
            }
            (AttributeValues::Numbers(flags), AttributeType::Bool) => AttributeValue::Bool(flags[position] != 0),
            (AttributeValues::Numbers(numbers), _) => AttributeValue::Int(numbers[position]),
            (AttributeValues::Dictionary(column), value_type) => value_type.decode(column.bytes_at(position)),
        }
    }

    pub fn value_of(&self, row: u32) -> Option<AttributeValue<'_>> {
        self.position_of(row).map(|position| self.value_at(position))
    }
}

impl AttributeType {
    /// Reads a value of a dictionary. A malformed one is empty.
    pub fn decode(self, value: &[u8]) -> AttributeValue<'_> {
        if self == AttributeType::Text {
            return AttributeValue::Text(std::str::from_utf8(value).unwrap_or_default());
        }
        let field = ProtobufField { number: 1, value: WireValue::Bytes(value) };
        AttributeValue::read(&field).unwrap_or(AttributeValue::Empty)
    }
}

/// Which attributes each row of a level has, in their order. The `rows` of all its columns follow from this.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AttributeShapes {
    /// Each has distinct positions in [`crate::SpanColumns::attribute_keys`]. Some row has each shape.
    pub shapes: Vec<Vec<u32>>,
    /// For each row, the position of its shape.
    pub codes: Vec<u32>,
}

impl AttributeShapes {
    pub fn keys_of(&self, row: usize) -> &[u32] {
        &self.shapes[self.codes[row] as usize]
    }
}

/// Returns the first event or link of each span from their counts, followed by the total.
pub fn row_starts(counts: &[i64]) -> Vec<u32> {
    let mut total = 0;
    let ends = counts.iter().map(|count| {
        total += *count as u32;
        total
    });
    std::iter::once(0).chain(ends).collect()
}

/// Whether there are numbers, and all are equal. It takes one call of `memcmp`.
pub fn is_constant(numbers: &[i64]) -> bool {
    numbers.split_last().is_some_and(|(_, earlier)| *earlier == numbers[1..])
}
