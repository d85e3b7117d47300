//! Builds the texts of rows from their templates and columns.
//!
//! For many neighbouring rows, each column first locates or writes its values in a loop of its own. A line is then only
//! a series of copies. Scattered rows are built value by value.

use super::{PAGE_TOO_LARGE, PageChannel};
use crate::error::LogStoreError;
use crate::member_order::restore_order;
use crate::page_templates::count_templates;
use crate::reader::column::{ColumnKind, ColumnReader};
use crate::short_text::{COPIED_BYTES, copy_range};
use std::ops::Range;

const MIN_NEIGHBOURING_ROWS: usize = 32;
/// A shorter list of texts gets padding, without which its last values are slow to copy.
const MAX_PADDED_LIST_BYTES: usize = 512;
const MISSING_VALUE: LogStoreError = LogStoreError::Corrupt { why: "a column has too few values" };
const INVALID_ORDER: LogStoreError = LogStoreError::Corrupt { why: "the members of a line cannot be put in order" };

/// Concatenated lines, and the end of each.
type BuiltLines = (Vec<u8>, Vec<u32>);

/// The values of consecutive rows, column by column.
struct LocatedValues {
    /// Each is in the text of its column, or else in `written`.
    spans: Vec<Range<u32>>,
    written: Vec<u8>,
}

#[derive(Clone, Default)]
struct ColumnUse {
    values: u32,
    is_needed: bool,
}

impl LocatedValues {
    /// Returns the text that the new spans refer to, unless that is `written`.
    fn add<'c>(&mut self, column: &'c ColumnReader, positions: Range<u32>) -> Result<Option<&'c [u8]>, LogStoreError> {
        let mut start = self.written.len() as u32;
        let list = match (&*column.kind, &column.dictionary) {
            (_, Some(dictionary)) if dictionary.chunk_count() == 1 => dictionary.chunk(0, &column.bytes)?,
            (ColumnKind::Texts, _) => &column.page.texts,
            (ColumnKind::Constant(value), _) => {
                self.written.extend_from_slice(value);
                self.spans.extend(positions.map(|_| start..self.written.len() as u32));
                return Ok(None);
            }
            (ColumnKind::Typed(_) | ColumnKind::Dictionary(_), _) => {
                let on_end = |end| self.spans.push(std::mem::replace(&mut start, end)..end);
                return column.append_all(positions, &mut self.written, on_end).map(|()| None);
            }
        };

        let own_text = Some(list.text()).filter(|text| text.len() > MAX_PADDED_LIST_BYTES);
        match own_text {
            Some(_) => start = 0,
            None => self.written.extend_from_slice(list.text()),
        }
        let spans = list.spans();
        let codes = column.numbers(0);
        let mut is_complete = true;
        self.spans.extend(positions.map(|at| {
            let span = spans.get(codes.get(at as usize).map_or(at as usize, |code| *code as usize));
            is_complete &= span.is_some();
            span.map_or(0..0, |(from, to)| start.wrapping_add(*from)..start.wrapping_add(*to))
        }));
        is_complete.then_some(own_text).ok_or(MISSING_VALUE)
    }
}

