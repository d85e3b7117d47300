//! Finds log lines that are stored twice because an agent sent them again in another batch, so that queries count them
//! once.
//!
//! A row group has no duplicates, and neither has a head. So only streams that have rows in two row groups, or in a row
//! group and a head, with overlapping times are compared: first their times, then the lines with equal times. Most
//! streams arrive in order, which their spans in whole objects show; only the others go to `repeated_runs`.

use crate::error::QueryError;
use crate::log_rows::pending_object::PendingObject;
use crate::log_rows::repeated_runs::{RepeatedRows, RunComparison, max_held_times};
use crate::log_rows::row_group_ranges::{RowGroupRange, select_row_groups};
use crate::log_rows::stored_runs::{RowFingerprint, RunReader, StoredRun, row_fingerprint};
use crate::log_rows::stream_index::StreamIndex;
use crate::read_control::read_budget::MemoryCharge;
use crate::rows::tenant_rows::TenantRows;
use hashbrown::HashMap;
use hashbrown::hash_map::Entry;
use log_columns::{ReadFailed, StoredRows};
use logs::LineSelection;
use model::{LogPage, Matcher, TimeRange};
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

/// What a run takes in a `RunTimesCache` beside its times.
const CACHED_RUN_BYTES: usize = 96;

/// The rows of a row group that an earlier one has too.
#[derive(Default)]
pub struct DuplicateRows {
    rows: HashSet<RowFingerprint>,
    /// Their times, by the key of their stream.
    times: HashMap<u64, hashbrown::HashSet<i64>>,
}

impl DuplicateRows {
    fn add(&mut self, stream_key: u64, rows: HashSet<RowFingerprint>) {
        self.times.entry(stream_key).or_default().extend(rows.iter().map(|(time, _)| *time));
        self.rows.extend(rows);
    }

    /// Returns their positions in a batch with exact times. It builds only lines that have the time of a duplicate.
    pub fn find_rows(&self, batch: &mut dyn StoredRows) -> Result<Vec<u32>, ReadFailed> {
        let Some(times) = self.times.get(&logs::stream_key(batch.labels().as_packed())) else { return Ok(Vec::new()) };
        let all = 0..batch.times().len() as u32;
        let candidates: Vec<u32> = all.filter(|row| times.contains(&batch.times()[*row as usize])).collect();
        if candidates.is_empty() {
            return Ok(candidates);
        }

        // Fingerprints are of rows as they are stored. `read_rows` would add their levels.
        let lines = batch.read_lines(&candidates)?;
        let metadata = batch.read_metadata(&candidates)?;
        let mut page = LogPage::new(batch.labels().clone());
        for ((row, code), metadata) in candidates.iter().zip(&lines.codes).zip(metadata) {
            page.push(batch.times()[*row as usize], lines.get(*code), metadata);
        }

        let stream = page.labels.id().0;
        let found = (0..page.len()).filter(|row| self.rows.contains(&row_fingerprint(stream, &page, *row)));
        Ok(found.map(|row| candidates[row]).collect())
    }
}

/// The names and times of objects whose rows a query takes from a rollup.
pub type SummedObjects = Arc<[(String, TimeRange)]>;

/// Objects that are not compared with others, but may have lines that a head has too. They are opened only for those.
#[derive(Default)]
pub struct UnopenedObjects {
    pub summed: StreamIndex<SummedObjects>,
    /// The objects with the rows before those of the open ones.
    pub older: Vec<PendingObject>,
}

/// An index of the objects in which streams have rows.
pub struct StoredStreams {
    rows: TenantRows,
    reader: RunReader,
    range: TimeRange,
    spans: StreamIndex<StoredStream>,
    /// The streams of each range whose runs may overlap others.
    unordered: BTreeMap<usize, HashMap<u32, UnorderedStream>>,
    /// The newest time of all runs.
    newest: i64,
    run_times: RunTimesCache,
    unopened: UnopenedObjects,
    skipped_ranges: usize,
    charge: MemoryCharge,
}

/// A stream by its number in one of the ranges.
#[derive(Clone, Copy)]
struct StoredStream {
    range_index: usize,
    stream: u32,
    is_ordered: bool,
}

/// A stream whose runs may overlap others.
struct UnorderedStream {
    key: u64,
    /// Whether its runs in this range have no rows in common.
    is_unique_in_range: bool,
}

/// The distinct times of the runs that the pages of heads overlap, by range, row group and stream. A run is decoded as
/// a whole when a second page needs it: lines out of order make each page overlap the same runs.
#[derive(Default)]
struct RunTimesCache {
    runs: HashMap<(usize, usize, u32), Option<Vec<i64>>>,
    held_times: usize,
}

