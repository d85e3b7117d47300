//! The requests of visitors in Traefik's counters.
//!
//! A service counts each attempt of the middleware `retry`, so a dead server beside a good one looks like an outage.
//! Routers and entry points count what visitors got, and Traefik does not fill its own counter of retries. Routers are
//! exact, but their metrics are off by default. Without them, the entry points bound the failures of the services.

use crate::counter_metrics::{CountedSeries, CounterMetric};
use crate::increases::{CounterIncrease, read_increases, target_of};
use crate::intervals::MINUTE_MS;
use crate::request_reader::RequestReader;
use line_reading::RequestOutcome;
use model::labels::METRIC_NAME;
use model::{Labels, Matcher, TimeRange};
use querier::QueryError;
use std::collections::{BTreeMap, BTreeSet};

const SERVICE_PREFIX: &str = "traefik_service_";
const ROUTER_PREFIX: &str = "traefik_router_";
const ENTRY_POINT_PREFIX: &str = "traefik_entrypoint_";
/// Its dashboard, its ping and its redirects.
const INTERNAL_PROVIDER: &str = "@internal";

/// A minute since 1970, and a status.
type MinuteStatus = (i64, u16);

/// What the counters of one process say. Services have their provider in their names.
#[derive(Default)]
struct TraefikProcess {
    /// By service: the minutes for which its routers have counters.
    routed: BTreeMap<String, TimeRange>,
    /// The minutes in which a service has no router, so that it is behind a weighted or failover service. Nothing tells
    /// which others share that one's requests, so no router counts.
    unrouted_minutes: BTreeSet<i64>,
    /// By service: the minutes in which an attempt has not failed.
    answered: BTreeMap<String, BTreeSet<i64>>,
    /// With the service of each.
    failed_attempts: Vec<(String, CountedSeries)>,
    entry_minutes: BTreeSet<i64>,
    entry_failures: BTreeMap<MinuteStatus, f64>,
}

/// Does the work of [`CounterMetric::visit_series`] for a counter of Traefik's services.
pub fn visit_requests(
    counter: &CounterMetric,
    reader: &RequestReader<'_>,
    range: TimeRange,
    lookback_ms: i64,
    mut visit: impl FnMut(CountedSeries) -> Result<(), QueryError>,
) -> Result<(), QueryError> {
    let context = reader.metrics.context;
    let service_label = counter.convention.application_label;
    let routers = CounterMetric { name: counter.name.replace(SERVICE_PREFIX, ROUTER_PREFIX), ..*counter };
    let mut processes: BTreeMap<Labels, TraefikProcess> = BTreeMap::new();

    if !reader.metrics.find_existing([routers.name.clone()].into_iter(), range.min / 1000)?.is_empty() {
        routers.read_series(reader, range, lookback_ms, |labels, series| {
            processes.entry(target_of(labels)).or_default().add_routed(labels.value(service_label), &series);
            Ok(())
        })?;
    }
    let has_routers = !processes.is_empty();

    // Both counters are read twice, because holding their increases would take much more memory.
    if has_routers {
        counter.read_series(reader, range, lookback_ms, |labels, series| {
            match processes.get_mut(&target_of(labels)) {
                Some(process) => context.hold(process.add_unrouted(labels.value(service_label), &series)),
                None => Ok(()),
            }
        })?;
    }

    counter.read_series(reader, range, lookback_ms, |labels, mut series| {
        let process = processes.entry(target_of(labels)).or_default();
        context.hold(process.take_attempts(labels.value(service_label), &mut series))?;
        visit(series)
    })?;

    if has_routers {
        routers.read_series(reader, range, lookback_ms, |labels, mut series| {
            let Some(process) = processes.get(&target_of(labels)) else { return Ok(()) };
            process.keep_routed(labels.value(service_label), &mut series);
            if series.increases.is_empty() { Ok(()) } else { visit(series) }
        })?;
    }

    if processes.values().all(|process| process.failed_attempts.is_empty()) {
        return Ok(());
    }
    let entry_points = [Matcher::equal(METRIC_NAME, counter.name.replace(SERVICE_PREFIX, ENTRY_POINT_PREFIX))];
    read_increases(context, &entry_points, counter.form, range, lookback_ms, |labels, increases| {
        match processes.get_mut(&target_of(labels)) {
            Some(process) => context.hold(process.add_entered(counter.convention.status(labels), increases)),
            None => Ok(()),
        }
    })?;
    for process in processes.into_values() {
        for series in process.into_failures() {
            visit(series)?;
        }
    }
    Ok(())
}

/// The counters of one scrape share their time, but those of one push may differ by a millisecond.
fn minute_of(increase: &CounterIncrease) -> i64 {
    (increase.time_ms - 1).div_euclid(MINUTE_MS)
}

