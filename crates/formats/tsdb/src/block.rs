//! An opened block, and the reader of its chunks.

use crate::error::{SourceDamage, TsdbError, check_size};
use crate::file::{BlockFile, BufferedFile, CHECKSUM_BYTES, strip_checksum};
use crate::index::{IndexEntry, TsdbIndex};
use crate::meta::TsdbMeta;
use crate::series::{SourceChunk, SourceSeries};
use crate::tombstones::Tombstones;
use model::{ByteSize, Labels};
use std::collections::BTreeMap;
use std::sync::Arc;

const MAX_SERIES_BYTES: ByteSize = ByteSize::mib(32);

pub struct BlockFiles {
    pub index: BlockFile,
    pub tombstones: Option<BlockFile>,
    /// By the number that is their name.
    pub chunks: BTreeMap<u64, BlockFile>,
}

pub struct TsdbBlock {
    pub(crate) name: Arc<str>,
    pub(crate) index: TsdbIndex,
    external_labels: Labels,
    tombstones: Tombstones,
    chunks: BTreeMap<u64, BlockFile>,
}

impl TsdbBlock {
    pub fn open(name: &str, meta: &TsdbMeta, files: BlockFiles) -> Result<TsdbBlock, TsdbError> {
        Ok(TsdbBlock {
            name: name.into(),
            index: TsdbIndex::open(files.index)?,
            external_labels: Labels::from_pairs(meta.external_labels()),
            tombstones: files.tombstones.as_ref().map(Tombstones::read).transpose()?.unwrap_or_default(),
            chunks: files.chunks,
        })
    }
}

pub struct ChunkReader<'a> {
    pub block: &'a TsdbBlock,
    /// The file that was read last, and its number.
    current: Option<(u64, BufferedFile<'a>)>,
}

impl<'a> ChunkReader<'a> {
    pub fn new(block: &'a TsdbBlock) -> ChunkReader<'a> {
        ChunkReader { block, current: None }
    }

    /// Returns the series with its intact chunks.
    pub fn read_series(&mut self, entry: IndexEntry, damage: &mut SourceDamage) -> SourceSeries {
        let mut chunks = Vec::with_capacity(entry.chunks.len());
        let mut bytes = 0;
        for reference in entry.chunks {
            match check_size("one day of a series", bytes, MAX_SERIES_BYTES).and_then(|()| self.read_chunk(reference)) {
                Ok(chunk) => {
                    bytes += chunk.memory_bytes() as u64;
                    chunks.push(chunk);
                }
                Err(error) => {
                    damage.entry(self.block.name.clone()).or_insert(error);
                }
            }
        }

        let labels =
            self.block.external_labels.iter().fold(entry.labels, |labels, (name, value)| labels.with(name, value));
        SourceSeries {
            labels,
            origin: self.block.name.clone(),
            chunks,
            deleted: self.block.tombstones.of_series(entry.id),
        }
    }

    fn read_chunk(&mut self, reference: u64) -> Result<SourceChunk, TsdbError> {
        let number = (reference >> 32) + 1;
        let source = self.block.chunks.get(&number).ok_or(TsdbError::MissingChunks(number))?;
        self.current.take_if(|(current, _)| *current != number);
        let (_, file) = self.current.get_or_insert_with(|| (number, BufferedFile::new(source)));

        // The length does not include the byte with the encoding.
        let record = file.locate_record(reference & u64::from(u32::MAX), "a chunk")?;
        let content = strip_checksum(file.read(record.start..record.end + 1 + CHECKSUM_BYTES)?, "a chunk")?;
        Ok(SourceChunk::Encoded { kind: content[0].into(), data: content[1..].into() })
    }
}
