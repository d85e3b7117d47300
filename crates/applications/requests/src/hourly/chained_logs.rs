//! Several proxies can log a site of one name. In a chain they have the same requests, and side by side different ones.
//!
//! Totals cannot tell, because a balanced pair has equal ones too. So logs are a chain only if their minutes agree better
//! than chance allows, and so do the paths in a sample of their lines. An inner proxy that gets only a part of the requests
//! has other minutes, but the outer one has all its rare paths. The result is stored, since it outlives the lines.

use super::MeasuredSources;
use super::line_counts::{count_by_minute, match_any};
use super::site_names::{SiteNames, group_by_site};
use crate::intervals::{HOUR_MS, MINUTE_MS};
use crate::minutes::{HOUR_MINUTES, MinuteOutcomes};
use crate::sources::{LINE_SOURCE, SourceKey};
use model::TimeRange;
use model::clock::unix_millis;
use querier::{QueryContext, QueryError};
use std::collections::{BTreeMap, BTreeSet};

/// An outer proxy has the failures of an inner one, except for those that it retries or that the client abandons.
const TOLERATED_FAILURES: f64 = 10.0;
/// An outer proxy answers some requests itself: it refuses them, or has them as files. With more of these, minutes no
/// longer tell a chain from a pair.
const MAX_OUTER_RATIO: f64 = 1.5;
/// Logs whose totals differ are a chain only if so many paths agree.
const MIN_TELLING_PATHS: usize = 10;
/// Of a pair, one lacks most of the rare paths of the other. In a chain, only those at the ends of a period are missing.
const MAX_MISSING_PATH_SHARE: f64 = 0.125;
/// Near totals differ by the requests that cross the end of an hour, and by a few that the outer proxy refuses.
const TOLERATED_SHARE: f64 = 0.05;
const TOLERATED_REQUESTS: f64 = 3.0;
/// The mean of [`measure_difference`] is 0.5 or more for independent counts, and near 0 in a chain.
const MAX_MEAN_DIFFERENCE: f64 = 0.25;
/// A sample has about so many requests of each proxy, in whole minutes.
const SAMPLED_REQUESTS: f64 = 2000.0;
/// A site with few paths needs several periods to show that their counts differ. These are long against a clock's error.
const MINUTES_PER_PERIOD: usize = 5;
/// Where traffic begins or ends, a difference of clocks shows in so many minutes.
pub(super) const EDGE_MINUTES: usize = 2;
const MAX_COMPARED_LOGS: usize = 3;
const MAX_SAMPLED_SITES: usize = 50;
/// Of a busier minute, only the last seconds are sampled. Two proxies log a request up to a second apart, so fewer
/// seconds would have too many requests that only one has.
const MAX_MINUTE_REQUESTS: f64 = 20_000.0;
const BUSY_SAMPLE_SECONDS: i64 = 15;
/// Beyond this, a sample would take more memory than a round may.
const MAX_SAMPLED_RATE: f64 = 1_000_000.0;
/// The newest lines of one proxy may still be on their way.
const DELIVERY_MS: i64 = 15_000;

/// What one or several proxies have logged for a site in an hour.
#[derive(Clone)]
struct SiteLog<'k> {
    keys: Vec<&'k SourceKey>,
    minutes: [MinuteOutcomes; HOUR_MINUTES],
}

/// Two logs whose minutes agree, or of which one has no more requests than the other in any period.
struct SuspectedChain<'k> {
    counted: SiteLog<'k>,
    repeated: SiteLog<'k>,
    has_same_minutes: bool,
}

/// The end of an hour, the applications of the counted and of the repeated log, and whether their minutes agree.
type SuspectGroup<'k> = (i64, [BTreeSet<&'k str>; 2], bool);

/// The requests by their period and the last part of their path, with its query.
type PathCounts = BTreeMap<(usize, String), f64>;

