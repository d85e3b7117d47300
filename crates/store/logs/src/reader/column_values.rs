//! Values of a column without their lines: as coded texts, or as numbers.

use super::channel::{PageChannel, narrow_numbers};
use super::column::{ColumnKind, ColumnReader, PageValues, TypedColumn};
use super::lines::checked_column;
use crate::column::form::{FormNumbers, TimeCodec, ValueForm};
use crate::error::LogStoreError;
use log_columns::{TextColumn, ValueCodes};
use std::hint::select_unpredictable;
use std::ops::Range;

/// Size of the table in which equal values find each other.
const RECENT_VALUES: usize = 512;
/// Clearing a table of more entries takes longer than it saves.
const MAX_ENTRIES_PER_VALUE: usize = 64;
const USUAL_VALUE_BYTES: usize = 24;
/// Numbers below this, such as statuses, are their own codes.
const SMALL_NUMBERS: usize = 1024;

impl PageChannel<'_> {
    /// See [`log_columns::StoredRows::read_codes`].
    pub fn read_codes(&mut self, column: usize, rows: Range<usize>) -> Result<Option<ValueCodes>, LogStoreError> {
        if !self.has_values(column) {
            return Ok(None);
        }
        let values = match self.row_starts(column)? {
            None => rows.clone(),
            Some(starts) => starts[rows.start] as usize..starts[rows.end] as usize,
        };
        let codes = self.code_values(column, values.clone())?;
        let Some(starts) = self.row_starts(column)? else { return Ok(Some(codes)) };

        let code_of_row = |&[start, end]: &[u32; 2]| {
            let next_code = codes.rows.get(start as usize - values.start).copied().unwrap_or(ValueCodes::NO_VALUE);
            select_unpredictable(start == end, ValueCodes::NO_VALUE, next_code)
        };
        let of_rows = starts[rows.start..=rows.end].array_windows().map(code_of_row).collect();
        Ok(Some(ValueCodes { rows: of_rows, ..codes }))
    }

    /// Returns a code for each of some values of the page.
    fn code_values(&mut self, column: usize, values: Range<usize>) -> Result<ValueCodes, LogStoreError> {
        let all_alike = |code| Ok(ValueCodes { count: 1, rows: vec![code; values.len()], dictionary: None });
        let count = match &*self.reader(column).kind {
            ColumnKind::Constant(_) => return all_alike(0),
            ColumnKind::Dictionary(dictionary) => dictionary.count.max(1),
            ColumnKind::Typed(typed) if typed.form.arity() == 1 && !typed.form.is_pooled() => SMALL_NUMBERS,
            ColumnKind::Typed(_) | ColumnKind::Texts => return all_alike(ValueCodes::UNKNOWN),
        };

        let ColumnReader { page, dictionary, .. } = self.column(column)?;
        let numbers =
            page.numbers[0].get(values.clone()).ok_or(LogStoreError::corrupt("a column has too few values"))?;
        let to_code = |number: &i64| if (*number as u64) < count as u64 { *number as u32 } else { ValueCodes::UNKNOWN };
        let mut codes = narrow_numbers(numbers, count).unwrap_or_else(|| numbers.iter().map(to_code).collect());
        for (position, _) in &page.exceptions {
            if values.contains(&(*position as usize)) {
                codes[*position as usize - values.start] = ValueCodes::UNKNOWN;
            }
        }
        let are_all = values.len() == page.stored;
        let dictionary = dictionary.as_ref().map(|own| own.layout.possible_codes(page.number, &codes, are_all));
        Ok(ValueCodes { count: count as u32, rows: codes, dictionary })
    }
}

impl ColumnReader {
    /// Returns the values at some positions of the decoded page. Most equal values share a code if they are stored as
    /// one number.
    pub fn text_column(&self, positions: &[u32]) -> Result<TextColumn, LogStoreError> {
        let (codes, distinct) = match &*self.kind {
            ColumnKind::Constant(_) => (vec![0; positions.len()], vec![0]),
            ColumnKind::Dictionary(dictionary) if dictionary.repeated <= MAX_ENTRIES_PER_VALUE * positions.len() => {
                self.page.assign_entry_codes(positions, dictionary.repeated)
            }
            _ => self.page.assign_codes(positions),
        };
        let mut text = Vec::with_capacity(USUAL_VALUE_BYTES * distinct.len());
        let mut ends = Vec::with_capacity(distinct.len());
        self.append_all(distinct.into_iter(), &mut text, |end| ends.push(end))?;
        checked_column(codes, text, ends)
    }

