//! The index from trace ids to row groups. It is sorted by hash and cut into buckets, so a lookup reads one bucket.
//!
//! Buckets have a fixed number of entries, not a fixed range of hashes, so that chosen ids cannot make one of them large.

use crate::broken_encoder::is_broken;
use crate::error::{TraceStoreError, require};
use block::EncodingForm;
use block::codecs::{frame, ints};
use encoding::cursor::ByteCursor;
use encoding::varint;
use spans::TraceId;
use std::ops::Range;

/// An entry has the upper 40 bits of a hash, and the number of a row group in these bits.
const GROUP_BITS: u32 = 24;
pub const MAX_ROW_GROUPS: usize = 1 << GROUP_BITS;
/// About 4 KiB.
pub const BUCKET_ENTRIES: usize = 1024;

/// Where a bucket is stored, and what it begins with.
#[derive(Debug, Clone)]
pub struct TraceBucket {
    pub first_hash: u64,
    pub entry_count: usize,
    pub range: Range<u64>,
}

/// The row groups of all traces of a part, or of some. Ids are represented by 40 bits of a hash, so a trace can be
/// listed that is not there: of a million traces, one absent id in a million is.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TraceIndex {
    /// Sorted. Two traces of a row group can have the same entry.
    entries: Vec<u64>,
}

impl TraceIndex {
    /// Takes [`TraceId::stable_hash`] of each trace, for each row group.
    pub(crate) fn new<'h>(groups: impl Iterator<Item = &'h [u64]>) -> TraceIndex {
        let mut entries = Vec::new();
        for (group, hashes) in groups.enumerate() {
            entries.extend(hashes.iter().map(|hash| hash >> GROUP_BITS << GROUP_BITS | group as u64));
        }
        entries.sort_unstable();
        TraceIndex { entries }
    }

    pub fn hash_of(id: TraceId) -> u64 {
        id.stable_hash() >> GROUP_BITS
    }

    /// Returns the row groups that may have spans of a trace, ascending and distinct.
    pub fn row_groups_of(&self, id: TraceId) -> impl Iterator<Item = usize> {
        self.row_groups_of_hash(TraceIndex::hash_of(id))
    }

    /// Like `row_groups_of`, for the result of [`TraceIndex::hash_of`].
    pub fn row_groups_of_hash(&self, hash: u64) -> impl Iterator<Item = usize> {
        let first = self.entries.partition_point(|entry| entry >> GROUP_BITS < hash);
        let distinct = self.entries[first..].chunk_by(|a, b| a == b).map(|equal| split_entry(&equal[0]));
        distinct.take_while(move |(other, _)| *other == hash).map(|(_, group)| group)
    }

    /// Whether a row group is listed for the trace with this [`TraceId::stable_hash`].
    pub(crate) fn has_fragment(&self, stable_hash: u64, group: usize) -> bool {
        self.entries.binary_search(&(stable_hash >> GROUP_BITS << GROUP_BITS | group as u64)).is_ok()
    }

    /// Returns the hash and the row group of each fragment, sorted.
    pub fn entries(&self) -> impl ExactSizeIterator<Item = (u64, usize)> {
        self.entries.iter().map(split_entry)
    }

    pub fn memory_bytes(&self) -> usize {
        self.entries.capacity() * size_of::<u64>()
    }

    /// Returns the section and its buckets.
    pub(crate) fn encode(&self, form: EncodingForm) -> (Vec<u8>, Vec<TraceBucket>) {
        let pack_page = match form {
            EncodingForm::Compact => ints::pack_page,
            EncodingForm::Plain => ints::pack_plain_page,
        };
        let wrong_bit = u64::from(form == EncodingForm::Compact && is_broken("trace index"));

        let mut section = Vec::new();
        let mut buckets = Vec::new();
        for entries in self.entries.chunks(BUCKET_ENTRIES) {
            let start = section.len();
            let first_hash = entries[0] >> GROUP_BITS;
            let mut before = first_hash;
            let hashes = entries.iter().map(|entry| entry >> GROUP_BITS);
            let gaps: Vec<i64> = hashes.map(|hash| (hash - std::mem::replace(&mut before, hash)) as i64).collect();
            let groups: Vec<i64> = entries.iter().map(|entry| split_entry(entry).1 as i64).collect();
            varint::put_bytes(&mut section, &pack_page(&gaps));
            varint::put_bytes(&mut section, &pack_page(&groups));
            frame::seal(&mut section, start);
            let range = start as u64..section.len() as u64;
            buckets.push(TraceBucket { first_hash: first_hash ^ wrong_bit, entry_count: entries.len(), range });
        }
        (section, buckets)
    }

    /// Decodes consecutive buckets. `bytes` must be all of them.
    pub(crate) fn decode(bytes: &[u8], buckets: &[TraceBucket], groups: usize) -> Result<TraceIndex, TraceStoreError> {
        let mut entries = Vec::with_capacity(buckets.iter().map(|bucket| bucket.entry_count).sum());
        let mut frames = ByteCursor::new(bytes);
        for TraceBucket { first_hash, entry_count, range } in buckets {
            let cursor = &mut ByteCursor::new(frame::open(frames.read_slice((range.end - range.start) as usize)?)?);
            let gaps = read_page(cursor, *entry_count)?;
            let mut hash = *first_hash;
            for (gap, group) in gaps.into_iter().zip(read_page(cursor, *entry_count)?) {
                require((group as usize) < groups, "the index of traces refers to an unknown row group")?;
                hash = hash.wrapping_add(gap as u64);
                entries.push(hash << GROUP_BITS | group as u64);
            }
        }
        require(entries.is_sorted(), "the index of traces is not sorted")?;
        Ok(TraceIndex { entries })
    }
}

