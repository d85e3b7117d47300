//! Finds the samples of a batch that must be refused, before the batch is logged.

use super::MetricHead;
use super::admission_limits::{AdmissionLimits, RefusalReason, SampleRefusal};
use super::apply::read_labels;
use crate::error::MetricStoreError;
use crate::generation::SampleReader;
use crate::health_series::is_verdict;
use crate::registry::{METRIC_BYTES, RegistryEpoch, SERIES_BYTES, SeriesRegistry};
use crate::symbols::symbol_bytes;
use hashbrown::{HashMap, HashSet};
use model::duration::saturating_millis;
use model::health_series::{HEALTH_METRICS, MAX_FREE_SERIES};
use model::{Histogram, Labels, SeriesSamples, TenantId, TimeRange};
use std::sync::Arc;
use tenancy::SeriesShare;
use wire::batch::BodyFormat;
use wire::prometheus::{self, FloatSample, RemoteWriteVersion, RemovalKind, SampleRemoval, TimeSeries};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The result of checking a batch.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct BatchAdmission {
    /// All samples of the batch, if they can be applied without reading the body again.
    pub samples: Option<AdmittedSamples>,
    /// The refused samples and series, in the order of the body.
    pub refused: Vec<SampleRemoval>,
    /// One entry for each reason.
    pub refusals: Vec<SampleRefusal>,
    /// Samples that are stored already with the same value. Applying them changes nothing.
    pub duplicates: u32,
    /// Estimated memory of the new series that are not refused.
    pub new_series_bytes: u64,
}

impl BatchAdmission {
    fn refuse(&mut self, reason: RefusalReason, refused: SampleRemoval, rows: u32, describe: impl FnOnce() -> String) {
        self.refused.push(refused);
        match self.refusals.iter_mut().find(|refusal| refusal.reason == reason) {
            Some(refusal) => refusal.rows += rows,
            None => self.refusals.push(SampleRefusal { reason, rows, text: describe() }),
        }
    }
}

/// The samples of a body that has only floats of known series, in order.
#[derive(Debug, Clone, PartialEq)]
pub struct AdmittedSamples {
    /// The registry epoch in which the series numbers are valid.
    pub(super) epoch: RegistryEpoch,
    pub(super) all: Vec<(u32, FloatSample)>,
}

/// Series of a batch that the head does not know and that are within the limits.
#[derive(Default)]
struct NewSeries {
    keys: HashSet<u128>,
    /// Those of `keys` that are not in this head's share.
    moved: u64,
    by_metric: HashMap<String, LimitedSeries>,
    /// Those of `keys` that count against no limit.
    free: u64,
    /// Those of `keys` that the limits have counted already, because they were expected.
    expected: u64,
    bytes: u64,
    /// Hashes of the new symbols and metric names that `bytes` includes.
    counted: HashSet<u64>,
    /// Set once a series has not fitted. Later ones may share its symbols, which `bytes` lacks.
    is_full: bool,
}

/// Series that count against a limit.
#[derive(Default, Clone, Copy)]
struct LimitedSeries {
    all: u64,
    /// Those of them that are not in this head's share.
    moved: u64,
}

impl LimitedSeries {
    /// A new series of another share comes from a distributor that has learned of a change earlier or later than this
    /// ingester. It must not be refused for that, so only the whole limit bounds it.
    fn is_at_limit(self, limit: u64, share: SeriesShare, is_moved: bool) -> bool {
        if is_moved { self.all >= limit } else { self.all.saturating_sub(self.moved) >= share.divide_limit(limit) }
    }
}

