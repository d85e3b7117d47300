//! Failed requests, refused requests, errors beyond the usual, and new exceptions.

use super::activity::{ApplicationActivity, MINUTE_SECONDS, MinuteActivity, last_second};
use super::episode::{
    BLIP_MINUTES, MinuteShare, RECOVERY_MINUTES, count_bad_minutes, find_episode, is_lasting, without_blip,
};
use super::messages::MessageHistory;
use super::minute_counts::{MinuteCounts, longest_pause};
use super::silence::{MIN_MISSED_OCCASIONS, find_unusual_pause, occasions_per_minute};
use super::wording::is_hang_up;
use super::{HealthFinding, TroubleKind};
use crate::statistics::g_squared;
use crate::steps::to_seconds;
use crate::summary::CountSeries;

/// A G² that chance exceeds once in a million tests. Each minute of a day is a test.
pub const CONVINCING_SCORE: f64 = 24.0;
const MIN_BAD_EVENTS: f64 = 3.0;
pub const MIN_FAILING_FRACTION: f64 = 0.05;
/// Healthy sites fail up to this part of their requests.
const TOLERATED_FRACTION: f64 = 0.01;
/// Errors follow the traffic, whose peak is up to three times its mean.
const MIN_ERROR_FACTOR: f64 = 4.0;
/// A younger application has no habits yet, and failures are not taken for those of a deploy.
const YOUNG_MINUTES: usize = 10;
pub const MOST: f64 = 0.5;
/// An exception is new for this long, and then until it pauses.
const NEW_SECONDS: i64 = 3600;
const MAX_SHUTDOWN_SECONDS: i64 = 10;
/// An exception with this many messages has names in them.
const MAX_MESSAGES_OF_A_TYPE: usize = 12;
/// Refusals are compared with the requests of this time before them.
const SERVED_MINUTES: usize = 60;
/// Scanners move on sooner than that.
const LONG_REFUSAL_MINUTES: usize = 30;

pub fn find_failure(activity: &ApplicationActivity<'_>) -> Option<HealthFinding> {
    let noun = if activity.has_only_tasks { "tasks" } else { "requests" };
    find_failed_work(activity, noun, |minute| MinuteShare::new(minute.requests.failed, minute.requests.all))
        .or_else(|| {
            find_failed_work(activity, "tasks", |minute| MinuteShare::new(minute.tasks.failed, minute.tasks.all))
        })
        .or_else(|| find_refusals(activity))
}

pub fn find_many_errors(activity: &ApplicationActivity<'_>) -> Option<HealthFinding> {
    let errors = shares(activity, error_share);
    let mean = MinuteShare::sum(&errors).bad / errors.len() as f64;
    find_more_errors(activity, &errors, mean)
        // A long outage raises the mean to its own level.
        .or_else(|| find_more_errors(activity, &errors, mean / MIN_ERROR_FACTOR))
        .or_else(|| find_constant_errors(activity, &errors))
}

/// A word such as "failed" is weak evidence while most lines are routine.
fn error_share(minute: &MinuteActivity) -> MinuteShare {
    let doubtful = if minute.guessed_errors < minute.routine_lines { minute.guessed_errors } else { 0.0 };
    MinuteShare::new(minute.errors - doubtful, minute.events.max(minute.requests.all))
}

fn shares(activity: &ApplicationActivity<'_>, share: impl Fn(&MinuteActivity) -> MinuteShare) -> Vec<MinuteShare> {
    activity.minutes.iter().map(share).collect()
}

fn find_failed_work(
    activity: &ApplicationActivity<'_>,
    noun: &str,
    failed: fn(&MinuteActivity) -> MinuteShare,
) -> Option<HealthFinding> {
    let minutes = shares(activity, failed);
    let episode = find_episode(&minutes, MIN_FAILING_FRACTION, 0.0)?;
    let whole = MinuteShare::sum(&minutes[episode.clone()]);
    let is_young = minutes.len() < YOUNG_MINUTES;
    let rest = without_blip(&minutes[episode.clone()], BLIP_MINUTES);
    let lasting = if is_young { whole } else { Some(MinuteShare::sum(&rest)).filter(|_| is_lasting(&rest))? };
    let score = g_squared(lasting.bad, lasting.good(), TOLERATED_FRACTION / (1.0 - TOLERATED_FRACTION));
    let is_failing = lasting.bad >= MIN_BAD_EVENTS && lasting.fraction() >= MIN_FAILING_FRACTION;
    (is_failing && score >= CONVINCING_SCORE).then(|| {
        // The good events of the first minute may be older than the first failure, whose time is shown.
        let least = format_percent(whole.fraction());
        let most = format_percent(whole.bad / (whole.all - minutes[episode.start].good()));
        let bound = if least == most { "" } else { "at least " };
        let text = format!("{bound}{least} of its {noun} failed in that time");
        HealthFinding::new(TroubleKind::Errors, activity.start_of(episode.start), text)
    })
}