    /// Appends the values at some positions of the decoded page, and passes the end of each to `on_end`.
    pub fn append_all(
        &self,
        positions: impl Iterator<Item = u32>,
        out: &mut Vec<u8>,
        on_end: impl FnMut(u32),
    ) -> Result<(), LogStoreError> {
        let form = match &*self.kind {
            ColumnKind::Typed(typed) if typed.prefix.is_empty() && typed.suffix.is_empty() => Some(typed.form),
            _ => None,
        };
        // Each arm compiles to its own loop.
        match form.filter(|form| !form.is_pooled()) {
            Some(ValueForm::Time(form)) => {
                let mut codec = TimeCodec::new(form);
                self.append_each(
                    positions,
                    out,
                    on_end,
                    Some(|[time, _]: FormNumbers, out: &mut _| codec.write(time, out)),
                )
            }
            form => self.append_each(
                positions,
                out,
                on_end,
                form.map(|form| move |numbers, out: &mut _| form.write(numbers, out)),
            ),
        }
    }

    /// `write` appends the values that are stored as numbers.
    fn append_each(
        &self,
        positions: impl Iterator<Item = u32>,
        out: &mut Vec<u8>,
        mut on_end: impl FnMut(u32),
        mut write: Option<impl FnMut(FormNumbers, &mut Vec<u8>)>,
    ) -> Result<(), LogStoreError> {
        for at in positions.map(|position| position as usize) {
            match (&mut write, self.page.value_key(at)) {
                (Some(write), Some(numbers)) if !self.page.is_exception(at) => write(numbers.into(), out),
                _ => self.append(at, out)?,
            }
            on_end(out.len() as u32);
        }
        Ok(())
    }

    /// Returns the values at ascending positions of the decoded page as floats, each nearest to its text, if all values are
    /// decimal numbers.
    pub fn decimals(&self, positions: &[u32]) -> Option<Vec<f64>> {
        let ColumnKind::Typed(typed) = &*self.kind else { return None };
        if !typed.is_decimal() || !self.page.exceptions.is_empty() {
            return None;
        }
        let numbers = &self.page.numbers[0];
        if typed.form == ValueForm::Int && positions.last().is_none_or(|last| (*last as usize) < numbers.len()) {
            if positions.len() == numbers.len() {
                return Some(numbers.iter().map(|number| *number as f64).collect());
            }
            return Some(positions.iter().map(|position| numbers[*position as usize] as f64).collect());
        }
        positions.iter().map(|position| typed.to_float(self.page.value_key(*position as usize)?)).collect()
    }
}

impl PageValues {
    /// Returns a code for each position, and a position for each code.
    fn assign_codes(&self, positions: &[u32]) -> (Vec<u32>, Vec<u32>) {
        let [keys, second_numbers] = &self.numbers;
        if !second_numbers.is_empty() || positions.last().is_none_or(|last| *last as usize >= keys.len()) {
            return ((0..positions.len() as u32).collect(), positions.to_vec());
        }

        // No entry begins with a key that belongs there.
        let mut recent_keys = [0; RECENT_VALUES];
        recent_keys[0] = 1;
        let mut recent_codes = [0; RECENT_VALUES];
        let mut distinct = Vec::new();
        let mut assign = |position: u32, is_exception: bool| {
            let key = keys[position as usize];
            let entry = key as usize % RECENT_VALUES;
            if recent_keys[entry] != key || is_exception {
                // The key of an exception is that of another value.
                recent_keys[entry] = key ^ i64::from(is_exception);
                recent_codes[entry] = distinct.len() as u32;
                distinct.push(position);
            }
            recent_codes[entry]
        };
        let codes = match self.exceptions.is_empty() {
            true => positions.iter().map(|position| assign(*position, false)).collect(),
            false => {
                positions.iter().map(|position| assign(*position, self.is_exception(*position as usize))).collect()
            }
        };
        (codes, distinct)
    }

    /// Like `assign_codes`, for entries of a dictionary of which the first `repeated` can occur several times.
    fn assign_entry_codes(&self, positions: &[u32], repeated: usize) -> (Vec<u32>, Vec<u32>) {
        // The code of each entry plus 1. The last place stands for all other entries, and stays 0.
        let mut known = vec![0u32; repeated + 1];
        let mut distinct = vec![0; positions.len() + 1];
        let mut count = 0;
        // Without branches, which could not be predicted.
        let mut assign = |position: &u32| {
            let entry = self.numbers[0].get(*position as usize).map_or(repeated, |entry| repeated.min(*entry as usize));
            let is_new = known[entry] == 0;
            distinct[count] = *position;
            count += usize::from(is_new);
            let code = if is_new { count as u32 } else { known[entry] };
            known[entry] = code;
            known[repeated] = 0;
            code - 1
        };
        let codes = positions.iter().map(&mut assign).collect();
        distinct.truncate(count);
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
