//! Takes the requests of probes out of the counters whose labels do not tell them from visitors.
//!
//! A probe's request is taken from the next increase of a counter with its status and the same service. A probe that
//! does not reach the counter must not take visitors away, so all are given back unless nearly all are found. That way,
//! the increases are read once and are not held.

use crate::counter_metrics::CountedSeries;
use crate::increases::CounterIncrease;
use crate::intervals::{MAX_SAMPLE_GAP_MS, MINUTE_MS, end_of_hour};
use crate::probe_attempts::{MAX_PROBE_MS, MIN_FOUND_SHARE, ProbeAttempts, ProbedSource, read_probe_attempts};
use crate::request_reader::RequestReader;
use crate::sources::SourceKey;
use line_reading::{has_probe_parameter, is_check_request};
use model::{Labels, MemoryReservation, TimeRange};
use querier::QueryError;
use std::collections::BTreeMap;

/// The sizes of the responses to the probes that were taken out, by their source and the end of their hour.
pub type ProbeBytes = BTreeMap<(SourceKey, i64), f64>;

/// The probes that the labels of a counter tell from visitors. Each also has those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ToldProbes {
    OfCheckPaths,
    /// The name of a view does not show its path.
    OfOtherPages,
    Marked,
    All,
}

struct CountedProbe {
    attempts: ProbeAttempts,
    /// What a counter needs to tell this probe by itself.
    told_by: ToldProbes,
    /// One for each attempt.
    states: Vec<AttemptState>,
}

#[derive(Clone, Copy, PartialEq)]
enum AttemptState {
    /// No sample of the counter covers its time.
    Uncovered,
    Missing,
    /// From an increase of the series at this position, whose two times are relative to that of the attempt.
    Taken {
        series: u32,
        since_ms: i32,
        time_ms: i32,
    },
}

#[derive(Default)]
pub struct ProbeRequests {
    by_service: BTreeMap<String, Vec<CountedProbe>>,
    /// Those that have lost requests, without their increases.
    reduced: Vec<CountedSeries>,
}

impl ToldProbes {
    /// Takes the labels of a series that has only health checks.
    pub fn of_checks(labels: &Labels) -> ToldProbes {
        let is_marked = |value: &str| value.split_once('?').is_some_and(|(_, query)| has_probe_parameter(query));
        if labels.iter().any(|(name, _)| name.starts_with("user_agent_")) {
            ToldProbes::All
        } else if labels.iter().any(|(_, value)| is_marked(value)) {
            ToldProbes::Marked
        } else if labels.get("view").is_some_and(|view| view.to_lowercase().contains("health")) {
            ToldProbes::OfOtherPages
        } else {
            ToldProbes::OfCheckPaths
        }
    }
}

impl ProbeRequests {
    /// Reads the probes that the increases at the samples within `range` can have, and charges them to `memory`.
    pub fn read(
        reader: &RequestReader<'_>,
        range: TimeRange,
        memory: &MemoryReservation,
    ) -> Result<ProbeRequests, QueryError> {
        let range = TimeRange::new(range.min - MAX_SAMPLE_GAP_MS, range.max);
        let mut all = ProbeRequests::default();
        for attempts in read_probe_attempts(reader, range, ProbedSource::Counter, memory)? {
            all.add_probe(attempts);
        }
        Ok(all)
    }

    fn add_probe(&mut self, attempts: ProbeAttempts) {
        let told_by = match attempts.path.as_str() {
            path if is_check_request(path, "") => ToldProbes::OfCheckPaths,
            _ if attempts.is_trial => ToldProbes::All,
            "/" => ToldProbes::Marked,
            _ => ToldProbes::OfOtherPages,
        };
        let own = self.by_service.entry(attempts.service.clone()).or_default();
        own.push(CountedProbe { states: vec![AttemptState::Uncovered; attempts.times_ms.len()], attempts, told_by });
        // A probe that the counter has told must not take the requests of one that it has not.
        own.sort_by_key(|probe| std::cmp::Reverse(probe.told_by));
    }

