//! Finds the rows with a matching value in a column. Each distinct text is tested once.

use super::channel::PageChannel;
use super::column::{ColumnKind, ColumnReader};
use crate::column::text_list::TextList;
use crate::error::LogStoreError;
use log_columns::ValueSearch;

/// The second number of no form is higher.
const MAX_PORT: i64 = 65_535;

impl PageChannel<'_> {
    /// Returns the rows of the page in ascending order. They are cached for its other streams.
    pub fn search_values(&mut self, column: usize, search: &dyn ValueSearch) -> Result<&[u32], LogStoreError> {
        if !self.reader(column).page.found_rows.contains_key(&search.id()) {
            let positions = match self.reader(column).may_have_match(search)? {
                true => self.column(column)?.find_matches(search)?,
                false => Vec::new(),
            };
            let rows = self.rows_of_values(column, positions)?;
            self.reader(column).page.found_rows.insert(search.id(), rows);
        }
        Ok(&self.reader(column).page.found_rows[&search.id()])
    }
}

impl ColumnReader {
    /// Searches what is stored once for the row group.
    fn may_have_match(&mut self, search: &dyn ValueSearch) -> Result<bool, LogStoreError> {
        if let Some(dictionary) = &mut self.dictionary {
            return dictionary.search(self.page.number, search, &self.bytes);
        }
        Ok(match &*self.kind {
            ColumnKind::Constant(value) => search.matches(&String::from_utf8_lossy(value)),
            ColumnKind::Typed(typed) => {
                typed.has_exceptions || typed.form.max_digit_run([i64::MAX, MAX_PORT]) >= search.min_digit_run()
            }
            ColumnKind::Dictionary(_) | ColumnKind::Texts => true,
        })
    }

    /// Returns the positions of the matching values of the decoded page.
    fn find_matches(&self, search: &dyn ValueSearch) -> Result<Vec<u32>, LogStoreError> {
        let all = 0..self.page.count as u32;
        let codes = self.page.numbers[0].iter().map(|code| *code as usize);
        Ok(match &*self.kind {
            ColumnKind::Constant(_) => all.collect(),
            ColumnKind::Dictionary(_) => {
                let flags = self.dictionary.as_ref().map_or(&[][..], |dictionary| dictionary.found_entries(search));
                with_flagged_code(all.zip(codes), flags)
            }
            ColumnKind::Texts if self.page.numbers[0].is_empty() => self.page.texts.find_matches(search),
            ColumnKind::Texts => with_flagged_code(all.zip(codes), &to_flags(&self.page.texts.find_matches(search))),
            ColumnKind::Typed(typed) => {
                // Prefixes and suffixes have no digits.
                let min_digits = search.min_digit_run();
                let may_match = |position: &u32| {
                    let numbers = self.page.value_key(*position as usize);
                    numbers.is_none_or(|numbers| typed.form.max_digit_run(numbers.into()) >= min_digits)
                        || self.page.is_exception(*position as usize)
                };
                let positions: Vec<u32> = match search.may_match(&typed.form_shape()) {
                    true => all.filter(may_match).collect(),
                    false => self.page.exceptions.iter().map(|(position, _)| *position).collect(),
                };
                let values = self.text_column(&positions)?;
                let found = TextList::from_ends(values.text.into_bytes(), &values.ends).find_matches(search);
                let codes = values.codes.iter().map(|code| *code as usize);
                with_flagged_code(positions.into_iter().zip(codes), &to_flags(&found))
            }
        })
    }
}

/// `codes` are ascending.
fn to_flags(codes: &[u32]) -> Vec<bool> {
    let mut flags = vec![false; codes.last().map_or(0, |last| *last as usize + 1)];
    codes.iter().for_each(|code| flags[*code as usize] = true);
    flags
}

fn with_flagged_code(values: impl Iterator<Item = (u32, usize)>, flags: &[bool]) -> Vec<u32> {
    let Some(last) = flags.len().checked_sub(1) else { return Vec::new() };
    // A branch on whether a code has a flag could not be predicted.
    let is_flagged = |code: usize| (code <= last) & flags[code.min(last)];
    values.filter(|(_, code)| is_flagged(*code)).map(|(position, _)| position).collect()
}
