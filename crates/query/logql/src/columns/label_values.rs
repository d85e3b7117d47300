//! Numbers the values of a label. A value that follows from a code of the store is built once for its row group.

use super::forms::{DenseCache, TextForm};
use super::table::{BatchStop, CellColumn, RowTable};
use log_columns::{TextColumn, ValueCodes};

const UNNUMBERED: u32 = u32::MAX;
/// Forms with further codes are treated like those without any.
const MAX_CODES: usize = 1 << 20;

/// The values that one label has had in a row group, numbered from 0. Equal values may have several numbers.
#[derive(Default)]
pub(crate) struct GroupLabelValues {
    /// The generation of the forms by which `numbers` is indexed. `None` if the last batch was not finished.
    generation: Option<u64>,
    /// By form and code: the number of the value plus 1, or 0.
    numbers: DenseCache<Vec<u32>>,
    codes: usize,
    texts: TextColumn,
    /// The values from here on have no code, and last for one batch.
    coded_len: usize,
    /// The values from here on are new in the last batch, and each occurs in it.
    pub first_new: usize,
}

/// The number of a label's value in each selected row.
pub(crate) enum RowValueNumbers {
    Uniform(u32),
    PerRow(Vec<u32>),
}

impl GroupLabelValues {
    pub(crate) fn len(&self) -> usize {
        self.texts.ends.len()
    }

    /// An absent label has an empty value.
    #[inline]
    pub(crate) fn get(&self, number: u32) -> &str {
        self.texts.get(number)
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.texts.text.capacity() + size_of::<u32>() * (self.texts.ends.capacity() + self.codes)
    }

    fn begin_batch(&mut self, generation: u64) {
        if self.generation.take() != Some(generation) {
            self.numbers = DenseCache::default();
            self.codes = 0;
            self.coded_len = 0;
        }
        self.first_new = self.coded_len;
        self.texts.ends.truncate(self.coded_len);
        self.texts.text.truncate(self.texts.ends.last().map_or(0, |end| *end as usize));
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
                RowValueNumbers::Uniform(values.texts.add_text(self.texts.get(*cell)))
            }
            column => RowValueNumbers::PerRow(self.number_rows(column.clone(), values)?),
        };
        values.generation = Some(self.forms.generation);
        Ok(numbers)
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
            values.texts.add_text(self.value(&column, row));
        }
        values.coded_len = values.len();

        let groups = self.texts.group_rows([&column], &uncoded);
        for row in groups.first_rows {
            values.texts.add_text(self.value(&column, row));
        }
        for (row, group) in uncoded.into_iter().zip(groups.of_rows) {
            numbers[row as usize] = values.coded_len as u32 + group;
        }

        if self.rows.len() == self.len {
            return Ok(numbers);
        }
        Ok(self.rows.iter().map(|row| numbers[*row as usize]).collect())
    }
}
