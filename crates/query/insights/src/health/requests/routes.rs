//! Each route and site is judged by itself, however small its part of the traffic is.

use super::slowdown::{RouteSpeed, Slowdown, chart_latency};
use super::streak::{AttemptCounts, FailureStreak};
use super::{MIN_FAILING_FRACTION, MOST};
use crate::endpoints::site_of;
use crate::health::measured::{DurationSample, MeasuredApplication, MeasuredRequests};
use crate::health::minutes::{Minute, ObservedTime, RECOVERY_MINUTES, to_minute};
use crate::health::{HealthFinding, SummarizedStream, TroubleKind, hash_text, name_site};
use crate::statistics::duration_bounds;
use crate::summary::{CountSeries, DurationCount, RequestsByOutcome};
use crate::time_table::TimeTable;
use hashbrown::HashMap;
use line_reading::{LinePattern, WILDCARD};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;

const MAX_ROUTES: usize = 200;
/// Two deploys break requests in fewer minutes.
const MIN_BAD_MINUTES: u32 = 4;
/// A stranger can find an address that has never worked. It counts only with lasting traffic.
const MIN_UNPROVEN_MINUTES: u32 = 12;
const MIN_UNPROVEN_TRAFFIC: f64 = 0.015;
/// A failing route is no longer in use once the other traffic would have brought it this many requests.
const ABANDONED_REQUESTS: f64 = 10.0;
const STATIC_EXTENSIONS: [&str; 10] = ["txt", "ico", "css", "js", "png", "jpg", "gif", "svg", "webp", "woff2"];

/// A request belongs to one group of each kind. The most specific comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum RequestGroup<'s> {
    Endpoint { method: &'s str, endpoint: &'s str },
    Route { method: &'s str, route: &'s str },
    Site(&'s str),
}

/// It is text from lines, so it is not stored.
#[derive(Debug, Clone, Default, PartialEq)]
struct RouteName {
    shown: String,
    route: String,
    /// Empty unless a proxy names it.
    site: String,
    rank: u8,
}

#[derive(Default)]
struct RouteMinute {
    attempts: AttemptCounts,
    /// One for each bucket, in ascending order.
    durations: Vec<DurationSample>,
    has_guessed_unit: bool,
}

impl RouteMinute {
    fn add_duration(&mut self, duration: DurationCount) {
        let (low_seconds, high_seconds) = duration_bounds(duration.bucket);
        let count = f32::from(duration.count);
        match self.durations.binary_search_by(|known| known.low_seconds.total_cmp(&low_seconds)) {
            Ok(position) => self.durations[position].count += count,
            Err(position) => {
                let sample = DurationSample { time: duration.time.into(), low_seconds, high_seconds, count };
                self.durations.insert(position, sample);
            }
        }
    }
}

/// The series of each group, and whether their requests have failed.
type SeriesByGroup<'s> = BTreeMap<u32, Vec<(&'s CountSeries, bool)>>;

/// The logged requests that were not the client's fault. A group is known by the hash of its name.
#[derive(Default)]
pub struct ObservedRoutes<'s> {
    groups: HashMap<u32, (RequestGroup<'s>, &'s str)>,
    /// The groups of a minute ascend.
    minutes: TimeTable<Vec<(u32, RouteMinute)>>,
    /// Beyond the limit of patterns, successful requests lose their route before failed ones do.
    unnamed_successes: HashMap<Minute, f64>,
    /// The requests for static files.
    files: HashMap<Minute, AttemptCounts>,
}

