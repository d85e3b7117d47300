//! The messages that an application usually logs. Those that differ only in names count as one.

use super::habit::{MIN_RECURRING_MINUTES, MessageHabit};
use super::observed::{MessageLines, ObservedMessage, ObservedMessages};
use super::presence::{Presence, WorkTime};
use super::traits::{ANY_WORD, MessageSign, MessageTraits, count_differences};
use super::wording::MessageSubject;
use crate::health::minutes::{DAY_MINUTES, MINUTE_SECONDS, Minute, MinuteActivity, RECOVERY_MINUTES};
use crate::health::requests::{MOST, format_percent};
use crate::health::{HealthFinding, TroubleKind};
use crate::steps::SECOND_NS;
use line_reading::LineSeverity;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

const MAX_MESSAGES: usize = 160;
/// Reading the words of a title is what costs. The lines of further titles count only in the totals.
const MAX_UNKNOWN_TITLES_PER_MINUTE: usize = 60;
/// A word is variable once it has this many values in messages that share this part of their words.
const MIN_WORD_VARIANTS: usize = 5;
const MIN_SIMILARITY: f64 = 0.65;
/// The counts of complaints are halved whenever they cover this much time.
const MEMORY_MINUTES: i64 = 10 * DAY_MINUTES;
/// The opening of an application is what it logs in this time.
const OPENING_SECONDS: i64 = 10;
/// Stands for the errors of which each has another text.
pub const VARIED_ERRORS: MessageKey = 0;

pub type MessageKey = u32;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct MessageBook {
    pub habits: BTreeMap<MessageKey, MessageHabit>,
    /// Totals, for work whose messages never repeat: harmless lines, those that report a success, and good requests.
    pub harmless: Presence,
    pub successes: Presence,
    pub requests: Presence,
    /// All lines.
    pub lines: Presence,
    /// The mean pause between minutes with lines.
    pub pace: f64,
    /// The first minute after the last pause that was not much shorter than that.
    pub run_start: Minute,
    /// The complaints are counted since then.
    pub known_since: Minute,
    /// The time of the first message, unless a request came before it: then the program was running already.
    pub opening_ns: Option<i64>,
    /// Of the last routine message.
    pub last_routine_ns: i64,
    /// Since the beginning.
    pub event_count: f64,
    pub error_count: f64,
    pub routine_count: f64,
    /// Of the last minute with lines.
    pub time: WorkTime,
    /// The last minute in which it sent samples.
    pub last_sample: Minute,
    /// Whether it has ever had a probe.
    pub is_probed: bool,
}

impl MessageBook {
    /// `outage` is the first minute of the open one.
    pub fn add(
        &mut self,
        minute: Minute,
        activity: &MinuteActivity,
        observed: &ObservedMessages<'_>,
        outage: Option<Minute>,
    ) {
        self.advance_clock(minute, observed);
        let time = self.time;
        let is_at_work = self.harmless.is_after(minute - 3) && self.harmless.mean_gap <= 1.5;
        let mut harmless = activity.routine_lines;
        let mut successes = 0.0;

        for (key, lines) in self.identify_lines(minute, observed) {
            let follows_opening = (self.lines.first + 2..self.lines.first + 5).contains(&minute);
            let Some(habit) = self.habits.get_mut(&key) else { continue };
            habit.add(time, lines, is_at_work, outage);
            habit.outlasts_opening |= follows_opening;
            if habit.burst.minutes <= 2 {
                habit.routine_before_burst = self.routine_count;
            }

            let traits = habit.traits;
            if traits.is_routine() {
                self.last_routine_ns = self.last_routine_ns.max(lines.last_ns);
            }
            if traits.is_complaint() && traits.severity > LineSeverity::Warning {
                harmless -= lines.count;
            }
            if traits.has(MessageSign::Success) {
                successes += lines.count;
            }
        }

        self.harmless.add(time, harmless);
        self.successes.add(time, successes);
        self.requests.add(time, activity.successes().floor());
        self.lines.add(time, activity.events.max(activity.requests.all));
        self.event_count += f64::from(activity.events);
        self.error_count += f64::from(activity.errors);
        self.routine_count += f64::from(activity.routine_lines);
        self.forget_rare_messages();
    }

