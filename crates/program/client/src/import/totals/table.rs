//! Reads a file of CSV or Parquet as rows of text. The first row has the names of the columns.

use anyhow::{Context, bail};
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::record::Field;
use std::borrow::Cow;
use std::fs::File;
use std::io::Read;
use std::path::Path;

/// All rows have as many cells as the first.
pub type CellVisitor<'a> = dyn FnMut(&[&str]) -> anyhow::Result<()> + 'a;

const PARQUET_MAGIC: &[u8] = b"PAR1";
const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];
const ZSTD_MAGIC: &[u8] = &[0x28, 0xb5, 0x2f, 0xfd];
/// A file of text is decoded in memory. BigQuery divides its exports at a quarter of this.
const MAX_TEXT_BYTES: u64 = 4 << 30;

/// Exports often have no ending, so the first bytes tell the format.
pub fn read_table(path: &Path, visit: &mut CellVisitor<'_>) -> anyhow::Result<()> {
    let mut start = Vec::new();
    File::open(path)?.take(PARQUET_MAGIC.len() as u64).read_to_end(&mut start)?;
    let file = File::open(path)?;
    if start == PARQUET_MAGIC {
        return read_parquet(file, visit);
    }

    let reader: Box<dyn Read> = if start.starts_with(GZIP_MAGIC) {
        Box::new(flate2::read::MultiGzDecoder::new(file))
    } else if start == ZSTD_MAGIC {
        Box::new(zstd::Decoder::new(file)?)
    } else {
        Box::new(file)
    };
    let mut bytes = Vec::new();
    if reader.take(MAX_TEXT_BYTES).read_to_end(&mut bytes)? as u64 == MAX_TEXT_BYTES {
        bail!("it has over {} GiB of text; divide it", MAX_TEXT_BYTES >> 30);
    }
    let text = settings::decode_text(&bytes)?;
    drop(bytes);
    read_csv(&text, visit)
}

fn read_csv(text: &str, visit: &mut CellVisitor<'_>) -> anyhow::Result<()> {
    let header = text.trim_start().lines().next().unwrap_or_default();
    let delimiter = (*b"|;\t,").into_iter().max_by_key(|one| header.bytes().filter(|byte| byte == one).count());
    let mut builder = csv::ReaderBuilder::new();
    let mut reader = builder.has_headers(false).delimiter(delimiter.unwrap_or(b',')).from_reader(text.as_bytes());
    let mut record = csv::StringRecord::new();
    while reader.read_record(&mut record)? {
        // Spreadsheets write such rows below their last one.
        if record.iter().all(str::is_empty) {
            continue;
        }
        let line = record.position().map_or(0, csv::Position::line);
        visit(&Vec::from_iter(&record)).with_context(|| format!("line {line}"))?;
    }
    Ok(())
}

fn read_parquet(file: File, visit: &mut CellVisitor<'_>) -> anyhow::Result<()> {
    let reader = SerializedFileReader::new(file)?;
    let columns = reader.metadata().file_metadata().schema().get_fields();
    if let Some(nested) = columns.iter().find(|column| !column.is_primitive()) {
        bail!("the column {} is nested; export its fields as columns", nested.name());
    }
    visit(&Vec::from_iter(columns.iter().map(|column| column.name())))?;

    for (index, row) in reader.get_row_iter(None)?.enumerate() {
        let row = row?;
        let cells = Vec::from_iter(row.get_column_iter().map(|(_, field)| format_field(field)));
        visit(&Vec::from_iter(cells.iter().map(|cell| &**cell))).with_context(|| format!("row {}", index + 1))?;
    }
    Ok(())
}

fn format_field(field: &Field) -> Cow<'_, str> {
    match field {
        Field::Null => "".into(),
        Field::Str(text) => text.into(),
        // ClickHouse does not mark its strings as text.
        Field::Bytes(bytes) => String::from_utf8_lossy(bytes.data()),
        Field::Date(day) => (i64::from(*day) * 86_400).to_string().into(),
        Field::TimestampMillis(time) | Field::TimestampMicros(time) => time.to_string().into(),
        Field::Float(number) => number.to_string().into(),
        Field::Double(number) => number.to_string().into(),
        Field::Decimal(_) => {
            let text = field.to_string();
            text.split_once('.')
                .filter(|(_, fraction)| fraction.bytes().all(|digit| digit == b'0'))
                .map_or(&*text, |(whole, _)| whole)
                .to_owned()
                .into()
        }
        other => other.to_string().into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    #[test]
    fn compressed_text_reads_like_plain_text() {
        let text = b"day;total\r\n2026-03-01;7\r\n";
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gzip.write_all(text).expect("compressed");
        let zstd = zstd::encode_all(&text[..], 1).expect("compressed");

        for bytes in [text.to_vec(), gzip.finish().expect("compressed"), zstd] {
            let file = tempfile::NamedTempFile::new().expect("a file");
            std::fs::write(&file, bytes).expect("written");
            let mut rows = Vec::new();
            let mut add_row = |cells: &[&str]| {
                rows.push(cells.join(" "));
                Ok(())
            };
            read_table(file.path(), &mut add_row).expect("read");
            assert_eq!(rows, ["day total", "2026-03-01 7"]);
        }
    }
}
