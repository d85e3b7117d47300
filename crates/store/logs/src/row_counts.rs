//! Row counts of each stream of a row group per second and per minute, with which queries count rows without reading
//! their times.
//!
//! A second includes its end but not its beginning: a row at a whole second belongs to the second that ends there.
//! Query windows have the same bounds. Minutes work likewise.

use crate::error::LogStoreError;
use crate::group_rows::GroupRun;
use encoding::cursor::ByteCursor;
use encoding::varint;
use model::{TimeGrid, TimeRange};

/// The interval that one count covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CountInterval {
    Second,
    Minute,
}

/// Counts are stored only if the average count covers at least this many rows.
const MIN_ROWS_PER_COUNT: usize = 2;

impl CountInterval {
    /// In the order in which the counts are stored.
    pub const ALL: [CountInterval; 2] = [CountInterval::Second, CountInterval::Minute];

    /// Length in nanoseconds.
    pub fn nanos(self) -> i64 {
        match self {
            CountInterval::Second => 1_000_000_000,
            CountInterval::Minute => 60_000_000_000,
        }
    }

    /// Returns the number of the interval that contains `time`.
    fn interval_of(self, time: i64) -> i64 {
        time.div_euclid(self.nanos()) + i64::from(time.rem_euclid(self.nanos()) != 0)
    }
}

/// Returns whether counts up to ticks tell exactly which rows of a run are within a range.
pub fn can_count_run(grid: TimeGrid, run: &GroupRun, range: TimeRange) -> bool {
    let ends = |time: i64| grid.next_tick(time) == time;
    // Readers compare the rounded times with the range, so it must also have the tick of the last row.
    let has_last_row = grid.next_tick(run.times.max) <= range.max;
    (range.min <= run.times.min || ends(range.min.saturating_sub(1))) && (has_last_row || ends(range.max))
}

/// Encodes the row counts of rows with these times, run by run. Returns `None` if they would not pay off.
pub fn encode(runs: &[GroupRun], times: impl Iterator<Item = i64>, interval: CountInterval) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    let mut written = 0;
    let mut rows = 0;
    let mut times = times.map(|time| interval.interval_of(time)).peekable();
    for run in runs {
        let mut left = run.rows;
        let mut last = interval.interval_of(run.times.min) - 1;
        while left > 0 {
            let at = times.next()?;
            let mut count = 1;
            while count < left && times.next_if_eq(&at).is_some() {
                count += 1;
            }
            let gap = at.checked_sub(last + 1).and_then(|gap| u64::try_from(gap).ok())?;
            varint::put_varint(&mut out, u64::from(count) << 1 | u64::from(gap > 0));
            if gap > 0 {
                varint::put_varint(&mut out, gap);
            }
            (left, last) = (left - count, at);
            written += 1;
        }
        rows += run.rows as usize;
    }
    (written * MIN_ROWS_PER_COUNT <= rows).then_some(out)
}

/// Calls `take` with the row counts of each wanted run, summed up per tick, for the part within the range.
pub fn decode(
    encoded: &[u8],
    runs: &[GroupRun],
    interval: CountInterval,
    (grid, range): (TimeGrid, TimeRange),
    mut is_wanted: impl FnMut(&GroupRun) -> bool,
    mut take: impl FnMut(&GroupRun, Vec<(i64, u32)>),
) -> Result<(), LogStoreError> {
    let mut cursor = ByteCursor::new(encoded);
    for run in runs {
        if !is_wanted(run) {
            for_each_count(&mut cursor, run, interval, |_, _| {})?;
            continue;
        }
        let mut counts = Vec::new();
        for_each_count(&mut cursor, run, interval, |time, count| match counts.last_mut() {
            Some((tick, sum)) if time <= *tick => *sum += count,
            _ if range.contains(time) => counts.push((grid.next_tick(time), count)),
            _ => {}
        })?;
        take(run, counts);
    }
    expect_end(cursor)
}

/// For runs of rows that share their next tick: the row after the last one, and the tick.
pub fn tick_ends(
    encoded: &[u8],
    runs: &[GroupRun],
    interval: CountInterval,
    grid: TimeGrid,
) -> Result<Vec<(u32, i64)>, LogStoreError> {
    let mut cursor = ByteCursor::new(encoded);
    let mut all = Vec::<(u32, i64)>::new();
    let mut rows = 0u32;
    for run in runs {
        let first = all.len();
        for_each_count(&mut cursor, run, interval, |time, count| {
            rows = rows.saturating_add(count);
            match all[first..].last_mut() {
                Some((end, tick)) if time <= *tick => *end = rows,
                _ => all.push((rows, grid.next_tick(time))),
            }
        })?;
    }
    expect_end(cursor).map(|()| all)
}

