//! Keeps what queries have decoded of parts. Parts never change, so entries are only evicted.

use model::{ByteSize, TenantId};
use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{OptionsBuilder, Weighter};
use serde::{Deserialize, Serialize};
use std::hash::Hash;
use std::sync::Arc;
use traces::{DecodedColumns, TraceIndex};

/// About one column of a row group.
const TYPICAL_ENTRY_BYTES: u64 = 128 << 10;
/// The bytes of a key and of the cache's own record.
const ENTRY_OVERHEAD_BYTES: usize = 256;

/// Identifies a part.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct TracePartKey {
    pub object: Arc<str>,
    pub tenant: TenantId,
}

/// A part and a row group, or `None` for its trace index.
type EntryKey = (Arc<TracePartKey>, Option<usize>);

#[derive(Clone)]
enum DecodedEntry {
    /// The columns grow while they are cached, so this has the bytes at the time of insertion.
    Columns(Arc<DecodedColumns>, usize),
    Index(Arc<TraceIndex>),
}

#[derive(Clone)]
pub(crate) struct DecodedEntryWeighter;

impl Weighter<EntryKey, DecodedEntry> for DecodedEntryWeighter {
    fn weight(&self, _: &EntryKey, entry: &DecodedEntry) -> u64 {
        let bytes = match entry {
            DecodedEntry::Columns(_, bytes) => *bytes,
            DecodedEntry::Index(index) => index.memory_bytes(),
        };
        (bytes + ENTRY_OVERHEAD_BYTES) as u64
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct PartRow {
    pub group: u32,
    pub row: u32,
}

/// The rows of one part whose spans another part has too, or an earlier row group of the same part.
#[derive(Clone)]
pub(crate) struct RepeatedRows {
    /// The ids of both parts.
    pub part: u64,
    pub keeper: u64,
    pub rows: Arc<[PartRow]>,
}

/// The result of comparing a part with itself and with others.
#[derive(Clone)]
pub struct FoundRepeats {
    /// The ids of the others, sorted.
    pub(crate) compared: Vec<u64>,
    pub(crate) repeats: Vec<RepeatedRows>,
}

impl<K> Weighter<K, Arc<FoundRepeats>> for DecodedEntryWeighter {
    fn weight(&self, _: &K, found: &Arc<FoundRepeats>) -> u64 {
        let rows: usize = found.repeats.iter().map(|own| size_of_val(own) + size_of_val(&*own.rows)).sum();
        (rows + size_of_val(&*found.compared) + ENTRY_OVERHEAD_BYTES) as u64
    }
}

/// Is shared by all queries.
pub struct TraceCache {
    decoded: Cache<EntryKey, DecodedEntry, DecodedEntryWeighter>,
    /// By a part and its id. They are kept apart, so that no scan evicts them.
    pub(crate) repeats: Cache<(Arc<TracePartKey>, u64), Arc<FoundRepeats>, DecodedEntryWeighter>,
}

fn new_cache<K: Eq + Hash, V: Clone>(bytes: u64) -> Cache<K, V, DecodedEntryWeighter>
where
    DecodedEntryWeighter: Weighter<K, V>,
{
    let items = (bytes / TYPICAL_ENTRY_BYTES) as usize + 1;
    // With several shards, the trace index of a large block would not fit into one.
    match OptionsBuilder::new().shards(1).estimated_items_capacity(items).weight_capacity(bytes).build() {
        Ok(options) => {
            Cache::with_options(options, DecodedEntryWeighter, Default::default(), DefaultLifecycle::default())
        }
        Err(_) => Cache::with_weighter(items, bytes, DecodedEntryWeighter),
    }
}

impl TraceCache {
    pub fn new(size: ByteSize) -> TraceCache {
        TraceCache { decoded: new_cache(size.0 - size.0 / 8), repeats: new_cache(size.0 / 8) }
    }

    pub fn is_empty(&self) -> bool {
        self.decoded.is_empty() && self.repeats.is_empty()
    }

    /// Drops the entries of other objects than those for which `keeps` is true.
    pub fn retain_objects(&self, keeps: impl Fn(&str) -> bool) {
        self.decoded.retain(|(part, _), _| keeps(&part.object));
        self.repeats.retain(|(part, _), _| keeps(&part.object));
    }

    pub(crate) fn columns(&self, part: &Arc<TracePartKey>, group: usize) -> Option<Arc<DecodedColumns>> {
        match self.decoded.get(&(part.clone(), Some(group)))? {
            DecodedEntry::Columns(columns, _) => Some(columns),
            DecodedEntry::Index(_) => None,
        }
    }

    /// Must be called again when more columns have been decoded.
    pub(crate) fn insert_columns(&self, part: &Arc<TracePartKey>, group: usize, columns: &Arc<DecodedColumns>) {
        self.decoded
            .insert((part.clone(), Some(group)), DecodedEntry::Columns(columns.clone(), columns.memory_bytes()));
    }

    pub(crate) fn index(&self, part: &Arc<TracePartKey>) -> Option<Arc<TraceIndex>> {
        match self.decoded.get(&(part.clone(), None))? {
            DecodedEntry::Index(index) => Some(index),
            DecodedEntry::Columns(..) => None,
        }
    }

    pub(crate) fn insert_index(&self, part: &Arc<TracePartKey>, index: Arc<TraceIndex>) {
        self.decoded.insert((part.clone(), None), DecodedEntry::Index(index));
    }
}
