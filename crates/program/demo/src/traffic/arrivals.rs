//! The times of requests and tasks, with a daily rhythm.

use crate::timeline::{DAY, DemoTimeline, HOUR, MINUTE, SECOND_NANOS, round_down};
use sample_data::hashing::{hash_parts, mix_bits};
use sample_data::random::CorpusRng;
use std::f64::consts::TAU;
use std::ops::Range;

/// The length of each wave in seconds, and the share of the mean rate by which it swings.
const RHYTHMS: [(i64, f64); 3] = [(DAY, 0.35), (7 * DAY, 0.12), (23 * MINUTE, 0.1)];
/// The demo starts in the community's busy hours, whatever the time of day. The stories then have the same evidence.
const PEAK_AFTER_START: i64 = 2 * HOUR;
const SLOT_SECONDS: i64 = 2 * MINUTE;

pub struct TrafficArrival {
    pub time_nanos: i64,
    /// Counts the arrivals of a source. It is negative before the peak.
    pub number: i64,
    /// Depends only on the source and the number.
    pub rng: CorpusRng,
}

/// `source` is the seed, and `period` is in Unix seconds.
pub fn list_arrivals(
    timeline: DemoTimeline,
    source: &str,
    per_minute: f64,
    period: &Range<i64>,
) -> Vec<TrafficArrival> {
    let seed = hash_name(source);
    let peak = peak_time(timeline);
    let period_nanos = period.start * SECOND_NANOS..period.end * SECOND_NANOS;

    // Each slot has its expected number of arrivals. A small site thus has no chance pause that looks like an outage.
    let mut arrivals = Vec::new();
    let mut slot = round_down(period.start - peak, SLOT_SECONDS);
    while peak + slot < period.end {
        let numbers = count_arrivals(per_minute, slot)..count_arrivals(per_minute, slot + SLOT_SECONDS);
        for number in numbers.clone() {
            let mut rng = CorpusRng::new(hash_parts(&[seed, number as u64]));
            let share = ((number - numbers.start) as f64 + rng.next_fraction()) / (numbers.end - numbers.start) as f64;
            let time_nanos = (peak + slot) * SECOND_NANOS + (share * (SLOT_SECONDS * SECOND_NANOS) as f64) as i64;
            if period_nanos.contains(&time_nanos) {
                arrivals.push(TrafficArrival { time_nanos, number, rng });
            }
        }
        slot += SLOT_SECONDS;
    }
    arrivals
}

pub fn peak_time(timeline: DemoTimeline) -> i64 {
    timeline.minutes_before_start(0) + PEAK_AFTER_START
}

fn count_arrivals(per_minute: f64, seconds: i64) -> i64 {
    (integrate_load(seconds) * per_minute / 60.0).floor() as i64
}

/// The integral of the load over the `seconds` since the peak. The mean load is 1.
pub fn integrate_load(seconds: i64) -> f64 {
    let mut weighted_seconds = seconds as f64;
    for (length, swing) in RHYTHMS {
        let frequency = TAU / length as f64;
        weighted_seconds += swing * (frequency * seconds as f64).sin() / frequency;
    }
    weighted_seconds
}

pub fn hash_name(name: &str) -> u64 {
    name.bytes().fold(0, |hash, byte| mix_bits(hash ^ u64::from(byte)))
}
