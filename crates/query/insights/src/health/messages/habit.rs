//! What a record remembers of one message.

use super::observed::MessageLines;
use super::presence::{Presence, WorkTime};
use super::traits::{ANY_WORD, MessageTraits, count_differences};
use crate::health::minutes::{DAY_MINUTES, Minute};
use crate::statistics::{MAX_TRAFFIC_FACTOR, g_squared, score_threshold};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// Kubernetes waits up to five minutes before it starts a container again.
pub const MAX_PAUSE_MINUTES: i64 = 6;
pub const MIN_RECURRING_MINUTES: u32 = 3;
/// A loop has lines in this many minutes, or many lines in a few. Servers with several processes log a start for each.
const SLOW_LOOP_MINUTES: u32 = 5;
const FAST_LOOP_LINES: f64 = 10.0;
/// A complaint that has recurred in so many minutes without an outage is usual.
const RECENT_MINUTES: usize = 60;
/// A message is new after this many of its present pauses, if it was this much rarer in that time.
const MIN_MISSED_PAUSES: f64 = 3.0;
const MIN_RARITY: f64 = 20.0;
const MAX_PAST_LOOPS: usize = 3;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct MessageHabit {
    pub traits: MessageTraits,
    pub words: Vec<u16>,
    pub presence: Presence,
    pub first_ns: i64,
    pub last_ns: i64,
    /// Its latest lines without a long pause.
    pub burst: LineChain,
    /// Whether the application was steadily at work when they began.
    pub interrupts_work: bool,
    /// All routine lines of the application up to then. The first of several minutes also has older lines, and is included.
    pub routine_before_burst: f64,
    /// Whether it went on after the opening of the log, as the lines of a long job do.
    pub outlasts_opening: bool,
    /// Only complaints have one.
    pub history: Option<ComplaintHistory>,
}

/// Minutes with lines of one message.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct LineChain {
    pub first: Minute,
    /// The minute of its second line. Records of 0.4.0 lack it.
    #[serde(default)]
    pub second: Option<Minute>,
    pub last: Minute,
    pub minutes: u32,
    pub lines: f64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ComplaintHistory {
    /// The lines of its latest minutes. Those of outages are dropped, so that none becomes usual.
    recent: VecDeque<(Minute, f32)>,
    /// The minutes and lines before these.
    older: (f64, f64),
    /// The first minutes of loops that ended by themselves.
    past_loops: Vec<Minute>,
    /// All routine lines of the application before its first line.
    pub routine_lines_before: f64,
}

impl LineChain {
    fn add(&mut self, minute: Minute, lines: f32) {
        if self.minutes == 0 {
            self.first = minute;
        }
        self.minutes += u32::from(self.minutes == 0 || minute != self.last);
        self.last = minute;
        self.lines += f64::from(lines);
        if self.lines > 1.0 {
            self.second.get_or_insert(minute);
        }
    }

    /// Leaves out its first line.
    pub fn without_first(self) -> LineChain {
        LineChain { first: self.second.unwrap_or(self.first), lines: self.lines - 1.0, ..self }
    }

    pub fn span(&self) -> i64 {
        self.last - self.first + 1
    }

    /// Lines in a minute.
    pub fn rate(&self) -> f64 {
        self.lines / self.span() as f64
    }

    /// Whether it has outlasted a restart.
    pub fn recurs(&self) -> bool {
        self.minutes >= MIN_RECURRING_MINUTES && self.span() > MIN_RECURRING_MINUTES.into()
    }

    pub fn is_loop(&self) -> bool {
        self.minutes >= SLOW_LOOP_MINUTES || (self.minutes >= MIN_RECURRING_MINUTES && self.lines >= FAST_LOOP_LINES)
    }

    pub fn goes_on(&self, now: Minute) -> bool {
        now - self.last <= MAX_PAUSE_MINUTES
    }

