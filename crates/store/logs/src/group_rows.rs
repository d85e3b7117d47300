//! The rows of a row group, read from batches or from pages, and sorted by stream, then time.

use crate::error::LogStoreError;
use crate::head::{IndexedBatch, TenantStreams};
use crate::metadata_text::render_metadata;
use crate::short_text::are_equal;
use crate::sorted_streams::SortedStreams;
use model::{Labels, LogPage, TimeRange};
use wire::loki;
use xxhash_rust::xxh3::xxh3_128;

mod duplicates;

pub use duplicates::LastRows;

/// Rows of one row group, and buffers that the next one reuses.
#[derive(Default)]
pub struct GroupRows {
    /// Concatenated bodies. Lines are slices of it.
    pub text: Vec<u8>,
    /// Sorted by stream, then time. Rows with equal stream and time keep the order in which they arrived.
    pub rows: Vec<LogRow>,
    /// One run per stream with rows, in the order of the rows.
    pub runs: Vec<GroupRun>,
    /// Structured metadata as text, see `render_metadata`.
    pub metadata: Vec<u8>,
    unsorted: Vec<LogRow>,
    batch_rows: Vec<BatchRows>,
}

#[derive(Clone, Copy, Debug)]
pub struct LogRow {
    pub time: i64,
    /// The line in `GroupRows::text`.
    pub start: u32,
    pub end: u32,
    /// The metadata in `GroupRows::metadata`. Several rows may have the same place.
    pub meta_start: u32,
    pub meta_end: u32,
}

/// Consecutive rows of one stream.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct GroupRun {
    /// Index of the stream in the sorted list of streams.
    pub stream: u32,
    pub rows: u32,
    pub times: TimeRange,
}

/// Rows of one stream in one batch.
struct BatchRows {
    rank: u32,
    start: u32,
    end: u32,
}

impl GroupRows {
    /// Reads the batches of one row group.
    pub fn load_batches<'a>(
        &mut self,
        batches: impl Iterator<Item = &'a IndexedBatch> + Clone,
        streams: &TenantStreams,
        sorted: &SortedStreams,
    ) -> Result<(), LogStoreError> {
        let bytes: usize = batches.clone().map(|batch| batch.body_len as usize).sum();
        if u32::try_from(bytes).is_err() {
            let why = "its bodies have more than 4 GiB".to_owned();
            return Err(LogStoreError::Encode { what: "a row group", why });
        }
        // The bodies overwrite all of the text. Growing it would copy the old one, and hold both for a moment.
        if bytes > self.text.capacity() {
            self.text = Vec::new();
            self.text.reserve_exact(bytes.next_power_of_two());
        }
        self.text.resize(bytes, 0);
        self.metadata.clear();
        // A vector that grows leaves copies behind, which the allocator keeps for a while.
        self.unsorted = Vec::with_capacity(batches.clone().map(|batch| batch.rows as usize).sum());
        self.batch_rows.clear();
        let mut start = 0;
        for batch in batches {
            self.add_batch(batch, start, streams, sorted)?;
            start += batch.body_len as usize;
        }
        self.sort();
        self.unsorted = Vec::new();
        self.drop_duplicates(None);
        Ok(())
    }

    /// Removes all rows but keeps the allocated memory.
    pub fn clear(&mut self) {
        self.text.clear();
        self.rows.clear();
        self.runs.clear();
        self.metadata.clear();
    }

    /// Appends rows of a page until `max_bytes` or `max_rows` is reached, but at least one. They must sort after all
    /// rows added before. Returns how many were appended.
    pub fn append_page(
        &mut self,
        stream: u32,
        page: &LogPage,
        rows: std::ops::Range<usize>,
        max_bytes: usize,
        max_rows: usize,
    ) -> usize {
        let first = self.rows.len();
        for position in rows {
            if self.rows.len() > first && self.is_full(max_bytes, max_rows) {
                break;
            }
            let start = self.text.len() as u32;
            let meta_start = self.metadata.len() as u32;
            self.text.extend_from_slice(page.line(position).as_bytes());
            if let Some(metadata) = page.metadata(position) {
                render_metadata(metadata, &mut self.metadata);
            }
            let end = self.text.len() as u32;
            let meta_end = self.metadata.len() as u32;
            self.rows.push(LogRow { time: page.times[position], start, end, meta_start, meta_end });
        }
        let appended = &self.rows[first..];
        if let (Some(oldest), Some(newest)) = (appended.first(), appended.last()) {
            let rows = appended.len() as u32;
            let times = TimeRange::new(oldest.time, newest.time);
            match self.runs.last_mut().filter(|run| run.stream == stream) {
                Some(run) => *run = GroupRun { stream, rows: run.rows + rows, times: run.times.union(times) },
                None => self.runs.push(GroupRun { stream, rows, times }),
            }
        }
        appended.len()
    }

    pub fn is_full(&self, max_bytes: usize, max_rows: usize) -> bool {
        self.text.len() + self.metadata.len() >= max_bytes || self.rows.len() >= max_rows
    }

    pub fn line(&self, row: &LogRow) -> &[u8] {
        &self.text[row.start as usize..row.end as usize]
    }

    /// Reads a byte of each cache line. The CPU waits for these at the same time, unlike in a parser.
    pub fn prefetch_lines(&self, rows: &[LogRow]) {
        const CACHE_LINE_BYTES: usize = 64;
        let bytes = rows.iter().flat_map(|row| self.line(row).iter().step_by(CACHE_LINE_BYTES));
        std::hint::black_box(bytes.fold(0, |all, byte| all | byte));
    }

    pub fn metadata(&self, row: &LogRow) -> &[u8] {
        &self.metadata[row.meta_start as usize..row.meta_end as usize]
    }

    /// Hashes a row's line and metadata.
    fn row_hash(&self, row: &LogRow) -> u128 {
        let line = xxh3_128(self.line(row));
        let metadata = self.metadata(row);
        if metadata.is_empty() { line } else { line ^ xxh3_128(metadata).rotate_left(1) }
    }

    /// Bytes of lines and metadata.
    pub fn raw_bytes(&self) -> u64 {
        self.rows.iter().map(|r| u64::from(r.end - r.start) + u64::from(r.meta_end - r.meta_start)).sum()
    }

    /// Decompresses a batch into the text at `base`, and adds its rows.
    fn add_batch(
        &mut self,
        batch: &IndexedBatch,
        base: usize,
        streams: &TenantStreams,
        sorted: &SortedStreams,
    ) -> Result<(), LogStoreError> {
        let body = &mut self.text[base..][..batch.body_len as usize];
        inflate_into(batch, body)?;
        let body = &*body;
        let error = |source| LogStoreError::InvalidBody { index: batch.index, source };
        let mut pairs = Vec::new();
        // Neighbouring rows often have the same metadata, and then share its text.
        let mut last_metadata = &[][..];
        let mut meta_start = self.metadata.len() as u32;
        for stream in loki::streams(body) {
            let stream = stream.map_err(error)?;
            let id = streams.find_id(loki::stream_key(stream.labels));
            let rank = id.and_then(|id| sorted.rank(id)).ok_or_else(|| LogStoreError::InvalidLabels {
                index: batch.index,
                why: "the body has a stream that is missing in the header".to_owned(),
            })?;
            let start = self.unsorted.len() as u32;
            for entry in stream.entries() {
                let entry = entry.map_err(error)?;
                // A line is a slice of the body, unless it is empty.
                let at = match entry.line.is_empty() {
                    true => base,
                    false => base + (entry.line.as_ptr() as usize - body.as_ptr() as usize),
                };
                if !are_equal(entry.encoded_metadata(), last_metadata) {
                    last_metadata = entry.encoded_metadata();
                    meta_start = self.metadata.len() as u32;
                    read_pairs(&entry, &mut pairs).map_err(error)?;
                    render_metadata(pairs.iter().copied(), &mut self.metadata);
                }
                self.unsorted.push(LogRow {
                    time: entry.time,
                    start: at as u32,
                    end: (at + entry.line.len()) as u32,
                    meta_start,
                    meta_end: self.metadata.len() as u32,
                });
            }
            let end = self.unsorted.len() as u32;
            if start < end {
                self.batch_rows.push(BatchRows { rank, start, end });
            }
        }
        Ok(())
    }

    fn sort(&mut self) {
        self.rows.clear();
        self.runs.clear();
        self.rows.reserve(self.unsorted.len());
        self.batch_rows.sort_by_key(|piece| piece.rank); // stable: batches keep their order
        for same in self.batch_rows.chunk_by(|a, b| a.rank == b.rank) {
            let start = self.rows.len();
            for piece in same {
                self.rows.extend_from_slice(&self.unsorted[piece.start as usize..piece.end as usize]);
            }
            let rows = &mut self.rows[start..];
            if !rows.is_sorted_by_key(|row| row.time) {
                rows.sort_by_key(|row| row.time);
            }
            self.runs.push(GroupRun {
                stream: same[0].rank,
                rows: rows.len() as u32,
                times: TimeRange::new(rows[0].time, rows[rows.len() - 1].time),
            });
        }
    }
}

