//! Several proxies can log a site of one name. In a chain they have the same requests, and side by side different ones.
//!
//! Totals cannot tell, because a balanced pair has equal ones too. So logs are a chain only if their minutes agree better
//! than chance allows, and so do the paths in a sample of their lines. The result is stored, since it outlives the lines.

use super::{HOUR_MS, MINUTE_MS, MeasuredSources, NANOS_PER_MILLI};
use crate::minutes::{HOUR_MINUTES, MinuteOutcomes};
use crate::sites::{SiteNames, group_by_site};
use crate::sources::{LINE_SOURCE, SourceHour, SourceKey};
use eval::source::LogDirection;
use model::clock::unix_millis;
use model::quoted;
use querier::{QueryContext, QueryError};
use std::collections::{BTreeMap, BTreeSet};

/// An outer proxy has the failures of an inner one, except for those that it retries or that the client abandons.
const TOLERATED_FAILURES: f64 = 10.0;
/// The logs of a chain differ by the requests that cross the end of an hour, and by those that the outer one refuses.
const TOLERATED_SHARE: f64 = 0.05;
const TOLERATED_REQUESTS: f64 = 3.0;
/// The mean of [`measure_difference`] is 0.5 or more for independent counts, and near 0 in a chain.
const MAX_MEAN_DIFFERENCE: f64 = 0.25;
const SAMPLED_LINES: usize = 2000;
const MAX_SAMPLED_SITES: usize = 50;
/// Two proxies log a request up to a second apart, so a shorter sample has too many that only one has.
const MIN_SAMPLE_MS: i64 = 10_000;
/// The newest lines of one proxy may still be on their way.
const DELIVERY_MS: i64 = 15_000;

/// What one or several proxies have logged for a site in an hour.
#[derive(Clone)]
struct SiteLog<'k> {
    keys: Vec<&'k SourceKey>,
    minutes: [MinuteOutcomes; HOUR_MINUTES],
}

/// Two logs whose minutes agree.
struct SuspectedChain<'k> {
    counted: SiteLog<'k>,
    repeated: SiteLog<'k>,
}

/// Unix milliseconds, and the path of a request. It is empty if the line has none.
type LoggedPath = (i64, String);

/// Takes the sources of one site in one hour, and removes the logs that repeat another of them. Returns whether it has
/// removed any.
pub fn remove_chained_logs(sources: &mut Vec<(&SourceKey, SourceHour)>) -> bool {
    let has_counted_log = sources.iter().any(|(key, hour)| is_proxy_log(key) && !hour.is_chained);
    let count = sources.len();
    if has_counted_log {
        sources.retain(|(_, hour)| !hour.is_chained);
    }
    sources.len() < count
}

/// Sets [`SourceHour::is_chained`]. Only a tenant with a suspected chain pays for reading lines.
pub(super) fn mark_chained_logs(context: &QueryContext, all: &mut MeasuredSources) -> Result<(), QueryError> {
    let mut chained = Vec::new();
    for ((end_ms, _), suspects) in find_suspects(all) {
        // The same proxies stand alike in front of all their sites.
        let sampled = &suspects[..suspects.len().min(MAX_SAMPLED_SITES)];
        if have_same_paths(context, sampled, end_ms)? {
            let keys = suspects.iter().flat_map(|suspect| &suspect.repeated.keys);
            chained.extend(keys.map(|key| ((*key).clone(), end_ms)));
        }
    }
    for (key, end_ms) in chained {
        if let Some(hour) = all.get_mut(&key).and_then(|hours| hours.get_mut(&end_ms)) {
            hour.totals.is_chained = true;
        }
    }
    Ok(())
}

/// By the end of the hour, and by the names of the proxies.
fn find_suspects(all: &MeasuredSources) -> BTreeMap<(i64, Vec<String>), Vec<SuspectedChain<'_>>> {
    let mut names = SiteNames::default();
    names.add_routes(all);

    let mut suspects: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for mut keys in group_by_site(all, &names).into_values() {
        keys.retain(|key| is_proxy_log(key));
        if keys.iter().all(|key| key.application == keys[0].application) {
            continue;
        }
        for &end_ms in BTreeSet::from_iter(keys.iter().flat_map(|key| all[*key].keys())) {
            let mut logs: BTreeMap<&str, SiteLog<'_>> = BTreeMap::new();
            for &key in &keys {
                if let Some(hour) = all[key].get(&end_ms) {
                    let log = SiteLog { keys: vec![key], minutes: *hour.minutes };
                    logs.entry(name_log(key, &keys)).and_modify(|known| known.add(&log)).or_insert(log);
                }
            }
            let proxies = Vec::from_iter(logs.keys().map(|name| (*name).to_owned()));
            for suspect in pair_logs(logs.into_values().collect()) {
                suspects.entry((end_ms, proxies.clone())).or_default().push(suspect);
            }
        }
    }
    suspects
}

