//! Adapts rows of log objects to the LogQL engine: templates and columns of variables.

use eval::source::{ColumnCheck, RowBatch, RowSink, SourceError, TemplatedRows};
use logs::{LogPageIter, RowPart, VisitedRows};
use model::{FragmentFilter, FragmentMatches, Labels, LineTemplate, LogPage, TextColumn};
use std::ops::ControlFlow;

/// Sends the selected rows of one object to `take`. Returns whether more rows are wanted. `object` is its index among
/// the objects that one thread reads.
pub fn produce_rows(
    pages: LogPageIter,
    object: u32,
    take: RowSink<'_>,
) -> Result<ControlFlow<()>, logs::LogStoreError> {
    let mut flow = ControlFlow::Continue(());
    pages.visit(|taken| {
        flow = match taken {
            VisitedRows::Page(page) => take(RowBatch::Lines(page)),
            VisitedRows::Counts(counted) => take(RowBatch::Counted(counted)),
            VisitedRows::Part(part) => take(RowBatch::Templated(&mut TemplatedPart { part, object })),
        };
        flow
    })?;
    Ok(flow)
}

struct TemplatedPart<'p, 'l> {
    part: RowPart<'p, 'l>,
    object: u32,
}

pub(crate) fn source_error(error: logs::LogStoreError) -> SourceError {
    SourceError { reason: error.reason(), text: error.to_string(), object: error.object().map(Into::into) }
}

impl TemplatedRows for TemplatedPart<'_, '_> {
    fn labels(&self) -> &Labels {
        self.part.labels()
    }

    fn times(&self) -> &[i64] {
        self.part.times()
    }

    fn template_group(&self) -> u64 {
        u64::from(self.object) << 32 | self.part.group() as u64
    }

    fn templates(&self) -> &[u32] {
        self.part.row_templates()
    }

    fn template(&self, number: u32) -> Result<LineTemplate, SourceError> {
        self.part.template(number).map_err(source_error)
    }

    fn column(&mut self, column: u32) -> Result<TextColumn, SourceError> {
        self.part.column_values(column).map_err(source_error)
    }

    fn column_numbers(&mut self, column: u32) -> Result<Option<Vec<f64>>, SourceError> {
        self.part.column_numbers(column).map_err(source_error)
    }

    fn check_column(&mut self, column: u32, test: &dyn Fn(&str) -> bool) -> Result<ColumnCheck, SourceError> {
        let (fits, group) = self.part.check_column(column, test).map_err(source_error)?;
        Ok(if group { ColumnCheck::Group(fits) } else { ColumnCheck::Rows(fits) })
    }

    fn search_lines(&mut self, sieve: &FragmentFilter<'_>) -> Result<FragmentMatches, SourceError> {
        self.part.match_fragments(sieve).map_err(source_error)
    }

    fn read_lines(&mut self, rows: &[usize]) -> Result<LogPage, SourceError> {
        self.part.lines(rows).map_err(source_error)
    }
}

#[cfg(test)]
pub(crate) mod tests;
