//! Numbers the values of a label. A value that follows from a code of the store is built once for its row group.
//!
//! If the label is the column of a dictionary and most rows are selected, entries are copied in bulk and in their order.
//! Other values are built when a row first has them.

use super::forms::{DenseCache, TextForm};
use super::table::{BatchStop, CellColumn, RowCell, RowTable};
use log_columns::{ColumnId, DictionaryCodes, TextSpans, ValueCodes};

const UNNUMBERED: u32 = u32::MAX;
/// Forms with further codes are treated like those without any.
const MAX_CODES: usize = 1 << 20;
/// Copying and hashing this many entries of a dictionary costs as much as building the value of one row.
const MAX_ENTRIES_PER_ROW: usize = 4;

/// The values that one label has had in a row group, numbered from 0. Equal values may have several numbers.
#[derive(Default)]
pub(crate) struct GroupLabelValues {
    /// The generation of the forms by which `numbers` is indexed. `None` if the last batch was not finished.
    generation: Option<u64>,
    /// By form and code: the number of the value plus 1, or 0.
    numbers: DenseCache<Vec<u32>>,
    codes: usize,
    /// By form.
    dictionaries: DenseCache<DictionaryUse>,
    texts: TextSpans,
    /// The values from here on last for one batch.
    lasting_len: usize,
    /// The values from here on were added by the last batch. Not all of them occur in it.
    pub first_new: usize,
}

/// How far the repeated entries of a form's dictionary are numbered.
#[derive(Clone, Copy)]
enum DictionaryUse {
    /// So many rows have had the form, which does not pay for all entries yet.
    Unread {
        rows: usize,
    },
    Numbered {
        first: u32,
    },
    /// The form has none, or one with invalid texts.
    Impossible,
}

/// The number of a label's value in each selected row.
pub(crate) enum RowValueNumbers {
    Uniform(u32),
    PerRow(Vec<u32>),
}

impl GroupLabelValues {
    pub(crate) fn len(&self) -> usize {
        self.texts.len()
    }

    /// Returns UTF-8. An absent label has an empty value.
    #[inline]
    pub(crate) fn get(&self, number: u32) -> &[u8] {
        self.texts.get(number as usize)
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.texts.memory_bytes() + size_of::<u32>() * self.codes
    }

    fn begin_batch(&mut self, generation: u64) {
        if self.generation.take() != Some(generation) {
            self.numbers = DenseCache::default();
            self.dictionaries = DenseCache::default();
            self.codes = 0;
            self.lasting_len = 0;
        }
        self.first_new = self.lasting_len;
        self.texts.truncate(self.lasting_len);
    }

    fn dictionary_of(&mut self, form: u32) -> &mut DictionaryUse {
        self.dictionaries.get_or_insert_with(form, || DictionaryUse::Unread { rows: 0 })
    }

    /// Sets the `numbers` of those `rows` of a form that have a code. Adds a row for each new value to `new_rows`.
    fn look_up(&mut self, form: u32, codes: &ValueCodes, rows: &[u32], numbers: &mut [u32], new_rows: &mut Vec<u32>) {
        let known = self.numbers.get_or_insert_with(form, || {
            let count = if self.codes + codes.count as usize <= MAX_CODES { codes.count as usize } else { 0 };
            self.codes += count;
            vec![0; count]
        });

        let find = |code: u32| known.get(code as usize).map_or(UNNUMBERED, |number| number.wrapping_sub(1));
        if rows.len() == numbers.len() {
            for (number, code) in numbers.iter_mut().zip(&codes.rows) {
                *number = find(*code);
            }
        } else {
            for row in rows {
                numbers[*row as usize] = find(codes.rows[*row as usize]);
            }
        }

        for row in list_unnumbered(numbers, rows) {
            let Some(number) = known.get_mut(codes.rows[row as usize] as usize) else { continue };
            if *number == 0 {
                new_rows.push(row);
                *number = (self.first_new + new_rows.len()) as u32;
            }
            numbers[row as usize] = *number - 1;
        }
    }
}

/// Replaces codes with numbers, given those of the first repeated and single entry. Returns false if one is no entry.
fn number_codes(codes: &mut [u32], dictionary: &DictionaryCodes, first_repeated: u32, first_single: u32) -> bool {
    let singles = dictionary.singles.len() as u32;
    let mut are_entries = true;
    // Without branches, this compiles to vector instructions.
    for code in codes {
        let is_repeated = *code < dictionary.repeated;
        let single = code.wrapping_sub(dictionary.singles.start);
        are_entries &= is_repeated | (single < singles);
        *code = if is_repeated { first_repeated.wrapping_add(*code) } else { first_single.wrapping_add(single) };
    }
    are_entries
}

fn list_unnumbered(numbers: &[u32], rows: &[u32]) -> Vec<u32> {
    const CHUNK_ROWS: usize = 32;
    let mut found = Vec::new();
    for chunk in rows.chunks(CHUNK_ROWS) {
        // Most chunks have none. For consecutive rows, vector instructions tell that.
        let span = &numbers[chunk[0] as usize..=chunk[chunk.len() - 1] as usize];
        if span.len() == chunk.len() && !span.iter().fold(false, |has_any, number| has_any | (*number == UNNUMBERED)) {
            continue;
        }

        // Without a branch, which could not be predicted.
        let mut own = [0; CHUNK_ROWS];
        let mut count = 0;
        for row in chunk {
            own[count % CHUNK_ROWS] = *row;
            count += usize::from(numbers[*row as usize] == UNNUMBERED);
        }
        found.extend_from_slice(&own[..count]);
    }
    found
}

