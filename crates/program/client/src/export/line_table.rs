//! Writes the pages of Ouro's route `export` to a Parquet file.
//!
//! Lines are compressed as they arrive. The row groups of a page wait until it is whole, since it may be requested again.

use super::column_chunk::{ColumnChunk, MapColumn, PairCodes, PlainColumn};
use super::page_buffer::PageBuffer;
use super::parquet_table::{MAX_GROUP_BYTES, MAX_GROUP_ROWS, ParquetWriter, writer_properties};
use super::target::ExportWriter;
use anyhow::{Context, ensure};
use parquet::basic::ZstdLevel;
use parquet::data_type::Int64Type;
use parquet::schema::parser::parse_message_type;
use std::io;
use std::sync::Arc;
use wire::line_records::{RowRecord, take_pairs, take_record};
use zstd::bulk::Compressor;

const SCHEMA: &str = "message lines {
    required int64 timestamp (TIMESTAMP(NANOS,true));
    required binary line (STRING);
    required group labels (MAP) {
        repeated group key_value { required binary key (STRING); required binary value (STRING); } }
    required group structured_metadata (MAP) {
        repeated group key_value { required binary key (STRING); required binary value (STRING); } }
    required group parsed (MAP) {
        repeated group key_value { required binary key (STRING); required binary value (STRING); } }
}";

pub struct LineTable {
    file: ParquetWriter,
    zstd: Compressor<'static>,
    page: ReceivedPage,
}

#[derive(Default)]
struct ReceivedPage {
    bytes: u64,
    /// The beginning of a record.
    unread: Vec<u8>,
    prefixes: Vec<String>,
    open: OpenGroup,
    closed: Vec<ClosedGroup>,
}

#[derive(Default)]
struct OpenGroup {
    times: Vec<i64>,
    lines: PlainColumn,
    line_bytes: usize,
    /// Stream labels, structured metadata and parsed labels.
    maps: [MapColumn; 3],
    /// The label sets of the page's prefixes, as codes of the first `maps`.
    prefixes: Vec<Option<Vec<Vec<PairCodes>>>>,
}

struct ClosedGroup {
    times: Vec<i64>,
    /// All later columns.
    chunks: Vec<ColumnChunk>,
}

/// Keeps its buffers from row to row.
#[derive(Default)]
struct PairEncoder<'t> {
    pairs: Vec<(&'t str, &'t str)>,
    codes: Vec<PairCodes>,
}

fn invalid_record() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the response has an invalid record")
}

impl LineTable {
    /// Starts a file with key-value metadata.
    pub fn new(writer: ExportWriter, notes: Vec<(String, String)>) -> anyhow::Result<LineTable> {
        let schema = Arc::new(parse_message_type(SCHEMA)?);
        let file = ParquetWriter::new(writer, schema, Arc::new(writer_properties(notes))).context("cannot write")?;
        let zstd = Compressor::new(ZstdLevel::default().compression_level())?;
        Ok(LineTable { file, zstd, page: ReceivedPage::default() })
    }

    /// Writes the page that has been received.
    pub fn write_page(&mut self) -> anyhow::Result<()> {
        let mut page = std::mem::take(&mut self.page);
        ensure!(page.unread.is_empty(), "the response ends within a record");
        if !page.open.times.is_empty() {
            page.closed.push(page.open.close(&mut self.zstd)?);
        }
        for group in page.closed {
            self.write_group(group).context("cannot write")?;
        }
        Ok(())
    }

    fn write_group(&mut self, ClosedGroup { times, chunks }: ClosedGroup) -> anyhow::Result<()> {
        let later_columns = self.file.schema_descr().columns()[1..].to_vec();
        let mut group = self.file.next_row_group()?;
        let mut first = group.next_column()?.context("the schema has no columns")?;
        first.typed::<Int64Type>().write_batch(&times, None, None)?;
        first.close()?;

        for (chunk, column) in chunks.into_iter().zip(later_columns) {
            let (bytes, result) = chunk.serialize(column)?;
            group.append_column(&bytes, result)?;
        }
        group.close()?;
        Ok(())
    }

    /// Writes the footer.
    pub fn finish(self) -> anyhow::Result<()> {
        self.file.into_inner().context("cannot write")?;
        Ok(())
    }
}

impl PageBuffer for LineTable {
    fn written_bytes(&self) -> u64 {
        self.page.bytes
    }

