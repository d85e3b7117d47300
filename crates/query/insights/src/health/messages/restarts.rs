//! A program that starts again and again, or that has given up.

use super::DeploySigns;
use super::book::MessageBook;
use super::habit::{LineChain, MAX_PAUSE_MINUTES, MIN_RECURRING_MINUTES, MessageHabit};
use super::observed::ObservedMessages;
use super::traits::MessageSign;
use crate::health::minutes::{DAY_MINUTES, MINUTE_SECONDS, Minute, MinuteActivity, to_minute};
use crate::health::{HealthFinding, TroubleKind};
use crate::steps::to_seconds;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A server that has started in more minutes of a day is started on demand.
const MAX_USUAL_STARTS: i64 = 48;
/// A request or a task leaves fewer different lines than a start.
const MIN_BANNER_LINES: usize = 5;
/// The start of a job is in more of its application's minutes.
const MAX_DEPLOY_FRACTION: f64 = 0.2;
const MAX_REPLICAS: usize = 100;
/// Metrics of the server that a failed one replaced count for this long.
const METRIC_LAG_MINUTES: i64 = 2;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct StartRecord {
    last_deploy: Option<Minute>,
    restarts: Option<RestartLoop>,
    /// The Unix second at which a server gave up.
    failed_start: Option<i64>,
    /// The last minute of each replica, by a hash of its name.
    replicas: BTreeMap<u32, Minute>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct RestartLoop {
    starts: LineChain,
    /// Whether the program logged its work before, so that the end of the starts alone shows no recovery.
    awaits_work: bool,
}

impl StartRecord {
    pub fn last_deploy(&self) -> Option<Minute> {
        self.last_deploy
    }

    /// The book has the minute already.
    pub fn add(
        &mut self,
        minute: Minute,
        activity: &MinuteActivity,
        book: &MessageBook,
        observed: &ObservedMessages<'_>,
    ) -> DeploySigns {
        let present = Vec::from_iter(book.habits.values().filter(|habit| habit.burst.last == minute));
        let last_of = |sign| present.iter().filter(|habit| habit.traits.has(sign)).map(|habit| habit.last_ns).max();
        let last_start = last_of(MessageSign::ServerStart);
        let is_serving = activity.last_sample.is_some() || activity.requests.all > 0.0;
        self.failed_start
            .take_if(|second| last_start.is_some() || (is_serving && minute > to_minute(*second) + METRIC_LAG_MINUTES));
        if let Some(failed_ns) = last_of(MessageSign::FailedStart).filter(|failed_ns| Some(*failed_ns) >= last_start) {
            self.failed_start = Some(to_seconds(failed_ns));
        }

        self.restarts.take_if(|restarts| restarts.has_ended(book, minute));
        if let Some(starts) = self.find_loop(&present, book, observed) {
            let awaits_work = book.harmless.first + 10 < starts.first && book.harmless.minutes > starts.minutes + 5;
            let known = self.restarts.get_or_insert(RestartLoop { starts, awaits_work });
            known.starts = LineChain { first: known.starts.first, ..starts };
        }

        let most_starts = MAX_DEPLOY_FRACTION * f64::from(book.lines.minutes);
        let is_rare =
            |habit: &&MessageHabit| habit.traits.is_start() && f64::from(habit.presence.minutes) <= most_starts;
        let has_rare_start = last_start.is_some() || present.iter().any(is_rare);
        if has_rare_start {
            self.last_deploy = Some(minute);
        }
        let new =
            present.iter().filter(|one| !one.traits.is_complaint() && one.presence.minutes == MIN_RECURRING_MINUTES);
        let new_messages = new.map(|habit| habit.presence.first).max();
        DeploySigns { has_server_start: last_start.is_some(), has_rare_start, new_messages }
    }

    /// Keeps the replicas of the last hours, which later rounds do not read again.
    pub fn note_replicas(&mut self, observed: &ObservedMessages<'_>, end: Minute) {
        for &(name, _, last) in observed.replicas.iter().filter(|(_, first, _)| *first < end) {
            let known = self.replicas.entry(name).or_default();
            *known = last.min(end - 1).max(*known);
        }
        self.replicas.retain(|_, last| end - *last < DAY_MINUTES / 4);
        while self.replicas.len() > MAX_REPLICAS {
            self.replicas.pop_first();
        }
    }

    fn count_replicas(&self, starts: LineChain, observed: &ObservedMessages<'_>) -> usize {
        let present =
            observed.replicas.iter().filter(|(_, first, last)| *first <= starts.last && *last >= starts.first);
        let earlier = self.replicas.iter().filter(|(_, last)| **last >= starts.first).map(|(name, _)| *name);
        hashbrown::HashSet::<u32>::from_iter(present.map(|(name, ..)| *name).chain(earlier)).len()
    }

    /// Apart from that of a known server, a start needs two of three signs: it is how the log began, it was missing while
    /// the program ran, and its words.
    fn find_loop(
        &self,
        present: &[&MessageHabit],
        book: &MessageBook,
        observed: &ObservedMessages<'_>,
    ) -> Option<LineChain> {
        let looping = Vec::from_iter(present.iter().copied().filter(|habit| habit.burst.is_loop()));
        let is_new = |habit: &MessageHabit| habit.has_new_burst(book.first_usual_minute());
        let is_first = |habit: &MessageHabit| Some(habit.first_ns) == book.opening_ns;
        let is_banner = |habit: &MessageHabit| book.is_in_opening(habit) && !habit.outlasts_opening && is_new(habit);

        // A reload repeats much of the opening, but not the first line, which announces the start.
        let announces_start = |habit: &&MessageHabit| is_first(habit) && habit.traits.has(MessageSign::LikelyStart);
        let last_announcement = book.habits.values().filter(announces_start).map(|habit| habit.burst.last).max();

        let mut chains = Vec::new();
        for &habit in &looping {
            let is_reload = book.is_in_opening(habit) && last_announcement.is_some_and(|last| last < habit.burst.first);
            let is_start = if habit.traits.has(MessageSign::ServerStart) {
                let days = (habit.burst.first - book.lines.first) / DAY_MINUTES + 1;
                i64::from(habit.presence.minutes.saturating_sub(habit.burst.minutes)) <= MAX_USUAL_STARTS * days
            } else if is_reload {
                false
            } else if habit.traits.has(MessageSign::LikelyStart) {
                is_new(habit) || (book.is_in_opening(habit) && looping.iter().any(|other| is_first(other)))
            } else if is_banner(habit) && habit.traits.is_routine() {
                // A log can also begin with the lines of a task, which are missing while the program is idle.
                (is_first(habit) && habit.interrupts_work)
                    || looping.iter().filter(|other| is_banner(other)).count() >= MIN_BANNER_LINES
            } else {
                false
            };
            if is_start {
                let has_first_start = book.is_in_opening(habit) && habit.burst.first == habit.presence.first;
                chains.push((habit.traits.has(MessageSign::ServerStart), habit.burst, has_first_start));
            }
        }

        // Other messages are added up over the replicas, and a rolling update starts each once.
        let (is_of_one_server, starts, has_first_start) =
            chains.into_iter().min_by_key(|(is_own, chain, _)| (!is_own, chain.lines as u64))?;
        if !is_of_one_server && starts.lines <= 2.0 * self.count_replicas(starts, observed) as f64 {
            return None;
        }
        // The start with which the log begins is no restart.
        Some(if has_first_start { starts.without_first() } else { starts })
    }

    pub fn end_outages(&mut self) {
        self.restarts = None;
        self.failed_start = None;
    }

    pub fn find_failure(&self, book: &MessageBook, now: Minute) -> Option<HealthFinding> {
        if let Some(RestartLoop { starts, .. }) = self.restarts.as_ref().filter(|one| !one.has_ended(book, now)) {
            let text = format!("it has restarted {:.0} times", starts.lines);
            return Some(HealthFinding::new(TroubleKind::Restarts, starts.first * MINUTE_SECONDS, text));
        }
        Some(HealthFinding::new(TroubleKind::Errors, self.failed_start?, "its server failed to start".into()))
    }
}

impl RestartLoop {
    /// Its supervisor may also have given up.
    fn has_ended(&self, book: &MessageBook, now: Minute) -> bool {
        let last = self.starts.last;
        now - last > MAX_PAUSE_MINUTES
            && (!self.awaits_work || book.harmless.is_after(last + 1) || book.requests.is_after(last))
    }
}