impl TraefikProcess {
    fn add_routed(&mut self, service: &str, series: &CountedSeries) {
        let minutes = self.routed.entry(service.to_owned()).or_insert(TimeRange::EMPTY);
        for increase in &series.increases {
            minutes.include(minute_of(increase));
        }
    }

    /// Takes the attempts of a service, after all routers. Returns the bytes by which it has grown.
    fn add_unrouted(&mut self, service: &str, series: &CountedSeries) -> usize {
        if service.ends_with(INTERNAL_PROVIDER) {
            return 0;
        }
        let known = self.unrouted_minutes.len();
        let routed = self.routed.get(service).copied().unwrap_or(TimeRange::EMPTY);
        self.unrouted_minutes.extend(series.increases.iter().map(minute_of).filter(|minute| !routed.contains(*minute)));
        2 * size_of::<i64>() * (self.unrouted_minutes.len() - known)
    }

    /// Removes the increases that routers have, and keeps the failures for [`Self::into_failures`]. Returns the bytes by
    /// which it has grown.
    fn take_attempts(&mut self, service: &str, series: &mut CountedSeries) -> usize {
        if let Some(routed) = self.routed.get(service) {
            let has_router = |minute| routed.contains(minute) && !self.unrouted_minutes.contains(&minute);
            series.increases.retain(|increase| !has_router(minute_of(increase)));
        }
        let answered = self.answered.entry(service.to_owned()).or_default();
        if series.outcome() != Some(RequestOutcome::Failed) {
            let known = answered.len();
            answered.extend(series.increases.iter().filter(|increase| increase.amount > 0.0).map(minute_of));
            return 2 * size_of::<i64>() * (answered.len() - known);
        }

        let increases = Vec::from_iter(series.increases.extract_if(.., |increase| increase.amount > 0.0));
        let added_bytes = size_of_val(&*increases);
        if !increases.is_empty() {
            let namespace = series.namespace.clone();
            let failures = CountedSeries { key: series.key.clone(), namespace, increases, ..*series };
            self.failed_attempts.push((service.to_owned(), failures));
        }
        added_bytes
    }

    /// Takes the series of a router, and removes the increases that are internal or that services count.
    fn keep_routed(&self, service: &str, series: &mut CountedSeries) {
        if service.ends_with(INTERNAL_PROVIDER) {
            series.increases.clear();
        }
        series.increases.retain(|increase| !self.unrouted_minutes.contains(&minute_of(increase)));
    }

    /// Returns the bytes by which it has grown.
    fn add_entered(&mut self, status: u16, increases: &[CounterIncrease]) -> usize {
        let known = self.entry_minutes.len() + self.entry_failures.len();
        for increase in increases.iter().filter(|increase| !increase.is_doubtful) {
            self.entry_minutes.insert(minute_of(increase));
            if increase.amount > 0.0 && RequestOutcome::of_status(status) == RequestOutcome::Failed {
                *self.entry_failures.entry((minute_of(increase), status)).or_default() += increase.amount;
            }
        }
        2 * size_of::<(MinuteStatus, f64)>() * (self.entry_minutes.len() + self.entry_failures.len() - known)
    }

