//! Finds the times that several runs of a stream have, by one merge of all their times.

use model::TimeRange;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;

/// The distinct times of a run that are still to be merged. Only the first of them are in memory.
#[derive(Default)]
pub struct RunTimes {
    /// Ascending, from `position` on.
    held: Vec<i64>,
    position: usize,
    /// The ranges with the later times, the last one first.
    unread: Vec<TimeRange>,
}

/// Decodes the times of runs, and takes the result of a merge.
pub trait TimeMerge {
    type Error;

    /// Returns the sorted times of a run within a range.
    fn read_times(&mut self, run: usize, range: TimeRange) -> Result<Vec<i64>, Self::Error>;
    /// Reports that a run holds `after` times in memory, instead of `before`.
    fn resize_held(&mut self, before: usize, after: usize) -> Result<(), Self::Error>;
    /// Reports a time with the two or more runs that have it, in ascending order of both.
    fn add_shared(&mut self, time: i64, runs: &[usize]) -> Result<(), Self::Error>;
}

impl RunTimes {
    /// Adds a range whose times are compared. Call it before the first `load`.
    pub fn include(&mut self, range: TimeRange) {
        let start = self.unread.partition_point(|known| known.min > range.max);
        let end = self.unread.partition_point(|known| known.max >= range.min);
        let joined = self.unread[start..end].iter().fold(range, |joined, known| joined.union(*known));
        self.unread.splice(start..end, [joined]);
    }

    pub fn is_finished(&self) -> bool {
        self.next_time().is_none()
    }

    /// Replaces the held times by up to `max_times` of the next ones. Those beyond them are decoded once more later,
    /// in ranges of that size.
    pub fn load<M: TimeMerge>(&mut self, run: usize, max_times: usize, merge: &mut M) -> Result<(), M::Error> {
        let mut times = Vec::new();
        while times.len() < max_times
            && let Some(range) = self.unread.pop()
        {
            times.append(&mut merge.read_times(run, range)?);
            times.dedup();
        }
        for later in times.chunks(max_times).skip(1).rev() {
            self.unread.push(TimeRange::new(later[0], later[later.len() - 1]));
        }
        times.truncate(max_times);
        times.shrink_to_fit();

        merge.resize_held(self.held.len(), times.len())?;
        self.held = times;
        self.position = 0;
        Ok(())
    }

    /// The next time if it is held, or else a lower bound of it.
    fn next_time(&self) -> Option<i64> {
        self.held.get(self.position).copied().or_else(|| self.unread.last().map(|range| range.min))
    }
}

/// Merges the runs with the numbers `members`. Each holds at most `max_times`, and only while the merge is within them,
/// unless it was loaded before.
pub fn merge_times<M: TimeMerge>(
    runs: &mut [RunTimes],
    members: &[usize],
    max_times: usize,
    merge: &mut M,
) -> Result<(), M::Error> {
    let heads = members.iter().filter_map(|run| Some(Reverse((runs[*run].next_time()?, *run))));
    let mut heads: BinaryHeap<Reverse<(i64, usize)>> = heads.collect();
    let mut current_time = i64::MIN;
    let mut current_runs = Vec::new();

    loop {
        // The two children of the heap's root.
        let second_time = heads.as_slice().iter().skip(1).take(2).map(|Reverse((time, _))| *time).min();
        let Some(mut head) = heads.peek_mut() else { break };
        let Reverse((time, run)) = *head;
        let times = &mut runs[run];
        if time != current_time {
            report_shared(current_time, &mut current_runs, merge)?;
            current_time = time;
        }

        if times.position == times.held.len() {
            times.load(run, max_times, merge)?;
        } else {
            current_runs.push(run);
            // No other run has the times before its own next one.
            let later = times.held[times.position + 1..].iter();
            times.position += 1 + later.take_while(|own| second_time.is_none_or(|second| **own < second)).count();
            if times.position == times.held.len() {
                merge.resize_held(times.held.len(), 0)?;
                times.held = Vec::new();
                times.position = 0;
            }
        }
        match times.next_time() {
            Some(next) => *head = Reverse((next, run)),
            None => drop(PeekMut::pop(head)),
        }
    }
    report_shared(current_time, &mut current_runs, merge)
}

