//! Finds the lines of probes that neither a user agent nor the mark tells from those of visitors.
//!
//! A log without user agents cannot tell a request without the mark, and one that also drops the query cannot tell any.
//! Two minutes of each probed service show which kind its logs are. The attempts are then taken from the counts of their
//! minutes, so no other lines are read.

use super::MINUTE_MS;
use super::line_counts::{LineScope, LoggedRequests, count_by_minute, match_any, read_source};
use crate::applications::RequestReader;
use crate::probe_attempts::{MAX_PROBE_MS, MIN_FOUND_SHARE, ProbeAttempts, path_of_url, read_probe_attempts};
use crate::sources::{SourceKey, without_provider};
use line_reading::is_check_request;
use model::clock::unix_millis;
use model::{MemoryReservation, TimeRange, quoted};
use querier::{QueryContext, QueryError};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

const SAMPLED_MINUTES: i64 = 2;
/// The line of a newer attempt may still be on its way.
const DELIVERY_MS: i64 = 30_000;
/// Probes that have ended at further times are left in.
const MAX_SAMPLES: usize = 32;
/// The agent's name and its mark both have this word.
const TOLD_LINES: &str = r#"|= "ouro" | classify | line_kind="check""#;
const ONLY_MARKED_LINES: &str = r#"|= "ouro_probe" != "ouro-agent/" | classify | line_kind="check""#;
/// `request_agent` is not read from every format, but each has the word of browsers.
const LINES_WITHOUT_AGENT: &str = r#"!= "Mozilla/" | classify | line_kind="request" | request_agent="""#;

pub(super) struct UntoldProbes {
    attempts: Vec<ProbeAttempts>,
    /// The positions of the attempts that each source has among its visits.
    by_source: BTreeMap<SourceKey, Vec<usize>>,
    _memory: MemoryReservation,
}

/// The lines of each source by their path.
type PathCounts = BTreeMap<SourceKey, BTreeMap<String, f64>>;

/// Some minutes in which the probes of some services have been answered.
struct ProbeSample<'a> {
    context: &'a QueryContext,
    lines: LineScope<'a>,
    end_ms: i64,
    attempts: &'a [ProbeAttempts],
    /// Positions in `attempts`.
    by_service: BTreeMap<&'a str, Range<usize>>,
}

/// The sources of one application that may have some attempts. A request takes one router, so at most one has them.
struct ProbedLog {
    keys: Vec<SourceKey>,
    attempts: usize,
}