    /// Whether the application had long run without it, apart from `seen` minutes since the minute `known_since`.
    pub fn is_new(&self, seen: f64, known_since: Minute) -> bool {
        let expected = (self.first - known_since) as f64 * f64::from(self.minutes) / self.span() as f64;
        // Once is no habit.
        expected >= MIN_MISSED_PAUSES * (seen + 1.0) && expected >= MIN_RARITY * (seen - 1.0)
    }

    /// Whether chance does not explain it either. Each earlier minute was an occasion for such a chain.
    pub fn is_unlikely(&self, seen: f64, known_since: Minute) -> bool {
        let known_minutes = (self.first - known_since).max(1) as f64;
        // The time before the last hour may have been a quiet night.
        let busy_minutes = known_minutes.min(60.0) + (known_minutes - 60.0).max(0.0) / MAX_TRAFFIC_FACTOR;
        let score = g_squared(self.minutes.into(), seen, self.span() as f64 / busy_minutes);
        self.is_new(seen, known_since) && score >= score_threshold(busy_minutes as usize)
    }
}

impl MessageHabit {
    pub fn new(traits: MessageTraits, words: Vec<u16>, first_ns: i64, routine_lines_before: f64) -> MessageHabit {
        let history = ComplaintHistory { routine_lines_before, ..ComplaintHistory::default() };
        MessageHabit {
            traits,
            words,
            presence: Presence::default(),
            first_ns,
            last_ns: first_ns,
            burst: LineChain::default(),
            interrupts_work: false,
            routine_before_burst: routine_lines_before,
            outlasts_opening: false,
            history: traits.is_complaint().then_some(history),
        }
    }

    /// `outage` is the first minute of the open one.
    pub fn add(&mut self, time: WorkTime, lines: MessageLines, is_at_work: bool, outage: Option<Minute>) {
        if self.burst.minutes == 0 || !self.burst.goes_on(time.minute) {
            let ended = std::mem::take(&mut self.burst);
            self.interrupts_work = is_at_work;
            if let Some(history) = &mut self.history {
                history.add_ended_burst(ended);
            }
        }
        self.burst.add(time.minute, lines.count);
        self.presence.add(time, lines.count);
        self.last_ns = self.last_ns.max(lines.last_ns);
        if let Some(history) = &mut self.history {
            history.add(time.minute, lines.count, outage);
        }
    }

    pub fn has_variable_words(&self) -> bool {
        self.words.contains(&ANY_WORD)
    }

    /// The traits of a title take long to read.
    pub fn fits(&self, words: &[u16], traits: impl FnOnce() -> MessageTraits) -> bool {
        self.words.len() == words.len() && count_differences(&self.words, words) == 0 && self.traits == traits()
    }

    pub fn merge(&mut self, other: MessageHabit) {
        self.presence.merge(&other.presence);
        self.first_ns = self.first_ns.min(other.first_ns);
        self.last_ns = self.last_ns.max(other.last_ns);
        self.outlasts_opening |= other.outlasts_opening;
        if other.burst.last > self.burst.last {
            self.burst = other.burst;
        }
        if let (Some(history), Some(other)) = (&mut self.history, other.history) {
            history.merge(other);
        }
    }

    /// Whether its latest burst came after a long time without it.
    pub fn has_new_burst(&self, known_since: Minute) -> bool {
        self.burst.is_new(self.presence.minutes.saturating_sub(self.burst.minutes).into(), known_since)
    }

    pub fn memory_bytes(&self) -> usize {
        let recent = self.history.as_ref().map_or(0, |history| history.recent.len());
        size_of::<MessageHabit>() + size_of_val(&*self.words) + recent * size_of::<(Minute, f32)>()
    }
}

impl ComplaintHistory {
    fn add(&mut self, minute: Minute, lines: f32, outage: Option<Minute>) {
        match self.recent.back_mut() {
            Some((last, count)) if *last == minute => *count += lines,
            _ => self.recent.push_back((minute, lines)),
        }
        while self.recent.len() > RECENT_MINUTES
            && let Some((oldest, lines)) = self.recent.pop_front()
        {
            if outage.is_none_or(|since| oldest < since) {
                self.older = (self.older.0 + 1.0, self.older.1 + f64::from(lines));
            }
        }
    }

