//! A batch of stored rows as a query must see it. The rows stay columns, so no line is built for that.

use crate::stored_rows::{
    ColumnId, LineTemplate, ReadFailed, RowClasses, StoredRows, TextColumn, TextSpans, ValueCodes, ValueSearch,
};
use crate::value_shape::ValueShape;
use model::{Labels, LogPage};
use std::borrow::Cow;
use std::ops::Range;

/// Some rows of a batch, or all of them under other stream labels.
pub struct RowView<'r> {
    batch: &'r mut dyn StoredRows,
    labels: Labels,
    /// `None` for all rows.
    subset: Option<RowSubset>,
    /// What has been asked of this view, without repetitions.
    pub inputs: Vec<RowInput>,
    /// If set, reading anything else fails, although the store has no error.
    pub allowed_inputs: Option<&'r [RowInput]>,
}

/// A part of rows on which a result can depend, beside their stream and times.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RowInput {
    LineTemplates,
    MetadataTemplates,
    Column(ColumnId),
    /// Whole lines or metadata, classes, lengths, or the results of a search.
    Other,
}

struct RowSubset {
    /// Ascending positions in the batch.
    positions: Vec<u32>,
    times: Vec<i64>,
    /// The result of the last call of `gather`.
    gathered: Vec<u32>,
}

impl<'r> RowView<'r> {
    pub fn with_labels(batch: &'r mut dyn StoredRows, labels: Labels) -> RowView<'r> {
        RowView { batch, labels, subset: None, inputs: Vec::new(), allowed_inputs: None }
    }

    /// `positions` must be ascending.
    pub fn with_rows(batch: &'r mut dyn StoredRows, positions: Vec<u32>) -> RowView<'r> {
        let times = positions.iter().map(|row| batch.times()[*row as usize]).collect();
        let subset = RowSubset { positions, times, gathered: Vec::new() };
        RowView {
            labels: batch.labels().clone(),
            batch,
            subset: Some(subset),
            inputs: Vec::new(),
            allowed_inputs: None,
        }
    }

    fn use_input(&mut self, input: RowInput) -> Result<(), ReadFailed> {
        if !self.inputs.contains(&input) {
            self.inputs.push(input);
        }
        if self.allowed_inputs.is_none_or(|allowed| allowed.contains(&input)) { Ok(()) } else { Err(ReadFailed) }
    }

    /// Translates positions in the view to positions in the batch.
    fn in_batch<'p>(&self, rows: &'p [u32]) -> Cow<'p, [u32]> {
        match &self.subset {
            Some(subset) => rows.iter().map(|row| subset.positions[*row as usize]).collect(),
            None => Cow::Borrowed(rows),
        }
    }
}

/// Takes a value for each row of the batch, and returns those of the view.
fn gather<'v>(subset: &'v mut Option<RowSubset>, all: &'v [u32]) -> &'v [u32] {
    let Some(RowSubset { positions, gathered, .. }) = subset else { return all };
    gathered.clear();
    gathered.extend(positions.iter().map(|row| all[*row as usize]));
    gathered
}

