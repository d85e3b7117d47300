//! Adds up what series say about each hour, and counts time only once that several of them cover.

use crate::intervals::{HOUR_MS, end_of_hour};
use model::TimeRange;
use std::cmp::Reverse;

/// The slots of an hour fit into one number.
const SLOT_MS: i64 = 30_000;
/// Two scrapers see the same container at other moments, so one of them can seem to know this many slots more.
const MAX_EDGE_SLOTS: u32 = 2;

/// An amount, and the part of an hour in which it was measured.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct MeasuredSpan {
    pub amount: f64,
    times: TimeRange,
    /// A bit for each slot that it touches.
    slots: u128,
}

impl MeasuredSpan {
    pub const EMPTY: MeasuredSpan = MeasuredSpan { amount: 0.0, times: TimeRange::EMPTY, slots: 0 };

    pub fn measured_ms(&self) -> f64 {
        if self.slots == 0 {
            return 0.0;
        }
        (i64::from(self.slots.count_ones()) * SLOT_MS).min(self.times.max - self.times.min) as f64
    }

    pub fn add(&mut self, other: &MeasuredSpan) {
        self.amount += other.amount;
        self.times = self.times.union(other.times);
        self.slots |= other.slots;
    }

    /// Joins accounts of the same thing. The longest counts whole, and the others for the time that it lacks.
    pub fn merge_accounts(accounts: &mut [MeasuredSpan]) -> MeasuredSpan {
        accounts.sort_by_key(|span| Reverse(span.slots.count_ones()));
        let mut merged = MeasuredSpan::EMPTY;
        for span in accounts {
            let own = span.slots.count_ones();
            let new = (span.slots & !merged.slots).count_ones();
            if new > MAX_EDGE_SLOTS || (new > 0 && new == own) {
                merged.add(&MeasuredSpan { amount: span.amount * f64::from(new) / f64::from(own), ..*span });
            }
        }
        merged
    }
}

/// Spreads an amount evenly over the time after `since_ms` and up to `time_ms`. `hours` has a span for each hour of `range`.
pub fn spread_amount(hours: &mut [MeasuredSpan], range: TimeRange, since_ms: i64, time_ms: i64, amount: f64) {
    let mut from_ms = since_ms.max(range.min - 1);
    while from_ms < time_ms.min(range.max) {
        let start_ms = end_of_hour(from_ms + 1) - HOUR_MS;
        let until_ms = time_ms.min(start_ms + HOUR_MS);
        let first_slot = (from_ms - start_ms) / SLOT_MS;
        let last_slot = (until_ms - 1 - start_ms) / SLOT_MS;
        hours[((start_ms + 1 - range.min) / HOUR_MS) as usize].add(&MeasuredSpan {
            amount: amount * (until_ms - from_ms) as f64 / (time_ms - since_ms) as f64,
            times: TimeRange::new(from_ms, until_ms),
            slots: (1 << (last_slot + 1)) - (1 << first_slot),
        });
        from_ms = until_ms;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each second has an amount of one.
    fn measure(intervals_seconds: &[(i64, i64)]) -> [MeasuredSpan; 2] {
        let mut hours = [MeasuredSpan::EMPTY; 2];
        let range = TimeRange::new(HOUR_MS + 1, 3 * HOUR_MS);
        for (since, until) in intervals_seconds {
            spread_amount(&mut hours, range, HOUR_MS + since * 1000, HOUR_MS + until * 1000, (until - since) as f64);
        }
        hours
    }

    #[test]
    fn an_amount_is_divided_at_the_ends_of_hours() {
        for (intervals, expected) in [
            (&[(-20, 10)][..], [10.0, 0.0]),
            (&[(3590, 3600), (3600, 3620)], [10.0, 20.0]),
            (&[(3500, 3700), (7190, 7300)], [100.0, 110.0]),
            (&[(-50, 0), (7200, 7210)], [0.0, 0.0]),
        ] {
            assert_eq!(measure(intervals).map(|span| span.amount), expected, "{intervals:?}");
        }
        assert_eq!(measure(&[(0, 300), (3300, 3607)]).map(|span| span.measured_ms()), [600_000.0, 7000.0]);
    }

    #[test]
    fn time_counts_once() {
        for (one, other, expected) in [
            (&[(0, 3600)][..], (0, 3600), 3600.0),
            // A pod lives for a minute.
            (&[(20, 80)], (35, 95), 60.0),
            // One scraper follows the other, or fills its gap.
            (&[(0, 1800)], (1500, 3600), 3600.0),
            (&[(0, 1800)], (1830, 1840), 1810.0),
            (&[(0, 1500), (2100, 3600)], (1200, 2400), 3600.0),
        ] {
            let merged = MeasuredSpan::merge_accounts(&mut [measure(one)[0], measure(&[other])[0]]);
            assert_eq!(merged.amount, expected, "{one:?} {other:?}");
        }
    }
}
