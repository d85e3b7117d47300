//! What is stored of an application's hour, and what follows from it.

use super::answer::{HOUR_MS, PeriodFigures, RequestSource};
use super::availability::{AvailabilityEvidence, AvailabilityParts};
use FigureMetric::*;
use model::{SeriesSamples, TimeRange};
use querier::figure_names::{FigureMetric, METRIC_NAMES};
use requests::MeasuredHour;
use std::collections::{BTreeMap, BTreeSet};

pub const APPLICATION_LABEL: &str = "service_name";
/// Stored figures are whole numbers up to this, so that their differences are exact.
const MAX_FIGURE: f64 = (1u64 << 52) as f64;

/// A sample for each of [`METRIC_NAMES`].
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct HourSamples(pub [Option<f64>; METRIC_NAMES.len()]);

pub fn group_by_application(all: Vec<SeriesSamples>) -> BTreeMap<String, Vec<SeriesSamples>> {
    let mut groups: BTreeMap<String, Vec<SeriesSamples>> = BTreeMap::new();
    for series in all {
        groups.entry(series.labels().value(APPLICATION_LABEL).to_owned()).or_default().push(series);
    }
    groups
}

/// Returns each hour of one application whose end is in a range.
pub fn list_hours(all: &[SeriesSamples], ends: TimeRange) -> Vec<HourSamples> {
    let mut hours = vec![HourSamples::default(); ((ends.max - ends.min) / HOUR_MS + 1) as usize];
    for series in all {
        let labels = series.labels();
        let Some(metric) = METRIC_NAMES.iter().position(|name| *name == labels.metric_name()) else { continue };
        for (time_ms, value) in series.times.iter().zip(&series.values) {
            if ends.contains(*time_ms) {
                hours[((time_ms - ends.min) / HOUR_MS) as usize].0[metric] = Some(*value);
            }
        }
    }
    hours
}

/// The choice of a source needs it.
pub fn with_previous_hour(ends: TimeRange) -> TimeRange {
    TimeRange::new(ends.min - HOUR_MS, ends.max)
}

impl HourSamples {
    fn get(&self, metric: FigureMetric) -> Option<f64> {
        self.0[metric as usize]
    }

    fn value(&self, metric: FigureMetric) -> f64 {
        self.get(metric).unwrap_or(0.0)
    }

    fn set(&mut self, metric: FigureMetric, value: Option<f64>) {
        self.0[metric as usize] = value.map(|value| value.round().clamp(0.0, MAX_FIGURE));
    }

    fn set_unless_zero(&mut self, metric: FigureMetric, value: f64) {
        self.set(metric, Some(value).filter(|value| value.round() > 0.0));
    }

    fn measured_requests(&self) -> f64 {
        self.value(MetricRequests) + self.value(SpanRequests)
    }

    /// Takes a new measurement, unless it has seen less because rows have expired. Only with `has_all_samples` can
    /// requests fall: a late sample moves a part of a counter's increase to an earlier hour.
    pub fn update(&mut self, measured: &MeasuredHour, has_all_samples: bool) {
        if let Some(found) = measured.requests
            && (found.count.round() >= self.measured_requests()
                || (has_all_samples && !found.is_of_spans && self.get(SpanRequests).is_none()))
        {
            let (of_metrics, of_spans) = if found.is_of_spans { (0.0, found.count) } else { (found.count, 0.0) };
            self.set_unless_zero(MetricRequests, of_metrics);
            self.set_unless_zero(SpanRequests, of_spans);
            self.set_unless_zero(CarriedRequests, found.carried);
            self.set(MeasuredFailures, if found.count > 0.0 { found.failed } else { None });
        }
        if let Some(bytes) = measured.delivered_bytes
            && (has_all_samples || bytes > self.value(MeasuredBytes))
        {
            self.set_unless_zero(MeasuredBytes, bytes);
        }

        // Only new verdicts add downtime. The requests that have cleared a minute may be gone.
        let added_seconds = measured.judged_seconds - self.value(JudgedSeconds);
        if added_seconds >= 0.0 {
            let may_grow = added_seconds > 0.0;
            let limit = if may_grow { f64::MAX } else { self.value(DownSeconds) };
            self.set_unless_zero(DownSeconds, measured.down_seconds.min(limit));
            self.set_unless_zero(JudgedSeconds, measured.judged_seconds);
        }
        self.set_unless_zero(Series, measured.series.max(self.value(Series)));
    }

