//! Reads selected series of a part one by one, and only what the caller needs of each.

use super::frame;
use super::label_columns::LabelCursor;
use super::page_layout::{PageLayout, TimeVectors};
use super::page_reader::{PageBuffers, PageCaching, PageReader};
use super::reader::{MetricPartReader, TimeVectorPage, find_range, series_labels};
use super::section;
use crate::error::{MetricStoreError, corrupt};
use bytes::Bytes;
use hashbrown::HashMap;
use model::{Labels, SeriesSamples, TimeRange};
use std::ops::Range;
use std::sync::Arc;

/// Two pages with at most this many bytes between them are read at once.
const MAX_READ_GAP_BYTES: u64 = 16 << 10;
/// Maximum number of reads that are prefetched.
const MAX_PREFETCHED_READS: usize = 16;
/// Maximum number of pages of time vectors that are kept during a selection.
pub(super) const MAX_TIMES_PAGES: usize = 32;
/// The streams of a page are cached if a query uses less than this share of its samples.
const MAX_CACHED_SHARE: f64 = 0.5;
/// With more series for each time vector, threads would often count references to the same one.
const MAX_SERIES_PER_SHARED_VECTOR: u32 = 64;
/// Maximum number of label sets that are kept for reuse.
pub const MAX_CACHED_LABEL_SETS: usize = 4096;

/// Selects labels by their names.
pub type LabelFilter = Arc<dyn Fn(&str) -> bool + Send + Sync>;

/// What the caller needs of each series. Readers may leave out the rest.
#[derive(Clone, Default)]
pub struct SeriesProjection {
    /// Only labels whose names it accepts. `None`: all.
    pub labels: Option<LabelFilter>,
    /// Only the newest sample within the range. Older histograms may be returned too.
    pub newest_only: bool,
    /// Only whether there is a float. Each one that is not a stale marker is returned as 0.
    pub presence_only: bool,
    /// Histograms within a run that only grows lack buckets, and have reset hints instead. The series must not be
    /// merged with samples of the same time span.
    pub totals_only: bool,
}

/// Returns series one by one. A page is read when its first series is needed.
pub struct PartSeriesIter {
    reader: Arc<MetricPartReader>,
    range: TimeRange,
    projection: SeriesProjection,
    numbers: Vec<u32>,
    /// Index of the next series in `numbers`, and the end of those in the same page.
    next: usize,
    page_end: usize,
    /// The current page.
    page_number: usize,
    /// The opened page, once it is read.
    page: Option<PageReader>,
    labels: Option<LabelSetReader>,
    /// All labels, for callers that compare the order of series.
    all_labels: Option<LabelSetReader>,
    vectors: TimeVectorCache,
    /// Position and bytes of the last read in the section of pages.
    read: Option<(u64, Bytes)>,
    /// Index of the first series whose page is not prefetched yet.
    prefetched: usize,
    /// The bytes of the last prefetch, which ends with the read that reaches the maximum.
    prefetched_bytes: usize,
    max_prefetched_bytes: usize,
    bytes_read: u64,
    buffers: PageBuffers,
    failed: bool,
}

impl PartSeriesIter {
    pub(super) fn new(
        reader: Arc<MetricPartReader>,
        numbers: Vec<u32>,
        range: TimeRange,
        projection: SeriesProjection,
    ) -> PartSeriesIter {
        let vectors = TimeVectorCache { reader: reader.clone(), pages: HashMap::new(), bytes: 0, last: None };
        PartSeriesIter {
            reader,
            range,
            projection,
            numbers,
            next: 0,
            page_end: 0,
            page_number: 0,
            page: None,
            labels: None,
            all_labels: None,
            vectors,
            read: None,
            prefetched: 0,
            prefetched_bytes: 0,
            max_prefetched_bytes: usize::MAX,
            bytes_read: 0,
            buffers: PageBuffers::default(),
            failed: false,
        }
    }

    /// Prefetches about this many bytes at most, and at least one read.
    pub fn with_prefetch_limit(self, max_bytes: usize) -> PartSeriesIter {
        PartSeriesIter { max_prefetched_bytes: max_bytes.max(1), ..self }
    }

