//! The streams of some sources, with what shows that no other source has the same rows.

use super::frame::{
    EncodedFrame, decode_labels, encode_labels, malformed, pack_columns, put_times, read_times, unpack_columns,
};
use encoding::cursor::ByteCursor;
use encoding::varint::{put_bytes, put_varint};
use hashbrown::HashMap;
use logs::LogStoreError;
use model::{Labels, TimeRange};
use std::cmp::Ordering;
use std::collections::BTreeSet;

/// With more rows at the first or last time of a stream, their hashes are not kept.
pub const MAX_EDGE_ROWS: usize = 1024;

pub struct StreamList {
    pub streams: Vec<(Labels, StreamExtent)>,
    /// The names of the structured metadata by which rows are not summed. `None` if they are unknown.
    pub(super) other_metadata: Option<BTreeSet<String>>,
}

/// The rows of one stream.
#[derive(Debug, Clone, PartialEq)]
pub struct StreamExtent {
    pub times: TimeRange,
    /// Includes duplicates.
    pub rows: u64,
    /// Whether the sums may count a row twice.
    pub may_repeat: bool,
    /// The sorted hashes of all rows at the first and at the last time. Empty if they are unknown. With coarse
    /// timestamps, consecutive sources share a time although the stream is in order.
    pub(super) first_rows: Vec<u32>,
    pub(super) last_rows: Vec<u32>,
}

impl StreamExtent {
    /// Describes rows of which only the times are known.
    pub fn new(times: TimeRange) -> StreamExtent {
        StreamExtent { times, rows: 0, may_repeat: false, first_rows: Vec::new(), last_rows: Vec::new() }
    }

    /// Whether a row can be in both. `later` must not begin earlier.
    pub fn may_share_rows(&self, later: &StreamExtent) -> bool {
        if self.times.max != later.times.min {
            return self.times.max > later.times.min;
        }
        let is_unknown = self.last_rows.is_empty() || later.first_rows.is_empty();
        is_unknown || self.last_rows.iter().any(|hash| later.first_rows.binary_search(hash).is_ok())
    }

    pub fn memory_bytes(&self) -> usize {
        size_of::<StreamExtent>() + size_of_val(&*self.first_rows) + size_of_val(&*self.last_rows)
    }

    fn followed_by(mut self, later: StreamExtent) -> StreamExtent {
        self.may_repeat |= later.may_repeat || self.may_share_rows(&later);
        if later.times.min == self.times.min {
            join_edges(&mut self.first_rows, later.first_rows);
        }
        match later.times.max.cmp(&self.times.max) {
            Ordering::Less => {}
            Ordering::Equal => join_edges(&mut self.last_rows, later.last_rows),
            Ordering::Greater => self.last_rows = later.last_rows,
        }
        StreamExtent { times: self.times.union(later.times), rows: self.rows.saturating_add(later.rows), ..self }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        put_times(out, self.times);
        put_varint(out, self.rows);
        out.push(self.may_repeat.into());
        for hashes in [&self.first_rows, &self.last_rows] {
            put_varint(out, hashes.len() as u64);
            out.extend(hashes.iter().flat_map(|hash| hash.to_le_bytes()));
        }
    }

    fn decode(cursor: &mut ByteCursor<'_>) -> Result<StreamExtent, LogStoreError> {
        let mut extent = StreamExtent::new(read_times(cursor)?);
        extent.rows = cursor.read_varint()?;
        extent.may_repeat = cursor.read_u8()? != 0;
        for hashes in [&mut extent.first_rows, &mut extent.last_rows] {
            for _ in 0..cursor.read_at_most(MAX_EDGE_ROWS)? {
                hashes.push(cursor.read_u32_le()?);
            }
        }
        Ok(extent)
    }
}

fn join_edges(hashes: &mut Vec<u32>, others: Vec<u32>) {
    if hashes.is_empty() || others.is_empty() || hashes.len() + others.len() > MAX_EDGE_ROWS {
        hashes.clear();
    } else {
        hashes.extend(others);
        hashes.sort_unstable();
    }
}

impl StreamList {
    /// Whether the sums of a stream keep apart all rows that differ in these labels, or in any for `None`.
    pub fn sums_by(&self, stream: &Labels, names: Option<&[String]>) -> bool {
        let others = self.other_metadata.as_ref();
        // Structured metadata cannot replace a label that the stream has.
        let is_summed =
            |name: &String| others.is_some_and(|others| !others.contains(name)) || stream.get(name).is_some();
        names.map_or(others.is_some_and(BTreeSet::is_empty), |names| names.iter().all(is_summed))
    }

    pub(super) fn merge(lists: Vec<StreamList>) -> StreamList {
        let mut extents: HashMap<Labels, Vec<StreamExtent>> = HashMap::new();
        let mut other_metadata = Some(BTreeSet::new());
        for list in lists {
            list.streams.into_iter().for_each(|(labels, extent)| extents.entry(labels).or_default().push(extent));
            other_metadata = other_metadata.zip(list.other_metadata).map(|(known, names)| &known | &names);
        }

        let streams = extents.into_iter().filter_map(|(labels, mut extents)| {
            extents.sort_by_key(|extent| (extent.times.min, extent.times.max));
            Some((labels, extents.into_iter().reduce(StreamExtent::followed_by)?))
        });
        StreamList { streams: streams.collect(), other_metadata }
    }

    pub(super) fn encode(mut self) -> Result<EncodedFrame, LogStoreError> {
        self.streams.sort_unstable_by(|a, b| a.0.packed().cmp(b.0.packed()));
        let labels = encode_labels(self.streams.iter().map(|(labels, _)| labels));
        let mut extents = Vec::new();
        self.streams.iter().for_each(|(_, extent)| extent.encode(&mut extents));
        let mut names = vec![u8::from(self.other_metadata.is_some())];
        self.other_metadata.iter().flatten().for_each(|name| put_bytes(&mut names, name.as_bytes()));

        let memory_bytes = size_of_val(&*self.streams) + labels.len() + extents.len() + names.len();
        pack_columns(&[labels, extents, names], memory_bytes)
    }

    pub fn decode(frame: &[u8]) -> Result<StreamList, LogStoreError> {
        let columns = unpack_columns(frame)?;
        let [labels, extents, names] = &columns[..] else { return Err(malformed()) };
        let mut extents = ByteCursor::new(extents);
        let mut streams = Vec::new();
        for labels in decode_labels(labels)? {
            streams.push((labels, StreamExtent::decode(&mut extents)?));
        }

        let mut names = ByteCursor::new(names);
        let are_known = names.read_u8()? != 0;
        let mut others = BTreeSet::new();
        while !names.is_empty() {
            others.insert(names.read_text()?.to_owned());
        }
        Ok(StreamList { streams, other_metadata: are_known.then_some(others) })
    }
}