impl RowTable<'_> {
    /// Adds the label's new values in the selected rows to `values`.
    pub(crate) fn number_values(
        &mut self,
        name: &str,
        values: &mut GroupLabelValues,
    ) -> Result<RowValueNumbers, BatchStop> {
        values.begin_batch(self.forms.generation);
        let numbers = match self.label(name) {
            CellColumn::Uniform(cell) if cell.form().is_none() => {
                values.texts.push(self.texts.get(*cell));
                RowValueNumbers::Uniform(values.len() as u32 - 1)
            }
            column => {
                let column = column.clone();
                match self.number_entries(&column, values)? {
                    Some(numbers) => RowValueNumbers::PerRow(numbers),
                    None => RowValueNumbers::PerRow(self.number_rows(column, values)?),
                }
            }
        };
        values.generation = Some(self.forms.generation);
        Ok(numbers)
    }

    /// Returns the form of the selected rows, if they have the same, and it is one stored value.
    fn shared_slot(&self, column: &CellColumn) -> Option<(u32, ColumnId)> {
        let number = column.shared_cell(&self.rows).and_then(RowCell::form)?;
        let form = self.forms.get(number);
        if form.is_plain() { Some((number, form.only_slot()?.column)) } else { None }
    }

    /// Numbers the entries of a dictionary in bulk. Returns `None`, and adds no value, unless that is possible and pays.
    fn number_entries(
        &mut self,
        column: &CellColumn,
        values: &mut GroupLabelValues,
    ) -> Result<Option<Vec<u32>>, BatchStop> {
        let max_singles = MAX_ENTRIES_PER_ROW * self.rows.len();
        if max_singles < self.len {
            return Ok(None);
        }
        let Some((form, stored)) = self.shared_slot(column) else { return Ok(None) };
        let used = *values.dictionary_of(form);
        if let DictionaryUse::Impossible = used {
            return Ok(None);
        }
        let Some(ValueCodes { rows: mut numbers, dictionary: Some(dictionary), .. }) = self.batch.read_codes(stored)?
        else {
            *values.dictionary_of(form) = DictionaryUse::Impossible;
            return Ok(None);
        };

        let start = values.len();
        let (first, unread) = match used {
            DictionaryUse::Numbered { first } => (first, 0..0),
            DictionaryUse::Unread { rows }
                if MAX_ENTRIES_PER_ROW * rows + max_singles < dictionary.repeated as usize =>
            {
                *values.dictionary_of(form) = DictionaryUse::Unread { rows: rows + self.rows.len() };
                return Ok(None);
            }
            _ => (start as u32, 0..dictionary.repeated),
        };
        let lasting_len = start + unread.len();
        if self.rows.len() < self.len {
            numbers = self.rows.iter().map(|row| numbers[*row as usize]).collect();
        }
        if dictionary.singles.len() > max_singles || !number_codes(&mut numbers, &dictionary, first, lasting_len as u32)
        {
            return Ok(None);
        }

        for codes in [unread, dictionary.singles] {
            if !codes.is_empty() && !self.batch.read_entries(stored, codes, &mut values.texts)? {
                values.texts.truncate(start);
                *values.dictionary_of(form) = DictionaryUse::Impossible;
                return Ok(None);
            }
        }
        values.lasting_len = lasting_len;
        *values.dictionary_of(form) = DictionaryUse::Numbered { first };
        Ok(Some(numbers))
    }

    fn number_rows(&mut self, mut column: CellColumn, values: &mut GroupLabelValues) -> Result<Vec<u32>, BatchStop> {
        let mut numbers = vec![UNNUMBERED; self.len];
        let mut new_rows = Vec::new();
        let has_one_slot = |form: &TextForm| form.slots.len() == 1;
        for (form, rows) in self.rows_by_form(&column, &self.rows, has_one_slot) {
            if !self.forms.is_stored_line(form)
                && let Some(codes) = self.batch.read_codes(self.forms.get(form).slots[0].column)?
            {
                values.look_up(form, &codes, &rows, &mut numbers, &mut new_rows);
            }
        }

        let uncoded = list_unnumbered(&numbers, &self.rows);
        let mut built = [&new_rows[..], &uncoded].concat();
        built.sort();
        self.build_cells(&mut column, &built, |_| true)?;
        for row in new_rows {
            values.texts.push(self.value(&column, row));
        }
        values.lasting_len = values.len();

        let groups = self.texts.group_rows([&column], &uncoded);
        for row in groups.first_rows {
            values.texts.push(self.value(&column, row));
        }
        for (row, group) in uncoded.into_iter().zip(groups.of_rows) {
            numbers[row as usize] = values.lasting_len as u32 + group;
        }

        if self.rows.len() == self.len {
            return Ok(numbers);
        }
        Ok(self.rows.iter().map(|row| numbers[*row as usize]).collect())
    }
}
