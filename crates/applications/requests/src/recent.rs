//! The latest minutes of a service, and the state that they show.

mod trouble;

pub use trouble::PublicTrouble;

use crate::accounts::choose_requests;
use crate::conventions::SPAN_SOURCE;
use crate::hourly::{MeasuredSources, SiteNames, group_by_site, remove_chained_logs};
use crate::intervals::{HOUR_MS, MAX_SAMPLE_GAP_MS, MINUTE_MS, end_of_hour};
use crate::minutes::{HOUR_MINUTES, MinuteOutcomes};
use crate::sources::{SourceKey, SourceSelection};
use insights::{MeasuredApplication, MeasuredRequests, RequestFigures};
use model::TimeRange;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// A state rests on this time. It has what was usual before most outages.
pub const STATE_MINUTES: usize = 60;
/// A deploy breaks requests for seconds, which can straddle two minutes.
const MIN_FAILING_MINUTES: usize = 3;
const MIN_FAILED_REQUESTS: f32 = 5.0;
/// Fewer successes are missing by chance.
const MIN_MISSING_SUCCESSES: f32 = 10.0;
const MIN_USUAL_MINUTES: usize = 5;
/// If nothing is known of better times, requests must fail for so long.
const MIN_MINUTES_WITHOUT_SUCCESS: usize = 10;
/// A service is degraded if this share of its requests has failed in the last five minutes.
const DEGRADED_SHARE: f64 = 0.1;
const DEGRADED_MINUTES: usize = 5;
/// An older success does not show that a service works now.
const MAX_SUCCESS_AGE_MINUTES: usize = 15;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ServiceState {
    Outage,
    Degraded,
    /// Its last visitors were served, some time ago.
    Idle,
    Operational,
}

/// Both lists have the same minutes, the oldest first.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct RecentMinutes {
    pub requests: Vec<MinuteOutcomes>,
    pub probes: Vec<MinuteOutcomes>,
}

/// Returns so many minutes, of which the last has `now_ms`.
pub fn recent_range(now_ms: i64, minutes: usize) -> TimeRange {
    let end_ms = ((now_ms - 1).div_euclid(MINUTE_MS) + 1) * MINUTE_MS;
    TimeRange::new(end_ms - minutes as i64 * MINUTE_MS + 1, end_ms)
}

/// Adds up the selected sources in each minute of a [`recent_range`].
pub fn select_minutes(all: &MeasuredSources, selection: &SourceSelection, range: TimeRange) -> Vec<MinuteOutcomes> {
    let keys = Vec::from_iter(all.keys().filter(|key| selection.matches(key)));
    let mut names = SiteNames::default();
    let mut sites: BTreeMap<&str, Vec<&SourceKey>> = BTreeMap::new();
    if selection.is_of_any_proxy() {
        for key in &keys {
            names.add_route(&key.router, &key.backend);
        }
        for &key in &keys {
            sites.entry(names.site_of(key)).or_default().push(key);
        }
    }
    let chained = BTreeSet::from_iter(sites.values().flat_map(|own| find_chained_hours(all, own)));
    sum_minutes(all, &keys, &chained, range)
}

/// Adds up the sources of one site or application. A request counts once in a chain of proxies.
pub(crate) fn sum_site_minutes(all: &MeasuredSources, keys: &[&SourceKey], range: TimeRange) -> Vec<MinuteOutcomes> {
    sum_minutes(all, keys, &find_chained_hours(all, keys), range)
}

/// Returns the hours, by their ends, that the figures of a site leave out.
fn find_chained_hours<'k>(all: &MeasuredSources, keys: &[&'k SourceKey]) -> BTreeSet<(&'k SourceKey, i64)> {
    let mut chained = BTreeSet::new();
    if keys.iter().all(|key| key.application == keys[0].application) {
        return chained;
    }
    let ends = BTreeSet::from_iter(keys.iter().flat_map(|key| all[*key].keys()));
    let (Some(&&first_ms), Some(&&last_ms)) = (ends.first(), ends.last()) else { return chained };
    let ends = (first_ms..=last_ms).step_by(HOUR_MS as usize);

    let mut hours = Vec::new();
    for end_ms in ends.clone() {
        let sources =
            Vec::from_iter(keys.iter().filter_map(|&key| Some((key, all[key].get(&end_ms)?.to_source_hour(key)))));
        chained.extend(sources.iter().map(|(key, _)| (*key, end_ms)));
        hours.push(sources);
    }
    remove_chained_logs(&mut hours);
    for (end_ms, sources) in ends.zip(hours) {
        for (key, _) in sources {
            chained.remove(&(key, end_ms));
        }
    }
    chained
}