    /// Lowers the increases of a series by the probes that they may have.
    pub fn take_from(&mut self, series: &mut CountedSeries) {
        let Some(probes) = self.by_service.get_mut(&series.key.application) else { return };
        let mut increases = std::mem::take(&mut series.increases);
        let mut has_taken = false;
        for probe in probes {
            let has_status = probe.attempts.may_have_status(series.status);
            let position = if has_status { Some(self.reduced.len() as u32) } else { None };
            has_taken |= probe.take_from(&mut increases, position);
        }
        if has_taken {
            self.reduced.push(series.clone());
        }
        series.increases = increases;
    }

    /// Adds up the attempts that [`Self::give_back`] does not return.
    pub fn sum_bytes(&self, told: &BTreeMap<String, ToldProbes>) -> ProbeBytes {
        let mut by_series: BTreeMap<(u32, i64), f64> = BTreeMap::new();
        for probe in self.by_service.values().flatten().filter(|probe| probe.is_among_visits(told)) {
            for (position, (begun_ms, state)) in probe.list_attempts().enumerate() {
                let AttemptState::Taken { series, time_ms, .. } = state else { continue };
                let end_ms = end_of_hour(begun_ms + i64::from(time_ms));
                *by_series.entry((series, end_ms)).or_default() += probe.attempts.bytes_at(position);
            }
        }

        let mut sums = ProbeBytes::new();
        for ((series, end_ms), bytes) in by_series {
            *sums.entry((self.reduced[series as usize].key.clone(), end_ms)).or_default() += bytes;
        }
        sums
    }

    /// Returns what was taken although the counter lacks a probe, or has told it. `told` is by service.
    pub fn give_back(mut self, told: &BTreeMap<String, ToldProbes>) -> Vec<CountedSeries> {
        for probes in self.by_service.into_values() {
            for probe in probes {
                if probe.is_among_visits(told) {
                    continue;
                }
                for (begun_ms, state) in probe.list_attempts() {
                    let AttemptState::Taken { series, since_ms, time_ms } = state else { continue };
                    let [since_ms, time_ms] = [since_ms, time_ms].map(|ms| begun_ms + i64::from(ms));
                    let increase = CounterIncrease { since_ms, time_ms, amount: 1.0, is_doubtful: false };
                    self.reduced[series as usize].increases.push(increase);
                }
            }
        }
        self.reduced.retain(|series| !series.increases.is_empty());
        self.reduced
    }
}

impl CountedProbe {
    fn list_attempts(&self) -> impl DoubleEndedIterator<Item = (i64, AttemptState)> {
        self.attempts.times_ms.iter().copied().zip(self.states.iter().copied())
    }

    /// Returns whether it has taken any. Without the position of their series, the increases only cover attempts.
    fn take_from(&mut self, increases: &mut [CounterIncrease], position: Option<u32>) -> bool {
        // An earlier attempt is in an increase before the range.
        let first_ms = increases.first().map_or(0, |first| first.since_ms);
        let mut has_taken = false;
        for increase in increases.iter_mut().filter(|one| one.time_ms - one.since_ms <= MAX_SAMPLE_GAP_MS) {
            // The first value of a new counter has the attempts since its process began.
            let is_first_value = increase.time_ms - increase.since_ms == 1;
            let mut earliest_ms = first_ms.max(increase.since_ms - MAX_PROBE_MS);
            if is_first_value {
                earliest_ms = increase.time_ms - MINUTE_MS;
            }
            let times_ms = &self.attempts.times_ms;
            let start = times_ms.partition_point(|begun_ms| *begun_ms < earliest_ms);
            for (&begun_ms, state) in times_ms[start..].iter().zip(&mut self.states[start..]) {
                if begun_ms >= increase.time_ms {
                    break;
                }
                if matches!(state, AttemptState::Taken { .. }) {
                    continue;
                }
                if !is_first_value {
                    *state = AttemptState::Missing;
                }
                if let Some(series) = position
                    && increase.amount >= 1.0
                {
                    increase.amount -= 1.0;
                    let [since_ms, time_ms] = [increase.since_ms, increase.time_ms].map(|ms| (ms - begun_ms) as i32);
                    *state = AttemptState::Taken { series, since_ms, time_ms };
                    has_taken = true;
                }
            }
        }
        has_taken
    }

    fn is_among_visits(&self, told: &BTreeMap<String, ToldProbes>) -> bool {
        self.is_found() && told.get(&self.attempts.service).is_none_or(|told| *told < self.told_by)
    }

