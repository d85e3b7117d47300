//! Looks up search texts in the filters of row groups.
//!
//! A filter has one checksum, so the first search reads all of it. That search also computes the checksums of small
//! pieces. Later ones read and check only the few pieces that their keys are in.

use super::LogPartState;
use crate::error::LogStoreError;
use crate::filter::{FilterProbes, FilterVerdict};
use crate::index::{FILTERS_SECTION, RowGroupEntry};
use codecs::fuse::FilterLayout;
use std::sync::OnceLock;

const PIECE_BYTES: usize = 1 << 10;
/// Reading a smaller filter at once costs less than two reads.
const MIN_DIVIDED_BYTES: usize = 16 << 10;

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
        let pieces: u64 = groups.iter().map(|group| (group.filter.end - group.filter.start) / PIECE_BYTES as u64).sum();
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

impl LogPartState {
    pub(super) fn look_up_in_filter(
        &self,
        group: usize,
        probes: &FilterProbes,
    ) -> Result<FilterVerdict, LogStoreError> {
        let stored = &self.index.groups[group].filter;
        let known = &self.filters.0[group];
        if let Some(pieces) = known.get() {
            return probes.look_up_with(|key| self.may_contain(stored.start, pieces, key));
        }
        let filter = self.read_filter(stored.clone())?;
        if let Some(pieces) = FilterPieces::new(&filter) {
            known.get_or_init(|| pieces);
        }
        Ok(probes.look_up(&filter))
    }

    /// `offset` is that of the filter in its section.
    fn may_contain(&self, offset: u64, pieces: &FilterPieces, key: u64) -> Result<bool, LogStoreError> {
        let probe = pieces.layout.probe(key);
        let first = probe.range().start / PIECE_BYTES;
        let start = first * PIECE_BYTES;
        let end = probe.range().end.next_multiple_of(PIECE_BYTES).min(pieces.len);
        if end <= start {
            return Ok(true);
        }
        let bytes = self.read(FILTERS_SECTION, offset + start as u64..offset + end as u64)?;
        let mut checked = bytes.chunks(PIECE_BYTES).zip(&pieces.checksums[first..]);
        if checked.any(|(piece, checksum)| crc32c::crc32c(piece) != *checksum) {
            return Err(LogStoreError::corrupt("a filter has changed since it was first read"));
        }
        Ok(probe.matches(&bytes, start))
    }
}
