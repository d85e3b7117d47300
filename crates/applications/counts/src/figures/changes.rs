//! Compares new measurements with the stored hours, and lists the samples that differ.

use super::accounts::{AccountChooser, ServedHour};
use super::answer::HOUR_MS;
use super::former_method::FORMER_MEASURED_METRICS;
use super::hours::{
    APPLICATION_LABEL, ApplicationHours, ApplicationSamples, BACKEND_LABEL, HourSamples, ROUTER_LABEL, SourceSamples,
    group_by_application, source_labels, with_previous_hour,
};
use super::resources::list_resource_changes;
use super::sites::SiteHours;
use crate::blocks::{CountSample, SampleEffect};
use model::labels::METRIC_NAME;
use model::{Labels, SeriesSamples, TimeRange};
use querier::figure_names::{FigureMetric, METRIC_NAMES, SOURCE_LABEL, SOURCE_METRIC_NAMES, SourceMetric};
use requests::{HourMinutes, HourlySeries, LINE_SOURCE, MeasuredResources, MeasuredSources};
use requests::{SPAN_SOURCE, SiteNames, SourceHour, SourceKey};
use std::collections::{BTreeMap, BTreeSet};

/// What a step has found in some hours.
pub struct HourMeasurements {
    pub sources: MeasuredSources,
    pub resources: MeasuredResources,
    pub series: HourlySeries,
    /// The ends of the hours that were measured with all their samples, and with all their lines. In other hours, a
    /// measurement that has seen less than the stored one is ignored.
    pub with_all_samples: TimeRange,
    pub with_all_lines: TimeRange,
    /// The hours of these lines, unless samples of their probes may be gone.
    pub with_all_probes: TimeRange,
    /// Up to this end, the hours that release 0.3.0 counted stay as they are. It may not have finished later ones.
    pub former_until_ms: i64,
}

impl Default for HourMeasurements {
    fn default() -> HourMeasurements {
        HourMeasurements {
            sources: MeasuredSources::new(),
            resources: MeasuredResources::new(),
            series: HourlySeries::new(),
            with_all_samples: TimeRange::EMPTY,
            with_all_lines: TimeRange::EMPTY,
            with_all_probes: TimeRange::EMPTY,
            former_until_ms: i64::MIN,
        }
    }
}

/// `stored` also has the hour before `ends`.
pub fn list_changes(stored: Vec<SeriesSamples>, measured: &HourMeasurements, ends: TimeRange) -> Vec<CountSample> {
    let mut changes = list_resource_changes(&stored, &measured.resources, measured.with_all_samples, ends);
    let mut applications = group_by_application(stored);
    for name in measured.series.keys().chain(measured.sources.keys().map(|key| &key.application)) {
        applications.entry(name.clone()).or_default();
    }

    let all_ends = with_previous_hour(ends);
    let mut sites = LoggedSites::find(&applications, measured, ends);
    for (name, series) in applications {
        let before = ApplicationHours::new(&name, &series, all_ends);
        let mut after = before.clone();
        update_sources(&mut after, &name, measured, ends);
        update_own(&mut after, &before, measured, &mut sites, ends);

        let own_labels =
            |metric: usize| Labels::from_pairs([(METRIC_NAME, METRIC_NAMES[metric]), (APPLICATION_LABEL, &name)]);
        add_differences(Some(&before.own), &after.own, own_labels, all_ends, &mut changes);
        for (key, hours) in &after.sources {
            let labels = |metric: usize| source_labels(key, SOURCE_METRIC_NAMES[metric]);
            add_differences(before.sources.get(key), hours, labels, all_ends, &mut changes);
        }
    }
    changes
}

/// Lists the position of each hour that may change, with its end.
fn list_positions(ends: TimeRange) -> impl Iterator<Item = (usize, i64)> {
    (1..).zip((ends.min..=ends.max).step_by(HOUR_MS as usize))
}

fn update_sources(hours: &mut ApplicationHours, name: &str, measured: &HourMeasurements, ends: TimeRange) {
    // Deleted lines take their minutes along.
    for (_, stored) in hours.sources.iter_mut().filter(|(key, _)| key.source == LINE_SOURCE) {
        for (at, end_ms) in list_positions(ends).filter(|(_, end_ms)| measured.with_all_lines.contains(*end_ms)) {
            stored[at].set_minutes(&HourMinutes::default());
            stored[at].set(SourceMetric::Chained, None);
            if measured.with_all_probes.contains(end_ms) {
                stored[at].set_probes(&SourceHour::default());
            }
        }
    }

    let mut positions = Vec::from_iter(list_positions(ends));
    positions.retain(|(at, end_ms)| *end_ms > measured.former_until_ms || !hours.is_former(*at));
    let own = measured.sources.range(SourceKey::new(name, "")..).take_while(|(key, _)| key.application == name);
    for (key, found) in own {
        let stored = hours.source_mut(key.clone());
        for &(at, end_ms) in &positions {
            if let Some(hour) = found.get(&end_ms) {
                // Spans expire early, and nothing tells which hours have lost some.
                let is_whole = key.source != SPAN_SOURCE && measured.with_all_samples.contains(end_ms);
                update_source(&mut stored[at], key, &hour.to_source_hour(key), is_whole);
            }
        }
    }
}

