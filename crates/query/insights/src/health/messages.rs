//! The messages of an application, with the minutes in which each was logged. Those that differ in names count as one.

use super::activity::{ApplicationActivity, DAY_MINUTES, MINUTE_SECONDS};
use super::minute_counts::MinuteCounts;
use super::restarts::{EventChain, MAX_PAUSE_MINUTES};
use super::wording::{MessageSubject, MessageTone, subject_of, tone_of};
use super::{DETAIL_SECONDS, SummarizedStream};
use crate::headline::format_headline;
use crate::steps::to_seconds;
use crate::summary::CountSeries;
use crate::variants::generalize_titles;
use hashbrown::{HashMap, HashSet};
use line_reading::{GOOD_OUTCOME, LinePattern, LineSeverity, PatternKind, TitleMeaning};
use model::Labels;
use std::cell::OnceCell;
use std::cmp::Reverse;

/// The opening of an application is what it logs in this time.
pub const OPENING_SECONDS: i64 = 10;
pub const MIN_RECURRING_MINUTES: usize = 3;
/// Of each severity, the messages with lines in the most minutes are kept.
const MAX_MESSAGES: usize = 300;
/// A message is new after this many of its present pauses, if it was this much rarer in that time.
const MIN_MISSED_PAUSES: f64 = 3.0;
const MIN_RARITY: f64 = 20.0;
/// A message that was part of more incidents is a habit.
const MAX_EARLIER_INCIDENTS: usize = 2;

pub struct MessageHistory<'s> {
    pub messages: Vec<LoggedMessage<'s>>,
    /// The time of the application's first line, if all lines since then have titles.
    pub opening_ns: Option<i64>,
    /// Lines are counted in these minutes of the activity, which begin after the opening. `end` is exclusive.
    pub first: usize,
    pub end: usize,
}

pub struct LoggedMessage<'s> {
    /// That of `example`.
    pub pattern: &'s LinePattern,
    pub bad_outcome: Option<&'s str>,
    pub first_ns: i64,
    /// The time and the stream of the newest line whose exact time is known.
    pub example: (i64, &'s Labels),
    pub counts: MinuteCounts,
    /// The latest one.
    pub chain: EventChain,
    series: Vec<&'s CountSeries>,
    tone: OnceCell<MessageTone>,
}

/// The series of one pattern, with their streams.
type PatternSeries<'s> = (&'s LinePattern, Vec<(&'s CountSeries, &'s Labels)>);

impl<'s> MessageHistory<'s> {
    pub fn read(activity: &ApplicationActivity<'_>, streams: &[SummarizedStream<'s>]) -> MessageHistory<'s> {
        let first_ns = streams.iter().map(|stream| stream.totals.times.min).min().unwrap_or(0);
        let untitled = streams.iter().filter(|stream| !stream.has_titles).map(|stream| stream.totals.times.max);
        let since = to_seconds(untitled.fold(first_ns, i64::max)).max(activity.now - DETAIL_SECONDS);
        let end = activity.minutes.len();
        // The first start is no restart, and can lie on both sides of a minute's end.
        let first = activity.minute_of(since + OPENING_SECONDS + MINUTE_SECONDS).unwrap_or(end);

        let mut messages = Vec::new();
        for (bad_outcome, variants) in group_variants(list_patterns(streams, since, activity.now)) {
            messages.extend(LoggedMessage::count(activity, first, bad_outcome, &variants));
        }

        messages.sort_by_key(|message| (Reverse(message.counts.all().len()), message.pattern));
        let mut kept = [0; LineSeverity::ALL.len()];
        messages.retain(|message| {
            kept[message.pattern.severity as usize] += 1;
            kept[message.pattern.severity as usize] <= MAX_MESSAGES
        });
        MessageHistory { messages, opening_ns: (since == to_seconds(first_ns)).then_some(first_ns), first, end }
    }

    /// The messages that keep coming now.
    pub fn recurring(&self) -> impl Iterator<Item = &LoggedMessage<'s>> {
        self.messages.iter().filter(|message| {
            message.chain.minutes >= MIN_RECURRING_MINUTES && self.quiet_minutes(message) <= MAX_PAUSE_MINUTES
        })
    }

    /// Whether a rare message that sounds like a start, or that began the log, came after a time.
    pub fn has_start_after(&self, time_ns: i64) -> bool {
        let mut later = self.messages.iter().filter(|message| message.example.0 > time_ns && self.is_new(message));
        later.any(|message| message.suggests_start() || Some(message.first_ns) == self.opening_ns)
    }

    pub fn quiet_minutes(&self, message: &LoggedMessage<'_>) -> usize {
        self.end - 1 - message.chain.last
    }

    /// Whether the application had long run without a message before its latest chain.
    pub fn is_new(&self, message: &LoggedMessage<'_>) -> bool {
        let chain = message.chain;
        let before = self.first..chain.first;
        let expected = before.len() as f64 * chain.minutes as f64 / (chain.last - chain.first + 1) as f64;
        let seen = message.counts.within(&before).len() as f64;
        // Once is no habit.
        expected >= MIN_MISSED_PAUSES * (seen + 1.0) && expected >= MIN_RARITY * (seen - 1.0)
    }

    /// Whether a message is new apart from a few incidents, of which none was at this time yesterday.
    pub fn is_unusual(&self, message: &LoggedMessage<'_>) -> bool {
        let start = message.chain.first;
        let earlier: Vec<_> = message.counts.chains().rev().skip(1).collect();
        let minutes: usize = earlier.iter().map(|chain| chain.last - chain.first + MAX_PAUSE_MINUTES).sum();
        let is_daily = earlier.iter().any(|chain| (start - chain.first).abs_diff(DAY_MINUTES) <= 60);
        let were_incidents = (1..=MAX_EARLIER_INCIDENTS).contains(&earlier.len()) && 2 * minutes < start - self.first;
        self.is_new(message) || (were_incidents && !is_daily)
    }
}