fn sum_minutes(
    all: &MeasuredSources,
    keys: &[&SourceKey],
    left_out: &BTreeSet<(&SourceKey, i64)>,
    range: TimeRange,
) -> Vec<MinuteOutcomes> {
    let mut minutes = vec![MinuteOutcomes::default(); ((range.max - range.min + 1) / MINUTE_MS) as usize];
    for &key in keys {
        let hours = &all[key];
        for (minute, start_ms) in minutes.iter_mut().zip((range.min - 1..).step_by(MINUTE_MS as usize)) {
            let end_ms = end_of_hour(start_ms + 1);
            if let Some(hour) = hours.get(&end_ms)
                && !hour.totals.is_untrusted
                && !left_out.contains(&(key, end_ms))
            {
                minute.add(hour.minutes[(start_ms / MINUTE_MS) as usize % HOUR_MINUTES]);
            }
        }
    }
    minutes
}

/// Returns the minutes of applications or sites without a declaration. `requests` is empty for one without a source.
pub fn select_default_minutes(
    all: &MeasuredSources,
    names: &BTreeSet<String>,
    range: TimeRange,
) -> BTreeMap<String, RecentMinutes> {
    let mut site_names = SiteNames::default();
    site_names.add_routes(all);
    let sites = group_by_site(all, &site_names);

    let mut selected = BTreeMap::new();
    for name in names {
        let own = all.range(SourceKey::new(name, "")..).map(|(key, _)| key).take_while(|key| key.application == *name);
        let (probes, mut sources): (Vec<_>, Vec<_>) = own.partition(|key| key.is_probe());
        let mut chosen = choose_sources(all, &sources, SourceKey::rank);
        if let Some(logged) = sites.get(name.as_str())
            && logged.iter().any(|key| key.application != *name)
        {
            sources = chosen.counted.into_iter().chain(chosen.of_proxy).filter(|key| !key.is_of_proxy()).collect();
            sources.extend(logged);
            chosen = choose_sources(all, &sources, SourceKey::account_in_site);
        }
        let requests = chosen.sum_minutes(all, range);
        selected.insert(name.clone(), RecentMinutes { requests, probes: sum_site_minutes(all, &probes, range) });
    }
    selected
}

#[derive(Default)]
struct ChosenSources<'k> {
    counted: Vec<&'k SourceKey>,
    /// The sources that have `missed_failures`, which the counted ones lack.
    of_proxy: Vec<&'k SourceKey>,
    missed_failures: f64,
}

/// Chooses as figures do. Spans may be sampled, so they show no state.
fn choose_sources<'k, A: Ord + Copy>(
    all: &MeasuredSources,
    keys: &[&'k SourceKey],
    account_of: impl Fn(&'k SourceKey) -> A,
) -> ChosenSources<'k> {
    let last_end = keys.iter().filter_map(|key| all[*key].keys().next_back()).max();
    let mut hours = Vec::new();
    for &key in keys.iter().filter(|key| key.source != SPAN_SOURCE) {
        // Only the last hour has minutes that can be compared.
        let own = all[key].iter();
        hours.extend(own.map(|(end_ms, hour)| {
            (key, if Some(end_ms) == last_end { hour.to_source_hour(key) } else { hour.totals })
        }));
    }
    let Some(account) = choose_requests(hours, &account_of) else { return ChosenSources::default() };

    let mut chosen = ChosenSources::default();
    for &key in keys {
        if account_of(key) == account.id {
            chosen.counted.push(key);
        } else if let Some(missed) = account.missed.filter(|missed| missed.proxy == account_of(key)) {
            chosen.of_proxy.push(key);
            chosen.missed_failures = missed.count;
        }
    }
    chosen
}

