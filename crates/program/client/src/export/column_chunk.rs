//! Columns of texts that are encoded while their rows arrive.
//!
//! The column writers of the `parquet` crate take a reference-counted buffer for each value, and look each one up in
//! their dictionary. That costs more than all other work on a line, although the labels of a stream are the same each time.

use bytes::Bytes;
use hashbrown::hash_table::Entry;
use hashbrown::{DefaultHashBuilder, HashTable};
use parquet::basic::{Compression, Encoding, ZstdLevel};
use parquet::column::page::{CompressedPage, Page, PageWriter};
use parquet::column::writer::ColumnCloseResult;
use parquet::errors::ParquetError;
use parquet::file::metadata::{ColumnChunkMetaData, OffsetIndexBuilder};
use parquet::file::writer::{SerializedPageWriter, TrackedWrite};
use parquet::schema::types::ColumnDescPtr;
use std::hash::BuildHasher;
use std::io;
use std::ops::Range;
use zstd::bulk::Compressor;

/// Readers skip whole pages. These are the defaults of the `parquet` crate.
const MAX_PAGE_BYTES: usize = 1 << 20;
const MAX_PAGE_ROWS: usize = 20_000;
const MAX_HEADER_BYTES: usize = 64;

/// The compressed pages of one column of a row group.
#[derive(Default)]
pub struct ColumnChunk {
    dictionary: Option<CompressedPage>,
    /// Each with its number of rows.
    pages: Vec<(CompressedPage, usize)>,
}

impl ColumnChunk {
    /// `cells` counts the values and the empty maps.
    fn add_page(&mut self, page: &[u8], cells: usize, rows: usize, zstd: &mut Compressor<'_>) -> io::Result<()> {
        let compressed = Page::DataPage {
            buf: compress_page(page, zstd)?,
            num_values: cells as u32,
            encoding: self.value_encoding(),
            def_level_encoding: Encoding::RLE,
            rep_level_encoding: Encoding::RLE,
            statistics: None,
        };
        self.pages.push((CompressedPage::new(compressed, page.len()), rows));
        Ok(())
    }

    fn value_encoding(&self) -> Encoding {
        if self.dictionary.is_some() { Encoding::RLE_DICTIONARY } else { Encoding::PLAIN }
    }

    /// Returns the arguments of `append_column`.
    pub fn serialize(self, column: ColumnDescPtr) -> Result<(Bytes, ColumnCloseResult), ParquetError> {
        let mut metadata = ColumnChunkMetaData::builder(column)
            .set_compression(Compression::ZSTD(ZstdLevel::default()))
            .set_encodings(vec![Encoding::PLAIN, Encoding::RLE, self.value_encoding()]);
        let pages = self.dictionary.iter().chain(self.pages.iter().map(|(page, _)| page));
        let capacity = pages.map(|page| MAX_HEADER_BYTES + page.compressed_size()).sum();
        let mut sink = TrackedWrite::new(Vec::with_capacity(capacity));
        let mut writer = SerializedPageWriter::new(&mut sink);
        let mut uncompressed_bytes = 0;
        let mut data_offset = 0;
        if let Some(dictionary) = self.dictionary {
            let written = writer.write_page(dictionary)?;
            uncompressed_bytes = written.uncompressed_size;
            data_offset = written.compressed_size;
            metadata = metadata.set_dictionary_page_offset(Some(0));
        }

        let mut offsets = OffsetIndexBuilder::new();
        let mut cells = 0;
        let mut rows_written = 0;
        for (page, rows) in self.pages {
            let written = writer.write_page(page)?;
            offsets.append_offset_and_size(written.offset as i64, written.compressed_size as i32);
            offsets.append_row_count(rows as i64);
            uncompressed_bytes += written.uncompressed_size;
            cells += i64::from(written.num_values);
            rows_written += rows as u64;
        }

        let bytes = Bytes::from(sink.into_inner()?);
        let metadata = metadata
            .set_data_page_offset(data_offset as i64)
            .set_num_values(cells)
            .set_total_uncompressed_size(uncompressed_bytes as i64)
            .set_total_compressed_size(bytes.len() as i64)
            .build()?;
        let result = ColumnCloseResult {
            bytes_written: bytes.len() as u64,
            rows_written,
            metadata,
            bloom_filter: None,
            column_index: None,
            offset_index: Some(offsets.build()),
        };
        Ok((bytes, result))
    }
}

fn compress_page(page: &[u8], zstd: &mut Compressor<'_>) -> io::Result<Bytes> {
    Ok(zstd.compress(page)?.into_boxed_slice().into())
}

/// Appends a text in the encoding `PLAIN`.
fn put_plain(out: &mut Vec<u8>, text: &str) {
    out.extend_from_slice(&(text.len() as u32).to_le_bytes());
    out.extend_from_slice(text.as_bytes());
}

/// Appends the header of a bit-packed run of the encoding `RLE`, which has groups of eight values.
fn put_packed_header(out: &mut Vec<u8>, values: usize) {
    encoding::varint::put_varint(out, ((values.div_ceil(8) as u64) << 1) | 1);
}

/// A required text in each row.
#[derive(Default)]
pub struct PlainColumn {
    chunk: ColumnChunk,
    page: Vec<u8>,
    page_rows: usize,
}

impl PlainColumn {
    pub fn add_row(&mut self, text: &str, zstd: &mut Compressor<'_>) -> io::Result<()> {
        if self.page.len() >= MAX_PAGE_BYTES || self.page_rows == MAX_PAGE_ROWS {
            self.chunk.add_page(&self.page, self.page_rows, self.page_rows, zstd)?;
            self.page.clear();
            self.page_rows = 0;
        }
        put_plain(&mut self.page, text);
        self.page_rows += 1;
        Ok(())
    }