impl PageChannel<'_> {
    pub fn build_lines(&mut self, rows: &[u32], usual_len: usize) -> Result<BuiltLines, LogStoreError> {
        self.row_templates()?;
        let (stored, mut ends) = self.join_pieces(rows, usual_len)?;
        if !self.used_templates.iter().any(|number| self.templates()[*number as usize].is_sorted()) {
            return Ok((stored, ends));
        }

        let mut text = Vec::with_capacity(stored.len());
        let mut members = Vec::new();
        let mut start = 0;
        for (row, end) in rows.iter().zip(&mut ends) {
            let own = stored.get(start..*end as usize).ok_or(PAGE_TOO_LARGE)?;
            start = *end as usize;
            if self.templates()[self.row_templates[*row as usize] as usize].is_sorted() {
                restore_order(own, &mut members, &mut text).ok_or(INVALID_ORDER)?;
            } else {
                text.extend_from_slice(own);
            }
            *end = text.len() as u32;
        }
        Ok((text, ends))
    }

    fn join_pieces(&mut self, rows: &[u32], usual_len: usize) -> Result<BuiltLines, LogStoreError> {
        if rows.len() >= MIN_NEIGHBOURING_ROWS && rows.is_sorted_by(|a, b| a < b) {
            let range = rows[0] as usize..rows[rows.len() - 1] as usize + 1;
            if range.len() <= 2 * rows.len() {
                return self.build_neighbours(rows, range);
            }
        }

        let mut text = Vec::with_capacity(rows.len() * (usual_len + usual_len / 8));
        let mut ends = Vec::with_capacity(rows.len());
        for row in rows {
            self.append_line(*row as usize, &mut text)?;
            ends.push(text.len() as u32);
        }
        Ok((text, ends))
    }

    /// `range` reaches from the first of the ascending `rows` to the last.
    fn build_neighbours(&mut self, rows: &[u32], range: Range<usize>) -> Result<BuiltLines, LogStoreError> {
        let (uses, literal_bytes) = self.count_uses(rows, range.clone());
        let mut count = 0;
        for (column, own) in uses.iter().enumerate().filter(|(_, own)| own.is_needed) {
            self.column(column)?;
            count += own.values as usize;
        }

        self.seek(range.start);
        let mut values = LocatedValues { spans: Vec::with_capacity(count), written: Vec::with_capacity(16 * count) };
        let mut cursors = Vec::with_capacity(uses.len());
        for ((reader, own), passed) in self.channel.columns.iter().zip(&uses).zip(&self.passed_values) {
            let first = values.spans.len();
            let text = match reader {
                Some(reader) if own.is_needed => values.add(reader, *passed..passed + own.values)?,
                _ => None,
            };
            cursors.push((text, first));
        }
        values.written.extend([0; COPIED_BYTES]);
        let max_bytes = literal_bytes + values.spans.iter().map(Range::len).sum::<usize>();
        u32::try_from(max_bytes.max(values.written.len())).map_err(|_| PAGE_TOO_LARGE)?;

        let cursors = cursors.into_iter().map(|(text, first)| (text.unwrap_or(&values.written), first));
        let mut text = vec![0; max_bytes + COPIED_BYTES];
        let ends = self.copy_lines(rows, &values.spans, &mut Vec::from_iter(cursors), &mut text);
        text.truncate(ends.last().map_or(0, |end| *end as usize));

        self.passed_values.iter_mut().zip(uses).for_each(|(passed, own)| *passed += own.values);
        self.next_row = range.end;
        Ok((text, ends))
    }

    /// Also returns the length of the literals of `rows`.
    fn count_uses(&self, rows: &[u32], range: Range<usize>) -> (Vec<ColumnUse>, usize) {
        let mut counts = vec![(0u32, 0u32); self.templates().len()];
        self.row_templates[range].iter().for_each(|template| counts[*template as usize].0 += 1);
        rows.iter().for_each(|row| counts[self.row_templates[*row as usize] as usize].1 += 1);

        let mut uses = vec![ColumnUse::default(); self.passed_values.len()];
        let mut literal_bytes = 0;
        for (template, (in_range, built)) in self.templates().iter().zip(counts).filter(|(_, counts)| counts.0 > 0) {
            literal_bytes += template.last_literal.end as usize * built as usize;
            for (_, column) in &template.slots {
                uses[*column as usize].values += in_range;
                uses[*column as usize].is_needed |= built > 0;
            }
        }
        (uses, literal_bytes)
    }

    /// `cursors` has the text and the next span of each column. Returns the end of each line.
    #[inline(never)]
    fn copy_lines(
        &self,
        rows: &[u32],
        spans: &[Range<u32>],
        cursors: &mut [(&[u8], usize)],
        out: &mut [u8],
    ) -> Vec<u32> {
        let template_of = |row: u32| &self.templates()[self.row_templates[row as usize] as usize];
        let mut ends = Vec::with_capacity(rows.len());
        let mut next_row = rows[0];
        let mut at = 0;
        for row in rows.iter().copied() {
            for skipped in std::mem::replace(&mut next_row, row + 1)..row {
                template_of(skipped).slots.iter().for_each(|(_, column)| cursors[*column as usize].1 += 1);
            }

            let template = template_of(row);
            let literals = &template.text[..];
            for (literal, column) in &template.slots {
                let (text, next) = &mut cursors[*column as usize];
                at = copy_range(literals, literal, out, at);
                at = copy_range(text, &spans[*next], out, at);
                *next += 1;
            }
            at = copy_range(literals, &template.last_literal, out, at);
            ends.push(at);
        }
        ends
    }

    /// Moves to a row, forwards or backwards, without building lines.
    fn seek(&mut self, row: usize) {
        let between = &self.row_templates[row.min(self.next_row)..row.max(self.next_row)];
        let sign = if row < self.next_row { -1 } else { 1 };
        let mut pass = |template: u32, rows: u32| {
            for (_, column) in &self.layout.templates[template as usize].slots {
                let passed = &mut self.passed_values[*column as usize];
                *passed = passed.wrapping_add_signed(sign * rows as i32);
            }
        };
        // Templates may alternate, and each has dozens of slots.
        if between.len() > self.used_templates.len() {
            let counts = count_templates(between, self.layout.templates.len());
            for template in self.used_templates.iter().filter(|template| counts[**template as usize] > 0) {
                pass(*template, counts[*template as usize]);
            }
        } else {
            for alike in between.chunk_by(|a, b| a == b) {
                pass(alike[0], alike.len() as u32);
            }
        }
        self.next_row = row;
    }

    /// Appends the text of a row. Fastest in the order of rows.
    fn append_line(&mut self, row: usize, out: &mut Vec<u8>) -> Result<(), LogStoreError> {
        if row != self.next_row {
            self.seek(row);
        }
        let template = &self.templates()[self.row_templates[self.next_row] as usize];
        self.next_row += 1;
        for (literal, column) in &template.slots {
            template.append_literal(literal, out);
            let position = self.passed_values[*column as usize] as usize;
            self.passed_values[*column as usize] += 1;
            let reader = match self.channel.columns[*column as usize].as_deref() {
                Some(reader) if reader.is_ready() => reader,
                _ => self.column(*column as usize)?,
            };
            reader.append(position, out)?;
        }
        template.append_literal(&template.last_literal, out);
        Ok(())
    }
}
