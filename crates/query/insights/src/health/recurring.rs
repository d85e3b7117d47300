//! Messages that keep coming: the first lines of a program that restarts, and complaints at any level.

use super::activity::{ApplicationActivity, MINUTE_SECONDS};
use super::restarts::{EventChain, MAX_PAUSE_MINUTES, restart_finding};
use super::wording::{MessageTone, may_be_last_words, quote_message, tone_of};
use super::{DETAIL_SECONDS, HealthFinding, SummarizedStream, TroubleKind};
use crate::steps::{SECOND_NS, to_seconds};
use crate::summary::{PatternRole, find_role};
use hashbrown::{HashMap, HashSet};
use line_reading::{LinePattern, LineSeverity, MaskedValues, PatternKind};
use model::CompactSort;
use std::cmp::Reverse;

/// The opening of an application is what it logs in this time.
const OPENING_NS: i64 = 10 * SECOND_NS;
/// A request or a task leaves fewer different lines than a start.
const MIN_BANNER_LINES: usize = 5;
const MIN_RECURRING_MINUTES: usize = 3;
/// A message is new after this many of its present pauses, if it was this much rarer in that time.
const MIN_MISSED_PAUSES: f64 = 3.0;
const MIN_RARITY: f64 = 20.0;
/// The history is read for this many messages.
pub const MAX_MESSAGES: usize = 200;
/// The usual work has stopped if this part is left of the routine lines of these minutes before.
const LEFT_WORK_FRACTION: f32 = 0.2;
const WORK_MINUTES: usize = 10;
/// Labels that tell the replicas of an application apart, the best first.
const REPLICA_LABELS: [&str; 5] = ["pod", "pod_name", "k8s_pod_name", "instance", "host"];

pub struct RecurringMessage<'s> {
    pattern: &'s LinePattern,
    tone: MessageTone,
    /// The nanoseconds from the application's first line to its own, if it is part of the opening.
    opening_offset: Option<i64>,
    chain: EventChain,
    /// Whether the application has long run without it.
    is_new: bool,
    /// Whether the application has logged nothing else after the first minute of the chain.
    is_alone: bool,
}

/// Returns the telling messages that recur now, the gravest first.
pub fn find_recurring<'s>(
    activity: &ApplicationActivity<'_>,
    streams: &[SummarizedStream<'s>],
) -> Vec<RecurringMessage<'s>> {
    let Some(first_ns) = streams.iter().map(|stream| stream.totals.times.min).min() else { return Vec::new() };
    let untitled = streams.iter().filter(|stream| !stream.has_titles).map(|stream| stream.totals.times.max);
    let since = to_seconds(untitled.fold(first_ns, i64::max)).max(activity.now - DETAIL_SECONDS);
    let opening = if since == to_seconds(first_ns) { find_opening(streams, first_ns) } else { HashMap::new() };

    let recent_start = activity.now - (MAX_PAUSE_MINUTES as i64 + 1) * MINUTE_SECONDS;
    let recent = streams.iter().flat_map(|stream| stream.series_since(recent_start));
    let recent = recent.filter(|(pattern, series)| is_message(pattern) && to_seconds(series.times.min) <= activity.now);
    let recent: HashSet<&LinePattern> = recent.map(|(pattern, _)| pattern).collect();
    let mut telling: Vec<_> = recent.into_iter().map(|pattern| (Reverse(tone_of(pattern)), pattern)).collect();
    telling.retain(|(tone, pattern)| {
        tone.0 != MessageTone::Neutral || opening.contains_key(pattern) || may_be_last_words(pattern)
    });
    telling.compact_sort();
    telling.truncate(MAX_MESSAGES);

    // The first start is no restart, and can lie on both sides of a minute's end.
    let Some(first_minute) = activity.minute_of(since + to_seconds(OPENING_NS) + MINUTE_SECONDS) else {
        return Vec::new();
    };
    let counts = count_by_minute(activity, streams, telling.iter().map(|(_, pattern)| *pattern), first_minute);
    let describe = |(Reverse(tone), pattern): (Reverse<MessageTone>, &'s LinePattern)| {
        let events = (first_minute..).zip(counts[&pattern].iter().copied()).filter(|(_, count)| *count > 0);
        let chain = EventChain::ongoing(activity, events.collect())?;
        let before = &counts[&pattern][..chain.first - first_minute];
        // The lines of a long job also open its log, but they go on after that.
        let is_work = tone == MessageTone::Neutral && before.iter().take(MIN_RECURRING_MINUTES).any(|count| *count > 0);
        let is_new = !is_work && was_rare(before, chain);
        let mut later = activity.minutes[chain.first..].iter().zip(&counts[&pattern][before.len()..]).skip(1);
        let is_alone = later.all(|(minute, count)| minute.events <= *count as f32 && !minute.has_samples);
        Some(RecurringMessage {
            pattern,
            tone,
            opening_offset: opening.get(&pattern).copied(),
            chain,
            is_new,
            is_alone,
        })
    };
    telling.into_iter().filter_map(describe).filter(|message| message.chain.minutes >= MIN_RECURRING_MINUTES).collect()
}

