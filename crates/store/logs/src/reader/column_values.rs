//! Values of a column without their lines: as coded texts, or as numbers.

use super::column::{ColumnKind, ColumnReader, PageValues, TypedColumn};
use super::lines::checked_column;
use crate::column::form::ValueForm;
use crate::error::LogStoreError;
use log_columns::TextColumn;

/// Size of the table in which equal values find each other.
const RECENT_VALUES: usize = 512;
const USUAL_VALUE_BYTES: usize = 24;
const NO_CODE: u32 = u32::MAX;

impl ColumnReader {
    /// Returns the values at some positions of the decoded page. Most equal values share a code if they are stored as
    /// one number.
    pub fn text_column(&self, positions: &[u32]) -> Result<TextColumn, LogStoreError> {
        let (codes, distinct) = match *self.kind {
            ColumnKind::Constant(_) => (vec![0; positions.len()], vec![0]),
            _ => self.page.assign_codes(positions),
        };
        let mut text = Vec::with_capacity(USUAL_VALUE_BYTES * distinct.len());
        let mut ends = Vec::with_capacity(distinct.len());
        for position in distinct {
            self.append(position as usize, &mut text)?;
            ends.push(text.len() as u32);
        }
        checked_column(codes, text, ends)
    }

    /// Returns the values at some positions of the decoded page as floats, each nearest to its text, if all values are
    /// decimal numbers.
    pub fn decimals(&self, positions: &[u32]) -> Option<Vec<f64>> {
        let ColumnKind::Typed(typed) = &*self.kind else { return None };
        if !typed.is_decimal() || !self.page.exceptions.is_empty() {
            return None;
        }
        positions.iter().map(|position| typed.to_float(self.page.value_key(*position as usize)?)).collect()
    }
}

impl PageValues {
    /// Returns a code for each position, and a position for each code.
    fn assign_codes(&self, positions: &[u32]) -> (Vec<u32>, Vec<u32>) {
        let [numbers, second_numbers] = &self.numbers;
        let keys = if second_numbers.is_empty() { &numbers[..] } else { &[] };
        let has_exceptions = !self.exceptions.is_empty();
        let mut recent = [(0, NO_CODE); RECENT_VALUES];
        let mut codes = vec![0; positions.len()];
        let mut distinct = Vec::with_capacity(positions.len());
        for (code, position) in codes.iter_mut().zip(positions) {
            if let Some(key) = keys.get(*position as usize).copied()
                && !(has_exceptions && self.is_exception(*position as usize))
            {
                let known = &mut recent[key as usize % RECENT_VALUES];
                if known.0 == key && known.1 != NO_CODE {
                    *code = known.1;
                    continue;
                }
                *known = (key, distinct.len() as u32);
            }
            *code = distinct.len() as u32;
            distinct.push(*position);
        }
        (codes, distinct)
    }

    /// Returns the numbers that a value is stored as, if any.
    pub(super) fn value_key(&self, position: usize) -> Option<(i64, i64)> {
        let number = self.numbers[0].get(position)?;
        Some((*number, self.numbers[1].get(position).copied().unwrap_or(0)))
    }

    pub(super) fn is_exception(&self, position: usize) -> bool {
        !self.exceptions.is_empty()
            && self.exceptions.binary_search_by_key(&(position as u32), |(position, _)| *position).is_ok()
    }
}

/// Integers up to 2^53 and powers of ten up to 10^22 are exact as floats. Their quotient is rounded once, to the float
/// nearest to the text.
const MAX_EXACT_INTEGER: u64 = 1 << 53;
const EXACT_POWERS: usize = 23;

impl TypedColumn {
    /// Returns the float nearest to a value of a decimal form.
    fn to_float(&self, (number, second): (i64, i64)) -> Option<f64> {
        let scale = match self.form {
            ValueForm::Decimal(scale) => usize::from(scale),
            ValueForm::Float if (1..=17).contains(&second) => second as usize,
            _ => 0,
        };
        if scale == 0 {
            return Some(number as f64);
        }
        let exact = number.unsigned_abs() <= MAX_EXACT_INTEGER && scale < EXACT_POWERS;
        exact.then(|| number as f64 / 10f64.powi(scale as i32))
    }
}