impl StoredStreams {
    /// Indexes all rows of `row_groups` within a range.
    pub fn new(
        rows: &TenantRows,
        row_groups: Vec<RowGroupRange>,
        range: TimeRange,
    ) -> Result<StoredStreams, QueryError> {
        let mut spans = StreamIndex::default();
        let mut unordered: BTreeMap<usize, HashMap<u32, UnorderedStream>> = BTreeMap::new();
        let mut newest = i64::MIN;
        let mut charge = rows.budget.charge();
        for (range_index, group_range) in row_groups.iter().enumerate() {
            for (stream, span) in
                group_range.reader.stream_spans(&group_range.selected_streams, range, group_range.groups())
            {
                let key = group_range.reader.stream_key(stream);
                let own = StoredStream { range_index, stream, is_ordered: span.is_ordered };
                let others: Vec<StoredStream> = spans.overlapping(key, span.times).copied().collect();
                if !span.is_ordered || !others.is_empty() {
                    for StoredStream { range_index, stream, is_ordered } in others.into_iter().chain([own]) {
                        let compared = UnorderedStream { key, is_unique_in_range: is_ordered };
                        unordered.entry(range_index).or_default().insert(stream, compared);
                    }
                }
                spans.add(key, span.times, own);
                newest = newest.max(span.times.max);
            }
            charge.resize(spans.memory_bytes())?;
            rows.budget.check()?;
        }
        Ok(StoredStreams {
            rows: rows.clone(),
            reader: RunReader::new(row_groups),
            range,
            spans,
            unordered,
            newest,
            run_times: RunTimesCache::default(),
            unopened: UnopenedObjects::default(),
            skipped_ranges: 0,
            charge,
        })
    }

    /// The first ranges are not read. They only tell which rows of the others are repeats.
    pub fn skip_ranges(self, skipped_ranges: usize) -> StoredStreams {
        StoredStreams { skipped_ranges, ..self }
    }

    pub fn with_unopened(mut self, unopened: UnopenedObjects) -> Result<StoredStreams, QueryError> {
        self.charge.add(unopened.summed.memory_bytes())?;
        Ok(StoredStreams { unopened, ..self })
    }

    /// Returns the rows that an earlier row group has too, by range and row group.
    fn find_duplicates(&mut self) -> Result<BTreeMap<(usize, usize), DuplicateRows>, QueryError> {
        let mut repeats: BTreeMap<(usize, usize), DuplicateRows> = BTreeMap::new();
        let mut unordered = Vec::new();
        for (range_index, streams) in std::mem::take(&mut self.unordered) {
            unordered.push((range_index, self.reader.row_groups[range_index].clone(), streams));
        }

        let mut comparison = RunComparison::new(&self.rows, &mut self.reader, self.skipped_ranges);
        for (range_index, group_range, streams) in unordered {
            let mut wanted = vec![false; group_range.selected_streams.len()];
            for stream in streams.keys() {
                wanted[*stream as usize] = true;
            }
            for run in group_range.reader.runs(&wanted, self.range, group_range.groups()) {
                let UnorderedStream { key, is_unique_in_range } = streams[&run.stream];
                comparison.add_run(StoredRun { range_index, run }, key, is_unique_in_range)?;
            }
            self.rows.budget.check()?;
        }

        for RepeatedRows { range_index, group, stream_key, rows } in comparison.find_repeats()? {
            repeats.entry((range_index, group)).or_default().add(stream_key, rows);
        }
        Ok(repeats)
    }

    /// Returns all row groups in order. One that repeats rows of an earlier one is a range of its own. Call it once.
    pub fn split_duplicates(&mut self) -> Result<Vec<(RowGroupRange, Option<DuplicateRows>)>, QueryError> {
        let mut repeats = self.find_duplicates()?;
        let mut all = Vec::with_capacity(self.reader.row_groups.len());
        for (number, range) in self.reader.row_groups.iter().enumerate().skip(self.skipped_ranges) {
            let key = |group: usize| Some((number, group)).filter(|key| repeats.contains_key(key));
            let keys: Vec<_> = range.groups().map(key).collect();
            for (key, part) in range.split_by(&keys) {
                all.push((part, key.and_then(|key| repeats.remove(&key))));
            }
        }
        Ok(all)
    }

