//! Finds the rows of a row group that an earlier one has too. It compares their times, and builds only lines whose
//! stream and time are in two row groups.

use super::{GroupId, MergeInput};
use crate::error::LogStoreError;
use crate::reader::{GroupTimes, LogPartReader, StreamRun};
use hashbrown::hash_map::Entry;
use hashbrown::{HashMap, HashSet};
use model::TimeRange;
use std::ops::Range;

/// Runs are compared in windows of time with at most as many rows as this many pages have.
const MAX_PAGES_PER_WINDOW: usize = 256;

/// The ascending positions of the repeated rows of each row group that has some.
pub type DuplicateRows = HashMap<GroupId, Vec<u32>>;

struct InputRun {
    input: usize,
    run: StreamRun,
    /// Runs with the same origin have no rows in common.
    origin: GroupId,
}

/// The rows of a run within a window.
struct WindowRows<'r> {
    run: &'r InputRun,
    first_row: u32,
    times: Vec<i64>,
    /// From the first to the last of those whose time a run of another origin has.
    shared: Range<usize>,
}

struct DuplicateSearch<'i> {
    inputs: &'i [MergeInput],
    group_times: HashMap<GroupId, GroupTimes>,
    found: DuplicateRows,
    /// The stream and time of these rows.
    repeated_times: Vec<(u32, i64)>,
}

impl LogPartReader {
    /// Returns the stream number and time of the rows that two row groups have, sorted and each once.
    pub fn repeated_times(&self) -> Result<Vec<(u32, i64)>, LogStoreError> {
        let count = self.streams().len();
        let input = [MergeInput { reader: self.clone(), streams: (0..count as u32).collect() }];
        let mut times = search_inputs(&input, count)?.repeated_times;
        times.sort_unstable();
        times.dedup();
        Ok(times)
    }
}

pub fn find_duplicates(inputs: &[MergeInput], stream_count: usize) -> Result<DuplicateRows, LogStoreError> {
    Ok(search_inputs(inputs, stream_count)?.found)
}

fn search_inputs(inputs: &[MergeInput], stream_count: usize) -> Result<DuplicateSearch<'_>, LogStoreError> {
    let mut by_stream: Vec<Vec<InputRun>> = (0..stream_count).map(|_| Vec::new()).collect();
    for (input, MergeInput { reader, streams }) in inputs.iter().enumerate() {
        for run in reader.runs(&reader.match_streams(&[]), TimeRange::ALL, 0..reader.group_count()) {
            let origin = GroupId { input, group: if reader.index().is_merged { 0 } else { run.group } };
            by_stream[streams[run.stream as usize] as usize].push(InputRun { input, run, origin });
        }
    }

    let mut search =
        DuplicateSearch { inputs, group_times: HashMap::new(), found: HashMap::new(), repeated_times: Vec::new() };
    for mut runs in by_stream {
        runs.sort_by_key(|own| own.run.times.min);
        let mut rest = &mut runs[..];
        while let Some(first) = rest.first() {
            let mut times = first.run.times;
            let mut count = 1;
            while let Some(next) = rest.get(count).filter(|next| next.run.times.min <= times.max) {
                times = times.union(next.run.times);
                count += 1;
            }
            let (overlapping, later) = rest.split_at_mut(count);
            search.compare_runs(overlapping, times)?;
            rest = later;
        }
    }
    Ok(search)
}

impl DuplicateSearch<'_> {
    fn compare_runs(&mut self, runs: &mut [InputRun], times: TimeRange) -> Result<(), LogStoreError> {
        if runs.iter().all(|own| own.origin == runs[0].origin) {
            return Ok(());
        }
        runs.sort_by_key(|own| (own.input, own.run.group));
        let max_rows = MAX_PAGES_PER_WINDOW * self.inputs[runs[0].input].reader.index().page_rows as usize;
        let rows: usize = runs.iter().map(|own| own.run.rows.len()).sum();
        let mut width = times.max.abs_diff(times.min) / (2 * rows).div_ceil(max_rows).max(1) as u64;

        // One late line can stretch the times, so the width follows the rows that are found.
        let mut start = times.min;
        loop {
            let window = TimeRange::new(start, start.saturating_add_unsigned(width).min(times.max));
            let Some(all) = self.read_window(runs, window, if width == 0 { usize::MAX } else { max_rows })? else {
                width /= 2;
                continue;
            };
            if all.iter().map(|own| own.times.len()).sum::<usize>() < max_rows / 4 {
                width = width.saturating_mul(2).max(1);
            }
            self.compare_window(all)?;
            if window.max >= times.max {
                return Ok(());
            }
            start = window.max + 1;
        }
    }

    /// Returns `None` if the window has more than `max_rows`.
    fn read_window<'r>(
        &mut self,
        runs: &'r [InputRun],
        window: TimeRange,
        max_rows: usize,
    ) -> Result<Option<Vec<WindowRows<'r>>>, LogStoreError> {
        let mut all = Vec::new();
        let mut rows = 0;
        for run in runs.iter().filter(|own| own.run.times.overlaps(window)) {
            let group_times = match self.group_times.entry(GroupId { input: run.input, group: run.run.group }) {
                Entry::Occupied(opened) => opened.into_mut(),
                Entry::Vacant(place) => place.insert(self.inputs[run.input].reader.open_times(run.run.group)?),
            };
            let (first_row, times) = group_times.rows_within(&run.run, window)?;
            rows += times.len();
            if rows > max_rows {
                return Ok(None);
            }
            all.push(WindowRows { run, first_row, times, shared: 0..0 });
        }
        Ok(Some(all))
    }

    fn compare_window(&mut self, mut all: Vec<WindowRows<'_>>) -> Result<(), LogStoreError> {
        let shared_times = find_shared_times(&mut all);
        let mut seen = HashSet::new();
        for own in all.iter().filter(|own| !own.shared.is_empty()) {
            let InputRun { input, run, .. } = own.run;
            let range = TimeRange::new(own.times[own.shared.start], own.times[own.shared.end - 1]);
            let mut position = own.first_row + own.shared.start as u32;
            for page in self.inputs[*input].reader.run_pages(run, range) {
                let page = page?;
                for (row, time) in page.times.iter().enumerate() {
                    if shared_times.binary_search(time).is_ok() && !seen.insert((*time, page.line_hash(row))) {
                        self.found.entry(GroupId { input: *input, group: run.group }).or_default().push(position);
                        self.repeated_times.push((run.stream, *time));
                    }
                    position += 1;
                }
            }
        }
        Ok(())
    }
}

/// Returns the times that runs of several origins have, in ascending order, and sets [`WindowRows::shared`].
fn find_shared_times(all: &mut [WindowRows<'_>]) -> Vec<i64> {
    let mut times: Vec<(i64, u32)> = Vec::new();
    for (own, number) in all.iter().zip(0..) {
        times.extend(own.times.chunk_by(|a, b| a == b).map(|equal| (equal[0], number)));
    }
    // This sort merges the sorted runs.
    times.sort_by_key(|(time, _)| *time);

    let mut shared = Vec::new();
    for equal in times.chunk_by(|a, b| a.0 == b.0).filter(|equal| equal.len() > 1) {
        let (time, first) = equal[0];
        if equal.iter().all(|(_, number)| all[*number as usize].run.origin == all[first as usize].run.origin) {
            continue;
        }
        shared.push(time);
        for (_, number) in equal {
            let own = &mut all[*number as usize];
            if own.shared.is_empty() {
                own.shared.start = own.times.partition_point(|other| *other < time);
            }
            own.shared.end = own.times.partition_point(|other| *other <= time);
        }
    }
    shared
}
