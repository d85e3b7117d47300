//! Values of a column without their lines: as codes, as numbers, or checked by a test.

use super::column::{ColumnKind, ColumnReader, PageValues, TypedColumn};
use super::lines::{INVALID_UTF8, ValuePositions};
use crate::column::form::ValueForm;
use crate::error::LogStoreError;
use hashbrown::HashMap;
use model::TextColumn;
use std::ops::Range;

/// Size of the table of recent values.
const RECENT_VALUES: usize = 64;
/// Room for the distinct values of a page and their texts, so that buffers rarely grow.
const USUAL_CODES: usize = 256;
const USUAL_TEXT_BYTES: usize = 8 << 10;
/// Numbers within a range of this size are mapped to codes by a table.
const MAX_TABLE_RANGE: u64 = 4096;

impl ColumnReader {
    /// Returns the values at some positions of the decoded page. Equal values share a code if they are stored as
    /// numbers.
    pub fn text_column(&self, positions: ValuePositions) -> Result<TextColumn, LogStoreError> {
        match positions {
            ValuePositions::Range(run) => match self.text_column_of_range(run.clone())? {
                Some(coded) => Ok(coded),
                None => self.text_column_of_list(run.map(Some)),
            },
            ValuePositions::List(positions) => self.text_column_of_list(positions.into_iter()),
        }
    }

    /// Like `text_column` for consecutive values, if their numbers are close enough to each other for a table.
    fn text_column_of_range(&self, run: Range<usize>) -> Result<Option<TextColumn>, LogStoreError> {
        let [numbers, seconds] = &self.page.numbers;
        let Some(own) = numbers.get(run.clone()).filter(|own| !own.is_empty()) else { return Ok(None) };
        if !seconds.is_empty() || !self.page.exceptions.is_empty() {
            return Ok(None);
        }
        let (min, max) = match &*self.kind {
            ColumnKind::Texts => (0, self.page.texts.count() as i64),
            _ => own.iter().fold((i64::MAX, i64::MIN), |(min, max), n| (min.min(*n), max.max(*n))),
        };
        if max.abs_diff(min) >= MAX_TABLE_RANGE {
            return Ok(None);
        }
        let mut coded = ValueCoder::new(0);
        let mut row_codes = vec![0; own.len()];
        let mut codes = vec![TextColumn::NONE; max.abs_diff(min) as usize + 1];
        for (at, (number, row_code)) in own.iter().zip(&mut row_codes).enumerate() {
            let code = &mut codes[number.wrapping_sub(min) as usize];
            if *code == TextColumn::NONE {
                *code = coded.add_code(self, run.start + at)?;
            }
            *row_code = *code;
        }
        coded.codes = row_codes;
        coded.finish().map(Some)
    }

    fn text_column_of_list(
        &self,
        positions: impl ExactSizeIterator<Item = Option<usize>>,
    ) -> Result<TextColumn, LogStoreError> {
        let mut coded = ValueCoder::new(positions.len());
        let one = matches!(*self.kind, ColumnKind::Constant(_));
        // Most values were seen a few rows earlier.
        let mut recent = [((0, 0), TextColumn::NONE); RECENT_VALUES];
        for position in positions {
            let Some(position) = position else {
                coded.codes.push(TextColumn::NONE);
                continue;
            };
            let key = match one {
                true => Some((0, 0)),
                false if self.page.is_exception(position) => None,
                false => self.page.value_key(position),
            };
            let Some(key) = key else {
                coded.add_value(self, None, position)?;
                continue;
            };
            let (known, code) = &mut recent[key.0 as usize % RECENT_VALUES];
            if *known == key && *code != TextColumn::NONE {
                coded.codes.push(*code);
            } else {
                (*known, *code) = (key, coded.add_value(self, Some(key), position)?);
            }
        }
        coded.finish()
    }

