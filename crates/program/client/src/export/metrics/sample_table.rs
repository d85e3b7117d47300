//! The tables that stored samples can be written to.

use super::sample::{ExportedSample, SampleSeries};
use crate::export::label_table::LabelTable;
use crate::export::parquet_table::ParquetTable;
use anyhow::bail;
use model::Labels;
use model::rows::STALE_NAN_BITS;
use std::sync::Arc;
use wire::prometheus::chunk::ChunkSamples;

pub trait SampleTable {
    /// Returns the number of rows added.
    fn count(&self) -> u64;

    async fn add_chunks(&mut self, labels: &Labels, chunks: Vec<ChunkSamples>) -> anyhow::Result<()>;
}

impl SampleTable for ParquetTable<ExportedSample> {
    fn count(&self) -> u64 {
        ParquetTable::count(self)
    }

    async fn add_chunks(&mut self, labels: &Labels, chunks: Vec<ChunkSamples>) -> anyhow::Result<()> {
        let series = Arc::new(SampleSeries::new(labels));
        let mut rows = Vec::new();
        for chunk in chunks {
            match chunk {
                ChunkSamples::Floats(samples) => {
                    rows.extend(samples.iter().map(|(time, value)| ExportedSample::float(&series, *time, *value)));
                }
                ChunkSamples::Histograms(samples) => {
                    rows.extend(samples.iter().map(|(time, value)| ExportedSample::histogram(&series, *time, value)));
                }
            }
        }
        self.add_rows(rows).await
    }
}

/// Leaves out staleness markers.
impl SampleTable for LabelTable {
    fn count(&self) -> u64 {
        LabelTable::count(self)
    }

    async fn add_chunks(&mut self, labels: &Labels, chunks: Vec<ChunkSamples>) -> anyhow::Result<()> {
        for chunk in chunks {
            let ChunkSamples::Floats(mut samples) = chunk else {
                bail!("{labels} has native histograms; export them with --parquet");
            };
            samples.retain(|(_, value)| value.to_bits() != STALE_NAN_BITS);
            self.add_series(labels, &samples)?;
        }
        Ok(())
    }
}