/// Only with `is_whole` can requests fall: a late sample moves a part of a counter's increase to an earlier hour.
pub fn update_source(stored: &mut SourceSamples, key: &SourceKey, found: &SourceHour, is_whole: bool) {
    let has_all_minutes = stored.minutes().known & !found.minutes.known == 0;
    if key.source == LINE_SOURCE {
        // The count of lines has the totals. The samples of probes may have expired.
        let stored_probes = (stored.value(SourceMetric::Probes), stored.value(SourceMetric::ProbeBytes));
        let has_more_probes = (found.probes, found.probe_bytes) > stored_probes;
        if has_more_probes {
            stored.set_probes(found);
        }
        if has_all_minutes || has_more_probes {
            stored.set_minutes(&found.minutes);
        }
        // The other log of a chain may have expired.
        if has_all_minutes && found.is_chained {
            stored.set(SourceMetric::Chained, Some(1.0));
        }
    } else if is_whole || (has_all_minutes && found.requests.round() >= stored.value(SourceMetric::Requests)) {
        stored.set_totals(found);
        stored.set_minutes(&found.minutes);
    }
}

/// What proxies have logged for their sites, after the step.
#[derive(Default)]
struct LoggedSites {
    names: SiteNames,
    hours: SiteHours,
}

impl LoggedSites {
    fn find(
        applications: &BTreeMap<String, Vec<SeriesSamples>>,
        measured: &HourMeasurements,
        ends: TimeRange,
    ) -> LoggedSites {
        let mut sites = LoggedSites::default();
        let mut proxies = BTreeSet::new();
        // The count of lines has stored every log that is measured.
        for (name, series) in applications {
            for labels in series.iter().map(SeriesSamples::labels) {
                let [router, backend] = [ROUTER_LABEL, BACKEND_LABEL].map(|label| labels.value(label));
                if labels.value(SOURCE_LABEL) == LINE_SOURCE && [router, backend] != ["", ""] {
                    sites.names.add_route(router, backend);
                    proxies.insert(name);
                }
            }
        }

        for name in proxies {
            let mut hours = ApplicationHours::new(name, &applications[name], with_previous_hour(ends));
            update_sources(&mut hours, name, measured, ends);
            sites.add(&hours);
        }
        sites
    }

    fn add(&mut self, hours: &ApplicationHours) {
        let mut chooser = AccountChooser::default();
        for at in 0..hours.own.len() {
            self.hours.add(at, chooser.choose_source(hours.list_sources(at)), &self.names);
        }
    }

    /// Returns the hours of an application whose name a proxy logs, as its tile and its figures have them.
    fn list_served(&mut self, hours: &ApplicationHours) -> Option<Vec<ServedHour>> {
        let name = &hours.former_key.application;
        self.hours.find_proxy(name)?;
        self.add(hours);
        Some(self.hours.list_served_of(name, hours.own.len(), false))
    }
}

fn update_own(
    hours: &mut ApplicationHours,
    before: &ApplicationHours,
    measured: &HourMeasurements,
    sites: &mut LoggedSites,
    ends: TimeRange,
) {
    let series = measured.series.get(&hours.former_key.application);
    let of_site = sites.list_served(hours);
    let mut chooser = AccountChooser::default();
    chooser.choose_source(hours.list_sources(0));
    for (at, end_ms) in list_positions(ends) {
        // The method depends on the stored samples, so those that no source backs any more must go first.
        let had_sources = before.has_sources(at) || hours.has_sources(at);
        if had_sources && hours.own[at].get(FigureMetric::LoggedRequests).is_none() {
            for metric in FORMER_MEASURED_METRICS.into_iter().chain([FigureMetric::JudgedSeconds]) {
                hours.own[at].set(metric, None);
            }
        }

        let chosen = chooser.choose_source(hours.list_sources(at));
        let mut served = ServedHour::sum(&chosen);
        // A proxy keeps the requests of its sites. Samples without a source would be read as those of the former method.
        if let Some(of_site) = &of_site
            && !chosen.iter().any(|(key, _)| key.is_of_proxy())
            && hours.has_sources(at)
            && !hours.is_former(at)
        {
            served = of_site[at];
        }
        let own = &mut hours.own[at];
        set_derived(own, &served);
        let found_series = series.and_then(|series| series.get(&end_ms)).copied().unwrap_or(0.0);
        own.set_unless_zero(FigureMetric::Series, found_series.max(own.value(FigureMetric::Series)));
    }
}

