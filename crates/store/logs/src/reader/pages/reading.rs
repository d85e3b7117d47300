//! Reads one page: first its times, which narrow the selected rows, and then these rows.

use super::{LogPageIter, PlannedGroup, RowVisitor, VisitedRows};
use crate::error::LogStoreError;
use crate::reader::lines::{PageLines, PagePrefix};
use crate::reader::row_part::RowPart;
use log_columns::RowView;
use model::{LogPage, TimeRange};
use std::ops::{ControlFlow, Range};

/// The selected rows of one stream in a page. They are sorted by time.
pub(super) struct PageRun {
    pub stream: u32,
    /// Counted from the start of the page.
    pub rows: Range<usize>,
}

pub(super) struct SelectedPage {
    /// The number of the page in its row group.
    pub number: usize,
    /// Sorted by stream.
    pub runs: Vec<PageRun>,
}

impl SelectedPage {
    /// Rows after the last selected one are not decoded.
    fn rows_to_decode(&self) -> usize {
        self.runs.iter().map(|run| run.rows.end).max().unwrap_or(0)
    }

    fn selected_rows(&self) -> usize {
        self.runs.iter().map(|run| run.rows.len()).sum()
    }
}

impl LogPageIter {
    /// Passes the rows of the next page to `visitor`, or else adds their lines to `ready_pages`. Returns `Break` if
    /// there is no next page, or if the visitor has seen enough.
    pub(super) fn read_next_page(&mut self, visitor: Option<RowVisitor<'_>>) -> Result<ControlFlow<()>, LogStoreError> {
        let Some((mut group, page)) = self.select_next_page()? else { return Ok(ControlFlow::Break(())) };
        let flow = self.read_page(&mut group, page, visitor)?;
        self.current = Some(group);
        Ok(flow)
    }