/// Sets [`crate::SourceHour::is_chained`]. Only a tenant with a suspected chain pays for reading lines.
pub(super) fn mark_chained_logs(context: &QueryContext, all: &mut MeasuredSources) -> Result<(), QueryError> {
    let mut chained = Vec::new();
    for ((end_ms, ..), suspects) in find_suspects(all) {
        // The same proxies stand alike in front of all their sites.
        if have_same_paths(context, &choose_sampled(&suspects), end_ms)? {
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

fn find_suspects(all: &MeasuredSources) -> BTreeMap<SuspectGroup<'_>, Vec<SuspectedChain<'_>>> {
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
            for suspect in pair_logs(logs.into_values().collect()) {
                let proxies = [&suspect.counted, &suspect.repeated].map(SiteLog::list_applications);
                suspects.entry((end_ms, proxies, suspect.has_same_minutes)).or_default().push(suspect);
            }
        }
    }
    suspects
}

pub(super) fn is_proxy_log(key: &SourceKey) -> bool {
    key.source == LINE_SOURCE && key.is_of_proxy()
}

/// An agent can name Traefik's lines after their backends. These are one log with the lines that found no backend.
fn name_log<'k>(key: &'k SourceKey, all: &[&SourceKey]) -> &'k str {
    let has_named_router = all.iter().any(|other| other.is_named_after_backend() && other.router == key.router);
    if key.is_named_after_backend() || (key.backend.is_empty() && has_named_router) { "" } else { &key.application }
}

fn pair_logs(mut logs: Vec<SiteLog<'_>>) -> Vec<SuspectedChain<'_>> {
    logs.sort_by(|one, other| other.sum(count_requests).total_cmp(&one.sum(count_requests)));
    let Some((busiest, others)) = logs.split_first() else { return Vec::new() };

    // One proxy can stand before or behind all the others.
    if let [second, rest @ ..] = others
        && !rest.is_empty()
    {
        let mut together = second.clone();
        for log in rest {
            together.add(log);
        }
        if let Some(suspect) = SuspectedChain::find(busiest, &together) {
            return vec![suspect];
        }
    }

    // Several chains can stand side by side, so a log is also compared with those nearest to it in size.
    let mut suspects = Vec::new();
    for (position, log) in logs.iter().enumerate().skip(1) {
        let nearest = logs[1..position].iter().rev().take(MAX_COMPARED_LOGS);
        for larger in [busiest].into_iter().chain(nearest) {
            suspects.extend(SuspectedChain::find(larger, log).or_else(|| SuspectedChain::find_part(larger, log)));
        }
    }
    suspects
}

impl<'k> SuspectedChain<'k> {
    /// The outer proxy has most failures, or else most requests. By chance, it can have a request less in an hour.
    fn find(one: &SiteLog<'k>, other: &SiteLog<'k>) -> Option<SuspectedChain<'k>> {
        let rank = |log: &SiteLog<'_>| (log.sum(count_failures), log.sum(count_requests));
        let (first, second) = if rank(one) >= rank(other) { (one, other) } else { (other, one) };
        let mut orders = [(first, second), (second, first)].into_iter();
        let (outer, inner) = orders.find(|(outer, inner)| outer.may_contain(inner))?;
        Some(SuspectedChain::new(outer, inner, true))
    }

    /// The other inner proxies may send no log, and the outer one may answer most requests from its cache.
    fn find_part(outer: &SiteLog<'k>, inner: &SiteLog<'k>) -> Option<SuspectedChain<'k>> {
        let mut excess = 0.0;
        for period in outer.pair_minutes(inner).chunks(MINUTES_PER_PERIOD) {
            let (of_outer, of_inner) = sum_pairs(period, count_requests);
            excess += (of_inner - of_outer).max(0.0);
        }
        let requests = inner.sum(count_requests);
        if requests < MIN_TELLING_PATHS as f64 || !is_near((requests - excess, requests)) {
            return None;
        }
        Some(SuspectedChain::new(outer, inner, false))
    }

    /// If only their clocks make two logs differ, their names decide. The same one must count in each hour, or the
    /// requests that the clocks put into different hours would count twice or never.
    fn new(outer: &SiteLog<'k>, inner: &SiteLog<'k>, has_same_minutes: bool) -> SuspectedChain<'k> {
        let are_alike = outer.sum(count_failures) == inner.sum(count_failures)
            && !outer.has_own_requests(inner)
            && !inner.has_own_requests(outer);
        let is_swapped = are_alike && inner.list_applications() < outer.list_applications();
        let (counted, repeated) = if is_swapped { (inner, outer) } else { (outer, inner) };
        SuspectedChain { counted: counted.clone(), repeated: repeated.clone(), has_same_minutes }
    }

    fn has_near_totals(&self) -> bool {
        let pairs = self.counted.pair_minutes(&self.repeated);
        is_near(sum_pairs(&pairs, count_requests)) || is_near(sum_pairs(&pairs, count_answers))
    }
}

