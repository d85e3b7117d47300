//! An application that has been quiet for much longer than its habits explain.

use super::activity::{ApplicationActivity, DAY_MINUTES, MINUTE_SECONDS, MinuteActivity};
use super::{HealthFinding, TroubleKind};

/// A deploy, or an agent that retries, takes less.
const MIN_SILENT_MINUTES: f64 = 5.0;
/// A job by the clock has then missed two runs.
const MIN_FACTOR: f64 = 2.5;
/// The silence must be this unlikely if the pauses were random.
const MAX_CHANCE: f64 = 1e-6;
/// With this factor and this many pauses, their distribution no longer matters.
const CERTAIN_FACTOR: f64 = 10.0;
const CERTAIN_PAUSES: usize = 20;
/// Traffic can fall quickly towards the night, so this is far more than chance alone needs.
pub const MIN_MISSED_OCCASIONS: f64 = 50.0;
const OCCASION_MINUTES: usize = 3;
const MIN_HABIT_MINUTES: usize = 10;
const RECENT_PAUSES: usize = 60;
/// Pauses of earlier days count if they began this close to the same time of day.
const TIME_OF_DAY_MINUTES: usize = 120;
/// A longer pause ends a run of a job.
const RUN_PAUSE_MINUTES: usize = 30;

/// From one minute with activity to the next.
#[derive(Clone, Copy)]
struct ActivityPause {
    start: usize,
    minutes: usize,
}

pub fn find_silence(activity: &ApplicationActivity<'_>) -> Option<HealthFinding> {
    let last_request = activity.minutes.iter().rposition(|minute| minute.measured_requests > 0.0);
    let last_work = last_request.map(|minute| activity.start_of(minute + 1)).max(activity.last_line);
    // A server that has just started sends no samples until its first request.
    let last_minutes = activity.minutes[..=activity.minute_of(activity.last_seen)?].iter().rev();
    let has_just_started = last_minutes.take(2).any(|minute| minute.has_start);
    let samples = |minute: &MinuteActivity| f32::from(minute.has_samples && !has_just_started);
    // The starts of a server in a loop are no habit.
    let lines = |minute: &MinuteActivity| if minute.has_start { 0.0 } else { minute.routine_lines };
    let judge = |signal: &str, since: i64, count: &dyn Fn(&MinuteActivity) -> f32| {
        let usual = find_unusual_pause(activity, since, count)?;
        let text = format!("no {signal}; usual pauses last up to {}", format_minutes(usual));
        Some(HealthFinding::new(TroubleKind::Silence, since, text))
    };
    // Other lines may go on. After a day, the access log is taken to be switched off.
    let last_served = activity.minutes.iter().rev().take(DAY_MINUTES).position(|minute| minute.requests.all > 0.0);
    let requests_end = last_served.map(|age| activity.start_of(activity.minutes.len() - age));

    judge("lines or metrics", activity.last_seen, &samples)
        .or_else(|| judge("lines", last_work?, &lines))
        .or_else(|| judge("requests", last_work?, &|minute| minute.measured_requests))
        .or_else(|| judge("requests", requests_end?, &|minute| minute.requests.served()))
}

/// If the time since the Unix second `since` is an unusual pause of some events, returns the minutes of a usual one.
pub fn find_unusual_pause(
    activity: &ApplicationActivity<'_>,
    since: i64,
    count: &dyn Fn(&MinuteActivity) -> f32,
) -> Option<usize> {
    let silent_minutes = (activity.now - since) as f64 / MINUTE_SECONDS as f64;
    if silent_minutes < MIN_SILENT_MINUTES {
        return None;
    }
    let active: Vec<usize> = (0..activity.minutes.len()).filter(|at| count(&activity.minutes[*at]) > 0.0).collect();
    let last = *active.last()?;
    // An application that has long gone on without these events does not need them.
    if activity.minute_of(since)?.saturating_sub(last) > DAY_MINUTES {
        return None;
    }
    let pauses = comparable_pauses(&active);
    let longest = *pauses.iter().max()?;
    let factor = silent_minutes / longest as f64;
    let recent = activity.minutes[active[active.len().saturating_sub(RECENT_PAUSES)]..=last].iter().map(count);
    let is_missed = silent_minutes * occasions_per_minute(recent.collect()) >= MIN_MISSED_OCCASIONS;
    let has_never_paused = longest == 1;
    let is_unusual =
        follows_clock(longest, &pauses) || (is_missed && (has_never_paused || is_unlikely(factor, longest, &pauses)));
    let has_habit = pauses.iter().sum::<usize>() >= MIN_HABIT_MINUTES;
    (has_habit && factor >= MIN_FACTOR && is_unusual).then_some(longest)
}

