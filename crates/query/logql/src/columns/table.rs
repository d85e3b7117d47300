//! The rows of a batch between two stages.

mod building;
mod cells;

pub(super) use building::ParsedText;
pub(crate) use cells::RowGroups;
pub(super) use cells::{BatchTexts, CellColumn, LabelOrigin, RowCell, is_same_text};

use super::forms::GroupForms;
use crate::row::{ERROR, ERROR_DETAILS, EXTRACTED_SUFFIX, MAX_ADDED_BYTES, is_error};
use log_columns::{ReadFailed, StoredRows};
use std::mem::take;
use std::sync::Arc;

/// Batches with more labels or texts are cheaper row by row.
pub(super) const MAX_LABELS: usize = 64;
const MAX_TEXT_BYTES: usize = 16 << 20;

static ABSENT_COLUMN: CellColumn = CellColumn::Uniform(RowCell::ABSENT);

/// Why a batch has no result.
#[derive(Debug)]
pub(crate) enum BatchStop {
    Unreadable,
    /// All its rows must be evaluated one by one. That also reports a cancelled query.
    DeferAll,
}

impl From<ReadFailed> for BatchStop {
    fn from(_: ReadFailed) -> BatchStop {
        BatchStop::Unreadable
    }
}

/// The labels that get a column, beside those of errors. `None` stands for all.
#[derive(Clone)]
pub(super) struct TrackedLabels(pub Option<Arc<[String]>>);

impl TrackedLabels {
    /// Adds the labels whose fields can be renamed to one of `names`.
    pub fn new(names: Option<Vec<String>>) -> TrackedLabels {
        TrackedLabels(names.map(|names| {
            let with_bases =
                |name| std::iter::successors(Some(name), |name: &&str| name.strip_suffix(EXTRACTED_SUFFIX));
            names
                .iter()
                .map(String::as_str)
                .flat_map(|name| with_bases(name).take(MAX_LABELS))
                .map(str::to_owned)
                .collect()
        }))
    }

    #[inline]
    pub fn contains(&self, name: &str) -> bool {
        self.0.as_ref().is_none_or(|names| names.iter().any(|own| own == name))
    }
}

pub(crate) struct RowTable<'t> {
    pub(super) batch: &'t mut dyn StoredRows,
    /// The number of rows in the batch.
    pub(super) len: usize,
    /// The selected rows, ascending.
    pub rows: Vec<u32>,
    deferred: Vec<u32>,
    /// `None` until a stage reads the line.
    line: Option<CellColumn>,
    /// Like `line`, with texts for the rows that were built. Parsers still prefer the forms.
    built_line: Option<CellColumn>,
    pub(super) has_stored_lines: bool,
    /// The parts of lines that searches have built, counted in whole lines.
    pub(super) built_fragments: f32,
    /// How many values or lines of rows have been read as texts.
    pub read_texts: usize,
    /// Sorted by name.
    pub(super) labels: Vec<(String, CellColumn)>,
    label_writes: usize,
    pub(super) texts: BatchTexts,
    pub(super) forms: &'t mut GroupForms,
    pub(super) tracked: &'t TrackedLabels,
    pub(super) is_cancelled: &'t dyn Fn() -> bool,
}

