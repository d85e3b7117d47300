//! Finds the lines of probes that neither a user agent nor the mark tells from those of visitors.
//!
//! A log without user agents cannot tell a request without the mark, and one that also drops the query cannot tell any.
//! Two minutes of each probed service show which kind its logs are. The attempts are then taken from the counts of their
//! minutes, so no other lines are read.

use super::MINUTE_MS;
use super::line_counts::{LoggedRequests, count_by_minute, match_any, read_source, select_applications};
use crate::applications::RequestReader;
use crate::probe_attempts::{MAX_PROBE_MS, MIN_FOUND_SHARE, ProbeAttempts, path_of_url, read_probe_attempts};
use crate::sources::{SourceKey, without_provider};
use line_reading::is_check_request;
use model::clock::unix_millis;
use model::{MemoryReservation, TimeRange, quoted};
use querier::{QueryContext, QueryError};
use std::collections::{BTreeMap, BTreeSet};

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

/// For each log, the attempts that it has as visits.
#[derive(Default)]
pub(super) struct UntoldProbes(BTreeMap<SourceKey, Vec<ProbeAttempts>>);

/// The lines of each log by their path.
type PathCounts = BTreeMap<SourceKey, BTreeMap<String, f64>>;

/// Some minutes in which the probes of some services have been answered.
struct ProbeSample<'a> {
    context: &'a QueryContext,
    end_ms: i64,
    by_service: BTreeMap<&'a str, &'a [ProbeAttempts]>,
}

impl UntoldProbes {
    /// Looks at the probes that began in `times`, and at the logs of some applications. `None` stands for all.
    pub fn find(
        context: &QueryContext,
        applications: Option<&BTreeSet<String>>,
        times: TimeRange,
    ) -> Result<UntoldProbes, QueryError> {
        let now_ms = unix_millis();
        let reader = RequestReader::without_spans(context, times.max.min(now_ms) / 1000 + 1);
        let mut all = read_probe_attempts(&reader, times, &MemoryReservation::new(&context.memory))?;
        all.retain(|attempts| !is_check_request(&attempts.path, ""));
        all.sort_by(|one, other| one.service.cmp(&other.service));

        let mut samples: BTreeMap<i64, ProbeSample<'_>> = BTreeMap::new();
        for own in all.chunk_by(|one, other| one.service == other.service) {
            let end_ms = choose_sample_end(own, now_ms);
            let sample = samples.entry(end_ms).or_insert(ProbeSample { context, end_ms, by_service: BTreeMap::new() });
            sample.by_service.insert(&own[0].service, own);
        }

        let mut untold = UntoldProbes::default();
        for sample in samples.values().rev().take(MAX_SAMPLES) {
            sample.add_untold(&select_applications(applications), &mut untold)?;
        }
        Ok(untold)
    }

    pub fn list_applications(&self) -> BTreeSet<String> {
        self.0.keys().map(|key| key.application.clone()).collect()
    }

    /// Sets the probes of each minute.
    pub fn take_from(&self, found: &mut [LoggedRequests]) {
        let mut by_source: BTreeMap<&SourceKey, Vec<&mut LoggedRequests>> = BTreeMap::new();
        for requests in found.iter_mut().filter(|requests| !requests.is_check) {
            if let Some((key, _)) = self.0.get_key_value(&requests.key) {
                by_source.entry(key).or_default().push(requests);
            }
        }
        for (key, mut logged) in by_source {
            for attempts in &self.0[key] {
                take_attempts(attempts, &mut logged);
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
    fn add_untold(&self, selector: &str, untold: &mut UntoldProbes) -> Result<(), QueryError> {
        let mut logs = self.count(&format!(r#"{selector} | classify | line_kind=~"request|check""#), "line_kind")?;
        logs.retain(|key, _| !self.list_probes(key).is_empty());
        if logs.is_empty() {
            return Ok(());
        }

        let streams = select_logs(logs.keys());
        let mut only_marked = PathCounts::new();
        if logs.keys().flat_map(|key| self.list_probes(key)).any(|attempts| attempts.is_trial) {
            only_marked = self.count(&format!("{streams} {ONLY_MARKED_LINES}"), "line_kind")?;
        }
        for key in only_marked.keys() {
            for attempts in self.list_probes(key).iter().filter(|attempts| attempts.is_trial) {
                untold.0.entry(key.clone()).or_default().push(attempts.clone());
            }
        }

        // A log that has not told a probe lacks it, or has it among the visits.
        let told = self.count(&format!("{streams} {TOLD_LINES}"), "request_path")?;
        let mut suspects = Vec::new();
        for key in logs.keys() {
            let own = self.list_probes(key).iter();
            suspects
                .extend(own.filter(|attempts| count_of(&told, key, attempts) == 0.0).map(|attempts| (key, attempts)));
        }
        if suspects.is_empty() {
            return Ok(());
        }

        let streams = select_logs(suspects.iter().map(|(key, _)| *key));
        let paths = Vec::from_iter(BTreeSet::from_iter(suspects.iter().map(|(_, own)| regex::escape(&own.path))));
        let paths = quoted(&format!("(https?://[^/]+)?({})", paths.join("|")));
        let visits = self.count(&format!("{streams} {LINES_WITHOUT_AGENT} | request_path=~{paths}"), "request_path")?;
        for (key, attempts) in suspects {
            let is_known = attempts.is_trial && only_marked.contains_key(key);
            if !is_known && count_of(&visits, key, attempts) >= self.count_due_lines(attempts).max(1.0) {
                untold.0.entry(key.clone()).or_default().push(attempts.clone());
            }
        }
        Ok(())
    }

    fn list_probes(&self, key: &SourceKey) -> &[ProbeAttempts] {
        let service = if key.backend.is_empty() { &key.application } else { without_provider(&key.backend) };
        let own = self.by_service.get(service).or(self.by_service.get(key.application.as_str()));
        own.copied().unwrap_or_default()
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

fn select_logs<'k>(keys: impl Iterator<Item = &'k SourceKey>) -> String {
    format!("{{service_name=~{}}}", match_any(keys.map(|key| key.application.as_str())))
}

fn count_of(counts: &PathCounts, key: &SourceKey, attempts: &ProbeAttempts) -> f64 {
    counts.get(key).and_then(|own| own.get(&attempts.path)).copied().unwrap_or(0.0)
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
            UntoldProbes([(SourceKey::default(), vec![attempts])].into()).take_from(&mut found);
            let left: f64 = found[0].minutes.iter().map(|minute| minute.lines - minute.probes).sum();
            assert_eq!(left, visits.len() as f64, "{probed_status} {delay_ms:?} {pause_ms}");
        }
    }
}
