//! Merges several parts of a tenant into one. Rows are sorted by stream, then time, with ties in the order of the
//! inputs. Of duplicate rows, the first one stays.
//!
//! Every row group of every input is a sorted source. In memory are one page of lines for each source that is being
//! read, the row group that is being filled, and the encoded part.

use crate::annotator::AnnotatorFactory;
use crate::encoder::{LogEncoder, LogPartBuilder};
use crate::error::LogStoreError;
use crate::group_rows::LastRows;
use crate::index::RowGroupEntry;
use crate::reader::{LogPageIter, LogPartReader};
use crate::selection::LineSelection;
use crate::settings::LogStoreSettings;
use block::TenantPart;
use model::{Labels, LogPage, PackedLabels, TenantId, TimeRange};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// A part ends at this encoded size, however well its lines compress.
const MAX_PART_BYTES: u64 = 128 << 20;

/// Removes rows from a page before it is merged.
pub type LogPageFilter = Box<dyn Fn(LogPage) -> LogPage + Send>;

/// Merges parts and encodes the results one by one. Ends after an error.
pub struct LogMerge {
    tenant: TenantId,
    settings: LogStoreSettings,
    part_bytes: u64,
    range: TimeRange,
    filter: Option<LogPageFilter>,
    annotator: Option<AnnotatorFactory>,
    sources: Vec<MergeSource>,
    /// Sources by their next stream, smallest first, and the sources of the current stream by time.
    by_stream: BinaryHeap<Reverse<(Labels, usize)>>,
    by_time: BinaryHeap<Reverse<(i64, usize)>>,
    stream: Option<Labels>,
    /// The last stream of the previous row group, and its last rows.
    last_rows: Option<(Labels, LastRows)>,
    duplicates: u64,
    encoder: Option<LogEncoder>,
}

/// A row group of an input.
struct MergeSource {
    reader: LogPartReader,
    group: usize,
    pages: Option<LogPageIter>,
    page: LogPage,
    position: usize,
}

impl LogMerge {
    /// Merges `inputs`, given oldest first, without the rows outside `range`. A part has about `part_bytes` of raw rows
    /// at most.
    pub fn new(
        tenant: TenantId,
        inputs: &[LogPartReader],
        range: TimeRange,
        part_bytes: u64,
        settings: &LogStoreSettings,
    ) -> Result<LogMerge, LogStoreError> {
        let mut sources = Vec::new();
        let mut by_stream = BinaryHeap::new();
        for reader in inputs {
            for (number, group) in reader.index().groups.iter().enumerate() {
                if let Some(first) = first_stream(reader, group, range) {
                    by_stream.push(Reverse((first, sources.len())));
                    sources.push(MergeSource::new(reader.clone(), number));
                }
            }
        }
        Ok(LogMerge {
            tenant,
            settings: settings.clone(),
            part_bytes,
            range,
            filter: None,
            annotator: None,
            sources,
            by_stream,
            by_time: BinaryHeap::new(),
            stream: None,
            last_rows: None,
            duplicates: 0,
            encoder: Some(LogEncoder::acquire()?),
        })
    }

    /// Passes every page through `filter` before it is merged.
    pub fn with_filter(mut self, filter: LogPageFilter) -> LogMerge {
        self.filter = Some(filter);
        self
    }

    /// Stores classes and summaries with the merged rows.
    pub fn with_annotator(mut self, annotator: AnnotatorFactory) -> LogMerge {
        self.annotator = Some(annotator);
        self
    }

    /// Number of duplicate rows dropped so far.
    pub fn duplicates(&self) -> u64 {
        self.duplicates
    }

    fn merge_part(&mut self, encoder: &mut LogEncoder) -> Result<Option<TenantPart>, LogStoreError> {
        let mut building = LogPartBuilder::new(&self.settings, self.annotator);
        let mut has_more = true;
        while has_more && building.raw_bytes() < self.part_bytes && building.encoded_bytes() < MAX_PART_BYTES {
            encoder.rows.clear();
            has_more = self.load_row_group(encoder, &mut building)?;
            self.drop_duplicates(encoder, &building);
            building.add_row_group(encoder)?;
        }
        let part = building.finish(&self.tenant, encoder)?;
        Ok((part.rows > 0).then_some(part))
    }

    /// Drops duplicates within the row group, and those of the last time in the row group before.
    fn drop_duplicates(&mut self, encoder: &mut LogEncoder, building: &LogPartBuilder) {
        let rows = &mut encoder.rows;
        let first = rows.runs.first().and_then(|run| building.labels(run.stream));
        let before = self.last_rows.take().filter(|(stream, _)| first == Some(stream.as_packed()));
        let before = before.as_ref().map(|(_, rows)| rows);
        // Must come first, because all rows of a time may be duplicates.
        let last = rows.last_rows(before);
        self.duplicates += rows.drop_duplicates(before) as u64;
        self.last_rows = self.stream.clone().zip(last);
    }

    /// Fills a row group. Returns false if no rows are left after it.
    fn load_row_group(
        &mut self,
        encoder: &mut LogEncoder,
        building: &mut LogPartBuilder,
    ) -> Result<bool, LogStoreError> {
        let max_bytes = self.settings.row_group.as_usize();
        let max_rows = self.settings.group_rows as usize;
        while !encoder.rows.is_full(max_bytes, max_rows) {
            let Some(Reverse((_, number))) = self.by_time.pop() else {
                if self.next_stream()? {
                    continue;
                }
                return Ok(false);
            };
            let Some(labels) = &self.stream else { return Ok(false) };
            let source = &mut self.sources[number];
            let end = source.end_before(number, self.by_time.peek().map(|Reverse(next)| *next));
            let stream = building.add_stream(labels)?;
            source.position +=
                encoder.rows.append_page(stream, &source.page, source.position..end, max_bytes, max_rows);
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

/// Returns the first stream of a row group that has rows within the range.
fn first_stream(reader: &LogPartReader, group: &RowGroupEntry, range: TimeRange) -> Option<Labels> {
    let run = group.runs.iter().find(|run| run.times.overlaps(range))?;
    reader.streams().get(run.stream as usize).map(PackedLabels::to_labels)
}

impl MergeSource {
    fn new(reader: LogPartReader, group: usize) -> MergeSource {
        MergeSource { reader, group, pages: None, page: LogPage::new(Labels::empty()), position: 0 }
    }

    /// Loads the next page if needed. Returns false if no rows are left.
    fn load_page(&mut self, range: TimeRange, filter: Option<&LogPageFilter>) -> Result<bool, LogStoreError> {
        let pages = self.pages.get_or_insert_with(|| {
            self.reader.group_pages(self.group, &LineSelection { range, ..LineSelection::all() })
        });
        while self.position >= self.page.len() {
            match pages.next() {
                Some(page) => {
                    self.page = match filter {
                        Some(filter) => filter(page?),
                        None => page?,
                    };
                    self.position = 0;
                }
                None => return Ok(false),
            }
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

impl Iterator for LogMerge {
    type Item = Result<TenantPart, LogStoreError>;

    fn next(&mut self) -> Option<Result<TenantPart, LogStoreError>> {
        let mut encoder = self.encoder.take()?;
        match self.merge_part(&mut encoder) {
            Ok(part) => {
                self.encoder = Some(encoder);
                part.map(Ok)
            }
            Err(error) => Some(Err(error)),
        }
    }
}

impl Drop for LogMerge {
    fn drop(&mut self) {
        if let Some(encoder) = self.encoder.take() {
            encoder.release();
        }
    }
}
