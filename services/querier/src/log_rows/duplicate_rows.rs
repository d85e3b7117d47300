//! Finds log lines that are stored twice because an agent sent them again in another batch, so that queries count them
//! once.
//!
//! A row group has no duplicates, and neither has a head. So only streams that have rows in two row groups, or in a row
//! group and a head, with overlapping times are compared: first their times, then the lines with equal times. Row
//! groups never change, so pairs without common rows are remembered. Most streams arrive in order, which their spans in
//! whole objects show; only the others are indexed by row group.

use crate::error::{QueryError, in_object};
use crate::log_rows::pending_object::PendingObject;
use crate::log_rows::row_group_ranges::{RowGroupRange, select_row_groups};
use crate::log_rows::stream_index::StreamIndex;
use crate::read_control::read_budget::MemoryCharge;
use crate::rows::tenant_rows::TenantRows;
use hashbrown::HashMap;
use log_columns::{ReadFailed, StoredRows};
use logs::{GroupTimes, LineSelection, StreamRun};
use model::{LogPage, Matcher, TimeRange};
use std::collections::{BTreeMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

/// The maximum number of ranges that cover a list of times.
const MAX_TIME_RANGES: i64 = 8;

/// The time, and a hash of stream, line and metadata.
type RowFingerprint = (i64, u128);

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
    row_groups: Vec<RowGroupRange>,
    range: TimeRange,
    spans: StreamIndex<StoredStream>,
    /// The streams of each range whose runs may overlap others, with their keys.
    unordered: BTreeMap<usize, HashMap<u32, u64>>,
    /// The newest time of all runs.
    newest: i64,
    group_times: GroupTimesCache,
    unopened: UnopenedObjects,
    charge: MemoryCharge,
}

/// A stream by its number in one of the ranges.
#[derive(Clone, Copy)]
struct StoredStream {
    range_index: usize,
    stream: u32,
}

struct StoredRun {
    range_index: usize,
    run: StreamRun,
}

/// The times of the row group that was read last, for each side of a comparison.
#[derive(Default)]
struct GroupTimesCache([Option<(usize, usize, GroupTimes)>; 2]);

fn row_fingerprint(stream: u128, page: &LogPage, row: usize) -> RowFingerprint {
    (page.times[row], stream ^ page.line_hash(row))
}