fn is_proxy_log(key: &SourceKey) -> bool {
    key.source == LINE_SOURCE && key.is_of_proxy()
}

/// An agent can name Traefik's lines after their backends. These are one log with the lines that found no backend.
fn name_log<'k>(key: &'k SourceKey, all: &[&SourceKey]) -> &'k str {
    let has_named_router = all.iter().any(|other| other.is_named_after_backend() && other.router == key.router);
    if key.is_named_after_backend() || (key.backend.is_empty() && has_named_router) { "" } else { &key.application }
}

fn pair_logs(mut logs: Vec<SiteLog<'_>>) -> Vec<SuspectedChain<'_>> {
    sort_outermost_first(&mut logs);
    let Some((first, others)) = logs.split_first() else { return Vec::new() };

    // One proxy can stand before or behind all the others.
    if let [second, rest @ ..] = others
        && !rest.is_empty()
    {
        let mut sides = [first.clone(), second.clone()];
        for log in rest {
            sides[1].add(log);
        }
        sort_outermost_first(&mut sides);
        let [counted, repeated] = sides;
        if counted.may_contain(&repeated) {
            return vec![SuspectedChain { counted, repeated }];
        }
    }

    let repeating = others.iter().filter(|log| first.may_contain(log));
    repeating.map(|log| SuspectedChain { counted: first.clone(), repeated: log.clone() }).collect()
}

/// The outer proxy has most requests. If it has timed out, it has as many, and more failures.
fn sort_outermost_first(logs: &mut [SiteLog<'_>]) {
    logs.sort_by_cached_key(|log| {
        let requests: f64 = log.minutes.iter().map(count_requests).sum();
        let failed: f64 = log.minutes.iter().map(count_failures).sum();
        std::cmp::Reverse((requests as u64, failed as u64))
    });
}

impl<'k> SiteLog<'k> {
    fn add(&mut self, other: &SiteLog<'k>) {
        self.keys.extend(&other.keys);
        for (minute, more) in self.minutes.iter_mut().zip(other.minutes) {
            minute.add(more);
        }
    }

    /// Only the minutes of `inner` are compared, because it logs nothing while it is down. It has more successes while
    /// it is too slow, and more requests while these are retried, so one of the two counts must agree.
    fn may_contain(&self, inner: &SiteLog<'_>) -> bool {
        let mut pairs = Vec::from_iter(self.minutes.iter().zip(&inner.minutes));
        pairs.retain(|(_, inner)| count_requests(inner) > 0.0);
        let sum = |count: fn(&MinuteOutcomes) -> f64| -> (f64, f64) {
            (pairs.iter().map(|pair| count(pair.0)).sum(), pairs.iter().map(|pair| count(pair.1)).sum())
        };
        let (outer_failed, inner_failed) = sum(count_failures);
        let has_near_totals = is_near(sum(count_requests)) || is_near(sum(count_answers));
        if pairs.is_empty() || !has_near_totals || inner_failed > 2.0 * outer_failed + TOLERATED_FAILURES {
            return false;
        }

        // On a busy site, a small share that only the outer proxy sees would exceed chance in each minute.
        let mut ratios = Vec::from_iter(pairs.iter().map(|pair| count_requests(pair.0) / count_requests(pair.1)));
        ratios.sort_by(f64::total_cmp);
        let ratio = ratios[ratios.len() / 2].clamp(1.0, 1.0 + TOLERATED_SHARE);

        let differences = pairs.iter().map(|(outer, inner)| {
            let of_requests = measure_difference(count_requests(outer), ratio * count_requests(inner));
            if count_answers(inner) == 0.0 {
                return of_requests;
            }
            of_requests.min(measure_difference(count_answers(outer), count_answers(inner)))
        });
        are_small(differences)
    }
}

fn count_requests(minute: &MinuteOutcomes) -> f64 {
    count_answers(minute) + count_failures(minute)
}

fn count_answers(minute: &MinuteOutcomes) -> f64 {
    f64::from(minute.succeeded) + f64::from(minute.other)
}

fn count_failures(minute: &MinuteOutcomes) -> f64 {
    f64::from(minute.failed)
}

fn is_near((one, other): (f64, f64)) -> bool {
    (one - other).abs() <= TOLERATED_REQUESTS + TOLERATED_SHARE * one.max(other)
}

/// Returns the squared difference of two counts in units of its variance by chance. It is at most 1, so that one outlier
/// decides nothing. One of the counts must be positive.
fn measure_difference(one: f64, other: f64) -> f64 {
    ((one - other).powi(2) / (one + other)).min(1.0)
}

/// One difference is free, such as that of the open minute.
fn are_small(differences: impl ExactSizeIterator<Item = f64>) -> bool {
    let count = differences.len() as f64;
    differences.sum::<f64>() <= 1.0 + MAX_MEAN_DIFFERENCE * count
}

/// A balancer that takes turns gives two proxies equal minutes, but different requests.
fn have_same_paths(context: &QueryContext, suspects: &[SuspectedChain<'_>], end_ms: i64) -> Result<bool, QueryError> {
    // The times of minutes in which either proxy has only failed are left out.
    let is_compared = |minute: usize| {
        let has_answers = |log: &SiteLog<'_>| count_answers(&log.minutes[minute]) > 0.0;
        suspects.iter().any(|suspect| has_answers(&suspect.counted) && has_answers(&suspect.repeated))
    };
    let Some(first_minute) = (0..HOUR_MINUTES).find(|minute| is_compared(*minute)) else { return Ok(true) };
    let hour_start_ms = end_ms - HOUR_MS;
    let times = (hour_start_ms + first_minute as i64 * MINUTE_MS, end_ms.min(unix_millis() - DELIVERY_MS));

    let counted = read_paths(context, suspects.iter().map(|suspect| &suspect.counted), times)?;
    let repeated = read_paths(context, suspects.iter().map(|suspect| &suspect.repeated), times)?;
    Ok(compare_paths([counted, repeated], |time_ms| is_compared(((time_ms - hour_start_ms) / MINUTE_MS) as usize)))
}

/// Returns the first requests that have not failed, the oldest first.
fn read_paths<'l>(
    context: &QueryContext,
    logs: impl Iterator<Item = &'l SiteLog<'l>>,
    (start_ms, end_ms): (i64, i64),
) -> Result<Vec<LoggedPath>, QueryError> {
    let keys = Vec::from_iter(logs.flat_map(|log| log.keys.iter().copied()));
    let match_any = |name_of: fn(&SourceKey) -> &str| {
        let names = BTreeSet::from_iter(keys.iter().map(|key| regex::escape(name_of(key))));
        quoted(&Vec::from_iter(names).join("|"))
    };
    let query = format!(
        r#"{{service_name=~{}}} | classify | line_kind="request" | request_backend=~{} | request_router=~{}
            | request_status!~"5.." | keep request_path"#,
        match_any(|key| &key.application),
        match_any(|key| &key.backend),
        match_any(|key| &key.router),
    );
    let expr = logql::parse(&query).map_err(|error| QueryError::bad_input(error.to_string()))?;

    let options = context.logql_options();
    let [start, end] = [start_ms, end_ms].map(|ms| ms * NANOS_PER_MILLI);
    let lines = context.lines();
    let mut paths = Vec::new();
    for stream in logql::select_entries(&lines, &expr, start, end, SAMPLED_LINES, LogDirection::Forward, &options)? {
        let path = stream.labels.value("request_path");
        paths.extend(stream.entries.iter().map(|entry| (entry.time_ns / NANOS_PER_MILLI, path.to_owned())));
        options.memory.release(stream.charged_bytes() as u64);
    }
    paths.sort_unstable();
    Ok(paths)
}

/// Returns true unless the samples show different requests.
fn compare_paths(samples: [Vec<LoggedPath>; 2], is_compared: impl Fn(i64) -> bool) -> bool {
    if samples.iter().any(|sample| sample.iter().all(|(_, path)| path.is_empty())) {
        return true;
    }

    // A full sample tells nothing of the time after its last line.
    let mut times = i64::MIN..i64::MAX;
    for sample in samples.iter().filter(|sample| sample.len() == SAMPLED_LINES) {
        times = samples[0][0].0.max(samples[1][0].0)..times.end.min(sample[SAMPLED_LINES - 1].0);
    }
    if times.end.saturating_sub(times.start) < MIN_SAMPLE_MS {
        return true;
    }

    // A proxy can add or strip a prefix, or log the whole URL, so only the last part of a path is compared.
    let mut counts: BTreeMap<&str, [f64; 2]> = BTreeMap::new();
    for (side, sample) in samples.iter().enumerate() {
        for (_, path) in sample.iter().filter(|(time_ms, _)| times.contains(time_ms) && is_compared(*time_ms)) {
            counts.entry(path.trim_end_matches('/').rsplit('/').next().unwrap_or_default()).or_default()[side] += 1.0;
        }
    }
    are_small(counts.values().map(|[one, other]| measure_difference(*one, *other)))
}

#[cfg(test)]
mod tests;