/// A scanner adds rejected requests to the others. When a site rejects its visitors, the others are missing.
fn find_refusals(activity: &ApplicationActivity<'_>) -> Option<HealthFinding> {
    let rejected = shares(activity, |minute| MinuteShare::new(minute.requests.rejected, minute.requests.all));
    let episode = find_episode(&rejected, MOST, 0.0)?;
    let refused = shares(activity, |minute| MinuteShare::new(minute.requests.refused, minute.requests.all));
    // A server that only scanners visit answers all requests with 404.
    let latest = &refused[refused.len().saturating_sub(LONG_REFUSAL_MINUTES)..];
    let is_constant = count_bad_minutes(latest) >= YOUNG_MINUTES.max(latest.len() * 2 / 3)
        && MinuteShare::sum(latest).good() < MIN_BAD_EVENTS;
    let is_long = count_bad_minutes(&rejected[episode.clone()]) as f64 >= MIN_BAD_EVENTS;
    (is_long && (is_constant || are_visitors_missing(activity, &rejected, episode.start))).then(|| {
        let whole = MinuteShare::sum(&rejected[episode.clone()]);
        let status = if MinuteShare::sum(&refused[episode.clone()]).bad > MOST * whole.bad { "400" } else { "4xx" };
        let text = format!("{} of its requests were refused with status {status}", format_percent(whole.fraction()));
        HealthFinding::new(TroubleKind::Refusals, activity.start_of(episode.start), text)
    })
}

/// Whether far fewer requests were served since the minute `start`, or none for unusually long.
fn are_visitors_missing(activity: &ApplicationActivity<'_>, rejected: &[MinuteShare], start: usize) -> bool {
    let before = &rejected[start.saturating_sub(SERVED_MINUTES)..start];
    // The first minute also has requests from before the mistake, and the last is not over.
    let served = MinuteShare::sum(&rejected[start + 1..]).good();
    let minutes = (rejected.len() - start).saturating_sub(2) as f64;
    let expected = minutes * MinuteShare::sum(before).good() / before.len() as f64;
    let visits = minutes * occasions_per_minute(before.iter().map(|minute| minute.good() as f32).collect());
    let are_fewer = before.len() >= YOUNG_MINUTES && served < 0.2 * expected && visits >= MIN_MISSED_OCCASIONS;
    let last_served = activity.minutes.iter().rposition(|minute| minute.requests.served() > 0.0);
    let have_stopped = |last| find_unusual_pause(activity, activity.start_of(last), &|one| one.requests.served());
    are_fewer || last_served.and_then(have_stopped).is_some()
}

pub fn find_new_exception(activity: &ApplicationActivity<'_>, history: &MessageHistory<'_>) -> Option<HealthFinding> {
    let type_of = |title: &'_ str| title.split(':').next().unwrap_or_default().to_owned();
    let has_names = |title: &str| {
        let prefix = type_of(title);
        activity.exceptions.keys().filter(|other| other.starts_with(&prefix)).nth(MAX_MESSAGES_OF_A_TYPE).is_some()
    };
    let new = activity
        .exceptions
        .iter()
        .filter_map(|(title, series)| Some((first_of_new(activity, history, series)?, *title)));
    let (since, title) = new.filter(|(_, title)| !has_names(title) && !is_hang_up(title)).min()?;

    let text = format!("it raises a new {}", line_reading::exception_name(title).unwrap_or("error"));
    Some(HealthFinding::new(TroubleKind::Errors, since, text))
}

/// Returns the first time of an exception that goes on, and that is too frequent to have been missing by chance.
fn first_of_new(
    activity: &ApplicationActivity<'_>,
    history: &MessageHistory<'_>,
    series: &[&CountSeries],
) -> Option<i64> {
    let now = activity.now;
    let first = series.iter().map(|series| to_seconds(series.times.min)).min()?;
    let last = series.iter().filter_map(|series| last_second(series, now)).max()?;
    let goes_on = now - last <= RECOVERY_MINUTES as i64 * MINUTE_SECONDS;
    if !goes_on || (first < now - NEW_SECONDS && has_paused(activity, series)) {
        return None;
    }
    // A process that is stopped can raise one in each thread.
    let last_ns = series.iter().map(|series| series.times.max).max()?;
    if last - first <= MAX_SHUTDOWN_SECONDS && history.has_start_after(last_ns) {
        return None;
    }

    let counts = series.iter().flat_map(|series| &series.counts).filter(|(time, _)| i64::from(*time) <= now);
    let count: f64 = counts.map(|(_, count)| f64::from(*count)).sum();
    let by_time = (now - first).max(MINUTE_SECONDS) as f64 / (first - activity.first_seen).max(1) as f64;
    // A rare exception shows when there is much more work than usual.
    let other_events = |minutes: &[MinuteActivity]| minutes.iter().map(|one| f64::from(one.routine_lines)).sum::<f64>();
    let (before, since) = activity.minutes.split_at(activity.minute_of(first)?);
    let ratio = by_time.max((other_events(since) / other_events(before).max(1.0)).min(1.0));
    (count >= MIN_BAD_EVENTS && g_squared(count, 0.0, ratio) >= CONVINCING_SCORE).then_some(first)
}