pub fn is_message(pattern: &LinePattern) -> bool {
    pattern.kind < PatternKind::Request && !pattern.title.is_empty()
}

fn is_request(pattern: &LinePattern) -> bool {
    pattern.kind == PatternKind::Request || matches!(find_role(pattern), Some(PatternRole::HostRefusal { .. }))
}

/// Returns the messages of the opening, with their nanoseconds after its first. A log that begins with a request has
/// none, because its program was running already.
fn find_opening<'s>(streams: &[SummarizedStream<'s>], first_ns: i64) -> HashMap<&'s LinePattern, i64> {
    let end_ns = first_ns.saturating_add(OPENING_NS);
    let early = streams.iter().filter(|stream| stream.totals.times.min <= end_ns);
    let lines = early.flat_map(|stream| stream.series_since(0)).map(|(pattern, series)| (series.times.min, pattern));
    let mut lines: Vec<_> =
        lines.filter(|(time, pattern)| *time <= end_ns && (is_message(pattern) || is_request(pattern))).collect();
    lines.compact_sort();
    if lines.first().is_some_and(|(_, pattern)| is_request(pattern)) {
        return HashMap::new();
    }

    lines.retain(|(_, pattern)| !is_request(pattern));
    lines.iter().rev().map(|(time, pattern)| (*pattern, time - lines[0].0)).collect()
}

/// Counts the lines of some patterns in each minute of the activity, from the minute `first` on.
pub fn count_by_minute<'s>(
    activity: &ApplicationActivity<'_>,
    streams: &[SummarizedStream<'s>],
    patterns: impl Iterator<Item = &'s LinePattern>,
    first: usize,
) -> HashMap<&'s LinePattern, Vec<u32>> {
    let mut counts: HashMap<_, _> = patterns.map(|one| (one, vec![0u32; activity.minutes.len() - first])).collect();
    if counts.is_empty() {
        return counts;
    }

    let history = streams.iter().flat_map(|stream| stream.series_since(activity.start_of(first)));
    for (pattern, series) in history.filter(|(pattern, _)| is_message(pattern)) {
        let Some(minutes) = counts.get_mut(&pattern) else { continue };
        for &(time, count) in &series.counts {
            if let Some(minute) = activity.minute_of(time.into()).and_then(|minute| minute.checked_sub(first)) {
                minutes[minute] = minutes[minute].saturating_add(count);
            }
        }
    }
    counts
}

fn was_rare(before: &[u32], chain: EventChain) -> bool {
    let expected = before.len() as f64 * chain.minutes as f64 / (chain.last - chain.first + 1) as f64;
    let seen = before.iter().filter(|count| **count > 0).count() as f64;
    // Once is no habit.
    expected >= MIN_MISSED_PAUSES * (seen + 1.0) && expected >= MIN_RARITY * (seen - 1.0)
}