/// Returns the lengths of the pauses that began under the same circumstances as the present one.
fn comparable_pauses(active: &[usize]) -> Vec<usize> {
    let Some(&last) = active.last() else { return Vec::new() };
    let pauses: Vec<_> =
        active.windows(2).map(|pair| ActivityPause { start: pair[0], minutes: pair[1] - pair[0] }).collect();
    let (earlier, recent) = pauses.split_at(pauses.len().saturating_sub(RECENT_PAUSES));
    let is_same_time = |pause: &&ActivityPause| {
        let shifted = last - pause.start + TIME_OF_DAY_MINUTES;
        shifted >= DAY_MINUTES && shifted % DAY_MINUTES <= 2 * TIME_OF_DAY_MINUTES
    };
    // One long pause among the recent ones was an outage, or the night.
    let outlier = find_outlier(recent).filter(|pause| !is_same_time(pause)).map(|pause| pause.start);
    let recent = recent.iter().filter(|pause| Some(pause.start) != outlier);
    let usual = earlier.iter().filter(is_same_time).chain(recent).map(|pause| pause.minutes);
    usual.chain(longest_pause_after_like_run(active)).collect()
}

fn find_outlier(pauses: &[ActivityPause]) -> Option<&ActivityPause> {
    let longest = pauses.iter().max_by_key(|pause| pause.minutes)?;
    let others = pauses.iter().filter(|pause| pause.start != longest.start);
    (pauses.len() == RECENT_PAUSES && others.map(|pause| pause.minutes).max() == Some(1)).then_some(longest)
}

/// A job that works for a while and then rests for longer may do so at any time of day.
fn longest_pause_after_like_run(active: &[usize]) -> Option<usize> {
    let runs: Vec<&[usize]> = active.chunk_by(|a, b| b - a < RUN_PAUSE_MINUTES).collect();
    let length = |run: &[usize]| run[run.len() - 1] - run[0] + 1;
    let present = length(runs.last()?);
    let rests = runs.windows(2).map(|pair| (length(pair[0]), pair[1][0] - pair[0][pair[0].len() - 1]));
    let after_like_runs = rests.filter(|(run, rest)| rest >= run && (present / 4..=present * 3 / 2).contains(run));
    after_like_runs.map(|(_, rest)| rest).max()
}

/// Estimates how many independent occasions, such as visits, cause these counts of each minute. The result is large
/// for steady counts. One long pause among them, such as an earlier outage, is left out.
pub fn occasions_per_minute(mut counts: Vec<f32>) -> f64 {
    let pauses: Vec<usize> = counts.split(|count| *count > 0.0).map(<[_]>::len).filter(|len| *len > 0).collect();
    if matches!(pauses[..], [only] if only as f64 >= MIN_SILENT_MINUTES) && counts.len() > RECENT_PAUSES {
        counts.retain(|count| *count > 0.0);
    }
    let mean = counts.iter().map(|count| f64::from(*count)).sum::<f64>() / counts.len() as f64;
    let covariance = |lag: usize| {
        let pairs = counts.iter().zip(counts.iter().skip(lag));
        pairs.map(|(a, b)| (f64::from(*a) - mean) * (f64::from(*b) - mean)).sum::<f64>() / counts.len() as f64
    };
    // An occasion can last several minutes.
    let shared: f64 = (1..=OCCASION_MINUTES).map(|lag| covariance(lag).max(0.0)).sum();
    mean * mean / (covariance(0) + 2.0 * shared)
}

fn count_from(least: usize, pauses: &[usize]) -> usize {
    pauses.iter().filter(|minutes| **minutes >= least).count()
}

/// Whether nearly all pauses, apart from those within a run, have the same length.
fn follows_clock(longest: usize, pauses: &[usize]) -> bool {
    let equal = count_from((longest - longest.div_ceil(20)).max(2), pauses);
    equal >= 4 && 10 * equal >= 9 * count_from(longest / 5, pauses)
}

fn is_unlikely(factor: f64, longest: usize, pauses: &[usize]) -> bool {
    // The chance that an exponential variable is `factor` times the largest of n others. Far shorter pauses lie within
    // bursts, and are not of the same kind.
    let chance: f64 = (1..=count_from(longest.div_ceil(10), pauses)).map(|n| n as f64 / (n as f64 + factor)).product();
    chance < MAX_CHANCE || (factor >= CERTAIN_FACTOR && pauses.len() >= CERTAIN_PAUSES)
}

fn format_minutes(minutes: usize) -> String {
    match minutes {
        ..=1 => "a minute".to_owned(),
        2..120 => format!("{minutes} minutes"),
        _ => format!("{} hours", minutes.div_ceil(60)),
    }
}
