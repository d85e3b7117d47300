//! What is stored of the hours of an application and of its sources.

use super::accounts::SourceHours;
use super::answer::HOUR_MS;
use super::former_method::{has_former_samples, read_former_hour};
use model::labels::METRIC_NAME;
use model::{Labels, SeriesSamples, TimeRange};
use querier::figure_names::{FigureMetric, METRIC_NAMES, SOURCE_LABEL, SOURCE_METRIC_NAMES, SourceMetric};
use requests::{FORMER_SOURCE, HourMinutes, LINE_SOURCE, SourceHour, SourceKey};
use std::collections::BTreeMap;

pub const APPLICATION_LABEL: &str = "service_name";
pub const BACKEND_LABEL: &str = "request_backend";
pub const ROUTER_LABEL: &str = "request_router";
/// Stored figures are whole numbers up to this, so that their differences are exact.
const MAX_FIGURE: f64 = (1u64 << 52) as f64;
/// The minutes of an hour do not fit into one such number.
const HALF_HOUR_MINUTES: u32 = 30;

/// The samples of some metrics at the end of one hour.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct HourSamples<const METRICS: usize>(pub [Option<f64>; METRICS]);

pub type ApplicationSamples = HourSamples<{ METRIC_NAMES.len() }>;
pub type SourceSamples = HourSamples<{ SOURCE_METRIC_NAMES.len() }>;

/// Consecutive hours. All lists have the same length.
#[derive(Debug, Clone)]
pub struct ApplicationHours {
    pub own: Vec<ApplicationSamples>,
    pub sources: BTreeMap<SourceKey, Vec<SourceSamples>>,
    /// Stands for the hours that release 0.3.0 counted.
    pub former_key: SourceKey,
}

pub fn group_by_application(all: Vec<SeriesSamples>) -> BTreeMap<String, Vec<SeriesSamples>> {
    let mut groups: BTreeMap<String, Vec<SeriesSamples>> = BTreeMap::new();
    for series in all {
        groups.entry(series.labels().value(APPLICATION_LABEL).to_owned()).or_default().push(series);
    }
    groups
}

/// The choice of a source needs it.
pub fn with_previous_hour(ends: TimeRange) -> TimeRange {
    TimeRange::new(ends.min - HOUR_MS, ends.max)
}

pub fn source_labels(key: &SourceKey, metric: &str) -> Labels {
    let pairs = [
        (METRIC_NAME, metric),
        (APPLICATION_LABEL, &key.application),
        (SOURCE_LABEL, &key.source),
        (BACKEND_LABEL, &key.backend),
        (ROUTER_LABEL, &key.router),
    ];
    Labels::from_pairs(pairs.into_iter().filter(|(_, value)| !value.is_empty()))
}

impl ApplicationHours {
    /// Takes each hour whose end is in a range.
    pub fn new(name: &str, all: &[SeriesSamples], ends: TimeRange) -> ApplicationHours {
        let count = ((ends.max - ends.min) / HOUR_MS + 1) as usize;
        let mut hours = ApplicationHours {
            own: vec![HourSamples::EMPTY; count],
            sources: BTreeMap::new(),
            former_key: SourceKey::new(name, FORMER_SOURCE),
        };
        for series in all {
            let labels = series.labels();
            let position_in = |names: &[&str]| names.iter().position(|name| *name == labels.metric_name());
            if let Some(metric) = position_in(&METRIC_NAMES) {
                copy_samples(series, ends, metric, &mut hours.own);
            } else if let Some(metric) = position_in(&SOURCE_METRIC_NAMES) {
                let key = SourceKey {
                    backend: labels.value(BACKEND_LABEL).to_owned(),
                    router: labels.value(ROUTER_LABEL).to_owned(),
                    ..SourceKey::new(name, labels.value(SOURCE_LABEL))
                };
                copy_samples(series, ends, metric, hours.source_mut(key));
            }
        }
        hours
    }

    pub fn source_mut(&mut self, key: SourceKey) -> &mut [SourceSamples] {
        let count = self.own.len();
        self.sources.entry(key).or_insert_with(|| vec![HourSamples::EMPTY; count])
    }

    /// Nearly every source has two series or more.
    pub fn estimate_bytes(series: usize, ends: TimeRange) -> usize {
        let count = ((ends.max - ends.min) / HOUR_MS + 1) as usize;
        count * (size_of::<ApplicationSamples>() + series / 2 * size_of::<SourceSamples>())
    }

    pub fn has_sources(&self, at: usize) -> bool {
        self.sources.values().any(|hours| hours[at] != HourSamples::EMPTY)
    }

    /// The lines of such an hour are never counted again. Its counters are, if that release had not finished it.
    pub fn is_former(&self, at: usize) -> bool {
        self.own[at].get(FigureMetric::LoggedRequests).is_some()
            || (has_former_samples(&self.own[at]) && !self.has_sources(at))
    }

    /// Whether the count of lines has requests of an hour that the measured count has not seen yet.
    pub fn awaits_measuring(&self, at: usize) -> bool {
        let mut lines = self.sources.iter().filter(|(key, _)| key.source == LINE_SOURCE);
        self.own[at].get(FigureMetric::Requests).is_none()
            && lines.any(|(_, hours)| hours[at].value(SourceMetric::Requests) > hours[at].value(SourceMetric::Probes))
    }

    /// Returns what each source says about an hour.
    pub fn list_sources(&self, at: usize) -> SourceHours<'_> {
        let present = self.sources.iter().filter(|(_, hours)| hours[at] != HourSamples::EMPTY);
        let mut sources = Vec::from_iter(present.map(|(key, hours)| (key, hours[at].read(key))));
        // The last hours before an upgrade have lines by the former method, and all else by the new one.
        if self.is_former(at) {
            let previous = if at > 0 { &self.own[at - 1] } else { &HourSamples::EMPTY };
            sources.retain(|(key, _)| key.source != LINE_SOURCE);
            sources.push((&self.former_key, read_former_hour(&self.own[at], previous)));
        }
        sources
    }
}