    /// Frees the pages and buffers if the last series was read. Its labels stay available.
    pub fn free_pages_at_end(&mut self) {
        if self.next == self.numbers.len() {
            self.page = None;
            self.read = None;
            self.prefetched_bytes = 0;
            self.buffers = PageBuffers::default();
            self.vectors.pages.clear();
            self.vectors.bytes = 0;
        }
    }

    /// Prefetches the first pages, for callers that read several parts.
    pub fn start_prefetch(&mut self) {
        self.prefetch(0);
    }

    /// Bytes read from pages of samples so far.
    pub fn bytes_read(&self) -> u64 {
        self.bytes_read
    }

    /// Current memory use in bytes, with prefetched pages and without the list of series.
    pub fn memory_bytes(&self) -> usize {
        let read = self.read.as_ref().map_or(0, |(_, data)| data.len());
        read + self.prefetched_bytes + self.vectors.bytes + self.page.as_ref().map_or(0, PageReader::memory_bytes)
    }

    /// Returns the next series without labels, or `Some(None)` if it has no samples within the range. `None` after the
    /// last one.
    pub fn next_unlabelled(&mut self) -> Result<Option<Option<SeriesSamples>>, MetricStoreError> {
        let Some(number) = self.numbers.get(self.next).copied() else { return Ok(None) };
        self.find_next_page()?;
        self.next += 1;
        if self.reader.directory.pages[self.page_number].times.intersect(self.range).is_empty() {
            return Ok(Some(None));
        }
        let page = match &mut self.page {
            Some(page) => page,
            None => {
                let page = self.open_page()?;
                self.page.insert(page)
            }
        };
        let first = self.reader.pages_places[self.page_number].numbers.start;
        let series = page.read_series(number - first, self.range, &self.projection, &mut self.vectors)?;
        Ok(Some((!series.is_empty()).then_some(series)))
    }

    /// Returns the layout of the next page, and skips its series. Must not be mixed with reads of series.
    pub(super) fn next_layout(&mut self) -> Result<Arc<PageLayout>, MetricStoreError> {
        self.find_next_page()?;
        self.next = self.page_end;
        Ok(self.open_page()?.into_layout())
    }

    /// Skips the next series if it certainly has no samples at or after `time`. Returns whether it did. Pages whose
    /// series are all skipped are not read.
    pub fn skip_older(&mut self, time: i64) -> Result<bool, MetricStoreError> {
        if self.next == self.numbers.len() {
            return Ok(false);
        }
        self.find_next_page()?;
        let passes = self.reader.directory.pages[self.page_number].times.max < time;
        self.next += usize::from(passes);
        Ok(passes)
    }

    /// Returns the labels of the last returned series, as far as the projection has them.
    pub fn last_labels(&mut self) -> Result<Labels, MetricStoreError> {
        let number = self.next.checked_sub(1).and_then(|last| self.numbers.get(last));
        let number = *number.ok_or(MetricStoreError::Corrupt { why: "no series was read yet" })?;
        let names = match &mut self.labels {
            Some(names) => names,
            None => self.labels.insert(LabelSetReader::new(&self.reader, &self.projection)?),
        };
        names.labels(number)
    }

    /// Returns all labels of the next series, if there is one.
    pub fn peek_labels(&mut self) -> Result<Option<Labels>, MetricStoreError> {
        let Some(number) = self.numbers.get(self.next) else { return Ok(None) };
        let names = match &mut self.all_labels {
            Some(names) => names,
            None => self.all_labels.insert(LabelSetReader::new(&self.reader, &SeriesProjection::default())?),
        };
        names.labels(*number).map(Some)
    }

    /// Finds the page of the next series, unless it is the current one.
    fn find_next_page(&mut self) -> Result<(), MetricStoreError> {
        if self.next < self.page_end {
            return Ok(());
        }
        if let Some(page) = self.page.take() {
            self.buffers = page.into_buffers();
        }
        let Some((at, count)) = self.reader.next_page(&self.numbers[self.next..]) else {
            return corrupt("a series belongs to no page");
        };
        (self.page_number, self.page_end) = (at, self.next + count);
        Ok(())
    }

