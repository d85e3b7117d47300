//! Reads several row groups at once, sorted by stream, then time, with ties in the order of the row groups.
//!
//! In memory are one page of lines for each row group that is being read.

use super::LogPageFilter;
use crate::error::LogStoreError;
use crate::group_rows::{GroupRows, LastRows};
use crate::reader::{LogPageIter, LogPartReader};
use crate::selection::LineSelection;
use crate::settings::LogStoreSettings;
use model::{LabelSets, Labels, LogPage, PackedLabels, TimeRange};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

pub struct SortedRows {
    range: TimeRange,
    filter: Option<LogPageFilter>,
    sources: Vec<MergeSource>,
    /// Sources by their next stream, smallest first, and the sources of the current stream by time.
    by_stream: BinaryHeap<Reverse<(Labels, usize)>>,
    by_time: BinaryHeap<Reverse<(i64, usize)>>,
    stream: Option<Labels>,
    /// The last stream of the previous row group, and its last rows.
    last_rows: Option<(u32, LastRows)>,
    /// How many rows were dropped because they repeat others.
    pub duplicates: u64,
}

/// A row group of an input.
struct MergeSource {
    reader: LogPartReader,
    group: usize,
    pages: Option<LogPageIter>,
    page: LogPage,
    position: usize,
}

impl SortedRows {
    /// Leaves out the rows outside `range`, and those that `filter` removes.
    pub fn new(range: TimeRange, filter: Option<LogPageFilter>) -> SortedRows {
        SortedRows {
            range,
            filter,
            sources: Vec::new(),
            by_stream: BinaryHeap::new(),
            by_time: BinaryHeap::new(),
            stream: None,
            last_rows: None,
            duplicates: 0,
        }
    }

    /// Adds a row group before the first row is read.
    pub fn add_group(&mut self, reader: &LogPartReader, group: usize) {
        let run = reader.index().groups[group].runs.iter().find(|run| run.times.overlaps(self.range));
        let Some(first) = run.and_then(|run| reader.streams().get(run.stream as usize)) else { return };
        self.by_stream.push(Reverse((PackedLabels::to_labels(first), self.sources.len())));
        self.duplicates += reader.count_repeats(group);
        self.sources.push(MergeSource {
            reader: reader.clone(),
            group,
            pages: None,
            page: LogPage::new(Labels::empty()),
            position: 0,
        });
    }

    /// Replaces `rows` with the next row group, whose streams are numbered as in `streams`. Returns false if no rows are
    /// left after it.
    pub fn load_row_group(
        &mut self,
        rows: &mut GroupRows,
        streams: &LabelSets,
        settings: &LogStoreSettings,
    ) -> Result<bool, LogStoreError> {
        rows.clear();
        let has_more = self.fill(rows, streams, settings)?;

        // Drops duplicates within the row group, and those of the last time in the row group before.
        let [first, last] = [rows.runs.first(), rows.runs.last()].map(|run| run.map(|run| run.stream));
        let before = self.last_rows.take().filter(|(stream, _)| first == Some(*stream));
        let before = before.as_ref().map(|(_, rows)| rows);
        // Must come first, because all rows of a time may be duplicates.
        self.last_rows = last.zip(rows.last_rows(before));
        self.duplicates += rows.drop_duplicates(before) as u64;
        Ok(has_more)
    }

    fn fill(
        &mut self,
        rows: &mut GroupRows,
        streams: &LabelSets,
        settings: &LogStoreSettings,
    ) -> Result<bool, LogStoreError> {
        let max_bytes = settings.row_group.as_usize();
        let max_rows = settings.group_rows as usize;
        let mut stream = self.stream.as_ref().map_or(0, |labels| super::find_stream(streams, labels.as_packed()));
        while !rows.is_full(max_bytes, max_rows) {
            let Some(Reverse((_, number))) = self.by_time.pop() else {
                if !self.next_stream()? {
                    return Ok(false);
                }
                stream = self.stream.as_ref().map_or(0, |labels| super::find_stream(streams, labels.as_packed()));
                continue;
            };
            let source = &mut self.sources[number];
            let end = source.end_before(number, self.by_time.peek().map(|Reverse(next)| *next));
            source.position += rows.append_page(stream, &source.page, source.position..end, max_bytes, max_rows);
            self.requeue(number)?;
        }
        Ok(true)
    }

    /// Starts the next stream. Returns false if there is none.
    fn next_stream(&mut self) -> Result<bool, LogStoreError> {
        let Some(Reverse((labels, _))) = self.by_stream.peek() else { return Ok(false) };
        let labels = labels.clone();
        if self.stream.as_ref().is_some_and(|last| *last >= labels) {
            return Err(LogStoreError::corrupt("the streams of a part are not sorted"));
        }
        self.stream = Some(labels.clone());
        while self.by_stream.peek().is_some_and(|Reverse((next, _))| *next == labels) {
            let Some(Reverse((_, number))) = self.by_stream.pop() else { break };
            self.requeue(number)?;
        }
        Ok(true)
    }

    /// Puts a source back into the queue of its next row.
    fn requeue(&mut self, number: usize) -> Result<(), LogStoreError> {
        let source = &mut self.sources[number];
        if !source.load_page(self.range, self.filter.as_ref())? {
            source.page = LogPage::new(Labels::empty());
            source.pages = None;
        } else if self.stream.as_ref() == Some(&source.page.labels) {
            self.by_time.push(Reverse((source.page.times[source.position], number)));
        } else {
            self.by_stream.push(Reverse((source.page.labels.clone(), number)));
        }
        Ok(())
    }
}

impl MergeSource {
    /// Loads the next page if needed. Returns false if no rows are left.
    fn load_page(&mut self, range: TimeRange, filter: Option<&LogPageFilter>) -> Result<bool, LogStoreError> {
        let pages = self.pages.get_or_insert_with(|| {
            self.reader.group_pages(self.group, &LineSelection { range, ..LineSelection::all() })
        });
        while self.position >= self.page.len() {
            let Some(page) = pages.next().transpose()? else { return Ok(false) };
            self.page = match filter {
                Some(filter) => filter(page),
                None => page,
            };
            self.position = 0;
        }
        Ok(true)
    }

    /// Returns the end of the rows that come before the next row of all other sources. Includes at least one row.
    fn end_before(&self, number: usize, other: Option<(i64, usize)>) -> usize {
        let Some(other) = other else { return self.page.len() };
        let before = self.page.times[self.position..].partition_point(|time| (*time, number) < other);
        self.position + before.max(1)
    }
}
