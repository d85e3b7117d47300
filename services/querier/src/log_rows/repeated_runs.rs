//! Finds the rows of runs that an earlier run of their stream has too.
//!
//! Lines that arrive out of order make each run overlap many others, so runs are not compared in pairs. The times of
//! all overlapping runs are merged, and then each run's lines at shared times are read once. Row groups never change,
//! so a run that repeats nothing of the runs before it is remembered together with them.

use crate::error::QueryError;
use crate::log_rows::shared_times::{RunTimes, TimeMerge, merge_times};
use crate::log_rows::stored_runs::{RowFingerprint, RunReader, StoredRun};
use crate::log_rows::stream_index::StreamIndex;
use crate::read_control::read_budget::MemoryCharge;
use crate::rows::tenant_rows::TenantRows;
use hashbrown::HashMap;
use model::TimeRange;
use std::collections::{BTreeMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};

/// Decoded times take at most this much, and one part in `TIMES_MEMORY_DIVISOR` of the query's memory.
const MAX_TIMES_BYTES: u64 = 64 << 20;
const TIMES_MEMORY_DIVISOR: u64 = 8;
/// A run holds at least this many times, because decoding fewer costs no less.
const MIN_TIMES_PER_RUN: usize = 1024;
/// What an entry of 16 bytes takes in a growing list or set.
const ENTRY_BYTES: usize = 32;

/// The rows of a run that an earlier one has too.
pub struct RepeatedRows {
    pub range_index: usize,
    pub group: usize,
    pub stream_key: u64,
    pub rows: HashSet<RowFingerprint>,
}

/// Collects the runs that may overlap, in the order of their row groups, and compares them.
pub struct RunComparison<'a> {
    runs: ComparedRuns<'a>,
    /// By the number of the run.
    times: Vec<RunTimes>,
    index: StreamIndex<usize>,
    index_charge: MemoryCharge,
    /// The most runs that one overlaps, with itself.
    max_overlap: usize,
    /// The runs of the first ranges are compared only with those of the others.
    skipped_ranges: usize,
}

struct ComparedRuns<'a> {
    rows: &'a TenantRows,
    reader: &'a mut RunReader,
    all: Vec<ComparedRun>,
    held_times: usize,
    shared_times: usize,
    charge: MemoryCharge,
}

struct ComparedRun {
    stored: StoredRun,
    stream_key: u64,
    /// A hash of the object, row group and stream.
    id: u64,
    /// Whether the other runs of its range are known to have none of its rows.
    is_unique_in_range: bool,
    /// Identifies the run with the earlier ones that overlap it. `None` if it is known to repeat none of their rows.
    cache_key: Option<u64>,
    /// The times that other runs have too, each with whether no later run has it.
    shared: Vec<(i64, bool)>,
}

impl ComparedRun {
    fn may_repeat(&self, earlier: &ComparedRun) -> bool {
        !self.is_unique_in_range || self.stored.range_index != earlier.stored.range_index
    }
}

/// Returns how many decoded times a query may hold.
pub fn max_held_times(rows: &TenantRows) -> usize {
    MAX_TIMES_BYTES.min(rows.budget.limit() / TIMES_MEMORY_DIVISOR) as usize / size_of::<i64>()
}