    /// A minute that comes far sooner than usual is only part of an attempt.
    fn advance_clock(&mut self, minute: Minute, observed: &ObservedMessages<'_>) {
        if self.lines.minutes == 0 {
            self.time.minute = minute;
            self.known_since = minute;
            let first_ns = observed.of_minute(minute).map(|(.., lines)| lines.first_ns).min();
            self.opening_ns = first_ns.filter(|first_ns| observed.first_request_ns.is_none_or(|ns| *first_ns < ns));
            return;
        }

        let pause = (minute - self.time.minute) as f64;
        self.time = WorkTime { minute, attempts: self.time.attempts + (2.0 * pause / self.pace.max(1.0)).min(1.0) };
        if 2.0 * pause >= self.pace {
            self.run_start = minute;
        }
        self.pace += (pause - self.pace) / f64::from(self.lines.minutes.min(30));
        if minute - self.known_since > MEMORY_MINUTES && self.lines.minutes > 60 {
            self.known_since = minute.midpoint(self.known_since);
            for history in self.habits.values_mut().filter_map(|habit| habit.history.as_mut()) {
                history.halve();
            }
        }
    }

    /// Returns the lines of a minute by their habits, and adds those that are new.
    fn identify_lines(
        &mut self,
        minute: Minute,
        observed: &ObservedMessages<'_>,
    ) -> BTreeMap<MessageKey, MessageLines> {
        let mut found = BTreeMap::new();
        let mut unknown_titles = 0;
        for (mut key, message, lines) in observed.of_minute(minute) {
            if !self.habits.contains_key(&key) {
                unknown_titles += 1;
                if unknown_titles > MAX_UNKNOWN_TITLES_PER_MINUTE {
                    continue;
                }
                let (traits, words) = message.details();
                match self.find_variant(*traits, words) {
                    Some(known) => key = known,
                    None => key = self.admit(key, message, lines, &mut found),
                }
            }
            add_lines(&mut found, key, lines);
        }
        found
    }

    fn find_variant(&self, traits: MessageTraits, words: &[u16]) -> Option<MessageKey> {
        let mut general = self.habits.iter().filter(|(_, habit)| habit.traits == traits && habit.has_variable_words());
        general.find(|(_, habit)| habit.fits(words, || traits)).map(|(key, _)| *key)
    }

    /// Adds a habit, and returns its key.
    fn admit(
        &mut self,
        key: MessageKey,
        message: &ObservedMessage<'_>,
        lines: MessageLines,
        found: &mut BTreeMap<MessageKey, MessageLines>,
    ) -> MessageKey {
        let (traits, words) = message.details().clone();
        let mut habit = MessageHabit::new(traits, words.clone(), lines.first_ns, self.routine_count);
        if !message.pattern.endpoint.is_empty()
            && let Some(former) = self.habits.remove(&message.key_without_detail())
        {
            habit = MessageHabit { traits, history: former.history.clone().or(habit.history), ..former };
        } else if traits.is_error() && !traits.is_about_clients() {
            let varied = MessageHabit::new(MessageTraits::of_varied_errors(), Vec::new(), lines.first_ns, 0.0);
            self.habits.entry(VARIED_ERRORS).or_insert(varied);
            add_lines(found, VARIED_ERRORS, lines);
        }
        self.habits.insert(key, habit);

        if traits.has(MessageSign::ServerStart) {
            return key;
        }
        let mut own_key = key;
        for (old_key, new_key) in self.generalize(traits, &words) {
            if let Some(lines) = found.remove(&old_key) {
                add_lines(found, new_key, lines);
            }
            if old_key == key {
                own_key = new_key;
            }
        }
        own_key
    }