impl NewSeries {
    /// Returns the limit that a further series would exceed, or counts it for its metric. `free` series of the tenant
    /// count against no limit.
    fn find_limit(
        &mut self,
        registry: &SeriesRegistry,
        tenant: Option<u32>,
        metric: &str,
        free: u64,
        is_moved: bool,
        bounds: &AdmissionLimits,
    ) -> Option<RefusalReason> {
        let expected = tenant.and_then(|tenant| registry.expected_series(tenant));
        // This ingester may learn of the tenant's shards later than the distributor did.
        let expects_other_share = expected.is_some_and(|expected| expected.shards != bounds.share.shards);
        let with_expected = |all: u64, moved: u64, expected: u64| LimitedSeries {
            all: all + expected,
            moved: moved + if expects_other_share { expected } else { 0 },
        };

        let known = tenant.map_or(0, |tenant| registry.series_count(tenant));
        let of_tenant = with_expected(
            (known + self.keys.len() as u64 - self.expected).saturating_sub(free),
            tenant.map_or(0, |tenant| registry.moved_count(tenant)) + self.moved,
            expected.map_or(0, |expected| expected.count()),
        );
        if bounds.series.is_some_and(|limit| of_tenant.is_at_limit(limit, bounds.share, is_moved)) {
            return Some(RefusalReason::SeriesLimit);
        }

        let limit = bounds.series_per_metric?;
        let of_metric = self.by_metric.entry(metric.to_owned()).or_insert_with(|| {
            let known = tenant.map_or(0, |tenant| registry.metric_series_count(tenant, metric));
            let verdicts = tenant.map_or(0, |tenant| registry.verdict_count(tenant, metric));
            with_expected(
                known.saturating_sub(verdicts.min(MAX_FREE_SERIES)),
                tenant.map_or(0, |tenant| registry.moved_metric_count(tenant, metric)),
                expected.map_or(0, |expected| expected.metric_count(metric)),
            )
        });
        if of_metric.is_at_limit(limit, bounds.share, is_moved) {
            return Some(RefusalReason::MetricSeriesLimit);
        }
        of_metric.all += 1;
        of_metric.moved += u64::from(is_moved);
        None
    }

    /// Counts the memory of a series, if it fits.
    fn add_bytes(&mut self, registry: &SeriesRegistry, tenant: Option<u32>, labels: &Labels, limit: u64) -> bool {
        let mut bytes = SERIES_BYTES;
        for text in labels.iter().flat_map(|(name, value)| [name, value]) {
            // The varint of its number.
            bytes += 2;
            if registry.symbols().find(text).is_none() && self.counted.insert(xxh3_64(text.as_bytes())) {
                bytes += symbol_bytes(text);
            }
        }
        let metric = labels.metric_name();
        let is_listed = tenant.is_some_and(|tenant| registry.metric_series_count(tenant, metric) > 0);
        if !is_listed && self.counted.insert(xxh3_64_with_seed(metric.as_bytes(), 1)) {
            bytes += METRIC_BYTES;
        }

        self.is_full |= self.bytes + bytes as u64 > limit;
        if !self.is_full {
            self.bytes += bytes as u64;
        }
        !self.is_full
    }
}

/// What the head knows about a series.
#[derive(Clone, Copy)]
enum SeriesStatus {
    /// Series number and newest time.
    Known(u32, i64),
    /// The same, for a known series that is sent with a new key.
    Alias(u32, i64),
    New,
    /// A new series that exceeds a limit.
    OverLimit(RefusalReason),
}

#[derive(Clone, Copy)]
struct KnownSeries<'t> {
    tenant: &'t TenantId,
    /// Valid while the registry has this `epoch`.
    number: u32,
    epoch: RegistryEpoch,
    newest: i64,
}

impl MetricHead {
    /// Finds the samples of an uncompressed body that must be refused:
    /// - samples older than the newest of their series by more than the out-of-order window,
    /// - samples with the time but not the value of another sample that is still in the head,
    /// - samples of new series above the limits.
    ///
    /// Batches that are checked concurrently do not see each other.
    pub fn admit(
        &self,
        tenant: &TenantId,
        format: BodyFormat,
        body: &[u8],
        bounds: &AdmissionLimits,
    ) -> Result<BatchAdmission, MetricStoreError> {
        let version = RemoteWriteVersion::from_format(format).ok_or(MetricStoreError::WrongSignal)?;
        self.follow_share(tenant, bounds);
        let mut admission = BatchAdmission::default();
        let mut new = NewSeries::default();
        if prometheus::metadata(body, version).next().is_none() {
            admission.samples = Some(AdmittedSamples { epoch: self.shared.registry().epoch(), all: Vec::new() });
        }
        let mut chunk = Vec::new();
        for (ordinal, series) in (0u32..).zip(prometheus::series(body, version)) {
            chunk.push((ordinal, series?));
            if chunk.len() == SERIES_PER_LOCK {
                self.admit_series_chunk(&mut admission, &mut new, tenant, &chunk, bounds)?;
                chunk.clear();
            }
        }
        self.admit_series_chunk(&mut admission, &mut new, tenant, &chunk, bounds)?;
        admission.new_series_bytes = new.bytes;
        Ok(admission)
    }