impl StoredRows for RowView<'_> {
    fn labels(&self) -> &Labels {
        &self.labels
    }

    fn times(&self) -> &[i64] {
        match &self.subset {
            Some(subset) => &subset.times,
            None => self.batch.times(),
        }
    }

    fn numbering(&self) -> u64 {
        self.batch.numbering()
    }

    fn line_templates(&mut self) -> Result<&[u32], ReadFailed> {
        self.use_input(RowInput::LineTemplates)?;
        Ok(gather(&mut self.subset, self.batch.line_templates()?))
    }

    fn used_line_templates(&mut self) -> Result<Option<&[u32]>, ReadFailed> {
        self.use_input(RowInput::LineTemplates)?;
        self.batch.used_line_templates()
    }

    fn line_template(&self, number: u32) -> Option<LineTemplate<'_>> {
        self.batch.line_template(number)
    }

    fn may_have_metadata(&self, test: &dyn Fn(&str) -> bool) -> bool {
        self.batch.may_have_metadata(test)
    }

    fn metadata_templates(&mut self) -> Result<&[u32], ReadFailed> {
        self.use_input(RowInput::MetadataTemplates)?;
        Ok(gather(&mut self.subset, self.batch.metadata_templates()?))
    }

    fn metadata_template(&self, number: u32) -> Option<Vec<(String, ColumnId)>> {
        self.batch.metadata_template(number)
    }

    fn value_shape(&self, column: ColumnId) -> ValueShape {
        self.batch.value_shape(column)
    }

    fn read_values(&mut self, column: ColumnId, rows: &[u32]) -> Result<TextColumn, ReadFailed> {
        self.use_input(RowInput::Column(column))?;
        let rows = self.in_batch(rows);
        self.batch.read_values(column, &rows)
    }

    fn read_numbers(&mut self, column: ColumnId, rows: &[u32]) -> Result<Option<Vec<f64>>, ReadFailed> {
        self.use_input(RowInput::Column(column))?;
        let rows = self.in_batch(rows);
        self.batch.read_numbers(column, &rows)
    }

    fn read_codes(&mut self, column: ColumnId) -> Result<Option<ValueCodes>, ReadFailed> {
        self.use_input(RowInput::Column(column))?;
        let Some(mut codes) = self.batch.read_codes(column)? else { return Ok(None) };
        if let Some(subset) = &self.subset {
            codes.rows = subset.positions.iter().map(|row| codes.rows[*row as usize]).collect();
        }
        Ok(Some(codes))
    }

    fn read_entries(&mut self, column: ColumnId, codes: Range<u32>, out: &mut TextSpans) -> Result<bool, ReadFailed> {
        self.use_input(RowInput::Column(column))?;
        self.batch.read_entries(column, codes, out)
    }

    fn search_values(&mut self, column: ColumnId, search: &dyn ValueSearch) -> Result<Vec<u32>, ReadFailed> {
        self.use_input(RowInput::Other)?;
        let found = self.batch.search_values(column, search)?;
        let Some(subset) = &self.subset else { return Ok(found) };
        let in_view = found.iter().filter_map(|row| subset.positions.binary_search(row).ok());
        Ok(in_view.map(|row| row as u32).collect())
    }

    fn classes(&mut self, version: u8) -> Result<Option<RowClasses<'_>>, ReadFailed> {
        self.use_input(RowInput::Other)?;
        let Some(RowClasses { labels, rows }) = self.batch.classes(version)? else { return Ok(None) };
        Ok(Some(RowClasses { labels, rows: gather(&mut self.subset, rows) }))
    }

    fn line_lengths(&mut self) -> Result<Option<&[u32]>, ReadFailed> {
        self.use_input(RowInput::Other)?;
        let Some(lengths) = self.batch.line_lengths()? else { return Ok(None) };
        Ok(Some(gather(&mut self.subset, lengths)))
    }

    fn detects_levels(&self) -> bool {
        self.batch.detects_levels()
    }

    fn detect_levels(&mut self, class_version: u8, rows: &[u32]) -> Result<TextColumn, ReadFailed> {
        self.use_input(RowInput::Other)?;
        let rows = self.in_batch(rows);
        self.batch.detect_levels(class_version, &rows)
    }

    fn read_lines(&mut self, rows: &[u32]) -> Result<TextColumn, ReadFailed> {
        self.use_input(RowInput::Other)?;
        let rows = self.in_batch(rows);
        self.batch.read_lines(&rows)
    }

    fn read_metadata(&mut self, rows: &[u32]) -> Result<Vec<Labels>, ReadFailed> {
        self.use_input(RowInput::Other)?;
        let rows = self.in_batch(rows);
        self.batch.read_metadata(&rows)
    }

    fn read_rows(&mut self, rows: &[u32]) -> Result<LogPage, ReadFailed> {
        self.use_input(RowInput::Other)?;
        let rows = self.in_batch(rows);
        Ok(LogPage { labels: self.labels.clone(), ..self.batch.read_rows(&rows)? })
    }
}
