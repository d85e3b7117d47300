//! A table with a column for each label, then `time` and `value`, as CSV or Parquet.
//!
//! The columns are known only after the last series, so the rows wait in a temporary file.

use super::parquet_table::{
    ColumnCells, MAX_GROUP_BYTES, MAX_GROUP_ROWS, ParquetWriter, write_column, writer_properties,
};
use super::target::{ExportTarget, ExportWriter};
use anyhow::{Context, ensure};
use encoding::csv::csv_text;
use model::Labels;
use parquet::basic::{LogicalType, Repetition, Type as PhysicalType};
use parquet::data_type::{ByteArray, ByteArrayType, DoubleType, Int64Type};
use parquet::schema::parser::parse_message_type;
use parquet::schema::types::Type;
use printing::format_time;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, BufWriter, Seek, Write};
use std::sync::Arc;

const MAX_LABEL_COLUMNS: usize = 1000;
const SAMPLE_COLUMNS: [&str; 2] = ["time", "value"];
const SAMPLE_SCHEMA: &str = "message rows { required int64 time (TIMESTAMP(MILLIS,true)); required double value; }";

pub enum TableFormat {
    Csv,
    /// With the metadata of the file.
    Parquet(Vec<(String, String)>),
}

pub struct LabelTable {
    target: ExportTarget,
    format: TableFormat,
    /// The place of each label in [`WaitingSeries::values`].
    places: BTreeMap<String, usize>,
    /// A line of JSON for each series.
    waiting: BufWriter<File>,
    count: u64,
}

#[derive(Default, Serialize, Deserialize)]
struct WaitingSeries {
    values: Vec<String>,
    /// Unix milliseconds, and the bits of the value, because JSON has no NaN.
    samples: Vec<(i64, u64)>,
}

struct ExportedLabelColumn {
    title: String,
    place: usize,
}

impl LabelTable {
    pub fn new(target: ExportTarget, format: TableFormat) -> anyhow::Result<LabelTable> {
        let waiting = BufWriter::new(target.create_scratch_file().context("cannot create a temporary file")?);
        Ok(LabelTable { target, format, places: BTreeMap::new(), waiting, count: 0 })
    }

    /// Returns the number of rows added.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Times are in Unix milliseconds.
    pub fn add_series(&mut self, labels: &Labels, samples: &[(i64, f64)]) -> anyhow::Result<()> {
        if samples.is_empty() {
            return Ok(());
        }

        let mut series = WaitingSeries::default();
        for (name, value) in labels.iter() {
            if !self.places.contains_key(name) {
                self.places.insert(name.to_owned(), self.places.len());
            }
            series.values.resize(self.places.len(), String::new());
            series.values[self.places[name]] = value.to_owned();
        }
        ensure!(
            self.places.len() <= MAX_LABEL_COLUMNS,
            "the series have more than {MAX_LABEL_COLUMNS} different labels; choose some with sum by (…)"
        );

        series.samples.extend(samples.iter().map(|(time, value)| (*time, value.to_bits())));
        serde_json::to_writer(&mut self.waiting, &series)?;
        self.waiting.write_all(b"\n")?;
        self.count += samples.len() as u64;
        Ok(())
    }

    /// Writes the whole table. It yields often, so that a signal can end it.
    pub async fn finish(self) -> anyhow::Result<ExportTarget> {
        let columns = self.label_columns();
        let mut waiting = BufReader::new(self.waiting.into_inner()?);
        waiting.rewind()?;
        match self.format {
            TableFormat::Csv => write_csv(self.target.writer(), &columns, waiting).await?,
            TableFormat::Parquet(notes) => {
                let properties = Arc::new(writer_properties(notes));
                let mut file =
                    ParquetWriter::new(self.target.writer(), Arc::new(parquet_schema(&columns)?), properties)?;
                while let Some(batch) = read_batch(&mut waiting).await? {
                    write_row_group(&mut file, &columns, &batch)?;
                }
                file.into_inner()?;
            }
        }
        Ok(self.target)
    }

    fn label_columns(&self) -> Vec<ExportedLabelColumn> {
        let mut columns = Vec::new();
        for (name, place) in &self.places {
            let mut title = name.clone();
            while SAMPLE_COLUMNS.contains(&name.as_str()) && self.places.contains_key(&title) {
                title.insert_str(0, "label_");
            }
            columns.push(ExportedLabelColumn { title, place: *place });
        }
        columns
    }
}

impl WaitingSeries {
    fn label(&self, column: &ExportedLabelColumn) -> Option<&str> {
        self.values.get(column.place).map(String::as_str).filter(|value| !value.is_empty())
    }
}