impl<'k> SiteLog<'k> {
    fn add(&mut self, other: &SiteLog<'k>) {
        self.keys.extend(&other.keys);
        for (minute, more) in self.minutes.iter_mut().zip(other.minutes) {
            minute.add(more);
        }
    }

    fn sum(&self, count: fn(&MinuteOutcomes) -> f64) -> f64 {
        self.minutes.iter().map(count).sum()
    }

    fn list_applications(&self) -> BTreeSet<&'k str> {
        self.keys.iter().map(|key| key.application.as_str()).collect()
    }

    /// Whether it has more requests than another log, and a difference of their clocks cannot explain that.
    fn has_own_requests(&self, other: &SiteLog<'_>) -> bool {
        let mut pairs = Vec::from_iter(self.minutes.into_iter().zip(other.minutes));
        let has_requests =
            |pair: &(MinuteOutcomes, MinuteOutcomes)| count_requests(&pair.0) + count_requests(&pair.1) > 0.0;
        let reaches_end = has_requests(&pairs[0]) || has_requests(&pairs[HOUR_MINUTES - 1]);
        let totals = sum_pairs(&pairs, count_requests);
        if !reaches_end || !is_near(totals) {
            return totals.0 > totals.1;
        }

        // Clocks move about as many requests across the end of an hour as across that of a minute.
        let lacking = pairs.iter().map(|(own, other)| (other.succeeded - own.succeeded).max(other.other - own.other));
        let moved = f64::from(lacking.fold(0.0, f32::max));
        let (own_refusals, other_refusals) = sum_pairs(&pairs, |minute| minute.other.into());

        pairs.retain(has_requests);
        let middle = pairs.get(EDGE_MINUTES..pairs.len().saturating_sub(EDGE_MINUTES)).unwrap_or_default();
        let (own, others) = sum_pairs(middle, count_requests);
        own > others + 2.0 * moved || own_refusals > other_refusals + 2.0 * moved
    }

    /// Only the minutes of `inner` are compared, because it logs nothing while it is down.
    fn pair_minutes(&self, inner: &SiteLog<'_>) -> Vec<(MinuteOutcomes, MinuteOutcomes)> {
        self.minutes.into_iter().zip(inner.minutes).filter(|(_, inner)| count_requests(inner) > 0.0).collect()
    }

    /// `inner` has more successes while it is too slow, and more requests while these are retried, so one of the two
    /// counts must agree.
    fn may_contain(&self, inner: &SiteLog<'_>) -> bool {
        let pairs = self.pair_minutes(inner);
        let sum = |count| sum_pairs(&pairs, count);
        let (outer_failed, inner_failed) = sum(count_failures);
        let has_fitting_totals = may_be_outer(sum(count_requests)) || is_near(sum(count_answers));
        if pairs.is_empty() || !has_fitting_totals || inner_failed > 2.0 * outer_failed + TOLERATED_FAILURES {
            return false;
        }

        // On a busy site, the share that only the outer proxy sees would exceed chance in each minute.
        let mut ratios = Vec::from_iter(pairs.iter().map(|pair| count_requests(&pair.0) / count_requests(&pair.1)));
        ratios.sort_by(f64::total_cmp);
        let ratio = ratios[ratios.len() / 2].clamp(1.0, MAX_OUTER_RATIO);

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

fn sum_pairs(pairs: &[(MinuteOutcomes, MinuteOutcomes)], count: fn(&MinuteOutcomes) -> f64) -> (f64, f64) {
    (pairs.iter().map(|pair| count(&pair.0)).sum(), pairs.iter().map(|pair| count(&pair.1)).sum())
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

fn may_be_outer((outer, inner): (f64, f64)) -> bool {
    is_near((outer, inner)) || (inner..=MAX_OUTER_RATIO * inner).contains(&outer)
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

/// Returns the busiest sites that fit into a sample, or else the quietest one.
fn choose_sampled<'s, 'k>(suspects: &'s [SuspectedChain<'k>]) -> Vec<&'s SuspectedChain<'k>> {
    let peak_of = |suspect: &SuspectedChain<'_>| suspect.counted.minutes.iter().map(count_requests).fold(0.0, f64::max);
    let mut by_peak = Vec::from_iter(suspects);
    by_peak.sort_by(|one, other| peak_of(other).total_cmp(&peak_of(one)));

    let mut sampled = Vec::new();
    let mut room = MAX_MINUTE_REQUESTS;
    for (position, suspect) in by_peak.into_iter().enumerate() {
        let is_last_chance = sampled.is_empty() && position + 1 == suspects.len();
        if sampled.len() < MAX_SAMPLED_SITES && (peak_of(suspect) <= room || is_last_chance) {
            room -= peak_of(suspect);
            sampled.push(suspect);
        }
    }
    sampled
}

/// A balancer that takes turns gives two proxies equal minutes, but different requests.
fn have_same_paths(context: &QueryContext, suspects: &[&SuspectedChain<'_>], end_ms: i64) -> Result<bool, QueryError> {
    let has_same_minutes = suspects.iter().all(|suspect| suspect.has_same_minutes);
    // By the end of each minute that can be compared: the requests of the outer one.
    let mut served = Vec::new();
    for (minute, minute_end_ms) in (0..HOUR_MINUTES).zip((end_ms - HOUR_MS + MINUTE_MS..).step_by(MINUTE_MS as usize)) {
        let sum = |log_of: for<'s> fn(&'s SuspectedChain<'_>) -> &'s [MinuteOutcomes]| -> f64 {
            suspects.iter().map(|suspect| f64::from(log_of(suspect)[minute].succeeded)).sum()
        };
        let requests = sum(|suspect| &suspect.counted.minutes);
        let inner = sum(|suspect| &suspect.repeated.minutes);
        let is_comparable = if has_same_minutes { may_be_outer((requests, inner)) } else { inner > 0.0 };
        if requests > 0.0 && is_comparable {
            served.push((minute_end_ms, requests));
        }
    }
    let delivered = served.partition_point(|(minute_end_ms, _)| *minute_end_ms <= unix_millis() - DELIVERY_MS);
    served.truncate(delivered.max(1));

    let mut sampled = BTreeSet::new();
    let mut requests = 0.0;
    for (minute_end_ms, more) in served {
        if requests < SAMPLED_REQUESTS && more <= MAX_SAMPLED_RATE {
            sampled.insert(minute_end_ms);
            requests += more;
        }
    }
    let seconds = if requests > MAX_MINUTE_REQUESTS { BUSY_SAMPLE_SECONDS } else { 60 };
    let mut counted = count_paths(context, suspects.iter().map(|suspect| &suspect.counted), &sampled, seconds)?;
    let mut repeated = count_paths(context, suspects.iter().map(|suspect| &suspect.repeated), &sampled, seconds)?;
    // Some proxies log no queries.
    if [&counted, &repeated].iter().any(|counts| counts.keys().all(|(_, path)| !path.contains('?'))) {
        counted = remove_queries(counted);
        repeated = remove_queries(repeated);
    }
    if !has_same_minutes {
        return Ok(has_rare_paths_of(&counted, &repeated));
    }
    let paths = BTreeSet::from_iter(repeated.keys().map(|(_, path)| path));
    let is_telling = !counted.is_empty() && paths.len() >= MIN_TELLING_PATHS;
    Ok(has_paths_of(&counted, &repeated) && (is_telling || suspects.iter().any(|suspect| suspect.has_near_totals())))
}

/// Counts the served requests in the last seconds of some minutes. Requests that an outer proxy answers itself mostly
/// have other statuses.
fn count_paths<'l>(
    context: &QueryContext,
    logs: impl Iterator<Item = &'l SiteLog<'l>>,
    minute_ends: &BTreeSet<i64>,
    seconds: i64,
) -> Result<PathCounts, QueryError> {
    let mut counts = PathCounts::new();
    let (Some(first_ms), Some(last_ms)) = (minute_ends.first(), minute_ends.last()) else { return Ok(counts) };
    let keys = Vec::from_iter(logs.flat_map(|log| log.keys.iter().copied()));
    let lines = format!(
        r#"{{service_name=~{}}} | classify | line_kind="request" | request_backend=~{} | request_router=~{}
            | request_status=~"2..""#,
        match_any(keys.iter().map(|key| key.application.as_str())),
        match_any(keys.iter().map(|key| key.backend.as_str())),
        match_any(keys.iter().map(|key| key.router.as_str())),
    );

    let query = format!("sum by (request_path, request_query) (count_over_time({lines} [{seconds}s] offset 1ns))");
    for series in count_by_minute(context, &query, TimeRange::new(*first_ms, *last_ms))? {
        let labels = series.labels();
        let Some(path) = labels.get("request_path") else { continue };
        // A proxy can add or strip a prefix, or log the whole URL.
        let mut last_part = path.trim_end_matches('/').rsplit('/').next().unwrap_or_default().to_owned();
        if let Some(query) = labels.get("request_query") {
            last_part.extend(["?", query]);
        }
        for (time_ms, count) in &series.points {
            if let Some(position) = minute_ends.iter().position(|end_ms| end_ms == time_ms) {
                *counts.entry((position / MINUTES_PER_PERIOD, last_part.clone())).or_default() += count;
            }
        }
    }
    Ok(counts)
}

fn remove_queries(counts: PathCounts) -> PathCounts {
    let mut plain = PathCounts::new();
    for ((period, target), count) in counts {
        *plain.entry((period, target.split('?').next().unwrap_or_default().to_owned())).or_default() += count;
    }
    plain
}

/// Returns true unless `repeated` has other requests. Either is empty if its lines have no paths.
fn has_paths_of(counted: &PathCounts, repeated: &PathCounts) -> bool {
    let differences =
        repeated.iter().map(|(path, count)| measure_difference(*counted.get(path).unwrap_or(&0.0), *count));
    let has_common_path = repeated.keys().any(|path| counted.contains_key(path));
    counted.is_empty() || repeated.is_empty() || (has_common_path && are_small(differences))
}

/// A popular path says nothing, because both proxies of a pair have it.
fn has_rare_paths_of(counted: &PathCounts, repeated: &PathCounts) -> bool {
    let shared = repeated.iter().filter(|(path, count)| **count == 1.0 && counted.get(*path) == Some(&1.0)).count();
    // The clocks of two proxies can differ.
    let is_counted = |(period, path): &(usize, String)| {
        (period.saturating_sub(1)..=period + 1).any(|near| counted.contains_key(&(near, path.clone())))
    };
    let missing = repeated.keys().filter(|path| !is_counted(path)).count();
    shared >= MIN_TELLING_PATHS && missing as f64 <= MAX_MISSING_PATH_SHARE * shared as f64
}

#[cfg(test)]
mod tests;
