//! An opened row group, with its templates and columns.

use super::LogPartState;
use super::column::{ColumnKind, ColumnReader};
use super::group_data::{DataAccess, GroupData, MAX_COLUMN_REQUESTS};
use super::group_layout::{ChannelLayout, RowGroupLayout};
use super::id_pool::IdPoolReader;
use super::lines::{OpenedParts, PageLines, PagePrefix};
use crate::error::LogStoreError;
use crate::index::{LogPartIndex, RowGroupEntry};
use crate::row_classes::StoredClasses;
use crate::row_counts::{self, CountInterval};
use crate::row_numbers::RowNumbers;
use log_columns::UsedColumns;
use model::TimeGrid;
use std::ops::Range;
use std::sync::Arc;

/// Where the next tick of each selected row is found without reading its time.
#[derive(Clone, Copy)]
pub enum RoundedTimes {
    /// The rows of each selected run have the same tick.
    FromIndex,
    FromCounts(CountInterval),
}

/// What a scan prefetches beside times.
#[derive(Clone, Copy, PartialEq)]
pub struct ExpectedReads {
    pub columns: bool,
    pub ids: bool,
    pub classes: bool,
    pub line_lengths: bool,
}

/// A row group that is read by one caller.
pub struct RowGroupReader {
    index: Arc<LogPartIndex>,
    group: usize,
    pub(super) layout: Arc<RowGroupLayout>,
    pub(super) data: Arc<GroupData>,
    /// How many of the scan's [`UsedColumns`] are prefetched.
    prefetched_names: usize,
    pub(super) ids: Arc<IdPoolReader>,
    channels: Vec<ChannelReader>,
    /// Times of the last page. The next page reuses the memory if no one else holds it.
    last_times: Arc<Vec<i64>>,
    /// Whether `last_times` are all one tick, which the next page mostly has too.
    has_one_tick: bool,
    /// See [`row_counts::tick_ends`].
    tick_ends: Option<Vec<(u32, i64)>>,
    classes: Option<StoredClasses>,
    line_lengths: Option<RowNumbers>,
}

/// Decoded data of a channel.
pub struct ChannelReader {
    /// Created on first use: row groups have hundreds of columns, and most queries read a few.
    pub columns: Vec<Option<Box<ColumnReader>>>,
    pub data: Arc<GroupData>,
    pub ids: Arc<IdPoolReader>,
    pub was_opened: bool,
}

impl RowGroupReader {
    pub(super) fn open(
        inner: &LogPartState,
        group: usize,
        access: DataAccess,
    ) -> Result<RowGroupReader, LogStoreError> {
        let data = Arc::new(GroupData::new(inner, group, access));
        let read = || RowGroupLayout::read(inner, &data);
        let layout = match &inner.layouts {
            Some(layouts) => layouts.get_or_read(group, read)?,
            None => Arc::new(read()?),
        };

        let ids = Arc::new(IdPoolReader::new(inner.index.groups[group].ids.clone(), layout.ids.0, layout.ids.1)?);
        let open = |channel: &ChannelLayout| ChannelReader {
            columns: channel.columns.iter().map(|_| None).collect(),
            data: data.clone(),
            ids: ids.clone(),
            was_opened: false,
        };
        let channels = layout.channels.iter().map(open).collect();
        Ok(RowGroupReader {
            index: inner.index.clone(),
            group,
            layout,
            data,
            prefetched_names: 0,
            ids,
            channels,
            last_times: Arc::default(),
            has_one_tick: false,
            tick_ends: None,
            classes: None,
            line_lengths: None,
        })
    }

    pub(super) fn meta(&self) -> &RowGroupEntry {
        &self.index.groups[self.group]
    }

    fn row_count(&self, page: usize) -> usize {
        let rows = self.meta().rows_of_page(page, self.index.page_rows);
        (rows.end - rows.start) as usize
    }

    /// Returns the times of the first `until` rows of a page, or of all if it has fewer.
    pub fn times(&mut self, inner: &LogPartState, page: usize, until: usize) -> Result<Arc<Vec<i64>>, LogStoreError> {
        let count = self.row_count(page);
        self.has_one_tick = false;
        let mut times = Arc::get_mut(&mut self.last_times).map(std::mem::take).unwrap_or_default();
        inner.read_times(self.meta().times[page].clone(), &self.layout.times, (count, until.min(count)), &mut times)?;
        self.last_times = Arc::new(times);
        Ok(self.last_times.clone())
    }

