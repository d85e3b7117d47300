//! Reads the id pool of a row group.

use super::LogPartState;
use crate::column::id_pool::{IDS_PER_CHUNK, IdPacking, PackedIds};
use crate::error::LogStoreError;
use block::codecs::frame;
use std::ops::Range;
use std::sync::OnceLock;

/// The ids of a row group. Chunks are read on first use.
pub struct IdPoolReader {
    section: u8,
    pub range: Range<u64>,
    count: usize,
    /// `None` before version 5: there all ids are one chunk, which begins with its packing.
    packing: Option<IdPacking>,
    pub chunks: Vec<OnceLock<PackedIds>>,
}

impl IdPoolReader {
    pub fn new(
        section: u8,
        range: Range<u64>,
        count: usize,
        packing: Option<IdPacking>,
    ) -> Result<IdPoolReader, LogStoreError> {
        let chunks = match packing {
            Some(packing) => {
                let chunks = count.div_ceil(IDS_PER_CHUNK);
                let len = packing.packed_len(count).saturating_add(chunks * frame::CHECKSUM_BYTES);
                if len as u64 != range.end - range.start {
                    return Err(LogStoreError::corrupt("the id pool has the wrong length"));
                }
                chunks
            }
            None => usize::from(count > 0),
        };
        Ok(IdPoolReader { section, range, count, packing, chunks: (0..chunks).map(|_| OnceLock::new()).collect() })
    }

    pub fn read_chunk(&self, inner: &LogPartState, number: usize) -> Result<&PackedIds, LogStoreError> {
        let chunk = &self.chunks[number];
        if let Some(ids) = chunk.get() {
            return Ok(ids);
        }
        let ids = match self.packing {
            Some(packing) => {
                let start =
                    self.range.start + (number * (packing.packed_len(IDS_PER_CHUNK) + frame::CHECKSUM_BYTES)) as u64;
                let count = IDS_PER_CHUNK.min(self.count - number * IDS_PER_CHUNK);
                let frame = inner
                    .read(self.section, start..start + (packing.packed_len(count) + frame::CHECKSUM_BYTES) as u64)?;
                PackedIds::new(frame.slice(..frame::open(&frame)?.len()), packing, count)?
            }
            None => {
                let frame = inner.read(self.section, self.range.clone())?;
                let data = frame::open(&frame)?;
                let packing = IdPacking::from_code(data.first().copied().unwrap_or(u8::MAX))?;
                PackedIds::new(frame.slice(1..data.len()), packing, self.count)?
            }
        };
        Ok(chunk.get_or_init(|| ids))
    }

    /// Returns the chunk of a position, and the position within it.
    fn locate(&self, position: i64) -> Option<(usize, usize)> {
        let position = usize::try_from(position).ok()?;
        Some(if self.packing.is_some() { (position / IDS_PER_CHUNK, position % IDS_PER_CHUNK) } else { (0, position) })
    }

    /// Reads the chunks of some positions, most of which are close to each other.
    pub fn read_ids(&self, inner: &LogPartState, positions: &[i64]) -> Result<(), LogStoreError> {
        let mut last = None;
        for position in positions {
            let chunk = self.locate(*position).map(|(chunk, _)| chunk).filter(|chunk| *chunk < self.chunks.len());
            if let Some(number) = chunk.filter(|_| chunk != last) {
                self.read_chunk(inner, number)?;
                last = chunk;
            }
        }
        Ok(())
    }

    /// Returns the id at a position, if its chunk was read.
    pub fn get(&self, position: i64) -> Option<u128> {
        let (chunk, position) = self.locate(position)?;
        self.chunks.get(chunk)?.get()?.get(position)
    }
}
