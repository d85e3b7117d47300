//! Encodes one tenant's samples as a part of a segment or block.

use super::directory::PartDirectory;
use super::extras::PartExtras;
use super::frame::FrameWriter;
use super::label_columns::LabelColumnsWriter;
use super::numbers::NumberEncoder;
use super::page_writer::{PageEntry, PageWriter};
use super::section;
use super::time_vectors::TimesWriter;
use crate::error::MetricStoreError;
use crate::series_order::compare_labels;
use crate::settings::MetricStoreSettings;
use block::TenantPart;
use bytes::Bytes;
use model::{Exemplar, Labels, MetricMetadata, SeriesSamples, TenantId, TimeRange};
use std::cmp::Ordering;

/// Size of a sample before it is encoded: a time and a value.
pub const RAW_SAMPLE_BYTES: u64 = 16;
/// A page ends early at the end of a metric once it has one in this many of its samples.
const EARLY_END_DIVISOR: usize = 2;

/// Encodes series page by page. They must come in the order of [`compare_labels`]. In memory are the encoded pages and
/// the labels of all series.
pub struct MetricEncoder {
    settings: MetricStoreSettings,
    compressors: PartCompressors,
    page: PageWriter,
    times: TimesWriter,
    columns: LabelColumnsWriter,
    extras: PartExtras,
    pages: Vec<PageEntry>,
    page_bytes: Vec<u8>,
    last: Option<Labels>,
    series: u32,
    rows: u64,
    covered: TimeRange,
}

/// Compressors, reused for the next part.
pub struct PartCompressors {
    frames: FrameWriter,
    numbers: NumberEncoder,
}

impl PartCompressors {
    pub fn new(settings: &MetricStoreSettings) -> Result<PartCompressors, MetricStoreError> {
        Ok(PartCompressors {
            frames: FrameWriter::new(settings.zstd_level)?,
            numbers: NumberEncoder::new(settings.number_level),
        })
    }
}

impl MetricEncoder {
    pub fn new(settings: &MetricStoreSettings) -> Result<MetricEncoder, MetricStoreError> {
        Ok(MetricEncoder::with_compressors(PartCompressors::new(settings)?, settings))
    }

    pub(crate) fn with_compressors(compressors: PartCompressors, settings: &MetricStoreSettings) -> MetricEncoder {
        MetricEncoder {
            settings: *settings,
            compressors,
            page: PageWriter::default(),
            times: TimesWriter::default(),
            columns: LabelColumnsWriter::default(),
            extras: PartExtras::default(),
            pages: Vec::new(),
            page_bytes: Vec::new(),
            last: None,
            series: 0,
            rows: 0,
            covered: TimeRange::EMPTY,
        }
    }

    /// Adds a series with its exemplars. Samples must be sorted by time.
    ///
    /// # Errors
    /// The series does not sort after the one before, or cannot be compressed.
    pub fn push(&mut self, series: &SeriesSamples, exemplars: &[Exemplar]) -> Result<(), MetricStoreError> {
        let labels = series.labels();
        if let Some(last) = &self.last {
            if compare_labels(last, &labels) != Ordering::Less {
                return Err(MetricStoreError::OutOfOrder { labels, before: last.clone() });
            }
            let ends = self.page.samples() >= self.settings.page_samples
                || (self.page.samples() >= self.settings.page_samples / EARLY_END_DIVISOR
                    && last.metric_name() != labels.metric_name());
            if ends {
                self.flush_page()?;
            }
        }
        let PartCompressors { frames, numbers } = &mut self.compressors;
        let times = match &series.times[..] {
            [] => None,
            times => Some(self.times.add_vector(times, frames, numbers)?),
        };
        let histogram_times = if series.histograms.is_empty() {
            None
        } else {
            let times: Vec<i64> = series.histograms.iter().map(|h| h.time).collect();
            Some(self.times.add_vector(&times, frames, numbers)?)
        };
        self.page.push(series, times, histogram_times);
        for time in [series.times.first(), series.times.last()].into_iter().flatten() {
            self.covered.include(*time);
        }
        for sample in [series.histograms.first(), series.histograms.last()].into_iter().flatten() {
            self.covered.include(sample.time);
        }
        if !exemplars.is_empty() {
            let mut exemplars = exemplars.to_vec();
            exemplars.sort_by_key(|exemplar| exemplar.time);
            self.extras.exemplars.push((self.series, exemplars));
        }
        self.columns.push(&labels);
        self.last = Some(labels);
        self.series += 1;
        self.rows += (series.times.len() + series.histograms.len()) as u64;
        Ok(())
    }

    /// Adds the metadata of a metric family.
    pub fn push_metadata(&mut self, metadata: MetricMetadata) {
        self.extras.metadata.push(metadata);
    }

    /// Size of the samples so far, before they are encoded.
    pub(crate) fn raw_bytes(&self) -> u64 {
        self.rows * RAW_SAMPLE_BYTES
    }

    /// Encoded size so far, without labels and unfinished pages.
    pub fn encoded_bytes(&self) -> usize {
        self.page_bytes.len() + self.times.bytes.len()
    }

    fn flush_page(&mut self) -> Result<(), MetricStoreError> {
        let PartCompressors { frames, numbers } = &mut self.compressors;
        self.pages.extend(self.page.flush(frames, numbers, &mut self.page_bytes)?);
        Ok(())
    }

    /// Returns the part with everything that was added.
    pub fn finish(self, tenant: TenantId) -> Result<TenantPart, MetricStoreError> {
        self.finish_and_reuse(tenant).map(|(part, _)| part)
    }

    pub(crate) fn finish_and_reuse(
        mut self,
        tenant: TenantId,
    ) -> Result<(TenantPart, PartCompressors), MetricStoreError> {
        self.flush_page()?;
        let PartCompressors { frames, numbers } = &mut self.compressors;
        self.times.flush(frames, numbers)?;
        let columns = self.columns.finish(frames)?;
        let directory = PartDirectory {
            series: self.series,
            rows: self.rows,
            columns: columns.entries,
            frames: columns.frames,
            times: self.times.pages,
            pages: self.pages,
        };
        let mut sections = vec![(section::DIRECTORY, Bytes::from(directory.encode(frames)?))];
        let extras = if self.extras.is_empty() { Vec::new() } else { self.extras.encode(frames)? };
        let others = [
            (section::LABELS, columns.bytes),
            (section::TIMES, self.times.bytes),
            (section::PAGES, self.page_bytes),
            (section::EXTRAS, extras),
        ];
        sections
            .extend(others.into_iter().filter(|(_, data)| !data.is_empty()).map(|(kind, data)| (kind, data.into())));
        let part = TenantPart {
            tenant,
            rows: self.rows,
            raw_bytes: self.rows * RAW_SAMPLE_BYTES,
            series: self.series.into(),
            free_rows: 0,
            times: self.covered,
            sections,
        };
        Ok((part, self.compressors))
    }
}
