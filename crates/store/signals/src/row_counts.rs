//! Counts across a tenant's parts of objects and heads, from the keys and times of their rows. All of this blocks.
//!
//! A count holds up to three lists of `max_list_bytes`. More keys take several passes.

mod key_slice;

use crate::stored_parts::RowKeyVisitor;
use key_slice::KeySlice;
use model::TimeRange;
use std::collections::BTreeMap;

/// A tenant's rows in an object or a head.
pub trait RowKeySource {
    type Error;

    /// No row outside of these times is counted.
    fn times(&self) -> TimeRange;

    /// Whether it can have a row twice.
    fn may_repeat_itself(&self) -> bool;

    /// Visits at least the rows within the range, and none outside of [`Self::times`].
    fn visit_rows(&self, range: TimeRange, visit: RowKeyVisitor<'_>) -> Result<(), Self::Error>;
}

/// The times from the first to the last row of each key, sorted by key.
type KeyTimes = Vec<(u64, TimeRange)>;

/// The time of a row, and whether it is one of those whose copies are counted.
type ComparedRow = (i64, bool);

/// Returns the most keys that have a row in the same window. Windows begin at the multiples of their length.
pub fn count_active_series<S: RowKeySource>(parts: &[S], window: i64, max_list_bytes: usize) -> Result<u64, S::Error> {
    // By how much the count of each window differs from that of the one before.
    let mut changes: BTreeMap<i64, i64> = BTreeMap::new();
    let mut next_slice = Some(KeySlice::first(max_list_bytes));
    while let Some(mut slice) = next_slice {
        for (_, windows) in list_active_windows(parts, window, &mut slice)? {
            *changes.entry(windows.min).or_default() += 1;
            *changes.entry(windows.max + 1).or_default() -= 1;
        }
        next_slice = slice.next();
    }

    let mut active = 0;
    let mut peak = 0;
    for change in changes.values() {
        active += change;
        peak = active.max(peak);
    }
    Ok(peak.unsigned_abs())
}

/// Returns for each key the runs of consecutive windows in which it has rows. Most series have one run.
fn list_active_windows<S: RowKeySource>(
    parts: &[S],
    window: i64,
    slice: &mut KeySlice,
) -> Result<Vec<(u64, TimeRange)>, S::Error> {
    let mut runs = Vec::new();
    for part in parts {
        part.visit_rows(part.times(), &mut |key, mut times| {
            while let Some(time) = times.first() {
                let number = time.div_euclid(window);
                slice.push(&mut runs, key, TimeRange::new(number, number));
                times = &times[times.partition_point(|time| time.div_euclid(window) <= number).max(1)..];
            }
        })?;
        join_ranges(&mut runs, 1, |_| {});
    }
    Ok(runs)
}

/// Returns how many rows of `own` repeat an `earlier` row, or one of their own.
pub fn count_copies<S: RowKeySource>(own: &[S], earlier: &[S], max_list_bytes: usize) -> Result<u64, S::Error> {
    let range = match own {
        [only] if !only.may_repeat_itself() => {
            join_times(earlier.iter().map(|other| other.times().intersect(only.times())))
        }
        _ => join_times(own.iter().map(S::times)),
    };
    if range.is_empty() {
        return Ok(0);
    }

    let mut copies = 0;
    let mut next_slice = Some(KeySlice::first(max_list_bytes));
    while let Some(mut slice) = next_slice {
        let (key_times, mut suspects) = list_key_times(own, range, &mut slice)?;
        let mut rows = list_candidates(earlier, &key_times, &mut slice)?;
        drop(key_times);
        suspects.extend(rows.chunk_by(|a, b| a.0 == b.0).map(|same| same[0].0));
        suspects.sort_unstable();

        // Series go on in the order of time, so mostly there are no suspects.
        if !suspects.is_empty() {
            add_own_rows(own, range, &suspects, &mut rows, &mut slice)?;
            copies += count_repeated(rows);
        }
        next_slice = slice.next();
    }
    Ok(copies)
}

/// Also returns the keys that were visited more than once.
fn list_key_times<S: RowKeySource>(
    own: &[S],
    range: TimeRange,
    slice: &mut KeySlice,
) -> Result<(KeyTimes, Vec<u64>), S::Error> {
    let mut key_times = Vec::new();
    for part in own {
        part.visit_rows(range, &mut |key, times| {
            if let (Some(first), Some(last)) = (times.first(), times.last()) {
                slice.push(&mut key_times, key, TimeRange::new(*first, *last));
            }
        })?;
    }
    let mut repeated_keys = Vec::new();
    join_ranges(&mut key_times, i64::MAX, |key| repeated_keys.push(key));
    Ok((key_times, repeated_keys))
}

/// Returns the earlier rows within the times of their key. Opens no part that lies between these times, so one old span
/// does not have all objects since then read.
fn list_candidates<S: RowKeySource>(
    earlier: &[S],
    key_times: &KeyTimes,
    slice: &mut KeySlice,
) -> Result<Vec<(u64, ComparedRow)>, S::Error> {
    let mut candidates = Vec::new();
    let all_times = join_times(key_times.iter().map(|(_, times)| *times));
    for part in earlier {
        let part_times = part.times();
        if all_times.intersect(part_times).is_empty() {
            continue;
        }
        let range = join_times(key_times.iter().map(|(_, times)| times.intersect(part_times)));
        if range.is_empty() {
            continue;
        }
        part.visit_rows(range, &mut |key, times| {
            let Ok(at) = key_times.binary_search_by_key(&key, |(key, _)| *key) else { return };
            for time in times.iter().filter(|time| key_times[at].1.contains(**time)) {
                slice.push(&mut candidates, key, (*time, false));
            }
        })?;
    }
    Ok(candidates)
}

fn add_own_rows<S: RowKeySource>(
    own: &[S],
    range: TimeRange,
    sorted_keys: &[u64],
    rows: &mut Vec<(u64, ComparedRow)>,
    slice: &mut KeySlice,
) -> Result<(), S::Error> {
    for part in own {
        part.visit_rows(range, &mut |key, times| {
            if sorted_keys.binary_search(&key).is_ok() {
                for time in times {
                    slice.push(rows, key, (*time, true));
                }
            }
        })?;
    }
    Ok(())
}

/// Counts the own rows that follow an equal one. Earlier rows sort first.
fn count_repeated(mut rows: Vec<(u64, ComparedRow)>) -> u64 {
    rows.sort_unstable();
    let mut repeated = 0;
    for [(previous_key, (previous_time, _)), (key, (time, is_own))] in rows.array_windows() {
        repeated += u64::from(*is_own && key == previous_key && time == previous_time);
    }
    repeated
}

fn join_times(all: impl Iterator<Item = TimeRange>) -> TimeRange {
    all.filter(|times| !times.is_empty()).fold(TimeRange::EMPTY, TimeRange::union)
}

/// Sorts the list, and joins those ranges of a key that are at most `max_distance` apart. Reports the key of each join.
fn join_ranges(list: &mut Vec<(u64, TimeRange)>, max_distance: i64, mut on_join: impl FnMut(u64)) {
    list.sort_unstable_by_key(|(key, range)| (*key, range.min));
    list.dedup_by(|(key, range), (previous_key, previous)| {
        let is_joined = key == previous_key && range.min.saturating_sub(previous.max) <= max_distance;
        if is_joined {
            *previous = previous.union(*range);
            on_join(*key);
        }
        is_joined
    });
}
