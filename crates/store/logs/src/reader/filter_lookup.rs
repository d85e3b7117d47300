//! Looks up keys in the filters of row groups.
//!
//! A filter has one checksum, so the first search reads all of it. That search also computes the checksums of small
//! pieces. Later ones read and check only the few pieces that their keys are in.

use super::LogPartState;
use crate::error::LogStoreError;
use crate::index::RowGroupEntry;
use block::codecs::fuse::FilterLayout;
use bytes::Bytes;
use std::sync::OnceLock;

const PIECE_BYTES: usize = 1 << 10;
/// Reading a smaller filter at once costs less than two reads.
const MIN_DIVIDED_BYTES: usize = 16 << 10;
/// A search for more keys reads the whole filter.
const MAX_PIECE_READS: usize = 2;

/// What is known about the filter of each row group.
pub(super) struct KnownFilters(Box<[OnceLock<FilterPieces>]>);

struct FilterPieces {
    layout: FilterLayout,
    len: usize,
    checksums: Box<[u32]>,
}

impl KnownFilters {
    pub(super) fn new(groups: usize) -> KnownFilters {
        KnownFilters((0..groups).map(|_| OnceLock::new()).collect())
    }

    /// The memory once all filters were read.
    pub(super) fn max_memory_bytes(groups: &[RowGroupEntry]) -> usize {
        let pieces: u64 = groups
            .iter()
            .map(RowGroupEntry::key_filter)
            .map(|(_, filter)| (filter.end - filter.start) / PIECE_BYTES as u64)
            .sum();
        size_of::<OnceLock<FilterPieces>>() * groups.len() + size_of::<u32>() * pieces as usize
    }
}

impl FilterPieces {
    fn new(filter: &[u8]) -> Option<FilterPieces> {
        let layout = FilterLayout::new(filter).filter(|_| filter.len() >= MIN_DIVIDED_BYTES)?;
        Some(FilterPieces {
            layout,
            len: filter.len(),
            checksums: filter.chunks(PIECE_BYTES).map(crc32c::crc32c).collect(),
        })
    }
}

/// The filter of one row group, during one search.
pub(super) struct FilterReader<'s> {
    inner: &'s LogPartState,
    group: usize,
    piece_reads: usize,
    whole: Option<Bytes>,
}

impl<'s> FilterReader<'s> {
    pub(super) fn new(inner: &'s LogPartState, group: usize) -> FilterReader<'s> {
        FilterReader { inner, group, piece_reads: 0, whole: None }
    }

    /// A malformed or missing filter contains everything.
    pub(super) fn may_contain(&mut self, key: u64) -> Result<bool, LogStoreError> {
        let known = &self.inner.filters.0[self.group];
        let whole = match (&self.whole, known.get()) {
            (Some(whole), _) => whole,
            (None, Some(pieces)) if self.piece_reads < MAX_PIECE_READS => {
                self.piece_reads += 1;
                return self.look_up_in_pieces(pieces, key);
            }
            (None, _) => &*self.whole.insert(self.inner.read_filter(&self.inner.index.groups[self.group])?),
        };
        if known.get().is_none()
            && let Some(pieces) = FilterPieces::new(whole)
        {
            known.get_or_init(|| pieces);
        }
        Ok(FilterLayout::new(whole).is_none_or(|layout| layout.probe(key).matches(whole, 0)))
    }

    fn look_up_in_pieces(&self, pieces: &FilterPieces, key: u64) -> Result<bool, LogStoreError> {
        let (section, stored) = self.inner.index.groups[self.group].key_filter();
        let offset = stored.start;
        let probe = pieces.layout.probe(key);
        let first = probe.range().start / PIECE_BYTES;
        let start = first * PIECE_BYTES;
        let end = probe.range().end.next_multiple_of(PIECE_BYTES).min(pieces.len);
        if end <= start {
            return Ok(true);
        }
        let bytes = self.inner.read(section, offset + start as u64..offset + end as u64)?;
        let mut checked = bytes.chunks(PIECE_BYTES).zip(&pieces.checksums[first..]);
        if checked.any(|(piece, checksum)| crc32c::crc32c(piece) != *checksum) {
            return Err(LogStoreError::corrupt("a filter has changed since it was first read"));
        }
        Ok(probe.matches(&bytes, start))
    }
}
