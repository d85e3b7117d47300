//! Byte sizes in settings and messages.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::{fmt, str::FromStr};

/// A number of bytes, written as `64MiB`, `1.5GB`, `512kB` or a plain number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub struct ByteSize(pub u64);

const PRINTED_UNITS: [(&str, u64); 4] = [("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30), ("TiB", 1 << 40)];

/// Returns the bytes in a decimal or binary unit, such as `kB` or `MiB`. Case does not matter, and `B` is optional.
pub fn unit_bytes(unit: &str) -> Option<u64> {
    let (prefix, base) = match unit.strip_suffix(['b', 'B']).unwrap_or(unit).as_bytes() {
        [] => return Some(1),
        [prefix] => (prefix, 1000u64),
        [prefix, b'i' | b'I'] => (prefix, 1024),
        _ => return None,
    };
    let position = b"kmgtpe".iter().position(|known| known.eq_ignore_ascii_case(prefix))?;
    Some(base.pow(position as u32 + 1))
}

impl ByteSize {
    pub const fn mib(n: u64) -> ByteSize {
        ByteSize(n << 20)
    }

    pub fn as_usize(self) -> usize {
        usize::try_from(self.0).unwrap_or(usize::MAX)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a size: write 64MiB, 1.5GB or a number of bytes")]
pub struct SizeError {
    text: String,
}

impl FromStr for ByteSize {
    type Err = SizeError;
    fn from_str(text: &str) -> Result<ByteSize, SizeError> {
        let error = || SizeError { text: text.to_owned() };
        let trimmed = text.trim();
        let number = trimmed.trim_end_matches(|c: char| c.is_ascii_alphabetic());
        let unit = &trimmed[number.len()..];
        // `5m` is more likely a duration under the wrong key.
        let is_complete = unit.is_empty() || unit.ends_with(['b', 'B']);
        let unit = unit_bytes(unit).filter(|_| is_complete).ok_or_else(error)?;
        let number: f64 = number.trim().parse().map_err(|_| error())?;
        if !(0.0..=1e18).contains(&(number * unit as f64)) {
            return Err(error());
        }
        Ok(ByteSize((number * unit as f64).round() as u64))
    }
}

/// Uses the largest binary unit in which the number is at least one, for example `64 MiB`.
impl fmt::Display for ByteSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match PRINTED_UNITS.iter().rev().find(|(_, factor)| self.0 >= *factor) {
            None => write!(f, "{} B", self.0),
            Some((unit, factor)) if self.0.is_multiple_of(*factor) => write!(f, "{} {unit}", self.0 / factor),
            Some((unit, factor)) => write!(f, "{:.1} {unit}", self.0 as f64 / *factor as f64),
        }
    }
}

/// Uses the largest binary unit that is exact, so the text parses back to the same number.
impl Serialize for ByteSize {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let unit = PRINTED_UNITS.iter().rev().find(|(_, factor)| self.0 >= *factor && self.0.is_multiple_of(*factor));
        match unit {
            Some((unit, factor)) => serializer.serialize_str(&format!("{}{unit}", self.0 / factor)),
            None => serializer.serialize_str(&format!("{}B", self.0)),
        }
    }
}

impl<'de> Deserialize<'de> for ByteSize {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ByteSize, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged, expecting = "expected a size such as 64MiB, or a whole number of bytes")]
        enum Raw {
            Number(u64),
            Text(String),
        }
        match Raw::deserialize(deserializer)? {
            Raw::Number(n) => Ok(ByteSize(n)),
            Raw::Text(text) => text.parse().map_err(de::Error::custom),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_read_and_printed() {
        for (text, bytes) in [("64MiB", 64 << 20), ("1.5GB", 1_500_000_000), ("12", 12), ("7 kb", 7000), ("0B", 0)] {
            assert_eq!(text.parse::<ByteSize>().map(|s| s.0), Ok(bytes), "{text}");
        }
        for bad in ["", "x", "-1MB", "1e30GB", "5m", "1iB", "MiB"] {
            assert!(bad.parse::<ByteSize>().is_err(), "{bad}");
        }
        let error = ByteSize::deserialize(de::value::F64Deserializer::<de::value::Error>::new(1.5));
        assert!(error.expect_err("no unit").to_string().contains("such as 64MiB"));
        assert_eq!(ByteSize::mib(64).to_string(), "64 MiB");
        assert_eq!(ByteSize(1536).to_string(), "1.5 KiB");
        assert_eq!(ByteSize(12).to_string(), "12 B");
    }
}
