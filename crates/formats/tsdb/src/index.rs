//! Reads the series of an index in their order, which is that of their labels. Postings are not needed for that.

use crate::error::{TsdbError, check_size};
use crate::file::{BlockFile, BufferedFile, CHECKSUM_BYTES, strip_checksum};
use crate::symbols::{SymbolCache, SymbolTable};
use encoding::cursor::ByteCursor;
use model::{ByteSize, Labels, TimeRange};
use std::ops::Range;

/// The magic number and the version.
const HEADER: [u8; 5] = [0xba, 0xaa, 0xd7, 0x00, 2];
/// The offsets of six sections and a checksum, at the end of the file.
const CONTENTS_BYTES: u64 = 52;
const SERIES_ALIGNMENT: u64 = 16;
const MAX_LABELS: usize = 10_000;
const MAX_LABEL_BYTES: ByteSize = ByteSize::mib(1);

pub struct TsdbIndex {
    file: BlockFile,
    symbols: SymbolTable,
    series: Range<u64>,
}

impl TsdbIndex {
    pub fn open(file: BlockFile) -> Result<TsdbIndex, TsdbError> {
        if file.read(0..HEADER.len() as u64)? != HEADER {
            return Err(TsdbError::Unsupported("the index"));
        }
        let contents_start = file.len.saturating_sub(CONTENTS_BYTES);
        let contents = file.read(contents_start..contents_start + CONTENTS_BYTES)?;
        let (offsets, _) = strip_checksum(&contents, "the index's table of contents")?.as_chunks();
        let offsets: Vec<u64> = offsets.iter().copied().map(u64::from_be_bytes).collect();
        if offsets.iter().any(|offset| *offset > contents_start) {
            return Err(TsdbError::Invalid("a section lies outside of the index"));
        }

        // Absent sections have the offset 0.
        let series_end = offsets[2..].iter().copied().filter(|offset| *offset > 0).min().unwrap_or(contents_start);
        Ok(TsdbIndex { symbols: SymbolTable::read(&file, offsets[0])?, series: offsets[1]..series_end, file })
    }

    pub fn scan(&self, range: TimeRange, symbols: SymbolCache) -> IndexCursor<'_> {
        IndexCursor { index: self, file: BufferedFile::new(&self.file), offset: self.series.start, range, symbols }
    }
}

pub struct IndexEntry {
    pub labels: Labels,
    /// By which tombstones name the series.
    pub id: u64,
    /// The file of each chunk in the upper half, and its offset in the lower.
    pub chunks: Vec<u64>,
}

pub struct IndexCursor<'a> {
    index: &'a TsdbIndex,
    file: BufferedFile<'a>,
    offset: u64,
    range: TimeRange,
    symbols: SymbolCache,
}

impl IndexCursor<'_> {
    /// Returns the next series that has chunks in the range.
    pub fn next_entry(&mut self) -> Result<Option<IndexEntry>, TsdbError> {
        let what = "a series in the index";
        loop {
            let start = self.offset.next_multiple_of(SERIES_ALIGNMENT);
            if start >= self.index.series.end {
                return Ok(None);
            }
            let record = self.file.locate_record(start, what)?;
            self.offset = record.end + CHECKSUM_BYTES;
            let mut cursor = ByteCursor::new(strip_checksum(self.file.read(record.start..self.offset)?, what)?);

            let symbol_count = 2 * cursor.read_at_most(MAX_LABELS)?;
            let symbols = (0..symbol_count).map(|_| cursor.read_u32()).collect::<Result<Vec<_>, _>>()?;
            let chunks = read_chunk_references(cursor, self.range)?;
            if !chunks.is_empty() {
                return Ok(Some(IndexEntry {
                    labels: self.find_labels(&symbols)?,
                    id: start / SERIES_ALIGNMENT,
                    chunks,
                }));
            }
        }
    }

    fn find_labels(&mut self, symbols: &[u32]) -> Result<Labels, TsdbError> {
        let mut texts = Vec::with_capacity(symbols.len());
        let mut bytes = 0;
        for number in symbols {
            let text = self.symbols.get(&self.index.symbols, &self.index.file, *number)?;
            bytes += text.len() as u64;
            check_size("a label set", bytes, MAX_LABEL_BYTES)?;
            texts.push(text);
        }
        let pairs = texts.as_chunks::<2>().0.iter().map(|[name, value]| (&**name, &**value));
        // Old blocks can have labels out of order.
        Ok(Labels::from_sorted(pairs.clone()).unwrap_or_else(|| Labels::from_pairs(pairs)))
    }
}

/// Each time and reference is stored as the difference to the one before.
fn read_chunk_references(mut cursor: ByteCursor<'_>, range: TimeRange) -> Result<Vec<u64>, TsdbError> {
    let mut chunks = Vec::new();
    let mut max = 0i64;
    let mut reference = 0u64;
    for number in 0..cursor.read_count(3)? {
        let is_first = number == 0;
        let min = if is_first { cursor.read_signed()? } else { max.wrapping_add_unsigned(cursor.read_varint()?) };
        max = min.wrapping_add_unsigned(cursor.read_varint()?);
        reference = if is_first { cursor.read_varint()? } else { reference.wrapping_add_signed(cursor.read_signed()?) };
        if range.overlaps(TimeRange::new(min, max)) {
            chunks.push(reference);
        }
    }
    Ok(chunks)
}