/// Returns the patterns of the messages between two Unix seconds, sorted.
fn list_patterns<'s>(streams: &[SummarizedStream<'s>], since: i64, now: i64) -> Vec<PatternSeries<'s>> {
    let mut patterns: HashMap<_, Vec<_>> = HashMap::new();
    for stream in streams {
        for (pattern, series) in stream.series_since(since) {
            if is_message(pattern) && to_seconds(series.times.min) <= now {
                patterns.entry(pattern).or_default().push((series, stream.labels));
            }
        }
    }

    let mut patterns = Vec::from_iter(patterns);
    patterns.sort_by_key(|(pattern, _)| *pattern);
    patterns
}

/// Returns the bad outcome and the patterns of each message.
fn group_variants(all: Vec<PatternSeries<'_>>) -> Vec<(Option<&str>, Vec<PatternSeries<'_>>)> {
    let patterns: Vec<_> = all.iter().map(|(pattern, _)| *pattern).collect();
    let titles = generalize_titles(&patterns);
    // Older summaries have no outcomes, so the first one after an upgrade is no change.
    let unknown: HashSet<_> = patterns.iter().filter(|one| one.outcome().is_empty()).map(|one| &one.title).collect();

    let mut groups: HashMap<_, Vec<_>> = HashMap::new();
    for ((pattern, series), title) in all.into_iter().zip(&titles) {
        let is_bad = pattern.outcome() != GOOD_OUTCOME && !unknown.contains(&pattern.title);
        let key = (is_bad.then_some(pattern.outcome()), pattern.severity, title.as_ref().unwrap_or(&pattern.title));
        groups.entry(key).or_default().push((pattern, series));
    }
    groups.into_iter().map(|((bad_outcome, ..), variants)| (bad_outcome, variants)).collect()
}

pub fn is_message(pattern: &LinePattern) -> bool {
    pattern.kind < PatternKind::Request && !pattern.title.is_empty()
}

impl<'s> LoggedMessage<'s> {
    /// Returns `None` without a line since the minute `first`.
    fn count(
        activity: &ApplicationActivity<'_>,
        first: usize,
        bad_outcome: Option<&'s str>,
        variants: &[PatternSeries<'s>],
    ) -> Option<LoggedMessage<'s>> {
        let mut counts = Vec::new();
        let mut first_ns = i64::MAX;
        let mut newest = None;
        for (position, (_, all_series)) in variants.iter().enumerate() {
            for &(CountSeries { times, counts: own, .. }, stream) in all_series {
                let known_ns = if to_seconds(times.max) <= activity.now { times.max } else { times.min };
                newest = newest.max(Some((known_ns, position, stream)));
                first_ns = first_ns.min(times.min);
                for &(time, count) in own {
                    if let Some(minute) = activity.minute_of(time.into())
                        && minute >= first
                    {
                        counts.push((minute, count));
                    }
                }
            }
        }

        let (time_ns, position, stream) = newest?;
        let (pattern, series) = &variants[position];
        let series = series.iter().map(|(series, _)| *series).collect();
        let counts = MinuteCounts::new(counts);
        let chain = counts.chains().next_back()?;
        let example = (time_ns, stream);
        Some(LoggedMessage { pattern, bad_outcome, first_ns, example, counts, chain, series, tone: OnceCell::new() })
    }

    pub fn tone(&self) -> MessageTone {
        let of_words = *self.tone.get_or_init(|| tone_of(self.pattern));
        if self.bad_outcome.is_some() { of_words.max(MessageTone::Complaint) } else { of_words }
    }

    pub fn subject(&self) -> MessageSubject {
        subject_of(self.pattern)
    }

    pub fn is_about_clients(&self) -> bool {
        matches!(self.subject(), MessageSubject::Client | MessageSubject::ClientMistake)
    }

    /// Whether neither its level nor its words are alarming.
    pub fn is_routine(&self) -> bool {
        self.pattern.severity > LineSeverity::Warning && self.tone() < MessageTone::Failure
    }

    pub fn suggests_start(&self) -> bool {
        self.pattern.severity == LineSeverity::Info
            && TitleMeaning::LikelyStart.is_in(&self.pattern.title)
            && self.is_routine()
    }

    pub fn headline(&self) -> String {
        let mut shared = self.series[0].values.clone();
        for series in &self.series {
            shared.merge(&series.values.0);
        }
        format_headline(&self.pattern.title, &shared)
    }
}
