//! Reads the latest lines of probed services, to find the logs that have a probe among their visits.

use crate::conventions::without_provider;
use crate::hourly::line_counts::{LineScope, count_by_step, match_any, read_source};
use crate::intervals::MINUTE_MS;
use crate::probe_attempts::{ProbeAttempts, REDIRECT, path_of_url};
use crate::sources::SourceKey;
use model::clock::unix_millis;
use model::{TimeRange, quoted};
use querier::{QueryContext, QueryError};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The line of a newer attempt may still be on its way.
pub const DELIVERY_MS: i64 = 30_000;
const SECOND_MS: i64 = 1000;
/// One line shows that a log tells a probe. Only the times of several show that it has one among its visits.
const TOLD_MINUTES: i64 = 2;
const COMPARED_MINUTES: i64 = 5;
/// The seconds of a probe's line, from that in which it began. Clocks differ, and most logs have the end of a request.
const LOGGED_SECONDS: Range<i64> = -1..3;
const MIN_MATCHED_SHARE: f64 = 0.85;
/// With a greater chance that visitors alone match all attempts, the times say nothing.
const MAX_CHANCE: f64 = 0.02;

/// The agent's name and its mark both have this word.
const TOLD_LINES: &str = r#"|= "ouro" | classify | line_kind="check""#;
const ONLY_MARKED_LINES: &str = r#"|= "ouro_probe" != "ouro-agent/" | classify | line_kind="check""#;
/// `request_agent` is not read from every format, but each has the word of browsers.
const LINES_WITHOUT_AGENT: &str = r#"!= "Mozilla/" | classify | line_kind="request" | request_agent="""#;
const LINES_WITH_QUERY: &str = r#"|= "?" | classify | request_query!="""#;

/// For each source and path, the starts of the steps that have lines, in Unix seconds.
type LoggedSeconds = BTreeMap<SourceKey, BTreeMap<String, BTreeSet<i64>>>;

/// The minutes before `end_ms`, in which the probes of some services have been answered.
pub struct ProbeSample<'a> {
    pub context: &'a QueryContext,
    pub lines: LineScope<'a>,
    pub end_ms: i64,
    pub attempts: &'a [ProbeAttempts],
    /// Positions in `attempts`.
    pub by_service: BTreeMap<&'a str, Range<usize>>,
}

/// The sources of one application that may have some attempts. A request takes one router, so at most one has them.
struct ProbedLog {
    keys: Vec<SourceKey>,
    position: usize,
}

/// What the times of a log's lines say about a probe.
#[derive(Debug, PartialEq)]
enum TimeEvidence {
    Logged,
    NotLogged,
    /// It has a line at each attempt, but also at most other times.
    TooBusy,
}