fn has_paused(activity: &ApplicationActivity<'_>, series: &[&CountSeries]) -> bool {
    let counts = series.iter().flat_map(|series| &series.counts);
    let counts = counts.filter_map(|&(time, count)| Some((activity.minute_of(time.into())?, count)));
    longest_pause(MinuteCounts::new(counts.collect()).all()) > RECOVERY_MINUTES + 1
}

fn find_more_errors(
    activity: &ApplicationActivity<'_>,
    minutes: &[MinuteShare],
    usual_count: f64,
) -> Option<HealthFinding> {
    let episode = find_episode(minutes, MIN_FAILING_FRACTION, usual_count)?;
    let before = &minutes[..episode.start];
    let lasting = without_blip(&minutes[episode.clone()], BLIP_MINUTES);
    let is_frequent = is_lasting(&lasting) && MinuteShare::sum(&lasting).fraction() >= MIN_FAILING_FRACTION;
    (is_frequent && has_more_errors(&lasting, before)).then(|| {
        let errors = MinuteShare::sum(&minutes[episode.clone()]).bad;
        let text = format!("{errors:.0} errors, far more than usual");
        HealthFinding::new(TroubleKind::Errors, activity.start_of(episode.start), text)
    })
}

/// Compares the numbers of errors, and those of minutes with errors: an earlier incident spoils only the first.
fn has_more_errors(now: &[MinuteShare], before: &[MinuteShare]) -> bool {
    let ratio = now.len() as f64 / before.len().max(1) as f64;
    let score = |count: f64, count_before: f64| {
        let is_more = count >= MIN_BAD_EVENTS && count > MIN_ERROR_FACTOR * ratio * count_before;
        if is_more { g_squared(count, count_before, 2.0 * ratio) } else { 0.0 }
    };
    let errors_before = MinuteShare::sum(before).bad;
    // The size of the burst to which an error belongs, on average.
    let burst = |minutes: &[MinuteShare]| {
        minutes.iter().map(|minute| minute.bad.powi(2)).sum::<f64>() / MinuteShare::sum(minutes).bad.max(1.0)
    };
    let by_errors = score(MinuteShare::sum(now).bad, errors_before) / burst(before).max(MIN_BAD_EVENTS);
    let by_minutes = score(count_bad_minutes(now) as f64, count_bad_minutes(before) as f64);
    by_errors.max(by_minutes) >= CONVINCING_SCORE
}

/// An application that has always failed has no better time to compare with. But many healthy programs log nothing
/// except errors, such as those of their clients, so only exceptions without any work count then.
fn find_constant_errors(activity: &ApplicationActivity<'_>, minutes: &[MinuteShare]) -> Option<HealthFinding> {
    let episode = find_episode(minutes, MOST, 0.0)?;
    let latest = &minutes[minutes.len().saturating_sub(YOUNG_MINUTES)..];
    let events = MinuteShare::sum(latest);
    let is_constant = count_bad_minutes(latest) + 1 >= latest.len() && events.fraction() >= MOST;

    let since = activity.start_of(minutes.len() - latest.len());
    let raises = activity.exceptions.values().flatten().any(|series| last_second(series, activity.now) >= Some(since));
    let before = &minutes[..episode.start];
    let was_better = before.len() > BLIP_MINUTES && (count_bad_minutes(before) as f64) < MOST * before.len() as f64;
    let is_unusual = minutes.len() < RECOVERY_MINUTES || was_better || (raises && !activity.has_served_since(since));
    (is_constant && is_unusual && events.bad >= MIN_BAD_EVENTS).then(|| {
        let text = format!("{} of its lines are errors", format_percent(events.fraction()));
        HealthFinding::new(TroubleKind::Errors, activity.start_of(episode.start), text)
    })
}

pub fn format_percent(fraction: f64) -> String {
    format!("{:.0}%", 100.0 * fraction)
}
