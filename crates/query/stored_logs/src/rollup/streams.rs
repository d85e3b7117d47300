//! The streams of some sources, with their times.

use super::frame::{
    EncodedFrame, decode_labels, encode_labels, malformed, pack_columns, put_times, read_times, unpack_columns,
};
use encoding::cursor::ByteCursor;
use encoding::varint::{put_bytes, put_varint};
use hashbrown::HashMap;
use logs::LogStoreError;
use model::{Labels, TimeRange};
use std::collections::BTreeSet;

/// Ends each extent.
const RESERVED_BYTES: [u8; 2] = [0, 0];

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
    /// Whether two of its row groups overlap in time. Only the catalog can then tell that no row is counted twice.
    pub may_repeat: bool,
}

impl StreamExtent {
    /// `later` must not begin earlier.
    fn followed_by(self, later: StreamExtent) -> StreamExtent {
        StreamExtent {
            times: self.times.union(later.times),
            rows: self.rows.saturating_add(later.rows),
            may_repeat: self.may_repeat || later.may_repeat || self.times.overlaps(later.times),
        }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        put_times(out, self.times);
        put_varint(out, self.rows);
        out.push(self.may_repeat.into());
        out.extend(RESERVED_BYTES);
    }

    fn decode(cursor: &mut ByteCursor<'_>) -> Result<StreamExtent, LogStoreError> {
        let times = read_times(cursor)?;
        let rows = cursor.read_varint()?;
        let may_repeat = cursor.read_u8()? != 0;
        cursor.read_slice(RESERVED_BYTES.len())?;
        Ok(StreamExtent { times, rows, may_repeat })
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
