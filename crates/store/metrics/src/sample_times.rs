//! When the samples of a tenant lie in a head. A querier learns from this that a cached result still holds.

use model::TimeRange;
use std::collections::BTreeMap;

const MINUTE_MS: i64 = 60_000;
/// Minutes that are this far apart share a count, which bounds the memory. It is more than a day.
const MINUTE_SLOTS: i64 = 2048;

/// Counts only grow until a flush, so an equal count means equal samples.
#[derive(Debug, Clone, PartialEq)]
pub struct HeadSampleTimes {
    /// Unix milliseconds.
    pub range: TimeRange,
    /// By the minute since 1970, modulo 2,048. Includes duplicates.
    pub counts: BTreeMap<u32, u64>,
}

impl Default for HeadSampleTimes {
    fn default() -> HeadSampleTimes {
        HeadSampleTimes { range: TimeRange::EMPTY, counts: BTreeMap::new() }
    }
}

fn slot_of(minute: i64) -> u32 {
    minute.rem_euclid(MINUTE_SLOTS) as u32
}

impl HeadSampleTimes {
    pub fn add(&mut self, other: &HeadSampleTimes) {
        self.range = self.range.union(other.range);
        for (slot, count) in &other.counts {
            *self.counts.entry(*slot).or_default() += count;
        }
    }

    /// Counts all samples within a range, and some others.
    pub fn count_around(&self, range: TimeRange) -> u64 {
        let [first, last] = [range.min, range.max].map(|time_ms| time_ms.div_euclid(MINUTE_MS));
        let is_within = |slot: u32| (i64::from(slot) - first).rem_euclid(MINUTE_SLOTS) <= last - first;
        self.counts.iter().filter(|(slot, _)| is_within(**slot)).map(|(_, count)| count).sum()
    }
}

/// Counts the samples of a batch. Most have the minute of the one before.
#[derive(Default)]
pub(crate) struct SampleTimeCounter {
    times: HeadSampleTimes,
    minute: i64,
    count: u64,
}

impl SampleTimeCounter {
    #[inline]
    pub fn add_sample(&mut self, time_ms: i64) {
        self.times.range.include(time_ms);
        let minute = time_ms.div_euclid(MINUTE_MS);
        if minute != self.minute {
            self.end_minute();
            self.minute = minute;
        }
        self.count += 1;
    }

    fn end_minute(&mut self) {
        if self.count > 0 {
            *self.times.counts.entry(slot_of(self.minute)).or_default() += std::mem::take(&mut self.count);
        }
    }

    pub fn finish(mut self) -> HeadSampleTimes {
        self.end_minute();
        self.times
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_count_rises_with_each_sample_in_its_range(
            times in prop::collection::vec(-3000 * MINUTE_MS..3000 * MINUTE_MS, 0..60),
            start in -3000 * MINUTE_MS..3000 * MINUTE_MS,
            length in 0..3000 * MINUTE_MS,
        ) {
            let range = TimeRange::new(start, start + length);
            let mut all = HeadSampleTimes::default();
            for batch in times.into_iter().chain([range.min, range.max]).map(|time_ms| [time_ms; 2]) {
                let mut counter = SampleTimeCounter::default();
                for time_ms in batch {
                    counter.add_sample(time_ms);
                }
                let before = all.count_around(range);
                all.add(&counter.finish());

                let added = all.count_around(range) - before;
                let is_just_after = (range.max + MINUTE_MS..start + 2000 * MINUTE_MS).contains(&batch[0]);
                if range.contains(batch[0]) {
                    prop_assert_eq!(added, 2);
                } else if is_just_after {
                    prop_assert_eq!(added, 0);
                }
            }
        }
    }
}
