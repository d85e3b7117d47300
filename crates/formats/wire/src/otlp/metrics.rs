//! Translates OTLP metrics to remote write 2.0, by the rules of "Prometheus and OpenMetrics Compatibility" in
//! OpenTelemetry's specification.
//!
//! Data that Prometheus cannot represent is refused: scales under -4, and deltas unless the tenant keeps them. `labels`
//! handles the attributes of resources, scopes and points, `points` the data points of each type, and `series` the
//! resulting series.

mod labels;
mod points;
mod series;

use self::labels::{LabelRank, RankedLabel};
use super::names::{SuffixKind, write_metric_name};
use super::symbols::{SymbolIndex, SymbolInterner};
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufField, ProtobufFields};
use model::rows::STALE_NAN_BITS;
use std::collections::BTreeMap;
use tenancy::{DeltaPolicy, OtlpSettings};

pub(super) use self::points::DataPoint;

pub(super) const STALE_MARKER: f64 = f64::from_bits(STALE_NAN_BITS);

/// Half of PromQL's lookback, so that each point of a batch can be joined with its resource.
const TARGET_INFO_INTERVAL_MS: i64 = 150_000;
/// Points before such a pause are those of a delayed metric. A `target_info` at their time would be refused as too old.
const MAX_TARGET_INFO_PAUSE_MS: i64 = 3_600_000;

/// The result of a translation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TranslatedMetrics {
    /// An uncompressed remote write 2.0.
    pub body: Vec<u8>,
    /// The number of refused data points. `first_error` is the reason for the first.
    pub refused: u64,
    pub first_error: Option<String>,
}

/// Translates a request. Returns an error if the result exceeds `limit` bytes. `now` is in Unix milliseconds, for
/// points without a time.
pub fn translate(
    body: &[u8],
    settings: &OtlpSettings,
    now: i64,
    limit: usize,
) -> Result<TranslatedMetrics, DecodeError> {
    let mut this = MetricTranslation::new(settings, now, limit);
    for field in ProtobufFields::new(body).with_number(1) {
        this.translate_resource_metrics(&field?)?;
    }
    let MetricTranslation { symbols, series, refused, first_error, .. } = this;
    let mut body = Vec::with_capacity(symbols.len() + series.len());
    if !series.is_empty() {
        symbols.write(&mut body, 4);
        body.extend_from_slice(&series);
    }
    Ok(TranslatedMetrics { body, refused, first_error })
}

struct MetricTranslation<'s> {
    settings: &'s OtlpSettings,
    /// Unix milliseconds.
    now: i64,
    limit: usize,
    symbols: SymbolInterner,
    /// The encoded series.
    series: Vec<u8>,
    refused: u64,
    first_error: Option<String>,
    /// The labels of the current resource and scope.
    inherited: Vec<RankedLabel>,
    /// The labels of the current data point.
    labels: Vec<RankedLabel>,
    /// The latest time of the resource's points, in Unix milliseconds.
    latest_time: Option<i64>,
    /// The earliest time of its points in each `TARGET_INFO_INTERVAL_MS`.
    earliest_times: BTreeMap<i64, i64>,
    /// Buffers that are reused.
    buffers: ReusedBuffers,
}

#[derive(Default)]
struct ReusedBuffers {
    name: String,
    text: String,
    sorted: Vec<RankedLabel>,
    message: Vec<u8>,
    part: Vec<u8>,
    counts: Vec<u64>,
    bounds: Vec<f64>,
    exemplars: Vec<(f64, Vec<u8>)>,
}

/// The common properties of a metric's points.
struct MetricContext {
    /// The name of the metric family, without suffixes like `_sum`.
    name: String,
    /// The number of the type in remote write.
    type_number: u64,
    /// Set if each point has the difference to the previous one.
    delta: Option<DeltaPolicy>,
    help: SymbolIndex,
    unit: SymbolIndex,
}

/// The values of `AggregationTemporality`.
const TEMPORALITY_DELTA: u64 = 1;
const TEMPORALITY_CUMULATIVE: u64 = 2;