    /// The page before must be written.
    fn begin_page(&mut self, _: u64, _: u64) -> io::Result<()> {
        self.page = ReceivedPage::default();
        Ok(())
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.page.bytes += bytes.len() as u64;
        let mut unread = std::mem::take(&mut self.page.unread);
        unread.extend_from_slice(bytes);

        let mut rest = unread.as_slice();
        let mut encoder = PairEncoder::default();
        let ReceivedPage { prefixes, open, closed, .. } = &mut self.page;
        while let Some(record) = take_record(&mut rest) {
            if record.prefix_number as usize == prefixes.len() {
                prefixes.push(check_text(record.prefix)?.to_owned());
            }
            open.add_row(&record, prefixes, &mut encoder, &mut self.zstd)?;
            if open.is_full() {
                closed.push(std::mem::take(open).close(&mut self.zstd)?);
            }
        }

        let read_bytes = unread.len() - rest.len();
        unread.drain(..read_bytes);
        self.page.unread = unread;
        Ok(())
    }
}

fn check_text(bytes: &[u8]) -> io::Result<&str> {
    simdutf8::basic::from_utf8(bytes).map_err(|_| invalid_record())
}

impl OpenGroup {
    fn add_row<'t>(
        &mut self,
        record: &RowRecord<'t>,
        prefixes: &[String],
        encoder: &mut PairEncoder<'t>,
        zstd: &mut Compressor<'_>,
    ) -> io::Result<()> {
        self.prefixes.resize(prefixes.len(), None);
        let number = record.prefix_number as usize;
        let sets = match self.prefixes.get_mut(number).ok_or_else(invalid_record)? {
            Some(sets) => sets,
            unknown => unknown.insert(encode_prefix(&prefixes[number], &mut self.maps)?),
        };

        let mut text = check_text(record.text)?;
        for (position, map) in self.maps.iter_mut().enumerate() {
            let codes = match sets.get(position) {
                Some(codes) => codes.as_slice(),
                None => encoder.take_set(&mut text, map)?,
            };
            map.add_row(codes);
        }
        self.times.push(record.time_ns);
        self.line_bytes += text.len();
        self.lines.add_row(text, zstd)
    }

    fn is_full(&self) -> bool {
        let label_bytes: usize = self.maps.iter().map(MapColumn::memory_bytes).sum();
        self.times.len() >= MAX_GROUP_ROWS || self.line_bytes + label_bytes >= MAX_GROUP_BYTES
    }

    fn close(self, zstd: &mut Compressor<'_>) -> io::Result<ClosedGroup> {
        let mut chunks = vec![self.lines.finish(zstd)?];
        for map in self.maps {
            chunks.extend(map.finish(zstd)?);
        }
        Ok(ClosedGroup { times: self.times, chunks })
    }
}

fn encode_prefix(mut prefix: &str, maps: &mut [MapColumn]) -> io::Result<Vec<Vec<PairCodes>>> {
    let mut encoder = PairEncoder::default();
    let mut sets = Vec::new();
    while !prefix.is_empty() {
        let map = maps.get_mut(sets.len()).ok_or_else(invalid_record)?;
        sets.push(encoder.take_set(&mut prefix, map)?.to_vec());
    }
    Ok(sets)
}