    fn read_page(
        &mut self,
        group: &mut PlannedGroup,
        mut page: SelectedPage,
        visitor: Option<RowVisitor<'_>>,
    ) -> Result<ControlFlow<()>, LogStoreError> {
        let inner = self.reader.0.clone();
        let reader = match group.reader.as_mut() {
            Some(reader) => reader,
            None => group.reader.insert(group.open(&inner, self.expected)?),
        };

        // Times may be rounded only for callers of `visit`, which agree to that by `with_time_grid`.
        let rounded = if visitor.is_some() { group.rounded } else { None };
        let times = match rounded {
            Some(rounded) => reader.rounded_times(&inner, page.number, rounded, self.time_grid)?,
            None => reader.times(&inner, page.number, page.rows_to_decode())?,
        };

        let finished_streams = self.narrow_by_time(&mut page, &times);
        if !finished_streams.is_empty() {
            group.parts.retain(|(stream, _)| finished_streams.binary_search(stream).is_err());
        }
        if page.runs.is_empty() {
            return Ok(ControlFlow::Continue(()));
        }

        let has_exact_times = rounded.is_none();
        let prefix = PagePrefix { page: page.number, rows: page.rows_to_decode(), times, has_exact_times };
        let mut lines = reader.open_page(&inner, prefix);
        if let Some(visitor) = visitor {
            if self.visit_runs(group.group, &page, &mut lines, visitor)?.is_break() {
                return Ok(ControlFlow::Break(()));
            }
        } else {
            self.queue_lines(group.group, &page, &mut lines)?;
        }
        lines.record_work(page.selected_rows(), &self.selection.hints.stats);

        drop(lines);
        if self.drops_columns {
            group.reader = None;
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Removes the rows that the time range or the quota rules out. Returns the streams whose further pages are ruled
    /// out too, in ascending order.
    fn narrow_by_time(&mut self, page: &mut SelectedPage, times: &[i64]) -> Vec<u32> {
        let range = self.useful_range();

        // Without a search in lines, the quota can count all rows before any line is built.
        if !self.searches_lines() {
            for run in &page.runs {
                let run_times = times[run.rows.clone()].iter();
                self.add_to_quota(run_times.filter(|time| range.contains(**time)));
            }
        }

        let mut finished_streams = Vec::new();
        for run in &mut page.runs {
            let run_times = &times[run.rows.clone()];
            if self.is_stream_finished(run_times, range) {
                finished_streams.push(run.stream);
            }
            let needed = self.find_needed_rows(run_times, range);
            run.rows = run.rows.start + needed.start..run.rows.start + needed.end;
        }
        page.runs.retain(|run| !run.rows.is_empty());
        finished_streams
    }

    /// Whether these times of a stream are past the last needed row, in the direction of reading.
    fn is_stream_finished(&self, times: &[i64], range: TimeRange) -> bool {
        let Some(first) = times.first() else { return false };
        let last = times.last().unwrap_or(first);
        let is_past_range = if self.is_backward() { *last < range.min } else { range.max < *first };
        is_past_range || !self.quota_may_need(TimeRange::new(*first, *last))
    }

    /// The times are sorted, so the needed ones are consecutive.
    fn find_needed_rows(&self, times: &[i64], range: TimeRange) -> Range<usize> {
        let is_needed = |time: &i64| range.contains(*time) && self.quota_may_need(TimeRange::new(*time, *time));
        let Some(first) = times.iter().position(is_needed) else { return 0..0 };
        let last = times.iter().rposition(is_needed).unwrap_or(first);
        first..last + 1
    }

    fn searches_lines(&self) -> bool {
        !self.selection.contains.is_empty() || self.selection.hints.filter.is_some()
    }

    fn quota_may_need(&self, span: TimeRange) -> bool {
        self.quota.as_ref().is_none_or(|quota| quota.may_need(span))
    }

    fn add_to_quota<'t>(&mut self, times: impl Iterator<Item = &'t i64>) {
        let Some(quota) = &mut self.quota else { return };
        for time in times {
            quota.add_row(*time);
        }
    }

    fn visit_runs(
        &self,
        group: usize,
        page: &SelectedPage,
        lines: &mut PageLines<'_>,
        visitor: RowVisitor<'_>,
    ) -> Result<ControlFlow<()>, LogStoreError> {
        let level_fields = self.selection.level_fields.as_deref();
        for run in &page.runs {
            let labels = self.reader.0.labels(run.stream)?;
            let mut failure = None;
            let mut part =
                RowPart { labels: &labels, rows: run.rows.clone(), page: lines, level_fields, failure: &mut failure };

            let flow = match self.reader.distinct_rows(group, page.number, &run.rows) {
                None => visitor(VisitedRows::Stored(&mut part)),
                Some(rows) if rows.is_empty() => continue,
                Some(rows) => visitor(VisitedRows::Stored(&mut RowView::with_rows(&mut part, rows))),
            };
            if let Some(error) = failure {
                return Err(error);
            }
            if flow.is_break() {
                return Ok(flow);
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Adds the matching lines of each run to `ready_pages`.
    fn queue_lines(
        &mut self,
        group: usize,
        page: &SelectedPage,
        lines: &mut PageLines<'_>,
    ) -> Result<(), LogStoreError> {
        for run in &page.runs {
            let distinct = self.reader.distinct_rows(group, page.number, &run.rows);
            let mut built = self.build_lines(run, distinct, lines)?;
            if built.is_empty() {
                continue;
            }

            built.receive_order = (0, (group as u64) << 32 | page.number as u64);
            if self.searches_lines() {
                self.add_to_quota(built.times.iter());
            }
            if self.drops_columns {
                built.text.shrink_to_fit();
            }
            self.ready_pages.push_back(built);
        }
        Ok(())
    }

    /// Builds those `distinct` rows that pass the filter of the selection, or else have its texts.
    fn build_lines(
        &mut self,
        run: &PageRun,
        distinct: Option<Vec<u32>>,
        lines: &mut PageLines<'_>,
    ) -> Result<LogPage, LogStoreError> {
        let selection = &*self.selection;
        let level_fields = selection.level_fields.as_deref();
        let labels = self.reader.0.labels(run.stream)?;
        let mut failure = None;
        let mut part =
            RowPart { labels: &labels, rows: run.rows.clone(), page: lines, level_fields, failure: &mut failure };

        let mut rows = match &selection.hints.filter {
            Some(new_filter) => {
                let filter = self.filter.get_or_insert_with(|| new_filter());
                filter(&mut part).unwrap_or_default()
            }
            None => (0..run.rows.len() as u32).collect(),
        };
        if let Some(error) = part.failure.take() {
            return Err(error);
        }
        if let Some(distinct) = distinct {
            rows.retain(|row| distinct.binary_search(row).is_ok());
        }
        if rows.is_empty() {
            return Ok(LogPage::new(part.labels.clone()));
        }

        let in_page = part.rows_in_page(&rows);
        let mut built = part.page.read_rows(part.labels.clone(), &in_page, selection.needs_lines)?;
        // A filter may leave too few rows for the classes to pay.
        if let Some(version) = selection.hints.class_version
            && self.filter.is_none()
            && part.add_stored_levels(version, &rows, &mut built).is_err()
            && let Some(error) = part.failure.take()
        {
            return Err(error);
        }
        if self.filter.is_some() || selection.contains.is_empty() {
            return Ok(built);
        }
        let has_texts = |row: &usize| selection.contains.iter().all(|text| built.line(*row).contains(text));
        Ok(built.select_rows((0..built.len()).filter(has_texts)))
    }
}