    /// Returns for each row of a page the next tick. `rounded` and `grid` must be the same for all pages.
    pub fn rounded_times(
        &mut self,
        inner: &LogPartState,
        page: usize,
        rounded: RoundedTimes,
        grid: TimeGrid,
    ) -> Result<Arc<Vec<i64>>, LogStoreError> {
        let meta = &self.index.groups[self.group];
        let ends = match (&mut self.tick_ends, rounded) {
            (Some(ends), _) => ends,
            (none, RoundedTimes::FromIndex) => {
                let ends = meta.runs.iter().scan(0u32, |end, run| {
                    *end = end.saturating_add(run.rows);
                    Some((*end, grid.next_tick(run.times.min)))
                });
                none.insert(ends.collect())
            }
            (none, RoundedTimes::FromCounts(interval)) => {
                let counts = inner.read_row_counts(meta, interval)?;
                none.insert(row_counts::tick_ends(&counts, &meta.runs, interval, grid)?)
            }
        };
        let rows = meta.rows_of_page(page, self.index.page_rows);
        let first = ends.partition_point(|(end, _)| *end <= rows.start);
        let only_tick = ends.get(first).filter(|(end, _)| *end >= rows.end).map(|(_, time)| time);
        if self.has_one_tick && self.last_times.len() == rows.len() && self.last_times.first() == only_tick {
            return Ok(self.last_times.clone());
        }

        self.has_one_tick = only_tick.is_some();
        let mut times = Arc::get_mut(&mut self.last_times).map(std::mem::take).unwrap_or_default();
        times.clear();
        for (end, time) in &ends[first..] {
            let len = (*end).min(rows.end) - rows.start;
            times.resize(len as usize, *time);
            if *end >= rows.end {
                break;
            }
        }
        self.last_times = Arc::new(times);
        Ok(self.last_times.clone())
    }

    /// Prefetches the columns that the scan has used in any row group.
    pub fn prefetch_used_columns(&mut self, used: &UsedColumns) {
        let Some(names) = used.separate_names() else { return self.data.prefetch_whole() };
        let new_names = &names[self.prefetched_names..];
        let places = self.layout.channels.iter().flat_map(|channel| &channel.places);
        if !new_names.is_empty()
            && places.clone().filter(|place| names.contains(&place.name)).count() > MAX_COLUMN_REQUESTS
        {
            self.data.prefetch_whole();
        }
        let new_places = places.filter(|place| new_names.contains(&place.name) && !place.bytes.is_empty());
        self.data.prefetch_columns(&Vec::from_iter(new_places.map(|place| place.bytes.clone())));
        self.prefetched_names = names.len();
    }

    /// Prefetches what all columns have of some pages.
    pub fn prefetch_pages(&self, pages: Range<usize>) -> Result<(), LogStoreError> {
        let mut ranges = Vec::new();
        for channel in &self.layout.channels {
            for (kind, place) in channel.columns.iter().zip(&channel.places) {
                if let ColumnKind::Dictionary(dictionary) = &**kind {
                    let in_data = |offset: u64| offset.saturating_add(place.bytes.start).min(place.bytes.end);
                    ranges.extend(dictionary.locate_entries(&pages).map(|own| in_data(own.start)..in_data(own.end)));
                }
                ranges.push(place.locate_pages(pages.clone())?);
            }
        }
        ranges.retain(|range| !range.is_empty());
        self.data.prefetch_ranges(&ranges);
        Ok(())
    }

    /// Adds what was read so far.
    pub fn extend_reads(&self, reads: ExpectedReads) -> ExpectedReads {
        ExpectedReads {
            columns: reads.columns || self.channels.iter().any(|channel| channel.was_opened),
            ids: reads.ids || self.ids.chunks.iter().any(|chunk| chunk.get().is_some()),
            classes: reads.classes || self.classes.is_some(),
            line_lengths: reads.line_lengths || self.line_lengths.is_some(),
        }
    }

    /// Reads all ids, to verify them.
    pub fn verify_ids(&self, inner: &LogPartState) -> Result<(), LogStoreError> {
        (0..self.ids.chunks.len()).try_for_each(|chunk| self.ids.read_chunk(inner, chunk).map(drop))
    }

    pub fn open_page<'a>(&'a mut self, inner: &'a LogPartState, prefix: PagePrefix) -> PageLines<'a> {
        PageLines {
            inner,
            entry: &self.index.groups[self.group],
            layout: &self.layout,
            prefix,
            unopened: self.channels.iter_mut().map(Some).collect(),
            group_classes: &mut self.classes,
            group_lengths: &mut self.line_lengths,
            opened: OpenedParts::default(),
        }
    }
}
