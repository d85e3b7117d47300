//! Random numbers that depend only on the seed, and ids that only the seed can generate or decode.

use sample_data::hashing::{hash_parts, mix_bits, unit_fraction};

/// Identifies ids of this program. It fills the 48 bits of an id that the origin does not use.
const ID_CHECK: u64 = 0x10ad_7e57_0b5e;

/// A SplitMix64 generator. Its output never changes, unlike that of generators in external crates.
#[derive(Debug, Clone)]
pub struct SeededRng(u64);

impl SeededRng {
    pub fn new(parts: &[u64]) -> SeededRng {
        SeededRng(hash_parts(parts))
    }

    pub fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        mix_bits(self.0)
    }

    pub fn next_u128(&mut self) -> u128 {
        (u128::from(self.next_u64()) << 64) | u128::from(self.next_u64())
    }

    /// Returns a number in `0..limit`. `limit` must not be 0.
    pub fn below(&mut self, limit: u64) -> u64 {
        self.next_u64() % limit
    }

    pub fn next_fraction(&mut self) -> f64 {
        unit_fraction(self.next_u64())
    }

    pub fn pick_item<'a, T: ?Sized>(&mut self, items: &[&'a T]) -> &'a T {
        items[self.below(items.len() as u64) as usize]
    }

    /// Returns an index in `0..len`. Low indexes are much more frequent.
    pub fn skewed_index(&mut self, len: usize) -> usize {
        let x = self.next_fraction();
        ((x * x * x) * len as f64) as usize
    }

    /// Returns lowercase hexadecimal digits.
    pub fn hex_digits(&mut self, digits: usize) -> String {
        (0..digits).map(|_| char::from(b"0123456789abcdef"[self.below(16) as usize])).collect()
    }

    /// Returns letters and digits in the style of Kubernetes name suffixes.
    pub fn name_suffix(&mut self, len: usize) -> String {
        const LETTERS: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
        (0..len).map(|_| char::from(LETTERS[self.below(LETTERS.len() as u64) as usize])).collect()
    }
}

/// The origin of a log line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct LineOrigin {
    pub tenant: u16,
    pub lane: u16,
    pub number: u32,
    pub row: u16,
}

/// Converts origins to ids and back with a Feistel network of six rounds, whose keys are derived from the seed. Ids
/// cannot be predicted without the seed, and no list of ids must be stored.
#[derive(Debug, Clone)]
pub struct LineIds {
    keys: [u64; 6],
}

impl LineIds {
    /// The length of an id as a UUID.
    pub const LEN: usize = 36;

    pub fn new(seed: u64) -> LineIds {
        LineIds { keys: std::array::from_fn(|round| hash_parts(&[seed, 0x1d, round as u64])) }
    }

    pub fn encode(&self, origin: LineOrigin) -> u128 {
        let mut left = u64::from(origin.tenant) << 48 | u64::from(origin.lane) << 32 | u64::from(origin.number);
        let mut right = u64::from(origin.row) << 48 | ID_CHECK;
        for key in self.keys {
            (left, right) = (right, left ^ mix_bits(right ^ key));
        }
        u128::from(left) << 64 | u128::from(right)
    }

    /// Returns `None` if the id was not generated with this seed.
    pub fn decode(&self, id: u128) -> Option<LineOrigin> {
        let mut left = (id >> 64) as u64;
        let mut right = id as u64;
        for key in self.keys.iter().rev() {
            (left, right) = (right ^ mix_bits(left ^ key), left);
        }
        (right & 0xffff_ffff_ffff == ID_CHECK).then_some(LineOrigin {
            tenant: (left >> 48) as u16,
            lane: (left >> 32) as u16,
            number: left as u32,
            row: (right >> 48) as u16,
        })
    }

    /// Writes an id as a UUID, which takes 36 bytes.
    pub fn write(id: u128, out: &mut [u8]) {
        let mut digits = (0..32).rev().map(|nibble| b"0123456789abcdef"[(id >> (4 * nibble)) as usize & 15]);
        for (at, byte) in out.iter_mut().enumerate() {
            *byte = if matches!(at, 8 | 13 | 18 | 23) { b'-' } else { digits.next().unwrap_or(b'-') };
        }
    }

    /// Parses the first 36 characters of `text` as a UUID.
    pub fn parse(text: &str) -> Option<u128> {
        let mut id = 0u128;
        for (at, byte) in text.as_bytes().get(..LineIds::LEN)?.iter().enumerate() {
            if matches!(at, 8 | 13 | 18 | 23) {
                if *byte != b'-' {
                    return None;
                }
            } else {
                id = id << 4 | u128::from(char::from(*byte).to_digit(16)?);
            }
        }
        Some(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_decoded_only_with_their_seed() {
        let ours = LineIds::new(7);
        let theirs = LineIds::new(8);
        let mut known = std::collections::HashSet::new();
        for number in [0, 1, 2, u32::MAX] {
            for row in [0, 1, u16::MAX] {
                let origin = LineOrigin { tenant: 3, lane: row, number, row };
                let id = ours.encode(origin);
                assert!(known.insert(id));
                assert_eq!(ours.decode(id), Some(origin));
                assert_eq!(theirs.decode(id), None);
                assert_eq!(ours.decode(id ^ 1 << 77), None, "a changed id is refused");
                let mut text = [0; LineIds::LEN];
                LineIds::write(id, &mut text);
                assert_eq!(LineIds::parse(std::str::from_utf8(&text).expect("ascii")), Some(id));
            }
        }
        for bad in ["", "0", "zz000000-0000-0000-0000-000000000000", "00000000+0000-0000-0000-000000000000"] {
            assert_eq!(LineIds::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn the_generator_is_stable() {
        // The published output of SplitMix64 for this seed.
        let mut rng = SeededRng(1_234_567);
        assert_eq!([rng.next_u64(), rng.next_u64()], [6_457_827_717_110_365_317, 3_203_168_211_198_807_973]);
        // Saved runs depend on how the parts are hashed to a seed.
        assert_eq!(SeededRng::new(&[7, 1]).next_u64(), 8_792_913_229_860_602_091);
        assert_eq!(rng.hex_digits(8).len(), 8);
        assert!((0..1000).all(|_| rng.skewed_index(10) < 10 && rng.next_fraction() < 1.0));
    }
}
