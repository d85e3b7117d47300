//! Reads several blocks side by side.

use crate::block::{ChunkReader, TsdbBlock};
use crate::error::SourceDamage;
use crate::index::{IndexCursor, IndexEntry};
use crate::series::SourceSeries;
use crate::symbols::SymbolCache;
use model::{Labels, TimeRange};
use std::collections::BTreeMap;

/// For all blocks together.
const SYMBOL_CACHE_BYTES: usize = 32 << 20;

/// Returns each series with chunks in a range, once for each block that has it. These copies follow each other, in the
/// order of the blocks.
pub struct BlockScan<'a> {
    readers: Vec<(IndexCursor<'a>, ChunkReader<'a>)>,
    /// The next series of each reader.
    queue: BTreeMap<(Labels, usize), IndexEntry>,
    pub damage: SourceDamage,
}

impl<'a> BlockScan<'a> {
    pub fn new(blocks: &[&'a TsdbBlock], range: TimeRange) -> BlockScan<'a> {
        let cache = || SymbolCache::new(SYMBOL_CACHE_BYTES / blocks.len());
        let readers = blocks.iter().map(|&block| (block.index.scan(range, cache()), ChunkReader::new(block))).collect();
        let mut scan = BlockScan { readers, queue: BTreeMap::new(), damage: SourceDamage::new() };
        (0..blocks.len()).for_each(|reader| scan.queue_next(reader));
        scan
    }

    /// An error ends the block, because the place of its next series is unknown.
    fn queue_next(&mut self, reader: usize) {
        let (index, chunks) = &mut self.readers[reader];
        match index.next_entry() {
            Ok(entry) => self.queue.extend(entry.map(|entry| ((entry.labels.clone(), reader), entry))),
            Err(error) => drop(self.damage.insert(chunks.block.name.clone(), error)),
        }
    }
}

impl Iterator for BlockScan<'_> {
    type Item = SourceSeries;

    fn next(&mut self) -> Option<SourceSeries> {
        let ((_, reader), entry) = self.queue.pop_first()?;
        self.queue_next(reader);
        Some(self.readers[reader].1.read_series(entry, &mut self.damage))
    }
}