impl StoredStreams {
    /// Indexes all rows of `row_groups` within a range.
    pub fn new(
        rows: &TenantRows,
        row_groups: Vec<RowGroupRange>,
        range: TimeRange,
    ) -> Result<StoredStreams, QueryError> {
        let mut spans = StreamIndex::default();
        let mut unordered: BTreeMap<usize, HashMap<u32, u64>> = BTreeMap::new();
        let mut newest = i64::MIN;
        let mut charge = rows.budget.charge();
        for (range_index, group_range) in row_groups.iter().enumerate() {
            for (stream, span) in
                group_range.reader.stream_spans(&group_range.selected_streams, range, group_range.groups())
            {
                let key = group_range.reader.stream_key(stream);
                let own = StoredStream { range_index, stream };
                let others: Vec<StoredStream> = spans.overlapping(key, span.times).copied().collect();
                if !span.is_ordered || !others.is_empty() {
                    for StoredStream { range_index, stream } in others.into_iter().chain([own]) {
                        unordered.entry(range_index).or_default().insert(stream, key);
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
            row_groups,
            range,
            spans,
            unordered,
            newest,
            group_times: GroupTimesCache::default(),
            unopened: UnopenedObjects::default(),
            charge,
        })
    }

    pub fn with_unopened(mut self, unopened: UnopenedObjects) -> Result<StoredStreams, QueryError> {
        self.charge.add(unopened.summed.memory_bytes())?;
        Ok(StoredStreams { unopened, ..self })
    }

    /// Returns the rows that an earlier row group has too, by range and row group.
    fn find_duplicates(&mut self) -> Result<BTreeMap<(usize, usize), DuplicateRows>, QueryError> {
        let mut repeats: BTreeMap<(usize, usize), DuplicateRows> = BTreeMap::new();
        let mut runs = StreamIndex::default();
        let mut charge = self.rows.budget.charge();
        for (range_index, keys) in std::mem::take(&mut self.unordered) {
            let group_range = self.row_groups[range_index].clone();
            let mut wanted = vec![false; group_range.selected_streams.len()];
            keys.keys().for_each(|stream| wanted[*stream as usize] = true);
            for run in group_range.reader.runs(&wanted, self.range, group_range.groups()) {
                let key = keys[&run.stream];
                let own = StoredRun { range_index, run };
                for other in runs.overlapping(key, own.run.times) {
                    self.rows.budget.check()?;
                    let found = self.common_rows(&own, other)?;
                    if !found.is_empty() {
                        repeats.entry((range_index, own.run.group)).or_default().add(key, found);
                    }
                }
                runs.add(key, own.run.times, own);
            }
            charge.resize(runs.memory_bytes())?;
        }
        Ok(repeats)
    }

    /// Returns all row groups in order. One that repeats rows of an earlier one is a range of its own. Call it once.
    pub fn split_duplicates(&mut self) -> Result<Vec<(RowGroupRange, Option<DuplicateRows>)>, QueryError> {
        let mut repeats = self.find_duplicates()?;
        let mut all = Vec::with_capacity(self.row_groups.len());
        for (number, range) in self.row_groups.iter().enumerate() {
            let key = |group: usize| Some((number, group)).filter(|key| repeats.contains_key(key));
            let keys: Vec<_> = range.groups().map(key).collect();
            for (key, part) in range.split_by(&keys) {
                all.push((part, key.and_then(|key| repeats.remove(&key))));
            }
        }
        Ok(all)
    }

    /// Returns the rows that two runs of a stream have in common.
    fn common_rows(&mut self, one: &StoredRun, other: &StoredRun) -> Result<HashSet<RowFingerprint>, QueryError> {
        let mut key = DefaultHasher::new();
        self.rows.tenant.hash(&mut key);
        for StoredRun { range_index, run } in [one, other] {
            (&self.row_groups[*range_index].name, run.group, run.stream).hash(&mut key);
        }
        let key = key.finish();
        if self.rows.backends.object_readers.disjoint_runs.get(&key).is_some() {
            return Ok(HashSet::new());
        }
        let shared = one.run.times.intersect(other.run.times);
        let times = common_times(&self.times(0, one, shared)?, &self.times(1, other, shared)?);
        let mut found = HashSet::new();
        if !times.is_empty() {
            found = self.run_rows(other, &times)?;
            let own = self.run_rows(one, &times)?;
            found.retain(|row| own.contains(row));
        }
        if found.is_empty() {
            self.rows.backends.object_readers.disjoint_runs.insert(key, ());
        }
        Ok(found)
    }

    /// Returns the times of a run within a range.
    fn times(&mut self, side: usize, stored: &StoredRun, range: TimeRange) -> Result<Vec<i64>, QueryError> {
        let StoredRun { range_index, run } = stored;
        let RowGroupRange { name, reader, .. } = &self.row_groups[*range_index];
        let opened = &mut self.group_times.0[side];
        let times = match opened {
            Some((of, group, times)) if (*of, *group) == (*range_index, run.group) => times,
            _ => {
                &mut opened.insert((*range_index, run.group, reader.open_times(run.group).map_err(in_object(name))?)).2
            }
        };
        times.times_within(run, range).map_err(in_object(name))
    }

    /// Returns the rows of a run at some times.
    fn run_rows(&self, stored: &StoredRun, times: &[i64]) -> Result<HashSet<RowFingerprint>, QueryError> {
        let StoredRun { range_index, run } = stored;
        let RowGroupRange { name, reader, .. } = &self.row_groups[*range_index];
        let mut rows = HashSet::new();
        for page in cover_times(times).flat_map(|range| reader.run_pages(run, range)) {
            let page = page.map_err(in_object(name))?;
            let stream = page.labels.id().0;
            let wanted = (0..page.len()).filter(|row| times.binary_search(&page.times[*row]).is_ok());
            rows.extend(wanted.map(|row| row_fingerprint(stream, &page, row)));
        }
        Ok(rows)
    }

    /// Returns the runs of a stream that overlap some times.
    fn overlapping_runs(&self, key: u64, times: TimeRange) -> Vec<StoredRun> {
        let mut all = Vec::new();
        for &StoredStream { range_index, stream } in self.spans.overlapping(key, times) {
            let group_range = &self.row_groups[range_index];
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
        let mut stored = HashSet::new();
        for other in &overlapping {
            let times = common_times(&own, &self.times(0, other, times.intersect(other.run.times))?);
            if !times.is_empty() {
                stored.extend(self.run_rows(other, &times)?);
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

/// Returns a few ranges that cover sorted times without the widest gaps, because a late row may be far from all others.
fn cover_times(times: &[i64]) -> impl Iterator<Item = TimeRange> {
    let all = times.first().zip(times.last()).map_or(0, |(first, last)| last.saturating_sub(*first));
    let near = times.chunk_by(move |a, b| b.saturating_sub(*a) <= all / MAX_TIME_RANGES);
    near.map(|near| TimeRange::new(near[0], near[near.len() - 1]))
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

    #[test]
    fn a_distant_time_gets_its_own_range() {
        let check = |times: &[i64], want: &[(i64, i64)]| {
            let found: Vec<(i64, i64)> = cover_times(times).map(|range| (range.min, range.max)).collect();
            assert_eq!(found, want);
        };
        check(&[], &[]);
        check(&[5], &[(5, 5)]);
        check(&[1, 1000, 1001, 1005, 1010], &[(1, 1), (1000, 1010)]);
        check(&[i64::MIN, i64::MAX], &[(i64::MIN, i64::MIN), (i64::MAX, i64::MAX)]);
    }
}