    fn add_ended_burst(&mut self, burst: LineChain) {
        if burst.is_loop() {
            self.past_loops.push(burst.first);
        }
        if self.past_loops.len() > MAX_PAST_LOOPS {
            self.past_loops.remove(0);
        }
    }

    fn merge(&mut self, other: ComplaintHistory) {
        let mut all = Vec::from_iter(self.recent.drain(..).chain(other.recent));
        all.sort_by_key(|(minute, _)| *minute);
        for (minute, lines) in all {
            self.add(minute, lines, None);
        }
        self.older = (self.older.0 + other.older.0, self.older.1 + other.older.1);
        self.routine_lines_before = self.routine_lines_before.min(other.routine_lines_before);
    }

    pub fn halve(&mut self) {
        self.older = (self.older.0 / 2.0, self.older.1 / 2.0);
    }

    pub fn forget_since(&mut self, since: Minute) {
        self.recent.retain(|(minute, _)| *minute < since);
    }

    /// Takes its present rate for that of all the time since the minute `known_since`.
    pub fn make_usual(&mut self, burst: LineChain, known_since: Minute) {
        let factor = (burst.last - known_since) as f64 / burst.span() as f64;
        self.older = (factor * f64::from(burst.minutes), factor * burst.lines);
    }

    pub fn last(&self) -> Option<Minute> {
        self.recent.back().map(|(minute, _)| *minute)
    }

    /// Returns the last minute since which it has enough minutes to recur.
    pub fn latest_recurring_start(&self) -> Option<Minute> {
        self.recent.iter().nth_back(MIN_RECURRING_MINUTES as usize - 1).map(|(minute, _)| *minute)
    }

    /// Returns `None` without lines, and if they began too long ago to be counted.
    pub fn chain_since(&self, since: Minute) -> Option<LineChain> {
        let position = self.recent.partition_point(|(minute, _)| *minute < since);
        if position == self.recent.len() || (position == 0 && self.recent.len() == RECENT_MINUTES) {
            return None;
        }
        let mut chain = LineChain::default();
        for &(minute, lines) in self.recent.range(position..) {
            chain.add(minute, lines);
        }
        Some(chain)
    }

    /// Returns its latest lines without a longer pause.
    pub fn latest_chain(&self, max_pause_minutes: i64) -> Option<LineChain> {
        let mut first = self.last()?;
        for &(minute, _) in self.recent.iter().rev() {
            if first - minute > max_pause_minutes {
                break;
            }
            first = minute;
        }
        self.chain_since(first)
    }

    /// Counts its minutes and lines before a minute.
    pub fn count_before(&self, end: Minute) -> (f64, f64) {
        let earlier = self.recent.iter().take_while(|(minute, _)| *minute < end);
        earlier.fold(self.older, |(minutes, lines), (_, count)| (minutes + 1.0, lines + f64::from(*count)))
    }

    /// Returns its lines in a minute before a chain: in the long run, or just before it if that was more.
    pub fn usual_rate(&self, chain: LineChain, known_since: Minute) -> f64 {
        let (_, lines) = self.count_before(chain.first);
        let start = (chain.first - (3 * chain.span()).max(RECENT_MINUTES as i64)).max(known_since);
        let start = if self.recent.len() == RECENT_MINUTES { start.max(self.recent[0].0) } else { start };
        let lately = (lines - self.count_before(start).1) / (chain.first - start).max(1) as f64;
        lately.max(lines / (chain.first - known_since).max(1) as f64)
    }

    /// Whether it also looped at this time of an earlier day.
    pub fn is_daily(&self, chain: LineChain) -> bool {
        self.past_loops.iter().any(|first| {
            let shifted = chain.first - first + 60;
            shifted >= DAY_MINUTES && shifted % DAY_MINUTES <= 120
        })
    }
}
