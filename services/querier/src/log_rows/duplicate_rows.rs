//! Finds log lines that are stored twice because an agent sent them again in another batch, so that queries count them
//! once.
//!
//! A row group has no duplicates, and neither has a head. So only streams that have rows in two row groups, or in a row
//! group and a head, with overlapping times are compared: first their times, then the lines with equal times. Row
//! groups never change, so pairs without common rows are remembered. Most streams arrive in order, which their spans in
//! whole objects show; only the others are indexed by row group.

use crate::error::{QueryError, in_object};
use crate::log_rows::ordered_pages::PendingObject;
use crate::log_rows::row_group_ranges::{RowGroupRange, select_row_groups};
use crate::log_rows::stream_index::StreamIndex;
use crate::object_cache::object_readers::ObjectOpener;
use crate::read_control::read_budget::MemoryCharge;
use eval::source::{PageIter, SourceError};
use hashbrown::HashMap;
use logs::{GroupTimes, LineSelection, StreamRun};
use model::{LogPage, Matcher, TimeRange};
use std::collections::{BTreeMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

/// The maximum number of ranges that cover a list of times.
const MAX_TIME_RANGES: i64 = 8;
/// Readers of this size fit into their cache, so only the rest counts as memory of the query.
const UNCHARGED_READER_BYTES: usize = 32 << 20;
const OBJECTS_PER_CHARGE: usize = 128;

/// The time, and a hash of stream, line and metadata.
type RowFingerprint = (i64, u128);

/// A range of one row group, with those of its rows that another row group has too.
pub struct RangeWithDuplicates {
    pub row_groups: RowGroupRange,
    pub duplicates: Arc<HashSet<RowFingerprint>>,
}

/// The names and times of objects whose rows a query takes from a rollup.
pub type SummedObjects = Arc<[(String, TimeRange)]>;

/// An index of the objects in which streams have rows.
pub struct StoredStreams<'s> {
    opener: ObjectOpener<'s>,
    row_groups: Vec<RowGroupRange>,
    range: TimeRange,
    spans: StreamIndex<StoredStream>,
    /// The streams of each range whose runs may overlap others, with their keys.
    unordered: BTreeMap<usize, HashMap<u32, u64>>,
    /// The newest time of all runs.
    newest: i64,
    group_times: GroupTimesCache,
    /// These, and the objects with the rows before `range`, are opened only for late rows of heads.
    summed: StreamIndex<SummedObjects>,
    older: Vec<PendingObject>,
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

impl<'s> StoredStreams<'s> {
    /// Indexes all rows of `group_ranges` within a range.
    fn new(
        opener: ObjectOpener<'s>,
        row_groups: Vec<RowGroupRange>,
        range: TimeRange,
    ) -> Result<StoredStreams<'s>, QueryError> {
        let mut spans = StreamIndex::new();
        let mut unordered: BTreeMap<usize, HashMap<u32, u64>> = BTreeMap::new();
        let mut newest = i64::MIN;
        let mut charge = opener.budget.charge();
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
            opener.budget.check()?;
        }
        Ok(StoredStreams {
            opener,
            row_groups,
            range,
            spans,
            unordered,
            newest,
            group_times: GroupTimesCache::default(),
            summed: StreamIndex::new(),
            older: Vec::new(),
            charge,
        })
    }

    /// Opens objects, and indexes their selected rows. Blocks.
    pub fn open(
        opener: ObjectOpener<'s>,
        objects: &[String],
        selection: &LineSelection,
    ) -> Result<StoredStreams<'s>, QueryError> {
        let row_groups = select_row_groups(opener, objects, selection)?;
        StoredStreams::new(opener, row_groups, selection.range)
    }

    /// Like [`Self::open`], for the row groups that period indexes have left. Charges the memory of the readers.
    pub fn open_groups(
        opener: ObjectOpener<'s>,
        objects: &[PendingObject],
        selection: &LineSelection,
    ) -> Result<StoredStreams<'s>, QueryError> {
        let mut row_groups = Vec::new();
        let mut reader_bytes = 0usize;
        let mut charge = opener.budget.charge();
        for some in objects.chunks(OBJECTS_PER_CHARGE) {
            let names: Vec<String> = some.iter().map(|object| object.name.clone()).collect();
            for opened in select_row_groups(opener, &names, selection)? {
                reader_bytes += opened.reader.memory_bytes();
                let object = some.iter().find(|object| *object.name == *opened.name);
                row_groups.extend(opened.keep_groups(object.and_then(|object| object.groups.as_deref())));
            }
            charge.resize(reader_bytes.saturating_sub(UNCHARGED_READER_BYTES))?;
        }

        let mut stored = StoredStreams::new(opener, row_groups, selection.range)?;
        charge.release();
        stored.charge.add(reader_bytes.saturating_sub(UNCHARGED_READER_BYTES))?;
        Ok(stored)
    }

    /// Adds objects that may share rows only with heads.
    pub fn with_unopened(
        mut self,
        summed: StreamIndex<SummedObjects>,
        older: Vec<PendingObject>,
    ) -> Result<Self, QueryError> {
        self.charge.add(summed.memory_bytes())?;
        Ok(StoredStreams { summed, older, ..self })
    }

    /// Returns the rows that an earlier row group has too, by range and row group.
    fn find_duplicates(&mut self) -> Result<BTreeMap<(usize, usize), HashSet<RowFingerprint>>, QueryError> {
        let mut repeats: BTreeMap<(usize, usize), HashSet<RowFingerprint>> = BTreeMap::new();
        let mut runs = StreamIndex::new();
        let mut charge = self.opener.budget.charge();
        for (range_index, keys) in std::mem::take(&mut self.unordered) {
            let group_range = self.row_groups[range_index].clone();
            let mut wanted = vec![false; group_range.selected_streams.len()];
            keys.keys().for_each(|stream| wanted[*stream as usize] = true);
            for run in group_range.reader.runs(&wanted, self.range, group_range.groups()) {
                let key = keys[&run.stream];
                let own = StoredRun { range_index, run };
                for other in runs.overlapping(key, own.run.times) {
                    self.opener.budget.check()?;
                    let found = self.common_rows(&own, other)?;
                    if !found.is_empty() {
                        repeats.entry((range_index, own.run.group)).or_default().extend(found);
                    }
                }
                runs.add(key, own.run.times, own);
            }
            charge.resize(runs.memory_bytes())?;
        }
        Ok(repeats)
    }

    /// Separates row groups that have duplicates of rows in other row groups from those that have none. Call it once.
    pub fn split_duplicates(&mut self) -> Result<(Vec<RowGroupRange>, Vec<RangeWithDuplicates>), QueryError> {
        let repeats = self.find_duplicates()?;
        let mut clean = Vec::with_capacity(self.row_groups.len());
        let mut others = Vec::new();
        for (number, group_range) in self.row_groups.iter().enumerate() {
            let mut from = group_range.groups().start;
            for ((_, group), rows) in repeats.range((number, 0)..(number + 1, 0)) {
                clean.extend(group_range.intersect_groups(from..*group));
                let own = group_range.intersect_groups(*group..group + 1);
                others.extend(
                    own.map(|row_groups| RangeWithDuplicates { row_groups, duplicates: Arc::new(rows.clone()) }),
                );
                from = group + 1;
            }
            clean.extend(group_range.intersect_groups(from..group_range.groups().end));
        }
        Ok((clean, others))
    }

    /// Returns the rows that two runs of a stream have in common.
    fn common_rows(&mut self, one: &StoredRun, other: &StoredRun) -> Result<HashSet<RowFingerprint>, QueryError> {
        let mut key = DefaultHasher::new();
        self.opener.tenant.hash(&mut key);
        for StoredRun { range_index, run } in [one, other] {
            (&self.row_groups[*range_index].name, run.group, run.stream).hash(&mut key);
        }
        let key = key.finish();
        if self.opener.readers.disjoint_runs.get(&key).is_some() {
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
            self.opener.readers.disjoint_runs.insert(key, ());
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
        let summed = self.summed.overlapping(key, range).flat_map(|objects| objects.iter());
        let older: &[PendingObject] = if range.min < self.range.min { &self.older } else { &[] };
        let older = older.iter().filter(|own| own.times.overlaps(range)).map(|own| (&own.name, own.times));
        let objects = summed.map(|(name, times)| (name, *times)).chain(older);
        let objects = objects.filter(|(_, times)| page.times.iter().any(|time| times.contains(*time)));
        let objects: Vec<String> = objects.map(|(name, _)| name.clone()).collect();
        if objects.is_empty() {
            return Ok(page);
        }

        let matchers = page.labels.iter().map(|(name, value)| Matcher::equal(name, value)).collect();
        let selection = LineSelection { matchers, range, ..LineSelection::all() };
        StoredStreams::open(self.opener, &objects, &selection)?.remove_stored(page)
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

pub fn remove_rows_from_pages<'a>(repeats: Arc<HashSet<RowFingerprint>>, pages: PageIter<'a>) -> PageIter<'a> {
    Box::new(pages.map(move |page| page.map(|page| remove_rows(page, &repeats))))
}

/// Removes rows from pages of heads that objects have too.
pub fn remove_stored_from_pages<'a>(mut stored: StoredStreams<'a>, heads: PageIter<'a>) -> PageIter<'a> {
    Box::new(heads.map(move |page| stored.remove_stored(page?).map_err(SourceError::from)))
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