impl<'t> RowTable<'t> {
    pub(super) fn new(
        batch: &'t mut dyn StoredRows,
        rows: Vec<u32>,
        forms: &'t mut GroupForms,
        tracked: &'t TrackedLabels,
        is_cancelled: &'t dyn Fn() -> bool,
    ) -> RowTable<'t> {
        RowTable {
            len: batch.times().len(),
            batch,
            rows,
            deferred: Vec::new(),
            line: None,
            built_line: None,
            has_stored_lines: true,
            built_fragments: 0.0,
            read_texts: 0,
            labels: Vec::new(),
            label_writes: 0,
            texts: BatchTexts::default(),
            forms,
            tracked,
            is_cancelled,
        }
    }

    pub(crate) fn times(&self) -> &[i64] {
        self.batch.times()
    }

    /// Also stops where a row might reach the limit of what stages can add to it.
    #[inline]
    pub(super) fn check_limits(&self) -> Result<(), BatchStop> {
        let is_too_large = self.labels.len() > MAX_LABELS
            || self.texts.bytes > MAX_TEXT_BYTES
            || self.label_writes * self.texts.longest_len > MAX_ADDED_BYTES / 2;
        if is_too_large || (self.is_cancelled)() { Err(BatchStop::DeferAll) } else { Ok(()) }
    }

    /// Keeps the rows for which `keeps` returns true. It gets the position in `rows`, and the row.
    #[inline]
    pub(super) fn retain_rows(&mut self, keeps: impl Fn(usize, u32) -> bool) {
        // Without a branch, which could not be predicted.
        let mut kept = 0;
        for at in 0..self.rows.len() {
            let row = self.rows[at];
            self.rows[kept] = row;
            kept += usize::from(keeps(at, row));
        }
        self.rows.truncate(kept);
    }

    /// Like `retain_rows`, with a flag for each row of the batch. Is faster if few have one.
    pub(super) fn retain_flagged_rows(&mut self, flags: &[bool]) {
        const CHUNK_ROWS: usize = 8;
        if self.rows.len() < self.len {
            return self.retain_rows(|_, row| flags[row as usize]);
        }

        let rows = &mut self.rows[..];
        let mut kept = 0;
        for (number, chunk) in flags.chunks(CHUNK_ROWS).enumerate() {
            if chunk.as_array() == Some(&[false; CHUNK_ROWS]) {
                continue;
            }
            for (at, is_kept) in chunk.iter().enumerate() {
                rows[kept] = (number * CHUNK_ROWS + at) as u32;
                kept += usize::from(*is_kept);
            }
        }
        self.rows.truncate(kept);
    }

    pub(crate) fn defer_where(&mut self, test: impl Fn(&RowTable<'_>, u32) -> bool) {
        let (deferred, kept): (Vec<u32>, Vec<u32>) = self.rows.iter().partition(|row| test(self, **row));
        self.deferred.extend(deferred);
        self.rows = kept;
    }

    pub(crate) fn defer_failed_rows(&mut self) {
        if !self.label(ERROR).is_absent() {
            self.defer_where(|table, row| !table.label(ERROR).get(row).is_absent());
        }
    }

    pub(crate) fn has_deferred(&self) -> bool {
        !self.deferred.is_empty()
    }

    pub(crate) fn into_deferred(mut self) -> Vec<u32> {
        self.deferred.sort_unstable();
        self.deferred
    }

    /// The caller puts the column back.
    fn take_line(&mut self) -> Result<CellColumn, BatchStop> {
        if let Some(line) = self.line.take() {
            return Ok(line);
        }
        let templates = self.batch.line_templates()?;
        let first = templates[0];
        if templates.iter().fold(0, |differences, template| differences | (template ^ first)) == 0 {
            return Ok(CellColumn::Uniform(RowCell::of_form(self.forms.of_template(first, self.batch))));
        }
        let count = templates.iter().copied().fold(0, u32::max) as usize + 1;
        // The templates stand for their rows, so each group names its own.
        let groups = RowGroups::by_key(templates, count, |at| templates[at] as usize);
        let forms = groups.first_rows.iter().map(|template| self.forms.of_template(*template, self.batch));
        Ok(CellColumn::Coded(groups.of_rows.into(), forms.map(RowCell::of_form).collect()))
    }

    pub(super) fn lines(&mut self) -> Result<CellColumn, BatchStop> {
        let line = self.take_line()?;
        Ok(self.line.insert(line).clone())
    }

    /// Replaces the lines of the rows that have a text.
    pub(super) fn replace_lines(&mut self, texts: &CellColumn) -> Result<(), BatchStop> {
        if !texts.is_absent() {
            self.line = Some(self.take_line()?.zip(texts, |old, new| if new.is_absent() { old } else { new }));
            self.built_line = None;
            self.has_stored_lines = false;
        }
        Ok(())
    }

    /// Groups rows by the form of their line. Returns the group of each, and its form, or `None` for texts. With
    /// `prefers_texts`, lines that were built count as texts.
    pub(super) fn group_by_line_form(
        &mut self,
        rows: &[u32],
        prefers_texts: bool,
    ) -> Result<(Vec<u32>, Vec<Option<u32>>), BatchStop> {
        let line = self.take_line()?;
        let line = self.line.insert(line);
        let line = self.built_line.as_ref().filter(|_| prefers_texts).unwrap_or(line);
        if let Some(cell) = line.shared_cell(rows) {
            return Ok((vec![0; rows.len()], vec![cell.form()]));
        }
        if let CellColumn::Coded(codes, cells) = line
            && rows.len() == self.len
            && cells.iter().all(|cell| cell.form().is_some())
        {
            return Ok((codes.to_vec(), cells.iter().map(|cell| cell.form()).collect()));
        }
        let key = |at: usize| line.get(rows[at]).form().map_or(0, |form| form as usize + 1);
        let groups = RowGroups::by_key(rows, self.forms.len() + 1, key);
        Ok((groups.of_rows, groups.first_rows.iter().map(|row| line.get(*row).form()).collect()))
    }

    /// Returns the column of lines, with texts for some rows.
    pub(super) fn built_lines(&mut self, rows: &[u32]) -> Result<CellColumn, BatchStop> {
        if rows.is_empty() {
            return Ok(CellColumn::default());
        }
        let line = self.take_line()?;
        let mut built = self.built_line.take().unwrap_or_else(|| line.clone());
        self.line = Some(line);
        self.build_cells(&mut built, rows, |_| true)?;
        Ok(self.built_line.insert(built).clone())
    }

    fn find_label(&self, name: &str) -> Result<usize, usize> {
        self.labels.binary_search_by(|(own, _)| own.as_str().cmp(name))
    }

    pub(super) fn label(&self, name: &str) -> &CellColumn {
        self.find_label(name).map_or(&ABSENT_COLUMN, |at| &self.labels[at].1)
    }

    /// Replaces the column of a label, if it is tracked.
    pub(super) fn put_label(&mut self, name: &str, column: CellColumn) {
        self.label_writes += 1;
        match self.find_label(name) {
            Ok(at) => self.labels[at].1 = column,
            Err(_) if column.is_absent() || !(is_error(name) || self.tracked.contains(name)) => {}
            Err(at) => self.labels.insert(at, (name.to_owned(), column)),
        }
    }

    /// Sets a label in the rows that have a value, as [`crate::row::PipelineRow::set_label`] does.
    pub(super) fn set_label(&mut self, name: &str, values: &CellColumn) {
        let origin = if is_error(name) { None } else { Some(LabelOrigin::Extracted) };
        let merged =
            self.label(name).zip(values, |old, new| if new.is_absent() { old } else { new.with_origin(origin) });
        self.put_label(name, merged);
    }

    /// Sets an error in the rows that have details, which may be empty.
    pub(super) fn set_error(&mut self, error: &str, details: &CellColumn) {
        if details.is_absent() {
            return;
        }
        let error = self.texts.add(error);
        self.set_label(ERROR, &details.map(|cell| if cell.is_absent() { cell } else { error }));
        let merged = self.label(ERROR_DETAILS).zip(details, |old, new| match new.is_absent() {
            true => old,
            false if self.texts.get(new).is_empty() => RowCell::ABSENT,
            false => new,
        });
        self.put_label(ERROR_DETAILS, merged);
    }

    /// Reads the values of some labels, and groups the selected rows by them.
    pub(crate) fn group_by_labels(&mut self, is_used: &dyn Fn(&str) -> bool) -> Result<RowGroups, BatchStop> {
        let rows = self.rows.clone();
        for at in 0..self.labels.len() {
            if is_used(&self.labels[at].0) {
                let mut column = take(&mut self.labels[at].1);
                self.build_cells(&mut column, &rows, |_| true)?;
                self.labels[at].1 = column;
            }
        }
        Ok(self.texts.group_rows(self.used_labels(is_used).into_iter().map(|(_, column)| column), &self.rows))
    }

    pub(crate) fn used_labels(&self, is_used: &dyn Fn(&str) -> bool) -> Vec<(&str, &CellColumn)> {
        self.labels.iter().filter(|(name, _)| is_used(name)).map(|(name, column)| (name.as_str(), column)).collect()
    }

    /// The value of a label that was read. Empty if it is absent.
    #[inline(always)]
    pub(crate) fn value(&self, column: &CellColumn, row: u32) -> &str {
        self.texts.get(column.get(row))
    }

    /// Returns a column in which each of `rows` has the cell of its group, and other rows have none.
    pub(super) fn spread(&self, rows: &[u32], groups: &[u32], cells: &[RowCell]) -> CellColumn {
        let first = cells.first().copied().unwrap_or(RowCell::ABSENT);
        if cells.iter().all(|cell| *cell == first) && (first.is_absent() || rows.len() == self.rows.len()) {
            return CellColumn::Uniform(first);
        }
        if rows.len() == self.len {
            return CellColumn::Coded(groups.into(), cells.to_vec());
        }
        let mut column = vec![RowCell::ABSENT; self.len];
        rows.iter().zip(groups).for_each(|(row, group)| column[*row as usize] = cells[*group as usize]);
        CellColumn::PerRow(column)
    }
}

