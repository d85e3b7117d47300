//! Reads the selected rows of one row group after the other, and prefetches what comes next.

use super::LogPartReader;
use super::id_mention::{IdMention, IdPresence};
use super::row_group::RowGroupReader;
use super::row_part::RowPart;
use crate::error::LogStoreError;
use crate::filter::{FilterProbes, FilterVerdict};
use crate::group_rows::GroupRun;
use crate::index::{FILTERS_SECTION, IDS_SECTION, RowGroupEntry};
use crate::row_counts::{self, CountInterval};
use crate::selection::{LineSelection, RowQuota};
use memchr::memmem::Finder;
use model::{LogPage, PackedLabels, StreamRowCounts, TimeCutoff, TimeGrid, TimeRange};
use std::collections::VecDeque;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;

/// Shorter search texts occur in too many lines for a search by columns to pay off.
const MIN_SEARCHED_BYTES: usize = 3;

/// Maximum number of row groups that are prefetched.
const MAX_PREFETCHED_GROUPS: usize = 16;
/// Pages of a row group to prefetch if few rows may be enough.
const PREFETCHED_PAGES: u32 = 16;

/// Reads the selected rows page by page. Ends after an error.
pub struct LogPageIter {
    reader: LogPartReader,
    wanted: Arc<[bool]>,
    range: TimeRange,
    probes: FilterProbes,
    finders: Vec<Finder<'static>>,
    mention: Option<IdMention>,
    needs_lines: bool,
    /// Row groups in reading order, and the index of the next one.
    order: Vec<usize>,
    next: usize,
    quota: Option<RowQuota>,
    cutoff: Option<TimeCutoff>,
    /// The times of rows may be rounded up to these ticks.
    time_grid: TimeGrid,
    /// Rows may be returned as counts per tick.
    counts_rows: bool,
    /// Whether ids are expected to be needed.
    needs_ids: bool,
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
type RowVisitor<'t> = &'t mut dyn FnMut(VisitedRows<'_, '_>) -> ControlFlow<()>;

/// Rows passed to a visitor.
pub enum VisitedRows<'p, 'l> {
    Page(LogPage),
    Counts(StreamRowCounts),
    Part(RowPart<'p, 'l>),
}

/// Where the next tick of each selected row is found without reading its time.
#[derive(Clone, Copy)]
pub enum RoundedTimes {
    /// The rows of each selected run have the same tick.
    FromIndex,
    FromCounts(CountInterval),
}

/// A row group that is read now or next.
struct PlannedGroup {
    group: usize,
    reader: Option<RowGroupReader>,
    /// What replaces exact times.
    rounded: Option<RoundedTimes>,
    /// Selected rows: stream number and row range in the group.
    parts: Vec<(u32, Range<u32>)>,
    /// The selected rows contain this id in a column of ids.
    pool_id: Option<u128>,
    /// The row group has the id of `mention` at most in texts.
    is_outside_pool: bool,
    /// Number of pages read.
    pages_read: usize,
}

impl PlannedGroup {
    /// Returns whether any ids were read.
    fn has_read_ids(&self) -> bool {
        self.reader.as_ref().is_some_and(RowGroupReader::has_read_ids)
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
        order: Vec<usize>,
        quota: Option<RowQuota>,
    ) -> LogPageIter {
        let mut probes = FilterProbes::default();
        selection.contains.iter().for_each(|text| probes.add(text.as_bytes()));
        if !probes.is_empty() {
            prefetch_filters(&reader, &order);
        }
        let finders = selection.contains.iter().map(|text| Finder::new(text.as_bytes()).into_owned()).collect();
        LogPageIter {
            wanted,
            reader,
            range: selection.range,
            probes,
            finders,
            mention: None,
            needs_lines: selection.needs_lines,
            order,
            next: 0,
            quota,
            cutoff: None,
            time_grid: TimeGrid::ALL,
            counts_rows: false,
            needs_ids: true,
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

    /// Leaves out rows that have an id neither in their line, nor in their structured metadata, nor as the value of a
    /// stream label. Some of those may remain. The id consists of hexadecimal digits and dashes.
    pub fn with_mentioned_id(self, id: &str) -> LogPageIter {
        let streams = &self.reader.0.index.streams;
        let has_id = |labels: PackedLabels<'_>| labels.iter().any(|(_, value)| value == id);
        if streams.iter().zip(self.wanted.iter()).any(|(labels, is_wanted)| *is_wanted && has_id(labels)) {
            return self;
        }
        let mention = IdMention::new(id);
        if mention.uses_filters() {
            prefetch_filters(&self.reader, &self.order);
        }
        LogPageIter { mention: Some(mention), ..self }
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
        let counts_rows = !self.needs_lines && self.probes.is_empty() && self.cutoff.is_none();
        LogPageIter { counts_rows, needs_ids: false, time_grid: grid, ..self }
    }

    /// Returns the cheapest source of times that is exact enough for all selected rows of a row group.
    fn find_rounded_times(&self, group: &RowGroupEntry) -> Option<RoundedTimes> {
        let has_counts = |interval: &CountInterval| !group.row_counts[*interval as usize].is_empty();
        // Row groups with counts have no structured metadata.
        if self.time_grid == TimeGrid::ALL || !CountInterval::ALL.iter().any(has_counts) {
            return None;
        }
        let selected_runs = || group.runs.iter().filter(|run| self.is_selected(run));
        let has_one_tick = |run: &GroupRun| {
            let tick = self.time_grid.next_tick(run.times.min);
            self.range.min <= run.times.min && run.times.max <= tick && tick <= self.range.max
        };
        if selected_runs().all(has_one_tick) {
            return Some(RoundedTimes::FromIndex);
        }
        let is_exact = |interval: &CountInterval| {
            self.time_grid.is_multiple_of(interval.nanos())
                && selected_runs().all(|run| row_counts::can_count_run(self.time_grid, run, self.range))
        };
        CountInterval::ALL.into_iter().rev().filter(has_counts).find(is_exact).map(RoundedTimes::FromCounts)
    }

    fn is_selected(&self, run: &GroupRun) -> bool {
        self.wanted[run.stream as usize] && run.times.overlaps(self.range)
    }

    /// Returns the counts of the selected rows in the next row group, if its row counts are enough for that.
    fn count_next_group(&mut self) -> Result<Option<Vec<StreamRowCounts>>, LogStoreError> {
        let inner = self.reader.0.clone();
        let groups = &inner.index.groups;
        let is_read = |current: &PlannedGroup| current.pages_read >= groups[current.group].pages.len();
        if !self.counts_rows || !self.current.as_ref().is_none_or(is_read) {
            return Ok(None);
        }
        let Some(group) = self.order.get(self.next).map(|number| &groups[*number]) else { return Ok(None) };
        let is_wanted = |run: &GroupRun| self.is_selected(run);
        let Some(rounded) = self.find_rounded_times(group) else { return Ok(None) };
        let mut all = Vec::new();
        let mut labels = Ok(());
        let mut take = |run: &GroupRun, counts| match inner.labels(run.stream) {
            Ok(own) => all.push(StreamRowCounts { labels: own, counts }),
            Err(error) => labels = Err(error),
        };
        match rounded {
            RoundedTimes::FromIndex => {
                for run in group.runs.iter().filter(|run| is_wanted(run)) {
                    take(run, vec![(self.time_grid.next_tick(run.times.min), run.rows)]);
                }
            }
            RoundedTimes::FromCounts(interval) => {
                let counts = inner.read_row_counts(group, interval)?;
                row_counts::decode(&counts, &group.runs, interval, (self.time_grid, self.range), is_wanted, take)?;
            }
        }
        labels?;
        (self.next, self.current) = (self.next + 1, None);
        Ok(Some(all))
    }

    /// Passes the selected rows to `take` as they are stored, one page and stream at a time, until `take` returns
    /// `Break`. Ignores search texts and limits. Rows of row groups with structured metadata are passed as pages.
    pub fn visit(mut self, mut take: impl FnMut(VisitedRows<'_, '_>) -> ControlFlow<()>) -> Result<(), LogStoreError> {
        self.finders.clear();
        self.quota = None;
        loop {
            while let Some(page) = self.ready_pages.pop_front() {
                if take(VisitedRows::Page(page)).is_break() {
                    return Ok(());
                }
            }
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

    /// Reads one page. Returns false if there are no more. Passes rows without metadata to `take`, if given, instead of
    /// building pages.
    fn read_next_page(&mut self, take: Option<RowVisitor<'_>>) -> Result<bool, LogStoreError> {
        let Some((group, page, parts)) = self.select_next_page()? else { return Ok(false) };
        let inner = self.reader.0.clone();
        let meta = &inner.index.groups[group];
        let range = self.useful_range();
        let is_backward = self.is_backward();
        let Some(current) = self.current.as_mut() else { return Ok(false) };
        let reader = match current.reader.as_mut() {
            Some(reader) => reader,
            None => current.reader.insert(inner.open_group(group)?),
        };
        let position = match current.pool_id {
            None => None,
            Some(id) => match reader.find_id(&inner, id)? {
                Some(position) => Some(position),
                None => {
                    self.current = None; // false positive of the filter
                    return Ok(true);
                }
            },
        };
        let base = meta.rows_of_page(page, inner.index.page_rows).start;
        let local = |rows: &Range<u32>| (rows.start - base) as usize..(rows.end - base) as usize;
        // Rows after the last selected one are not decoded.
        let until = |parts: &[(u32, Range<u32>)]| parts.iter().map(|(_, rows)| local(rows).end).max().unwrap_or(0);
        if let Some(position) = position {
            // Few pages have the id, so the times of the others are not read.
            let mut lines = reader.lines(&inner, page, (&Arc::default(), until(&parts)), (false, true))?;
            if !lines.restrict_to_id(position)? {
                return Ok(true);
            }
        }
        // Times may be rounded only for callers of `visit`, which agree to that by `with_time_grid`.
        let rounded = current.rounded.filter(|_| take.is_some() && !reader.has_metadata());
        let times = match rounded {
            Some(rounded) => reader.rounded_times(&inner, page, rounded, self.time_grid)?,
            None => reader.times(&inner, page, until(&parts))?,
        };
        // Without a search in lines, the quota can count all rows before any line is built.
        let all_count = self.finders.is_empty() && self.mention.is_none() && position.is_none();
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
        let receive_order = (0, (group as u64) << 32 | page as u64);
        if !self.needs_lines && self.finders.is_empty() && !reader.has_metadata() {
            for (stream, rows) in parts {
                let mut out = LogPage { receive_order, ..LogPage::new(inner.labels(stream)?) };
                out.times.extend(times[local(&rows)].iter().filter(|time| range.contains(**time)));
                out.ends.resize(out.times.len(), 0);
                self.ready_pages.push_back(out);
            }
            return Ok(true);
        }
        let without_metadata = !reader.has_metadata();
        let mut lines = reader.lines(
            &inner,
            page,
            (&times, until(&parts)),
            (rounded.is_some(), position.is_some() || current.is_outside_pool || take.is_some() && without_metadata),
        )?;
        lines.search_in(parts.iter().map(|(_, rows)| local(rows)).collect());
        if let Some(take) = take.filter(|_| without_metadata) {
            for (stream, rows) in parts {
                let rows = local(&rows);
                let labels = inner.labels(stream)?;
                if take(VisitedRows::Part(RowPart::new(labels, group, rows, &times, self.range, &mut lines)?))
                    .is_break()
                {
                    return Ok(false);
                }
            }
            return Ok(true);
        }
        let longest = self.finders.iter().map(|finder| (finder.needle().len(), finder)).max_by_key(|(len, _)| *len);
        match (position, longest) {
            (Some(position), _) => _ = lines.restrict_to_id(position)?,
            (None, _) if let Some(mention) = &self.mention => {
                lines.restrict_to_mention(&mention.finder, current.is_outside_pool)?;
            }
            (None, Some((MIN_SEARCHED_BYTES.., longest))) => lines.restrict_to_text(longest)?,
            (None, _) => {}
        }
        for (stream, rows) in parts {
            let mut out = LogPage { receive_order, ..LogPage::new(inner.labels(stream)?) };
            let range = self.quota.as_ref().map_or(range, |quota| quota.clip(range));
            lines.append(local(&rows), &times, range, &self.finders, &mut out)?;
            if !out.is_empty() {
                if let Some(quota) = self.quota.as_mut().filter(|_| !all_count) {
                    out.times.iter().for_each(|time| quota.add_row(*time));
                }
                if self.drops_columns {
                    out.text.shrink_to_fit();
                }
                self.ready_pages.push_back(out);
            }
        }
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
        if !self.needs_ids && self.current.as_ref().is_some_and(PlannedGroup::has_read_ids) {
            // Later row groups will probably need ids too.
            self.needs_ids = true;
            let groups = self.planned_groups.iter().map(|next| &inner.index.groups[next.group]);
            groups.for_each(|group| inner.prefetch(IDS_SECTION, group.ids.clone()));
        }
        loop {
            if let Some(current) = self.current.as_mut() {
                let group = &inner.index.groups[current.group];
                while current.pages_read < group.pages.len() {
                    let page = if backward { group.pages.len() - 1 - current.pages_read } else { current.pages_read };
                    current.pages_read += 1;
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

    /// Returns the next row group whose rows may still be needed.
    fn take_planned_group(&mut self) -> Result<Option<PlannedGroup>, LogStoreError> {
        loop {
            self.plan_groups()?;
            let Some(mut next) = self.planned_groups.pop_front() else { return Ok(None) };
            if !self.is_all_wanted() {
                // Rows that were found since it was planned may have made some of its runs unnecessary.
                next.parts = self.needed_runs(&self.reader.0.index.groups[next.group]).collect();
            }
            if !next.parts.is_empty() {
                return Ok(Some(next));
            }
        }
    }

    /// Returns the stream number and row range of each run whose rows may be needed.
    fn needed_runs(&self, group: &RowGroupEntry) -> impl Iterator<Item = (u32, Range<u32>)> {
        let range = self.useful_range();
        let mut start = 0u32;
        group.runs.iter().filter_map(move |run| {
            let rows = start..start + run.rows;
            start = rows.end;
            let is_selected = self.wanted[run.stream as usize] && run.times.overlaps(range);
            let is_needed = is_selected && self.quota.as_ref().is_none_or(|quota| quota.may_need(run.times));
            is_needed.then_some((run.stream, rows))
        })
    }

    /// Splits off the pages of the next row group, so that another thread can read them. They share the cutoff, but
    /// do not count towards a limit.
    pub fn next_row_group(&mut self) -> Option<Result<LogPageIter, LogStoreError>> {
        let group = self.take_planned_group().map_err(|error| self.fail(error)).transpose()?;
        Some(group.map(|group| LogPageIter {
            reader: self.reader.clone(),
            wanted: self.wanted.clone(),
            probes: self.probes.clone(),
            finders: self.finders.clone(),
            mention: self.mention.clone(),
            order: Vec::new(),
            quota: None,
            cutoff: self.cutoff.clone(),
            current: Some(group),
            planned_groups: VecDeque::new(),
            ready_pages: VecDeque::new(),
            ..*self
        }))
    }

    fn is_all_wanted(&self) -> bool {
        self.quota.is_none() && self.cutoff.is_none()
    }

    /// Number of row groups to prefetch if few rows may be enough. Grows each time they were not.
    pub fn prefetch_groups(&self) -> usize {
        self.prefetch_groups
    }

    /// Sets the initial number of row groups to prefetch, based on what other readers needed.
    pub fn set_prefetch_groups(&mut self, groups: usize) {
        self.prefetch_groups = groups.clamp(1, MAX_PREFETCHED_GROUPS);
    }

    /// Number of row groups that are prefetched now.
    pub fn planned_groups(&self) -> usize {
        self.planned_groups.len()
    }

    /// Returns whether all row groups are planned and more rows will probably be needed, so that the next part should
    /// be prefetched.
    pub fn should_prefetch_next(&self) -> bool {
        self.next >= self.order.len() && (self.is_all_wanted() || self.prefetch_groups == MAX_PREFETCHED_GROUPS)
    }

    /// Prefetches the first row groups.
    ///
    /// # Errors
    /// A filter cannot be read. The iterator then returns nothing.
    pub fn start_prefetch(&mut self) -> Result<(), LogStoreError> {
        if self.counts_rows {
            let inner = &self.reader.0;
            for group in self.order.iter().take(MAX_PREFETCHED_GROUPS).map(|number| &inner.index.groups[*number]) {
                if let Some(RoundedTimes::FromCounts(interval)) = self.find_rounded_times(group) {
                    inner.prefetch(inner.index.row_counts_section(), group.row_counts[interval as usize].clone());
                }
            }
            return Ok(());
        }
        self.plan_groups().map_err(|error| self.fail(error))
    }

    /// Finds the next row groups that may have selected rows, and prefetches them.
    fn plan_groups(&mut self) -> Result<(), LogStoreError> {
        let inner = self.reader.0.clone();
        // Rows found in one row group may make others unnecessary. That is less likely each time more were needed.
        let is_all_wanted = self.is_all_wanted();
        let max_planned = match self.counts_rows {
            // Row counts may be enough for the next one.
            true => 1,
            false if is_all_wanted => MAX_PREFETCHED_GROUPS,
            false => self.prefetch_groups,
        };
        self.prefetch_groups = (4 * self.prefetch_groups).min(MAX_PREFETCHED_GROUPS);
        while self.planned_groups.len() < max_planned
            && let Some(number) = self.order.get(self.next).copied()
        {
            let group = &inner.index.groups[number];
            self.next += 1;
            if self.needed_runs(group).next().is_none() {
                continue;
            }
            let mut pool_id = None;
            if !self.probes.is_empty() {
                match inner.look_up_in_filter(number, &self.probes)? {
                    FilterVerdict::Absent => continue,
                    FilterVerdict::OnlyInPool(found) => pool_id = Some(found),
                    FilterVerdict::Possible => {}
                }
            }
            let presence = self.mention.as_ref().map(|mention| mention.look_up(&inner, number)).transpose()?;
            if presence == Some(IdPresence::Absent) {
                continue;
            }
            let is_outside_pool = presence == Some(IdPresence::OnlyInTexts);
            // Another thread may have moved the cutoff meanwhile.
            let parts: Vec<_> = self.needed_runs(group).collect();
            let Some((first, last)) = parts.first().zip(parts.last()).map(|(first, last)| (first.1.start, last.1.end))
            else {
                continue;
            };
            let max_rows = PREFETCHED_PAGES * inner.index.page_rows;
            let rows = match self.is_backward() {
                _ if is_all_wanted => first..last,
                true => first.max(last.saturating_sub(max_rows))..last,
                false => first..last.min(first.saturating_add(max_rows)),
            };
            let rounded = self.find_rounded_times(group);
            let columns = self.needs_lines || !self.finders.is_empty();
            let ids = columns && !is_outside_pool && (self.needs_ids || pool_id.is_some());
            inner.prefetch_rows(number, rows, rounded, (columns, ids));
            self.planned_groups.push_back(PlannedGroup {
                group: number,
                reader: None,
                rounded,
                parts,
                pool_id,
                is_outside_pool,
                pages_read: 0,
            });
        }
        Ok(())
    }
}

fn prefetch_filters(reader: &LogPartReader, group_numbers: &[usize]) {
    if let (Some(first), Some(last)) = (group_numbers.iter().min(), group_numbers.iter().max()) {
        let groups = &reader.0.index.groups;
        reader.0.prefetch(FILTERS_SECTION, groups[*first].filter.start..groups[*last].filter.end);
    }
}
