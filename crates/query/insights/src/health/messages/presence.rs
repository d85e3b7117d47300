//! When a usual line comes, and how surprising its absence is.

use crate::health::minutes::{DAY_MINUTES, Minute};
use serde::{Deserialize, Serialize};

/// Means and longest gaps are about this many of the latest minutes with lines, and up to twice as many.
const GENERATION_MINUTES: u32 = 30;
/// A minute with less than this part of the usual lines counts as one without.
const LEFT_FRACTION: f32 = 0.15;
/// Shorter gaps lie within a run of a job.
const MIN_PERIOD_MINUTES: i64 = 5;
/// Shorter gaps are often equal by chance.
const LONG_PERIOD_MINUTES: i64 = 60;
const MAX_REPEATS: u32 = 8;
/// The counts of a timer vary by this much.
const TIMER_JITTER: f32 = 2.0;

/// A moment by two clocks. That of attempts stands still while an application is idle, so nights do not count on it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct WorkTime {
    pub minute: Minute,
    pub attempts: f64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Presence {
    pub first: Minute,
    pub last: WorkTime,
    /// Those with lines.
    pub minutes: u32,
    /// Means of the lines in such a minute, and of the minutes to the next one.
    pub lines: f32,
    pub mean_gap: f32,
    /// In minutes and in attempts: of the previous generation, and of the present one.
    longest_gaps: [(f32, f32); 2],
    period: LinePeriod,
    pub latest_lines: f32,
    /// Whether it follows traffic, and not a timer.
    pub varies: bool,
    /// Whether the open outage has taken it.
    pub is_lost: bool,
}

/// The gap that most often recurs, in minutes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct LinePeriod {
    pub minutes: i64,
    /// Rises with each gap of that length, and falls with any other.
    repeats: u32,
    /// Of any length, up to `MAX_REPEATS`.
    gaps: u32,
    /// The largest deviation.
    pub jitter: i64,
}

impl LinePeriod {
    /// A daily job may rest at weekends.
    fn add(&mut self, gap: i64) {
        let days = (gap + DAY_MINUTES / 2) / DAY_MINUTES;
        let is_daily = days > 0 && (gap - days * DAY_MINUTES).abs() <= DAY_MINUTES / 20;
        let gap = if is_daily { gap - (days - 1) * DAY_MINUTES } else { gap };
        let deviation = (gap - self.minutes).abs();
        if gap < MIN_PERIOD_MINUTES {
            // A run that comes this often has its line once.
            if gap > 1 && self.minutes < LONG_PERIOD_MINUTES {
                self.repeats = 0;
            }
            return;
        }

        self.gaps = MAX_REPEATS.min(self.gaps + 1);
        if deviation <= (self.minutes / 20).max(1) {
            self.repeats = MAX_REPEATS.min(self.repeats + 1);
            self.jitter = self.jitter.max(deviation);
        } else if self.repeats > 2 && self.minutes >= LONG_PERIOD_MINUTES {
            // A run by hand does not end a schedule.
            self.repeats -= 1;
        } else {
            let minutes = if is_daily { DAY_MINUTES } else { gap };
            *self = LinePeriod { minutes, repeats: 1, gaps: self.gaps, jitter: (gap - minutes).abs() };
        }
    }
}

impl Presence {
    pub fn add(&mut self, time: WorkTime, lines: f32) {
        if lines <= 0.0 {
            return;
        }
        if self.minutes == 0 {
            *self = Presence { first: time.minute, last: time, minutes: 1, lines, ..Presence::default() };
            return;
        }

        let weight = 1.0 / self.minutes.min(GENERATION_MINUTES) as f32;
        let is_remnant = self.minutes > 1 && lines < LEFT_FRACTION * self.lines;
        if !self.is_lost {
            self.lines += weight * (lines - self.lines);
        }
        // Two variants of a message can come in one minute.
        if is_remnant || time.minute == self.last.minute {
            return;
        }

        // The gap of an outage is no habit.
        if !self.is_lost {
            self.add_gap(time.minute - self.last.minute, time.attempts - self.last.attempts, weight);
        }
        self.varies |= self.minutes > 1 && (lines - self.latest_lines).abs() > TIMER_JITTER;
        self.latest_lines = lines;
        self.minutes = self.minutes.saturating_add(1);
        self.last = time;
    }

    fn add_gap(&mut self, minutes: i64, attempts: f64, weight: f32) {
        self.mean_gap += weight * (minutes as f32 - self.mean_gap);
        if self.minutes.is_multiple_of(GENERATION_MINUTES) {
            self.longest_gaps = [self.longest_gaps[1], (0.0, 0.0)];
        }
        let longest = &mut self.longest_gaps[1];
        *longest = (longest.0.max(minutes as f32), longest.1.max(attempts as f32));
        self.period.add(minutes);
    }

    /// Adds a message that has turned out to be a variant of this one.
    pub fn merge(&mut self, other: &Presence) {
        if other.minutes == 0 {
            return;
        }
        if self.minutes == 0 {
            self.clone_from(other);
            return;
        }
        self.first = self.first.min(other.first);
        self.is_lost |= other.is_lost;
        if other.last.minute > self.last.minute {
            self.last = other.last;
        }
        self.minutes = self.minutes.saturating_add(other.minutes).min((self.last.minute - self.first + 1) as u32);

        // The true gaps are unknown, so they are taken to be random.
        self.mean_gap = (self.last.minute - self.first + 1) as f32 / self.minutes as f32;
        let longest = 1.0 + (self.mean_gap - 1.0) * (1.0 + self.minutes as f32).ln();
        self.longest_gaps = [(longest, longest), (0.0, 0.0)];
    }

    /// Lines in a minute.
    pub fn rate(&self) -> f64 {
        f64::from(self.lines / self.mean_gap.max(1.0))
    }

    pub fn is_after(&self, minute: Minute) -> bool {
        self.minutes > 0 && self.last.minute > minute
    }

    /// In minutes, and in attempts.
    pub fn longest_gap(&self) -> (f64, f64) {
        let [earlier, present] = self.longest_gaps;
        (earlier.0.max(present.0).max(1.0).into(), earlier.1.max(present.1).max(1.0).into())
    }

    /// Returns the negative logarithm of the chance that a gap is so many times the longest known one. The longest of
    /// n random gaps is about ln n times their mean, and this also holds for lines that come in bursts.
    pub fn surprise(&self, times_longest: f64) -> f64 {
        if times_longest < 1.0 {
            return 0.0;
        }
        times_longest * f64::from(1 + self.minutes.min(2 * GENERATION_MINUTES)).ln()
    }

    /// Whether its latest gaps were equal.
    pub fn keeps_time(&self) -> bool {
        self.period.repeats >= 2 && self.mean_gap >= 3.0
    }

    /// Returns its period if it comes by the clock. Among many other lines, some recur like that by chance.
    pub fn find_period(&self, active_minutes: u32) -> Option<LinePeriod> {
        let least_repeats = match self.period.minutes {
            _ if active_minutes / 20 > self.minutes => 5,
            DAY_MINUTES => 1,
            LONG_PERIOD_MINUTES.. => 2,
            _ => 5,
        };
        let LinePeriod { repeats, gaps, .. } = self.period;
        (repeats >= least_repeats && 2 * repeats > gaps && self.mean_gap >= 3.0).then_some(self.period)
    }
}
