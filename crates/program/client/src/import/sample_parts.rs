//! Encodes the series of a window. Ouro orders series differently than Prometheus, so they are sorted in batches while
//! they are still compressed.

use super::upload::WindowUpload;
use metrics::{MetricEncoder, MetricStoreSettings, compare_labels, label_foreign_series};
use model::TimeRange;
use tsdb::{SeriesDecoder, SourceSeries};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// About 30 million samples.
const BATCH_BYTES: usize = 48 << 20;
/// Histograms can take more space in a part than in their chunks.
const MAX_PART_BYTES: usize = 32 << 20;

pub struct SampleParts<'u, 'a> {
    upload: &'u mut WindowUpload<'a>,
    decoder: SeriesDecoder,
    batch: Vec<SourceSeries>,
    batch_bytes: usize,
}

impl<'u, 'a> SampleParts<'u, 'a> {
    pub fn new(range: TimeRange, upload: &'u mut WindowUpload<'a>) -> SampleParts<'u, 'a> {
        SampleParts { upload, decoder: SeriesDecoder::new(range), batch: Vec::new(), batch_bytes: 0 }
    }

    pub async fn add_series(&mut self, mut series: SourceSeries) -> anyhow::Result<()> {
        let target = &self.upload.target;
        series.labels = label_foreign_series(target.redact_labels(target.args.edit_labels(series.labels)));
        // The copies of a series stay together, so that their repeated samples are found.
        let is_copy = self.batch.last().is_some_and(|last| last.labels == series.labels);
        let limit = if is_copy { 2 * BATCH_BYTES } else { BATCH_BYTES };
        if self.batch_bytes >= limit {
            self.encode_batch().await?;
        }
        self.batch_bytes += series.memory_bytes();
        self.batch.push(series);
        Ok(())
    }

    pub async fn finish(mut self) -> anyhow::Result<()> {
        self.encode_batch().await?;
        self.upload.read_rows = self.decoder.read_samples;
        for (origin, error) in self.decoder.damage {
            self.upload.report_error(&origin, error);
        }
        Ok(())
    }

    async fn encode_batch(&mut self) -> anyhow::Result<()> {
        let mut batch = std::mem::take(&mut self.batch);
        self.batch_bytes = 0;
        batch.sort_by(|a, b| compare_labels(&a.labels, &b.labels));

        let mut rest = batch.chunk_by(|a, b| a.labels == b.labels).peekable();
        while rest.peek().is_some() {
            let mut encoder = MetricEncoder::new(&MetricStoreSettings::default())?;
            while let Some(copies) = rest.next_if(|_| encoder.encoded_bytes() < MAX_PART_BYTES) {
                let mut series = self.decoder.decode(copies);
                self.upload.target.expired.remove_from_series(&mut series);
                if !series.is_empty() {
                    encoder.push(&series, &[])?;
                }
            }
            let part = encoder.finish(self.upload.target.tenant.clone())?;
            let id = part.sections.iter().fold(0, |hash, (_, data)| xxh3_64_with_seed(data, hash));
            self.upload.add_part(part, id).await?;
        }
        Ok(())
    }
}
