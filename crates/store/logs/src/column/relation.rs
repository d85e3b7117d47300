//! Numbers that are derived from others: the sum or difference of two, a copy, or the row's time plus an offset.
//!
//! A relation has up to two terms. Its residuals are stored as the column, which is constant if the relation is exact.
//! A term is never derived itself.

mod search;

pub use search::{RelationCandidate, find_relations};

use crate::error::LogStoreError;
use encoding::cursor::ByteCursor;
use encoding::varint;

const MAX_TERMS: usize = 2;

/// One of the numbers in the values of a column. An address with a port has two.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ColumnNumber {
    pub column: usize,
    /// 0 or 1.
    pub part: usize,
}

/// What a number is derived from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RelationTerm {
    pub negative: bool,
    pub source: TermSource,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TermSource {
    /// The row's time in whole units.
    Time(RowTimeUnit),
    Number(ColumnNumber),
}

/// The discriminants are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowTimeUnit {
    Nanos = 0,
    Micros = 1,
    Millis = 2,
    Seconds = 3,
}

#[derive(Debug, PartialEq)]
pub struct NumberRelation {
    pub terms: Vec<RelationTerm>,
    /// Only one if the relation is exact.
    pub residuals: Vec<i64>,
}

impl RowTimeUnit {
    const ALL: [RowTimeUnit; 4] = [RowTimeUnit::Nanos, RowTimeUnit::Micros, RowTimeUnit::Millis, RowTimeUnit::Seconds];

    fn nanos(self) -> i64 {
        1000_i64.pow(self as u32)
    }

    /// Converts nanoseconds to this unit, rounding down.
    pub fn convert(self, mut times: Vec<i64>) -> Vec<i64> {
        // Division by a constant is many times faster.
        fn divide_by<const BY: i64>(times: &mut [i64]) {
            for time in times {
                *time = time.div_euclid(BY);
            }
        }
        match self {
            RowTimeUnit::Nanos => {}
            RowTimeUnit::Micros => divide_by::<1_000>(&mut times),
            RowTimeUnit::Millis => divide_by::<1_000_000>(&mut times),
            RowTimeUnit::Seconds => divide_by::<1_000_000_000>(&mut times),
        }
        times
    }
}

impl TermSource {
    /// The units of time come first, then two codes for each column.
    fn to_code(self) -> usize {
        match self {
            TermSource::Time(unit) => unit as usize,
            TermSource::Number(number) => RowTimeUnit::ALL.len() + 2 * number.column + number.part,
        }
    }

    fn from_code(code: usize) -> TermSource {
        match code.checked_sub(RowTimeUnit::ALL.len()) {
            None => TermSource::Time(RowTimeUnit::ALL[code]),
            Some(number) => TermSource::Number(ColumnNumber { column: number / 2, part: number % 2 }),
        }
    }
}

/// Appends the count, then `2 * source + sign` for each term.
pub fn put_terms(terms: &[RelationTerm], out: &mut Vec<u8>) {
    varint::put_varint(out, terms.len() as u64);
    for term in terms {
        varint::put_varint(out, 2 * term.source.to_code() as u64 + u64::from(term.negative));
    }
}

pub fn read_terms(cursor: &mut ByteCursor<'_>) -> Result<Vec<RelationTerm>, LogStoreError> {
    let mut terms = Vec::new();
    for _ in 0..cursor.read_at_most(MAX_TERMS)? {
        let code = cursor.read_at_most(u32::MAX as usize)?;
        terms.push(RelationTerm { negative: code % 2 == 1, source: TermSource::from_code(code / 2) });
    }
    Ok(terms)
}

/// Adds or subtracts the values of a term.
pub fn add_term(sums: &mut [i64], values: &[i64], negative: bool) {
    for (sum, value) in sums.iter_mut().zip(values) {
        *sum = sum.wrapping_add(with_sign(*value, negative));
    }
}

fn with_sign(value: i64, negative: bool) -> i64 {
    if negative { value.wrapping_neg() } else { value }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_have_the_bytes_of_the_format() {
        let terms = vec![
            RelationTerm { negative: true, source: TermSource::Time(RowTimeUnit::Seconds) },
            RelationTerm { negative: false, source: TermSource::Number(ColumnNumber { column: 8, part: 1 }) },
        ];
        let mut out = Vec::new();
        put_terms(&terms, &mut out);
        assert_eq!(out, [2, 7, 42]);
        assert_eq!(read_terms(&mut ByteCursor::new(&out)).ok(), Some(terms));
        assert!(read_terms(&mut ByteCursor::new(&[3, 0, 0, 0])).is_err());
    }
}
