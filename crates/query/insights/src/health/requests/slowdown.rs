//! A route whose typical request takes much longer than it used to.

use super::MOST;
use crate::health::measured::DurationSample;
use crate::health::minutes::{DAY_MINUTES, MINUTE_SECONDS, Minute, to_minute};
use crate::statistics::g_squared;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A slowdown ends with this many fast minutes and requests in a row. It is not shown after half an hour without any.
const PRESENT_MINUTES: u32 = 3;
const MIN_PRESENT_REQUESTS: f64 = 5.0;
const MAX_IDLE_MINUTES: i64 = 30;
/// The usual speed needs this many requests.
const MIN_USUAL_REQUESTS: f64 = 10.0;
/// Nobody notices a faster request.
const MIN_SLOW_SECONDS: f32 = 0.1;
/// Between the bounds of the two medians, so about three between the medians themselves.
const MIN_FACTOR: f32 = 1.9;
/// Caches are cold for a shorter time after a deploy.
const MIN_LASTING_MINUTES: i64 = 5;
const COLD_MINUTES: u32 = 3;
/// A route that had more slow requests before has a long tail.
const MAX_TAIL_FRACTION: f64 = 0.2;
/// Slow requests come in groups, so chance exceeds this more often than its G² says.
const CONVINCING_SCORE: f64 = 30.0;
const MAX_PAST_SPELLS: usize = 4;
/// Bounds that differ by less share a bucket. Means of a minute can have any value.
const SAME_BOUND_FACTOR: f32 = 1.05;
/// The chart of a slowdown has up to this many points, and begins at least this long before it.
const CHART_POINTS: i64 = 60;
const CHART_LEAD_MINUTES: i64 = 30;

/// The lower and the upper bound in seconds, and a count. Sorted.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct DurationHistogram(Vec<(f32, f32, f64)>);

impl DurationHistogram {
    fn count(samples: &[DurationSample]) -> DurationHistogram {
        let mut histogram = DurationHistogram::default();
        for sample in samples.iter().filter(|sample| sample.count > 0.0) {
            // JSON has no infinity.
            histogram.add_bucket((sample.low_seconds, sample.high_seconds.min(f32::MAX), sample.count.into()));
        }
        histogram
    }

    fn add_bucket(&mut self, bucket: (f32, f32, f64)) {
        let position = self.0.partition_point(|known| known.0 * SAME_BOUND_FACTOR < bucket.0);
        match self.0.get_mut(position) {
            Some(known) if known.0 <= bucket.0 * SAME_BOUND_FACTOR => known.2 += bucket.2,
            _ => self.0.insert(position, bucket),
        }
    }

    fn add(&mut self, other: &DurationHistogram) {
        for bucket in &other.0 {
            self.add_bucket(*bucket);
        }
    }

    fn total(&self) -> f64 {
        self.count_above(f32::MIN)
    }

    /// Counts the requests that may have taken longer.
    fn count_above(&self, seconds: f32) -> f64 {
        self.0.iter().filter(|bucket| bucket.1 > seconds).map(|bucket| bucket.2).sum()
    }

    /// The bounds of the median request.
    fn median(&self) -> Option<(f32, f32)> {
        let mut rank = self.total() / 2.0;
        for &(low, high, count) in &self.0 {
            rank -= count;
            if rank <= 0.0 {
                return Some((low, high));
            }
        }
        None
    }