pub fn inflate_body(index: u64, payload: &[u8], body_len: u32) -> Result<Vec<u8>, LogStoreError> {
    wire::payload::decompress(payload, body_len as usize).map_err(|source| LogStoreError::InvalidBody { index, source })
}

/// Reads the body of a batch into a buffer of its length.
pub fn inflate_into(batch: &IndexedBatch, body: &mut [u8]) -> Result<(), LogStoreError> {
    let index = batch.index;
    let payload = batch.payload.read().map_err(|source| LogStoreError::UnreadablePayload { index, source })?;
    wire::payload::decompress_into(&payload, body).map_err(|source| LogStoreError::InvalidBody { index, source })
}

/// Returns the structured metadata of a row.
pub fn read_metadata(index: u64, entry: &loki::PushEntry<'_>) -> Result<Labels, LogStoreError> {
    if !entry.has_metadata() {
        return Ok(Labels::empty());
    }
    let mut pairs = Vec::new();
    read_pairs(entry, &mut pairs).map_err(|source| LogStoreError::InvalidBody { index, source })?;
    Ok(Labels::from_sorted(pairs.iter().copied()).unwrap_or_else(|| Labels::from_pairs(pairs)))
}

/// Replaces `pairs` with the structured metadata of a row, sorted by name. If a name occurs twice, the later pair wins.
/// Empty values count as absent.
fn read_pairs<'e>(
    entry: &loki::PushEntry<'e>,
    pairs: &mut Vec<(&'e str, &'e str)>,
) -> Result<(), encoding::error::DecodeError> {
    pairs.clear();
    for pair in entry.metadata() {
        pairs.push(pair?);
    }
    pairs.sort_by_key(|(name, _)| *name);
    pairs.dedup_by(|later, earlier| {
        let is_same = later.0 == earlier.0;
        if is_same {
            earlier.1 = later.1;
        }
        is_same
    });
    pairs.retain(|(_, value)| !value.is_empty());
    Ok(())
}
