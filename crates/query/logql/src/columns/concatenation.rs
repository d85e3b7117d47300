//! Templates that only join texts, labels and the line. Joined forms are a form again, so later stages need not build it.

use super::forms::TextForm;
use super::table::{BatchStop, CellColumn, RowCell, RowTable};
use crate::row::MAX_ADDED_BYTES;
use go_template::PlainPart;
use log_columns::{TextColumn, ValueShape};

/// Joining the texts of fewer rows costs less than a new form.
const MIN_ROWS_PER_FORM: u32 = 8;
const MAX_FORM_BYTES: usize = 4096;
const MAX_FORM_SLOTS: usize = 128;

impl RowTable<'_> {
    /// Only lines become new forms. Equal labels must share a cell, so that later stages run once for them.
    pub(super) fn concatenate(&mut self, parts: &[PlainPart], is_line: bool) -> Result<CellColumn, BatchStop> {
        let empty = self.texts.add("");
        let mut columns = Vec::with_capacity(parts.len());
        for part in parts {
            columns.push(match part {
                PlainPart::Text(text) => CellColumn::Uniform(self.texts.add(text)),
                PlainPart::Field(name) => {
                    self.label(name).map(|cell| if cell.is_absent() { empty } else { cell.with_origin(None) })
                }
                PlainPart::Call(_) => self.lines()?,
            });
        }
        if columns.len() == 1 {
            return Ok(columns.remove(0));
        }

        let forms = if is_line { self.join_forms(&columns) } else { CellColumn::default() };
        let rows: Vec<u32> = self.rows.iter().copied().filter(|row| forms.get(*row).is_absent()).collect();
        for column in &mut columns {
            self.build_cells(column, &rows, |_| true)?;
        }
        let texts = self.join_texts(&columns, &rows)?;
        Ok(forms.zip(&texts, |form, text| if form.is_absent() { text } else { form }))
    }

    /// Returns forms for the rows that share all their cells with enough others.
    fn join_forms(&mut self, columns: &[CellColumn]) -> CellColumn {
        let groups = self.texts.group_with_forms(columns, &self.rows, self.forms.len());
        let mut sizes = vec![0; groups.first_rows.len()];
        groups.of_rows.iter().for_each(|group| sizes[*group as usize] += 1);

        let mut cells = vec![RowCell::ABSENT; sizes.len()];
        for ((cell, row), size) in cells.iter_mut().zip(groups.first_rows).zip(sizes) {
            if size >= MIN_ROWS_PER_FORM
                && !self.forms.is_full()
                && let Some(form) = self.form_of_row(columns, row)
            {
                *cell = RowCell::of_form(self.forms.add(form));
            }
        }
        self.spread(&self.rows, &groups.of_rows, &cells)
    }

    fn form_of_row(&self, columns: &[CellColumn], row: u32) -> Option<TextForm> {
        let mut joined = TextForm::default();
        for cell in columns.iter().map(|column| column.get(row)) {
            match cell.form().map(|form| self.forms.get(form)) {
                Some(form) if form.is_plain() => joined.append(form),
                Some(_) => return None,
                None => joined.text.push_str(self.texts.get(cell)),
            }
            if joined.text.len() > MAX_FORM_BYTES || joined.slots.len() > MAX_FORM_SLOTS {
                return None;
            }
        }

        // Copies of a value of unknown length could exceed the limit of a line.
        let slots = &joined.slots;
        let is_repeated = |at: usize| slots[..at].iter().any(|earlier| earlier.column == slots[at].column);
        let is_bounded = (0..slots.len()).all(|at| slots[at].shape.max_len < u8::MAX || !is_repeated(at));
        // A line that is stored whole is built in any case.
        let has_shapes = slots.iter().all(|slot| slot.shape != ValueShape::UNKNOWN);
        (is_bounded && has_shapes).then_some(joined)
    }

    fn join_texts(&mut self, columns: &[CellColumn], rows: &[u32]) -> Result<CellColumn, BatchStop> {
        let groups = self.texts.group_rows(columns, rows);
        let mut joined = TextColumn { codes: groups.of_rows, ..TextColumn::default() };
        for row in groups.first_rows {
            for column in columns {
                joined.text.push_str(self.value(column, row));
                if self.texts.bytes + joined.text.len() > MAX_ADDED_BYTES {
                    return Err(BatchStop::DeferAll);
                }
            }
            joined.ends.push(joined.text.len() as u32);
        }
        let (cells, codes) = self.texts.add_column(joined);
        Ok(self.spread(rows, &codes, &cells))
    }
}
