//! Writes rows to a Parquet file. A full row group is written while the next one is collected.

use super::target::{ExportTarget, ExportWriter};
use anyhow::Context;
use parquet::basic::{Compression, Encoding, ZstdLevel};
use parquet::data_type::{ByteArray, ByteArrayType, DataType, DoubleType, Int64Type};
use parquet::errors::ParquetError;
use parquet::file::metadata::KeyValue;
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::{SerializedColumnWriter, SerializedFileWriter};
use parquet::schema::parser::parse_message_type;
use std::sync::Arc;
use tokio::task::{JoinHandle, spawn_blocking};

/// Maximum number of rows in a row group. Readers distribute row groups over their threads.
pub const MAX_GROUP_ROWS: usize = 1 << 17;
/// Approximate maximum size of a row group in memory, in bytes.
pub const MAX_GROUP_BYTES: usize = 64 << 20;
/// Rows that are passed to the encoder at once.
const BATCH_ROWS: usize = 1024;

/// The row type of a file.
pub trait TableRow: Send + 'static {
    /// The name of the rows in messages.
    const NAME: &'static str;
    /// The columns in Parquet's schema language.
    const SCHEMA: &'static str;
    /// Returns the cells of each leaf column, in the order of the schema.
    const LEAF_COLUMNS: &'static [LeafColumn<Self>];

    /// Returns the approximate size in memory, in bytes.
    fn size(&self) -> usize;
}

pub enum LeafColumn<R: ?Sized> {
    Int(fn(&R, &mut ColumnCells<i64>)),
    Double(fn(&R, &mut ColumnCells<f64>)),
    Text(fn(&R, &mut ColumnCells<ByteArray>)),
}

/// The cells of one column for some rows, as Parquet encodes them: the values, and for each cell its definition level
/// (how many of the optional and repeated columns around it are present) and its repetition level (whether it
/// continues a list).
pub struct ColumnCells<T> {
    values: Vec<T>,
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
}

impl<T> ColumnCells<T> {
    fn new() -> ColumnCells<T> {
        ColumnCells { values: Vec::new(), definitions: Vec::new(), repetitions: Vec::new() }
    }

    fn clear(&mut self) {
        self.values.clear();
        self.definitions.clear();
        self.repetitions.clear();
    }

    /// Adds the value of a required column.
    pub fn push(&mut self, value: T) {
        self.push_list(-1, [value]);
    }

    pub fn push_optional(&mut self, value: Option<T>) {
        self.push_list(0, value);
    }

    /// Adds the elements of a list. `around` is the number of optional columns around it, all of which are present.
    pub fn push_list(&mut self, around: i16, values: impl IntoIterator<Item = T>) {
        let before = self.values.len();
        self.values.extend(values);
        let count = self.values.len() - before;
        self.definitions.resize(self.definitions.len() + count.max(1), around + i16::from(count > 0));
        self.repetitions.push(0);
        self.repetitions.resize(self.definitions.len(), 1);
    }
}

pub type ParquetWriter = SerializedFileWriter<ExportWriter>;

/// A Parquet file that is being written.
pub struct ParquetTable<R> {
    /// Stays out of the encoding task, which cannot be cancelled and would keep the file of a failed export.
    target: ExportTarget,
    rows: Vec<R>,
    /// Size of `rows` in bytes.
    size: usize,
    count: u64,
    /// Returns the file once the previous row group is written.
    file: JoinHandle<Result<ParquetWriter, ParquetError>>,
}

impl<R: TableRow> ParquetTable<R> {
    /// Starts a file with key-value metadata.
    pub fn new(target: ExportTarget, notes: Vec<(String, String)>) -> ParquetTable<R> {
        let writer = target.writer();
        let file = spawn_blocking(move || {
            let columns = Arc::new(parse_message_type(R::SCHEMA)?);
            SerializedFileWriter::new(writer, columns, Arc::new(writer_properties(notes)))
        });
        ParquetTable { target, rows: Vec::new(), size: 0, count: 0, file }
    }

    /// Returns the number of rows added.
    pub fn count(&self) -> u64 {
        self.count
    }