/// Decodes the counts of one run: calls `take` with the end of each interval that has rows, and how many.
#[inline]
fn for_each_count(
    cursor: &mut ByteCursor<'_>,
    run: &GroupRun,
    interval: CountInterval,
    mut take: impl FnMut(i64, u32),
) -> Result<(), LogStoreError> {
    let mut left = u64::from(run.rows);
    let mut at = interval.interval_of(run.times.min).saturating_sub(1);
    while left > 0 {
        let head = cursor.read_varint()?;
        let gap = if head & 1 == 1 { cursor.read_varint()? } else { 0 };
        at = at.saturating_add(1).saturating_add_unsigned(gap);
        let count = head >> 1;
        if count == 0 || count > left {
            return Err(LogStoreError::corrupt("the row counts of a row group do not match its rows"));
        }
        left -= count;
        take(at.saturating_mul(interval.nanos()), count as u32);
    }
    Ok(())
}

fn expect_end(cursor: ByteCursor<'_>) -> Result<(), LogStoreError> {
    if cursor.is_empty() { Ok(()) } else { Err(LogStoreError::corrupt("a row group has too many row counts")) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const SECOND: i64 = 1_000_000_000;

    fn runs(all: &[Vec<i64>]) -> Vec<GroupRun> {
        let run = |(stream, times): (u32, &Vec<i64>)| GroupRun {
            stream,
            rows: times.len() as u32,
            times: times.iter().fold(TimeRange::EMPTY, |all, time| all.union(TimeRange::new(*time, *time))),
        };
        (0..).zip(all).map(run).collect()
    }

    #[test]
    fn a_range_that_ends_between_the_last_row_and_its_tick_needs_exact_times() {
        let run = runs(&[vec![5, 12]])[0];
        for (end, can_count) in [(10, true), (11, false), (15, false), (20, true), (25, true)] {
            assert_eq!(
                can_count_run(TimeGrid { step: 10, phase: 0 }, &run, TimeRange::new(0, end)),
                can_count,
                "{end}"
            );
        }
    }

    #[test]
    fn a_second_includes_its_end() {
        let all = [vec![0, 1, 2, SECOND, SECOND + 1, 9 * SECOND, 9 * SECOND, 9 * SECOND]];
        let marks = encode(&runs(&all), all.concat().into_iter(), CountInterval::Second);
        let mut found = Vec::new();
        decode(
            &marks.expect("pays"),
            &runs(&all),
            CountInterval::Second,
            (TimeGrid { step: SECOND, phase: 0 }, TimeRange::ALL),
            |_| true,
            |_, counts| found = counts,
        )
        .expect("marks");
        assert_eq!(found, [(0, 1), (SECOND, 3), (2 * SECOND, 1), (9 * SECOND, 3)]);
        assert_eq!(encode(&runs(&[vec![0, SECOND]]), [0, SECOND].into_iter(), CountInterval::Second), None);
    }

    proptest! {
        #[test]
        fn row_counts_match_the_times(
            mut all in prop::collection::vec(prop::collection::vec(-5_000i64..5_000, 40..99), 0..5), from in -6i64..6, len in 0i64..9,
            minutes in any::<bool>(), step in 1i64..4, phase in 0i64..4,
        ) {
            let grain = if minutes { CountInterval::Minute } else { CountInterval::Second };
            let ticks = TimeGrid { step: step * grain.nanos(), phase: phase * grain.nanos() };
            all.iter_mut().flatten().for_each(|time| *time *= grain.nanos() / 1000);
            all.iter_mut().for_each(|times| times.sort_unstable());
            let runs = runs(&all);
            let all_times = all.concat();
            let range = TimeRange::new(from * ticks.step + ticks.phase + 1, (from + len) * ticks.step + ticks.phase);
            let marks = encode(&runs, all_times.iter().copied(), grain).expect("pays");
            decode(&marks, &runs, grain, (ticks, range), |run| run.stream != 1, |run, counts| {
                let of = |tick: i64| all[run.stream as usize].iter().filter(|time| (tick - ticks.step + 1..=tick).contains(time)).count();
                assert!(can_count_run(ticks, run, range) && counts.iter().all(|(tick, count)| of(*tick) == *count as usize));
                let want = all[run.stream as usize].iter().filter(|time| range.contains(**time)).count();
                assert_eq!(counts.iter().map(|(_, count)| *count as usize).sum::<usize>(), want);
            }).expect("marks");
            let mut row = 0;
            let all_ticks = tick_ends(&marks, &runs, grain, ticks).expect("marks");
            for (end, tick) in all_ticks {
                prop_assert!(row < end && all_times[row as usize..end as usize].iter().all(|time| ticks.next_tick(*time) == tick));
                row = end;
            }
            prop_assert_eq!(row as usize, all_times.len());
        }

        #[test]
        fn arbitrary_row_counts_never_panic(marks in prop::collection::vec(any::<u8>(), 0..60), rows in 0u32..300, min in any::<i64>()) {
            let run = GroupRun { stream: 0, rows, times: TimeRange::new(min, i64::MAX) };
            let _ = decode(&marks, &[run], CountInterval::Second, (TimeGrid { step: 7, phase: 3 }, TimeRange::ALL), |_| true, |_, _| {});
        }
    }
}
