//! Turns the fields that a parser has found into labels, by the rules of [`crate::row::PipelineRow`].

use super::forms::{FormDecoder, TextForm};
use super::table::{BatchStop, CellColumn, LabelOrigin, NamedColumns, RowCell, RowTable};
use crate::line_parsers::{LineParser, NEW_LINE};
use crate::pipeline::LogPipeline;
use crate::row::{ERROR_DETAILS, PRESERVE_ERROR, extracted_name};
use std::mem::take;

/// Whether only the value tells if the field exists.
fn may_vanish(form: &TextForm) -> bool {
    let decoder = if let FormDecoder::WithoutColors(inner) = &form.decoder { inner } else { &form.decoder };
    !matches!(decoder, FormDecoder::Plain | FormDecoder::JsonString | FormDecoder::Cut { .. })
}

fn as_extracted(cell: RowCell) -> RowCell {
    if cell.is_absent() { RowCell::ABSENT } else { cell.with_origin(Some(LabelOrigin::Extracted)) }
}

impl RowTable<'_> {
    pub(super) fn is_stream_label(&self, name: &str) -> bool {
        self.batch.labels().get(name).is_some()
    }

    pub(super) fn unsettle_labels(&mut self, parser: &LineParser) {
        let unsettle = |cell: RowCell| if cell.is_from(LabelOrigin::Extracted) { cell.with_origin(None) } else { cell };
        for (name, column) in &mut self.labels {
            if parser.replaces_label(name) {
                *column = column.map(unsettle);
            }
        }
    }

    /// `rows` are those that the parser has read.
    pub(super) fn add_fields(
        &mut self,
        mut fields: NamedColumns,
        rows: &[u32],
        parser: &LineParser,
        pipeline: &LogPipeline,
    ) -> Result<(), BatchStop> {
        if parser.changes_line() {
            self.replace_lines(&take(fields.column(NEW_LINE)?))?;
        }
        let mut details = take(fields.column(ERROR_DETAILS)?);
        self.build_cells(&mut details, rows, |_| true)?;

        for (name, column) in &mut fields.0 {
            // An empty value replaces no earlier one.
            if self.may_replace_label(name, rows) {
                self.build_cells(column, rows, |_| true)?;
            } else {
                self.build_cells(column, rows, may_vanish)?;
            }
        }
        for (name, values) in &fields.0 {
            if !values.is_absent() {
                self.add_field(name, values, &fields)?;
            }
        }

        if let Some(error) = parser.error_name()
            && !details.is_absent()
        {
            self.fail_rows(error, &details, pipeline);
        }
        Ok(())
    }

    /// Whether a field with this name can become a label that one of the rows has, and that is not settled.
    fn may_replace_label(&self, name: &str, rows: &[u32]) -> bool {
        let is_unsettled = |cell: RowCell| !cell.is_absent() && !cell.is_from(LabelOrigin::Extracted);
        // A label of the stream or the metadata stays, and the field is renamed.
        let is_replaced = |cell: RowCell| is_unsettled(cell) && !cell.is_from(LabelOrigin::Metadata);
        !self.is_stream_label(name) && self.has_cell(name, rows, is_replaced)
            || self.has_cell(&extracted_name(name), rows, is_unsettled)
    }

    fn has_cell(&self, name: &str, rows: &[u32], test: impl Fn(RowCell) -> bool) -> bool {
        let column = self.label(name);
        !column.is_absent() && rows.iter().any(|row| test(column.get(*row)))
    }

    fn add_field(&mut self, name: &str, values: &CellColumn, fields: &NamedColumns) -> Result<(), BatchStop> {
        let is_in_stream = self.is_stream_label(name);
        if !is_in_stream && self.label(name).is_absent() {
            // Most fields are new labels. Unlike a merge, this compiles to vector instructions.
            self.put_label(name, values.map(as_extracted));
            return Ok(());
        }

        let is_taken = |old: RowCell| is_in_stream || old.is_from(LabelOrigin::Metadata);
        let renamed = extracted_name(name);
        if self.tracked.contains(&renamed) {
            // The order of the two fields in each line would decide.
            if fields.0.iter().any(|(other, _)| *other == renamed) {
                return Err(BatchStop::DeferAll);
            }
            let values = self.label(name).zip(values, |old, new| if is_taken(old) { new } else { RowCell::ABSENT });
            let merged = self.label(&renamed).zip(&values, |old, new| self.merge_field(old, new));
            self.put_label(&renamed, merged);
        }
        if !is_in_stream {
            let merge = |old: RowCell, new: RowCell| if is_taken(old) { old } else { self.merge_field(old, new) };
            let merged = self.label(name).zip(values, merge);
            self.put_label(name, merged);
        }
        Ok(())
    }

    /// Returns the cell of a label after a parser has found `new` for it.
    #[inline]
    fn merge_field(&self, old: RowCell, new: RowCell) -> RowCell {
        if new.is_absent() || old.is_from(LabelOrigin::Extracted) {
            return old;
        }
        let keeps_old = !old.is_absent() && new.form().is_none() && self.texts.get(new).is_empty();
        as_extracted(if keeps_old { old } else { new })
    }

    /// Sets an error in the rows that have details, unless all needed labels were found.
    fn fail_rows(&mut self, error: &str, details: &CellColumn, pipeline: &LogPipeline) {
        let rows = self.rows_lacking_labels(pipeline);
        let groups = self.texts.group_rows([details], &rows);
        let cells: Vec<RowCell> = groups.first_rows.iter().map(|row| details.get(*row)).collect();
        let details = self.spread(&rows, &groups.of_rows, &cells);
        self.set_error(error, &details);
        if pipeline.wants_errors() {
            let yes = self.texts.add("true");
            self.set_label(PRESERVE_ERROR, &details.map(|cell| if cell.is_absent() { cell } else { yes }));
        }
    }
}