    /// There must be a row.
    pub fn finish(mut self, zstd: &mut Compressor<'_>) -> io::Result<ColumnChunk> {
        self.chunk.add_page(&self.page, self.page_rows, self.page_rows, zstd)?;
        Ok(self.chunk)
    }
}

#[derive(Default)]
struct ChunkDictionary {
    page: Vec<u8>,
    /// The place of each text in `page`, and its code.
    codes: HashTable<(Range<usize>, u32)>,
    hasher: DefaultHashBuilder,
}

impl ChunkDictionary {
    fn find_or_add(&mut self, text: &str) -> u32 {
        let ChunkDictionary { page, codes, hasher } = self;
        let next_code = codes.len() as u32;
        let entry = codes.entry(
            hasher.hash_one(text.as_bytes()),
            |(place, _)| &page[place.clone()] == text.as_bytes(),
            |(place, _)| hasher.hash_one(&page[place.clone()]),
        );
        match entry {
            Entry::Occupied(known) => known.get().1,
            Entry::Vacant(free) => {
                put_plain(page, text);
                free.insert((page.len() - text.len()..page.len(), next_code));
                next_code
            }
        }
    }

    fn start_chunk(&self, zstd: &mut Compressor<'_>) -> io::Result<ColumnChunk> {
        let page = Page::DictionaryPage {
            buf: compress_page(&self.page, zstd)?,
            num_values: self.codes.len() as u32,
            encoding: Encoding::PLAIN,
            is_sorted: false,
        };
        Ok(ColumnChunk { dictionary: Some(CompressedPage::new(page, self.page.len())), pages: Vec::new() })
    }

    /// Each code takes whole bytes, so that Zstandard finds the label sets that repeat.
    fn put_codes(&self, out: &mut Vec<u8>, codes: impl ExactSizeIterator<Item = u32>) {
        let width = (self.codes.len().saturating_sub(1).max(1).ilog2() / 8 + 1) as usize;
        out.push(8 * width as u8);
        if codes.len() == 0 {
            return;
        }

        put_packed_header(out, codes.len());
        let end = out.len() + codes.len().next_multiple_of(8) * width;
        for code in codes {
            let start = out.len();
            out.extend_from_slice(&code.to_le_bytes());
            out.truncate(start + width);
        }
        out.resize(end, 0);
    }
}

/// The codes of a name and its value in a [`MapColumn`].
pub type PairCodes = [u32; 2];

/// A required map of texts in each row.
#[derive(Default)]
pub struct MapColumn {
    /// Of names, and of values.
    dictionaries: [ChunkDictionary; 2],
    pairs: Vec<PairCodes>,
    /// The number of pairs in each row.
    lengths: Vec<u32>,
}

impl MapColumn {
    pub fn encode_pair(&mut self, name: &str, value: &str) -> PairCodes {
        [self.dictionaries[0].find_or_add(name), self.dictionaries[1].find_or_add(value)]
    }

    pub fn add_row(&mut self, pairs: &[PairCodes]) {
        self.pairs.extend_from_slice(pairs);
        self.lengths.push(pairs.len() as u32);
    }

    pub fn memory_bytes(&self) -> usize {
        let dictionaries = self.dictionaries.iter().map(|own| own.page.len() + own.codes.allocation_size());
        size_of_val(self.pairs.as_slice()) + dictionaries.sum::<usize>()
    }

    /// Returns the column of names, and that of values.
    pub fn finish(self, zstd: &mut Compressor<'_>) -> io::Result<[ColumnChunk; 2]> {
        let mut chunks = [self.dictionaries[0].start_chunk(zstd)?, self.dictionaries[1].start_chunk(zstd)?];
        let mut rest = self.pairs.as_slice();
        let mut page = Vec::new();
        for lengths in self.lengths.chunks(MAX_PAGE_ROWS) {
            let pairs;
            (pairs, rest) = rest.split_at(lengths.iter().map(|length| *length as usize).sum());
            page.clear();
            let cells = put_levels(&mut page, lengths);

            let level_bytes = page.len();
            for (side, chunk) in chunks.iter_mut().enumerate() {
                page.truncate(level_bytes);
                self.dictionaries[side].put_codes(&mut page, pairs.iter().map(|pair| pair[side]));
                chunk.add_page(&page, cells, lengths.len(), zstd)?;
            }
        }
        Ok(chunks)
    }
}

/// Appends the levels of maps with these lengths, and returns the number of cells. A row's first cell has the
/// repetition level 0. An empty map is one cell with the definition level 0. All other levels are 1.
fn put_levels(out: &mut Vec<u8>, lengths: &[u32]) -> usize {
    let cells: usize = lengths.iter().map(|length| (*length as usize).max(1)).sum();
    let mut repetitions = vec![u8::MAX; cells.div_ceil(8)];
    let mut definitions = repetitions.clone();
    let mut cell = 0;
    for &length in lengths {
        repetitions[cell / 8] ^= 1 << (cell % 8);
        definitions[cell / 8] ^= u8::from(length == 0) << (cell % 8);
        cell += (length as usize).max(1);
    }

    let mut header = Vec::new();
    put_packed_header(&mut header, cells);
    for bits in [repetitions, definitions] {
        out.extend_from_slice(&((header.len() + bits.len()) as u32).to_le_bytes());
        out.extend_from_slice(&header);
        out.extend_from_slice(&bits);
    }
    cells
}
