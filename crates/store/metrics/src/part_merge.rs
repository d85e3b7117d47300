//! Merges several parts of a tenant into one. If two parts have a sample of the same time, that of the older part wins.
//!
//! In memory are one page of samples of each input, one merged series, the metadata and exemplars of all inputs, and
//! the encoded part.

use crate::error::MetricStoreError;
use crate::part::encoder::{MetricEncoder, PartCompressors};
use crate::part::reader::MetricPartReader;
use crate::part::series_iter::{PartSeriesIter, SeriesProjection};
use crate::series_merge::SeriesMerge;
use crate::series_order::compare_labels;
use crate::settings::MetricStoreSettings;
use block::TenantPart;
use model::{Exemplar, Labels, MetricMetadata, SeriesSamples, TenantId, TimeRange};
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::iter::Peekable;
use std::sync::Arc;
use std::vec::IntoIter;

/// A longer series continues in the next part. Readers up to 0.4.0 refuse more floats or histograms in one.
const MAX_SERIES_SAMPLES: usize = 4 << 20;

/// Removes samples and exemplars from a series before it is encoded.
pub type SeriesFilter = Box<dyn Fn(&mut SeriesSamples, &mut Vec<Exemplar>) + Send>;

/// Merges parts and encodes the results one by one. Ends after an error.
pub struct MetricMerge {
    tenant: TenantId,
    settings: MetricStoreSettings,
    part_bytes: u64,
    series: Peekable<SeriesMerge<PartSeriesIter, MetricStoreError>>,
    /// Sorted like the series.
    exemplars: Peekable<IntoIter<(Labels, Vec<Exemplar>)>>,
    /// The first part gets all metadata.
    metadata: BTreeSet<MetricMetadata>,
    filter: Option<SeriesFilter>,
    /// The samples of a long series that the last part had no room for.
    rest: Option<SeriesSamples>,
    compressors: Option<PartCompressors>,
}

impl MetricMerge {
    /// Merges `inputs`, given oldest first, without the samples and exemplars outside `range`. A part has about
    /// `part_bytes` of raw samples at most.
    pub fn new(
        tenant: TenantId,
        inputs: &[Arc<MetricPartReader>],
        range: TimeRange,
        part_bytes: u64,
        settings: &MetricStoreSettings,
    ) -> Result<MetricMerge, MetricStoreError> {
        let mut sources = Vec::new();
        let mut exemplars = Vec::new();
        let mut metadata = BTreeSet::new();
        for reader in inputs {
            sources.push(reader.find_series(&[])?.read(range, SeriesProjection::default()));
            exemplars.extend(reader.exemplars(&[], range)?);
            metadata.extend(reader.metadata()?);
        }
        exemplars.sort_by(|a, b| compare_labels(&a.0, &b.0)); // stable: exemplars of older inputs come first
        exemplars.dedup_by(|later, first| {
            let same = later.0 == first.0;
            if same {
                first.1.append(&mut later.1);
            }
            same
        });
        Ok(MetricMerge {
            tenant,
            settings: *settings,
            part_bytes,
            series: SeriesMerge::new(sources).peekable(),
            exemplars: exemplars.into_iter().peekable(),
            metadata,
            filter: None,
            rest: None,
            compressors: Some(PartCompressors::new(settings)?),
        })
    }

    /// Passes every merged series through `filter`.
    pub fn with_filter(self, filter: SeriesFilter) -> MetricMerge {
        MetricMerge { filter: Some(filter), ..self }
    }

    fn is_done(&mut self) -> bool {
        self.metadata.is_empty()
            && self.rest.is_none()
            && self.series.peek().is_none()
            && self.exemplars.peek().is_none()
    }

    /// Encodes the next part. Returns `None` if no samples or metadata are left.
    fn merge_part(&mut self, compressors: PartCompressors) -> Result<Option<TenantPart>, MetricStoreError> {
        let mut encoder = MetricEncoder::with_compressors(compressors, &self.settings);
        let mut is_empty = self.metadata.is_empty();
        std::mem::take(&mut self.metadata).into_iter().for_each(|metadata| encoder.push_metadata(metadata));
        while encoder.raw_bytes() < self.part_bytes && !encoder.is_full() {
            let Some((mut series, mut exemplars)) = self.next_series()? else { break };
            if let Some(keep) = &self.filter {
                keep(&mut series, &mut exemplars);
                if series.is_empty() && exemplars.is_empty() {
                    continue;
                }
            }
            is_empty = false;
            self.rest = split_long_series(&mut series);
            encoder.push(&series, &exemplars)?;
            if self.rest.is_some() {
                break;
            }
        }
        let (part, compressors) = encoder.finish_and_reuse(self.tenant.clone())?;
        self.compressors = Some(compressors);
        Ok((!is_empty).then_some(part))
    }

    /// Returns the next series with its exemplars. Some series have only exemplars.
    fn next_series(&mut self) -> Result<Option<(SeriesSamples, Vec<Exemplar>)>, MetricStoreError> {
        if let Some(rest) = self.rest.take() {
            return Ok(Some((rest, Vec::new())));
        }
        let next = match (self.series.peek(), self.exemplars.peek()) {
            (Some(Ok(series)), Some((labels, _))) => compare_labels(&series.labels(), labels),
            (Some(_), _) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (None, None) => return Ok(None),
        };
        let series = if next.is_le() { self.series.next().transpose()? } else { None };
        let (labels, exemplars) = if next.is_ge() { self.exemplars.next().unzip() } else { (None, None) };
        let series = series.unwrap_or(SeriesSamples { labels, ..SeriesSamples::default() });
        Ok(Some((series, exemplars.unwrap_or_default())))
    }
}

/// Removes and returns the newest samples of a series that has too many for one part.
fn split_long_series(series: &mut SeriesSamples) -> Option<SeriesSamples> {
    let float_time = series.times.get(MAX_SERIES_SAMPLES).copied();
    let histogram_time = series.histograms.get(MAX_SERIES_SAMPLES).map(|sample| sample.time);
    let first_time = float_time.into_iter().chain(histogram_time).min()?;

    let floats = series.times.partition_point(|time| *time < first_time);
    let histograms = series.histograms.partition_point(|sample| sample.time < first_time);
    Some(SeriesSamples {
        times: series.times.to_mut().split_off(floats).into(),
        values: series.values.split_off(floats),
        starts: series.starts.split_off(floats.min(series.starts.len())),
        histograms: series.histograms.split_off(histograms),
        ..SeriesSamples::new(series.labels())
    })
}

impl Iterator for MetricMerge {
    type Item = Result<TenantPart, MetricStoreError>;

    fn next(&mut self) -> Option<Result<TenantPart, MetricStoreError>> {
        if self.is_done() {
            return None;
        }
        let compressors = self.compressors.take()?;
        self.merge_part(compressors).transpose()
    }
}

#[cfg(test)]
mod tests;
