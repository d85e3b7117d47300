//! One route or site that fails, however small its part of the traffic is.

use super::activity::{ApplicationActivity, MINUTE_SECONDS};
use super::episode::{MinuteShare, count_bad_minutes, find_episode};
use super::failures::{CONVINCING_SCORE, MIN_FAILING_FRACTION, MOST, format_percent};
use super::measured::{MeasuredApplication, MeasuredRequests};
use super::request_groups::{GroupSeries, group_requests};
use super::{DETAIL_SECONDS, HealthFinding, SummarizedStream, TroubleKind};
use crate::statistics::g_squared;
use crate::summary::{CountSeries, RequestsByOutcome};
use line_reading::WILDCARD;
use std::cmp::Reverse;

const RECENT_MINUTES: usize = 60;
/// Two deploys break requests in fewer minutes.
const MIN_BAD_MINUTES: usize = 4;
/// A stranger can find an address that has never worked. It counts only with lasting traffic.
const MIN_UNPROVEN_MINUTES: usize = 12;
const MIN_UNPROVEN_TRAFFIC: f64 = 0.015;
/// The history is read for this many groups, which have the most failures.
const MAX_SUSPECTS: usize = 16;

/// Returns the finding that explains most failures.
pub fn find_failing_route(
    activity: &ApplicationActivity<'_>,
    streams: &[SummarizedStream<'_>],
    measured: Option<&MeasuredApplication>,
) -> Option<HealthFinding> {
    let recent = activity.minutes.iter().rev().take(RECENT_MINUTES);
    if recent.filter(|minute| minute.requests.failed > 0.0).count() < MIN_BAD_MINUTES {
        return None;
    }

    let mut routes = logged_suspects(activity, streams);
    for (route, requests) in measured.into_iter().flat_map(|measured| &measured.failing_routes) {
        routes.push((route.clone(), count_by_minute(activity, 0, requests.iter().copied())));
    }

    let failing = routes.into_iter().filter_map(|(name, minutes)| Some((name, judge(activity, minutes)?)));
    let (name, (start, failed)) = failing.min_by_key(|(_, (_, failed))| Reverse(failed.bad as u64))?;

    // If other routes have most of the failures, the finding about all requests says more.
    let all_failed: f64 = activity.minutes[start..].iter().map(|minute| f64::from(minute.requests.failed)).sum();
    let all: f64 = activity.minutes[start..].iter().map(|minute| f64::from(minute.requests.all)).sum();
    if failed.bad < MOST * all_failed && all_failed > 2.0 * MIN_FAILING_FRACTION * all {
        return None;
    }

    let work = if activity.has_only_tasks { "runs of" } else { "requests for" };
    let text = format!("{} of the {work} {name} failed", format_percent(failed.fraction()));
    Some(HealthFinding::new(TroubleKind::Errors, activity.start_of(start), text))
}

/// Returns the names and the histories of the groups whose latest requests have mostly failed.
fn logged_suspects(
    activity: &ApplicationActivity<'_>,
    streams: &[SummarizedStream<'_>],
) -> Vec<(String, Vec<MinuteShare>)> {
    let first_recent = activity.minutes.len().saturating_sub(RECENT_MINUTES);
    let recent = group_requests(streams, activity.now - RECENT_MINUTES as i64 * MINUTE_SECONDS, |_| true);
    // Beyond the limit of patterns, successful requests lose their route before failed ones do.
    let unnamed = recent.iter().filter(|(group, _)| group.route_name() == Some(WILDCARD));
    let unnamed = unnamed.flat_map(|(_, series)| with_status(&series.successful, 200));
    let unnamed = count_by_minute(activity, first_recent, unnamed);

    let mut suspects = Vec::new();
    for (group, series) in recent.iter().filter(|(_, series)| !series.failed.is_empty()) {
        let minutes = count_by_minute(activity, first_recent, requests_of(series));
        let Some(episode) = find_episode(&minutes, MOST, 0.0) else { continue };
        let failed = MinuteShare::sum(&minutes[episode.clone()]).bad;
        let may_be_successful =
            if series.successful.is_empty() { MinuteShare::sum(&unnamed[episode.clone()]).all } else { 0.0 };
        if count_bad_minutes(&minutes[episode]) >= MIN_BAD_MINUTES && failed > may_be_successful {
            suspects.push((Reverse(failed as u64), *group));
        }
    }
    if suspects.is_empty() {
        return Vec::new();
    }

    suspects.sort();
    let suspects: Vec<_> = suspects.into_iter().take(MAX_SUSPECTS).map(|(_, group)| group).collect();
    let history = group_requests(streams, activity.now - DETAIL_SECONDS, |group| suspects.contains(group));
    suspects
        .iter()
        .map(|group| (group.to_string(), count_by_minute(activity, 0, requests_of(&history[group]))))
        .collect()
}

fn requests_of(series: &GroupSeries<'_>) -> impl Iterator<Item = MeasuredRequests> {
    with_status(&series.successful, 200).chain(with_status(&series.failed, 500))
}

fn with_status(series: &[&CountSeries], status: u16) -> impl Iterator<Item = MeasuredRequests> {
    let counts = series.iter().flat_map(|series| &series.counts);
    counts.map(move |&(time, count)| MeasuredRequests { time: time.into(), status, count: count as f32 })
}

/// Returns the failed part of some requests in each minute of the activity, from the minute `first` on.
fn count_by_minute(
    activity: &ApplicationActivity<'_>,
    first: usize,
    requests: impl Iterator<Item = MeasuredRequests>,
) -> Vec<MinuteShare> {
    let mut minutes = vec![RequestsByOutcome::default(); activity.minutes.len() - first];
    for requests in requests.filter(|requests| requests.time >= activity.now - DETAIL_SECONDS) {
        if let Some(minute) = activity.minute_of(requests.time).and_then(|minute| minute.checked_sub(first)) {
            minutes[minute].add(RequestsByOutcome::one(requests.status), requests.count);
        }
    }
    minutes.into_iter().map(|minute| MinuteShare::new(minute.failed, minute.served())).collect()
}

/// Returns the first minute of a route's failure, and its requests since.
fn judge(activity: &ApplicationActivity<'_>, mut minutes: Vec<MinuteShare>) -> Option<(usize, MinuteShare)> {
    // An outage of the whole application says nothing about one route.
    for (minute, whole) in minutes.iter_mut().zip(&activity.minutes) {
        if MinuteShare::new(whole.requests.failed, whole.requests.served()).fraction() > MOST {
            *minute = MinuteShare::default();
        }
    }

    let start = find_episode(&minutes, MOST, 0.0)?.start;
    let failed = MinuteShare::sum(&minutes[start..]);
    let bad_minutes = count_bad_minutes(&minutes[start..]);
    let before = MinuteShare::sum(&minutes[..start]);
    let traffic: f64 = activity.minutes[start..].iter().map(|minute| f64::from(minute.requests.all)).sum();

    let has_worked = before.good() > before.bad;
    let is_in_use = bad_minutes >= MIN_UNPROVEN_MINUTES && failed.bad >= MIN_UNPROVEN_TRAFFIC * traffic;
    let usual = if has_worked { before.fraction().max(MIN_FAILING_FRACTION) } else { MIN_FAILING_FRACTION };
    let is_convincing = g_squared(failed.bad, failed.good(), usual / (1.0 - usual)) >= CONVINCING_SCORE;
    let is_failing = bad_minutes >= MIN_BAD_MINUTES && failed.fraction() > MOST && is_convincing;
    (is_failing && (has_worked || is_in_use)).then_some((start, failed))
}