impl<'s> ObservedRoutes<'s> {
    pub fn read(streams: &[SummarizedStream<'s>], time: ObservedTime) -> ObservedRoutes<'s> {
        let mut observed = ObservedRoutes::default();
        let mut by_group = SeriesByGroup::new();
        for (pattern, series) in streams.iter().flat_map(|stream| stream.series_since(time.start())) {
            observed.add_series(pattern, series, time, &mut by_group);
        }

        for (key, all_series) in by_group {
            for (minute, requests) in count_group(&all_series, time).into_sorted() {
                observed.minutes.get_or_default(minute).push((key, requests));
            }
        }
        observed
    }

    fn add_series(
        &mut self,
        pattern: &'s LinePattern,
        series: &'s CountSeries,
        time: ObservedTime,
        by_group: &mut SeriesByGroup<'s>,
    ) {
        let Some([method, route, status]) = pattern.request() else { return };
        let is_failed = status.starts_with('5') && pattern.is_error();
        if !is_failed && !status.starts_with(['2', '3']) {
            return;
        }
        let counts = series.counts.iter().filter_map(|&(second, count)| Some((time.minute_of(second.into())?, count)));
        if route == WILDCARD && !is_failed {
            for (minute, count) in counts.clone() {
                *self.unnamed_successes.entry(minute).or_default() += f64::from(count);
            }
        }

        let endpoint = pattern.endpoint.as_str();
        if is_static_file(route) || is_static_file(endpoint) {
            for (minute, count) in counts.clone() {
                let files = self.files.entry(minute).or_default();
                *files = files.plus(AttemptCounts::new(if is_failed { count as f32 } else { 0.0 }, count as f32));
            }
        }

        let site = site_of(endpoint);
        let says_more = endpoint != site && !route.starts_with(endpoint);
        let memberships = [
            says_more.then_some((RequestGroup::Endpoint { method, endpoint }, [method, "", endpoint])),
            Some((RequestGroup::Route { method, route }, [method, route, ""])),
            (!site.is_empty()).then_some((RequestGroup::Site(site), ["", "", site])),
        ];
        for (group, name) in memberships.into_iter().flatten() {
            let key = hash_text(&name);
            self.groups.insert(key, (group, route));
            by_group.entry(key).or_default().push((series, is_failed));
        }
    }

    pub fn files_of(&self, minute: Minute) -> AttemptCounts {
        self.files.get(&minute).copied().unwrap_or_default()
    }

    fn name_of(&self, key: u32) -> Option<RouteName> {
        let (group, route) = *self.groups.get(&key)?;
        let (shown, route, site, rank) = match group {
            RequestGroup::Endpoint { method, endpoint } => (format!("{method} {endpoint}"), route, endpoint, 0),
            RequestGroup::Route { method, route } => (format!("{method} {route}"), route, "", 1),
            RequestGroup::Site(site) => (format!("the site {site}"), "", site, 2),
        };
        Some(RouteName { shown, route: route.to_owned(), site: name_site(site).to_owned(), rank })
    }

    fn list_durations(&self, wanted: u32) -> Vec<DurationSample> {
        let groups = self.minutes.values().flatten().filter(|(key, _)| *key == wanted);
        let mut durations = Vec::from_iter(groups.flat_map(|(_, minute)| minute.durations.iter().copied()));
        durations.sort_by_key(|sample| to_minute(sample.time));
        durations
    }
}

fn count_group(all_series: &[(&CountSeries, bool)], time: ObservedTime) -> TimeTable<RouteMinute> {
    let mut minutes = TimeTable::<RouteMinute>::default();
    for &(series, is_failed) in all_series {
        for &(second, count) in &series.counts {
            let Some(minute) = time.minute_of(second.into()) else { continue };
            let attempts = &mut minutes.get_or_default(minute).attempts;
            *attempts = attempts.plus(AttemptCounts::new(if is_failed { count as f32 } else { 0.0 }, count as f32));
        }
        if !is_failed {
            add_durations(&mut minutes, series, time);
        }
    }
    minutes
}

fn add_durations(minutes: &mut TimeTable<RouteMinute>, series: &CountSeries, time: ObservedTime) {
    for same_time in series.durations.chunk_by(|a, b| a.time == b.time) {
        let Some(minute) = time.minute_of(same_time[0].time.into()) else { continue };
        let requests = minutes.get_or_default(minute);
        requests.has_guessed_unit |= series.has_guessed_unit;
        for duration in same_time {
            requests.add_duration(*duration);
        }
    }
}

/// Patterns often lack the name of a file, so its folder counts too.
fn is_static_file(path: &str) -> bool {
    path.split('/').any(|segment| matches!(segment, "static" | "assets" | ".well-known"))
        || path.rsplit_once('.').is_some_and(|(_, extension)| STATIC_EXTENSIONS.contains(&extension))
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct RouteRecords(BTreeMap<u32, RouteRecord>);

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct RouteRecord {
    #[serde(skip)]
    name: Option<RouteName>,
    last: Minute,
    /// Without those of outages.
    usual: AttemptCounts,
    streak: Option<FailureStreak>,
    /// All requests of the application during the streak: up to its last failure, and since then.
    traffic: [f64; 2],
    speed: RouteSpeed,
}

impl RouteRecord {
    fn add_attempts(&mut self, minute: Minute, attempts: AttemptCounts) {
        self.last = minute;
        let Some(streak) = FailureStreak::add(&mut self.streak, minute, attempts, MOST) else {
            self.usual = self.usual.plus(attempts);
            return;
        };
        let earlier_traffic = if streak.bad_minutes > 1 { self.traffic[0] + self.traffic[1] } else { 0.0 };
        self.traffic = [earlier_traffic.max(streak.counts.all), 0.0];

        let has_worked = self.usual.good() > self.usual.failed;
        let is_in_use = streak.bad_minutes >= MIN_UNPROVEN_MINUTES
            && streak.counts.failed >= MIN_UNPROVEN_TRAFFIC * self.traffic[0];
        let usual_fraction = if has_worked { self.usual.fraction() } else { 0.0 };
        streak.is_outage |= (has_worked || is_in_use)
            && streak.bad_minutes >= MIN_BAD_MINUTES
            && streak.counts.fraction() > MOST
            && streak.counts.exceeds(usual_fraction.max(MIN_FAILING_FRACTION));
    }

    /// A deploy may have removed the route, or a scanner has moved on.
    fn is_abandoned(&self, now: Minute) -> bool {
        self.streak.as_ref().is_some_and(|streak| {
            let missed_requests = self.traffic[1] / self.traffic[0] * streak.counts.all;
            now - streak.last_bad > RECOVERY_MINUTES && missed_requests >= ABANDONED_REQUESTS
        })
    }

    fn is_troubled(&self) -> bool {
        self.streak.is_some() || self.speed.is_suspect()
    }

    fn shown_name(&self) -> RouteName {
        self.name.clone().unwrap_or_else(|| RouteName { shown: "one route".into(), ..RouteName::default() })
    }
}

impl RouteRecords {
    /// `traffic` is the number of all requests. An outage of the whole application says nothing about one route.
    pub fn add(&mut self, minute: Minute, observed: &ObservedRoutes<'_>, traffic: f64, is_down: bool) {
        for record in self.0.values_mut().filter(|record| record.streak.is_some()) {
            let is_explained = is_down && record.streak.as_ref().is_some_and(|streak| !streak.is_outage);
            if is_explained || record.is_abandoned(minute) {
                record.streak = None;
            }
            record.traffic[1] += traffic;
        }

        for (key, RouteMinute { attempts, durations, has_guessed_unit }) in
            observed.minutes.get(minute).into_iter().flatten()
        {
            let record = self.0.entry(*key).or_default();
            let mut attempts = *attempts;
            if attempts.good() <= 0.0 {
                attempts.all += observed.unnamed_successes.get(&minute).copied().unwrap_or(0.0);
            }
            if !is_down || attempts.failed <= 0.0 {
                record.add_attempts(minute, attempts);
            }
            record.speed.add(minute, durations);
            if !durations.is_empty() {
                record.speed.has_guessed_unit = *has_guessed_unit;
            }
        }

        // Sorting for each new route would cost more than the spare room.
        if self.0.len() > MAX_ROUTES + MAX_ROUTES / 4 {
            self.forget_rare_routes();
        }
    }

    fn forget_rare_routes(&mut self) {
        let mut ranks = Vec::new();
        for (key, record) in &self.0 {
            let bad_minutes = record.streak.as_ref().map_or(0, |streak| streak.bad_minutes);
            // Each doubling of its requests keeps a route for another six hours.
            let worth = record.last + 360 * (1.0 + record.usual.all).log2() as i64;
            ranks.push((Reverse((bad_minutes > 1, worth)), *key));
        }
        ranks.sort_unstable();
        for (_, key) in &ranks[MAX_ROUTES..] {
            self.0.remove(key);
        }
    }

    pub fn end_outages(&mut self) {
        for record in self.0.values_mut() {
            record.streak = None;
        }
    }

    pub fn name_routes(&mut self, observed: &ObservedRoutes<'_>) {
        for (key, record) in &mut self.0 {
            record.name = if record.is_troubled() { observed.name_of(*key).or(record.name.take()) } else { None };
        }
    }

    /// Returns the route with the most failures. Metrics are read only for suspect routes, and with their history.
    pub fn find_failure(&self, measured: Option<&MeasuredApplication>, now: Minute) -> Option<(String, FailureStreak)> {
        let mut replayed = Vec::new();
        if let Some(measured) = measured {
            for (route, requests) in &measured.failing_routes {
                let name = Some(RouteName { shown: route.clone(), ..RouteName::default() });
                replayed.push(RouteRecord { name, ..replay_route(requests, &measured.requests, now) });
            }
        }

        let mut failing = Vec::new();
        for record in self.0.values().chain(&replayed).filter(|record| !record.is_abandoned(now)) {
            if let Some(streak) = record.streak.as_ref().filter(|streak| streak.is_open(now)) {
                failing.push((record.shown_name(), streak));
            }
        }
        let (name, streak) =
            failing.into_iter().min_by_key(|(name, one)| (Reverse(one.counts.failed as u64), name.rank))?;
        Some((name.shown, streak.clone()))
    }

    pub fn streaks(&self) -> impl Iterator<Item = &FailureStreak> {
        self.0.values().filter_map(|record| record.streak.as_ref())
    }

    /// Returns the route with the most failures, by site.
    pub fn find_site_failures(&self, now: Minute) -> BTreeMap<&str, (&str, &FailureStreak)> {
        let mut worst: BTreeMap<&str, (&str, &FailureStreak)> = BTreeMap::new();
        for record in self.0.values().filter(|record| !record.is_abandoned(now)) {
            if let (Some(name), Some(streak)) = (&record.name, &record.streak)
                && streak.is_open(now)
                && !name.site.is_empty()
                && worst.get(&*name.site).is_none_or(|(_, known)| known.counts.failed < streak.counts.failed)
            {
                worst.insert(&name.site, (&name.shown, streak));
            }
        }
        worst
    }

    /// Returns the clearest slowdown.
    pub fn find_slowdown(
        &self,
        observed: &ObservedRoutes<'_>,
        measured: Option<&MeasuredApplication>,
        now: Minute,
    ) -> Option<HealthFinding> {
        let mut all: Vec<(RouteName, Slowdown, Vec<DurationSample>)> = Vec::new();
        for (key, record) in &self.0 {
            if let Some(slowdown) = record.speed.find_slowdown(now) {
                // The chart has times on its axis.
                let samples = if record.speed.has_guessed_unit { Vec::new() } else { observed.list_durations(*key) };
                all.push((record.shown_name(), slowdown, samples));
            }
        }
        for (route, samples) in measured.into_iter().flat_map(|measured| &measured.durations) {
            if let Some(slowdown) = RouteSpeed::replay(samples, now).find_slowdown(now) {
                let shown = if route.is_empty() { "a request" } else { route };
                all.push((
                    RouteName { shown: shown.into(), route: route.clone(), ..RouteName::default() },
                    slowdown,
                    samples.clone(),
                ));
            }
        }

        let (name, slowdown, samples) =
            all.into_iter().max_by(|a, b| a.1.score.total_cmp(&b.1.score).then(b.0.rank.cmp(&a.0.rank)))?;
        Some(HealthFinding {
            route: Some(name.route).filter(|route| !route.is_empty()),
            latency: chart_latency(&samples, slowdown.since, now),
            ..HealthFinding::new(TroubleKind::Slowdown, slowdown.since, format!("{} {}", name.shown, slowdown.text))
        })
    }

    pub fn memory_bytes(&self) -> usize {
        self.0.values().map(|record| size_of::<RouteRecord>() + record.speed.memory_bytes()).sum()
    }
}

fn count_by_minute(requests: &[MeasuredRequests]) -> BTreeMap<Minute, AttemptCounts> {
    let mut minutes: BTreeMap<Minute, AttemptCounts> = BTreeMap::new();
    for requests in requests.iter().filter(|requests| requests.count > 0.0) {
        let one = RequestsByOutcome::one(requests.status);
        let sum = minutes.entry(to_minute(requests.time)).or_default();
        *sum = sum.plus(AttemptCounts::new(one.failed * requests.count, one.served() * requests.count));
    }
    minutes
}

/// `all` has the requests of all routes, which may begin later.
fn replay_route(own: &[MeasuredRequests], all: &[MeasuredRequests], now: Minute) -> RouteRecord {
    let all = count_by_minute(all);
    let mut record = RouteRecord::default();
    for (&minute, &attempts) in count_by_minute(own).range(..=now) {
        let whole = all.get(&minute).copied().unwrap_or_default();
        record.traffic[1] += whole.all;
        if whole.fraction() <= MOST {
            record.add_attempts(minute, attempts);
        }
    }
    record
}