    /// Returns the values at some positions of the decoded page as floats, each nearest to its text, if all values are
    /// decimal numbers. NaN where there is no value.
    pub fn decimals(&self, positions: ValuePositions) -> Option<Vec<f64>> {
        let ColumnKind::Typed(typed) = &*self.kind else { return None };
        if !typed.is_decimal() || !self.page.exceptions.is_empty() {
            return None;
        }
        let number = |position: Option<usize>| match position {
            None => Some(f64::NAN),
            Some(position) => typed.to_float(self.page.value_key(position)?),
        };
        match positions {
            ValuePositions::Range(run) => run.map(Some).map(number).collect(),
            ValuePositions::List(positions) => positions.into_iter().map(number).collect(),
        }
    }

    /// Returns whether each value of the row group that is not a decimal number passes a test, or `None` if the pages
    /// are needed to tell.
    pub fn check_group(&mut self, test: &dyn Fn(&str) -> bool) -> Result<Option<bool>, LogStoreError> {
        match &*self.kind {
            ColumnKind::Constant(value) => Ok(Some(test(std::str::from_utf8(value).map_err(|_| INVALID_UTF8)?))),
            ColumnKind::Typed(typed) => Ok((typed.is_decimal() && !typed.has_exceptions).then_some(true)),
            ColumnKind::Dictionary(dictionary) => {
                let entries = dictionary.entries()?;
                for at in 0..dictionary.count {
                    if !test(std::str::from_utf8(entries.get(at).unwrap_or_default()).map_err(|_| INVALID_UTF8)?) {
                        return Ok(Some(false));
                    }
                }
                Ok(Some(true))
            }
            ColumnKind::Texts => Ok(None),
        }
    }

    /// Returns whether each value of the decoded page that is not a decimal number passes a test.
    pub fn check_page(&self, test: &dyn Fn(&str) -> bool) -> Result<bool, LogStoreError> {
        let decimal = matches!(&*self.kind, ColumnKind::Typed(typed) if typed.is_decimal());
        let mut text = Vec::new();
        let mut passes = |position: usize| -> Result<bool, LogStoreError> {
            text.clear();
            self.append(position, &mut text)?;
            Ok(test(std::str::from_utf8(&text).map_err(|_| INVALID_UTF8)?))
        };
        let exceptions = self.page.exceptions.iter().map(|(position, _)| *position as usize);
        let positions: Vec<usize> = if decimal { exceptions.collect() } else { (0..self.page.count).collect() };
        for position in positions {
            if !passes(position)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Assigns codes to values.
struct ValueCoder {
    codes: Vec<u32>,
    text: Vec<u8>,
    ends: Vec<u32>,
    code_by_key: HashMap<(i64, i64), u32>,
}

impl ValueCoder {
    fn new(rows: usize) -> ValueCoder {
        ValueCoder {
            codes: Vec::with_capacity(rows),
            text: Vec::with_capacity(USUAL_TEXT_BYTES),
            ends: Vec::with_capacity(USUAL_CODES),
            code_by_key: HashMap::new(),
        }
    }

    /// Adds a value. Values with equal keys share a code.
    fn add_value(
        &mut self,
        column: &ColumnReader,
        key: Option<(i64, i64)>,
        position: usize,
    ) -> Result<u32, LogStoreError> {
        if let Some(code) = key.and_then(|key| self.code_by_key.get(&key)) {
            self.codes.push(*code);
            return Ok(*code);
        }
        let code = self.add_code(column, position)?;
        self.codes.push(code);
        if let Some(key) = key {
            self.code_by_key.insert(key, code);
        }
        Ok(code)
    }

    /// Assigns a new code to a value.
    fn add_code(&mut self, column: &ColumnReader, position: usize) -> Result<u32, LogStoreError> {
        column.append(position, &mut self.text)?;
        let end =
            u32::try_from(self.text.len()).map_err(|_| LogStoreError::Corrupt { why: "a page has more than 4 GiB" })?;
        self.ends.push(end);
        Ok(self.ends.len() as u32 - 1)
    }

    fn finish(self) -> Result<TextColumn, LogStoreError> {
        let text = String::from_utf8(self.text).map_err(|_| INVALID_UTF8)?;
        if self.ends.iter().any(|end| !text.is_char_boundary(*end as usize)) {
            return Err(INVALID_UTF8);
        }
        Ok(TextColumn { codes: self.codes, text, ends: self.ends })
    }
}

impl PageValues {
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
