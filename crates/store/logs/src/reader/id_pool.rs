//! Reads the id pool of a row group.

use super::LogPartState;
use crate::column::id_pool::{IDS_PER_CHUNK, IdPacking, PackedIds};
use crate::error::LogStoreError;
use crate::index::IDS_SECTION;
use block::codecs::frame;
use std::ops::Range;
use std::sync::OnceLock;

/// The ids of a row group. Chunks are read on first use.
pub struct IdPoolReader {
    pub range: Range<u64>,
    count: usize,
    packing: IdPacking,
    pub chunks: Vec<OnceLock<PackedIds>>,
}

impl IdPoolReader {
    pub fn new(range: Range<u64>, count: usize, packing: IdPacking) -> Result<IdPoolReader, LogStoreError> {
        let chunks = count.div_ceil(IDS_PER_CHUNK);
        let len = packing.packed_len(count).saturating_add(chunks * frame::CHECKSUM_BYTES);
        if len as u64 != range.end - range.start {
            return Err(LogStoreError::corrupt("the id pool has the wrong length"));
        }
        Ok(IdPoolReader { range, count, packing, chunks: (0..chunks).map(|_| OnceLock::new()).collect() })
    }

    pub fn read_chunk(&self, inner: &LogPartState, number: usize) -> Result<&PackedIds, LogStoreError> {
        let chunk = &self.chunks[number];
        if let Some(ids) = chunk.get() {
            return Ok(ids);
        }

        let frame_len = |count| (self.packing.packed_len(count) + frame::CHECKSUM_BYTES) as u64;
        let start = self.range.start + number as u64 * frame_len(IDS_PER_CHUNK);
        let count = IDS_PER_CHUNK.min(self.count - number * IDS_PER_CHUNK);
        let frame = inner.read(IDS_SECTION, start..start + frame_len(count))?;
        let ids = PackedIds::new(frame.slice(..frame::open(&frame)?.len()), self.packing, count)?;
        Ok(chunk.get_or_init(|| ids))
    }

    /// Returns the chunk of a position, and the position within it.
    fn locate(position: i64) -> Option<(usize, usize)> {
        let position = usize::try_from(position).ok()?;
        Some((position / IDS_PER_CHUNK, position % IDS_PER_CHUNK))
    }

    /// Reads the chunks of some positions, most of which are close to each other.
    pub fn read_ids(&self, inner: &LogPartState, positions: &[i64]) -> Result<(), LogStoreError> {
        let mut last = None;
        for position in positions {
            let chunk = Self::locate(*position).map(|(chunk, _)| chunk).filter(|chunk| *chunk < self.chunks.len());
            if let Some(number) = chunk.filter(|_| chunk != last) {
                self.read_chunk(inner, number)?;
                last = chunk;
            }
        }
        Ok(())
    }

    /// Returns the id at a position, if its chunk was read.
    pub fn get(&self, position: i64) -> Option<u128> {
        let (chunk, position) = Self::locate(position)?;
        self.chunks.get(chunk)?.get()?.get(position)
    }
}
