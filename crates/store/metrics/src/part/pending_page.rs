//! Keeps the series of a page until their encoding was read back.

use super::encoder::PartCompressors;
use super::page_layout::TimeVectors;
use super::page_reader::{PageBuffers, PageCaching, PageReader};
use super::page_writer::{PageEntry, PageWriter};
use super::series_iter::SeriesProjection;
use crate::error::{MetricStoreError, changed, corrupt};
use block::EncodingForm;
use bytes::Bytes;
use hashbrown::HashMap;
use model::{SeriesSamples, SharedTimes, Signal, TimeRange};
use std::sync::Arc;

#[derive(Default)]
pub struct PendingPage {
    series: Vec<PendingPageSeries>,
    vectors: PendingVectors,
    samples: usize,
    memory_bytes: usize,
    writer: PageWriter,
    buffers: PageBuffers,
}

struct PendingPageSeries {
    samples: SeriesSamples,
    /// The numbers of its time vectors.
    times: Option<u32>,
    histogram_times: Option<u32>,
}

/// The time vectors that the page refers to, by number. Their own pages may not be written yet.
#[derive(Default)]
struct PendingVectors(HashMap<u32, Arc<[i64]>>);

impl PendingPage {
    pub fn samples(&self) -> usize {
        self.samples
    }

    pub fn memory_bytes(&self) -> usize {
        self.memory_bytes
    }

    /// Adds the next series. `times` and `histogram_times` are the numbers of its time vectors, if it has such samples.
    pub fn push(&mut self, series: &SeriesSamples, times: Option<u32>, histogram_times: Option<u32>) {
        let mut samples = SeriesSamples {
            values: series.values.clone(),
            starts: series.starts.clone(),
            histograms: series.histograms.clone(),
            ..SeriesSamples::default()
        };
        if let Some(number) = times {
            let vector = self.vectors.0.entry(number).or_insert_with(|| series.times[..].into());
            samples.times = SharedTimes::shared(vector, 0..vector.len());
        }
        if let Some(number) = histogram_times {
            self.vectors.0.entry(number).or_insert_with(|| series.histograms.iter().map(|h| h.time).collect());
        }

        // A series that has only exemplars counts as one sample, to limit the size of the page.
        self.samples += (series.times.len() + series.histograms.len()).max(1);
        self.memory_bytes += samples.memory_bytes();
        self.series.push(PendingPageSeries { samples, times, histogram_times });
    }

    /// Appends the page to `out`, unless it is empty.
    pub fn flush(
        &mut self,
        compressors: &mut PartCompressors,
        out: &mut Vec<u8>,
    ) -> Result<Option<PageEntry>, MetricStoreError> {
        if self.series.is_empty() {
            return Ok(None);
        }
        let (entry, page) = block::encode_with_fallback(Signal::Metrics, |form| self.encode(form, compressors))?;
        out.extend_from_slice(&page);

        self.series.clear();
        self.vectors.0.clear();
        self.samples = 0;
        self.memory_bytes = 0;
        Ok(Some(entry))
    }

    fn encode(
        &mut self,
        form: EncodingForm,
        compressors: &mut PartCompressors,
    ) -> Result<(PageEntry, Bytes), MetricStoreError> {
        self.writer.start(form);
        for series in &self.series {
            self.writer.push(&series.samples, series.times, series.histogram_times);
        }
        let (entry, page) = self.writer.finish(&mut compressors.frames, &mut compressors.numbers)?;
        self.read_back(&page)?;
        Ok((entry, page))
    }

    fn read_back(&mut self, page: &Bytes) -> Result<(), MetricStoreError> {
        let count = self.series.len() as u32;
        let buffers = std::mem::take(&mut self.buffers);
        let mut reader = PageReader::open(page, count, buffers, PageCaching::default(), &mut self.vectors)?;
        for (position, series) in (0..count).zip(&self.series) {
            let read = reader.read_series(position, TimeRange::ALL, &SeriesProjection::default(), &mut self.vectors)?;
            if !have_same_samples(&read, &series.samples) {
                return changed("samples");
            }
        }
        self.buffers = reader.into_buffers();
        Ok(())
    }
}

impl TimeVectors for PendingVectors {
    fn get(&mut self, number: u32) -> Result<Arc<[i64]>, MetricStoreError> {
        self.0.get(&number).cloned().map_or_else(|| corrupt("a series refers to an unknown time vector"), Ok)
    }

    fn time_count(&mut self, number: u32) -> Result<usize, MetricStoreError> {
        Ok(self.get(number)?.len())
    }
}

/// Compares floats by their bits.
fn have_same_samples(a: &SeriesSamples, b: &SeriesSamples) -> bool {
    // A start timestamp of 0 means none.
    let lacks_starts = |series: &SeriesSamples| series.starts.iter().all(|start| *start == 0);
    a.times[..] == b.times[..]
        && a.values.iter().map(|value| value.to_bits()).eq(b.values.iter().map(|value| value.to_bits()))
        && (a.starts == b.starts || lacks_starts(a) && lacks_starts(b))
        && a.histograms == b.histograms
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::rows::HistogramSample;

    #[test]
    fn every_change_of_a_sample_is_found() {
        let series = SeriesSamples {
            times: vec![1, 2].into(),
            values: vec![0.0, f64::NAN],
            starts: vec![0, 1],
            histograms: vec![HistogramSample { time: 3, start: 1, value: Arc::default() }],
            ..SeriesSamples::default()
        };
        let changes: [fn(&mut SeriesSamples); 7] = [
            |series| series.times.to_mut()[0] = 0,
            |series| series.values[0] = -0.0,
            |series| series.values[1] = f64::from_bits(model::rows::STALE_NAN_BITS),
            |series| series.values.truncate(1),
            |series| series.starts.clear(),
            |series| series.histograms[0].start = 0,
            |series| Arc::make_mut(&mut series.histograms[0].value).sum = -0.0,
        ];
        assert!(have_same_samples(&series, &series));
        for (number, change) in changes.iter().enumerate() {
            let mut other = series.clone();
            change(&mut other);
            assert!(!have_same_samples(&series, &other), "change {number}");
        }
    }
}
