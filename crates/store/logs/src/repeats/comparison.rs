//! Finds the rows of runs that an earlier run of their stream has too.
//!
//! Lines that arrive out of order make each run overlap many others, so runs are not compared in pairs. The times of
//! all overlapping runs are merged. The lines at shared times are compared in rounds, whenever they fill the memory.

use super::control::ComparisonControl;
use super::occupied_times::OccupiedTimes;
use super::shared_times::{RunTimes, TimeMerge, merge_times};
use super::stored_runs::{RunReader, StoredRun};
use super::stream_index::StreamIndex;
use crate::reader::{RepeatedRows, row_position};
use hashbrown::HashSet;
use model::TimeRange;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;

/// A run holds at least this many times, because decoding fewer costs no less.
const MIN_TIMES_PER_RUN: usize = 1024;
/// What an entry of 16 bytes takes in a growing list or set.
const ENTRY_BYTES: usize = 32;
/// What the time and the fingerprint of a row take during a round.
const SHARED_ROW_BYTES: usize = 48;

/// Collects the runs that may overlap, in the order of their row groups, and compares them.
pub struct RunComparison<'c, C> {
    runs: ComparedRuns<'c, C>,
    /// By the number of the run.
    times: Vec<RunTimes>,
    index: StreamIndex<usize>,
    /// The most runs that one overlaps, with itself.
    max_overlap: usize,
}

struct ComparedRuns<'c, C> {
    control: &'c mut C,
    reader: RunReader,
    all: Vec<ComparedRun>,
    /// The memory of the lists of runs, and of the repeats so far.
    list_bytes: usize,
    held_times: usize,
    /// An estimate of the rows in the next round.
    shared_rows: usize,
}

struct ComparedRun {
    stored: StoredRun,
    stream_key: u64,
    /// A hash of the object, row group and stream.
    id: u64,
    /// Whether the other runs of its range are known to have none of its rows.
    is_unique_in_range: bool,
    /// Identifies the run with the earlier ones that overlap it. `None` if its repeats are known.
    open_key: Option<u64>,
    /// With coarse timestamps, few times stand for many rows.
    rows_per_time: usize,
    /// Its times in the next round.
    shared: Vec<i64>,
    repeats: Vec<Range<u64>>,
}

impl ComparedRun {
    fn may_repeat(&self, earlier: &ComparedRun) -> bool {
        !self.is_unique_in_range || self.stored.range_index != earlier.stored.range_index
    }

    fn add_repeat(&mut self, row: u32) {
        let position = row_position(self.stored.run.group, row);
        match self.repeats.last_mut() {
            Some(last) if last.end == position => last.end += 1,
            _ => self.repeats.push(position..position + 1),
        }
    }
}

