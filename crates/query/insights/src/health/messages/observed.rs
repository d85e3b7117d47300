//! The messages of an application in each minute that its record has not seen yet.

use super::book::MessageKey;
use super::habit::MessageHabit;
use super::traits::{MessageTraits, bad_outcome, hash_words};
use crate::headline::format_headline;
use crate::health::minutes::{Minute, ObservedTime, to_minute};
use crate::health::{QuotedLine, SummarizedStream, hash_text};
use crate::jobs::has_check_ins;
use crate::steps::{SECOND_NS, to_seconds};
use crate::summary::{CountSeries, PatternRole};
use hashbrown::HashMap;
use line_reading::{LinePattern, LineSeverity, PatternKind};
use model::Labels;
use std::cell::OnceCell;
use std::collections::BTreeMap;

/// Labels that tell the replicas of an application apart, the best first.
const REPLICA_LABELS: [&str; 5] = ["pod", "pod_name", "k8s_pod_name", "instance", "host"];

pub struct ObservedMessage<'s> {
    pub pattern: &'s LinePattern,
    series: Vec<(&'s CountSeries, &'s Labels)>,
    /// Most messages are known by their key, which spares reading their words.
    details: OnceCell<(MessageTraits, Vec<u16>)>,
}

/// The lines of one message in one minute. The times are exact at the ends of a series, and otherwise too early.
#[derive(Clone, Copy)]
pub struct MessageLines {
    pub count: f32,
    pub first_ns: i64,
    pub last_ns: i64,
}

pub struct ObservedMessages<'s> {
    messages: HashMap<MessageKey, ObservedMessage<'s>>,
    /// The worst messages of a minute come first.
    minutes: BTreeMap<(Minute, LineSeverity, MessageKey), MessageLines>,
    /// Of a request, or of a refused host.
    pub first_request_ns: Option<i64>,
    /// A hash of each replica's name, with its first and last minute.
    pub replicas: Vec<(u32, Minute, Minute)>,
    now: i64,
}

impl ObservedMessage<'_> {
    pub fn details(&self) -> &(MessageTraits, Vec<u16>) {
        self.details.get_or_init(|| (MessageTraits::read(self.pattern), hash_words(&self.pattern.title)))
    }

    /// The end of a row group can separate an exception from its frame.
    pub fn key_without_detail(&self) -> MessageKey {
        hash_text(&[self.pattern.severity.name(), &self.pattern.title, "", ""])
    }
}

impl<'s> ObservedMessages<'s> {
    pub fn read(streams: &[SummarizedStream<'s>], time: ObservedTime) -> ObservedMessages<'s> {
        let mut observed = ObservedMessages {
            messages: HashMap::new(),
            minutes: BTreeMap::new(),
            first_request_ns: None,
            replicas: Vec::new(),
            now: time.now,
        };
        // Check-ins say exactly how a run ended, so nothing is guessed from their lines.
        for stream in streams.iter().filter(|stream| !has_check_ins(stream.labels)) {
            observed.add_stream(stream, time);
        }
        observed
    }

    fn add_stream(&mut self, stream: &SummarizedStream<'s>, time: ObservedTime) {
        let replica = REPLICA_LABELS.iter().find_map(|name| stream.labels.get(name));
        let replica = replica.map_or_else(|| stream.labels.to_string(), str::to_owned);
        let [first, last] = [stream.own_times.min, stream.own_times.max].map(|time_ns| to_minute(to_seconds(time_ns)));
        self.replicas.push((hash_text(&[&replica]), first, last));

        let role_at = |position| stream.totals.roles.iter().find(|(at, _)| *at == position).map(|(_, role)| *role);
        for (position, series) in stream.series.iter().enumerate() {
            let pattern = &stream.patterns[series.pattern as usize];
            let role = role_at(position);
            if pattern.request_or_check().is_some() || matches!(role, Some(PatternRole::HostRefusal { .. })) {
                self.first_request_ns = Some(series.times.min.min(self.first_request_ns.unwrap_or(i64::MAX)));
            } else if pattern.kind < PatternKind::Request && !pattern.title.is_empty() {
                // A rolling update starts many servers once, so each has its own message.
                let owner = if role == Some(PatternRole::Start) { replica.as_str() } else { "" };
                let key = hash_text(&[pattern.severity.name(), &pattern.title, &pattern.endpoint, owner]);
                self.add_series(key, pattern, (series, stream.labels), time);
            }
        }
    }

    fn add_series(
        &mut self,
        key: MessageKey,
        pattern: &'s LinePattern,
        (series, stream): (&'s CountSeries, &'s Labels),
        time: ObservedTime,
    ) {
        let new = || ObservedMessage { pattern, series: Vec::new(), details: OnceCell::new() };
        self.messages.entry(key).or_insert_with(new).series.push((series, stream));

        for &(second, count) in &series.counts {
            let Some(minute) = time.minute_of(second.into()) else { continue };
            let first_ns = series.times.min.max(i64::from(second) * SECOND_NS);
            let is_last = time.minute_of(to_seconds(series.times.max)) == Some(minute);
            let last_ns = if is_last { series.times.max } else { first_ns };

            let empty = MessageLines { count: 0.0, first_ns, last_ns };
            let lines = self.minutes.entry((minute, pattern.severity, key)).or_insert(empty);
            lines.count += count as f32;
            lines.first_ns = lines.first_ns.min(first_ns);
            lines.last_ns = lines.last_ns.max(last_ns);
        }
    }

    pub fn of_minute(&self, minute: Minute) -> impl Iterator<Item = (MessageKey, &ObservedMessage<'s>, MessageLines)> {
        let worst = LineSeverity::Error;
        let all = self.minutes.range((minute, worst, 0)..(minute + 1, worst, 0));
        all.map(|((.., key), lines)| (*key, &self.messages[key], *lines))
    }

    /// Returns the newest line of a message whose time is known.
    pub fn find_quote(&self, key: MessageKey, habit: &MessageHabit) -> Option<QuotedLine> {
        let mut candidates = Vec::from_iter(self.messages.get(&key));
        if habit.has_variable_words() {
            let alike = self.messages.values().filter(|message| message.pattern.severity == habit.traits.severity);
            candidates.extend(alike.filter(|one| habit.fits(&hash_words(&one.pattern.title), || one.details().0)));
        }

        let mut newest: Option<(i64, &Labels, &ObservedMessage<'_>)> = None;
        for message in candidates {
            for &(series, stream) in message.series.iter().filter(|(one, _)| to_seconds(one.times.min) <= self.now) {
                let time_ns =
                    if to_seconds(series.times.max) <= self.now { series.times.max } else { series.times.min };
                if newest.is_none_or(|(known_ns, ..)| time_ns > known_ns) {
                    newest = Some((time_ns, stream, message));
                }
            }
        }

        let (time_ns, stream, ObservedMessage { pattern, series, .. }) = newest?;
        let mut shared = series[0].0.values.clone();
        for (series, _) in series {
            shared.merge(&series.values.0);
        }
        Some(QuotedLine {
            headline: format_headline(&pattern.title, &shared),
            title: pattern.title.clone(),
            bad_outcome: bad_outcome(pattern).map(str::to_owned),
            time_ns,
            stream: stream.clone(),
        })
    }
}
