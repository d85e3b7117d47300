//! Adds the samples of a logged batch to the head.

use super::admit::AdmittedSamples;
use super::{MetricHead, MetricHeadState};
use crate::chunk::ChunkValue;
use crate::error::MetricStoreError;
use crate::generation::{MetricGeneration, PushOutcome, SampleStripe};
use crate::histogram;
use crate::registry::SeriesRegistry;
use crate::sample_times::SampleTimeCounter;
use model::labels::METRIC_NAME;
use model::{Labels, MetricMetadata};
use std::sync::atomic::Ordering;
use std::sync::{RwLockReadGuard, RwLockWriteGuard};
use wire::batch::{BatchHeader, BodyFormat};
use wire::prometheus::{self, FloatSample, RemoteWriteVersion, TimeSeries};

/// Result of applying a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ApplyOutcome {
    /// Added samples, floats and histograms.
    pub rows: u32,
    /// Added samples that were older than the newest of their series.
    pub late: u32,
    /// Samples that were dropped because there was one of the same time.
    pub duplicates: u32,
    pub exemplars: u32,
    /// Series that the head did not know.
    pub new_series: u32,
    /// Series and histograms that were dropped because they are invalid.
    pub invalid: u32,
}

/// Buffers that the next batch reuses.
#[derive(Default)]
pub struct ApplyBuffers {
    histogram: Vec<u8>,
}

impl MetricHead {
    /// Adds a batch; `body` is its uncompressed body. The outcome depends only on the batches since the last cut, so
    /// all replicas get the same.
    ///
    /// # Errors
    /// The body is invalid. Everything before the error was added.
    pub fn apply(&self, index: u64, header: &BatchHeader, body: &[u8]) -> Result<ApplyOutcome, MetricStoreError> {
        let version = RemoteWriteVersion::from_format(header.format).ok_or(MetricStoreError::WrongSignal)?;
        let mut scratch = self.writer();
        let generation = self.shared.generations().active.clone();
        debug_assert!(index <= generation.last_index(), "a batch is applied to a generation that was cut");
        let existing = self.shared.registry().tenant(&header.tenant);
        let tenant = existing.unwrap_or_else(|| self.shared.registry_mut().add_tenant(&header.tenant));
        let mut work = BatchWriter::new(&self.shared, &generation, tenant);
        let result = work.write_body(body, version, &mut scratch);
        let outcome = work.finish();
        result.map(|()| outcome)
    }

    /// Like `apply`, with the samples that `admit` found. Returns `None` and adds nothing if the body is needed.
    pub fn apply_samples(&self, header: &BatchHeader, samples: &AdmittedSamples) -> Option<ApplyOutcome> {
        let _writer = self.writer();
        let generation = self.shared.generations().active.clone();
        let registry = self.shared.registry();
        let mut work = BatchWriter::new(&self.shared, &generation, registry.tenant(&header.tenant)?);
        // Version 2.0 sends metadata with each series. It is read with the first samples of a series after a cut.
        let has_samples = |(number, _): &(u32, FloatSample)| generation.has_series(*number);
        if registry.epoch() != samples.epoch
            || header.format == BodyFormat::PromV2 && !samples.all.iter().all(has_samples)
        {
            return None;
        }
        for own in samples.all.chunk_by(|(one, _), (other, _)| one == other) {
            let number = own[0].0;
            let newest = own.iter().map(|(_, sample)| work.push_float(number, sample)).max();
            newest.into_iter().for_each(|newest| registry.record_push(number, newest));
        }
        Some(work.finish())
    }
}

/// Adds one batch.
struct BatchWriter<'a> {
    shared: &'a MetricHeadState,
    generation: &'a MetricGeneration,
    tenant: u32,
    /// Kept locked until a new series must be registered.
    registry: Option<RwLockReadGuard<'a, SeriesRegistry>>,
    /// Kept locked until a series of another stripe comes.
    stripe: Option<(usize, RwLockWriteGuard<'a, SampleStripe>)>,
    times: SampleTimeCounter,
    outcome: ApplyOutcome,
}

