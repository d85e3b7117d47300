//! Reads pages of log objects in the order that a query wants. An object is opened only when it is next and can still
//! have wanted lines.

use crate::error::{QueryError, in_object};
use crate::log_execution::read_observers::{ReadObservers, SourceKind};
use crate::log_plan::scan_plan::UnitScope;
use crate::log_plan::search_order::ScopedObject;
use crate::log_rows::group_share::GroupShare;
use crate::read_control::parallel_reads::map_in_parallel;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::tenant_rows::TenantRows;
use eval::source::{LogDirection, PageIter, SearchOptions, SourceError};
use logs::{LogPageIter, LogPartReader, LogStoreError};
use model::{LogPage, TimeRange};
use std::collections::VecDeque;
use std::sync::Arc;

/// How many remote objects are opened at once: the first time, and after that.
const OPEN_CONCURRENCY: [usize; 2] = [4, 16];

/// How many row groups are prefetched at first,
const INITIAL_READAHEAD_GROUPS: usize = 4;
/// and at most later. Each object can have as many if it is the only one.
const MAX_READAHEAD_GROUPS: usize = 16;

/// Returns the pages of one object after the other, in scans that different threads can read: one for each row group,
/// or one for each page if the reader counts rows towards a limit. An object without any has an empty scan, so that
/// the caller never waits for many objects at once.
pub struct OrderedPages {
    budget: Arc<ReadBudget>,
    search: SearchOptions,
    observers: ReadObservers,
    pending: VecDeque<ScopedObject>,
    /// Opened objects. The first is being read.
    opened: VecDeque<OpenedObject>,
    /// How many objects to open next.
    open_count: usize,
    /// How many row groups the next object prefetches at first.
    readahead_groups: usize,
}

struct OpenedObject {
    object: ScopedObject,
    pages: LogPageIter,
    is_begun: bool,
    has_scans: bool,
}

pub fn empty_scan<'a>() -> PageIter<'a> {
    Box::new(std::iter::empty())
}

impl OrderedPages {
    /// `objects` must be in the order of the search. `rows` are those of any of its tenants.
    pub fn new(
        rows: &TenantRows,
        search: SearchOptions,
        objects: Vec<ScopedObject>,
        observers: ReadObservers,
    ) -> OrderedPages {
        let is_local = rows.backends.object_readers.is_local();
        let (open_count, readahead_groups) =
            if is_local { (1, 1) } else { (OPEN_CONCURRENCY[0], INITIAL_READAHEAD_GROUPS) };
        OrderedPages {
            budget: rows.budget.clone(),
            search,
            observers,
            pending: objects.into(),
            opened: VecDeque::new(),
            open_count,
            readahead_groups,
        }
    }

    /// Returns the times that the cutoff has left.
    pub fn useful_range(&self) -> TimeRange {
        self.search.cutoff.as_ref().map_or(TimeRange::ALL, |cutoff| cutoff.clip(TimeRange::ALL))
    }

    /// Removes and returns all that is not prefetched yet, in order.
    pub fn take_unplanned(&mut self) -> VecDeque<ScopedObject> {
        let mut rest = std::mem::take(&mut self.pending);
        for opened in self.opened.iter_mut().rev() {
            let groups = opened.pages.take_unplanned_groups();
            if !groups.is_empty() {
                let mut unplanned = opened.object.clone();
                unplanned.object.groups = Some(groups);
                unplanned.object.share = GroupShare::ALL;
                rest.push_front(unplanned);
            }
        }
        rest
    }

    pub fn append_objects(&mut self, objects: Vec<ScopedObject>) {
        self.pending.extend(objects);
    }

    /// Continues with other objects, and keeps the readahead that it has reached.
    pub fn replace_objects(&mut self, objects: Vec<ScopedObject>) {
        self.opened.clear();
        self.pending = objects.into();
    }

