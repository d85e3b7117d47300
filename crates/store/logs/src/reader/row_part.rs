//! Rows of one stream and page as they are stored, for queries that need some columns but no lines.

use super::lines::{INVALID_UTF8, PageLines};
use super::row_group::StoredTemplate;
use crate::error::LogStoreError;
use model::{FragmentFilter, FragmentMatches, Labels, LineTemplate, LogPage, TextColumn, TimeRange};
use std::ops::Range;

/// Rows passed to a visitor, see [`LogPageIter::visit`](super::LogPageIter::visit).
pub struct RowPart<'p, 'l> {
    labels: Labels,
    group: usize,
    /// Row range in the page.
    rows: Range<usize>,
    times: &'p [i64],
    lines: &'p mut PageLines<'l>,
}

impl<'p, 'l> RowPart<'p, 'l> {
    pub(super) fn new(
        labels: Labels,
        group: usize,
        rows: Range<usize>,
        times: &'p [i64],
        range: TimeRange,
        lines: &'p mut PageLines<'l>,
    ) -> Result<RowPart<'p, 'l>, LogStoreError> {
        if rows.end > times.len() || rows.end > lines.row_templates().len() {
            return Err(LogStoreError::corrupt("a page has fewer rows than the index says"));
        }
        let local = &times[rows.clone()];
        if !local.is_sorted() {
            return Err(LogStoreError::corrupt("the rows of a stream are not sorted by time"));
        }
        let inside = local.partition_point(|t| *t < range.min)..local.partition_point(|t| *t <= range.max);
        let rows = rows.start + inside.start..rows.start + inside.end.max(inside.start);
        Ok(RowPart { labels, group, rows, times, lines })
    }

    pub fn labels(&self) -> &Labels {
        &self.labels
    }

    /// The number of the row group.
    pub fn group(&self) -> usize {
        self.group
    }

    /// Sorted, and within the selected range.
    pub fn times(&self) -> &[i64] {
        &self.times[self.rows.clone()]
    }

    /// The template number of each row.
    pub fn row_templates(&self) -> &[u32] {
        &self.lines.row_templates()[self.rows.clone()]
    }

    pub fn template(&self, number: u32) -> Result<LineTemplate, LogStoreError> {
        let template = self.lines.template(number);
        template.ok_or(LogStoreError::Corrupt { why: "a row refers to an unknown template" })?.to_model()
    }

    /// Returns the values of a column.
    pub fn column_values(&mut self, column: u32) -> Result<TextColumn, LogStoreError> {
        self.lines.column_values(column, self.rows.clone())
    }

    /// Returns the values of a column as numbers, if all are decimal numbers in their usual notation. NaN where there
    /// is no value.
    pub fn column_numbers(&mut self, column: u32) -> Result<Option<Vec<f64>>, LogStoreError> {
        self.lines.column_numbers(column, self.rows.clone())
    }

    /// Returns whether each value that is not a number in its usual notation passes a test, and whether that holds for
    /// the whole row group and not only for the page.
    pub fn check_column(&mut self, column: u32, test: &dyn Fn(&str) -> bool) -> Result<(bool, bool), LogStoreError> {
        self.lines.check_column(column, test)
    }

    /// Finds lines that pass a test without building them. The filter must be the same for all parts of a page.
    pub fn match_fragments(&mut self, filter: &FragmentFilter<'_>) -> Result<FragmentMatches, LogStoreError> {
        let FragmentMatches { matched, undecided } = self.lines.match_fragments(filter)?;
        let own = |rows: &[usize]| {
            let from = rows.partition_point(|row| *row < self.rows.start);
            let to = rows.partition_point(|row| *row < self.rows.end);
            rows[from..to.max(from)].iter().map(|row| row - self.rows.start).collect()
        };
        Ok(FragmentMatches { matched: own(matched), undecided: own(undecided) })
    }

    /// Returns the lines of some rows of this part. Rows must be requested in ascending order, also across calls.
    pub fn lines(&mut self, rows: &[usize]) -> Result<LogPage, LogStoreError> {
        let mut out = LogPage::new(self.labels.clone());
        let rows = rows.iter().map(|row| self.rows.start + row).filter(|row| *row < self.rows.end);
        self.lines.append_rows(rows, self.times, TimeRange::ALL, &[], &mut out)?;
        Ok(out)
    }
}

impl StoredTemplate {
    fn to_model(&self) -> Result<LineTemplate, LogStoreError> {
        let text = |range: &Range<u32>| -> Result<String, LogStoreError> {
            let bytes = &self.text[range.start as usize..range.end as usize];
            std::str::from_utf8(bytes).map(str::to_owned).map_err(|_| INVALID_UTF8)
        };
        let slots = self.slots.iter().map(|(literal, column)| Ok((text(literal)?, *column)));
        Ok(LineTemplate { slots: slots.collect::<Result<_, LogStoreError>>()?, suffix: text(&self.last_literal)? })
    }
}
