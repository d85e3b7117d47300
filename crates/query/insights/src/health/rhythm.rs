//! When something usually happens, and whether its present pause is unusual.

use super::minutes::{DAY_MINUTES, MINUTE_SECONDS, Minute, RECOVERY_MINUTES};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// A job by the clock has then missed two runs.
const MIN_FACTOR: f64 = 2.5;
/// The silence must be this unlikely if the pauses were random.
const MAX_CHANCE: f64 = 1e-6;
/// With this factor and this many pauses, their distribution no longer matters.
const CERTAIN_FACTOR: f64 = 10.0;
const CERTAIN_PAUSES: usize = 20;
/// Traffic can fall quickly towards the night, so this is far more than chance alone needs.
pub const MIN_MISSED_OCCASIONS: f64 = 50.0;
const OCCASION_MINUTES: i64 = 3;
const MIN_HABIT_MINUTES: i64 = 10;
const RECENT_PAUSES: usize = 60;
/// Of older pauses, the longest of each hour stays for this long.
const MEMORY_MINUTES: i64 = 10 * DAY_MINUTES;
/// Pauses of earlier days count if they began this close to the same time of day.
const TIME_OF_DAY_MINUTES: i64 = 120;
/// A longer pause ends a run of a job.
const RUN_PAUSE_MINUTES: i64 = 30;
const MAX_RUNS: usize = 30;
/// What rests for this long each night may also rest at weekends.
const NIGHT_MINUTES: i64 = 4 * 60;
const WEEK_MINUTES: i64 = 7 * DAY_MINUTES;
/// The epoch was a Thursday.
const FIRST_SATURDAY: Minute = 2 * DAY_MINUTES;
/// At both ends of a weekend in UTC, offices in other time zones are open for this long.
const ZONE_MINUTES: i64 = 6 * 60;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Rhythm {
    /// The latest minutes with events, and their counts.
    recent: VecDeque<(Minute, f32)>,
    /// The start and the length of pauses before these.
    earlier: VecDeque<(Minute, i64)>,
    /// The lengths of runs, and of the longer rests after them.
    runs: VecDeque<(i64, i64)>,
    run_start: Minute,
    /// The last minute with an event at a weekend.
    last_weekend: Option<Minute>,
}

impl Rhythm {
    pub fn last(&self) -> Option<Minute> {
        self.recent.back().map(|(minute, _)| *minute)
    }

    pub fn add(&mut self, minute: Minute, count: f32) {
        if count <= 0.0 {
            return;
        }
        match self.last() {
            Some(last) if minute - last < RUN_PAUSE_MINUTES => {}
            Some(last) => self.end_run(last, minute),
            None => self.run_start = minute,
        }
        if (ZONE_MINUTES..2 * DAY_MINUTES - ZONE_MINUTES).contains(&(minute - FIRST_SATURDAY).rem_euclid(WEEK_MINUTES))
        {
            self.last_weekend = Some(minute);
        }

        self.recent.push_back((minute, count));
        if self.recent.len() > RECENT_PAUSES + 1
            && let Some((start, _)) = self.recent.pop_front()
        {
            self.remember_pause(start, self.recent[0].0 - start, minute);
        }
    }

    fn end_run(&mut self, last: Minute, next: Minute) {
        let run = last - self.run_start + 1;
        if next - last >= run {
            self.runs.push_back((run, self.measure_pause(last, next - last)));
        }
        if self.runs.len() > MAX_RUNS {
            self.runs.pop_front();
        }
        self.run_start = next;
    }

    fn remember_pause(&mut self, start: Minute, minutes: i64, now: Minute) {
        match self.earlier.back_mut() {
            Some(known) if known.0 / 60 == start / 60 && minutes > known.1 => *known = (start, minutes),
            Some(known) if known.0 / 60 == start / 60 => {}
            _ if minutes > 1 => self.earlier.push_back((start, minutes)),
            _ => {}
        }
        while self.earlier.front().is_some_and(|(start, _)| now - start > MEMORY_MINUTES) {
            self.earlier.pop_front();
        }
    }

    /// If the time between two Unix seconds is an unusual pause, returns the minutes of a usual one.
    pub fn find_unusual_pause(&self, since: i64, now: i64) -> Option<i64> {
        let mut silent_minutes = (now - since) as f64 / MINUTE_SECONDS as f64;
        // An application that has long gone on without these events does not need them.
        if silent_minutes < RECOVERY_MINUTES as f64 || since / MINUTE_SECONDS - self.last()? > DAY_MINUTES {
            return None;
        }

        let pauses = self.list_comparable_pauses()?;
        let longest = *pauses.iter().max()?;
        if longest >= NIGHT_MINUTES && self.rests_at_weekends() {
            silent_minutes -= count_weekend_minutes(since / MINUTE_SECONDS, now / MINUTE_SECONDS) as f64;
        }
        let factor = silent_minutes / longest as f64;
        if factor < MIN_FACTOR || pauses.iter().sum::<i64>() < MIN_HABIT_MINUTES {
            return None;
        }

        let is_missed = silent_minutes * self.occasions_per_minute() >= MIN_MISSED_OCCASIONS;
        let is_unusual =
            follows_clock(longest, &pauses) || (is_missed && (longest == 1 || is_unlikely(factor, longest, &pauses)));
        is_unusual.then_some(longest)
    }

