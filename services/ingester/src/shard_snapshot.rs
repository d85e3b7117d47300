//! The snapshot of a shard: how far it is flushed, the ids of recent batches, and its listed guests.
//!
//! Format: version byte 1, `u64 flushed`, `u64 version`, then for each batch `u64 index`, `u128 id`, oldest first.
//! With guests, that is preceded by byte 2, `u32 length` and a log entry `GuestsKept`.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use model::{BatchId, TenantId};
use std::collections::{BTreeSet, HashMap, VecDeque};
use wire::batch::{ShardLogEntry, take_prefixed};

/// The number of recent batches in which repeats are detected. A count and not a time, so that all replicas agree.
const MAX_RECENT_BATCHES: usize = 8192;
const GUESTS_MARK: u8 = 2;

/// The log index up to which a shard's rows are in segments, and the catalog version that contains them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct FlushPosition {
    pub through: u64,
    pub version: u64,
}

/// The ids of the most recent batches.
#[derive(Debug, Default)]
pub struct RecentBatches {
    order: VecDeque<(u64, BatchId)>,
    /// The log index of each.
    known: HashMap<BatchId, u64>,
}

impl RecentBatches {
    /// Adds a batch. Returns false if it is a repeat.
    pub fn add(&mut self, index: u64, id: BatchId) -> bool {
        if self.known.contains_key(&id) {
            return false;
        }
        self.known.insert(id, index);
        self.order.push_back((index, id));
        if self.order.len() > MAX_RECENT_BATCHES
            && let Some((_, oldest)) = self.order.pop_front()
        {
            self.known.remove(&oldest);
        }
        true
    }

    /// Returns the index of the entry that stored a batch.
    pub fn find_entry(&self, id: BatchId) -> Option<u64> {
        self.known.get(&id).copied()
    }

    /// Forgets the batches of a lost entry, so that they can be sent again.
    pub fn forget(&mut self, entry: u64) {
        self.order.retain(|(index, id)| *index != entry || self.known.remove(id).is_none());
    }
}

/// Encodes the snapshot at log index `through`. Later batches are left out, because they will be replayed.
/// `guests` may be newer: replaying their entries leads to the same set.
pub fn encode_snapshot(
    flushed: FlushPosition,
    recent: &RecentBatches,
    guests: &BTreeSet<TenantId>,
    through: u64,
) -> Bytes {
    let mut out = BytesMut::with_capacity(17 + 24 * recent.order.len());
    if !guests.is_empty() {
        let entry = ShardLogEntry::GuestsKept(guests.iter().cloned().collect()).encode();
        out.put_u8(GUESTS_MARK);
        out.put_u32_le(entry.len() as u32);
        out.put_slice(&entry);
    }

    out.put_u8(1);
    out.put_u64_le(flushed.through);
    out.put_u64_le(flushed.version);
    for (index, id) in recent.order.iter().filter(|(index, _)| *index <= through) {
        out.put_u64_le(*index);
        out.put_u128_le(id.0);
    }
    out.freeze()
}

/// Returns None if the bytes are malformed.
pub fn decode_snapshot(mut data: Bytes) -> Option<(FlushPosition, RecentBatches, BTreeSet<TenantId>)> {
    if data.is_empty() {
        return Some(Default::default()); // the one that a shard begins with
    }
    let mut guests = BTreeSet::new();
    if data[0] == GUESTS_MARK {
        data.advance(1);
        let entry = take_prefixed(&mut data).and_then(ShardLogEntry::decode);
        let Ok(ShardLogEntry::GuestsKept(tenants)) = entry else { return None };
        guests.extend(tenants);
    }

    if data.len() < 17 || data.get_u8() != 1 {
        return None;
    }
    let flushed = FlushPosition { through: data.get_u64_le(), version: data.get_u64_le() };
    let mut recent = RecentBatches::default();
    while data.len() >= 24 {
        let index = data.get_u64_le();
        recent.add(index, BatchId(data.get_u128_le()));
    }
    data.is_empty().then_some((flushed, recent, guests))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_batches_are_detected_within_the_window() {
        let mut recent = RecentBatches::default();
        assert!(recent.add(1, BatchId(1)));
        assert!(!recent.add(2, BatchId(1)));
        for n in 2..2 + MAX_RECENT_BATCHES as u128 {
            assert!(recent.add(n as u64, BatchId(n)));
        }
        assert!(recent.add(9_999, BatchId(1)), "forgotten after {MAX_RECENT_BATCHES} others");
    }

    #[test]
    fn a_snapshot_contains_the_batches_up_to_its_index() {
        let mut recent = RecentBatches::default();
        for n in 1..=5 {
            assert!(recent.add(n, BatchId(n.into())));
        }
        let flushed = FlushPosition { through: 3, version: 8 };
        let data = encode_snapshot(flushed, &recent, &BTreeSet::new(), 3);
        let (back, mut recent, _) = decode_snapshot(data.clone()).expect("reads");
        assert_eq!(back, flushed);
        assert!(!recent.add(9, BatchId(3)) && recent.add(9, BatchId(4)));
        for len in 1..data.len() {
            assert!(decode_snapshot(data.slice(..len)).is_none() || (len - 17) % 24 == 0, "cut at {len}");
        }
    }
}
