//! Reads pages of log objects in the order that a query wants. An object is opened only when it is next and can still
//! have wanted lines.

use crate::error::{QueryError, in_object};
use crate::log_rows::group_share::GroupShare;
use crate::log_rows::row_group_ranges::name_object_in_errors;
use crate::object_cache::object_readers::ObjectOpener;
use crate::read_control::parallel_reads::map_in_parallel;
use eval::source::{LogDirection, PageIter, SourceError};
use logs::{LineSelection, LogPageIter, LogPartReader};
use model::{LogPage, TimeCutoff, TimeRange};
use std::collections::VecDeque;

/// How many remote objects are opened at once: the first time, and after that.
const OPEN_CONCURRENCY: [usize; 2] = [4, 16];

/// How many row groups are prefetched at first,
const INITIAL_READAHEAD_GROUPS: usize = 4;
/// and at most later. Each object can have as many if it is the only one.
const MAX_READAHEAD_GROUPS: usize = 16;

/// What to read of each object.
pub struct PageSelection {
    pub selection: LineSelection,
    pub order: LogDirection,
    pub limit: Option<usize>,
    pub cutoff: Option<TimeCutoff>,
}

/// Returns the pages of one object after the other, in scans that different threads can read: one for each row group,
/// or one for each page if the reader counts rows towards a limit. An object without any has an empty scan, so that
/// the caller never waits for many objects at once.
pub struct OrderedPages<'r> {
    opener: ObjectOpener<'r>,
    selection: PageSelection,
    pending: VecDeque<PendingObject>,
    /// Opened objects. The first is being read.
    opened: VecDeque<OpenedObject>,
    /// How many objects to open next.
    open_count: usize,
    /// How many row groups the next object prefetches at first.
    readahead_groups: usize,
}

/// An object that is not open yet.
#[derive(Clone)]
pub struct PendingObject {
    pub name: String,
    /// The time range of its rows.
    pub times: TimeRange,
    /// Its index among all objects, oldest first.
    pub ordinal: u64,
    /// The row groups that a period index has left, in ascending order. `None` for all.
    pub groups: Option<Vec<u32>>,
    /// The part of these that is read.
    pub share: GroupShare,
}

impl PendingObject {
    fn narrow_reader(&self, reader: LogPartReader) -> LogPartReader {
        match &self.groups {
            Some(groups) => reader.with_groups(self.share.select(groups)),
            None if self.share.is_all() => reader,
            None => reader.with_groups(self.share.select(&Vec::from_iter(0..reader.group_count() as u32))),
        }
    }
}

struct OpenedObject {
    object: PendingObject,
    pages: LogPageIter,
    is_begun: bool,
    has_scans: bool,
}

pub fn empty_scan<'a>() -> PageIter<'a> {
    Box::new(std::iter::empty())
}

impl PageSelection {
    /// Returns what the cutoff has left of the range.
    pub fn useful_range(&self) -> TimeRange {
        self.cutoff.as_ref().map_or(self.selection.range, |cutoff| cutoff.clip(self.selection.range))
    }

    pub fn may_match(&self, times: TimeRange) -> bool {
        self.useful_range().overlaps(times)
    }

    fn pages(&self, reader: &LogPartReader) -> LogPageIter {
        let pages = match (self.limit, self.order, &self.cutoff) {
            (None, _, None) => return reader.pages(&self.selection),
            (None, _, Some(cutoff)) => return reader.pages_within(&self.selection, cutoff),
            (Some(limit), LogDirection::Forward, _) => reader.oldest_pages(&self.selection, limit),
            (Some(limit), LogDirection::Backward, _) => reader.newest_pages(&self.selection, limit),
        };
        // The limit counts the rows of this object only. The cutoff also knows those of other objects.
        match &self.cutoff {
            Some(cutoff) => pages.with_cutoff(cutoff.clone()),
            None => pages,
        }
    }
}