/// Reads the series of about one row group. Returns `None` at the end.
async fn read_batch(waiting: &mut BufReader<File>) -> anyhow::Result<Option<Vec<WaitingSeries>>> {
    tokio::task::yield_now().await;
    let mut batch = Vec::new();
    let mut line = Vec::new();
    let mut rows = 0;
    let mut bytes = 0;
    while rows < MAX_GROUP_ROWS && bytes < MAX_GROUP_BYTES && waiting.read_until(b'\n', &mut line)? > 0 {
        let series: WaitingSeries = serde_json::from_slice(&line)?;
        rows += series.samples.len();
        bytes += line.len() + size_of_val(series.values.as_slice());
        batch.push(series);
        line.clear();
    }
    Ok(if batch.is_empty() { None } else { Some(batch) })
}

async fn write_csv(
    writer: ExportWriter,
    columns: &[ExportedLabelColumn],
    mut waiting: BufReader<File>,
) -> anyhow::Result<()> {
    let mut file = BufWriter::new(writer);
    for column in columns {
        write!(file, "{},", csv_text(&column.title))?;
    }
    writeln!(file, "{}", SAMPLE_COLUMNS.join(","))?;

    while let Some(batch) = read_batch(&mut waiting).await? {
        for series in batch {
            let cells = columns.iter().map(|column| csv_text(series.label(column).unwrap_or_default()) + ",");
            let labels = String::from_iter(cells);
            for (time, bits) in series.samples {
                writeln!(file, "{labels}{},{}", format_time(time.saturating_mul(1_000_000)), f64::from_bits(bits))?;
            }
        }
    }
    Ok(file.flush()?)
}

fn parquet_schema(columns: &[ExportedLabelColumn]) -> anyhow::Result<Type> {
    let mut fields = Vec::new();
    for column in columns {
        let field = Type::primitive_type_builder(&column.title, PhysicalType::BYTE_ARRAY)
            .with_repetition(Repetition::OPTIONAL)
            .with_logical_type(Some(LogicalType::String));
        fields.push(Arc::new(field.build()?));
    }
    fields.extend_from_slice(parse_message_type(SAMPLE_SCHEMA)?.get_fields());
    Ok(Type::group_type_builder("rows").with_fields(fields).build()?)
}

fn write_row_group(
    file: &mut ParquetWriter,
    columns: &[ExportedLabelColumn],
    batch: &[WaitingSeries],
) -> anyhow::Result<()> {
    let mut group = file.next_row_group()?;
    let samples = Vec::from_iter(batch.iter().flat_map(|series| &series.samples));
    let mut position = 0;
    while let Some(mut writer) = group.next_column()? {
        if let Some(column) = columns.get(position) {
            write_column::<ByteArrayType, _>(&mut writer, batch, |series, cells| push_label(series, column, cells))?;
        } else if position == columns.len() {
            write_column::<Int64Type, _>(&mut writer, &samples, |(time, _), cells| cells.push(*time))?;
        } else {
            write_column::<DoubleType, _>(&mut writer, &samples, |(_, bits), cells| cells.push(f64::from_bits(*bits)))?;
        }
        writer.close()?;
        position += 1;
    }
    group.close()?;
    Ok(())
}

fn push_label(series: &WaitingSeries, column: &ExportedLabelColumn, cells: &mut ColumnCells<ByteArray>) {
    let value = series.label(column).map(ByteArray::from);
    for _ in &series.samples {
        cells.push_optional(value.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::export::parquet_table::tests::read_rows;

    #[tokio::test]
    async fn labels_of_later_series_get_columns_too() {
        let folder = tempfile::tempdir().expect("a folder");
        for (name, format) in [("csv", TableFormat::Csv), ("parquet", TableFormat::Parquet(Vec::new()))] {
            let target = ExportTarget::new(&folder.path().join(name), false).expect("a file");
            let mut table = LabelTable::new(target, format).expect("a table");
            table.add_series(&Labels::from_pairs([("value", "-1")]), &[(0, 5e9), (1500, f64::NAN)]).expect("added");
            table.add_series(&Labels::from_pairs([("a b", "=\"x\",\n")]), &[(0, 0.5)]).expect("added");
            table.finish().await.expect("written").persist().expect("kept");
        }

        assert_eq!(
            std::fs::read_to_string(folder.path().join("csv")).expect("read"),
            "a b,label_value,time,value\n,-1,1970-01-01T00:00:00Z,5000000000\n,-1,1970-01-01T00:00:01.5Z,NaN\n\
             \"'=\"\"x\"\",\n\",,1970-01-01T00:00:00Z,0.5\n"
        );
        assert_eq!(
            read_rows(&folder.path().join("parquet"))[1..],
            [
                "{a b: null, label_value: \"-1\", time: 1970-01-01 00:00:01.500 +00:00, value: NaN}",
                "{a b: \"=\"x\",\n\", label_value: null, time: 1970-01-01 00:00:00.000 +00:00, value: 0.5}",
            ]
        );
    }
}