    fn open_next_objects(&mut self) -> Result<(), QueryError> {
        let range = self.useful_range();
        let next = self.pending.drain(..self.open_count.min(self.pending.len()));
        let next: Vec<ScopedObject> = next.filter(|next| next.may_have_lines(range)).collect();
        if self.open_count > 1 {
            self.open_count = OPEN_CONCURRENCY[1];
        }

        let needs_io = |next: &ScopedObject| !next.scope.is_open(&next.object);
        let readers = map_in_parallel(&next, needs_io, |ScopedObject { scope, object }| {
            let rows = &scope.tenant.rows;
            rows.backends.object_readers.logs(&object.name, &rows.tenant, &rows.budget)
        })?;
        for (object, reader) in next.into_iter().zip(readers) {
            let Some(reader) = reader else { continue };
            self.observers.record(&object.scope, SourceKind::Objects, 1, self.observers.place);
            let pages = self.select_pages(&object.scope, &object.object.narrow_reader(reader));
            self.opened.push_back(OpenedObject { object, pages, is_begun: false, has_scans: false });
        }
        Ok(())
    }

    fn select_pages(&self, scope: &UnitScope, reader: &LogPartReader) -> LogPageIter {
        let SearchOptions { direction, limit, cutoff, .. } = &self.search;
        let selection = &scope.tenant.selection;
        let pages = match (scope.store_limit(*limit), direction, cutoff) {
            (None, _, None) => return reader.pages(selection),
            (None, _, Some(cutoff)) => return reader.pages_within(selection, cutoff),
            (Some(limit), LogDirection::Forward, _) => reader.oldest_pages(selection, limit),
            (Some(limit), LogDirection::Backward, _) => reader.newest_pages(selection, limit),
        };
        // The limit counts the rows of this object only. The cutoff also knows those of other objects.
        match cutoff {
            Some(cutoff) => pages.with_cutoff(cutoff.clone()),
            None => pages,
        }
    }

    /// Starts prefetching for the first object, and for later ones if the earlier ones probably do not have enough
    /// lines.
    fn start_readahead(&mut self) -> Result<(), QueryError> {
        let mut ahead = self.readahead_groups;
        let mut planned = 0;
        for next in &mut self.opened {
            if !next.is_begun {
                next.is_begun = true;
                next.pages.set_prefetch_groups(ahead);
                next.pages.start_prefetch().map_err(in_object(&next.object.object.name))?;
            }
            ahead = next.pages.prefetch_groups();
            planned += next.pages.planned_groups();
            if planned >= MAX_READAHEAD_GROUPS || !next.pages.should_prefetch_next() {
                break;
            }
        }
        Ok(())
    }

    /// Returns the next scan, and nothing after an error.
    pub fn next_scan<'a>(&mut self) -> Result<Option<PageIter<'a>>, SourceError> {
        let next = self.try_next_scan();
        if next.is_err() {
            self.replace_objects(Vec::new());
        }
        Ok(next?)
    }

    fn try_next_scan(&mut self) -> Result<Option<PageIter<'static>>, QueryError> {
        loop {
            self.budget.check()?;
            while self.opened.is_empty() && !self.pending.is_empty() {
                self.open_next_objects()?;
            }
            self.start_readahead()?;

            let range = self.useful_range();
            let Some(first) = self.opened.front_mut() else { return Ok(None) };
            if first.object.may_have_lines(range)
                && let Some(scan) = first.next_scan(self.search.limit)?
            {
                first.has_scans = true;
                return Ok(Some(self.observers.present_pages(&first.object.scope, scan)));
            }

            self.readahead_groups = first.pages.prefetch_groups();
            if self.opened.pop_front().is_some_and(|done| !done.has_scans) {
                return Ok(Some(empty_scan()));
            }
        }
    }
}

impl OpenedObject {
    fn next_scan(&mut self, limit: Option<usize>) -> Result<Option<PageIter<'static>>, QueryError> {
        let ScopedObject { scope, object } = &self.object;
        let name = object.name.clone();
        let ordinal = object.ordinal;
        let number_page = move |page: Result<LogPage, LogStoreError>| -> Result<LogPage, SourceError> {
            let page = page.map_err(in_object(&name))?;
            Ok(LogPage { receive_order: (ordinal, page.receive_order.1), ..page })
        };

        if scope.store_limit(limit).is_some() {
            let Some(page) = self.pages.next() else { return Ok(None) };
            return Ok(Some(Box::new(std::iter::once(Ok(number_page(page)?)))));
        }
        let Some(pages) = self.pages.next_row_group() else { return Ok(None) };
        Ok(Some(Box::new(pages.map_err(in_object(&object.name))?.map(number_page))))
    }
}