impl<'r> OrderedPages<'r> {
    /// `objects` must be in the query's order.
    pub fn new(
        opener: ObjectOpener<'r>,
        selection: PageSelection,
        objects: impl Iterator<Item = PendingObject>,
    ) -> OrderedPages<'r> {
        let (open_count, readahead_groups) =
            if opener.readers.is_local() { (1, 1) } else { (OPEN_CONCURRENCY[0], INITIAL_READAHEAD_GROUPS) };
        OrderedPages {
            opener,
            selection,
            pending: objects.collect(),
            opened: VecDeque::new(),
            open_count,
            readahead_groups,
        }
    }

    pub fn selection(&self) -> &PageSelection {
        &self.selection
    }

    /// Removes and returns all that is not prefetched yet, in order.
    pub fn take_unplanned(&mut self) -> VecDeque<PendingObject> {
        let mut rest = std::mem::take(&mut self.pending);
        for opened in self.opened.iter_mut().rev() {
            let groups = opened.pages.take_unplanned_groups();
            if !groups.is_empty() {
                rest.push_front(PendingObject {
                    groups: Some(groups),
                    share: GroupShare::ALL,
                    ..opened.object.clone()
                });
            }
        }
        rest
    }

    pub fn append_objects(&mut self, objects: Vec<PendingObject>) {
        self.pending.extend(objects);
    }

    /// Continues with other objects, and keeps the readahead that it has reached.
    pub fn replace_objects(&mut self, objects: Vec<PendingObject>) {
        self.opened.clear();
        self.pending = objects.into();
    }

    fn open_next_objects(&mut self) -> Result<(), QueryError> {
        let ObjectOpener { readers, tenant, budget } = self.opener;
        let wanted = &self.selection;
        let next = self.pending.drain(..self.open_count.min(self.pending.len()));
        let next: Vec<PendingObject> = next.filter(|object| wanted.may_match(object.times)).collect();
        if self.open_count > 1 {
            self.open_count = OPEN_CONCURRENCY[1];
        }

        let needs_io = |object: &PendingObject| !readers.has_logs(&object.name, tenant);
        let readers = map_in_parallel(&next, needs_io, |object| readers.logs(&object.name, tenant, budget))?;
        let opened = |(object, reader): (PendingObject, Option<LogPartReader>)| {
            let pages = wanted.pages(&object.narrow_reader(reader?));
            Some(OpenedObject { object, pages, is_begun: false, has_scans: false })
        };
        self.opened.extend(next.into_iter().zip(readers).filter_map(opened));
        Ok(())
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
                next.pages.start_prefetch().map_err(in_object(&next.object.name))?;
            }
            ahead = next.pages.prefetch_groups();
            planned += next.pages.planned_groups();
            if planned >= MAX_READAHEAD_GROUPS || !next.pages.should_prefetch_next() {
                break;
            }
        }
        Ok(())
    }

    fn next_scan(&mut self) -> Result<Option<PageIter<'r>>, QueryError> {
        loop {
            self.opener.budget.check()?;
            while self.opened.is_empty() && !self.pending.is_empty() {
                self.open_next_objects()?;
            }
            self.start_readahead()?;
            let Some(first) = self.opened.front_mut() else { return Ok(None) };
            let PendingObject { name, times, ordinal, .. } = &first.object;
            let ordinal = *ordinal;
            let scan: Option<PageIter<'r>> = match self.selection.limit {
                _ if !self.selection.may_match(*times) => None,
                Some(_) => {
                    let page = first.pages.next().transpose().map_err(in_object(name))?;
                    page.map(|page| Box::new(std::iter::once(Ok(page))) as PageIter<'r>)
                }
                None => {
                    let pages = first.pages.next_row_group().transpose().map_err(in_object(name))?;
                    pages.map(|pages| name_object_in_errors(name, pages))
                }
            };
            if let Some(scan) = scan {
                first.has_scans = true;
                let in_order = move |page: LogPage| LogPage { receive_order: (ordinal, page.receive_order.1), ..page };
                return Ok(Some(Box::new(scan.map(move |page| page.map(in_order)))));
            }

            self.readahead_groups = first.pages.prefetch_groups();
            if self.opened.pop_front().is_some_and(|done| !done.has_scans) {
                return Ok(Some(empty_scan()));
            }
        }
    }
}

impl<'r> Iterator for OrderedPages<'r> {
    type Item = Result<PageIter<'r>, SourceError>;

    fn next(&mut self) -> Option<Self::Item> {
        let next = self.next_scan();
        if next.is_err() {
            (self.opened, self.pending) = Default::default();
        }
        next.map_err(SourceError::from).transpose()
    }
}