    /// Returns those of some sorted times that a run has too.
    fn find_common_times(&mut self, stored: &StoredRun, times: &[i64]) -> Result<Vec<i64>, QueryError> {
        let times = times_within(times, stored.run.times);
        let (Some(first), Some(last)) = (times.first(), times.last()) else { return Ok(Vec::new()) };
        let range = TimeRange::new(*first, *last);

        let cache = &mut self.run_times;
        match cache.runs.entry((stored.range_index, stored.run.group, stored.run.stream)) {
            Entry::Occupied(known) => {
                let known = known.into_mut();
                if known.is_none() && cache.held_times < max_held_times(&self.rows) {
                    let mut all = self.reader.read_times(stored, stored.run.times)?;
                    all.dedup();
                    all.shrink_to_fit();
                    cache.held_times += all.len();
                    self.charge.add(size_of_val(&all[..]))?;
                    *known = Some(all);
                }
                if let Some(all) = known {
                    return Ok(common_times(times_within(all, range), times));
                }
            }
            Entry::Vacant(unknown) => {
                self.charge.add(CACHED_RUN_BYTES)?;
                unknown.insert(None);
            }
        }
        Ok(common_times(times, &self.reader.read_times(stored, range)?))
    }

    /// Returns the runs of a stream that overlap some times.
    fn overlapping_runs(&self, key: u64, times: TimeRange) -> Vec<StoredRun> {
        let mut all = Vec::new();
        for &StoredStream { range_index, stream, .. } in self.spans.overlapping(key, times) {
            let group_range = &self.reader.row_groups[range_index];
            all.extend(
                group_range
                    .reader
                    .runs_of_stream(stream, times, group_range.groups())
                    .map(|run| StoredRun { range_index, run }),
            );
        }
        all
    }

    /// Removes rows from a head's page that objects have too.
    pub fn remove_stored(&mut self, page: LogPage) -> Result<LogPage, QueryError> {
        let key = logs::stream_key(page.labels.as_packed());
        let times = page.times.iter().fold(TimeRange::EMPTY, |all, time| all.union(TimeRange::new(*time, *time)));
        let page = self.remove_unopened(page, key, times)?;
        if times.min > self.newest {
            return Ok(page);
        }

        let overlapping = self.overlapping_runs(key, times);
        let mut own = page.times.clone();
        own.sort_unstable();
        own.dedup();
        let mut stored = HashSet::new();
        for other in &overlapping {
            let times = self.find_common_times(other, &own)?;
            if !times.is_empty() {
                stored.extend(self.reader.read_rows(other, &times)?);
            }
        }
        Ok(remove_rows(page, &stored))
    }

    fn remove_unopened(&self, page: LogPage, key: u64, range: TimeRange) -> Result<LogPage, QueryError> {
        let summed = self.unopened.summed.overlapping(key, range).flat_map(|objects| objects.iter());
        let older: &[PendingObject] = if range.min < self.range.min { &self.unopened.older } else { &[] };
        let older = older.iter().filter(|own| own.times.overlaps(range)).map(|own| (&own.name, own.times));
        let objects = summed.map(|(name, times)| (name, *times)).chain(older);
        let objects = objects.filter(|(_, times)| page.times.iter().any(|time| times.contains(*time)));
        let objects: Vec<String> = objects.map(|(name, _)| name.clone()).collect();
        if objects.is_empty() {
            return Ok(page);
        }

        let matchers = page.labels.iter().map(|(name, value)| Matcher::equal(name, value)).collect();
        let selection = LineSelection { matchers, range, ..LineSelection::all() };
        let row_groups = select_row_groups(self.rows.opener(), &objects, &selection)?;
        StoredStreams::new(&self.rows, row_groups, range)?.remove_stored(page)
    }
}

/// Returns the times that two sorted lists have in common, each once.
fn common_times(one: &[i64], other: &[i64]) -> Vec<i64> {
    let mut found = Vec::new();
    let mut rest = other;
    for time in one {
        rest = &rest[rest.partition_point(|other| other < time)..];
        match rest.first() {
            Some(first) if first == time && found.last() != Some(time) => found.push(*time),
            Some(_) => {}
            None => break,
        }
    }
    found
}

fn times_within(sorted: &[i64], range: TimeRange) -> &[i64] {
    let later = &sorted[sorted.partition_point(|time| *time < range.min)..];
    &later[..later.partition_point(|time| *time <= range.max)]
}

fn remove_rows(page: LogPage, repeats: &HashSet<RowFingerprint>) -> LogPage {
    if repeats.is_empty() {
        return page;
    }
    let stream = page.labels.id().0;
    let left: Vec<usize> =
        (0..page.len()).filter(|row| !repeats.contains(&row_fingerprint(stream, &page, *row))).collect();
    if left.len() == page.len() { page } else { page.select_rows(left) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_times_are_found() {
        let check = |one: &[i64], other: &[i64], want: &[i64]| {
            assert_eq!(
                (&common_times(one, other)[..], &common_times(other, one)[..]),
                (want, want),
                "{one:?} {other:?}"
            );
        };
        check(&[], &[1], &[]);
        check(&[1, 3, 5], &[2, 4, 6], &[]);
        check(&[1, 3, 3, 5], &[0, 3, 4, 5, 5, 9], &[3, 5]);
        check(&[7], &[1, 7], &[7]);
    }
}
