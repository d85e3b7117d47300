//! Takes the requests of probes out of the counters whose labels do not tell them from visitors.
//!
//! Each attempt of an HTTP probe has left a sample with its status. Its request is taken from the next increase of a
//! counter with that status and the same service. A probe that does not reach the counter must not take visitors away,
//! so nothing is taken unless nearly all its requests are found.

use crate::applications::RequestReader;
use crate::conventions::RequestConvention;
use crate::counter_metrics::CountedSeries;
use crate::hourly::{MAX_SAMPLE_GAP_MS, MINUTE_MS, find_probe_key, list_sampled_minutes};
use crate::increases::CounterIncrease;
use crate::sources::SourceKey;
use eval::source::select_series;
use model::labels::METRIC_NAME;
use model::{Labels, Matcher, TimeRange};
use querier::QueryError;
use std::collections::{BTreeMap, BTreeSet};

/// 0 if the target has not answered.
const STATUS_METRIC: &str = "probe_http_status_code";
const REDIRECTS_METRIC: &str = "probe_http_redirects";
/// Stands for any redirect, since their statuses are not reported.
const REDIRECT: u16 = 399;
const MAX_REDIRECTS: usize = 10;
/// A sample has the time at which its probe began, and the default timeout is this.
const MAX_PROBE_MS: i64 = 10_000;
/// A counter loses some requests at each restart.
const MIN_FOUND_SHARE: f64 = 0.8;

/// The probes that the labels of a series tell, so that it has none of them.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum ToldProbes {
    None,
    OfCheckPaths,
    All,
}

/// The requests of one probe that got one status.
struct ProbeAttempts {
    status: u16,
    has_check_path: bool,
    /// Unix milliseconds, in ascending order.
    times: Vec<i64>,
}

/// The increases of one source that may have probes. Series with equal times of samples are added up.
#[derive(Default)]
struct HeldIncreases {
    /// By the time of the sample, that of the one before, the status, and whether the series has a route.
    increases: BTreeMap<(i64, i64, u16, bool), CounterIncrease>,
    /// The minutes since 1970 that any series of the source covers.
    minutes: BTreeSet<i64>,
    /// From the sample before the first increase to the last sample.
    times: Option<TimeRange>,
}

#[derive(Default)]
pub struct ProbeRequests {
    /// By service.
    attempts: BTreeMap<String, Vec<ProbeAttempts>>,
    held: BTreeMap<SourceKey, HeldIncreases>,
}

impl ToldProbes {
    pub fn of_series(convention: &RequestConvention, labels: &Labels) -> ToldProbes {
        if labels.get("user_agent_original").is_some() {
            ToldProbes::All
        } else if convention.route_labels.iter().any(|name| labels.get(name).is_some()) {
            ToldProbes::OfCheckPaths
        } else {
            ToldProbes::None
        }
    }
}

impl ProbeRequests {
    /// Reads the probes that the increases at the samples within `range` can have.
    pub fn read(reader: &RequestReader<'_>, range: TimeRange) -> Result<ProbeRequests, QueryError> {
        let context = reader.metrics.context;
        let range = TimeRange::new(range.min - MAX_SAMPLE_GAP_MS, range.max);
        let mut all = ProbeRequests::default();
        for metric in [STATUS_METRIC, REDIRECTS_METRIC] {
            for series in select_series(context.series(), &[Matcher::equal(METRIC_NAME, metric)], range)? {
                let series = series?;
                let mut by_status: BTreeMap<u16, Vec<i64>> = BTreeMap::new();
                for (&time_ms, &value) in series.times.iter().zip(&series.values).filter(|(_, value)| **value >= 1.0) {
                    let (status, count) =
                        if metric == STATUS_METRIC { (value as u16, 1) } else { (REDIRECT, value as usize) };
                    by_status.entry(status).or_default().extend(std::iter::repeat_n(time_ms, count.min(MAX_REDIRECTS)));
                }
                context.hold(by_status.values().map(|times| size_of_val(&**times)).sum())?;
                all.add_probe(&find_probe_key(&series.labels(), reader), by_status);
            }
            if all.attempts.is_empty() {
                break;
            }
        }
        Ok(all)
    }

    fn add_probe(&mut self, probe: &SourceKey, by_status: BTreeMap<u16, Vec<i64>>) {
        let path = probe.backend.splitn(4, '/').nth(3).unwrap_or_default();
        let has_check_path = line_reading::is_check_request(&format!("/{path}"), "");
        let own = self.attempts.entry(probe.application.clone()).or_default();
        own.extend(by_status.into_iter().map(|(status, times)| ProbeAttempts { status, has_check_path, times }));
    }

    /// Moves the increases that may have probes out of a series. Returns the bytes by which it has grown.
    pub fn hold_candidates(&mut self, series: &mut CountedSeries, told: ToldProbes) -> usize {
        let Some(attempts) = self.attempts.get(&series.key.application) else { return 0 };
        let held = self.held.entry(series.key.clone()).or_default();
        let known = held.increases.len() + held.minutes.len();
        for increase in series.increases.iter().filter(|one| one.time_ms - one.since_ms <= MAX_SAMPLE_GAP_MS) {
            held.minutes.extend(list_sampled_minutes(increase.since_ms, increase.time_ms));
            let times = TimeRange::new(increase.since_ms, increase.time_ms);
            held.times = Some(held.times.map_or(times, |known| known.union(times)));
        }

        let has_route = told == ToldProbes::OfCheckPaths;
        if told != ToldProbes::All && attempts.iter().any(|probe| probe.may_be_in(series.status, has_route)) {
            for increase in series.increases.extract_if(.., |increase| increase.amount > 0.0) {
                let sum = held.increases.entry((increase.time_ms, increase.since_ms, series.status, has_route));
                let sum = sum.or_insert(CounterIncrease { amount: 0.0, ..increase });
                sum.amount += increase.amount;
                sum.is_doubtful |= increase.is_doubtful;
            }
        }
        (held.increases.len() + held.minutes.len() - known) * 2 * size_of::<CounterIncrease>()
    }

