//! A set of times, stored as ranges.

use model::TimeRange;
use serde::{Deserialize, Serialize};

/// The ranges are sorted, include both ends, and neither overlap nor touch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeSet(Vec<(i64, i64)>);

impl TimeSet {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn ranges(&self) -> impl Iterator<Item = TimeRange> {
        self.0.iter().map(|&(min, max)| TimeRange::new(min, max))
    }

    /// The smallest range that has all times.
    pub fn bounds(&self) -> TimeRange {
        self.ranges().fold(TimeRange::EMPTY, TimeRange::union)
    }

    pub fn contains(&self, time: i64) -> bool {
        self.overlaps(TimeRange::new(time, time))
    }

    pub fn overlaps(&self, times: TimeRange) -> bool {
        let first = self.0.partition_point(|(_, max)| *max < times.min);
        !times.is_empty() && self.0.get(first).is_some_and(|(min, _)| *min <= times.max)
    }

    pub fn insert(&mut self, mut times: TimeRange) {
        if times.is_empty() {
            return;
        }
        let start = self.0.partition_point(|(_, max)| max.saturating_add(1) < times.min);
        let end = self.0.partition_point(|(min, _)| min.saturating_sub(1) <= times.max);
        for (min, max) in self.0.drain(start..end) {
            times = times.union(TimeRange::new(min, max));
        }
        self.0.insert(start, (times.min, times.max));
    }

    pub fn within(&self, times: TimeRange) -> TimeSet {
        self.ranges().map(|own| own.intersect(times)).collect()
    }

    pub fn intersect(&self, other: &TimeSet) -> TimeSet {
        self.without(&self.without(other))
    }

    pub fn without(&self, other: &TimeSet) -> TimeSet {
        let mut kept = TimeSet::default();
        for own in self.ranges() {
            let mut rest = own;
            let first = other.0.partition_point(|(_, max)| *max < own.min);
            for &(min, max) in other.0[first..].iter().take_while(|(min, _)| *min <= own.max) {
                if rest.min < min {
                    kept.insert(TimeRange::new(rest.min, min - 1));
                }
                rest = if max < own.max { TimeRange::new(max + 1, own.max) } else { TimeRange::EMPTY };
            }
            kept.insert(rest);
        }
        kept
    }

    /// Fills the shortest gaps, until at most `max_ranges` are left.
    pub fn coarsen(&mut self, max_ranges: usize) {
        let excess = self.0.len().saturating_sub(max_ranges);
        let mut gaps = Vec::from_iter(self.0.windows(2).map(|pair| TimeRange::new(pair[0].1, pair[1].0)));
        gaps.sort_by_key(|gap| gap.max.abs_diff(gap.min));
        self.extend(gaps.into_iter().take(excess));
    }
}

impl Extend<TimeRange> for TimeSet {
    fn extend<I: IntoIterator<Item = TimeRange>>(&mut self, ranges: I) {
        for times in ranges {
            self.insert(times);
        }
    }
}

impl FromIterator<TimeRange> for TimeSet {
    fn from_iter<I: IntoIterator<Item = TimeRange>>(ranges: I) -> TimeSet {
        let mut set = TimeSet::default();
        set.extend(ranges);
        set
    }
}

impl From<TimeRange> for TimeSet {
    fn from(times: TimeRange) -> TimeSet {
        TimeSet::from_iter([times])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set_of(bits: u8) -> TimeSet {
        (0..8).filter(|time| bits & (1 << time) != 0).map(|time| TimeRange::new(time, time)).collect()
    }

    #[test]
    fn sets_agree_with_bit_masks() {
        for one in 0..64 {
            for other in 0..64 {
                assert_eq!(set_of(one).without(&set_of(other)), set_of(one & !other));
                assert_eq!(set_of(one).intersect(&set_of(other)), set_of(one & other));
                assert_eq!(TimeSet::from_iter(set_of(one).ranges().chain(set_of(other).ranges())), set_of(one | other));
                assert_eq!(set_of(other).ranges().any(|times| set_of(one).overlaps(times)), one & other != 0);
            }
            assert_eq!(TimeSet::from(TimeRange::ALL).intersect(&set_of(one)), set_of(one));
        }
    }

    #[test]
    fn coarsening_fills_the_shortest_gap() {
        let mut set = set_of(0b1010_0001);
        set.coarsen(2);
        assert_eq!(set, set_of(0b1110_0001));
    }
}
