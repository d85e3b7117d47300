//! The rows of heads that a tail has passed. Objects do not say which log entry brought a row, so after a flush only
//! this tells old rows from new ones.
//!
//! The latest rows have fingerprints. Of earlier ones, only the number and the time range are kept.

use control::catalog::Catalog;
use model::{ByteSize, LogPage, MemoryReservation, QueryMemory, ShardId, TimeRange};
use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

/// The most memory for fingerprints. It is held as long as the tail is open, so it is also at most one part in
/// [`MEMORY_LIMIT_DIVISOR`] of the tail's limit.
const MAX_FINGERPRINT_BYTES: usize = 4 << 20;
const MEMORY_LIMIT_DIVISOR: usize = 128;
/// What a fingerprint takes in a hash set and a list.
pub const BYTES_PER_FINGERPRINT: usize = 32;
/// Fingerprints are forgotten a run at a time.
const MAX_RUN_ROWS: usize = 256;

/// The log entries `after < index <= through` of a shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogEntries {
    pub shard: ShardId,
    pub after: u64,
    pub through: u64,
}

/// Passed rows without fingerprints.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ForgottenRows {
    /// There are at least this many.
    pub count: u64,
    /// All are within this range.
    pub times: TimeRange,
}

/// Rows that were recorded one after the other.
struct RowRun {
    /// `None` for rows that were read from objects.
    entries: Option<LogEntries>,
    times: TimeRange,
    fingerprints: Vec<u64>,
}

pub struct SeenRows {
    fingerprints: HashSet<u64>,
    /// The same fingerprints, oldest first.
    runs: VecDeque<RowRun>,
    /// Only those that were not flushed yet.
    forgotten: Vec<(LogEntries, ForgottenRows)>,
    memory: MemoryReservation,
}

/// Returns a hash of the stream, time, line and metadata of each row.
pub fn row_fingerprints(page: &LogPage) -> impl Iterator<Item = u64> {
    let stream = page.labels.id().0;
    (0..page.len()).map(move |row| (stream ^ page.line_hash(row)) as u64 ^ page.times[row] as u64)
}

impl LogEntries {
    fn is_flushed(self, catalog: &Catalog) -> bool {
        self.through <= catalog.shard(self.shard).through
    }

    /// Whether a flush has ended within these entries. It is unknown how many of their rows are on each side.
    fn is_split(self, catalog: &Catalog) -> bool {
        self.after < catalog.shard(self.shard).through && !self.is_flushed(catalog)
    }
}

impl ForgottenRows {
    pub const NONE: ForgottenRows = ForgottenRows { count: 0, times: TimeRange::EMPTY };

    pub fn add(&mut self, count: u64, times: TimeRange) {
        self.count += count;
        self.times = self.times.union(times);
    }
}

impl SeenRows {
    pub fn new(account: &Arc<QueryMemory>) -> SeenRows {
        let memory = MemoryReservation::new(account);
        SeenRows { fingerprints: HashSet::new(), runs: VecDeque::new(), forgotten: Vec::new(), memory }
    }

    pub fn contains(&self, fingerprint: u64) -> bool {
        self.fingerprints.contains(&fingerprint)
    }

    /// Returns how many fingerprints fit into the memory for them.
    pub fn capacity(&self) -> usize {
        self.max_bytes() / BYTES_PER_FINGERPRINT
    }

    /// Records a page of a head, and returns its rows that were not seen before. `passed` is the cursor's catalog.
    pub fn record_page(&mut self, entries: LogEntries, page: &LogPage, passed: &Catalog) -> Vec<usize> {
        let mut new_rows = Vec::new();
        for (row, fingerprint) in row_fingerprints(page).enumerate() {
            if let Some(run) = self.insert(Some(entries), fingerprint) {
                run.times.include(page.times[row]);
                new_rows.push(row);
            }
        }
        self.shrink(passed);
        new_rows
    }

    /// Records rows of objects, in case an agent sends them again.
    pub fn record_stored(&mut self, fingerprints: Vec<u64>, passed: &Catalog) {
        for fingerprint in fingerprints {
            self.insert(None, fingerprint);
        }
        self.shrink(passed);
    }

    /// Returns the forgotten rows of some shards that were flushed between the catalogs `passed` and `newer`.
    pub fn forgotten_between(
        &self,
        passed: &Catalog,
        newer: &Catalog,
        is_wanted: impl Fn(ShardId) -> bool,
    ) -> ForgottenRows {
        let mut all = ForgottenRows::NONE;
        for &(entries, ForgottenRows { count, times }) in &self.forgotten {
            if !is_wanted(entries.shard) {
                continue;
            }
            if entries.is_split(passed) || entries.is_split(newer) {
                all.add(0, times);
            } else if entries.is_flushed(newer) {
                all.add(count, times);
            }
        }
        all
    }

    /// Must be called when the cursor has passed all objects of a catalog.
    pub fn discard_flushed_counts(&mut self, passed: &Catalog) {
        self.forgotten.retain(|(entries, _)| !entries.is_flushed(passed));
    }

    /// Returns the run that has got the fingerprint, or `None` if it is known.
    fn insert(&mut self, entries: Option<LogEntries>, fingerprint: u64) -> Option<&mut RowRun> {
        if !self.fingerprints.insert(fingerprint) {
            return None;
        }
        if self.runs.back().is_none_or(|run| run.entries != entries || run.fingerprints.len() == MAX_RUN_ROWS) {
            self.runs.push_back(RowRun { entries, times: TimeRange::EMPTY, fingerprints: Vec::new() });
        }
        let run = self.runs.back_mut()?;
        run.fingerprints.push(fingerprint);
        Some(run)
    }

    fn max_bytes(&self) -> usize {
        MAX_FINGERPRINT_BYTES.min(ByteSize(self.memory.account().limit()).as_usize() / MEMORY_LIMIT_DIVISOR)
    }

    /// Forgets fingerprints until the rest is within its limit, and the account has room for it.
    fn shrink(&mut self, passed: &Catalog) {
        loop {
            let fingerprint_bytes =
                self.fingerprints.len() * BYTES_PER_FINGERPRINT + self.runs.len() * size_of::<RowRun>();
            let all_bytes = fingerprint_bytes + size_of_val(&self.forgotten[..]);
            let fits = fingerprint_bytes <= self.max_bytes() && self.memory.resize(all_bytes).is_ok();
            if fits || !self.forget_oldest_run(passed) {
                break;
            }
        }
        self.fingerprints.shrink_to(2 * self.fingerprints.len());
    }

    /// Returns false if there is no run. Split runs go last, because their rows may later be counted as dropped.
    fn forget_oldest_run(&mut self, passed: &Catalog) -> bool {
        let oldest = self.runs.iter().position(|run| run.entries.is_none_or(|entries| !entries.is_split(passed)));
        let Some(run) = self.runs.remove(oldest.unwrap_or(0)) else { return false };
        for fingerprint in &run.fingerprints {
            self.fingerprints.remove(fingerprint);
        }

        if let Some(entries) = run.entries.filter(|entries| !entries.is_flushed(passed)) {
            let count = run.fingerprints.len() as u64;
            match self.forgotten.last_mut() {
                Some((last, rows)) if *last == entries => rows.add(count, run.times),
                _ => self.forgotten.push((entries, ForgottenRows { count, times: run.times })),
            }
        }
        true
    }
}