    /// Returns the held increases without the probes.
    pub fn into_visits(self) -> Vec<CountedSeries> {
        let mut all = Vec::new();
        for (key, mut held) in self.held {
            for probe in &self.attempts[&key.application] {
                held.remove_probe(probe);
            }
            let mut by_status: BTreeMap<u16, Vec<CounterIncrease>> = BTreeMap::new();
            for ((_, _, status, _), increase) in held.increases {
                by_status.entry(status).or_default().push(increase);
            }
            for (status, increases) in by_status {
                all.push(CountedSeries { key: key.clone(), status, is_task: false, increases });
            }
        }
        all
    }
}

impl ProbeAttempts {
    /// A counter has the status 0 if it states none, and 299 for the class `2xx`.
    fn may_be_in(&self, counted_status: u16, has_route: bool) -> bool {
        let is_same_class = counted_status / 100 == self.status / 100;
        let is_redirect = self.status == REDIRECT && is_same_class && counted_status != 304;
        let has_status = [0, self.status].contains(&counted_status) || (is_same_class && counted_status % 100 == 99);
        (has_status || is_redirect) && !(has_route && self.has_check_path)
    }
}

impl HeldIncreases {
    fn remove_probe(&mut self, probe: &ProbeAttempts) {
        let Some(times) = self.times else { return };
        let mut taken = Vec::new();
        let mut expected = 0.0;
        for &probe_ms in &probe.times {
            let minute = probe_ms.div_euclid(MINUTE_MS);
            let is_covered = self.minutes.contains(&minute) || self.minutes.contains(&(minute + 1));
            if !is_covered || !(times.min..times.max).contains(&probe_ms) {
                continue;
            }

            let later = (probe_ms, i64::MIN, 0, false)..(probe_ms + MAX_SAMPLE_GAP_MS, i64::MIN, 0, false);
            let found = self.increases.range_mut(later).find(|((_, since_ms, status, has_route), increase)| {
                *since_ms < probe_ms + MAX_PROBE_MS && increase.amount >= 1.0 && probe.may_be_in(*status, *has_route)
            });
            if let Some((place, increase)) = found {
                increase.amount -= 1.0;
                taken.push(*place);
            } else if probe_ms + MINUTE_MS > times.max {
                // The replica that has served it may not be scraped yet.
                continue;
            }
            expected += 1.0;
        }

        if (taken.len() as f64) < MIN_FOUND_SHARE * expected {
            for place in taken {
                self.increases.entry(place).and_modify(|increase| increase.amount += 1.0);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sources::PROBE_SOURCE;

    const SCRAPE_MS: i64 = 15_000;
    const HOUR_MS: i64 = 60 * MINUTE_MS;

    /// Returns the series of two replicas, which serve the requests in turn and are scraped at different times.
    fn count(status: u16, requests: &[i64]) -> [CountedSeries; 2] {
        [0, 1].map(|replica| {
            let mut increases = Vec::new();
            for since_ms in (4000 * replica as i64..HOUR_MS + SCRAPE_MS).step_by(SCRAPE_MS as usize) {
                let time_ms = since_ms + SCRAPE_MS;
                let own = requests.iter().skip(replica).step_by(2).filter(|ms| (since_ms..time_ms).contains(ms));
                increases.push(CounterIncrease { since_ms, time_ms, amount: own.count() as f64, is_doubtful: false });
            }
            CountedSeries { key: SourceKey::new("shop", "http_requests_total"), status, is_task: false, increases }
        })
    }

    #[test]
    fn a_counter_loses_the_probes_that_it_has_and_no_visitor() {
        let probes = Vec::from_iter((14_000..HOUR_MS).step_by(30_000));
        let visits = Vec::from_iter((20_000..HOUR_MS).step_by(500_000));
        let [none, paths, all] = [ToldProbes::None, ToldProbes::OfCheckPaths, ToldProbes::All];

        // The path and the status of the probe, the status and the labels of the counter, and whether it has the probes.
        for (path, probed_status, status, told, has_probes) in [
            ("", 200, 200, none, true),
            ("/about", 200, 200, paths, true),
            ("/healthz", 200, 299, none, true),
            ("/", 200, 0, none, true),
            ("/", REDIRECT, 302, none, true),
            ("/", 503, 503, none, true),
            ("/healthz", 200, 200, paths, false),
            ("/", 200, 200, all, false),
            ("/", 502, 500, none, false),
            // A cache answers the probe.
            ("/", 200, 200, none, false),
        ] {
            let mut requests = visits.clone();
            if has_probes {
                requests.extend(probes.iter().map(|begun_ms| begun_ms + 3000));
            }
            let mut found = ProbeRequests::default();
            let probe =
                SourceKey { backend: format!("https://example.org{path}"), ..SourceKey::new("shop", PROBE_SOURCE) };
            found.add_probe(&probe, [(probed_status, probes.clone())].into());

            let mut counted = Vec::from(count(status, &requests));
            for series in &mut counted {
                found.hold_candidates(series, told);
            }
            counted.extend(found.into_visits());
            let left: f64 = counted.iter().flat_map(|series| &series.increases).map(|increase| increase.amount).sum();
            assert_eq!(left, visits.len() as f64, "{path} {probed_status} {status} {told:?}");
        }
    }
}