/// A start needs two of three signs: it is how the log began, it was missing while the program ran, and its words.
pub fn find_repeated_start(
    activity: &ApplicationActivity<'_>,
    streams: &[SummarizedStream<'_>],
    messages: &[RecurringMessage<'_>],
) -> Option<HealthFinding> {
    let looping = || messages.iter().filter(|message| message.chain.is_loop());
    let first_line = looping().find(|message| message.opening_offset == Some(0));
    let banner_lines = looping().filter(|message| message.is_new && message.opening_offset.is_some()).count();
    let is_start = |message: &&RecurringMessage<'_>| match (message.tone, message.opening_offset) {
        (MessageTone::ServerStart, _) if message.is_new => true,
        (MessageTone::ServerStart, Some(_)) => first_line.is_some(),
        // A log can also begin with the lines of a task, which are missing while the program is idle.
        (MessageTone::Neutral, Some(offset)) if message.is_new => {
            banner_lines >= MIN_BANNER_LINES || (offset == 0 && usual_work(activity, message.chain).is_some())
        }
        _ => false,
    };

    let chain = looping().filter(is_start).map(|message| message.chain).min_by_key(|chain| chain.count)?;
    // Summaries add the streams up, and a rolling update starts each replica once.
    let replicas = count_replicas(streams, activity.start_of(chain.first));
    (chain.count as usize > 2 * replicas).then(|| restart_finding(activity, chain))
}

fn count_replicas(streams: &[SummarizedStream<'_>], since: i64) -> usize {
    let active = streams.iter().filter(|stream| to_seconds(stream.own_times.max) >= since);
    let replicas = active.map(|one| REPLICA_LABELS.iter().find_map(|name| one.labels.get(name)).ok_or(one.labels));
    replicas.collect::<HashSet<_>>().len()
}

/// The routine lines of a minute before a chain, if most minutes had some.
fn usual_work(activity: &ApplicationActivity<'_>, chain: EventChain) -> Option<f32> {
    let before = activity.minutes[..chain.first].iter().rev().take(WORK_MINUTES);
    let mut lines: Vec<f32> = before.map(|minute| minute.routine_lines).collect();
    lines.compact_sort_by(f32::total_cmp);
    lines.get(lines.len() / 3).copied().filter(|lines| *lines > 0.0)
}

/// An application is stuck if it serves no requests, and repeats a new fault or complains instead of its usual work.
pub fn find_stuck(
    activity: &ApplicationActivity<'_>,
    streams: &[SummarizedStream<'_>],
    messages: &[RecurringMessage<'_>],
) -> Option<HealthFinding> {
    let complaints = || messages.iter().filter(|message| message.is_new && message.tone >= MessageTone::Complaint);
    let routine_complaints = complaints().filter(|message| message.pattern.severity > LineSeverity::Warning);
    let routine_complaints: f32 = routine_complaints.map(|message| message.chain.count as f32).sum();

    let stuck = complaints().filter(|message| message.chain.is_loop()).find(|message| {
        let since = &activity.minutes[message.chain.first + 1..];
        let work = since.iter().map(|minute| minute.routine_lines).sum::<f32>() - routine_complaints;
        let has_stopped = |usual: f32| work < LEFT_WORK_FRACTION * usual * since.len() as f32;
        since.iter().all(|minute| minute.requests.all <= minute.requests.failed)
            && (message.tone == MessageTone::SystemFault
                || usual_work(activity, message.chain).is_some_and(has_stopped))
    });
    let mut lone = messages.iter().filter(|message| message.is_new && message.is_alone && message.chain.is_loop());
    let stuck = stuck.or_else(|| lone.find(|message| may_be_last_words(message.pattern)))?;

    let since = activity.start_of(stuck.chain.first);
    let text = describe_repetition(&fill_title(stuck.pattern, streams, since));
    Some(HealthFinding { names_cause: true, ..HealthFinding::new(TroubleKind::Errors, since, text) })
}

/// Describes a complaint that no error counts, and that casts doubt on a green tile.
pub fn find_complaint(messages: &[RecurringMessage<'_>]) -> Option<String> {
    let is_doubt = |message: &&RecurringMessage<'_>| {
        message.tone == MessageTone::SystemFault || (message.tone == MessageTone::Complaint && message.is_new)
    };
    messages
        .iter()
        .filter(|message| !message.pattern.is_error())
        .find(is_doubt)
        .map(|message| describe_repetition(&message.pattern.title))
}

/// Returns a title with the values that its lines share since a Unix second.
fn fill_title(pattern: &LinePattern, streams: &[SummarizedStream<'_>], since: i64) -> String {
    let recent = streams.iter().flat_map(|stream| stream.series_since(since));
    let mut values = recent.filter(|(other, _)| *other == pattern).map(|(_, series)| &series.values);
    let mut shared: MaskedValues = values.next().cloned().unwrap_or_default();
    values.for_each(|other| shared.merge(&other.0));
    shared.fill(&pattern.title)
}

fn describe_repetition(text: &str) -> String {
    format!("it keeps logging {}", quote_message(text))
}
