//! Reads the selected rows of one row group after the other.

mod counting;
mod planning;
mod prefetch;
mod reading;

use super::LogPartReader;
use super::group_data::DataAccess;
use super::index_search::IndexSearch;
use super::row_group::{ExpectedReads, RoundedTimes, RowGroupReader};
use crate::error::LogStoreError;
use crate::selection::{LineSelection, RowQuota};
use log_columns::{RowFilter, StoredRows};
use model::{LogPage, StreamRowCounts, TimeCutoff, TimeGrid, TimeRange};
use reading::{PageRun, SelectedPage};
use std::collections::VecDeque;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;

/// Reads the selected rows page by page. Ends after an error.
pub struct LogPageIter {
    reader: LogPartReader,
    wanted: Arc<[bool]>,
    range: TimeRange,
    selection: Arc<LineSelection>,
    search: Arc<IndexSearch>,
    /// Created for the first page.
    filter: Option<RowFilter>,
    /// Row groups in reading order, and the index of the next one.
    order: Vec<usize>,
    next: usize,
    quota: Option<RowQuota>,
    cutoff: Option<TimeCutoff>,
    /// The times of rows may be rounded up to these ticks.
    time_grid: TimeGrid,
    /// Rows may be returned as counts per tick.
    counts_rows: bool,
    expected: ExpectedReads,
    /// Whether the caller probably reads only a few columns.
    selects_columns: bool,
    current: Option<PlannedGroup>,
    /// Whether the decoded columns of a row group are freed after each page. They take several times as much memory as
    /// its lines.
    drops_columns: bool,
    /// The next row groups.
    planned_groups: VecDeque<PlannedGroup>,
    /// Maximum length of `planned_groups` if few rows may be enough.
    prefetch_groups: usize,
    ready_pages: VecDeque<LogPage>,
}

/// Receives rows, see [`LogPageIter::visit`].
type RowVisitor<'t> = &'t mut dyn FnMut(VisitedRows<'_>) -> ControlFlow<()>;

/// Rows passed to a visitor.
pub enum VisitedRows<'r> {
    Counts(StreamRowCounts),
    Stored(&'r mut dyn StoredRows),
}

/// A row group that is read now or next.
struct PlannedGroup {
    group: usize,
    reader: Option<RowGroupReader>,
    /// What replaces exact times.
    rounded: Option<RoundedTimes>,
    /// Selected rows: stream number and row range in the group.
    parts: Vec<(u32, Range<u32>)>,
    /// For each page, whether the index allows it to have wanted rows.
    pages: Vec<bool>,
    /// The rows that are prefetched.
    prefetched: Range<u32>,
    access: DataAccess,
    /// Number of pages read.
    pages_read: usize,
}

impl PlannedGroup {
    /// Returns the selected rows among those of one page.
    fn runs_within(&self, page_rows: Range<u32>) -> Vec<PageRun> {
        let mut runs = Vec::new();
        for (stream, rows) in &self.parts {
            let start = rows.start.max(page_rows.start);
            let end = rows.end.min(page_rows.end);
            if start < end {
                let rows = (start - page_rows.start) as usize..(end - page_rows.start) as usize;
                runs.push(PageRun { stream: *stream, rows });
            }
        }
        runs
    }
}

impl Iterator for LogPageIter {
    type Item = Result<LogPage, LogStoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(page) = self.ready_pages.pop_front() {
                return Some(Ok(page));
            }
            match self.read_next_page(None) {
                Ok(ControlFlow::Continue(())) => {}
                Ok(ControlFlow::Break(())) => return None,
                Err(error) => return Some(Err(self.fail(error))),
            }
        }
    }
}

impl LogPageIter {
    /// Reads the rows of the wanted streams that match the rest of the selection, from the row groups in `order`.
    pub(super) fn new(
        reader: LogPartReader,
        wanted: Arc<[bool]>,
        selection: &LineSelection,
        mut order: Vec<usize>,
        quota: Option<RowQuota>,
    ) -> LogPageIter {
        if let Some(chosen) = &reader.0.chosen_groups {
            order.retain(|group| chosen.binary_search(&(*group as u32)).is_ok());
        }
        let search = IndexSearch::new(&reader.0, selection);
        search.prefetch(&reader.0, &order);
        let columns = selection.needs_lines || !selection.contains.is_empty();
        LogPageIter {
            wanted,
            reader,
            range: selection.range,
            selection: Arc::new(LineSelection { needs_lines: columns, ..selection.clone() }),
            search: Arc::new(search),
            filter: None,
            order,
            next: 0,
            quota,
            cutoff: None,
            time_grid: TimeGrid::ALL,
            counts_rows: false,
            expected: ExpectedReads {
                columns,
                ids: columns && selection.hints.filter.is_none(),
                classes: false,
                line_lengths: false,
            },
            selects_columns: false,
            current: None,
            drops_columns: false,
            planned_groups: VecDeque::new(),
            prefetch_groups: 1,
            ready_pages: VecDeque::new(),
        }
    }