    /// It is also true before the first weekend, of which nothing is known.
    fn rests_at_weekends(&self) -> bool {
        self.last_weekend.zip(self.last()).is_none_or(|(weekend, last)| last - weekend > WEEK_MINUTES)
    }

    /// Leaves out a weekend off, so that the rest of the week is judged by its own pauses.
    fn measure_pause(&self, start: Minute, minutes: i64) -> i64 {
        if minutes <= 2 * DAY_MINUTES || !self.rests_at_weekends() {
            return minutes;
        }
        minutes - count_weekend_minutes(start, start + minutes)
    }

    fn recent_pauses(&self) -> impl Iterator<Item = (Minute, i64)> {
        self.recent.iter().zip(self.recent.iter().skip(1)).map(|(one, next)| (one.0, next.0 - one.0))
    }

    /// Returns the one long pause in steady activity. It was an outage, or the night.
    fn find_outlier(&self) -> Option<(Minute, i64)> {
        let mut long = self.recent_pauses().filter(|(_, minutes)| *minutes > 1);
        let only = long.next()?;
        (self.recent.len() > RECENT_PAUSES && long.next().is_none()).then_some(only)
    }

    /// Returns the lengths of the pauses that began under the same circumstances as the present one.
    fn list_comparable_pauses(&self) -> Option<Vec<i64>> {
        let last = self.last()?;
        let is_same_time = |(start, _): &(Minute, i64)| {
            let shifted = last - start + TIME_OF_DAY_MINUTES;
            shifted >= DAY_MINUTES && shifted % DAY_MINUTES <= 2 * TIME_OF_DAY_MINUTES
        };
        let outlier = self.find_outlier().filter(|pause| !is_same_time(pause));
        let recent = self.recent_pauses().filter(|pause| Some(*pause) != outlier);
        let usual = self.earlier.iter().copied().filter(is_same_time).chain(recent);
        let mut pauses = Vec::from_iter(usual.map(|(start, minutes)| self.measure_pause(start, minutes)));

        // A job that works for a while and then rests for longer may do so at any time of day.
        let present = last - self.run_start + 1;
        let like_runs = self.runs.iter().filter(|(run, _)| (present / 4..=present * 3 / 2).contains(run));
        pauses.extend(like_runs.map(|(_, rest)| *rest).max());
        Some(pauses)
    }

    /// The minutes that the recent events cover, without an earlier outage.
    pub fn recent_minutes(&self) -> f64 {
        let outlier = self.find_outlier().map_or(0, |(_, minutes)| minutes - 1);
        (1 + self.recent_pauses().map(|(_, minutes)| minutes).sum::<i64>() - outlier) as f64
    }

    pub fn events_per_minute(&self) -> f64 {
        self.recent.iter().map(|(_, count)| f64::from(*count)).sum::<f64>() / self.recent_minutes()
    }

    /// Estimates how many independent occasions, such as visits, cause the events. The result is large for steady counts.
    pub fn occasions_per_minute(&self) -> f64 {
        let mut products = [0.0; OCCASION_MINUTES as usize + 1];
        for (position, &(minute, count)) in self.recent.iter().enumerate() {
            let following =
                self.recent.iter().skip(position).take_while(|(later, _)| later - minute <= OCCASION_MINUTES);
            for &(later, other) in following {
                products[(later - minute) as usize] += f64::from(count) * f64::from(other);
            }
        }

        // An occasion can last several minutes.
        let squared_mean = self.events_per_minute().powi(2);
        let minutes = self.recent_minutes();
        let [variance, covariances @ ..] = products.map(|sum| (sum / minutes - squared_mean).max(0.0));
        squared_mean / (variance + 2.0 * covariances.iter().sum::<f64>()).max(1e-6)
    }
}

/// Counts those on Saturdays and Sundays in UTC.
fn count_weekend_minutes(start: Minute, end: Minute) -> i64 {
    let [before_start, before_end] = [start, end].map(|minute| {
        let since = minute - FIRST_SATURDAY;
        since.div_euclid(WEEK_MINUTES) * 2 * DAY_MINUTES + since.rem_euclid(WEEK_MINUTES).min(2 * DAY_MINUTES)
    });
    before_end - before_start
}

fn count_from(least: i64, pauses: &[i64]) -> usize {
    pauses.iter().filter(|minutes| **minutes >= least).count()
}

/// Whether nearly all pauses, apart from those within a run, have the same length.
fn follows_clock(longest: i64, pauses: &[i64]) -> bool {
    let equal = count_from((longest - (longest + 19) / 20).max(2), pauses);
    equal >= 4 && 10 * equal >= 9 * count_from(longest / 5, pauses)
}

fn is_unlikely(factor: f64, longest: i64, pauses: &[i64]) -> bool {
    // The chance that an exponential variable is `factor` times the largest of n others. Far shorter pauses lie within
    // bursts, and are not of the same kind.
    let chance: f64 = (1..=count_from((longest + 9) / 10, pauses)).map(|n| n as f64 / (n as f64 + factor)).product();
    chance < MAX_CHANCE || (factor >= CERTAIN_FACTOR && pauses.len() >= CERTAIN_PAUSES)
}