    /// Masks the words that vary among the messages like a new one. Returns their old and new keys.
    fn generalize(&mut self, traits: MessageTraits, words: &[u16]) -> Vec<(MessageKey, MessageKey)> {
        let allowed = words.len() - (MIN_SIMILARITY * words.len() as f64).ceil() as usize;
        let is_alike = |habit: &MessageHabit| {
            habit.traits == traits
                && habit.words.len() == words.len()
                && count_differences(&habit.words, words) <= allowed
        };
        let alike = Vec::from_iter(self.habits.iter().filter(|(_, habit)| is_alike(habit)).map(|(key, _)| *key));
        if alike.len() < MIN_WORD_VARIANTS {
            return Vec::new();
        }
        let count_values = |at: usize| BTreeSet::from_iter(alike.iter().map(|key| self.habits[key].words[at])).len();
        let variable = Vec::from_iter((0..words.len()).filter(|at| count_values(*at) >= MIN_WORD_VARIANTS));
        if variable.is_empty() {
            return Vec::new();
        }

        let mut renamed = Vec::new();
        for key in alike {
            let Some(mut habit) = self.habits.remove(&key) else { continue };
            for &position in &variable {
                habit.words[position] = ANY_WORD;
            }
            let new_key = traits.hash_with(&habit.words);
            match self.habits.get_mut(&new_key) {
                Some(known) => known.merge(habit),
                None => _ = self.habits.insert(new_key, habit),
            }
            renamed.push((key, new_key));
        }
        renamed
    }

    /// Sorting for each new message would cost more than the spare room.
    fn forget_rare_messages(&mut self) {
        if self.habits.len() <= MAX_MESSAGES + MAX_MESSAGES / 4 {
            return;
        }
        let mut ranks = Vec::new();
        for (key, MessageHabit { presence, traits, .. }) in &self.habits {
            // Each doubling of its minutes keeps a message for another day. A forgotten complaint would look new.
            let days = i64::from(presence.minutes.max(1).ilog2()) + i64::from(traits.is_complaint());
            ranks.push((Reverse((presence.is_lost, presence.last.minute + days * DAY_MINUTES)), *key));
        }
        ranks.sort_unstable();
        for (_, key) in &ranks[MAX_MESSAGES..] {
            self.habits.remove(key);
        }
    }

    pub fn presences_mut(&mut self) -> impl Iterator<Item = &mut Presence> {
        let totals = [&mut self.harmless, &mut self.successes, &mut self.requests];
        self.habits.values_mut().map(|habit| &mut habit.presence).chain(totals)
    }

    /// Ends the outage that began in a minute. Its complaints will be new again.
    pub fn forget_outage(&mut self, since: Minute) {
        for presence in self.presences_mut() {
            presence.is_lost = false;
        }
        for history in self.habits.values_mut().filter_map(|habit| habit.history.as_mut()) {
            history.forget_since(since);
        }
    }

    /// Ends an outage on a person's word. The complaints that still loop are usual from now on.
    pub fn accept_outage(&mut self, since: Minute, now: Minute) {
        self.forget_outage(since);
        for MessageHabit { burst, history, .. } in self.habits.values_mut() {
            if let Some(history) = history
                && burst.is_loop()
                && burst.goes_on(now)
            {
                history.make_usual(*burst, self.known_since);
            }
        }
    }

    pub fn is_in_opening(&self, habit: &MessageHabit) -> bool {
        self.opening_ns.is_some_and(|opening_ns| habit.first_ns <= opening_ns + OPENING_SECONDS * SECOND_NS)
    }

    /// The opening can lie on both sides of a minute's end.
    pub fn first_usual_minute(&self) -> Minute {
        self.known_since.max(self.lines.first + 1)
    }

    /// In its first minutes, a program has no better time to compare with. Later it is known to log errors as a habit,
    /// unless it has requests and has served none.
    pub fn find_bad_beginning(&self, now: Minute, is_unserved: bool) -> Option<HealthFinding> {
        let fraction = self.error_count / self.event_count.max(1.0);
        let is_blamed = |habit: &MessageHabit| habit.traits.subject == MessageSubject::ClientMistake;
        if (now - self.lines.first >= RECOVERY_MINUTES - 1 && !is_unserved)
            || self.error_count < MIN_RECURRING_MINUTES.into()
            || fraction < MOST
            || self.habits.values().any(is_blamed)
        {
            return None;
        }
        let text = format!("{} of its lines are errors", format_percent(fraction));
        Some(HealthFinding::new(TroubleKind::Errors, self.lines.first * MINUTE_SECONDS, text))
    }
}

fn add_lines(all: &mut BTreeMap<MessageKey, MessageLines>, key: MessageKey, lines: MessageLines) {
    let known = all.entry(key).or_insert(MessageLines { count: 0.0, ..lines });
    known.count += lines.count;
    known.last_ns = known.last_ns.max(lines.last_ns);
}
