//! Takes the lines of probes out of the logs that cannot tell them from those of visitors.
//!
//! A log without user agents cannot tell a request without the mark, and one that also drops the query cannot tell any.
//! A `sample` of each probed service shows which kind its logs are. The attempts are then taken from the counts of their
//! minutes, so no other lines are read.

mod sample;

use super::line_counts::{LineScope, LoggedRequests};
use crate::intervals::MINUTE_MS;
use crate::probe_attempts::{MAX_PROBE_MS, MIN_FOUND_SHARE, ProbeAttempts, ProbedSource, read_probe_attempts};
use crate::request_reader::RequestReader;
use crate::sources::SourceKey;
use model::clock::unix_millis;
use model::{MemoryReservation, TimeRange};
use querier::{QueryContext, QueryError};
use sample::{DELIVERY_MS, ProbeSample};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Probes that have ended at further times are left in.
const MAX_SAMPLES: usize = 32;

pub(super) struct UntoldProbes {
    attempts: Vec<ProbeAttempts>,
    /// The positions of the attempts that each source has among its visits.
    by_source: BTreeMap<SourceKey, Vec<usize>>,
    _memory: MemoryReservation,
}

impl UntoldProbes {
    /// Looks at the probes that began in `times`.
    pub fn find(context: &QueryContext, lines: LineScope<'_>, times: TimeRange) -> Result<UntoldProbes, QueryError> {
        let now_ms = unix_millis();
        let reader = RequestReader::without_spans(context, times.max.min(now_ms) / 1000 + 1);
        let memory = MemoryReservation::new(&context.memory);
        let mut attempts = read_probe_attempts(&reader, times, ProbedSource::Log, &memory)?;
        attempts.sort_by(|one, other| one.service.cmp(&other.service));

        let mut ends: BTreeMap<i64, BTreeMap<&str, Range<usize>>> = BTreeMap::new();
        let mut first = 0;
        for own in attempts.chunk_by(|one, other| one.service == other.service) {
            ends.entry(choose_sample_end(own, now_ms)).or_default().insert(&own[0].service, first..first + own.len());
            first += own.len();
        }

        let mut by_source: BTreeMap<SourceKey, Vec<usize>> = BTreeMap::new();
        for (end_ms, by_service) in ends.into_iter().rev().take(MAX_SAMPLES) {
            for (key, position) in
                (ProbeSample { context, lines, end_ms, attempts: &attempts, by_service }).find_untold()?
            {
                by_source.entry(key).or_default().push(position);
            }
        }
        Ok(UntoldProbes { attempts, by_source, _memory: memory })
    }

    pub fn list_applications(&self) -> BTreeSet<String> {
        self.by_source.keys().map(|key| key.application.clone()).collect()
    }

    /// Sets the probes of each minute.
    pub fn take_from(&self, found: &mut [LoggedRequests]) {
        let mut logs: BTreeMap<&SourceKey, Vec<&mut LoggedRequests>> = BTreeMap::new();
        for requests in found.iter_mut().filter(|requests| !requests.is_check) {
            if let Some((key, _)) = self.by_source.get_key_value(&requests.key) {
                logs.entry(key).or_default().push(requests);
            }
        }
        for (key, mut logged) in logs {
            for &position in &self.by_source[key] {
                take_attempts(&self.attempts[position], &mut logged);
            }
        }
    }
}

/// Returns the end of the minute of the last good attempt. While a service is down, only its proxy logs.
fn choose_sample_end(own: &[ProbeAttempts], now_ms: i64) -> i64 {
    let mut best = (false, false, i64::MIN);
    for attempts in own {
        for &time_ms in &attempts.times_ms {
            best = best.max((attempts.status < 500, time_ms <= now_ms - DELIVERY_MS, time_ms));
        }
    }
    end_of_minute(best.2)
}