    fn is_slower_than(&self, usual: &DurationHistogram) -> bool {
        let medians = self.median().zip(usual.median());
        medians.is_some_and(|((low, _), (_, usual_high))| low >= MIN_SLOW_SECONDS.max(MIN_FACTOR * usual_high))
    }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RouteSpeed {
    usual: DurationHistogram,
    /// When the counts of `usual` were last halved.
    aged: Minute,
    spell: Option<SlowSpell>,
    /// The first and last minutes of earlier ones.
    past_spells: Vec<(Minute, Minute)>,
    /// Whether only the ratio of its latest durations is known.
    pub has_guessed_unit: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct SlowSpell {
    since: Minute,
    last: Minute,
    minutes: u32,
    all: DurationHistogram,
    /// Without the first minutes.
    lasting: DurationHistogram,
    /// The minutes and requests since it was last slow.
    fast_minutes: u32,
    fast_requests: f64,
}

pub struct Slowdown {
    /// Unix seconds.
    pub since: i64,
    pub score: f64,
    /// It lacks its subject.
    pub text: String,
}

impl RouteSpeed {
    pub fn replay(samples: &[DurationSample], now: Minute) -> RouteSpeed {
        let mut speed = RouteSpeed::default();
        for (minute, samples) in group_by_step(samples, 1).range(..=now) {
            speed.add(*minute, samples);
        }
        speed
    }

    pub fn add(&mut self, minute: Minute, samples: &[DurationSample]) {
        let present = DurationHistogram::count(samples);
        if present.0.is_empty() {
            return;
        }
        if self.spell.as_ref().is_some_and(|spell| minute - spell.last > MAX_IDLE_MINUTES)
            && self.judge_spell().is_none()
        {
            self.end_spell();
        }

        let is_slow = self.usual.total() >= MIN_USUAL_REQUESTS && present.is_slower_than(&self.usual);
        if !is_slow && self.spell.is_none() {
            self.age_usual(minute);
            self.usual.add(&present);
            return;
        }

        let spell = self.spell.get_or_insert_with(|| SlowSpell { since: minute, ..SlowSpell::default() });
        spell.last = minute;
        spell.minutes += 1;
        spell.all.add(&present);
        if spell.minutes > COLD_MINUTES {
            spell.lasting.add(&present);
        }
        spell.fast_minutes = if is_slow { 0 } else { spell.fast_minutes + 1 };
        spell.fast_requests = if is_slow { 0.0 } else { spell.fast_requests + present.total() };

        let is_fast_again = spell.fast_minutes >= PRESENT_MINUTES && spell.fast_requests >= MIN_PRESENT_REQUESTS;
        if minute - spell.since > DAY_MINUTES {
            self.usual = std::mem::take(&mut spell.all);
            self.spell = None;
        } else if is_fast_again || !spell.all.is_slower_than(&self.usual) {
            self.end_spell();
        }
    }

    /// The last day outweighs all before it, unless it had few requests.
    fn age_usual(&mut self, minute: Minute) {
        if minute - self.aged >= DAY_MINUTES / 2 && self.usual.total() >= 10.0 * MIN_USUAL_REQUESTS {
            self.aged = minute;
            self.usual.0.retain_mut(|bucket| {
                bucket.2 /= 2.0;
                bucket.2 >= 0.1
            });
        }
    }

    /// The requests of a short spell are part of the usual tail.
    fn end_spell(&mut self) {
        let is_real = self.judge_spell().is_some();
        let Some(spell) = self.spell.take() else { return };
        if !is_real {
            self.usual.add(&spell.all);
            return;
        }
        self.past_spells.push((spell.since, spell.last));
        if self.past_spells.len() > MAX_PAST_SPELLS {
            self.past_spells.remove(0);
        }
    }

    pub fn is_suspect(&self) -> bool {
        self.spell.is_some()
    }

    /// Returns the score of a spell that chance and cold caches do not explain.
    fn judge_spell(&self) -> Option<f64> {
        let spell = self.spell.as_ref().filter(|spell| spell.last - spell.since >= MIN_LASTING_MINUTES)?;
        let slow_seconds = spell.all.median()?.0 / 1.5;
        let [all, usual] = [spell.lasting.total(), self.usual.total()];
        let [slow, tail] = [spell.lasting.count_above(slow_seconds), self.usual.count_above(slow_seconds)];
        let score = g_squared(slow, tail, all / usual) + g_squared(all - slow, usual - tail, all / usual);
        (slow > MOST * all && tail <= MAX_TAIL_FRACTION * usual && score >= CONVINCING_SCORE).then_some(score)
    }

    pub fn find_slowdown(&self, now: Minute) -> Option<Slowdown> {
        let spell = self.spell.as_ref().filter(|spell| now - spell.last <= MAX_IDLE_MINUTES)?;
        let score = self.judge_spell()?;

        // Such as during the nightly backup.
        for (first, last) in &self.past_spells {
            let shared = (last + DAY_MINUTES).min(now) - (first + DAY_MINUTES).max(spell.since);
            if 2 * shared >= now - spell.since {
                return None;
            }
        }
        let [seconds, usual] = [spell.all.median()?, self.usual.median()?].map(midpoint);
        let text = if self.has_guessed_unit {
            format!("takes about {:.0} times as long as usual", seconds / usual)
        } else {
            format!("takes about {} instead of {}", format_seconds(seconds), format_seconds(usual))
        };
        Some(Slowdown { since: spell.since * MINUTE_SECONDS, score, text })
    }

    pub fn memory_bytes(&self) -> usize {
        size_of_val(&*self.usual.0)
    }
}

/// The keys are the first minutes of the steps.
fn group_by_step(samples: &[DurationSample], step_minutes: i64) -> BTreeMap<Minute, Vec<DurationSample>> {
    let mut steps: BTreeMap<Minute, Vec<DurationSample>> = BTreeMap::new();
    for sample in samples {
        steps.entry(to_minute(sample.time) / step_minutes * step_minutes).or_default().push(*sample);
    }
    steps
}

/// Returns the Unix second and the median of each step that has requests. `since` is a Unix second.
pub fn chart_latency(samples: &[DurationSample], since: i64, now: Minute) -> Vec<(i64, f32)> {
    let since = to_minute(since);
    let first_sample = samples.iter().map(|sample| to_minute(sample.time)).min().unwrap_or(now);
    let start = (since - (now - since).max(CHART_LEAD_MINUTES)).max(first_sample).min(now);
    let step = (now - start) / CHART_POINTS + 1;

    let mut points = Vec::new();
    for (minute, samples) in group_by_step(samples, step).range(start / step * step..=now) {
        points.extend(
            DurationHistogram::count(samples).median().map(|median| (minute * MINUTE_SECONDS, midpoint(median))),
        );
    }
    points
}

fn midpoint((low, high): (f32, f32)) -> f32 {
    if high < f32::MAX { low.midpoint(high) } else { low }
}

/// One significant digit is all that buckets give.
fn format_seconds(seconds: f32) -> String {
    let millis = f64::from(seconds.max(1e-3)) * 1e3;
    let unit = 10f64.powf(millis.log10().floor());
    match (millis / unit).round() * unit {
        rounded if rounded < 1e3 => format!("{rounded:.0} ms"),
        rounded => format!("{:.0} s", rounded / 1e3),
    }
}