    fn open_page(&mut self) -> Result<PageReader, MetricStoreError> {
        let entry = self.reader.directory.pages[self.page_number];
        let data = self.page_bytes(self.page_number)?;
        frame::verify_checksum(&data, entry.crc)?;

        // If a query uses most samples of a page, decoding them is the smaller part of its work.
        let length = |range: TimeRange| range.max.abs_diff(range.min) as f64 + 1.0;
        let time_share = length(entry.times.intersect(self.range)) / length(entry.times);
        let series_share = (self.page_end + 1 - self.next) as f64 / f64::from(entry.series);
        let keeps_streams = time_share * series_share < MAX_CACHED_SHARE;
        let caching = PageCaching { pieces: self.reader.pieces.clone(), page: self.page_number, keeps_streams };
        PageReader::open(&data, entry.series, std::mem::take(&mut self.buffers), caching, &mut self.vectors)
    }

    fn page_bytes(&mut self, page: usize) -> Result<Bytes, MetricStoreError> {
        let own = self.reader.pages_places[page].bytes.clone();
        if let Some((offset, data)) = &self.read
            && *offset <= own.start
            && own.end <= *offset + data.len() as u64
        {
            return Ok(data.slice((own.start - offset) as usize..(own.end - offset) as usize));
        }
        // Free the last read before the next one.
        self.read = None;
        let (end, after) = self.plan_read(&own, self.page_end);
        if after >= self.prefetched {
            self.prefetch(after);
        }
        let data = self.reader.sections.read(section::PAGES, own.start..end)?;
        let page = data.slice(..(own.end - own.start) as usize);
        self.bytes_read += data.len() as u64;
        self.read = Some((own.start, data));
        Ok(page)
    }

    /// Extends a read of page `first` over the pages after it, as long as they are close enough. Returns the end of the
    /// read, and the index of the first series beyond it. `next` is the index of the first series after page `first`.
    fn plan_read(&self, first: &Range<u64>, mut next: usize) -> (u64, usize) {
        let mut end = first.end;
        while let Some((at, count)) = self.reader.next_page(&self.numbers[next..]) {
            let page = &self.reader.pages_places[at].bytes;
            if page.start - end > MAX_READ_GAP_BYTES || page.end - first.start > self.reader.sections.read_size() {
                break;
            }
            next += count;
            if self.reader.directory.pages[at].times.overlaps(self.range) {
                end = page.end;
            }
        }
        (end, next)
    }

    /// Prefetches the pages of the series from index `next` on, up to a maximum number of reads.
    fn prefetch(&mut self, mut next: usize) {
        let mut reads = 0;
        self.prefetched_bytes = 0;
        while reads < MAX_PREFETCHED_READS
            && self.prefetched_bytes < self.max_prefetched_bytes
            && let Some((at, count)) = self.reader.next_page(&self.numbers[next..])
        {
            next += count;
            if self.reader.directory.pages[at].times.overlaps(self.range) {
                let first = self.reader.pages_places[at].bytes.clone();
                let (end, after) = self.plan_read(&first, next);
                self.reader.sections.prefetch(section::PAGES, first.start..end);
                self.prefetched_bytes += (end - first.start) as usize;
                (next, reads) = (after, reads + 1);
            }
        }
        self.prefetched = next;
    }
}

impl Iterator for PartSeriesIter {
    type Item = Result<SeriesSamples, MetricStoreError>;

    /// Returns the next series with samples within the range, with its labels.
    fn next(&mut self) -> Option<Result<SeriesSamples, MetricStoreError>> {
        while !self.failed {
            let labelled = |mut series: SeriesSamples, select: &mut PartSeriesIter| {
                series.labels = Some(select.last_labels()?);
                Ok(series)
            };
            let next = match self.next_unlabelled() {
                Ok(None) => return None,
                Ok(Some(None)) => continue,
                Ok(Some(Some(series))) => labelled(series, self),
                Err(error) => Err(error),
            };
            self.failed = next.is_err();
            return Some(next);
        }
        None
    }
}

/// Builds the label sets of ascending series.
struct LabelSetReader {
    columns: Vec<LabelCursor>,
    /// Recent label sets. Only used if the projection drops labels, because then label sets repeat.
    cache: Option<RecentLabelSets>,
}

