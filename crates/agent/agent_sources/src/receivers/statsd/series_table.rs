//! The series of one tenant, within its limits.

use super::line::{LineError, StatsdKind, StatsdLine};
use super::series::SeriesValue;
use agent_core::context::{SAMPLE_BATCH_BYTES, SERIES_FIELD, SampleRequest};
use encoding::protobuf::{put_bytes, put_uint};
use model::Labels;
use model::rows::STALE_NAN_BITS;
use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use wire::prometheus::write::{put_labels, put_sample};

/// Members of sets and values of timed gauges, for one tenant and interval.
pub const MAX_HELD_VALUES: usize = 100_000;
/// The types of all metrics are repeated once in this many intervals.
const METADATA_PERIOD: u64 = 20;
/// Fields of `WriteRequest` and `MetricMetadata`.
const METADATA_FIELD: u32 = 3;
const TYPE_FIELD: u32 = 1;
const FAMILY_FIELD: u32 = 2;

#[derive(Debug, Clone, Copy)]
pub struct SeriesSettings {
    /// The most series of one tenant.
    pub max_series: usize,
    /// A series ends when it has had no line for this long.
    pub expire_after: Duration,
    /// Whether a gauge's value with a sign is added to the gauge.
    pub has_gauge_deltas: bool,
}

/// An interval that ends. Times are in Unix milliseconds, and at least 2 apart.
#[derive(Debug, Clone, Copy)]
pub struct FlushInterval {
    pub start: i64,
    pub end: i64,
    /// How many intervals came before it.
    pub number: u64,
    pub nominal_length: Duration,
}

#[derive(Default)]
pub struct TenantSeriesTable {
    series: HashMap<Labels, TrackedSeries>,
    held_values: usize,
}

struct TrackedSeries {
    value: SeriesValue,
    pod_uid: Option<Arc<str>>,
    /// When its first line arrived, until its first samples are written.
    start_time: Option<i64>,
    /// Whole intervals since its last line.
    idle_intervals: u32,
}

impl TenantSeriesTable {
    pub fn is_empty(&self) -> bool {
        self.series.is_empty()
    }

    pub fn add(
        &mut self,
        labels: Labels,
        line: &StatsdLine<'_>,
        pod_uid: Option<&Arc<str>>,
        time: i64,
        settings: &SeriesSettings,
    ) -> Result<(), LineError> {
        if matches!(line.kind, StatsdKind::Set | StatsdKind::TimedGauge) && self.held_values >= MAX_HELD_VALUES {
            return Err(LineError::ValueLimit { limit: MAX_HELD_VALUES });
        }
        let is_full = self.series.len() >= settings.max_series;
        let series = match self.series.entry(labels) {
            Entry::Occupied(known) if known.get().value.kind() != line.kind => return Err(LineError::TypeConflict),
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(_) if is_full => return Err(LineError::SeriesLimit { limit: settings.max_series }),
            Entry::Vacant(new) => {
                let value = SeriesValue::new(line.kind);
                new.insert(TrackedSeries { value, pod_uid: None, start_time: Some(time), idle_intervals: 0 })
            }
        };
        // A pod of a StatefulSet continues the series of the one that it replaces.
        series.pod_uid = pod_uid.cloned();
        series.idle_intervals = 0;
        self.held_values -= series.value.held_values();
        series.value.add(line, settings.has_gauge_deltas);
        self.held_values += series.value.held_values();
        Ok(())
    }

    /// Encodes the samples of all series. An idle series ends if it has expired or its pod has ended.
    pub fn flush(
        &mut self,
        interval: FlushInterval,
        settings: &SeriesSettings,
        has_pod_ended: impl Fn(&str) -> bool,
    ) -> Vec<SampleRequest> {
        let mut encoder = IntervalEncoder::default();
        self.series.retain(|labels, series| {
            let is_expired = interval.nominal_length * series.idle_intervals >= settings.expire_after;
            if series.idle_intervals > 0 && (is_expired || series.pod_uid.as_deref().is_some_and(&has_pod_ended)) {
                encoder.add_series(labels, |out| series.end(out, interval));
                return false;
            }
            if series.start_time.is_some() || interval.number.is_multiple_of(METADATA_PERIOD) {
                encoder.add_type(labels.metric_name(), series.value.kind());
            }
            encoder.add_series(labels, |out| series.finish_interval(out, interval));
            true
        });
        self.series.shrink_to(2 * self.series.len());
        self.held_values = 0;
        encoder.requests
    }
}

impl TrackedSeries {
    fn finish_interval(&mut self, out: &mut Vec<u8>, interval: FlushInterval) -> u64 {
        self.idle_intervals += 1;
        // The zero must come after the marker that may have ended an earlier series with these labels.
        let start_time = self.start_time.take().map(|time| time.clamp(interval.start + 1, interval.end - 1));
        self.value.finish_interval(out, start_time, interval.end)
    }

    fn end(&self, out: &mut Vec<u8>, interval: FlushInterval) -> u64 {
        // A marker at the agent's time would put the sender's next values out of order.
        if self.value.kind() == StatsdKind::TimedGauge {
            return 0;
        }
        put_sample(out, interval.end, f64::from_bits(STALE_NAN_BITS));
        1
    }
}

#[derive(Default)]
struct IntervalEncoder {
    requests: Vec<SampleRequest>,
    typed_metrics: HashSet<String>,
    message: Vec<u8>,
}

impl IntervalEncoder {
    fn add_series(&mut self, labels: &Labels, put_samples: impl FnOnce(&mut Vec<u8>) -> u64) {
        self.message.clear();
        put_labels(&mut self.message, labels);
        let samples = put_samples(&mut self.message);
        if samples > 0 {
            self.add_message(SERIES_FIELD, samples);
        }
    }

    /// The names of StatsD's counters do not end in `_total`, so only this tells users that they need `rate()`.
    fn add_type(&mut self, metric: &str, kind: StatsdKind) {
        if !self.typed_metrics.insert(metric.to_owned()) {
            return;
        }
        let code = match kind {
            StatsdKind::Counter => 1,
            StatsdKind::Gauge | StatsdKind::TimedGauge | StatsdKind::Set => 2,
            StatsdKind::Timer | StatsdKind::Histogram => 3,
        };
        self.message.clear();
        put_uint(&mut self.message, TYPE_FIELD, code);
        put_bytes(&mut self.message, FAMILY_FIELD, metric.as_bytes());
        self.add_message(METADATA_FIELD, 0);
    }

    fn add_message(&mut self, field: u32, samples: u64) {
        let mut request = self.requests.pop_if(|last| last.bytes.len() < SAMPLE_BATCH_BYTES / 2).unwrap_or_default();
        put_bytes(&mut request.bytes, field, &self.message);
        request.samples += samples;
        self.requests.push(request);
    }
}