fn end_of_minute(time_ms: i64) -> i64 {
    time_ms - time_ms.rem_euclid(MINUTE_MS) + MINUTE_MS
}

/// A probe that does not reach a log must not take visitors away, so it takes none unless nearly all are found.
fn take_attempts(attempts: &ProbeAttempts, logged: &mut [&mut LoggedRequests]) {
    let ends = logged.iter().flat_map(|requests| &requests.minutes).map(|minute| minute.end_ms);
    let covered = ends.fold(TimeRange::EMPTY, |range, end_ms| range.union(TimeRange::new(end_ms, end_ms)));

    let mut taken = Vec::new();
    let mut missing = 0;
    for (position, &time_ms) in attempts.times_ms.iter().enumerate() {
        let ends = [time_ms, time_ms + MAX_PROBE_MS].map(end_of_minute);
        match ends.into_iter().find_map(|end_ms| find_visit(logged, attempts, end_ms)) {
            Some((series, minute)) => {
                logged[series].minutes[minute].probes += 1.0;
                taken.push((series, minute, attempts.bytes_at(position)));
            }
            // The lines of the last minute may still be on their way.
            None if (covered.min..covered.max).contains(&ends[0]) => missing += 1,
            None => {}
        }
    }

    // Failures are missing from the log of a program that was down.
    let is_found = attempts.status >= 500 || taken.len() as f64 >= MIN_FOUND_SHARE * (taken.len() + missing) as f64;
    for (series, minute, bytes) in taken {
        let minute = &mut logged[series].minutes[minute];
        if is_found {
            minute.probe_bytes += bytes;
        } else {
            minute.probes -= 1.0;
        }
    }
}

/// Returns the positions of a series and of its minute.
fn find_visit(logged: &[&mut LoggedRequests], attempts: &ProbeAttempts, end_ms: i64) -> Option<(usize, usize)> {
    for (series, requests) in logged.iter().enumerate() {
        if attempts.may_have_status(requests.status)
            && let Ok(minute) = requests.minutes.binary_search_by_key(&end_ms, |minute| minute.end_ms)
            && requests.minutes[minute].probes < requests.minutes[minute].lines
        {
            return Some((series, minute));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_loses_the_probes_that_it_has_and_no_visitor() {
        let times_ms = Vec::from_iter((29_000..30 * MINUTE_MS).step_by(30_000));
        // The status of the probe and that of the lines, how late a probe is logged if at all, and the pause of visitors.
        for (probed_status, status, delay_ms, pause_ms) in [
            (200, 200, Some(5), 700),
            (200, 200, Some(3000), 500_000),
            (crate::probe_attempts::REDIRECT, 302, Some(5), 90_000),
            (503, 503, Some(5), 500_000),
            (502, 200, None, 700),
            (200, 200, None, 90_000),
        ] {
            let visits = Vec::from_iter((1000..30 * MINUTE_MS).step_by(pause_ms));
            let probes = times_ms.iter().filter_map(|time_ms| Some(time_ms + delay_ms?));
            let mut counts: BTreeMap<i64, f64> = BTreeMap::new();
            for time_ms in visits.iter().copied().chain(probes) {
                *counts.entry(end_of_minute(time_ms)).or_default() += 1.0;
            }

            let mut found = [LoggedRequests::new(SourceKey::default(), status, false, &Vec::from_iter(counts))];
            let attempts = ProbeAttempts {
                status: probed_status,
                times_ms: times_ms.clone(),
                body_bytes: vec![700; times_ms.len()],
                ..Default::default()
            };
            take_attempts(&attempts, &mut found.each_mut());
            let left: f64 = found[0].minutes.iter().map(|minute| minute.lines - minute.probes).sum();
            assert_eq!(left, visits.len() as f64, "{probed_status} {delay_ms:?} {pause_ms}");
            assert!(found[0].minutes.iter().all(|minute| minute.probe_bytes == 700.0 * minute.probes));
        }
    }
}
