//! The pool of 128-bit ids of a row group. Each id is stored once, in order of first use.

use crate::error::LogStoreError;
use bytes::Bytes;

#[derive(Default)]
pub struct IdPool {
    ids: Vec<u128>,
    /// Open-addressing hash table: position + 1 of an id beside some of its bits, or 0 if free. Its length is a power
    /// of two, and at most half of it is used.
    table: Vec<u64>,
}

impl IdPool {
    pub fn clear(&mut self) {
        self.ids.clear();
        self.table.iter_mut().for_each(|slot| *slot = 0);
    }

    pub fn ids(&self) -> &[u128] {
        &self.ids
    }

    pub fn get(&self, position: i64) -> Option<u128> {
        self.ids.get(usize::try_from(position).ok()?).copied()
    }

    /// Reads the table slots of ids that will be looked up, so that the memory loads overlap.
    pub fn prefetch<'a>(&self, ids: impl Iterator<Item = &'a u128>) {
        let mask = self.table.len().wrapping_sub(1);
        std::hint::black_box(ids.fold(0, |all, id| all ^ self.table.get(hash_id(*id) & mask).copied().unwrap_or(0)));
    }

    /// Returns the position of an id. Adds the id if it is new.
    #[inline]
    pub fn intern(&mut self, id: u128) -> u32 {
        if self.table.len() < self.ids.len() * 2 + 16 {
            self.grow();
        }
        let mask = self.table.len() - 1;
        let mut at = hash_id(id) & mask;
        let tag = tag(id);
        loop {
            match self.table[at] {
                0 => break,
                slot if slot & TAG_MASK == tag && self.ids[slot as u32 as usize - 1] == id => return slot as u32 - 1,
                _ => at = (at + 1) & mask,
            }
        }
        let position = self.ids.len() as u32;
        self.ids.push(id);
        self.table[at] = tag | u64::from(position + 1);
        position
    }

    fn grow(&mut self) {
        let len = (self.table.len() * 2).max(256);
        self.table.clear();
        self.table.resize(len, 0);
        for (position, id) in self.ids.iter().enumerate() {
            let mut at = hash_id(*id) & (len - 1);
            while self.table[at] != 0 {
                at = (at + 1) & (len - 1);
            }
            self.table[at] = tag(*id) | (position as u64 + 1);
        }
    }

    pub fn choose_packing(&self) -> IdPacking {
        let random = |id: &u128| *id & FIXED_MASK == FIXED_BITS;
        if self.ids.iter().all(random) { IdPacking::Random } else { IdPacking::Plain }
    }
}

/// How ids are encoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IdPacking {
    /// 16 bytes per id.
    Plain = 0,
    /// All ids are random UUIDs (version 4, variant 1). Without their six fixed bits, four of them take 61 bytes.
    Random = 1,
}

/// Ids are written and read in chunks of this many.
pub const IDS_PER_CHUNK: usize = 4096;

impl IdPacking {
    pub fn from_code(code: u8) -> Result<IdPacking, LogStoreError> {
        match code {
            0 => Ok(IdPacking::Plain),
            1 => Ok(IdPacking::Random),
            _ => Err(LogStoreError::corrupt("the id pool has an unknown packing")),
        }
    }

    /// Returns the encoded length of `ids` ids.
    pub fn packed_len(self, ids: usize) -> usize {
        match self {
            IdPacking::Plain => ids.saturating_mul(16),
            IdPacking::Random => ids.saturating_mul(15).saturating_add(ids.div_ceil(4)),
        }
    }

    pub fn pack(self, ids: &[u128], out: &mut Vec<u8>) {
        match self {
            IdPacking::Plain => ids.iter().for_each(|id| out.extend_from_slice(&id.to_le_bytes())),
            IdPacking::Random => {
                for four in ids.chunks(4) {
                    let mut rest = 0u64;
                    for (at, id) in four.iter().enumerate() {
                        let bits = remove_fixed_bits(*id);
                        out.extend_from_slice(&bits.to_le_bytes()[..15]);
                        rest |= ((bits >> 120) as u64) << (2 * at);
                    }
                    out.push(rest as u8);
                }
            }
        }
    }
}

const TAG_MASK: u64 = !0xffff_ffff;

fn tag(id: u128) -> u64 {
    (id >> 32) as u64 & TAG_MASK
}

fn hash_id(id: u128) -> usize {
    // Most ids are random. The multiplication also spreads sequential ones.
    ((id as u64 ^ (id >> 64) as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as usize
}

const FIXED_MASK: u128 = 0xf << 76 | 0x3 << 62;
const FIXED_BITS: u128 = 0x4 << 76 | 0x2 << 62;

/// Returns the 122 random bits.
fn remove_fixed_bits(id: u128) -> u128 {
    let low = id & ((1 << 62) - 1);
    let middle = id >> 64 & ((1 << 12) - 1);
    let high = id >> 80;
    low | middle << 62 | high << 74
}

fn insert_fixed_bits(bits: u128) -> u128 {
    let low = bits & ((1 << 62) - 1);
    let middle = bits >> 62 & ((1 << 12) - 1);
    let high = bits >> 74 & ((1 << 48) - 1);
    low | middle << 64 | high << 80 | FIXED_BITS
}

/// Ids of a stored pool, decoded one by one.
#[derive(Clone)]
pub struct PackedIds {
    data: Bytes,
    packing: IdPacking,
    count: usize,
}

impl PackedIds {
    pub fn new(data: Bytes, packing: IdPacking, count: usize) -> Result<PackedIds, LogStoreError> {
        if packing.packed_len(count) != data.len() {
            return Err(LogStoreError::corrupt("the id pool has the wrong length"));
        }
        Ok(PackedIds { data, packing, count })
    }

    #[inline]
    pub fn get(&self, position: usize) -> Option<u128> {
        if position >= self.count {
            return None;
        }
        if self.packing == IdPacking::Plain {
            return Some(u128::from_le_bytes(*self.data.get(position * 16..)?.first_chunk()?));
        }
        let start = position / 4 * 61;
        let four = self.data.get(start..self.data.len().min(start + 61))?;
        let mut bytes = [0u8; 16];
        bytes[..15].copy_from_slice(four.get(position % 4 * 15..)?.get(..15)?);
        bytes[15] = four.last()? >> (2 * (position % 4)) & 3;
        Some(insert_fixed_bits(u128::from_le_bytes(bytes)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(ids: &[u128]) {
        let mut pool = IdPool::default();
        let positions: Vec<u32> = ids.iter().map(|id| pool.intern(*id)).collect();
        let packing = pool.choose_packing();
        let mut out = Vec::new();
        packing.pack(pool.ids(), &mut out);
        let packed = PackedIds::new(out.clone().into(), packing, pool.ids().len()).expect("opens");
        for (id, position) in ids.iter().zip(positions) {
            assert_eq!(packed.get(position as usize), Some(*id));
        }
        assert_eq!(packed.get(pool.ids().len()), None);
        assert!(PackedIds::new(out.into(), packing, pool.ids().len() + 1).is_err());
    }

    #[test]
    fn ids_round_trip() {
        let random = |n: u128| n.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835) & !FIXED_MASK | FIXED_BITS;
        for count in [1, 2, 3, 4, 5, 999] {
            check(&(0..count).map(random).collect::<Vec<_>>());
            check(&(1..=count).map(|n| n * 3 + (1 << 90)).collect::<Vec<_>>());
        }
        check(&[random(1), random(2), random(1), 7]);
        check(&[!FIXED_MASK | FIXED_BITS]);
    }
}