    /// Notes a change of the tenant's shards. If it has a limit, that counts the moved series again.
    fn follow_share(&self, tenant: &TenantId, bounds: &AdmissionLimits) {
        let has_limit = bounds.series.is_some() || bounds.series_per_metric.is_some();
        let share = if has_limit { bounds.share } else { SeriesShare::default() };
        let registry = self.shared.registry();
        let outdated = registry.tenant(tenant).filter(|tenant| !registry.has_share(*tenant, share));
        let is_counted_anew = bounds.share.position.is_some() && registry.counted_share(tenant) != bounds.share;
        drop(registry);

        if is_counted_anew {
            self.shared.registry_mut().set_counted_share(tenant, bounds.share);
        }
        if let Some(tenant) = outdated {
            self.shared.registry_mut().set_share(tenant, share);
        }
    }

    /// Looks up a few hundred series under one lock.
    fn admit_series_chunk(
        &self,
        admission: &mut BatchAdmission,
        new: &mut NewSeries,
        tenant: &TenantId,
        chunk: &[(u32, TimeSeries<'_>)],
        bounds: &AdmissionLimits,
    ) -> Result<(), MetricStoreError> {
        let mut found = [SeriesStatus::New; SERIES_PER_LOCK];
        let epoch = {
            let registry = self.shared.registry();
            let number = registry.tenant(tenant);
            admission.samples.take_if(|samples| samples.epoch != registry.epoch());
            for (found, (_, series)) in found.iter_mut().zip(chunk) {
                *found = look_up_series(&registry, number, series, bounds, new)?;
            }
            registry.epoch()
        };
        let known = |number: &u32, newest: &i64| Some(KnownSeries { number: *number, newest: *newest, tenant, epoch });
        for (found, (ordinal, series)) in found.iter().zip(chunk) {
            match found {
                SeriesStatus::Known(number, newest) => {
                    self.admit_series(admission, known(number, newest), *ordinal, series, bounds)?;
                }
                SeriesStatus::Alias(number, newest) => {
                    admission.samples = None;
                    self.admit_series(admission, known(number, newest), *ordinal, series, bounds)?;
                }
                // The head has no samples of it, but the batch may contradict itself.
                SeriesStatus::New => {
                    admission.samples = None;
                    self.admit_series(admission, None, *ordinal, series, bounds)?;
                }
                SeriesStatus::OverLimit(reason) => {
                    admission.samples = None;
                    refuse_series(admission, *reason, *ordinal, series, tenant, bounds)?;
                }
            }
        }
        Ok(())
    }

    fn admit_series(
        &self,
        admission: &mut BatchAdmission,
        known: Option<KnownSeries<'_>>,
        ordinal: u32,
        series: &TimeSeries<'_>,
        bounds: &AdmissionLimits,
    ) -> Result<(), MetricStoreError> {
        let mut newest = known.map_or(i64::MIN, |known| known.newest);
        let mut in_order = true;
        for sample in series.samples() {
            let sample = sample?;
            in_order &= sample.time > newest;
            newest = newest.max(sample.time);
            if let (Some(samples), Some(known)) = (&mut admission.samples, known) {
                samples.all.push((known.number, sample));
            }
        }
        if in_order && series.is_float_only() {
            return Ok(());
        }
        admission.samples = None;
        for sample in series.histograms().flatten() {
            in_order &= sample.time > newest;
            newest = newest.max(sample.time);
        }
        if in_order {
            return Ok(());
        }
        self.check_samples(admission, known, ordinal, series, bounds)
    }

    /// The slow path, for a series with a sample that is not newer than all before it.
    fn check_samples(
        &self,
        admission: &mut BatchAdmission,
        known: Option<KnownSeries<'_>>,
        ordinal: u32,
        series: &TimeSeries<'_>,
        bounds: &AdmissionLimits,
    ) -> Result<(), MetricStoreError> {
        let mut check = SampleCheck {
            admission,
            ordinal,
            series,
            bounds,
            newest: known.map_or(i64::MIN, |known| known.newest),
            stored: known.map_or_else(SeriesSamples::default, |known| self.stored_near(known, series)),
            accepted: HashMap::new(),
        };
        for (at, sample) in (0u32..).zip(series.samples()) {
            let sample = sample?;
            check.check_sample(at, sample.time, CheckedValue::Float(sample.value));
        }
        for (at, sample) in (0u32..).zip(series.histograms()) {
            let Ok(sample) = sample else { continue };
            check.check_sample(at, sample.time, CheckedValue::Histogram(Arc::new(sample.value)));
        }
        Ok(())
    }

    /// Returns at least the stored samples that have the time of a sent one. The cost depends on the number of sent
    /// samples, not on the length of the series.
    fn stored_near(&self, known: KnownSeries<'_>, sent: &TimeSeries<'_>) -> SeriesSamples {
        let floats = sent.samples().map_while(Result::ok).map(|sample| sample.time);
        let times = floats.chain(sent.histograms().flatten().map(|sample| sample.time));
        let mut times: Vec<_> = times.map(|time| TimeRange::new(time, time)).collect();
        times.sort_unstable_by_key(|time| time.min);
        times.dedup();
        let generations = self.shared.generations().all();
        let stored = SampleReader::default().read(&generations, known.number, &times);

        // A sweep may have removed the series since it was looked up, and its number may now be another's.
        let registry = self.shared.registry();
        if registry.epoch() == known.epoch {
            return stored;
        }
        let key = registry.tenant(known.tenant).zip(read_labels(sent).ok().flatten());
        let number = key.and_then(|(tenant, labels)| registry.find_labels(tenant, &labels));
        if number == Some(known.number) { stored } else { SeriesSamples::default() }
    }
}

const SERIES_PER_LOCK: usize = 256;

#[derive(Clone)]
enum CheckedValue {
    Float(f64),
    Histogram(Arc<Histogram>),
}

/// Checks the samples of one series of a body.
struct SampleCheck<'a> {
    admission: &'a mut BatchAdmission,
    ordinal: u32,
    series: &'a TimeSeries<'a>,
    bounds: &'a AdmissionLimits,
    newest: i64,
    stored: SeriesSamples,
    /// The samples that passed so far, by time.
    accepted: HashMap<i64, CheckedValue>,
}

impl SampleCheck<'_> {
    fn check_sample(&mut self, at: u32, time: i64, value: CheckedValue) {
        let newest = self.newest;
        let window_end = newest.min(self.bounds.now_ms.unwrap_or(i64::MAX));
        if let Some(window) = self.bounds.out_of_order_window
            && time < window_end.saturating_sub(saturating_millis(window))
        {
            return self.refuse(RefusalReason::TooOld, at, time, &value, || {
                format!(
                    "is older than its newest sample, at {newest}, by more than {window:?} (limits.out_of_order_window)"
                )
            });
        }
        match self.value_at(time) {
            None => {
                self.newest = newest.max(time);
                self.accepted.insert(time, value);
            }
            Some(before) if value.repeats(&before) => self.admission.duplicates += 1,
            Some(before) => {
                self.refuse(RefusalReason::ConflictingValue, at, time, &value, || value.describe_conflict(&before));
            }
        }
    }