    pub async fn add_rows(&mut self, rows: impl IntoIterator<Item = R>) -> anyhow::Result<()> {
        for row in rows {
            self.size += row.size();
            self.count += 1;
            self.rows.push(row);
            if self.rows.len() >= MAX_GROUP_ROWS || self.size >= MAX_GROUP_BYTES {
                self.write_group().await?;
            }
        }
        Ok(())
    }

    /// Starts writing the collected rows, after the previous row group is written.
    async fn write_group(&mut self) -> anyhow::Result<()> {
        let file = (&mut self.file).await?.context("cannot write")?;
        let rows = std::mem::take(&mut self.rows);
        self.size = 0;
        self.file = spawn_blocking(move || encode_group(file, &rows));
        Ok(())
    }

    /// Writes the remaining rows and the footer.
    pub async fn finish(mut self) -> anyhow::Result<ExportTarget> {
        if !self.rows.is_empty() {
            self.write_group().await?;
        }
        self.file.await?.context("cannot write")?.into_inner()?;
        Ok(self.target)
    }
}

pub fn writer_properties(notes: Vec<(String, String)>) -> WriterProperties {
    let notes = notes.into_iter().map(|(name, value)| KeyValue::new(name, value)).collect();
    let mut properties = WriterProperties::builder()
        .set_created_by(concat!("ouro ", env!("CARGO_PKG_VERSION")).into())
        .set_compression(Compression::ZSTD(ZstdLevel::default()))
        .set_key_value_metadata(Some(notes))
        .set_column_encoding("timestamp".into(), Encoding::DELTA_BINARY_PACKED)
        .set_column_dictionary_enabled("timestamp".into(), false)
        .set_statistics_enabled(EnabledStatistics::None);
    // Readers use minimum and maximum values to skip pages.
    for column in ["timestamp", "time", "name", "value"] {
        properties = properties.set_column_statistics_enabled(column.into(), EnabledStatistics::Page);
    }
    properties.build()
}

fn encode_group<R: TableRow>(mut file: ParquetWriter, rows: &[R]) -> Result<ParquetWriter, ParquetError> {
    let mut group = file.next_row_group()?;
    for leaf in R::LEAF_COLUMNS {
        let Some(mut column) = group.next_column()? else { break };
        match leaf {
            LeafColumn::Int(fill) => write_column::<Int64Type, R>(&mut column, rows, *fill)?,
            LeafColumn::Double(fill) => write_column::<DoubleType, R>(&mut column, rows, *fill)?,
            LeafColumn::Text(fill) => write_column::<ByteArrayType, R>(&mut column, rows, *fill)?,
        }
        column.close()?;
    }
    group.close()?;
    Ok(file)
}

pub fn write_column<T: DataType, R>(
    column: &mut SerializedColumnWriter<'_>,
    rows: &[R],
    fill: impl Fn(&R, &mut ColumnCells<T::T>),
) -> Result<(), ParquetError> {
    let mut cells = ColumnCells::new();
    for rows in rows.chunks(BATCH_ROWS) {
        cells.clear();
        rows.iter().for_each(|row| fill(row, &mut cells));
        column.typed::<T>().write_batch(&cells.values, Some(&cells.definitions), Some(&cells.repetitions))?;
    }
    Ok(())
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use crate::export::metrics::ExportedSample;
    use parquet::file::reader::{FileReader, SerializedFileReader};
    use std::path::Path;

    /// Returns all rows as text, using the reader of the `parquet` crate.
    pub fn read_rows(path: &Path) -> Vec<String> {
        let file = std::fs::File::open(path).expect("a file");
        let reader = SerializedFileReader::new(file).expect("it is whole");
        let rows = reader.get_row_iter(None).expect("rows");
        rows.map(|row| row.expect("a row").to_string()).collect()
    }

    #[test]
    fn a_dropped_table_leaves_no_file_while_its_encoder_is_busy() {
        let folder = tempfile::tempdir().expect("a folder");
        let runtime = tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).build().expect("a runtime");
        let _context = runtime.enter();
        // Occupies the only thread until the test ends.
        let (_release, released) = std::sync::mpsc::sync_channel::<()>(0);
        spawn_blocking(move || released.recv());

        let target = ExportTarget::new(&folder.path().join("a"), false).expect("a file");
        drop(ParquetTable::<ExportedSample>::new(target, Vec::new()));
        assert_eq!(std::fs::read_dir(folder.path()).expect("read").count(), 0);
    }
}