fn split_entry(entry: &u64) -> (u64, usize) {
    (entry >> GROUP_BITS, *entry as usize % MAX_ROW_GROUPS)
}

fn read_page(cursor: &mut ByteCursor<'_>, count: usize) -> Result<Vec<i64>, TraceStoreError> {
    let mut numbers = Vec::new();
    ints::unpack_page(cursor.read_bytes()?, (count, count), &mut numbers)?;
    Ok(numbers)
}

/// Returns the positions of the buckets that can have these hashes, which must be sorted. Adjacent ones are joined.
pub fn find_buckets(buckets: &[TraceBucket], hashes: impl Iterator<Item = u64>) -> Vec<Range<usize>> {
    let mut runs: Vec<Range<usize>> = Vec::new();
    for hash in hashes {
        // The entries of a hash can begin in the bucket before the first one that begins with it.
        let start = buckets.partition_point(|bucket| bucket.first_hash < hash).saturating_sub(1);
        let end = buckets.partition_point(|bucket| bucket.first_hash <= hash);
        match runs.last_mut() {
            Some(run) if run.end >= start => run.end = end,
            _ if start < end => runs.push(start..end),
            _ => {}
        }
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trace_is_found_across_buckets() {
        let hashes: Vec<_> = (0..3000).map(|group| [5, 6 + group, 9000].map(|hash| hash << GROUP_BITS)).collect();
        let index = TraceIndex::new(hashes.iter().map(|hashes| &hashes[..]));
        let (section, buckets) = index.encode(EncodingForm::Compact);
        assert_eq!(TraceIndex::decode(&section, &buckets, 3000).expect("decodes"), index);
        assert!(TraceIndex::decode(&section, &buckets, 2999).is_err());
        for (hash, read_buckets, groups) in [(4, 0, 0), (5, 3, 3000), (1500, 1, 1), (8000, 1, 0), (9000, 4, 3000)] {
            let run = find_buckets(&buckets, [hash].into_iter()).pop().unwrap_or_default();
            let bytes = &section[buckets[run.start].range.start as usize..];
            let found = TraceIndex::decode(bytes, &buckets[run.clone()], 3000).expect("decodes");
            assert_eq!((run.len(), found.row_groups_of_hash(hash).count()), (read_buckets, groups), "{hash}");
        }
    }
}