    fn value_at(&self, time: i64) -> Option<CheckedValue> {
        let SeriesSamples { times, values, histograms, .. } = &self.stored;
        if let Ok(at) = times.binary_search(&time) {
            return Some(CheckedValue::Float(values[at]));
        }
        if let Ok(at) = histograms.binary_search_by_key(&time, |sample| sample.time) {
            return Some(CheckedValue::Histogram(histograms[at].value.clone()));
        }
        self.accepted.get(&time).cloned()
    }

    fn refuse(
        &mut self,
        reason: RefusalReason,
        sample: u32,
        time: i64,
        value: &CheckedValue,
        describe: impl FnOnce() -> String,
    ) {
        let series = self.series;
        let kind = match value {
            CheckedValue::Float(_) => RemovalKind::Float,
            CheckedValue::Histogram(_) => RemovalKind::Histogram,
        };
        self.admission.refuse(reason, SampleRemoval { series: self.ordinal, kind, sample }, 1, || {
            // Clients search for these words to detect that another sample came first.
            let what = if reason == RefusalReason::ConflictingValue { "duplicate sample for timestamp: " } else { "" };
            format!("{what}sample of {} at {time} {}", format_series(series), describe())
        });
    }
}

impl CheckedValue {
    fn repeats(&self, before: &CheckedValue) -> bool {
        match (before, self) {
            (CheckedValue::Float(before), CheckedValue::Float(now)) => before.to_bits() == now.to_bits(),
            (CheckedValue::Histogram(before), CheckedValue::Histogram(now)) => before == now,
            _ => false,
        }
    }

