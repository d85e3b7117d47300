//! The times at which some row groups have lines. One late line widens the range of its object by days, and must not
//! cause work for all that time.

use super::stored_runs::{RunReadError, RunReader, StoredRun};
use crate::reader::RowGroupRange;
use model::TimeRange;

/// A run up to this length is taken as a whole. A longer one is split at gaps of this length. The batches of a CDN
/// are shorter.
const MAX_GAP_NS: i64 = 5 * 60 * 1_000_000_000;

/// Sorted ranges that do not overlap.
pub struct OccupiedTimes(Vec<TimeRange>);

impl OccupiedTimes {
    /// Blocks.
    pub fn find(all: Vec<RowGroupRange>, range: TimeRange) -> Result<OccupiedTimes, RunReadError> {
        let mut reader = RunReader::new(all.clone());
        let mut occupied = OccupiedTimes(Vec::new());
        for (range_index, groups) in all.iter().enumerate() {
            for run in groups.runs(range) {
                occupied.0.extend(OccupiedTimes::of_run(&mut reader, &StoredRun { range_index, run }, range)?.0);
            }
            occupied.join_overlapping();
        }
        Ok(occupied)
    }

    pub(super) fn of_run(
        reader: &mut RunReader,
        stored: &StoredRun,
        range: TimeRange,
    ) -> Result<OccupiedTimes, RunReadError> {
        let times = stored.run.times.intersect(range);
        if times.max.saturating_sub(times.min) <= MAX_GAP_NS {
            return Ok(OccupiedTimes(vec![times]));
        }
        let each = reader.read_times(stored, times)?;
        let spans = each.chunk_by(|before, next| next.saturating_sub(*before) <= MAX_GAP_NS);
        Ok(OccupiedTimes(spans.map(|close| TimeRange::new(close[0], close[close.len() - 1])).collect()))
    }

    fn join_overlapping(&mut self) {
        self.0.sort_by_key(|times| times.min);
        self.0.dedup_by(|next, before| {
            let overlaps = before.overlaps(*next);
            if overlaps {
                *before = before.union(*next);
            }
            overlaps
        });
    }

    pub fn overlaps(&self, times: TimeRange) -> bool {
        self.narrow(times).is_some()
    }

    /// Returns the shortest range that has all occupied times of another.
    pub(super) fn narrow(&self, times: TimeRange) -> Option<TimeRange> {
        let later = &self.0[self.0.partition_point(|own| own.max < times.min)..];
        let within = &later[..later.partition_point(|own| own.min <= times.max)];
        Some(within.first()?.union(*within.last()?).intersect(times))
    }

    /// Returns the row groups that may have a selected line at one of these times.
    pub fn keep_overlapping(&self, groups: RowGroupRange) -> Vec<RowGroupRange> {
        let runs = groups.runs(TimeRange::ALL);
        let mut kept = Vec::from_iter(runs.filter(|run| self.overlaps(run.times)).map(|run| run.group as u32));
        kept.dedup();
        groups.keep_groups(Some(&kept))
    }

    /// Covers these times with lists of up to `max_count` intervals. Returns the first and the last end of each list.
    pub fn interval_ends(&self, interval: i64, includes_start: bool, max_count: i64) -> Vec<TimeRange> {
        let number_of = |time: i64| time.saturating_sub(i64::from(!includes_start)).div_euclid(interval) + 1;
        let mut lists: Vec<TimeRange> = Vec::new();
        for number in self.0.iter().flat_map(|times| number_of(times.min)..=number_of(times.max)) {
            match lists.last_mut() {
                Some(last) if number - last.min < max_count => last.max = number,
                _ => lists.push(TimeRange::new(number, number)),
            }
        }
        let to_times =
            |list: &TimeRange| Some(TimeRange::new(list.min.checked_mul(interval)?, list.max.checked_mul(interval)?));
        lists.iter().filter_map(to_times).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_occupied_interval_is_in_one_list() {
        let occupied =
            OccupiedTimes([(10, 11), (15, 45), (901, 901)].map(|(min, max)| TimeRange::new(min, max)).into());
        let ends = Vec::from_iter(occupied.interval_ends(10, false, 2).iter().map(|list| (list.min, list.max)));
        assert_eq!(ends, [(10, 20), (30, 40), (50, 50), (910, 910)]);
        assert_eq!(occupied.interval_ends(10, true, 2)[0], TimeRange::new(20, 30));
        assert!(occupied.overlaps(TimeRange::new(45, 50)) && !occupied.overlaps(TimeRange::new(46, 900)));
    }
}