/// Sets the samples that are stored for PromQL.
fn set_derived(own: &mut ApplicationSamples, served: &ServedHour) {
    let SourceHour { requests, failed, bytes, former, .. } = served.requests;
    own.set_unless_zero(FigureMetric::Requests, requests);
    own.set(FigureMetric::FailedRequests, if requests > 0.0 { failed } else { None });
    own.set(FigureMetric::DeliveredBytes, if requests > 0.0 { bytes } else { None });
    if former.is_none() {
        let parts = served.find_availability((HOUR_MS / 1000) as f64);
        own.set_unless_zero(FigureMetric::JudgedSeconds, parts.known_seconds);
        own.set_unless_zero(FigureMetric::DownSeconds, parts.unavailable_seconds);
    }
}

pub fn add_differences<const METRICS: usize>(
    before: Option<&Vec<HourSamples<METRICS>>>,
    after: &[HourSamples<METRICS>],
    labels_of: impl Fn(usize) -> Labels,
    ends: TimeRange,
    changes: &mut Vec<CountSample>,
) {
    for metric in 0..METRICS {
        let mut labels = None;
        for (at, time_ms) in (ends.min..=ends.max).step_by(HOUR_MS as usize).enumerate() {
            let (value, effect) = match (before.and_then(|hours| hours[at].0[metric]), after[at].0[metric]) {
                (old, Some(new)) if old != Some(new) => (new - old.unwrap_or(0.0), SampleEffect::Add),
                (Some(old), None) => (old, SampleEffect::Subtract { can_be_negative: false }),
                _ => continue,
            };
            let labels: &Labels = labels.get_or_insert_with(|| labels_of(metric));
            changes.push(CountSample { labels: labels.clone(), time_ms, value, effect });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use requests::MeasuredHour;

    fn hour_of(requests: f64, known: u64) -> SourceHour {
        SourceHour { requests, minutes: HourMinutes { known, ..HourMinutes::default() }, ..SourceHour::default() }
    }

    #[test]
    fn expiry_changes_no_figure() {
        for (source, found, is_whole, is_taken) in [
            ("http_requests_total", hour_of(3.0, 0b110), false, false),
            ("http_requests_total", hour_of(3.0, 0b110), true, true),
            ("http_requests_total", hour_of(12.0, 0b1111), false, true),
            ("probe", hour_of(9.0, 0b100), false, false),
            (LINE_SOURCE, hour_of(3.0, 0b110), true, false),
            (LINE_SOURCE, hour_of(9.0, 0b1111), false, true),
        ] {
            let key = SourceKey::new("shop", source);
            let mut stored = SourceSamples::EMPTY;
            stored.set_totals(&hour_of(9.0, 0));
            stored.set_minutes(&hour_of(9.0, 0b111).minutes);

            let before = stored;
            update_source(&mut stored, &key, &found, is_whole);
            assert_eq!(stored != before, is_taken, "{source} {found:?}");
        }
    }

    /// Measures 900 requests of a counter in an hour with these samples. Returns the change of its figure.
    fn measure_former_hour(samples: &[(FigureMetric, f64)], former_until_ms: i64) -> Option<f64> {
        let mut stored = Vec::new();
        for (metric, value) in samples {
            let labels = Labels::from_pairs([(METRIC_NAME, metric.name()), (APPLICATION_LABEL, "shop")]);
            stored.push(SeriesSamples {
                times: vec![HOUR_MS].into(),
                values: vec![*value],
                ..SeriesSamples::new(labels)
            });
        }
        let hour = MeasuredHour { totals: hour_of(900.0, 0), ..MeasuredHour::default() };
        let sources = [(SourceKey::new("shop", "http_requests_total"), [(HOUR_MS, hour)].into())].into();
        let measured = HourMeasurements { sources, former_until_ms, ..HourMeasurements::default() };

        let changes = list_changes(stored, &measured, TimeRange::new(HOUR_MS, HOUR_MS));
        assert_eq!(changes.is_empty(), former_until_ms >= HOUR_MS);
        let is_figure = |change: &&CountSample| change.labels.metric_name() == FigureMetric::Requests.name();
        changes.iter().find(is_figure).map(|change| change.value)
    }

    #[test]
    fn an_hour_of_the_former_method_keeps_its_samples_once_it_was_finished() {
        use FigureMetric::{FailedRequests, LoggedRequests, Requests, SpanRequests};
        let of_spans = [(SpanRequests, 8.0), (Requests, 8.0)];
        let of_lines = [(LoggedRequests, 8.0), (Requests, 8.0), (FailedRequests, 0.0)];
        for samples in [&of_spans[..], &of_lines] {
            assert_eq!(measure_former_hour(samples, HOUR_MS), None);
            assert_eq!(measure_former_hour(samples, 0), Some(892.0));
        }
    }
}
