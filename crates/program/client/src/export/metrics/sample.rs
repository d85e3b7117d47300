//! Samples as rows of a Parquet file.

use crate::export::parquet_table::{LeafColumn, TableRow};
use eval::histogram::{NativeHistogram, buckets::HistogramBucket};
use model::{Histogram, Labels, labels::METRIC_NAME, rows::STALE_NAN_BITS};
use parquet::data_type::ByteArray;
use std::sync::Arc;

/// The name and labels that all samples of a series share.
#[derive(Debug)]
pub struct SampleSeries {
    name: ByteArray,
    /// Without the metric name.
    labels: Vec<(ByteArray, ByteArray)>,
}

#[derive(Debug)]
pub struct ExportedSample {
    series: Arc<SampleSeries>,
    /// Unix milliseconds.
    time: i64,
    value: ExportedValue,
}

#[derive(Debug)]
enum ExportedValue {
    Float(f64),
    Histogram(Box<BucketedHistogram>),
    /// A staleness marker.
    Stale,
}

/// A native histogram with explicit bucket bounds.
#[derive(Debug)]
struct BucketedHistogram {
    count: f64,
    sum: f64,
    buckets: Vec<HistogramBucket>,
}

impl SampleSeries {
    pub fn new(labels: &Labels) -> SampleSeries {
        let text = |text: &str| ByteArray::from(text);
        let others = labels.iter().filter(|(name, _)| *name != METRIC_NAME);
        SampleSeries {
            name: text(labels.metric_name()),
            labels: others.map(|(name, value)| (text(name), text(value))).collect(),
        }
    }
}

impl ExportedSample {
    pub fn float(series: &Arc<SampleSeries>, time: i64, value: f64) -> ExportedSample {
        let value = if value.to_bits() == STALE_NAN_BITS { ExportedValue::Stale } else { ExportedValue::Float(value) };
        ExportedSample { series: series.clone(), time, value }
    }

    pub fn histogram(series: &Arc<SampleSeries>, time: i64, value: &Histogram) -> ExportedSample {
        let value = if value.sum.to_bits() == STALE_NAN_BITS {
            ExportedValue::Stale
        } else {
            let buckets = NativeHistogram::from_model(value).buckets();
            ExportedValue::Histogram(Box::new(BucketedHistogram { count: value.count, sum: value.sum, buckets }))
        };
        ExportedSample { series: series.clone(), time, value }
    }

    fn float_value(&self) -> Option<f64> {
        if let ExportedValue::Float(value) = self.value { Some(value) } else { None }
    }

    fn histogram_value(&self) -> Option<&BucketedHistogram> {
        if let ExportedValue::Histogram(histogram) = &self.value { Some(histogram) } else { None }
    }

    /// Returns how many of the optional columns around the list of buckets are present, and one number of each bucket.
    fn bucket_values(&self, number: fn(&HistogramBucket) -> f64) -> (i16, impl Iterator<Item = f64>) {
        let histogram = self.histogram_value();
        let buckets = histogram.into_iter().flat_map(|histogram| &histogram.buckets);
        (i16::from(histogram.is_some()), buckets.map(number))
    }
}

impl TableRow for ExportedSample {
    const NAME: &'static str = "samples";

    const SCHEMA: &'static str = "message samples {
        required int64 timestamp (TIMESTAMP(MILLIS,true));
        required binary name (STRING);
        optional double value;
        required group labels (MAP) {
            repeated group key_value { required binary key (STRING); required binary value (STRING); } }
        optional group histogram {
            required double count;
            required double sum;
            required group buckets (LIST) {
                repeated group list { required group element {
                    required double lower; required double upper; required double count; } } } }
    }";

    const LEAF_COLUMNS: &'static [LeafColumn<ExportedSample>] = &[
        LeafColumn::Int(|sample, cells| cells.push(sample.time)),
        LeafColumn::Text(|sample, cells| cells.push(sample.series.name.clone())),
        LeafColumn::Double(|sample, cells| cells.push_optional(sample.float_value())),
        LeafColumn::Text(|sample, cells| cells.push_list(0, sample.series.labels.iter().map(|(name, _)| name.clone()))),
        LeafColumn::Text(|sample, cells| {
            cells.push_list(0, sample.series.labels.iter().map(|(_, value)| value.clone()))
        }),
        LeafColumn::Double(|sample, cells| {
            cells.push_optional(sample.histogram_value().map(|histogram| histogram.count))
        }),
        LeafColumn::Double(|sample, cells| {
            cells.push_optional(sample.histogram_value().map(|histogram| histogram.sum))
        }),
        LeafColumn::Double(|sample, cells| {
            let (around, lower) = sample.bucket_values(|bucket| bucket.lower);
            cells.push_list(around, lower);
        }),
        LeafColumn::Double(|sample, cells| {
            let (around, upper) = sample.bucket_values(|bucket| bucket.upper);
            cells.push_list(around, upper);
        }),
        LeafColumn::Double(|sample, cells| {
            let (around, count) = sample.bucket_values(|bucket| bucket.count);
            cells.push_list(around, count);
        }),
    ];

    fn size(&self) -> usize {
        size_of::<ExportedSample>()
            + self.histogram_value().map_or(0, |histogram| 64 + size_of_val(&*histogram.buckets))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::export::parquet_table::{ParquetTable, tests::read_rows};
    use crate::export::target::ExportTarget;
    use model::histogram::BucketSpan;

    #[tokio::test]
    async fn files_have_the_exported_samples() {
        let series = |name: &str| Arc::new(SampleSeries::new(&Labels::from_pairs([(METRIC_NAME, name), ("job", "a")])));
        let up = series("up");
        let took = series("took");
        let histogram = Histogram {
            count: 3.0,
            sum: 4.5,
            positive_spans: vec![BucketSpan { offset: 1, length: 2 }],
            positive: vec![2.0, 1.0],
            ..Histogram::default()
        };
        let end = f64::from_bits(STALE_NAN_BITS);
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("samples.parquet");
        let mut table = ParquetTable::new(ExportTarget::new(&path, false).expect("a file"), Vec::new());
        let rows = [
            ExportedSample::float(&up, 1000, 1.0),
            ExportedSample::float(&up, 2000, f64::NAN),
            ExportedSample::float(&up, 3000, end),
            ExportedSample::histogram(&took, 1000, &histogram),
            ExportedSample::histogram(&took, 2000, &Histogram::default()),
            ExportedSample::histogram(&took, 3000, &Histogram { sum: end, ..histogram.clone() }),
        ];
        table.add_rows(rows).await.expect("added");
        table.finish().await.expect("written").persist().expect("kept");
        let row = |second: u32, name: &str, value: &str, histogram: &str| {
            format!(
                "{{timestamp: 1970-01-01 00:00:0{second}.000 +00:00, name: \"{name}\", value: {value}, \
                 labels: {{\"job\" -> \"a\"}}, histogram: {histogram}}}"
            )
        };
        let buckets = "[{lower: 1.0, upper: 2.0, count: 2.0}, {lower: 2.0, upper: 4.0, count: 1.0}]";
        assert_eq!(
            read_rows(&path),
            [
                row(1, "up", "1.0", "null"),
                row(2, "up", "NaN", "null"),
                row(3, "up", "null", "null"),
                row(1, "took", "null", &format!("{{count: 3.0, sum: 4.5, buckets: {buckets}}}")),
                row(2, "took", "null", "{count: 0E0, sum: 0E0, buckets: []}"),
                row(3, "took", "null", "null"),
            ]
        );
    }
}
