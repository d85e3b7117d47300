//! Turns forms into texts, by reading their columns.

use super::{BatchStop, CellColumn, RowCell, RowTable};
use crate::columns::forms::{DenseCache, FormDecoder, TextForm};
use crate::line_parsers::{json, logfmt, span_in};
use encoding::colors::strip_colors;
use log_columns::TextColumn;
use std::borrow::Cow;

impl RowTable<'_> {
    /// Returns the rows of each form that passes a test. Stored lines count as one form.
    pub(in crate::columns) fn rows_by_form(
        &self,
        column: &CellColumn,
        rows: &[u32],
        test: fn(&TextForm) -> bool,
    ) -> Vec<(u32, Vec<u32>)> {
        if let Some(cell) = column.shared_cell(rows) {
            return Vec::from_iter(
                cell.form().filter(|form| test(self.forms.get(*form))).map(|form| (form, rows.to_vec())),
            );
        }
        let mut forms = Vec::new();
        let mut positions = DenseCache::default();
        let mut find_position = |cell: RowCell| {
            let form = cell.form()?;
            let key = if self.forms.is_stored_line(form) { 0 } else { form + 1 };
            *positions.get_or_insert_with(key, || {
                test(self.forms.get(form)).then(|| {
                    forms.push(form);
                    forms.len() - 1
                })
            })
        };
        let groups = match column {
            CellColumn::Coded(codes, cells) if cells.len() <= rows.len() => {
                let of_codes = Vec::from_iter(cells.iter().copied().map(find_position));
                if of_codes.iter().all(Option::is_none) {
                    return Vec::new();
                }
                divide_rows(rows, |row| of_codes[codes[row as usize] as usize])
            }
            _ => divide_rows(rows, |row| find_position(column.get(row))),
        };
        forms.into_iter().zip(groups).filter(|(_, rows)| !rows.is_empty()).collect()
    }

    /// Replaces the forms of some rows that pass a test with their texts.
    pub(in crate::columns) fn build_cells(
        &mut self,
        column: &mut CellColumn,
        rows: &[u32],
        test: fn(&TextForm) -> bool,
    ) -> Result<(), BatchStop> {
        for (number, rows) in self.rows_by_form(column, rows, test) {
            let values = self.read_form(number, &rows)?;
            let (mut cells, codes) = self.texts.add_column(values);
            let form = self.forms.get(number).clone();
            if !form.is_plain() {
                for cell in &mut cells {
                    *cell = self.decode(&form.decoder, *cell)?;
                }
            }

            if let CellColumn::Uniform(old) = *column
                && rows.len() == self.len
            {
                cells.iter_mut().for_each(|cell| *cell = old.with_value(*cell));
                *column = self.spread(&rows, &codes, &cells);
                continue;
            }
            let column = column.per_row(self.len);
            for (row, code) in rows.into_iter().zip(codes) {
                column[row as usize] = column[row as usize].with_value(cells[code as usize]);
            }
        }
        self.check_limits()
    }

    /// Does not apply the decoder.
    pub(in crate::columns) fn read_form(&mut self, number: u32, rows: &[u32]) -> Result<TextColumn, BatchStop> {
        self.read_texts += rows.len();
        let form = self.forms.get(number);
        if self.forms.is_stored_line(number) {
            return Ok(self.batch.read_lines(rows)?);
        }
        if let Some(slot) = form.only_slot() {
            return Ok(self.batch.read_values(slot.column, rows)?);
        }

        let values = form.slots.iter().map(|slot| self.batch.read_values(slot.column, rows));
        let values = values.collect::<Result<Vec<_>, _>>()?;
        // With up to one slot, each distinct text is built once.
        let (codes, count) = match &values[..] {
            [] => (vec![0; rows.len()], 1),
            [only] => (only.codes.clone(), only.ends.len()),
            _ => ((0..rows.len() as u32).collect(), rows.len()),
        };
        let min_bytes = count * form.text.len() + values.iter().map(|own| own.text.len()).sum::<usize>();
        let mut built = TextColumn { codes, text: String::with_capacity(min_bytes), ends: Vec::with_capacity(count) };
        for at in 0..count {
            let mut start = 0;
            for (slot, own) in form.slots.iter().zip(&values) {
                built.text.push_str(&form.text[start..slot.at]);
                built.text.push_str(own.get(if values.len() == 1 { at as u32 } else { own.codes[at] }));
                start = slot.at + 1;
            }
            built.add_text(&form.text[start..]);
        }
        Ok(built)
    }

    fn decode(&mut self, decoder: &FormDecoder, cell: RowCell) -> Result<RowCell, BatchStop> {
        let text = self.texts.get(cell);
        let is_array = text.starts_with('[');
        let value = match decoder {
            FormDecoder::JsonString => json::unescape(text).or(Some(text.into())),
            FormDecoder::JsonValue if is_array || text == "null" => None,
            FormDecoder::JsonPath(path) if is_array && !path.is_empty() => {
                Some(json::lookup_in_array(text, path).ok_or(BatchStop::DeferAll)?)
            }
            FormDecoder::JsonPath(path) if text == "null" || !path.is_empty() => Some("".into()),
            FormDecoder::LogfmtPair { keeps_empty } => logfmt::read_token(text, 0)
                .pair
                .map(|(_, value)| value)
                .filter(|value| *keeps_empty || !value.is_empty()),
            FormDecoder::Cut { after, before } => {
                let split = |text, byte: &Option<u8>| str::split_once(text, char::from((*byte)?));
                let rest = split(text, after).map_or(text, |(_, rest)| rest);
                Some(split(rest, before).map_or(rest, |(value, _)| value).into())
            }
            FormDecoder::Captured(regex, name) => regex.0.capture(text, name).map(Cow::from),
            FormDecoder::WithoutColors(inner) => {
                let decoded = self.decode(inner, cell)?;
                let Cow::Owned(plain) = strip_colors(self.texts.get(decoded)) else { return Ok(decoded) };
                return Ok(self.texts.add(&plain));
            }
            _ => return Ok(cell),
        };
        Ok(value
            .map(|value| ParsedText::new(value, text))
            .map_or(RowCell::ABSENT, |value| self.add_parsed(value, cell)))
    }

    pub(in crate::columns) fn add_parsed(&mut self, value: ParsedText, whole: RowCell) -> RowCell {
        match value {
            ParsedText::Part(part) => self.texts.add_part(whole, part),
            ParsedText::Other(text) => self.texts.add(&text),
        }
    }
}

/// Returns the rows of each position. Most have the first.
#[inline]
fn divide_rows(rows: &[u32], mut position_of: impl FnMut(u32) -> Option<usize>) -> Vec<Vec<u32>> {
    let mut first = Vec::with_capacity(rows.len());
    let mut groups = vec![Vec::new()];
    for row in rows {
        match position_of(*row) {
            Some(0) => first.push(*row),
            Some(position) => {
                groups.resize(groups.len().max(position + 1), Vec::new());
                groups[position].push(*row);
            }
            None => {}
        }
    }
    groups[0] = first;
    groups
}

/// A value that does not borrow the text from which it was parsed.
pub(in crate::columns) enum ParsedText {
    Part(std::ops::Range<usize>),
    Other(String),
}

impl ParsedText {
    pub fn new(value: Cow<'_, str>, whole: &str) -> ParsedText {
        span_in(&value, whole).map_or_else(|| ParsedText::Other(value.into_owned()), ParsedText::Part)
    }
}