#[derive(Default)]
struct RecentLabelSets {
    /// By value numbers.
    by_numbers: HashMap<Box<[u32]>, Labels>,
    last: Option<Labels>,
    numbers: Vec<u32>,
}

impl LabelSetReader {
    fn new(reader: &MetricPartReader, projection: &SeriesProjection) -> Result<LabelSetReader, MetricStoreError> {
        let columns = reader.labels_where(|name| projection.labels.as_ref().is_none_or(|keep| keep(name)))?;
        Ok(LabelSetReader { columns, cache: projection.labels.as_ref().map(|_| RecentLabelSets::default()) })
    }

    /// Equal label sets share memory if the projection drops labels.
    fn labels(&mut self, series: u32) -> Result<Labels, MetricStoreError> {
        let Some(RecentLabelSets { by_numbers, last, numbers }) = &mut self.cache else {
            return series_labels(&mut self.columns, series);
        };
        let mut same = numbers.len() == self.columns.len();
        numbers.resize(self.columns.len(), 0);
        for (number, column) in numbers.iter_mut().zip(&mut self.columns) {
            let now = column.value_number(series);
            same &= *number == now;
            *number = now;
        }
        if let Some(last) = last.as_ref().filter(|_| same) {
            return Ok(last.clone());
        }
        let found = match by_numbers.get(&numbers[..]) {
            Some(known) => known.clone(),
            None => {
                let made = series_labels(&mut self.columns, series)?;
                if by_numbers.len() >= MAX_CACHED_LABEL_SETS {
                    by_numbers.clear();
                }
                by_numbers.insert(numbers[..].into(), made.clone());
                made
            }
        };
        Ok(last.insert(found).clone())
    }
}

/// Time vectors, read page by page.
struct TimeVectorCache {
    reader: Arc<MetricPartReader>,
    pages: HashMap<usize, Arc<TimeVectorPage>>,
    bytes: usize,
    /// The last vector. Neighbouring series often have the same.
    last: Option<(u32, Arc<[i64]>)>,
}

impl TimeVectors for TimeVectorCache {
    fn get(&mut self, number: u32) -> Result<Arc<[i64]>, MetricStoreError> {
        if let Some((_, vector)) = self.last.as_ref().filter(|(last, _)| *last == number) {
            return Ok(vector.clone());
        }
        let vector = self.find_vector(number)?;
        self.last = Some((number, vector.clone()));
        Ok(vector)
    }

    fn time_count(&mut self, number: u32) -> Result<usize, MetricStoreError> {
        match self.reader.known_time_count(number) {
            Some(count) => Ok(count),
            None => Ok(self.get(number)?.len()),
        }
    }
}

impl TimeVectorCache {
    fn find_vector(&mut self, number: u32) -> Result<Arc<[i64]>, MetricStoreError> {
        let ranges = &self.reader.times_places;
        let Some(at) = find_range(ranges, number) else { return corrupt("a series refers to an unknown time vector") };
        let within = (number - ranges[at].numbers.start) as usize;
        if let Some(vector) = self.pages.get(&at).and_then(|page| page.get(within)) {
            return Ok(vector.clone());
        }
        if self.pages.len() >= MAX_TIMES_PAGES {
            self.pages.clear();
            self.bytes = 0;
        }
        let mut vectors = self.reader.times_page(at)?;
        let vector_count = ranges.last().map_or(0, |last| last.numbers.end);
        if Arc::strong_count(&vectors) > 1 && self.reader.directory.series / MAX_SERIES_PER_SHARED_VECTOR > vector_count
        {
            // Another thread may use this page too. A copy avoids contention on the reference counts.
            vectors = Arc::new(vectors.iter().map(|vector| vector[..].into()).collect());
        }
        let found = vectors.get(within).cloned();
        let bytes: usize = vectors.iter().map(|vector| size_of_val(&**vector)).sum();
        if self.pages.insert(at, vectors).is_none() {
            self.bytes += bytes;
        }
        found.ok_or(MetricStoreError::Corrupt { why: "a series refers to an unknown time vector" })
    }
}