impl ChosenSources<'_> {
    /// Returns no minutes without a source.
    fn sum_minutes(&self, all: &MeasuredSources, range: TimeRange) -> Vec<MinuteOutcomes> {
        if self.counted.is_empty() {
            return Vec::new();
        }
        let mut minutes = sum_site_minutes(all, &self.counted, range);
        if !self.of_proxy.is_empty() {
            let of_proxy = sum_site_minutes(all, &self.of_proxy, range);
            // Both may have seen an earlier outage.
            let excess = minutes.iter().zip(&of_proxy).map(|(own, seen)| (seen.failed - own.failed).max(0.0));
            let excess = Vec::from_iter(excess);
            let missed_share = (self.missed_failures as f32 / excess.iter().sum::<f32>()).min(1.0);
            for (minute, count) in minutes.iter_mut().zip(excess) {
                minute.failed += missed_share * count;
            }
        }
        minutes
    }
}

impl RecentMinutes {
    /// Returns the requests as tiles and records take them. The last minute has the Unix second `now`.
    pub fn to_measured(&self, now: i64) -> MeasuredApplication {
        let mut measured = MeasuredApplication::default();
        let mut all = 0.0;
        let mut failed = 0.0;
        for (age, minute) in (0..self.requests.len() as i64).rev().zip(&self.requests) {
            let time = now.min((now / 60 - age) * 60 + 59);
            for (status, count) in [(200, minute.succeeded), (500, minute.failed), (404, minute.other)] {
                if count > 0.0 {
                    measured.requests.push(MeasuredRequests { time, status, count });
                    all += f64::from(count);
                }
            }
            failed += f64::from(minute.failed);
            if *minute != MinuteOutcomes::default() {
                measured.heartbeats.push(time);
            }
        }

        if !self.requests.is_empty() {
            let requests = Some(all.round() as u64);
            let failed_requests = Some(failed.round() as u64);
            measured.figures = RequestFigures { requests, failed_requests, ..RequestFigures::default() };
        }
        measured
    }

    /// Returns `None` if neither visitors nor a probe show anything.
    pub fn judge_state(&self) -> Option<ServiceState> {
        // One lost packet can fail a probe.
        if self.failing_probe_minutes() >= 2 {
            return Some(ServiceState::Outage);
        }
        let is_probed_well = self.latest_probes().iter().any(|minute| minute.succeeded > 0.0);
        if let Some(state) = self.judge_failing_requests(is_probed_well) {
            return Some(state);
        }

        if self.has_failing_share() {
            return Some(ServiceState::Degraded);
        }

        if is_probed_well || sum(last_minutes(&self.requests, MAX_SUCCESS_AGE_MINUTES)).succeeded > 0.0 {
            return Some(ServiceState::Operational);
        }
        // A probe that has stopped shows that the silence is not that of visitors.
        let has_lost_probe = sum(&self.probes) != MinuteOutcomes::default();
        if sum(&self.requests).succeeded > 0.0 && !has_lost_probe { Some(ServiceState::Idle) } else { None }
    }

    /// For how long each minute has had a failed probe. It is 0 once the probe has stopped.
    pub fn failing_probe_minutes(&self) -> usize {
        if sum(self.latest_probes()) == MinuteOutcomes::default() {
            return 0;
        }
        let probed = self.probes.iter().rev().filter(|minute| minute.failed_share().is_some());
        probed.take_while(|minute| minute.failed > 0.0).count()
    }

    fn latest_probes(&self) -> &[MinuteOutcomes] {
        last_minutes(&self.probes, (MAX_SAMPLE_GAP_MS / MINUTE_MS) as usize + 1)
    }

    /// A quiet service needs longer to show that this is no chance.
    fn has_failing_share(&self) -> bool {
        let latest = last_minutes(&self.requests, DEGRADED_MINUTES);
        let failing_minutes = latest.iter().filter(|minute| minute.failed > 0.0).count();
        let is_degraded = |outcomes: &MinuteOutcomes| outcomes.failed_share() >= Some(DEGRADED_SHARE);
        let mut longer_times = (DEGRADED_MINUTES..=STATE_MINUTES).map(|count| sum(last_minutes(&self.requests, count)));

        failing_minutes >= MIN_FAILING_MINUTES
            && is_degraded(&sum(latest))
            && longer_times.any(|outcomes| outcomes.failed >= 2.0 * MIN_FAILED_REQUESTS && is_degraded(&outcomes))
    }