impl ProbeSample<'_> {
    /// Returns sources, each with the position of attempts that it has among its visits.
    pub fn find_untold(&self) -> Result<Vec<(SourceKey, usize)>, QueryError> {
        let mut logs = self.list_probed_logs()?;
        let mut untold = self.take_trials(&mut logs)?;
        let told = self.read_minutes(&logs, TOLD_LINES, "request_path")?;
        logs.retain(|log| self.find_source(&told, log).is_none());

        // The other logs lack their probe, or have it among the visits.
        let visits = self.read_visits(&logs)?;
        let mut busy = Vec::new();
        for ProbedLog { keys, position } in logs {
            let probe = &self.attempts[position];
            let begun = self.list_due_seconds(probe);
            for key in keys {
                let Some(logged) = visits.get(&key).and_then(|paths| paths.get(&probe.path)) else { continue };
                match compare_times(&begun, logged) {
                    TimeEvidence::NotLogged => continue,
                    TimeEvidence::Logged => untold.push((key, position)),
                    TimeEvidence::TooBusy => busy.push(ProbedLog { keys: vec![key], position }),
                }
                break;
            }
        }

        // Most probes have the mark, and most reach their service.
        let with_queries = self.read_minutes(&busy, LINES_WITH_QUERY, "line_kind")?;
        for mut log in busy.into_iter().filter(|log| !with_queries.contains_key(&log.keys[0])) {
            untold.push((log.keys.remove(0), log.position));
        }
        Ok(untold)
    }

    fn list_probed_logs(&self) -> Result<Vec<ProbedLog>, QueryError> {
        let lines = format!(r#"{} | classify | line_kind=~"request|check""#, self.lines.format_selector());
        let mut logs: BTreeMap<(String, usize), Vec<SourceKey>> = BTreeMap::new();
        for key in self.read_steps(&lines, "line_kind", TOLD_MINUTES, MINUTE_MS)?.into_keys() {
            let service = if key.backend.is_empty() { &key.application } else { without_provider(&key.backend) };
            let positions = self.by_service.get(service).or(self.by_service.get(key.application.as_str()));
            for position in positions.cloned().unwrap_or_default() {
                logs.entry((key.application.clone(), position)).or_default().push(key.clone());
            }
        }
        Ok(logs.into_iter().map(|((_, position), keys)| ProbedLog { keys, position }).collect())
    }

    /// A log that tells a probe only by its mark has its trials among the visits.
    fn take_trials(&self, logs: &mut Vec<ProbedLog>) -> Result<Vec<(SourceKey, usize)>, QueryError> {
        let trials = Vec::from_iter(logs.extract_if(.., |log| self.attempts[log.position].is_trial));
        let marked = self.read_minutes(&trials, ONLY_MARKED_LINES, "request_path")?;
        let mut untold = Vec::new();
        for log in trials {
            match self.find_source(&marked, &log) {
                Some(key) => untold.push((key.clone(), log.position)),
                None => logs.push(log),
            }
        }
        Ok(untold)
    }

    /// Returns a source of a log that has lines with the path of its probe.
    fn find_source<'l>(&self, found: &LoggedSeconds, log: &'l ProbedLog) -> Option<&'l SourceKey> {
        let path = &self.attempts[log.position].path;
        log.keys.iter().find(|key| found.get(*key).is_some_and(|paths| paths.contains_key(path)))
    }

    /// Returns the Unix seconds in which a probe's requests began, whatever their status. Failed ones may not have
    /// reached the log, and the latest may not be delivered, so these count only if there are no others.
    fn list_due_seconds(&self, probe: &ProbeAttempts) -> Vec<i64> {
        let sampled = self.end_ms - COMPARED_MINUTES * MINUTE_MS..self.end_ms;
        let due_ms = (unix_millis() - DELIVERY_MS).min(self.end_ms - LOGGED_SECONDS.end * SECOND_MS);
        let mut by_rank: BTreeMap<[bool; 2], BTreeSet<i64>> = BTreeMap::new();
        for own in
            self.attempts[self.by_service[probe.service.as_str()].clone()].iter().filter(|own| own.path == probe.path)
        {
            for time_ms in own.times_ms.iter().filter(|time_ms| sampled.contains(time_ms)) {
                by_rank.entry([own.status <= REDIRECT, *time_ms <= due_ms]).or_default().insert(time_ms / SECOND_MS);
            }
        }
        by_rank.pop_last().map(|(_, seconds)| Vec::from_iter(seconds)).unwrap_or_default()
    }

    fn read_visits(&self, logs: &[ProbedLog]) -> Result<LoggedSeconds, QueryError> {
        let Some(selector) = self.select_logs(logs) else { return Ok(LoggedSeconds::new()) };
        let paths = BTreeSet::from_iter(logs.iter().map(|log| regex::escape(&self.attempts[log.position].path)));
        let paths = quoted(&format!("(https?://[^/]+)?({})", Vec::from_iter(paths).join("|")));
        let lines = format!("{selector} {LINES_WITHOUT_AGENT} | request_path=~{paths}");
        self.read_steps(&lines, "request_path", COMPARED_MINUTES, SECOND_MS)
    }

    fn read_minutes(&self, logs: &[ProbedLog], stages: &str, label: &str) -> Result<LoggedSeconds, QueryError> {
        let Some(selector) = self.select_logs(logs) else { return Ok(LoggedSeconds::new()) };
        self.read_steps(&format!("{selector} {stages}"), label, TOLD_MINUTES, MINUTE_MS)
    }

    /// Returns `None` without any.
    fn select_logs(&self, logs: &[ProbedLog]) -> Option<String> {
        if logs.is_empty() {
            return None;
        }
        Some(self.lines.select_names(&match_any(logs.iter().map(|log| log.keys[0].application.as_str()))))
    }

    /// Counts by the source and one more label.
    fn read_steps(&self, lines: &str, label: &str, minutes: i64, step_ms: i64) -> Result<LoggedSeconds, QueryError> {
        let labels = format!("service_name, request_backend, request_router, {label}");
        let query = format!("sum by ({labels}) (count_over_time({lines} [{step_ms}ms] offset 1ns))");
        let ends = TimeRange::new(self.end_ms - minutes * MINUTE_MS + step_ms, self.end_ms);

        let mut found = LoggedSeconds::new();
        for series in count_by_step(self.context, &query, ends, step_ms)? {
            let labels = series.labels();
            let paths = found.entry(read_source(&labels)).or_default();
            let seconds = paths.entry(path_of_url(labels.value("request_path")).to_owned()).or_default();
            seconds.extend(series.points.iter().map(|(end_ms, _)| (end_ms - step_ms) / SECOND_MS));
        }
        Ok(found)
    }
}

/// Takes the seconds in which attempts began, and those that have a line.
fn compare_times(begun: &[i64], logged: &BTreeSet<i64>) -> TimeEvidence {
    let has_line =
        |second: &&i64| logged.range(**second + LOGGED_SECONDS.start..**second + LOGGED_SECONDS.end).next().is_some();
    let matched = begun.iter().filter(has_line).count();
    if matched == 0 || (matched as f64) < MIN_MATCHED_SHARE * begun.len() as f64 {
        return TimeEvidence::NotLogged;
    }

    let busy_share = (logged.len().saturating_sub(matched) as f64 / (60 * COMPARED_MINUTES) as f64).min(1.0);
    let chance = 1.0 - (1.0 - busy_share).powi(LOGGED_SECONDS.count() as i32);
    if chance.powi(matched as i32) > MAX_CHANCE { TimeEvidence::TooBusy } else { TimeEvidence::Logged }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_show_whether_a_probe_has_reached_a_log() {
        let begun = Vec::from_iter((7..300).step_by(30));
        // The pause between visits, and how late a probe is logged if at all.
        for (pause, delay, expected) in [
            (300, Some(0), TimeEvidence::Logged),
            (11, Some(2), TimeEvidence::Logged),
            (300, None, TimeEvidence::NotLogged),
            (7, None, TimeEvidence::NotLogged),
            (1, None, TimeEvidence::TooBusy),
            (1, Some(0), TimeEvidence::TooBusy),
        ] {
            let probes = begun.iter().filter_map(|second| Some(second + delay?));
            let logged = BTreeSet::from_iter((0..300).step_by(pause).chain(probes));
            assert_eq!(compare_times(&begun, &logged), expected, "{pause} {delay:?}");
        }
    }
}