impl<'a> RunComparison<'a> {
    pub fn new(rows: &'a TenantRows, reader: &'a mut RunReader, skipped_ranges: usize) -> RunComparison<'a> {
        let charge = rows.budget.charge();
        RunComparison {
            runs: ComparedRuns { rows, reader, all: Vec::new(), held_times: 0, shared_times: 0, charge },
            times: Vec::new(),
            index: StreamIndex::default(),
            index_charge: rows.budget.charge(),
            max_overlap: 1,
            skipped_ranges,
        }
    }

    /// Adds the next run, and notes which times of it and of earlier runs must be compared.
    pub fn add_run(&mut self, stored: StoredRun, stream_key: u64, is_unique_in_range: bool) -> Result<(), QueryError> {
        let ComparedRuns { rows, reader, all, .. } = &mut self.runs;
        let own_times = stored.run.times;
        let name = &reader.row_groups[stored.range_index].name;
        let id = hash_of((&rows.tenant, name, stored.run.group, stored.run.stream));
        let mut own = ComparedRun { stored, stream_key, id, is_unique_in_range, cache_key: None, shared: Vec::new() };
        let mut earlier: Vec<usize> = self.index.overlapping(stream_key, own_times).copied().collect();
        self.max_overlap = self.max_overlap.max(earlier.len() + 1);
        earlier.retain(|other| own.stored.range_index >= self.skipped_ranges && own.may_repeat(&all[*other]));

        let mut times = RunTimes::default();
        let cache_key = hash_of((id, earlier.iter().fold(0u64, |sum, other| sum.wrapping_add(all[*other].id))));
        if !earlier.is_empty() && rows.backends.object_readers.disjoint_runs.get(&cache_key).is_none() {
            own.cache_key = Some(cache_key);
            for other in earlier {
                let both = own_times.intersect(all[other].stored.run.times);
                times.include(both);
                self.times[other].include(both);
            }
        }

        self.index.add(stream_key, own_times, all.len());
        all.push(own);
        self.times.push(times);
        let run_bytes = size_of::<ComparedRun>() + size_of::<RunTimes>() + 2 * ENTRY_BYTES;
        self.index_charge.resize(self.index.memory_bytes() + all.capacity() * run_bytes)
    }

    pub fn find_repeats(mut self) -> Result<Vec<RepeatedRows>, QueryError> {
        // Half of the memory is for runs that are loaded in the order of their row groups, which opens each of these
        // once for all its streams. The merge loads the others.
        let max_loaded = max_held_times(self.runs.rows) / 2;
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
        self.runs.compare_lines()
    }
}

impl ComparedRuns<'_> {
    /// Holds the fingerprints of a time from the first run that has it to the last.
    fn compare_lines(&mut self) -> Result<Vec<RepeatedRows>, QueryError> {
        let mut repeats = Vec::new();
        let mut seen: HashMap<(u64, i64), hashbrown::HashSet<u128>> = HashMap::new();
        let mut seen_rows = 0;
        let mut charge = self.rows.budget.charge();

        for ComparedRun { stored, stream_key, cache_key, shared, .. } in &self.all {
            let mut rows = HashSet::new();
            if !shared.is_empty() {
                self.rows.budget.check()?;
                let times: Vec<i64> = shared.iter().map(|(time, _)| *time).collect();
                for (time, hash) in self.reader.read_rows(stored, &times)? {
                    if seen.entry((*stream_key, time)).or_default().insert(hash) {
                        seen_rows += 1;
                    } else {
                        rows.insert((time, hash));
                    }
                }
                charge.resize(seen.allocation_size() + (seen_rows + 2 * seen.len()) * ENTRY_BYTES)?;
                for (time, _) in shared.iter().filter(|(_, is_last)| *is_last) {
                    seen_rows -= seen.remove(&(*stream_key, *time)).map_or(0, |hashes| hashes.len());
                }
            }

            if !rows.is_empty() {
                let StoredRun { range_index, run } = stored;
                repeats.push(RepeatedRows {
                    range_index: *range_index,
                    group: run.group,
                    stream_key: *stream_key,
                    rows,
                });
            } else if let Some(key) = cache_key {
                self.rows.backends.object_readers.disjoint_runs.insert(*key, ());
            }
        }
        Ok(repeats)
    }

    fn update_charge(&mut self) -> Result<(), QueryError> {
        self.charge.resize(self.held_times * size_of::<i64>() + self.shared_times * ENTRY_BYTES)
    }
}

impl TimeMerge for ComparedRuns<'_> {
    fn read_times(&mut self, run: usize, range: TimeRange) -> Result<Vec<i64>, QueryError> {
        self.rows.budget.check()?;
        self.reader.read_times(&self.all[run].stored, range)
    }

    fn resize_held(&mut self, before: usize, after: usize) -> Result<(), QueryError> {
        self.held_times = self.held_times - before + after;
        self.update_charge()
    }

    fn add_shared(&mut self, time: i64, runs: &[usize]) -> Result<(), QueryError> {
        // The runs of a range are consecutive, so the first run is of another range if any earlier one is.
        let first = &self.all[runs[0]];
        let is_open = |run: &usize| self.all[*run].cache_key.is_some() && self.all[*run].may_repeat(first);
        let Some(last) = runs[1..].iter().rposition(is_open) else { return Ok(()) };

        let runs = &runs[..last + 2];
        for (position, run) in runs.iter().enumerate() {
            self.all[*run].shared.push((time, position + 1 == runs.len()));
        }
        self.shared_times += runs.len();
        self.update_charge()
    }
}

fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
