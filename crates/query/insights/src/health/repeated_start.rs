//! Recognizes the restarts of any program, by the messages with which its log began.

use super::activity::ApplicationActivity;
use super::messages::{LoggedMessage, MIN_RECURRING_MINUTES, MessageHistory, OPENING_SECONDS, is_message};
use super::restarts::restart_finding;
use super::{HealthFinding, SummarizedStream};
use crate::steps::{SECOND_NS, to_seconds};
use crate::summary::{PatternRole, find_role};
use hashbrown::HashSet;

/// A request or a task leaves fewer different lines than a start.
const MIN_BANNER_LINES: usize = 5;
const WORK_MINUTES: usize = 10;
/// Labels that tell the replicas of an application apart, the best first.
const REPLICA_LABELS: [&str; 5] = ["pod", "pod_name", "k8s_pod_name", "instance", "host"];

/// A start needs two of three signs: it is how the log began, it was missing while the program ran, and its words.
pub fn find_repeated_start(
    activity: &ApplicationActivity<'_>,
    streams: &[SummarizedStream<'_>],
    history: &MessageHistory<'_>,
) -> Option<HealthFinding> {
    let looping: Vec<_> = history.recurring().filter(|message| message.chain.is_loop()).collect();
    let first_ns = history.opening_ns.and_then(|opening_ns| find_first_message(streams, opening_ns));
    let is_first = |message: &LoggedMessage<'_>| Some(message.first_ns) == first_ns;
    let is_opening =
        |message: &LoggedMessage<'_>| first_ns.is_some_and(|first_ns| is_in_opening(message.first_ns, first_ns));
    let repeats_first_line = looping.iter().any(|message| is_first(message));
    let banner_lines = looping.iter().filter(|message| is_opening(message) && was_missing(history, message)).count();

    let mut starts = Vec::new();
    for message in looping {
        let is_start = if message.suggests_start() {
            history.is_new(message) || (is_opening(message) && repeats_first_line)
        } else if is_opening(message) && was_missing(history, message) && message.is_routine() {
            // A log can also begin with the lines of a task, which are missing while the program is idle.
            banner_lines >= MIN_BANNER_LINES || (is_first(message) && was_busy_before(activity, message.chain.first))
        } else {
            false
        };
        if is_start {
            starts.push(message.chain);
        }
    }

    let chain = starts.into_iter().min_by_key(|chain| chain.count)?;
    // Summaries add the streams up, and a rolling update starts each replica once.
    let replicas = count_replicas(streams, activity.start_of(chain.first));
    (chain.count as usize > 2 * replicas).then(|| restart_finding(activity, chain))
}

fn is_in_opening(time_ns: i64, opening_ns: i64) -> bool {
    time_ns <= opening_ns.saturating_add(OPENING_SECONDS * SECOND_NS)
}

/// Returns the time of the first message. `None` if a request precedes it, because the program was running already.
fn find_first_message(streams: &[SummarizedStream<'_>], opening_ns: i64) -> Option<i64> {
    let mut lines = Vec::new();
    for stream in streams.iter().filter(|stream| is_in_opening(stream.totals.times.min, opening_ns)) {
        for (pattern, series) in stream.series_since(0) {
            let is_titled = is_message(pattern) || pattern.request_or_check().is_some();
            if is_titled && is_in_opening(series.times.min, opening_ns) {
                lines.push((series.times.min, pattern));
            }
        }
    }

    let (time_ns, pattern) = lines.into_iter().min()?;
    let is_refusal = matches!(find_role(pattern), Some(PatternRole::HostRefusal { .. }));
    (is_message(pattern) && !is_refusal).then_some(time_ns)
}

/// The lines of a long job also open its log, but they go on after that.
fn was_missing(history: &MessageHistory<'_>, message: &LoggedMessage<'_>) -> bool {
    let after_opening = history.first..message.chain.first.min(history.first + MIN_RECURRING_MINUTES);
    message.counts.within(&after_opening).is_empty() && history.is_new(message)
}

fn was_busy_before(activity: &ApplicationActivity<'_>, minute: usize) -> bool {
    let before = &activity.minutes[minute.saturating_sub(WORK_MINUTES)..minute];
    before.iter().filter(|minute| minute.routine_lines <= 0.0).count() <= before.len() / 3
}

fn count_replicas(streams: &[SummarizedStream<'_>], since: i64) -> usize {
    let active = streams.iter().filter(|stream| to_seconds(stream.own_times.max) >= since);
    let replicas = active.map(|one| REPLICA_LABELS.iter().find_map(|name| one.labels.get(name)).ok_or(one.labels));
    replicas.collect::<HashSet<_>>().len()
}
