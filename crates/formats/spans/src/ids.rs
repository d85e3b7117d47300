//! The identifiers of traces and spans.

use serde::{Deserialize, Serialize};
use std::fmt;

/// Is displayed as 32 hexadecimal digits. Zero is no valid id.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TraceId(pub u128);

/// Is displayed as 16 hexadecimal digits. Zero is no valid id, and stands for the parent of a root.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SpanId(pub u64);

impl TraceId {
    /// Takes up to 16 bytes. Shorter ids are filled with zeros in front.
    pub fn from_bytes(bytes: &[u8]) -> Option<TraceId> {
        pad_front(bytes).map(|bytes| TraceId(u128::from_be_bytes(bytes)))
    }

    /// Takes 1 to 32 digits in either case.
    pub fn from_hex(text: &str) -> Option<TraceId> {
        is_hex(text, 32).then(|| u128::from_str_radix(text, 16).ok())?.map(TraceId)
    }

    /// Joins the values of [`TraceId::halves`].
    pub fn from_halves(high: i64, low: i64) -> TraceId {
        TraceId(u128::from(high as u64) << 64 | u128::from(low as u64))
    }

    /// Returns the high and the low 64 bits, as columns hold them.
    pub fn halves(self) -> [i64; 2] {
        [(self.0 >> 64) as i64, self.0 as i64]
    }

    /// Is evenly distributed even if the ids are not random. Stored indexes depend on it, so it never changes.
    pub fn stable_hash(self) -> u64 {
        xxhash_rust::xxh3::xxh3_64(&self.0.to_be_bytes())
    }
}

impl SpanId {
    /// Takes up to 8 bytes. Shorter ids are filled with zeros in front.
    pub fn from_bytes(bytes: &[u8]) -> Option<SpanId> {
        pad_front(bytes).map(|bytes| SpanId(u64::from_be_bytes(bytes)))
    }

    /// Takes 1 to 16 digits in either case.
    pub fn from_hex(text: &str) -> Option<SpanId> {
        is_hex(text, 16).then(|| u64::from_str_radix(text, 16).ok())?.map(SpanId)
    }
}

fn pad_front<const N: usize>(bytes: &[u8]) -> Option<[u8; N]> {
    let mut padded = [0; N];
    padded[N.checked_sub(bytes.len())?..].copy_from_slice(bytes);
    Some(padded)
}

fn is_hex(text: &str, max_digits: usize) -> bool {
    text.len() <= max_digits && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

impl fmt::Display for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl fmt::Display for SpanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_read_with_and_without_zeros() {
        for (text, want) in [("aB", Some(0xab)), ("00ab", Some(0xab)), ("", None), ("+1", None), ("0x1", None)] {
            assert_eq!(TraceId::from_hex(text), want.map(TraceId), "{text}");
        }
        assert_eq!(TraceId::from_hex(&"0".repeat(33)), None);
        assert_eq!(SpanId::from_bytes(&[1, 2]), Some(SpanId(0x102)));
        assert_eq!(SpanId::from_bytes(&[1; 9]), None);
        let id = TraceId(u128::MAX - 5);
        assert_eq!(TraceId::from_halves(id.halves()[0], id.halves()[1]), id);
    }
}