    /// Sets the requests, failures and bytes from one source, and returns that.
    ///
    /// As on Home, lines win unless they have at most half of the requests: some servers log only failures. What a
    /// counter carries over from an earlier hour is no argument, because lines have counted it there.
    pub fn choose_requests(&mut self, previous: &HourSamples) -> Option<RequestSource> {
        let logged = self.value(LoggedRequests);
        let measured = self.measured_requests();
        let certain = measured - self.value(CarriedRequests);
        let was_logged = certain <= 0.0 && 2.0 * previous.value(LoggedRequests) > previous.measured_requests();

        let (source, requests, failed, bytes) = if 2.0 * logged > certain || was_logged {
            let bytes = self.get(LoggedBytes).or(self.get(MeasuredBytes));
            (RequestSource::Lines, logged, Some(self.value(LoggedFailures)), bytes)
        } else {
            let source = if self.get(SpanRequests).is_some() { RequestSource::Spans } else { RequestSource::Metrics };
            (source, measured, self.get(MeasuredFailures).or(self.get(LoggedFailures)), self.get(MeasuredBytes))
        };

        let has_requests = requests > 0.0;
        self.set_unless_zero(Requests, requests);
        self.set(FailedRequests, if has_requests { failed } else { None });
        self.set(DeliveredBytes, if has_requests { bytes } else { None });
        has_requests.then_some(source)
    }

    /// Adds all but the elapsed time, which also passes in hours without samples.
    pub fn add_to(mut self, period: &mut PeriodFigures, previous: &HourSamples, elapsed_seconds: f64) {
        if let Some(source) = self.choose_requests(previous) {
            period.request_sources.insert(source);
        }
        let requests = self.value(Requests) as u64;
        let failed_requests = self.value(FailedRequests) as u64;
        let parts = AvailabilityParts::from_evidence(AvailabilityEvidence {
            elapsed_seconds,
            requests: if self.get(FailedRequests).is_some() { requests } else { 0 },
            failed_requests,
            judged_seconds: self.value(JudgedSeconds),
            down_seconds: self.value(DownSeconds),
        });

        period.add(&PeriodFigures {
            requests,
            failed_requests,
            requests_without_status: if self.get(FailedRequests).is_some() { 0 } else { requests },
            delivered_bytes: self.get(DeliveredBytes).map(|bytes| bytes as u64),
            lines: self.value(Lines) as u64,
            line_bytes: self.value(LineBytes) as u64,
            series_hours: self.value(Series) as u64,
            availability: None,
            coverage: 0.0,
            parts: AvailabilityParts { elapsed_seconds: 0.0, ..parts },
            request_sources: BTreeSet::new(),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use requests::HourlyRequests;

    fn hour_of(samples: &[(FigureMetric, u32)]) -> HourSamples {
        let mut hour = HourSamples::default();
        for (metric, value) in samples {
            hour.set(*metric, Some(f64::from(*value)));
        }
        hour
    }

    fn check(previous: &[(FigureMetric, u32)], samples: &[(FigureMetric, u32)], expected: &str) {
        let mut period = PeriodFigures::default();
        hour_of(samples).add_to(&mut period, &hour_of(previous), 3600.0);
        let PeriodFigures { request_sources, requests, availability, .. } = period;
        assert_eq!(format!("{request_sources:?} {requests} {availability:?}"), expected, "{samples:?}");
    }

    #[test]
    fn each_request_has_one_source() {
        check(&[], &[(Lines, 9)], "{} 0 None");
        check(&[], &[(LoggedRequests, 8), (LoggedFailures, 2), (MetricRequests, 9)], "{Lines} 8 Some(0.75)");
        check(&[], &[(LoggedRequests, 2), (SpanRequests, 8), (MeasuredFailures, 2)], "{Spans} 8 Some(0.75)");
        // Counters without a status say nothing about availability.
        check(&[], &[(MetricRequests, 8)], "{Metrics} 8 None");

        // A scrape finds requests of earlier hours.
        let carried = [(MetricRequests, 1), (CarriedRequests, 1)];
        check(&[(LoggedRequests, 1)], &carried, "{} 0 None");
        check(&[], &carried, "{Metrics} 1 None");
        check(&[], &[(LoggedRequests, 10), (MetricRequests, 90), (CarriedRequests, 80)], "{Lines} 10 Some(1.0)");
    }

    #[test]
    fn expiry_changes_no_figure() {
        let measure = |is_of_spans, judged_seconds| MeasuredHour {
            requests: Some(HourlyRequests { count: 3.0, is_of_spans, ..HourlyRequests::default() }),
            judged_seconds,
            down_seconds: 120.0,
            ..MeasuredHour::default()
        };
        for (source, measured, has_all_samples) in [
            (MetricRequests, MeasuredHour::default(), true),
            (MetricRequests, measure(false, 300.0), false),
            (SpanRequests, measure(true, 600.0), true),
        ] {
            let stored = hour_of(&[(source, 9), (JudgedSeconds, 600), (DownSeconds, 60), (Series, 4)]);
            let mut hour = stored;
            hour.update(&measured, has_all_samples);
            assert_eq!(hour, stored, "{measured:?}");
        }
    }

    #[test]
    fn counters_without_a_status_leave_failures_unknown() {
        let mut period = PeriodFigures::default();
        for (source, expected) in [(MetricRequests, None), (LoggedRequests, Some(0))] {
            hour_of(&[(source, 8)]).add_to(&mut period, &HourSamples::default(), 3600.0);
            assert_eq!(period.known_failures(), expected);
        }
    }
}
