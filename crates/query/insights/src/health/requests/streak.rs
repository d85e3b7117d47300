//! The failures since something last worked. Only successes end a streak, however long they take to come.

use super::{MOST, format_percent};
use crate::health::minutes::{Minute, RECOVERY_MINUTES};
use crate::statistics::{CONVINCING_SCORE, g_squared};
use serde::{Deserialize, Serialize};

pub const MIN_FAILURES: f64 = 3.0;
/// Healthy sites fail up to this part of their requests.
const TOLERATED_FRACTION: f64 = 0.01;
/// A deploy breaks requests for some seconds, which can lie on both sides of a minute's end.
const BLIP_MINUTES: u32 = 2;
const NEARLY_ALL: f64 = 0.9;
/// An outage is over after so many successes in a row that it would allow them only with this chance.
const MAX_RECOVERY_CHANCE: f64 = 0.01;
/// A failure within this many successes is a relapse, which continues the streak.
const RELAPSE_SUCCESSES: f64 = 20.0;

/// Metrics give fractions of requests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct AttemptCounts {
    pub failed: f64,
    pub all: f64,
}

impl AttemptCounts {
    pub fn new(failed: f32, all: f32) -> AttemptCounts {
        AttemptCounts { failed: failed.into(), all: all.max(failed).into() }
    }

    pub fn plus(self, other: AttemptCounts) -> AttemptCounts {
        AttemptCounts { failed: self.failed + other.failed, all: self.all + other.all }
    }

    pub fn good(self) -> f64 {
        self.all - self.failed
    }

    pub fn fraction(self) -> f64 {
        self.failed / self.all.max(f64::MIN_POSITIVE)
    }

    /// Whether chance cannot explain the failures, if `usual_fraction` of the attempts fail anyway.
    pub fn exceeds(self, usual_fraction: f64) -> bool {
        let score = g_squared(self.failed, self.good(), usual_fraction / (1.0 - usual_fraction));
        self.failed >= MIN_FAILURES && self.fraction() > usual_fraction && score >= CONVINCING_SCORE
    }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct FailureStreak {
    pub since: Minute,
    /// The last minute in which too many attempts failed, and the number of such minutes.
    pub last_bad: Minute,
    pub bad_minutes: u32,
    /// Up to `last_bad`.
    pub counts: AttemptCounts,
    /// Since then.
    calm: AttemptCounts,
    pub is_outage: bool,
    /// The successes of the first minute, which may be older than the first failure.
    first_good: f64,
    /// The attempts of `last_bad`.
    latest: AttemptCounts,
    /// The worst consecutive minutes, and their number.
    blip: (AttemptCounts, u32),
}

impl FailureStreak {
    /// A minute is bad if at least `least_fraction` of its attempts failed. Returns the streak after a bad minute.
    pub fn add(
        slot: &mut Option<FailureStreak>,
        minute: Minute,
        attempts: AttemptCounts,
        least_fraction: f64,
    ) -> Option<&mut FailureStreak> {
        slot.take_if(|streak| streak.is_forgotten(minute, least_fraction));
        if attempts.failed <= 0.0 || attempts.fraction() < least_fraction {
            let streak = slot.as_mut()?;
            streak.calm = streak.calm.plus(attempts);
            return None;
        }

        let first = FailureStreak { since: minute, first_good: attempts.good(), ..FailureStreak::default() };
        let streak = slot.get_or_insert(first);
        let follows = streak.bad_minutes > 0 && streak.last_bad + 1 == minute;
        let blip = if follows { (attempts.plus(streak.latest), BLIP_MINUTES) } else { (attempts, 1) };
        if blip.0.failed > streak.blip.0.failed {
            streak.blip = blip;
        }

        streak.counts = streak.counts.plus(std::mem::take(&mut streak.calm)).plus(attempts);
        streak.latest = attempts;
        streak.last_bad = minute;
        streak.bad_minutes += 1;
        Some(streak)
    }

    fn has_recovered(&self, now: Minute) -> bool {
        let needed = MAX_RECOVERY_CHANCE.ln() / (1.0 - self.counts.fraction().min(NEARLY_ALL)).ln();
        now - self.last_bad > RECOVERY_MINUTES && self.calm.good() >= needed.round()
    }

    fn is_forgotten(&self, now: Minute, least_fraction: f64) -> bool {
        let is_diluted = !self.is_outage && self.counts.plus(self.calm).fraction() < least_fraction;
        is_diluted || (self.has_recovered(now) && self.calm.good() >= RELAPSE_SUCCESSES)
    }

    pub fn is_open(&self, now: Minute) -> bool {
        self.is_outage && !self.has_recovered(now)
    }

    /// Whether most attempts have failed lately.
    pub fn is_total(&self, now: Minute) -> bool {
        self.counts.failed >= MIN_FAILURES && self.counts.fraction() > MOST && !self.has_recovered(now)
    }

    /// Whether more attempts have failed than a deploy and chance explain.
    pub fn outlasts_deploy(&self, is_young: bool) -> bool {
        let (blip, blip_minutes) = if is_young { Default::default() } else { self.blip };
        let rest = AttemptCounts { failed: self.counts.failed - blip.failed, all: self.counts.all - blip.all };
        // A second deploy breaks requests for as short a time, and has successes before it.
        let is_unbroken = self.counts.failed > NEARLY_ALL * (self.counts.all - self.first_good);
        let is_lasting = is_young || self.bad_minutes - blip_minutes > BLIP_MINUTES || is_unbroken;
        is_lasting && rest.fraction() >= super::MIN_FAILING_FRACTION && rest.exceeds(TOLERATED_FRACTION)
    }

    pub fn describe(&self, noun: &str) -> String {
        let least = format_percent(self.counts.fraction());
        let most = format_percent(self.counts.failed / (self.counts.all - self.first_good));
        let bound = if least == most { "" } else { "at least " };
        format!("{bound}{least} of its {noun} failed in that time")
    }
}