pub fn copy_samples<const N: usize>(
    series: &SeriesSamples,
    ends: TimeRange,
    metric: usize,
    hours: &mut [HourSamples<N>],
) {
    for (time_ms, value) in series.times.iter().zip(&series.values) {
        if ends.contains(*time_ms) {
            hours[((time_ms - ends.min) / HOUR_MS) as usize].0[metric] = Some(*value);
        }
    }
}

impl<const METRICS: usize> HourSamples<METRICS> {
    pub const EMPTY: Self = HourSamples([None; METRICS]);

    pub fn get(&self, metric: impl Into<usize>) -> Option<f64> {
        self.0[metric.into()]
    }

    pub fn value(&self, metric: impl Into<usize>) -> f64 {
        self.get(metric).unwrap_or(0.0)
    }

    pub fn set(&mut self, metric: impl Into<usize>, value: Option<f64>) {
        self.0[metric.into()] = value.map(|value| value.round().clamp(0.0, MAX_FIGURE));
    }

    pub fn set_unless_zero(&mut self, metric: impl Into<usize>, value: f64) {
        self.set(metric, Some(value).filter(|value| value.round() > 0.0));
    }
}

impl SourceSamples {
    pub fn read(&self, key: &SourceKey) -> SourceHour {
        // The lines of a probe may have been deleted.
        let probes = self.value(SourceMetric::Probes).min(self.value(SourceMetric::Requests));
        let failed_probes = self.value(SourceMetric::FailedProbes).min(self.value(SourceMetric::Failures));
        let failed = self.get(SourceMetric::Failures).map(|failed| failed - failed_probes);
        let probe_bytes = self.value(SourceMetric::ProbeBytes).min(self.value(SourceMetric::Bytes));
        SourceHour {
            requests: self.value(SourceMetric::Requests) - probes,
            // Every access line has a status, but a count has no sample without lines.
            failed: if key.source == LINE_SOURCE { failed.or(Some(0.0)) } else { failed },
            bytes: self.get(SourceMetric::Bytes).map(|bytes| bytes - probe_bytes),
            checks: self.value(SourceMetric::Checks) + probes,
            probes,
            failed_probes,
            probe_bytes,
            carried: self.value(SourceMetric::CarriedRequests),
            is_untrusted: self.get(SourceMetric::Untrusted).is_some(),
            is_chained: self.get(SourceMetric::Chained).is_some(),
            minutes: self.minutes(),
            former: None,
        }
    }

    pub fn minutes(&self) -> HourMinutes {
        let join = |early, late| self.value(early) as u64 | (self.value(late) as u64) << HALF_HOUR_MINUTES;
        HourMinutes {
            known: join(SourceMetric::KnownEarly, SourceMetric::KnownLate),
            down: join(SourceMetric::DownEarly, SourceMetric::DownLate),
            lost_seconds: self.value(SourceMetric::LostMicroseconds) / 1e6,
        }
    }

    pub fn set_minutes(&mut self, minutes: &HourMinutes) {
        for (early, late, bits) in [
            (SourceMetric::KnownEarly, SourceMetric::KnownLate, minutes.known),
            (SourceMetric::DownEarly, SourceMetric::DownLate, minutes.down),
        ] {
            self.set_unless_zero(early, (bits % (1 << HALF_HOUR_MINUTES)) as f64);
            self.set_unless_zero(late, (bits >> HALF_HOUR_MINUTES) as f64);
        }
        self.set_unless_zero(SourceMetric::LostMicroseconds, minutes.lost_seconds * 1e6);
    }

    pub fn set_probes(&mut self, hour: &SourceHour) {
        self.set_unless_zero(SourceMetric::Probes, hour.probes);
        self.set_unless_zero(SourceMetric::FailedProbes, hour.failed_probes);
        self.set_unless_zero(SourceMetric::ProbeBytes, hour.probe_bytes);
    }

    /// The count of lines cannot tell the probes among requests, so these are stored in the same way.
    pub fn set_totals(&mut self, hour: &SourceHour) {
        let requests = hour.requests + hour.probes;
        let failed = hour.failed.map(|failed| failed + hour.failed_probes);
        self.set_unless_zero(SourceMetric::Requests, requests);
        self.set(SourceMetric::Failures, if requests.round() > 0.0 { failed } else { None });
        self.set_unless_zero(SourceMetric::Checks, hour.checks - hour.probes);
        self.set_probes(hour);
        self.set_unless_zero(SourceMetric::Bytes, hour.bytes.map_or(0.0, |bytes| bytes + hour.probe_bytes));
        self.set_unless_zero(SourceMetric::CarriedRequests, hour.carried);
        self.set_unless_zero(SourceMetric::Untrusted, hour.is_untrusted.into());
        self.set_unless_zero(SourceMetric::Chained, hour.is_chained.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_hour_of_a_source_is_read_back() {
        let minutes = HourMinutes { known: (1 << 60) - 1, down: 1 << 59 | 1 << 29 | 1, lost_seconds: 180.000_125 };
        let hour = SourceHour { requests: 9.0, failed: Some(0.0), carried: 2.0, minutes, ..SourceHour::default() };
        let mut samples = SourceSamples::EMPTY;
        samples.set_totals(&hour);
        samples.set_minutes(&minutes);
        assert_eq!(samples.read(&SourceKey::new("shop", "http_requests_total")), hour);
    }
}