    fn is_found(&self) -> bool {
        let covered = || self.list_attempts().filter(|(_, state)| *state != AttemptState::Uncovered);
        // The replica that has served the latest attempts may not be scraped yet.
        let due_ms = covered().next_back().map_or(0, |(last_ms, _)| last_ms - MINUTE_MS);
        let missing =
            covered().filter(|(begun_ms, state)| *state == AttemptState::Missing && *begun_ms <= due_ms).count();
        let taken = covered().filter(|(_, state)| *state != AttemptState::Missing).count();
        taken as f64 >= MIN_FOUND_SHARE * (taken + missing) as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe_attempts::REDIRECT;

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
            let key = SourceKey::new("shop", "http_requests_total");
            CountedSeries { key, status, increases, ..CountedSeries::default() }
        })
    }

    #[test]
    fn the_first_value_of_a_counter_loses_the_probes_before_it() {
        let mut found = ProbeRequests::default();
        let times_ms = vec![5000, 35_000];
        found.add_probe(ProbeAttempts {
            service: "shop".into(),
            path: "/".into(),
            status: 200,
            is_trial: false,
            times_ms,
            body_bytes: Vec::new(),
        });
        let increases = vec![CounterIncrease { since_ms: 19_999, time_ms: 20_000, amount: 4.0, is_doubtful: false }];
        let mut series =
            CountedSeries { key: SourceKey::new("shop", ""), status: 200, increases, ..Default::default() };
        found.take_from(&mut series);
        assert_eq!((series.increases[0].amount, found.give_back(&BTreeMap::new()).len()), (3.0, 0));
    }

    #[test]
    fn a_counter_loses_the_probes_that_it_has_and_no_visitor() {
        let probes = Vec::from_iter((14_000..HOUR_MS).step_by(30_000));

        // The path and the status of the probe, the status of the counter, a label of its checks, the pause between
        // visits, and whether the series of visitors have the probes.
        for (path, probed_status, status, check_label, pause_ms, has_probes) in [
            ("/", 200, 200, None, 500_000, true),
            ("/", 200, 200, Some(("route", "/healthz")), 700, true),
            ("/about", 200, 200, Some(("route", "/healthz")), 500_000, true),
            ("/", 200, 200, Some(("view", "health_check:home")), 500_000, true),
            ("/healthz", 200, 299, None, 500_000, true),
            ("/", 200, 0, None, 500_000, true),
            ("/", REDIRECT, 302, None, 500_000, true),
            ("/", 503, 503, None, 500_000, true),
            ("/healthz", 200, 200, Some(("url_rule", "/healthz")), 700, false),
            ("/ht/", 200, 200, Some(("view", "health_check:home")), 700, false),
            ("/", 200, 200, Some(("http_target", "/?ouro_probe=1")), 700, false),
            ("/", 200, 200, Some(("user_agent_original", "ouro-agent/1")), 700, false),
            ("/", 502, 500, None, 700, false),
            // A cache answers the probe.
            ("/", 200, 200, None, 50_000, false),
        ] {
            let mut requests = Vec::from_iter((20_000..HOUR_MS).step_by(pause_ms));
            let visits = requests.len() as f64;
            if has_probes {
                requests.extend(probes.iter().map(|begun_ms| begun_ms + 3000));
            }
            let mut found = ProbeRequests::default();
            let service = "shop".to_owned();
            let times_ms = probes.clone();
            found.add_probe(ProbeAttempts {
                service,
                path: path.into(),
                status: probed_status,
                is_trial: false,
                times_ms,
                body_bytes: vec![700; probes.len()],
            });

            let mut counted = Vec::from(count(status, &requests));
            for series in &mut counted {
                found.take_from(series);
            }
            let told = check_label.map(|pair| ("shop".to_owned(), ToldProbes::of_checks(&Labels::from_pairs([pair]))));
            let told = BTreeMap::from_iter(told);
            let probe_bytes = if has_probes { 700.0 * probes.len() as f64 } else { 0.0 };
            assert_eq!(found.sum_bytes(&told).values().sum::<f64>(), probe_bytes, "{path} {status} {check_label:?}");
            counted.extend(found.give_back(&told));
            let left: f64 = counted.iter().flat_map(|series| &series.increases).map(|increase| increase.amount).sum();
            assert_eq!(left, visits, "{path} {probed_status} {status} {check_label:?}");
        }
    }
}
