//! Reads the bytes of a row group's columns, with few requests and little beside what is needed.

use super::LogPartState;
use super::layout_cache::PartLayouts;
use crate::error::LogStoreError;
use crate::index::DATA_SECTION;
use block::PartSections;
use bytes::Bytes;
use encoding::cursor::ByteCursor;
use log_columns::UsedColumns;
use model::lock;
use std::cell::RefCell;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

/// A column is read in windows of this share of [`PartSections::read_size`].
const WINDOWS_PER_READ: u64 = 4;
/// Columns with up to this share of [`PartSections::read_size`] between them are fetched with one request.
const GAPS_PER_READ: u64 = 64;
/// With more, one request for the whole row group costs less than one for each column.
pub const MAX_COLUMN_REQUESTS: usize = 12;

/// How the columns of a row group are fetched from a bucket.
#[derive(Clone)]
pub enum DataAccess {
    /// All at once.
    Whole,
    /// The header first, then some pages of every column.
    Pages,
    /// The header first, then each column that is used.
    Columns(Arc<UsedColumns>),
}

/// Where a column is in DATA. Up to version 5, it has only its dictionary there.
#[derive(Default)]
pub struct ColumnPlace {
    /// See [`UsedColumns`].
    pub name: u16,
    /// Its dictionary, then its pages.
    pub bytes: Range<u64>,
    pub pages_start: u64,
    /// A `varint` for each page. Empty if there are none.
    pub page_lengths: Box<[u8]>,
}

impl ColumnPlace {
    /// Returns the bytes of consecutive pages.
    pub fn locate_pages(&self, pages: Range<usize>) -> Result<Range<u64>, LogStoreError> {
        let mut lengths = ByteCursor::new(&self.page_lengths);
        let mut range = self.pages_start..self.pages_start;
        for page in 0..if lengths.is_empty() { 0 } else { pages.end } {
            range.end = range.end.saturating_add(lengths.read_varint()?);
            if page < pages.start {
                range.start = range.end;
            }
        }
        if range.end > self.bytes.end {
            return Err(LogStoreError::corrupt("a page extends past its column"));
        }
        Ok(range)
    }
}

/// The DATA of one row group, for one reader.
pub struct GroupData {
    sections: Arc<dyn PartSections>,
    extent: Range<u64>,
    access: DataAccess,
    /// Those of this row group.
    used_columns: UsedColumns,
    /// Set once the scan has used too many columns to fetch them one by one.
    is_fetched_whole: AtomicBool,
    /// The ranges of neighbouring columns that were prefetched together. A cache has them only as a whole.
    joined_columns: Mutex<Vec<Range<u64>>>,
    pub group: usize,
    pub cache: Option<PartLayouts>,
}

impl GroupData {
    pub(super) fn new(inner: &LogPartState, group: usize, access: DataAccess) -> GroupData {
        GroupData {
            sections: inner.sections.clone(),
            extent: inner.index.groups[group].extent(DATA_SECTION),
            access,
            used_columns: UsedColumns::default(),
            is_fetched_whole: AtomicBool::new(false),
            joined_columns: Mutex::default(),
            group,
            cache: inner.layouts.clone(),
        }
    }

    /// Reads the header and what follows it.
    pub fn read_front(&self, front: &Range<u64>) -> Result<Bytes, LogStoreError> {
        Ok(match self.access {
            DataAccess::Whole => self.sections.read(DATA_SECTION, front.clone())?,
            _ => self.sections.read_exactly(DATA_SECTION, front.clone())?,
        })
    }

    pub fn prefetch_whole(&self) {
        if !self.is_fetched_whole.swap(true, Ordering::Relaxed) {
            self.sections.prefetch(DATA_SECTION, self.extent.clone());
        }
    }

    fn is_one_read(&self, range: &Range<u64>) -> bool {
        range.end - range.start <= self.sections.read_size()
    }

