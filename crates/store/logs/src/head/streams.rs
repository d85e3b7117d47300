//! The streams of one tenant in a generation. Each costs its packed labels and about 40 bytes.

use hashbrown::HashTable;
use model::{LabelSets, Labels, PackedLabels};
use std::sync::{Arc, PoisonError, RwLock};
use xxhash_rust::xxh3::xxh3_64;

/// Streams, numbered in order of arrival. Streams are only added, so readers and the writer can share this.
#[derive(Default)]
pub struct TenantStreams(RwLock<TenantStreamsState>);

#[derive(Default)]
struct TenantStreamsState {
    labels: StreamLabels,
    /// Hashes of the label texts as sent, and the stream number of each. Several texts may mean the same labels.
    keys: Vec<u128>,
    ids: Vec<u32>,
    /// Indexes into `keys` and `ids`.
    by_key: HashTable<u32>,
    /// Stream numbers by labels.
    by_labels: HashTable<u32>,
}

/// A snapshot of the labels of all streams, by number. Cheap to clone.
#[derive(Default, Clone)]
pub struct StreamLabels(Vec<Arc<LabelSets>>);

/// Label sets per part. The last part is copied if it grows while a reader holds it.
const LABEL_SETS_PER_PART: usize = 1024;

impl TenantStreams {
    /// Returns the number of a stream by the hash of its label text.
    pub fn find_id(&self, key: u128) -> Option<u32> {
        self.read_state().find_id(key)
    }

    /// Returns the labels of a stream by the hash of its label text.
    pub fn labels(&self, key: u128) -> Option<Labels> {
        let state = self.read_state();
        state.labels.get(state.find_id(key)?).map(PackedLabels::to_labels)
    }

    /// Returns the labels of all current streams.
    pub fn all_labels(&self) -> StreamLabels {
        self.read_state().labels.clone()
    }

    pub fn len(&self) -> usize {
        self.read_state().labels.len()
    }

    /// Adds the hash of a label text, and its stream if that is new. Returns the stream's number.
    pub fn insert(&self, key: u128, labels: &Labels) -> u32 {
        let mut state = self.0.write().unwrap_or_else(PoisonError::into_inner);
        let TenantStreamsState { labels: names, keys, ids, by_key, by_labels } = &mut *state;
        let packed = labels.as_packed();
        let same = |id: &u32| names.get(*id) == Some(packed);
        let id = by_labels.find(stream_key(packed), same).copied().unwrap_or_else(|| {
            let id = names.push(packed);
            let hash_of = |id: &u32| names.get(*id).map_or(0, stream_key);
            by_labels.insert_unique(stream_key(packed), id, hash_of);
            id
        });
        let position = keys.len() as u32;
        keys.push(key);
        ids.push(id);
        by_key.insert_unique(key as u64, position, |position| keys[*position as usize] as u64);
        id
    }

    fn read_state(&self) -> std::sync::RwLockReadGuard<'_, TenantStreamsState> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }
}

impl TenantStreamsState {
    fn find_id(&self, key: u128) -> Option<u32> {
        let position = self.by_key.find(key as u64, |position| self.keys[*position as usize] == key)?;
        Some(self.ids[*position as usize])
    }
}

/// Hashes labels. Queries identify streams in heads and objects by this hash.
pub fn stream_key(labels: PackedLabels<'_>) -> u64 {
    xxh3_64(labels.as_str().as_bytes())
}

impl StreamLabels {
    fn push(&mut self, labels: PackedLabels<'_>) -> u32 {
        let id = self.len() as u32;
        if self.0.last().is_none_or(|last| last.len() == LABEL_SETS_PER_PART) {
            if let Some(full) = self.0.last_mut() {
                Arc::make_mut(full).shrink_to_fit();
            }
            self.0.push(Arc::default());
        }
        if let Some(last) = self.0.last_mut() {
            // The labels of one stream are limited to far less than a part can hold.
            let fits = Arc::make_mut(last).push(labels);
            debug_assert!(fits);
        }
        id
    }

    pub fn len(&self) -> usize {
        self.0.last().map_or(0, |last| (self.0.len() - 1) * LABEL_SETS_PER_PART + last.len())
    }

    pub fn get(&self, id: u32) -> Option<PackedLabels<'_>> {
        self.0.get(id as usize / LABEL_SETS_PER_PART)?.get(id as usize % LABEL_SETS_PER_PART)
    }

    pub fn iter(&self) -> impl Iterator<Item = PackedLabels<'_>> {
        self.0.iter().flat_map(|part| part.iter())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(number: usize) -> Labels {
        Labels::from_pairs([("app", "edge".to_owned()), ("host", number.to_string())])
    }

    #[test]
    fn streams_are_found_by_key_and_number() {
        let streams = TenantStreams::default();
        let before = streams.all_labels();
        for number in 0..5000usize {
            assert_eq!(streams.insert(number as u128 * 7, &labels(number)), number as u32);
            // Another text with the same labels.
            assert_eq!(streams.insert(number as u128 * 7 + 1, &labels(number)), number as u32);
        }
        let names = streams.all_labels();
        assert_eq!((before.len(), names.len(), streams.all_labels().iter().count()), (0, 5000, 5000));
        assert_eq!(
            (streams.find_id(7 * 4999), streams.find_id(7 * 4999 + 1), streams.find_id(2)),
            (Some(4999), Some(4999), None)
        );
        assert_eq!(streams.labels(7 * 1024), Some(labels(1024)));
        streams.insert(u128::MAX, &labels(5000));
        assert_eq!(
            (names.get(5000), streams.all_labels().get(5000).map(PackedLabels::to_labels)),
            (None, Some(labels(5000)))
        );
        assert!(names.iter().enumerate().all(|(number, packed)| packed.to_labels() == labels(number)));
    }
}