    /// Divides the failures that visitors got among the services. Those whose attempts have all failed come first,
    /// because no retry can have helped them.
    fn into_failures(mut self) -> Vec<CountedSeries> {
        let is_down = |service: &String, minute: i64| !self.answered[service].contains(&minute);
        let mut attempts: BTreeMap<(MinuteStatus, bool), f64> = BTreeMap::new();
        for (service, series) in &self.failed_attempts {
            for increase in &series.increases {
                let minute = minute_of(increase);
                *attempts.entry(((minute, series.status), is_down(service, minute))).or_default() += increase.amount;
            }
        }

        for (service, series) in &mut self.failed_attempts {
            for increase in &mut series.increases {
                let minute = minute_of(increase);
                if !self.entry_minutes.contains(&minute) {
                    continue;
                }
                let key = (minute, series.status);
                let seen = self.entry_failures.get(&key).copied().unwrap_or(0.0);
                let of_down = attempts.get(&(key, true)).copied().unwrap_or(0.0);
                if !is_down(service, minute) {
                    increase.amount *= ((seen - of_down) / attempts[&(key, false)]).clamp(0.0, 1.0);
                } else if seen > 0.0 {
                    // Otherwise an error page with another status may hide the outage from the entry point.
                    increase.amount *= (seen / of_down).min(1.0);
                }
            }
        }
        self.failed_attempts.into_iter().map(|(_, series)| series).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sources::SourceKey;

    fn series_of(service: &str, status: u16, amount: f64) -> CountedSeries {
        let increases = vec![CounterIncrease { since_ms: 1000, time_ms: 16_000, amount, is_doubtful: false }];
        CountedSeries { key: SourceKey::new(service, ""), namespace: String::new(), status, is_task: false, increases }
    }

    /// Takes the attempts of services, and what the entry points have answered.
    fn check(attempts: &[(&str, u16, f64)], entered: &[(u16, f64)], expected_failures: &[f64]) {
        let mut process = TraefikProcess::default();
        for &(service, status, amount) in attempts {
            process.take_attempts(service, &mut series_of(service, status, amount));
        }
        for &(status, amount) in entered {
            process.add_entered(status, &series_of("", status, amount).increases);
        }
        let failures = Vec::from_iter(process.into_failures().iter().map(|series| series.increases[0].amount));
        assert_eq!(failures, expected_failures, "{attempts:?} {entered:?}");
    }

    #[test]
    fn services_fail_no_more_often_than_visitors_see() {
        let half = [("half", 200, 10.0), ("half", 502, 8.0)];
        check(&half, &[(200, 10.0)], &[0.0]);
        check(&half, &[(200, 10.0), (502, 2.0)], &[2.0]);
        check(&half, &[(200, 10.0), (502, 8.0)], &[8.0]);
        check(&half, &[(200, 10.0), (503, 50.0)], &[0.0]);
        check(&half, &[], &[8.0]);
        check(&[half[0], half[1], ("dead", 502, 40.0)], &[(200, 10.0), (502, 10.0)], &[0.0, 10.0]);
        check(&[half[0], half[1], ("dead", 502, 4.0)], &[(200, 10.0), (502, 12.0)], &[8.0, 4.0]);
        check(&[("dead", 502, 4.0)], &[(200, 4.0)], &[4.0]);
    }

    /// A series has its service, its status, and its increases in the last of two minutes or in both.
    type Increases<'i> = &'i [(&'i str, u16, &'i [f64])];

    /// Expects the requests of each service and status.
    fn check_routers(routers: Increases<'_>, attempts: Increases<'_>, expected: &[(&str, u16, f64)]) {
        let build = |all: Increases<'_>| {
            Vec::from_iter(all.iter().map(|&(service, status, amounts)| {
                let mut series = series_of(service, status, 0.0);
                let first = series.increases.remove(0);
                for (&amount, time_ms) in amounts.iter().rev().zip([76_000, 16_000]) {
                    series.increases.insert(0, CounterIncrease { time_ms, amount, ..first });
                }
                (service.to_owned(), series)
            }))
        };
        let mut of_routers = build(routers);
        let mut of_services = build(attempts);
        let mut process = TraefikProcess::default();
        for (service, series) in &mut of_routers {
            process.add_routed(service, series);
        }
        for (service, series) in &mut of_services {
            process.add_unrouted(service, series);
        }
        for (service, series) in &mut of_services {
            process.take_attempts(service, series);
        }
        for (service, series) in &mut of_routers {
            process.keep_routed(service, series);
        }

        let all = of_routers.into_iter().chain(of_services).map(|(_, series)| series);
        let all = Vec::from_iter(all.chain(process.into_failures()));
        let mut counted: BTreeMap<(&str, u16), f64> = BTreeMap::new();
        for series in &all {
            for increase in &series.increases {
                *counted.entry((series.key.application.as_str(), series.status)).or_default() += increase.amount;
            }
        }
        let counted = Vec::from_iter(counted.into_iter().map(|((service, status), sum)| (service, status, sum)));
        assert_eq!(counted, expected, "{routers:?} {attempts:?}");
    }

    #[test]
    fn a_request_counts_at_its_router_or_at_its_service() {
        check_routers(
            &[("shop", 200, &[9.0]), ("empty", 503, &[2.0]), ("ping@internal", 200, &[1.0])],
            &[("shop", 200, &[9.0]), ("shop", 502, &[9.0])],
            &[("empty", 503, 2.0), ("shop", 200, 9.0)],
        );

        // `main` divides its requests among two services, one of which has a router too.
        check_routers(
            &[("main", 200, &[8.0]), ("main", 502, &[2.0]), ("v2", 502, &[1.0])],
            &[("v2", 502, &[3.0]), ("v1", 200, &[8.0])],
            &[("v1", 200, 8.0), ("v2", 502, 3.0)],
        );

        // The router of `v1` gets its first request in the second minute.
        check_routers(
            &[("main", 200, &[8.0, 5.0]), ("v1", 200, &[1.0])],
            &[("v1", 200, &[8.0, 6.0])],
            &[("main", 200, 5.0), ("v1", 200, 9.0)],
        );
    }
}
