//! Lists which streams have rows in which row groups, and reads their times. That is how repeated rows are found.

use super::{LogPageIter, LogPartReader, LogPartState};
use crate::error::LogStoreError;
use crate::head::stream_key;
use crate::index::{DATA_SECTION, RowGroupEntry};
use crate::selection::LineSelection;
use block::codecs::frame;
use block::codecs::ints;
use encoding::cursor::ByteCursor;
use model::TimeRange;
use std::ops::Range;
use std::sync::Arc;

/// The rows of one stream in a row group.
#[derive(Debug, Clone)]
pub struct StreamRun {
    pub group: usize,
    /// All of its times in the row group, not only the selected ones.
    pub times: TimeRange,
    /// The number of the stream in its part.
    pub stream: u32,
    pub(crate) rows: Range<u32>,
}

/// The runs of one stream in several row groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StreamSpan {
    pub times: TimeRange,
    /// Whether no two of its runs can have the same row: each begins after the earlier ones have ended, or a merge has
    /// compared them.
    pub is_ordered: bool,
}

/// Reads some of the times of a row group.
pub struct GroupTimes {
    inner: Arc<LogPartState>,
    group: usize,
    decoder: ints::IntDecoder,
    /// The page that was read last.
    page: Option<usize>,
    times: Vec<i64>,
}

impl LogPartReader {
    /// Returns the runs of some row groups that may have selected rows. `wanted` comes from
    /// [`LogPartReader::match_streams`].
    pub fn runs<'a>(
        &'a self,
        wanted: &'a [bool],
        range: TimeRange,
        groups: Range<usize>,
    ) -> impl Iterator<Item = StreamRun> + 'a {
        let index = &self.0.index;
        let numbered = index.groups.iter().enumerate().skip(groups.start).take(groups.len());
        numbered.flat_map(move |(group, meta)| {
            let mut start = 0u32;
            meta.runs.iter().filter_map(move |run| {
                let rows = start..start.saturating_add(run.rows);
                start = rows.end;
                let is_wanted = wanted.get(run.stream as usize).copied().unwrap_or(false) && run.times.overlaps(range);
                is_wanted.then_some(StreamRun { group, times: run.times, stream: run.stream, rows })
            })
        })
    }

    /// Summarizes what `runs` returns for each stream that has some, by its number.
    pub fn stream_spans(&self, wanted: &[bool], range: TimeRange, groups: Range<usize>) -> Vec<(u32, StreamSpan)> {
        let mut spans: Vec<(u32, StreamSpan)> = Vec::new();
        let mut positions = vec![u32::MAX; wanted.len()];
        for group in self.0.index.groups.iter().skip(groups.start).take(groups.len()) {
            for run in group.runs.iter().filter(|run| wanted[run.stream as usize] && run.times.overlaps(range)) {
                let position = &mut positions[run.stream as usize];
                if let Some((_, span)) = spans.get_mut(*position as usize) {
                    span.is_ordered &= self.0.index.is_merged || span.times.max < run.times.min;
                    span.times = span.times.union(run.times);
                } else {
                    *position = spans.len() as u32;
                    spans.push((run.stream, StreamSpan { times: run.times, is_ordered: true }));
                }
            }
        }
        spans
    }

    /// Like `runs`, for one stream.
    pub fn runs_of_stream(
        &self,
        stream: u32,
        range: TimeRange,
        groups: Range<usize>,
    ) -> impl Iterator<Item = StreamRun> {
        let numbered = self.0.index.groups.iter().enumerate().skip(groups.start).take(groups.len());
        numbered.filter_map(move |(group, meta)| {
            let position = meta.runs.binary_search_by_key(&stream, |run| run.stream).ok()?;
            let run = Some(&meta.runs[position]).filter(|run| run.times.overlaps(range))?;
            let start: u32 = meta.runs[..position].iter().map(|run| run.rows).sum();
            Some(StreamRun { group, times: run.times, stream, rows: start..start + run.rows })
        })
    }

    /// Returns the [`stream_key`] of a stream's labels.
    pub fn stream_key(&self, stream: u32) -> u64 {
        self.0.index.streams.get(stream as usize).map_or(0, stream_key)
    }

    /// Returns the lines of a run within a time range.
    pub(crate) fn run_pages(&self, run: &StreamRun, range: TimeRange) -> LogPageIter {
        let mut wanted = vec![false; self.0.index.streams.len()];
        wanted[run.stream as usize] = true;
        self.pages_of_streams(wanted.into(), &LineSelection { range, ..LineSelection::all() }, run.group..run.group + 1)
    }

    /// Opens the times of a row group without the rest of it.
    pub(crate) fn open_times(&self, group: usize) -> Result<GroupTimes, LogStoreError> {
        let meta = self
            .0
            .index
            .groups
            .get(group)
            .ok_or(LogStoreError::Corrupt { why: "the part has no row group with this number" })?;
        let header = frame::unpack(frame::open(&self.0.read(DATA_SECTION, meta.header.clone())?)?)?;
        let decoder = ints::IntDecoder::new(ByteCursor::new(&header).read_bytes()?)?;
        Ok(GroupTimes { inner: self.0.clone(), group, decoder, page: None, times: Vec::new() })
    }
}

impl GroupTimes {
    /// Returns the position of the first row of a run within a range, and the sorted times of these rows.
    pub(crate) fn rows_within(&mut self, run: &StreamRun, range: TimeRange) -> Result<(u32, Vec<i64>), LogStoreError> {
        let page_rows = self.inner.index.page_rows;
        let first = run.rows.start / page_rows;
        let end = run.rows.end.div_ceil(page_rows);
        // Find the first page in which the stream has rows at or after the start of the range.
        let mut from = first;
        let mut until = end;
        while from < until {
            let middle = from + (until - from) / 2;
            let is_before = self.times_in_page(run, middle)?.last().is_none_or(|last| *last < range.min);
            if is_before { from = middle + 1 } else { until = middle }
        }
        let mut first_row = run.rows.start.max(from.saturating_mul(page_rows));
        let mut found = Vec::new();
        for page in from..end {
            let own = self.times_in_page(run, page)?;
            first_row += own.partition_point(|time| *time < range.min) as u32;
            found.extend(own.iter().filter(|time| range.contains(**time)));
            if own.last().is_none_or(|last| *last > range.max) {
                break;
            }
        }
        Ok((first_row, found))
    }

    /// Returns the times of a run in one page.
    fn times_in_page(&mut self, run: &StreamRun, page: u32) -> Result<&[i64], LogStoreError> {
        let inner = self.inner.clone();
        let page = page as usize;
        let meta: &RowGroupEntry = &inner.index.groups[self.group];
        let rows = meta.rows_of_page(page, inner.index.page_rows);
        if self.page != Some(page) {
            let frame = meta.times[page].clone();
            let count = (rows.end - rows.start) as usize;
            self.page = None;
            inner.read_times(frame, &self.decoder, (count, count), &mut self.times)?;
            self.page = Some(page);
        }
        let own = run.rows.start.max(rows.start) - rows.start..run.rows.end.min(rows.end) - rows.start;
        let own = self.times.get(own.start as usize..own.end as usize);
        own.ok_or(LogStoreError::Corrupt { why: "a page has fewer rows than the index says" })
    }
}
