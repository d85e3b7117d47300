//! Reads the selected rows of one row group after the other.

mod counting;
mod planning;
mod prefetch;

use super::LogPartReader;
use super::group_data::DataAccess;
use super::index_search::IndexSearch;
use super::lines::PagePrefix;
use super::row_group::{ExpectedReads, RoundedTimes, RowGroupReader};
use super::row_part::RowPart;
use crate::error::LogStoreError;
use crate::selection::{LineSelection, RowQuota};
use log_columns::{RowFilter, StoredRows};
use model::{LogPage, StreamRowCounts, TimeCutoff, TimeGrid, TimeRange};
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

impl Iterator for LogPageIter {
    type Item = Result<LogPage, LogStoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(page) = self.ready_pages.pop_front() {
                return Some(Ok(page));
            }
            match self.read_next_page(None) {
                Ok(true) => {}
                Ok(false) => return None,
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
            if !self.read_next_page(Some(&mut take))? {
                return Ok(());
            }
        }
    }

    /// Reads one page. Returns false if there are no more. Passes its rows to `take`, or else builds their lines.
    fn read_next_page(&mut self, mut take: Option<RowVisitor<'_>>) -> Result<bool, LogStoreError> {
        let Some((group, page, parts)) = self.select_next_page()? else { return Ok(false) };
        let inner = self.reader.0.clone();
        let meta = &inner.index.groups[group];
        let range = self.useful_range();
        let is_backward = self.is_backward();
        let Some(current) = self.current.as_mut() else { return Ok(false) };
        let reader = match current.reader.as_mut() {
            Some(reader) => reader,
            None => current.reader.insert(current.open(&inner, self.expected)?),
        };
        let selection = &*self.selection;
        let base = meta.rows_of_page(page, inner.index.page_rows).start;
        let local = |rows: &Range<u32>| (rows.start - base) as usize..(rows.end - base) as usize;
        // Rows after the last selected one are not decoded.
        let until = |parts: &[(u32, Range<u32>)]| parts.iter().map(|(_, rows)| local(rows).end).max().unwrap_or(0);

        // Times may be rounded only for callers of `visit`, which agree to that by `with_time_grid`.
        let rounded = current.rounded.filter(|_| take.is_some());
        let times = match rounded {
            Some(rounded) => reader.rounded_times(&inner, page, rounded, self.time_grid)?,
            None => reader.times(&inner, page, until(&parts))?,
        };
        // Without a search in lines, the quota can count all rows before any line is built.
        let all_count = selection.contains.is_empty() && selection.hints.filter.is_none();
        if let Some(quota) = self.quota.as_mut().filter(|_| all_count) {
            let times = parts.iter().flat_map(|(_, rows)| &times[local(rows)]);
            times.filter(|time| range.contains(**time)).for_each(|time| quota.add_row(*time));
        }
        let quota = self.quota.as_ref();
        // The rows of a stream are sorted by time. If no row of a page is needed, those of later pages are not needed
        // either.
        let is_over = |(_, rows): &(u32, Range<u32>)| {
            let own = &times[local(rows)];
            let span = own.first().zip(own.last()).map(|(first, last)| TimeRange::new(*first, *last));
            span.is_some_and(|span| {
                let is_beyond = if is_backward { span.max < range.min } else { range.max < span.min };
                is_beyond || quota.is_some_and(|quota| !quota.may_need(span))
            })
        };
        if parts.iter().any(is_over) {
            let position = |stream: &u32| parts.binary_search_by_key(stream, |(stream, _)| *stream);
            current.parts.retain(|(stream, _)| !position(stream).is_ok_and(|position| is_over(&parts[position])));
        }
        // A stream may span many pages, of which few have rows in the range. These rows are consecutive.
        let is_wanted = |time: &i64| {
            range.contains(*time) && quota.is_none_or(|quota| quota.may_need(TimeRange::new(*time, *time)))
        };
        let wanted = |(stream, rows): (u32, Range<u32>)| {
            let own = &times[local(&rows)];
            let first = own.iter().position(is_wanted)?;
            let last = own.iter().rposition(is_wanted)?;
            Some((stream, rows.start + first as u32..rows.start + last as u32 + 1))
        };
        let parts: Vec<_> = parts.into_iter().filter_map(wanted).collect();
        if parts.is_empty() {
            return Ok(true);
        }

        let prefix = PagePrefix { page, rows: until(&parts), times, has_exact_times: rounded.is_none() };
        let mut lines = reader.open_page(&inner, prefix);
        for (stream, rows) in &parts {
            let labels = inner.labels(*stream)?;
            let mut failure = None;
            let level_fields = selection.level_fields.as_deref();
            let mut part =
                RowPart { labels: &labels, rows: local(rows), page: &mut lines, level_fields, failure: &mut failure };
            if let Some(take) = &mut take {
                if take(VisitedRows::Stored(&mut part)).is_break() || failure.is_some() {
                    return failure.map_or(Ok(false), Err);
                }
                continue;
            }

            let mut out = build_page(part, selection, &mut self.filter)?;
            out.receive_order = (0, (group as u64) << 32 | page as u64);
            if let Some(quota) = self.quota.as_mut().filter(|_| !all_count) {
                out.times.iter().for_each(|time| quota.add_row(*time));
            }
            if self.drops_columns {
                out.text.shrink_to_fit();
            }
            self.ready_pages.extend(Some(out).filter(|out| !out.is_empty()));
        }
        lines.record_work(parts.iter().map(|(_, rows)| rows.len()).sum(), &selection.hints.stats);
        drop(lines);
        current.reader.take_if(|_| self.drops_columns);
        Ok(true)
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

    /// Returns the next page with selected rows: the row group, the page, and these rows by stream.
    #[allow(clippy::type_complexity)] // used twice, just above
    fn select_next_page(&mut self) -> Result<Option<(usize, usize, Vec<(u32, Range<u32>)>)>, LogStoreError> {
        let inner = self.reader.0.clone();
        let page_rows = inner.index.page_rows;
        let backward = self.is_backward();
        let reader = self.current.as_ref().and_then(|current| current.reader.as_ref());
        if let Some(reads) =
            reader.map(|reader| reader.extend_reads(self.expected)).filter(|reads| *reads != self.expected)
        {
            // Later pages will probably need the same.
            self.expected = reads;
            for next in self.current.iter().chain(&self.planned_groups) {
                next.prefetch(&inner, reads);
            }
            self.prefetch_used_columns()?;
        }
        loop {
            if let Some(current) = self.current.as_mut() {
                let group = &inner.index.groups[current.group];
                while current.pages_read < group.page_count() {
                    let page = if backward { group.page_count() - 1 - current.pages_read } else { current.pages_read };
                    current.pages_read += 1;
                    if !current.pages[page] {
                        continue;
                    }
                    let rows = group.rows_of_page(page, page_rows);
                    let overlaps = |part: &&(u32, Range<u32>)| part.1.start < rows.end && rows.start < part.1.end;
                    let clip =
                        |part: &(u32, Range<u32>)| (part.0, part.1.start.max(rows.start)..part.1.end.min(rows.end));
                    let parts: Vec<_> = current.parts.iter().filter(overlaps).map(clip).collect();
                    if !parts.is_empty() {
                        return Ok(Some((current.group, page, parts)));
                    }
                }
                self.current = None;
            }
            self.current = self.take_planned_group()?;
            if self.current.is_none() {
                return Ok(None);
            }
        }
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

/// Builds those rows that pass the filter of a selection, or else have its texts.
fn build_page(
    mut part: RowPart<'_, '_>,
    selection: &LineSelection,
    filter: &mut Option<RowFilter>,
) -> Result<LogPage, LogStoreError> {
    let rows = match &selection.hints.filter {
        Some(new_filter) => filter.get_or_insert_with(|| new_filter())(&mut part).unwrap_or_default(),
        None => (0..part.rows.len() as u32).collect(),
    };
    part.failure.take().map_or(Ok(()), Err)?;
    if rows.is_empty() {
        return Ok(LogPage::new(part.labels.clone()));
    }

    let rows = part.rows_in_page(&rows);
    let page = part.page.read_rows(part.labels.clone(), &rows, selection.needs_lines)?;
    if filter.is_some() || selection.contains.is_empty() {
        return Ok(page);
    }
    let has_texts = |row: &usize| selection.contains.iter().all(|text| page.line(*row).contains(text));
    Ok(page.select_rows((0..page.len()).filter(has_texts)))
}