    /// A stranger can add failures, but cannot take the successes of others away. Only their loss is an outage.
    fn judge_failing_requests(&self, is_probed_well: bool) -> Option<ServiceState> {
        let requests = last_minutes(&self.requests, STATE_MINUTES);
        let last_good = requests.iter().rposition(|minute| minute.failed_share().is_some_and(|share| share < 0.5));
        let after_good = last_good.map_or(0, |at| at + 1);
        let first = after_good + requests[after_good..].iter().position(|minute| minute.failed > 0.0)?;
        let (before, failing) = requests.split_at(first);

        let outcomes = sum(failing);
        let failing_minutes = failing.iter().filter(|minute| minute.failed > 0.0).count();
        if failing_minutes < MIN_FAILING_MINUTES || outcomes.failed < MIN_FAILED_REQUESTS {
            return None;
        }

        let usual = find_usual_successes(before) * failing.len() as f32;
        let has_lost_successes = usual - outcomes.succeeded >= MIN_MISSING_SUCCESSES.max(usual / 2.0);
        let last = failing.iter().rposition(|minute| minute.failed > 0.0).unwrap_or(0);
        let only_fails = outcomes.succeeded == 0.0 && last + 1 >= MIN_MINUTES_WITHOUT_SUCCESS && !is_probed_well;
        if has_lost_successes || only_fails {
            return Some(ServiceState::Outage);
        }
        if failing.len() - last <= DEGRADED_MINUTES { Some(ServiceState::Degraded) } else { None }
    }
}

/// Returns the median of the minutes since the first success. One burst of a crawler would distort their mean.
fn find_usual_successes(minutes: &[MinuteOutcomes]) -> f32 {
    let mut counts = Vec::from_iter(minutes.iter().map(|minute| minute.succeeded).skip_while(|count| *count == 0.0));
    counts.resize(counts.len().max(MIN_USUAL_MINUTES), 0.0);
    counts.sort_by(f32::total_cmp);
    counts[(counts.len() - 1) / 2]
}

fn last_minutes(minutes: &[MinuteOutcomes], count: usize) -> &[MinuteOutcomes] {
    &minutes[minutes.len().saturating_sub(count)..]
}