    /// Returns only rows that are within the cutoff when they are read.
    pub fn with_cutoff(self, cutoff: TimeCutoff) -> LogPageIter {
        LogPageIter { cutoff: Some(cutoff), ..self }
    }

    /// Frees decoded columns after each page. For callers that read many row groups at the same time.
    pub(super) fn dropping_columns(self) -> LogPageIter {
        LogPageIter { drops_columns: true, ..self }
    }

    fn fail(&mut self, error: LogStoreError) -> LogStoreError {
        self.next = usize::MAX;
        self.current = None;
        self.planned_groups.clear();
        error
    }

    /// Lets `visit` round times up to the next tick, or return only counts per tick if nothing else of the rows is
    /// needed.
    pub fn with_time_grid(self, grid: TimeGrid) -> LogPageIter {
        let counts_rows = self.selection.hints.counted_labels.is_some() && self.cutoff.is_none();
        // Stored lengths and classes mostly answer a query that accepts sums.
        let columns = self.expected.columns && !counts_rows && self.selection.hints.summed_labels.is_none();
        LogPageIter {
            counts_rows,
            selects_columns: true,
            expected: ExpectedReads { columns, ids: false, ..self.expected },
            time_grid: grid,
            ..self
        }
    }

    /// Passes the selected rows to `take` as they are stored, one page and stream at a time, until `take` returns
    /// `Break`. Skips what the index rules out, and ignores filters and limits.
    pub fn visit(mut self, mut take: impl FnMut(VisitedRows<'_>) -> ControlFlow<()>) -> Result<(), LogStoreError> {
        self.quota = None;
        loop {
            while let Some(all) = self.count_next_group()? {
                if all.into_iter().any(|counted| take(VisitedRows::Counts(counted)).is_break()) {
                    return Ok(());
                }
            }
            if self.read_next_page(Some(&mut take))?.is_break() {
                return Ok(());
            }
        }
    }

    /// The time range that is still useful.
    fn useful_range(&self) -> TimeRange {
        self.cutoff.as_ref().map_or(self.range, |cutoff| cutoff.clip(self.range))
    }

    /// Returns whether the newest rows come first. They are at the end of each stream's rows.
    fn is_backward(&self) -> bool {
        let quota = self.quota.as_ref();
        let cutoff = self.cutoff.as_ref();
        quota.map_or_else(|| cutoff.is_some_and(TimeCutoff::wants_newest), RowQuota::is_newest_first)
    }

    /// Returns the next page with selected rows, and its row group. The caller puts the group back into `current`.
    fn select_next_page(&mut self) -> Result<Option<(PlannedGroup, SelectedPage)>, LogStoreError> {
        self.update_expected_reads()?;
        loop {
            if let Some(mut group) = self.current.take()
                && let Some(page) = self.select_page_in(&mut group)
            {
                return Ok(Some((group, page)));
            }
            self.current = self.take_planned_group()?;
            if self.current.is_none() {
                return Ok(None);
            }
        }
    }

    fn select_page_in(&self, group: &mut PlannedGroup) -> Option<SelectedPage> {
        let index = &self.reader.0.index;
        let entry = &index.groups[group.group];
        while group.pages_read < entry.page_count() {
            let number = if self.is_backward() { entry.page_count() - 1 - group.pages_read } else { group.pages_read };
            group.pages_read += 1;
            if !group.pages[number] {
                continue;
            }
            let runs = group.runs_within(entry.rows_of_page(number, index.page_rows));
            if !runs.is_empty() {
                return Some(SelectedPage { number, runs });
            }
        }
        None
    }

    /// If the last page needed more than was expected, prefetches the same for later pages.
    fn update_expected_reads(&mut self) -> Result<(), LogStoreError> {
        let Some(PlannedGroup { reader: Some(reader), .. }) = &self.current else { return Ok(()) };
        let reads = reader.extend_reads(self.expected);
        if reads == self.expected {
            return Ok(());
        }

        self.expected = reads;
        for group in self.current.iter().chain(&self.planned_groups) {
            group.prefetch(&self.reader.0, reads);
        }
        self.prefetch_used_columns()
    }

    /// Splits off the pages of the next row group, so that another thread can read them. They share the cutoff, but
    /// do not count towards a limit.
    pub fn next_row_group(&mut self) -> Option<Result<LogPageIter, LogStoreError>> {
        let group = self.take_planned_group().map_err(|error| self.fail(error)).transpose()?;
        Some(group.map(|group| LogPageIter {
            reader: self.reader.clone(),
            wanted: self.wanted.clone(),
            selection: self.selection.clone(),
            search: self.search.clone(),
            filter: None,
            order: Vec::new(),
            quota: None,
            cutoff: self.cutoff.clone(),
            current: Some(group),
            planned_groups: VecDeque::new(),
            ready_pages: VecDeque::new(),
            ..*self
        }))
    }
}