impl<'a> BatchWriter<'a> {
    fn new(shared: &'a MetricHeadState, generation: &'a MetricGeneration, tenant: u32) -> BatchWriter<'a> {
        let (registry, stripe, times, outcome) = Default::default();
        BatchWriter { shared, generation, tenant, registry, stripe, times, outcome }
    }

    /// Adds the batch to the totals of the generation.
    fn finish(self) -> ApplyOutcome {
        let counts = &self.generation.counts;
        self.generation.add_times(self.tenant, &self.times.finish());
        counts.rows.fetch_add(u64::from(self.outcome.rows), Ordering::Relaxed);
        counts.has_data.fetch_or(self.outcome.rows > 0 || self.outcome.exemplars > 0, Ordering::Relaxed);
        self.outcome
    }

    /// Returns the stripe of a series, and keeps it locked for the next series.
    fn lock_stripe(&mut self, number: u32) -> &mut SampleStripe {
        let at = MetricGeneration::stripe_of(number);
        if self.stripe.as_ref().is_some_and(|(locked, _)| *locked != at) {
            self.stripe = None; // never lock two stripes at once
        }
        let (_, stripe) = self.stripe.get_or_insert_with(|| (at, self.generation.lock(at)));
        stripe
    }

    /// Adds a float and returns its time.
    fn push_float(&mut self, number: u32, sample: &FloatSample) -> i64 {
        let value = ChunkValue::Float(sample.value.to_bits());
        let taken = self.lock_stripe(number).push(number, sample.time, sample.start, value);
        self.outcome.add_sample(taken);
        self.times.add_sample(sample.time);
        sample.time
    }

    fn write_body(
        &mut self,
        body: &[u8],
        version: RemoteWriteVersion,
        scratch: &mut ApplyBuffers,
    ) -> Result<(), MetricStoreError> {
        for series in prometheus::series(body, version) {
            self.write_series(&series?, version, scratch)?;
        }
        (self.registry, self.stripe) = (None, None);
        for metadata in prometheus::metadata(body, version) {
            self.generation.add_metadata(self.tenant, metadata?);
        }
        Ok(())
    }

    fn write_series(
        &mut self,
        series: &TimeSeries<'_>,
        version: RemoteWriteVersion,
        scratch: &mut ApplyBuffers,
    ) -> Result<(), MetricStoreError> {
        let key = series.key();
        let registry = self.registry.get_or_insert_with(|| self.shared.registry());
        let number = match registry.find(self.tenant, key) {
            Some(number) => number,
            None => match self.register_series(key, series)? {
                Some(number) => number,
                None => {
                    self.outcome.invalid += 1;
                    return Ok(());
                }
            },
        };
        let is_new = version == RemoteWriteVersion::V2 && !self.lock_stripe(number).has_series(number);
        let mut newest = i64::MIN;
        for sample in series.samples() {
            newest = newest.max(self.push_float(number, &sample?));
        }
        if version == RemoteWriteVersion::V2 || series.has_histograms() {
            for sample in series.histograms() {
                let Ok(sample) = sample else {
                    self.outcome.invalid += 1;
                    continue;
                };
                scratch.histogram.clear();
                histogram::encode(&sample.value, &mut scratch.histogram);
                let value = ChunkValue::Histogram(&scratch.histogram);
                let taken = self.lock_stripe(number).push(number, sample.time, sample.start, value);
                self.outcome.add_sample(taken);
                self.times.add_sample(sample.time);
                newest = newest.max(sample.time);
            }
        }
        let max_exemplars = self.shared.settings.exemplars_per_series;
        for exemplar in series.exemplars() {
            self.lock_stripe(number).push_exemplar(number, exemplar?, max_exemplars);
            self.outcome.exemplars += 1;
        }
        if let Some(registry) = &self.registry {
            registry.record_push(number, newest);
        }
        // Every body repeats the metadata, so it is read only with the first samples of a series after a cut.
        if is_new && let Some(metadata) = series.metadata() {
            self.add_metadata(number, metadata);
        }
        Ok(())
    }

    /// Registers a series, or a new key of a known one. Returns `None` if its labels are invalid.
    fn register_series(&mut self, key: u128, series: &TimeSeries<'_>) -> Result<Option<u32>, MetricStoreError> {
        (self.registry, self.stripe) = (None, None);
        let Some(labels) = read_labels(series)? else { return Ok(None) };
        let (number, is_new) = self.shared.registry_mut().register(self.tenant, key, &labels);
        self.outcome.new_series += u32::from(is_new);
        self.registry = Some(self.shared.registry());
        Ok(Some(number))
    }

    fn add_metadata(&self, number: u32, metadata: prometheus::MetadataRef<'_>) {
        let Some(registry) = &self.registry else { return };
        let labels = registry.labels(number);
        let family = family_name(labels.value(METRIC_NAME), metadata.kind);
        let metadata = MetricMetadata {
            family: family.to_owned(),
            kind: metadata.kind.to_owned(),
            help: metadata.help.to_owned(),
            unit: metadata.unit.to_owned(),
        };
        self.generation.add_metadata(self.tenant, metadata);
    }
}

impl ApplyOutcome {
    fn add_sample(&mut self, taken: PushOutcome) {
        match taken {
            PushOutcome::InOrder => self.rows += 1,
            PushOutcome::Late => {
                self.rows += 1;
                self.late += 1;
            }
            PushOutcome::Duplicate => self.duplicates += 1,
        }
    }
}

/// Returns the labels of a series as sent. `None` if there are none or a name occurs twice, which distributors refuse.
pub(super) fn read_labels(series: &TimeSeries<'_>) -> Result<Option<Labels>, MetricStoreError> {
    let mut pairs = Vec::with_capacity(16);
    for pair in series.labels() {
        pairs.push(pair?);
    }
    pairs.sort_unstable();
    Ok(Labels::from_sorted(pairs).filter(|labels| !labels.is_empty()))
}

/// Returns the metric family of a series: its name without the suffix that depends on the metric type.
fn family_name<'a>(name: &'a str, kind: &str) -> &'a str {
    let endings: &[&str] = match kind {
        "histogram" | "gaugehistogram" => &["_bucket", "_count", "_sum"],
        "summary" => &["_count", "_sum"],
        _ => &[],
    };
    endings.iter().find_map(|ending| name.strip_suffix(ending)).unwrap_or(name)
}