/// Columns by name, while an operator fills them.
#[derive(Default)]
pub(super) struct NamedColumns(pub Vec<(String, CellColumn)>);

impl NamedColumns {
    pub fn column(&mut self, name: &str) -> Result<&mut CellColumn, BatchStop> {
        self.position(name).map(|at| &mut self.0[at].1)
    }

    /// Adds the column if it is new.
    #[inline]
    fn position(&mut self, name: &str) -> Result<usize, BatchStop> {
        match self.0.iter().position(|(own, _)| is_same_text(own.as_bytes(), name.as_bytes())) {
            Some(known) => Ok(known),
            None if self.0.len() == MAX_LABELS => Err(BatchStop::DeferAll),
            None => {
                self.0.push((name.to_owned(), CellColumn::default()));
                Ok(self.0.len() - 1)
            }
        }
    }
}

/// The cell of each name for each of some groups of rows.
pub(super) struct GroupFields {
    groups: usize,
    fields: NamedColumns,
}

impl GroupFields {
    pub fn new(groups: usize) -> GroupFields {
        GroupFields { groups, fields: NamedColumns::default() }
    }

    pub fn grow(&mut self, groups: usize) {
        self.groups = groups;
        for (_, column) in &mut self.fields.0 {
            if let CellColumn::PerRow(cells) = column {
                cells.resize(groups, RowCell::ABSENT);
            }
        }
    }

    pub fn position(&mut self, name: &str) -> Result<usize, BatchStop> {
        self.fields.position(name)
    }

    pub fn add(&mut self, group: usize, name: &str, value: RowCell) -> Result<(), BatchStop> {
        self.position(name).map(|field| self.add_at(group, field, value))
    }

    /// The first value of a field stays.
    #[inline]
    pub fn add_at(&mut self, group: usize, field: usize, value: RowCell) {
        let cell = &mut self.fields.0[field].1.per_row(self.groups)[group];
        if cell.is_absent() {
            *cell = value;
        }
    }

    /// Adds the cells of the rows to `columns`.
    pub fn spread(
        self,
        table: &RowTable<'_>,
        rows: &[u32],
        groups: &[u32],
        columns: &mut NamedColumns,
    ) -> Result<(), BatchStop> {
        for (name, mut cells) in self.fields.0 {
            let column = columns.column(&name)?;
            let own = table.spread(rows, groups, cells.per_row(self.groups));
            *column = if column.is_absent() {
                own
            } else {
                column.zip(&own, |old, new| if new.is_absent() { old } else { new })
            };
        }
        Ok(())
    }
}
