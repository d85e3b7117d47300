//! Joins the parts that several sources have of one series, in memory that is linear in their samples.

use model::{SeriesSamples, SharedTimes};
use std::sync::Arc;

/// Joins one series after the other. Neighbouring series usually have the same times, and then share the joined ones.
#[derive(Default)]
pub struct SeriesJoiner {
    parts: Vec<SeriesSamples>,
    /// The shared times that were joined last, and the result.
    known_times: Vec<SharedTimes>,
    joined_times: SharedTimes,
}

impl SeriesJoiner {
    /// Adds a part of the current series. Of two samples with the same time, that of the earlier part stays.
    pub fn push(&mut self, part: SeriesSamples) {
        self.parts.push(part);
    }

    /// Returns the current series with the labels of its first part, or `None` if it has no parts.
    pub fn finish(&mut self) -> Option<SeriesSamples> {
        if self.parts.len() < 2 {
            return self.parts.pop();
        }
        let follows = |pair: &[SeriesSamples]| first_time(&pair[1]).is_some_and(|time| pair[0].last_time() < time);
        if !self.parts.windows(2).all(follows) {
            let whole = merge_halves(&mut self.parts);
            self.parts.clear();
            return Some(whole);
        }

        let times = self.join_times();
        let mut parts = self.parts.drain(..);
        let mut whole = parts.next()?;
        whole.values.reserve_exact(times.len() - whole.values.len());
        for part in parts {
            if !part.starts.is_empty() {
                whole.starts.resize(whole.values.len(), 0);
                whole.starts.extend(part.starts);
            }
            whole.values.extend(part.values);
            whole.histograms.extend(part.histograms);
        }
        if !whole.starts.is_empty() {
            whole.starts.resize(times.len(), 0);
        }
        Some(SeriesSamples { times, ..whole })
    }

    fn join_times(&mut self) -> SharedTimes {
        let all = || self.parts.iter().map(|part| &part.times);
        if self.known_times.len() == self.parts.len() && all().zip(&self.known_times).all(|(a, b)| a.ptr_eq(b)) {
            return self.joined_times.clone();
        }

        let count = all().map(|times| times.len()).sum();
        let mut joined: Arc<[i64]> = std::iter::repeat_n(0, count).collect();
        let slots = Arc::make_mut(&mut joined);
        let mut filled = 0;
        for times in all() {
            slots[filled..filled + times.len()].copy_from_slice(times);
            filled += times.len();
        }

        let joined = SharedTimes::shared(&joined, 0..count);
        if all().all(SharedTimes::is_shared) {
            self.known_times.clear();
            self.known_times.extend(all().cloned());
            self.joined_times = joined.clone();
        }
        joined
    }
}

fn first_time(series: &SeriesSamples) -> Option<i64> {
    series.times.first().copied().into_iter().chain(series.histograms.first().map(|sample| sample.time)).min()
}

/// Merges one or more parts that may overlap. Adding one after the other would copy all samples for each of them.
fn merge_halves(parts: &mut [SeriesSamples]) -> SeriesSamples {
    if let [only] = parts {
        return std::mem::take(only);
    }
    let (earlier, later) = parts.split_at_mut(parts.len() / 2);
    let mut whole = merge_halves(earlier);
    whole.merge(merge_halves(later));
    whole
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The values are the number of the part. Only the second part has start times.
    fn part(number: usize, times: &Arc<[i64]>) -> SeriesSamples {
        SeriesSamples {
            times: SharedTimes::shared(times, 0..times.len()),
            values: vec![number as f64; times.len()],
            starts: if number == 1 { vec![-1; times.len()] } else { Vec::new() },
            ..SeriesSamples::default()
        }
    }

    fn join(joiner: &mut SeriesJoiner, times: &[Arc<[i64]>]) -> Option<SeriesSamples> {
        times.iter().enumerate().for_each(|(number, times)| joiner.push(part(number, times)));
        joiner.finish()
    }

    #[test]
    fn a_join_equals_merges_of_one_part_after_the_other() {
        let cases: [&[&[i64]]; 6] = [
            &[],
            &[&[1, 2]],
            &[&[1, 2], &[3], &[4, 5]],
            &[&[1, 2], &[2, 3], &[3, 4], &[1, 9]],
            &[&[7], &[5], &[3]],
            &[&[5], &[], &[1, 5]],
        ];
        let mut joiner = SeriesJoiner::default();
        for case in cases {
            let times: Vec<Arc<[i64]>> = case.iter().map(|times| (*times).into()).collect();
            let want = times.iter().enumerate().map(|(number, times)| part(number, times)).reduce(|mut whole, part| {
                whole.merge(part);
                whole
            });
            assert_eq!(join(&mut joiner, &times), want, "{case:?}");
        }
    }

    #[test]
    fn series_with_the_same_times_share_the_joined_ones() {
        let times: [Arc<[i64]>; 3] = [[1, 2].into(), [3].into(), [4].into()];
        let mut joiner = SeriesJoiner::default();
        let mut joined_times = |times| join(&mut joiner, times).expect("a series").times;
        assert!(joined_times(&times[..]).ptr_eq(&joined_times(&times[..])));
        assert_eq!(joined_times(&times[..2]), [1, 2, 3]);
        assert_eq!(joined_times(&times[1..]), [3, 4]);
    }
}