impl<'c, C: ComparisonControl> RunComparison<'c, C> {
    pub fn new(reader: RunReader, control: &'c mut C) -> RunComparison<'c, C> {
        RunComparison {
            runs: ComparedRuns { control, reader, all: Vec::new(), list_bytes: 0, held_times: 0, shared_rows: 0 },
            times: Vec::new(),
            index: StreamIndex::default(),
            max_overlap: 1,
        }
    }

    /// Adds the next run, and notes which times of it and of earlier runs must be compared.
    pub fn add_run(&mut self, stored: StoredRun, stream_key: u64, is_unique_in_range: bool) -> Result<(), C::Error> {
        let groups = &self.runs.reader.row_groups[stored.range_index];
        let group = stored.run.group;
        let mut own = ComparedRun {
            id: hash_of((&groups.name, group, stored.run.stream, groups.reader.count_repeats(group))),
            stored,
            stream_key,
            is_unique_in_range,
            open_key: None,
            rows_per_time: 1,
            shared: Vec::new(),
            repeats: Vec::new(),
        };
        let times = if groups.reader.is_settled() { RunTimes::default() } else { self.include_overlaps(&mut own)? };

        self.index.add(stream_key, own.stored.run.times, self.times.len());
        self.runs.all.push(own);
        self.times.push(times);
        let run_bytes = size_of::<ComparedRun>() + size_of::<RunTimes>() + 2 * ENTRY_BYTES;
        self.runs.list_bytes = self.index.memory_bytes() + self.times.capacity() * run_bytes;
        self.runs.update_charge()
    }

    fn include_overlaps(&mut self, own: &mut ComparedRun) -> Result<RunTimes, C::Error> {
        let ComparedRuns { control, reader, all, .. } = &mut self.runs;
        let mut earlier: Vec<usize> = self.index.overlapping(own.stream_key, own.stored.run.times).copied().collect();
        let overlap = earlier.len() + 1;
        earlier.retain(|other| own.may_repeat(&all[*other]));

        let mut times = RunTimes::default();
        let key = hash_of((own.id, earlier.iter().fold(0u64, |sum, other| sum.wrapping_add(all[*other].id))));
        if earlier.is_empty() || control.is_distinct(key) {
            return Ok(times);
        }
        control.check()?;
        own.open_key = Some(key);
        self.max_overlap = self.max_overlap.max(overlap);

        let span = earlier.iter().fold(TimeRange::EMPTY, |span, other| span.union(all[*other].stored.run.times));
        let occupied = OccupiedTimes::of_run(reader, &own.stored, span)?;
        for other in earlier {
            if let Some(both) = occupied.narrow(all[other].stored.run.times) {
                times.include(both);
                self.times[other].include(both);
            }
        }
        Ok(times)
    }

    /// Returns the repeats of each range.
    pub fn find_repeats(mut self) -> Result<Vec<RepeatedRows>, C::Error> {
        // Half of the times are of runs that are loaded in the order of their row groups, which opens each of these
        // once for all its streams. The merge loads the others.
        let max_loaded = self.runs.control.working_bytes() / size_of::<i64>() / 2;
        let max_per_run = MIN_TIMES_PER_RUN.max(max_loaded / self.max_overlap);
        let mut streams: BTreeMap<u64, Vec<usize>> = BTreeMap::new();
        for (run, times) in self.times.iter_mut().enumerate() {
            if times.is_finished() {
                continue;
            }
            streams.entry(self.runs.all[run].stream_key).or_default().push(run);
            if self.runs.held_times < max_loaded {
                times.load(run, max_per_run, &mut self.runs)?;
            }
        }

        for members in streams.values() {
            merge_times(&mut self.times, members, max_per_run, &mut self.runs)?;
        }
        self.runs.compare_lines()?;
        Ok(self.runs.finish())
    }
}

impl<C: ComparisonControl> ComparedRuns<'_, C> {
    /// Runs one round. It has all runs of each of its times.
    fn compare_lines(&mut self) -> Result<(), C::Error> {
        let mut seen = HashSet::new();
        for run in self.all.iter_mut().filter(|run| !run.shared.is_empty()) {
            self.control.check()?;
            let times = std::mem::take(&mut run.shared);
            let mut rows = self.reader.read_rows(&run.stored, &times)?;
            rows.retain(|(_, fingerprint)| !seen.insert(*fingerprint));
            if rows.is_empty() || run.open_key.is_none() {
                continue;
            }

            let first_row = self.reader.find_row(&run.stored, times[0])?;
            let known_ranges = run.repeats.len();
            for (distance, _) in rows {
                run.add_repeat(first_row + distance);
            }
            self.list_bytes += (run.repeats.len() - known_ranges) * ENTRY_BYTES;
        }
        self.shared_rows = 0;
        self.update_charge()
    }

    fn finish(self) -> Vec<RepeatedRows> {
        let mut by_range: Vec<Vec<Range<u64>>> = vec![Vec::new(); self.reader.row_groups.len()];
        for run in self.all {
            if let Some(key) = run.open_key.filter(|_| run.repeats.is_empty()) {
                self.control.remember_distinct(key);
            }
            by_range[run.stored.range_index].extend(run.repeats);
        }
        by_range.into_iter().map(RepeatedRows::from).collect()
    }

    fn update_charge(&mut self) -> Result<(), C::Error> {
        self.control.charge(self.list_bytes + self.held_times * size_of::<i64>() + self.shared_rows * SHARED_ROW_BYTES)
    }
}

impl<C: ComparisonControl> TimeMerge for ComparedRuns<'_, C> {
    type Error = C::Error;

    fn read_times(&mut self, run: usize, range: TimeRange) -> Result<Vec<i64>, C::Error> {
        self.control.check()?;
        let run = &mut self.all[run];
        let mut times = self.reader.read_times(&run.stored, range)?;
        let rows = times.len();
        times.dedup();
        run.rows_per_time = run.rows_per_time.max(rows / times.len().max(1));
        Ok(times)
    }

    fn resize_held(&mut self, before: usize, after: usize) -> Result<(), C::Error> {
        self.held_times = self.held_times - before + after;
        self.update_charge()
    }

    fn add_shared(&mut self, time: i64, runs: &[usize]) -> Result<(), C::Error> {
        // The runs of a range are consecutive, so the first run is of another range if any earlier one is.
        let first = &self.all[runs[0]];
        let is_open = |run: &usize| self.all[*run].open_key.is_some() && self.all[*run].may_repeat(first);
        let Some(last) = runs[1..].iter().rposition(is_open) else { return Ok(()) };

        for run in &runs[..last + 2] {
            self.all[*run].shared.push(time);
            self.shared_rows += self.all[*run].rows_per_time;
        }
        self.update_charge()?;
        if self.shared_rows * SHARED_ROW_BYTES >= self.control.working_bytes() {
            self.compare_lines()?;
        }
        Ok(())
    }
}

fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