impl UntoldProbes {
    /// Looks at the probes that began in `times`.
    pub fn find(context: &QueryContext, lines: LineScope<'_>, times: TimeRange) -> Result<UntoldProbes, QueryError> {
        let now_ms = unix_millis();
        let reader = RequestReader::without_spans(context, times.max.min(now_ms) / 1000 + 1);
        let memory = MemoryReservation::new(&context.memory);
        let mut attempts = read_probe_attempts(&reader, times, |path| !is_check_request(path, ""), &memory)?;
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

impl ProbeSample<'_> {
    /// Returns sources, each with the position of attempts that it has among its visits.
    fn find_untold(&self) -> Result<Vec<(SourceKey, usize)>, QueryError> {
        let mut logs = self.list_probed_logs()?;
        let mut untold = Vec::new();
        if logs.iter().any(|log| self.attempts[log.attempts].is_trial) {
            let marked = self.count_paths(&logs, ONLY_MARKED_LINES)?;
            let has_trial =
                |log: &mut ProbedLog| self.attempts[log.attempts].is_trial && self.find_most(&marked, log).is_some();
            for log in logs.extract_if(.., has_trial) {
                untold.extend(self.find_most(&marked, &log).map(|(key, _)| (key, log.attempts)));
            }
        }

        // A log that has not told a probe lacks it, or has it among the visits.
        let told = self.count_paths(&logs, TOLD_LINES)?;
        logs.retain(|log| self.find_most(&told, log).is_none());
        let paths = BTreeSet::from_iter(logs.iter().map(|log| regex::escape(&self.attempts[log.attempts].path)));
        let paths = quoted(&format!("(https?://[^/]+)?({})", Vec::from_iter(paths).join("|")));
        let visits = self.count_paths(&logs, &format!("{LINES_WITHOUT_AGENT} | request_path=~{paths}"))?;
        for log in logs {
            if let Some((key, count)) = self.find_most(&visits, &log)
                && count >= self.count_due_lines(&self.attempts[log.attempts])
            {
                untold.push((key, log.attempts));
            }
        }
        Ok(untold)
    }

    fn list_probed_logs(&self) -> Result<Vec<ProbedLog>, QueryError> {
        let lines = format!(r#"{} | classify | line_kind=~"request|check""#, self.lines.format_selector());
        let mut logs: BTreeMap<(String, usize), Vec<SourceKey>> = BTreeMap::new();
        for key in self.count(&lines, "line_kind")?.into_keys() {
            let service = if key.backend.is_empty() { &key.application } else { without_provider(&key.backend) };
            let positions = self.by_service.get(service).or(self.by_service.get(key.application.as_str()));
            for position in positions.cloned().unwrap_or_default() {
                logs.entry((key.application.clone(), position)).or_default().push(key.clone());
            }
        }
        Ok(logs.into_iter().map(|((_, attempts), keys)| ProbedLog { keys, attempts }).collect())
    }

    /// Returns the source of a log that has most lines with the path of its probe, and their number.
    fn find_most(&self, counts: &PathCounts, log: &ProbedLog) -> Option<(SourceKey, f64)> {
        let path = &self.attempts[log.attempts].path;
        let found = log.keys.iter().filter_map(|key| Some((key, *counts.get(key)?.get(path)?)));
        found.max_by(|one, other| one.1.total_cmp(&other.1)).map(|(key, count)| (key.clone(), count))
    }

    fn count_paths(&self, logs: &[ProbedLog], stages: &str) -> Result<PathCounts, QueryError> {
        if logs.is_empty() {
            return Ok(PathCounts::new());
        }
        let selector = self.lines.select_names(&match_any(logs.iter().map(|log| log.keys[0].application.as_str())));
        self.count(&format!("{selector} {stages}"), "request_path")
    }

    /// The line of the last attempt may be in the next minute, or on its way.
    fn count_due_lines(&self, attempts: &ProbeAttempts) -> f64 {
        let last_ms = (self.end_ms - MAX_PROBE_MS).min(unix_millis() - DELIVERY_MS);
        let sampled = self.end_ms - SAMPLED_MINUTES * MINUTE_MS..=last_ms;
        attempts.times_ms.iter().filter(|time_ms| sampled.contains(time_ms)).count() as f64
    }

    /// Counts by the source and one more label.
    fn count(&self, lines: &str, label: &str) -> Result<PathCounts, QueryError> {
        let labels = format!("service_name, request_backend, request_router, {label}");
        let query = format!("sum by ({labels}) (count_over_time({lines} [1m] offset 1ns))");
        let ends = TimeRange::new(self.end_ms - (SAMPLED_MINUTES - 1) * MINUTE_MS, self.end_ms);

        let mut counts = PathCounts::new();
        for series in count_by_minute(self.context, &query, ends)? {
            let labels = series.labels();
            let own = counts.entry(read_source(&labels)).or_default();
            let count = own.entry(path_of_url(labels.value("request_path")).to_owned()).or_default();
            *count += series.points.iter().map(|(_, count)| count).sum::<f64>();
        }
        Ok(counts)
    }
}

/// A probe that does not reach a log must not take visitors away, so it takes none unless nearly all are found.
fn take_attempts(attempts: &ProbeAttempts, logged: &mut [&mut LoggedRequests]) {
    let ends = logged.iter().flat_map(|requests| &requests.minutes).map(|minute| minute.end_ms);
    let covered = ends.fold(TimeRange::EMPTY, |range, end_ms| range.union(TimeRange::new(end_ms, end_ms)));

    let mut taken = Vec::new();
    let mut missing = 0;
    for &time_ms in &attempts.times_ms {
        let ends = [time_ms, time_ms + MAX_PROBE_MS].map(end_of_minute);
        match ends.into_iter().find_map(|end_ms| find_visit(logged, attempts, end_ms)) {
            Some((series, minute)) => {
                logged[series].minutes[minute].probes += 1.0;
                taken.push((series, minute));
            }
            // The lines of the last minute may still be on their way.
            None if (covered.min..covered.max).contains(&ends[0]) => missing += 1,
            None => {}
        }
    }

    // Failures are missing from the log of a program that was down.
    if attempts.status < 500 && (taken.len() as f64) < MIN_FOUND_SHARE * (taken.len() + missing) as f64 {
        for (series, minute) in taken {
            logged[series].minutes[minute].probes -= 1.0;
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
            let attempts = ProbeAttempts { status: probed_status, times_ms: times_ms.clone(), ..Default::default() };
            take_attempts(&attempts, &mut found.each_mut());
            let left: f64 = found[0].minutes.iter().map(|minute| minute.lines - minute.probes).sum();
            assert_eq!(left, visits.len() as f64, "{probed_status} {delay_ms:?} {pause_ms}");
        }
    }
}