impl<'s> MetricTranslation<'s> {
    fn new(settings: &'s OtlpSettings, now: i64, limit: usize) -> MetricTranslation<'s> {
        MetricTranslation {
            settings,
            now,
            limit,
            symbols: SymbolInterner::new(),
            series: Vec::new(),
            refused: 0,
            first_error: None,
            inherited: Vec::new(),
            labels: Vec::new(),
            latest_time: None,
            earliest_times: BTreeMap::new(),
            buffers: ReusedBuffers::default(),
        }
    }

    fn translate_resource_metrics(&mut self, field: &ProtobufField<'_>) -> Result<(), DecodeError> {
        self.inherited.clear();
        self.latest_time = None;
        for part in field.message()?.with_number(1) {
            self.read_resource(&part?)?;
        }
        let of_resource = self.inherited.len();
        for part in field.message()?.with_number(2) {
            self.translate_scope_metrics(&part?)?;
            self.inherited.truncate(of_resource);
        }

        let mut times = Vec::from_iter(std::mem::take(&mut self.earliest_times).into_values().chain(self.latest_time));
        times.dedup();
        if let Some(pause) = times.windows(2).rposition(|pair| pair[1] - pair[0] > MAX_TARGET_INFO_PAUSE_MS) {
            times.drain(..=pause);
        }
        for part in field.message()?.with_number(1) {
            self.write_target_info(&part?, &times)?;
        }
        Ok(())
    }

    fn note_time(&mut self, time: i64) {
        self.latest_time = self.latest_time.max(Some(time));
        let earliest = self.earliest_times.entry(time.div_euclid(TARGET_INFO_INTERVAL_MS)).or_insert(time);
        *earliest = time.min(*earliest);
    }

    fn check_size(&self) -> Result<(), DecodeError> {
        let len = self.series.len() + self.symbols.len();
        if len > self.limit { Err(DecodeError::TooLarge { len, limit: self.limit }) } else { Ok(()) }
    }

    fn translate_scope_metrics(&mut self, field: &ProtobufField<'_>) -> Result<(), DecodeError> {
        for part in field.message()? {
            let part = part?;
            match part.number {
                1 if self.settings.promote_scope_metadata => self.read_scope(&part)?,
                3 if self.settings.promote_scope_metadata => {
                    self.add_inherited_label("otel_scope_schema_url", part.text()?, LabelRank::Inherited);
                }
                _ => {}
            }
        }
        for part in field.message()?.with_number(2) {
            self.translate_metric(&part?)?;
        }
        Ok(())
    }

    fn translate_metric(&mut self, field: &ProtobufField<'_>) -> Result<(), DecodeError> {
        let mut raw = "";
        let mut help = "";
        let mut unit = "";
        let mut data = None;
        for part in field.message()? {
            let part = part?;
            match part.number {
                1 => raw = part.text()?,
                2 => help = part.text()?,
                3 => unit = part.text()?,
                5 | 7 | 9 | 10 | 11 => data = Some(part),
                _ => {}
            }
        }
        let Some(data) = data else { return Ok(()) };
        let mut temporality = 0;
        let mut monotonic = false;
        let mut points = 0;
        for part in data.message()? {
            let part = part?;
            match part.number {
                1 => points += 1,
                2 => temporality = part.varint()?,
                3 => monotonic = part.varint()? != 0,
                _ => {}
            }
        }
        let has_temporality = matches!(data.number, 7 | 9 | 10);
        if has_temporality && !self.accepts_temporality(temporality) {
            let what = if temporality == TEMPORALITY_DELTA { "delta" } else { "unspecified" };
            self.refuse_points(points, || {
                format!(
                    "metric {:?} has {what} temporality; send cumulative values, or deltas if \
                     limits.otlp.delta accepts them",
                    shorten_name(raw)
                )
            });
            return Ok(());
        }
        let delta = (has_temporality && temporality == TEMPORALITY_DELTA).then_some(self.settings.delta);
        let (family, kind) = match (data.number, monotonic) {
            (7, true) => (SuffixKind::Counter, 1),
            (7, false) => (SuffixKind::Other, 2),
            (5, _) => (SuffixKind::Gauge, 2),
            (9 | 10, _) => (SuffixKind::Other, 3),
            _ => (SuffixKind::Other, 5),
        };
        let mut name = String::new();
        write_metric_name(&mut name, raw, unit, family, self.settings.naming);
        if name.is_empty() {
            self.refuse_points(points, || format!("metric {:?} has no valid name", shorten_name(raw)));
            return Ok(());
        }
        // Prometheus has no type for deltas. Those that `rate` reads like counters get their type.
        let is_change_of_gauge = delta.is_some() && kind == 2;
        let type_number = if delta == Some(DeltaPolicy::Keep) || is_change_of_gauge { 0 } else { kind };
        let metric = MetricContext {
            name,
            type_number,
            delta,
            help: self.symbols.intern(help),
            unit: self.symbols.intern(unit),
        };

        for part in data.message()?.with_number(1) {
            let part = part?;
            match data.number {
                5 | 7 => self.translate_number(&metric, &part)?,
                9 => self.translate_histogram(&metric, &part)?,
                10 => self.translate_exponential(&metric, &part)?,
                _ => self.translate_summary(&metric, &part)?,
            }
            self.check_size()?;
        }
        Ok(())
    }

    fn accepts_temporality(&self, temporality: u64) -> bool {
        temporality == TEMPORALITY_CUMULATIVE
            || temporality == TEMPORALITY_DELTA && self.settings.delta != DeltaPolicy::Refuse
    }

    fn refuse_points(&mut self, points: u64, text: impl FnOnce() -> String) {
        if points > 0 {
            self.refused += points;
            self.first_error.get_or_insert_with(text);
        }
    }
}

fn shorten_name(name: &str) -> &str {
    name.char_indices().nth(200).map_or(name, |(at, _)| &name[..at])
}