fn report_shared<M: TimeMerge>(time: i64, runs: &mut Vec<usize>, merge: &mut M) -> Result<(), M::Error> {
    if runs.len() > 1 {
        merge.add_shared(time, runs)?;
    }
    runs.clear();
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    #[derive(Default)]
    struct RecordedMerge {
        runs: Vec<Vec<i64>>,
        decoded: usize,
        held: usize,
        most_held: usize,
        shared: Vec<(i64, Vec<usize>)>,
    }

    impl TimeMerge for RecordedMerge {
        type Error = ();

        fn read_times(&mut self, run: usize, range: TimeRange) -> Result<Vec<i64>, Self::Error> {
            let times: Vec<i64> = self.runs[run].iter().copied().filter(|time| range.contains(*time)).collect();
            self.decoded += times.len();
            Ok(times)
        }

        fn resize_held(&mut self, before: usize, after: usize) -> Result<(), Self::Error> {
            self.held = self.held - before + after;
            self.most_held = self.most_held.max(self.held);
            Ok(())
        }

        fn add_shared(&mut self, time: i64, runs: &[usize]) -> Result<(), Self::Error> {
            self.shared.push((time, runs.to_vec()));
            Ok(())
        }
    }

    fn merge_runs(runs: Vec<Vec<i64>>, ranges: impl Fn(&[i64]) -> Vec<TimeRange>, max_times: usize) -> RecordedMerge {
        let mut all = Vec::new();
        for times in &runs {
            let mut run = RunTimes::default();
            for range in ranges(times) {
                run.include(range);
            }
            all.push(run);
        }
        let members: Vec<usize> = (0..runs.len()).collect();
        let mut merge = RecordedMerge { runs, ..RecordedMerge::default() };
        merge_times(&mut all, &members, max_times, &mut merge).expect("merges");
        merge
    }

    #[test]
    fn work_and_memory_do_not_grow_with_the_pairs_of_runs() {
        // Each run overlaps the 100 before it.
        let runs: Vec<Vec<i64>> = (0..400).map(|run| (0..50).map(|row| run * 401 + row * 818).collect()).collect();
        let whole = |times: &[i64]| vec![TimeRange::new(times[0], times[times.len() - 1])];
        for (max_times, readings) in [(50, 1), (8, 2)] {
            let merge = merge_runs(runs.clone(), whole, max_times);
            assert!(merge.shared.is_empty() && merge.decoded <= readings * 400 * 50, "{}", merge.decoded);
            assert!(merge.most_held <= 101 * max_times, "{}", merge.most_held);
        }
    }

    proptest! {
        #[test]
        fn all_shared_times_within_the_ranges_are_found(
            mut runs in prop::collection::vec(prop::collection::vec(0..60i64, 0..30), 0..8),
            ranges in prop::collection::vec((0..60i64, 0..25i64), 1..6),
            max_times in 1..12usize,
        ) {
            let ranges: Vec<TimeRange> = ranges.iter().map(|(min, len)| TimeRange::new(*min, min + len)).collect();
            let mut owners = BTreeMap::<i64, Vec<usize>>::new();
            for (run, times) in runs.iter_mut().enumerate() {
                times.sort_unstable();
                for equal in times.chunk_by(i64::eq) {
                    owners.entry(equal[0]).or_default().push(run);
                }
            }
            owners.retain(|time, runs| runs.len() > 1 && ranges.iter().any(|range| range.contains(*time)));

            let merge = merge_runs(runs, |_| ranges.clone(), max_times);
            prop_assert_eq!((merge.shared, merge.held), (Vec::from_iter(owners), 0));
        }
    }
}