    fn describe_conflict(&self, before: &CheckedValue) -> String {
        use CheckedValue::{Float, Histogram};
        match (before, self) {
            (Float(before), Float(now)) => format!("has value {now}, stored before: {before}"),
            (Histogram(before), Histogram(now)) => format!(
                "is a histogram with count {} and sum {}, stored before: another one with count {} and sum {}",
                now.count, now.sum, before.count, before.sum
            ),
            (Float(before), Histogram(_)) => format!("is a histogram, stored before: the value {before}"),
            (Histogram(before), Float(now)) => {
                format!("has value {now}, stored before: a histogram with count {}", before.count)
            }
        }
    }
}

/// Returns what the head knows about a series. Counts a new series if it is within the limits.
fn look_up_series(
    registry: &SeriesRegistry,
    tenant: Option<u32>,
    series: &TimeSeries<'_>,
    bounds: &AdmissionLimits,
    new: &mut NewSeries,
) -> Result<SeriesStatus, MetricStoreError> {
    if let Some(number) = tenant.and_then(|tenant| registry.find(tenant, series.key())) {
        return Ok(SeriesStatus::Known(number, registry.newest(number)));
    }
    // Either a new series, or a known one that is sent with a new key.
    let Some(labels) = read_labels(series)? else { return Ok(SeriesStatus::New) };
    if let Some(number) = tenant.and_then(|tenant| registry.find_labels(tenant, &labels)) {
        return Ok(SeriesStatus::Alias(number, registry.newest(number)));
    }
    if new.keys.contains(&series.key()) {
        return Ok(SeriesStatus::New);
    }

    let metric = labels.metric_name();
    let count_verdicts = |metric: &str| tenant.map_or(0, |tenant| registry.verdict_count(tenant, metric));
    let free = MAX_FREE_SERIES.min(HEALTH_METRICS.into_iter().map(count_verdicts).sum::<u64>() + new.free);
    if free < MAX_FREE_SERIES && is_verdict(&labels) {
        new.free += 1;
        new.keys.insert(series.key());
        return Ok(SeriesStatus::New);
    }

    let is_expected = tenant
        .and_then(|tenant| registry.expected_series(tenant))
        .is_some_and(|expected| expected.contains(series.key()));
    let is_moved = !bounds.share.includes(series.key());
    if !is_expected && let Some(reason) = new.find_limit(registry, tenant, metric, free, is_moved, bounds) {
        return Ok(SeriesStatus::OverLimit(reason));
    }
    if !new.add_bytes(registry, tenant, &labels, bounds.new_series_bytes.unwrap_or(u64::MAX)) {
        return Ok(SeriesStatus::OverLimit(RefusalReason::SeriesMemory));
    }
    new.keys.insert(series.key());
    new.expected += u64::from(is_expected);
    new.moved += u64::from(is_moved && !is_expected);
    Ok(SeriesStatus::New)
}

fn refuse_series(
    admission: &mut BatchAdmission,
    reason: RefusalReason,
    ordinal: u32,
    series: &TimeSeries<'_>,
    tenant: &TenantId,
    bounds: &AdmissionLimits,
) -> Result<(), MetricStoreError> {
    let rows = series.samples().count() + series.histograms().count();
    let refused = SampleRemoval { series: ordinal, kind: RemovalKind::Series, sample: 0 };
    admission.refuse(reason, refused, rows as u32, || {
        if reason == RefusalReason::SeriesMemory {
            return format!("series {} is new", format_series(series));
        }
        let metric =
            read_labels(series).ok().flatten().map(|labels| labels.metric_name().to_owned()).unwrap_or_default();
        let (owner, limit, setting) = match reason {
            RefusalReason::MetricSeriesLimit => {
                let limit = bounds.series_per_metric.unwrap_or(0);
                (format!("metric {metric:?} of tenant {tenant}"), limit, "limits.max_series_per_metric")
            }
            _ => (format!("tenant {tenant}"), bounds.series.unwrap_or(0), "limits.max_series"),
        };
        let share = match bounds.share.shards {
            0 | 1 => String::new(),
            shards => format!("; {} in each of its {shards} shards", bounds.share.divide_limit(limit)),
        };
        format!(
            "series {} is new, but {owner} has reached its limit of {limit} series ({setting}{share})",
            format_series(series)
        )
    });
    Ok(())
}

fn format_series(series: &TimeSeries<'_>) -> String {
    read_labels(series).ok().flatten().as_ref().map(Labels::to_string).unwrap_or_default()
}
