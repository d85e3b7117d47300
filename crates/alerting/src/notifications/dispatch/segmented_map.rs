//! A map that is written as compressed JSON again and again, and encodes only what has changed in between.
//!
//! Values belong to segments in the order of their arrival, and each segment keeps its zstd frame. Concatenated frames
//! decompress to the concatenation of their texts, so a reader sees one ordinary JSON object.

use serde::Serialize;
use std::collections::BTreeMap;

/// Larger segments compress better, and smaller ones are cheaper to change.
pub struct SegmentedMap<V, const SEGMENT_LEN: usize> {
    /// Each with the position of its segment.
    values: BTreeMap<u64, (V, usize)>,
    segments: Vec<MapSegment>,
}

#[derive(Default)]
struct MapSegment {
    keys: Vec<u64>,
    /// `None` after a change.
    frame: Option<Vec<u8>>,
}

impl<V, const SEGMENT_LEN: usize> Default for SegmentedMap<V, SEGMENT_LEN> {
    fn default() -> Self {
        SegmentedMap { values: BTreeMap::new(), segments: Vec::new() }
    }
}

impl<V: Serialize, const SEGMENT_LEN: usize> SegmentedMap<V, SEGMENT_LEN> {
    pub fn len(&self) -> usize {
        self.values.len()
    }

    pub fn iter(&self) -> impl Iterator<Item = (u64, &V)> {
        self.values.iter().map(|(key, (value, _))| (*key, value))
    }

    pub fn get(&self, key: u64) -> Option<&V> {
        self.values.get(&key).map(|(value, _)| value)
    }

    pub fn get_mut(&mut self, key: u64) -> Option<&mut V> {
        let (value, position) = self.values.get_mut(&key)?;
        self.segments[*position].frame = None;
        Some(value)
    }

    /// Returns the value that was replaced.
    pub fn insert(&mut self, key: u64, value: V) -> Option<V> {
        if let Some(known) = self.get_mut(key) {
            return Some(std::mem::replace(known, value));
        }
        let position =
            self.segments.iter().rposition(|segment| segment.keys.len() < SEGMENT_LEN).unwrap_or_else(|| {
                self.segments.push(MapSegment::default());
                self.segments.len() - 1
            });
        self.segments[position].keys.push(key);
        self.segments[position].frame = None;
        self.values.insert(key, (value, position));
        None
    }

    pub fn remove(&mut self, key: u64) -> Option<V> {
        let (value, position) = self.values.remove(&key)?;
        self.segments[position].keys.retain(|other| *other != key);
        self.segments[position].frame = None;
        Some(value)
    }

    /// Returns the members of the JSON object, without its braces. Gives up as soon as they exceed `max_bytes`.
    pub fn encode(&mut self, max_bytes: usize) -> Option<Vec<u8>> {
        let comma = compress(b",");
        let mut frames = Vec::new();
        for MapSegment { keys, frame } in self.segments.iter_mut().filter(|segment| !segment.keys.is_empty()) {
            if !frames.is_empty() {
                frames.extend_from_slice(&comma);
            }
            frames.extend_from_slice(frame.get_or_insert_with(|| encode_members(keys, &self.values)));
            if frames.len() > max_bytes {
                return None;
            }
        }
        Some(frames)
    }

    /// The number of values that the next `encode` has to serialize.
    #[cfg(test)]
    pub fn count_unencoded(&self) -> usize {
        self.segments.iter().filter(|segment| segment.frame.is_none()).map(|segment| segment.keys.len()).sum()
    }
}

fn encode_members<V: Serialize>(keys: &[u64], values: &BTreeMap<u64, (V, usize)>) -> Vec<u8> {
    let members = keys.iter().filter_map(|key| Some((key, &values.get(key)?.0)));
    let mut json = Vec::new();
    match serde::Serializer::collect_map(&mut serde_json::Serializer::new(&mut json), members) {
        Ok(()) => compress(&json[1..json.len() - 1]),
        Err(_) => Vec::new(),
    }
}

/// Returns one zstd frame.
pub fn compress(text: &[u8]) -> Vec<u8> {
    let mut frame = zstd::bulk::compress(text, 1).unwrap_or_default();
    frame.shrink_to_fit();
    frame
}