fn sum(minutes: &[MinuteOutcomes]) -> MinuteOutcomes {
    let mut sum = MinuteOutcomes::default();
    for minute in minutes {
        sum.add(*minute);
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::ServiceState::*;
    use super::*;
    use crate::minutes::tests::parse_minutes;
    use crate::sources::{LINE_SOURCE, SourceHour};

    /// The first letter is repeated until the text has an hour.
    pub(super) fn end_with(text: &str) -> Vec<MinuteOutcomes> {
        parse_minutes(&(text[..1].repeat(STATE_MINUTES - text.len()) + text)).to_vec()
    }

    /// Each source has its application, its source, its backend, and the requests of one minute.
    fn measure(sources: &[(&str, &str, &str, f32)]) -> MeasuredSources {
        let mut all = MeasuredSources::new();
        for &(application, source, backend, requests) in sources {
            let key = SourceKey { backend: backend.into(), ..SourceKey::new(application, source) };
            let hour = all.entry(key).or_default().entry(end_of_hour(1)).or_default();
            let is_chained = application == "inner";
            hour.totals =
                SourceHour { requests: requests.into(), failed: Some(0.0), is_chained, ..SourceHour::default() };
            hour.minutes[0].succeeded = requests;
        }
        all
    }

    #[test]
    fn the_log_of_a_proxy_comes_first_and_counts_once() {
        for (other, expected) in [
            (("shop", "traefik_service_request_duration_seconds", "", 9.0), 8.0),
            (("shop", "http_requests_total", "", 9.0), 8.0),
            (("shop", LINE_SOURCE, "", 7.0), 8.0),
            // The proxy logs only some requests.
            (("shop", LINE_SOURCE, "", 90.0), 90.0),
            (("inner", LINE_SOURCE, "shop", 8.0), 8.0),
        ] {
            let all = measure(&[("traefik", LINE_SOURCE, "shop@file", 8.0), other]);
            let minutes = select_default_minutes(&all, &["shop".to_owned()].into(), recent_range(MINUTE_MS, 1));
            assert_eq!(minutes["shop"].requests[0].succeeded, expected, "{other:?}");
        }
    }

    #[test]
    fn a_failure_that_only_a_quiet_proxy_has_seen_is_in_its_minute() {
        let mut all = measure(&[("shop", LINE_SOURCE, "", 9000.0), ("nginx", LINE_SOURCE, "shop", 100.0)]);
        for (key, hours) in &mut all {
            let hour = hours.get_mut(&end_of_hour(1)).expect("an hour");
            hour.minutes[1].failed = 100.0;
            hour.minutes[2].failed = if key.is_of_proxy() { 10.0 } else { 0.0 };
            hour.totals.failed = Some(f64::from(100.0 + hour.minutes[2].failed));
        }
        let minutes = select_default_minutes(&all, &["shop".to_owned()].into(), recent_range(3 * MINUTE_MS, 3));
        assert_eq!(Vec::from_iter(minutes["shop"].requests.iter().map(|minute| minute.failed)), [0.0, 100.0, 10.0]);
    }

    #[test]
    fn a_declaration_adds_up_its_sites_and_the_proxies_that_it_names() {
        let logged = [("outer", "shop", 8.0), ("inner", "shop", 7.0), ("inner", "wiki", 2.0)];
        let all = measure(&logged.map(|(proxy, site, requests)| (proxy, LINE_SOURCE, site, requests)));
        for (applications, expected) in [(vec![], 10.0), (vec!["outer".to_owned(), "inner".to_owned()], 17.0)] {
            let sites = vec!["shop".into(), "wiki".into()];
            let selection = SourceSelection { source: LINE_SOURCE.into(), applications, sites };
            assert_eq!(select_minutes(&all, &selection, recent_range(MINUTE_MS, 1))[0].succeeded, expected);
        }
    }

    #[test]
    fn the_state_follows_visitors_and_probes() {
        for (requests, probes, expected) in [
            (".", ".", None),
            ("0", ".", Some(Operational)),
            (".", "0", Some(Operational)),
            ("0................", ".", Some(Idle)),
            // The agent is cut off.
            ("0................", "0................", None),
            ("0", "0x", Some(Operational)),
            ("0", "0xx.", Some(Outage)),
            ("0", "0xx0", Some(Operational)),
            (".", "0xx........", None),
            // A deploy, and an outage.
            ("0xx", "0", Some(Operational)),
            ("0xxx", "0", Some(Outage)),
            ("0xxx0", "0", Some(Degraded)),
            ("0xxx000", "0", Some(Operational)),
            ("x", ".", Some(Outage)),
            ("022222", ".", Some(Degraded)),
            // One stranger on an idle site.
            (".xxxx", ".", Some(Degraded)),
            (".xxxxxxxxxxxx", "0", Some(Degraded)),
            (".xxxx......", "0", Some(Operational)),
        ] {
            let minutes = RecentMinutes { requests: end_with(requests), probes: end_with(probes) };
            assert_eq!(minutes.judge_state(), expected, "{requests} {probes}");
        }
    }

    #[test]
    fn a_quiet_service_is_degraded_once_ten_requests_have_failed() {
        for (failing_minutes, expected) in [(9, Operational), (10, Degraded), (STATE_MINUTES, Degraded)] {
            let mut requests = vec![MinuteOutcomes { succeeded: 3.0, ..MinuteOutcomes::default() }; STATE_MINUTES];
            for minute in &mut requests[STATE_MINUTES - failing_minutes..] {
                minute.failed = 1.0;
            }
            let minutes = RecentMinutes { requests, probes: Vec::new() };
            assert_eq!(minutes.judge_state(), Some(expected), "{failing_minutes}");
        }
    }

    #[test]
    fn a_flood_of_failures_is_no_outage_while_others_are_served() {
        let mut minutes = RecentMinutes { requests: end_with("0"), probes: Vec::new() };
        for minute in &mut minutes.requests[40..] {
            minute.failed = 10_000.0;
        }
        minutes.requests[39].succeeded = 10_000.0;
        assert_eq!(minutes.judge_state(), Some(Degraded));
    }
}