impl<'t> PairEncoder<'t> {
    /// Removes a label set from the front of a text, and returns its codes, sorted by name. Readers refuse a map that
    /// has a name twice, so the last value counts.
    fn take_set(&mut self, text: &mut &'t str, column: &mut MapColumn) -> io::Result<&[PairCodes]> {
        self.pairs.clear();
        take_pairs(text, &mut self.pairs).ok_or_else(invalid_record)?;
        self.pairs.sort_by_key(|(name, _)| *name);

        self.codes.clear();
        for same in self.pairs.chunk_by(|a, b| a.0 == b.0) {
            let (name, value) = same[same.len() - 1];
            self.codes.push(column.encode_pair(name, value));
        }
        Ok(&self.codes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::export::parquet_table::tests::read_rows;
    use crate::export::target::ExportTarget;
    use proptest::prelude::*;
    use std::collections::BTreeMap;
    use wire::line_records::{put_record, write_pairs};

    type TestPairs = Vec<(String, String)>;
    /// The stream, the metadata, the parsed labels and the line.
    type LabelledRow = ([TestPairs; 3], String);

    fn encode_page(rows: &[LabelledRow]) -> Vec<u8> {
        let mut page = Vec::new();
        let mut prefixes = BTreeMap::new();
        for (time_ns, (sets, line)) in (-1_i64..).zip(rows) {
            let sets = sets.each_ref().map(|pairs| {
                let mut text = String::new();
                write_pairs(&mut text, pairs.iter().map(|(name, value)| (&**name, &**value)));
                text
            });
            let (prefix, own) = sets.split_at(if time_ns % 2 == 0 { 1 } else { 3 });
            let prefix = prefix.concat();
            let next = prefixes.len() as u32;
            let prefix_number = *prefixes.entry(prefix.clone()).or_insert(next);
            let prefix = if prefix_number == next { prefix.as_bytes() } else { &[] };
            let text = own.concat() + line;
            put_record(&mut page, &RowRecord { time_ns, prefix_number, prefix, text: text.as_bytes() });
        }
        page
    }

    fn format_row((time_ns, (sets, line)): (i64, &LabelledRow)) -> String {
        let [labels, metadata, parsed] = sets.each_ref().map(|pairs| {
            let map: BTreeMap<&String, &String> = pairs.iter().map(|(name, value)| (name, value)).collect();
            Vec::from_iter(map.iter().map(|(name, value)| format!("\"{name}\" -> \"{value}\""))).join(", ")
        });
        format!(
            "{{timestamp: {time_ns}, line: \"{line}\", labels: {{{labels}}}, structured_metadata: {{{metadata}}}, \
             parsed: {{{parsed}}}}}"
        )
    }

    /// Each page first breaks off after one chunk.
    fn check_file(pages: &[Vec<LabelledRow>], chunk_bytes: usize) {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("lines");
        let target = ExportTarget::new(&path, false).expect("a file");
        let mut table = LineTable::new(target.writer(), Vec::new()).expect("a table");
        for rows in pages {
            let page = encode_page(rows);
            for chunks in [1, usize::MAX] {
                table.begin_page(0, page.len() as u64).expect("begun");
                for chunk in page.chunks(chunk_bytes).take(chunks) {
                    table.append(chunk).expect("records");
                }
            }
            assert_eq!(table.written_bytes(), page.len() as u64);
            table.write_page().expect("written");
        }
        table.finish().expect("a footer");
        target.persist().expect("kept");
        assert_eq!(read_rows(&path), Vec::from_iter(pages.iter().flat_map(|rows| (-1..).zip(rows).map(format_row))));
    }

    fn random_row() -> impl Strategy<Value = LabelledRow> {
        let text = || prop::sample::select(vec!["", "a", "1:é;", "\n\0\""]).prop_map(String::from);
        (prop::array::uniform3(prop::collection::vec((text(), text()), 0..3)), text())
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 30, failure_persistence: None, ..ProptestConfig::default() })]
        #[test]
        fn files_have_each_row_once(
            pages in prop::collection::vec(prop::collection::vec(random_row(), 0..30), 0..3),
            chunk_bytes in 1..300usize,
        ) {
            check_file(&pages, chunk_bytes);
        }
    }

    #[test]
    fn long_columns_have_several_pages_and_wide_codes() {
        let pair = |name: &str, value: usize| (name.to_owned(), value.to_string());
        let row = |n: usize| {
            let parsed = if n < 70 {
                Vec::from_iter((0..1000).map(|at| pair(&at.to_string(), 1000 * n + at)))
            } else {
                Vec::new()
            };
            ([vec![pair("pod", n % 257)], Vec::new(), parsed], n.to_string())
        };
        check_file(&[Vec::from_iter((0..20_003).map(row))], 1 << 16);
    }

    #[test]
    fn invalid_records_are_errors() {
        let folder = tempfile::tempdir().expect("a folder");
        let target = ExportTarget::new(&folder.path().join("lines"), false).expect("a file");
        for (prefix_number, text, cut_bytes) in [(1, &b";;"[..], 0), (0, b";;\xff", 0), (0, b";9:a", 0), (0, b";;", 1)]
        {
            let mut page = Vec::new();
            put_record(&mut page, &RowRecord { time_ns: 0, prefix_number, prefix: b";", text });
            let mut table = LineTable::new(target.writer(), Vec::new()).expect("a table");
            assert!(table.append(&page[..page.len() - cut_bytes]).is_err() || table.write_page().is_err());
        }
    }
}