    /// Takes the ascending ranges of whole columns.
    pub fn prefetch_columns(&self, columns: &[Range<u64>]) {
        if self.is_fetched_whole.load(Ordering::Relaxed) {
            return;
        }
        let max_gap = self.sections.read_size() / GAPS_PER_READ;
        for near in columns.chunk_by(|before, next| next.start.saturating_sub(before.end) <= max_gap) {
            let joined = near[0].start..near[near.len() - 1].end;
            if self.is_one_read(&joined) {
                self.sections.prefetch_exactly(DATA_SECTION, joined.clone());
                lock(&self.joined_columns).push(joined);
                continue;
            }
            for column in near {
                match self.is_one_read(column) {
                    true => self.sections.prefetch_exactly(DATA_SECTION, column.clone()),
                    false => self.sections.prefetch(DATA_SECTION, column.clone()),
                }
            }
        }
    }

    /// Reads a column together with the neighbours with which it was prefetched.
    fn read_column(&self, column: &Range<u64>) -> Result<ReadWindow, LogStoreError> {
        let has_column = |joined: &&Range<u64>| joined.start <= column.start && column.end <= joined.end;
        let range = lock(&self.joined_columns).iter().find(has_column).unwrap_or(column).clone();
        Ok(ReadWindow { start: range.start, bytes: self.sections.read_exactly(DATA_SECTION, range)? })
    }

    /// Joins ascending ranges that are close to each other.
    pub fn prefetch_ranges(&self, ranges: &[Range<u64>]) {
        let max_gap = self.sections.read_size() / WINDOWS_PER_READ;
        for near in ranges.chunk_by(|before, next| next.start.saturating_sub(before.end) <= max_gap) {
            self.sections.prefetch(DATA_SECTION, near[0].start..near[near.len() - 1].end);
        }
    }

    /// Returns bytes of a column that include a range, and where they begin.
    fn read_window(
        &self,
        place: &ColumnPlace,
        range: &Range<u64>,
        is_first: bool,
    ) -> Result<ReadWindow, LogStoreError> {
        if let DataAccess::Columns(used) = &self.access
            && is_first
        {
            used.add(place.name);
            if self.used_columns.add(place.name) > MAX_COLUMN_REQUESTS {
                self.prefetch_whole();
            } else if !self.is_one_read(&place.bytes) {
                self.prefetch_columns(std::slice::from_ref(&place.bytes));
            } else if !self.is_fetched_whole.load(Ordering::Relaxed) {
                return self.read_column(&place.bytes);
            }
        }

        let size = (self.sections.read_size() / WINDOWS_PER_READ).max(1);
        let start = (range.start / size * size).max(place.bytes.start);
        let end = range.end.saturating_add(size - 1) / size * size;
        let window = start..end.clamp(range.end, place.bytes.end);
        Ok(ReadWindow { start, bytes: self.sections.read(DATA_SECTION, window)? })
    }
}

#[derive(Default)]
struct ReadWindow {
    start: u64,
    bytes: Bytes,
}

/// The bytes of one column. Those that were read last stay in memory.
pub struct ColumnBytes {
    pub data: Arc<GroupData>,
    pub place: Arc<ColumnPlace>,
    window: RefCell<ReadWindow>,
}

impl ColumnBytes {
    pub fn new(data: &Arc<GroupData>, place: &Arc<ColumnPlace>) -> ColumnBytes {
        ColumnBytes { data: data.clone(), place: place.clone(), window: RefCell::default() }
    }

    pub fn read(&self, range: Range<u64>) -> Result<Bytes, LogStoreError> {
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        if range.start < self.place.bytes.start || range.end > self.place.bytes.end {
            return Err(LogStoreError::corrupt("a frame lies outside of its column"));
        }
        let mut window = self.window.borrow_mut();
        if range.start < window.start || range.end > window.start + window.bytes.len() as u64 {
            *window = self.data.read_window(&self.place, &range, window.bytes.is_empty())?;
        }
        Ok(window.bytes.slice((range.start - window.start) as usize..(range.end - window.start) as usize))
    }

    pub fn read_page(&self, page: usize) -> Result<Bytes, LogStoreError> {
        self.read(self.place.locate_pages(page..page + 1)?)
    }
}
