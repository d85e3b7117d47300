//! What all values of a column have in common.

use encoding::json_scanner::{JsonExpected, JsonResult, JsonScanner};

const MAX_CHECKED_DEPTH: usize = 32;

/// A set of ASCII bytes. DEL and all bytes above it count as one member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct ByteSet(pub u128);

impl ByteSet {
    pub const ALL: ByteSet = ByteSet(u128::MAX);
    pub const DIGITS: ByteSet = ByteSet::of(b"0123456789");
    /// The space and the control characters before it.
    pub const BLANKS: ByteSet = ByteSet((1 << 33) - 1);
    pub const NON_ASCII: ByteSet = ByteSet::of(&[0x80]);

    pub const fn of(mut bytes: &[u8]) -> ByteSet {
        let mut set = 0;
        while let [byte, rest @ ..] = bytes {
            set |= 1 << if *byte < 127 { *byte } else { 127 };
            bytes = rest;
        }
        ByteSet(set)
    }

    #[inline]
    pub fn contains(self, byte: u8) -> bool {
        self.0 >> byte.min(127) & 1 == 1
    }

    #[inline]
    pub const fn union(self, other: ByteSet) -> ByteSet {
        ByteSet(self.0 | other.0)
    }

    #[inline]
    pub const fn complement(self) -> ByteSet {
        ByteSet(!self.0)
    }

    #[inline]
    pub fn intersects(self, other: ByteSet) -> bool {
        self.0 & other.0 != 0
    }

    /// Adds the other case of each ASCII letter.
    #[inline]
    pub fn in_both_cases(self) -> ByteSet {
        let letters = (self.0 >> b'A' | self.0 >> b'a') & ((1 << 26) - 1);
        ByteSet(self.0 | letters << b'A' | letters << b'a')
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ValueShape {
    /// Includes all bytes of all values.
    pub bytes: ByteSet,
    /// Every value has each of these. They are spaces or ASCII punctuation.
    pub common_bytes: ByteSet,
    /// No value is shorter.
    pub min_len: u8,
    /// No value is longer. The highest number stands for any length.
    pub max_len: u8,
    /// Between quotes, each value is one string: it escapes its own quotes, and not the closing one.
    pub fits_in_quotes: bool,
    /// Each value is a number, `true`, `false`, `null` or an array of JSON.
    pub is_json_value: bool,
    /// Between braces, each value is an object of JSON.
    pub fits_in_braces: bool,
}

impl ValueShape {
    pub const UNKNOWN: ValueShape = ValueShape {
        bytes: ByteSet::ALL,
        common_bytes: ByteSet(0),
        min_len: 0,
        max_len: u8::MAX,
        fits_in_quotes: false,
        is_json_value: false,
        fits_in_braces: false,
    };

    pub fn of<'v>(values: impl IntoIterator<Item = &'v [u8]>) -> ValueShape {
        let mut builder = ValueShapeBuilder::default();
        values.into_iter().for_each(|value| builder.add(value));
        builder.finish()
    }

    #[inline]
    pub fn can_be_empty(&self) -> bool {
        self.min_len == 0
    }

    /// Returns the shape of the values of both.
    pub fn union(self, other: ValueShape) -> ValueShape {
        ValueShape {
            bytes: self.bytes.union(other.bytes),
            common_bytes: ByteSet(self.common_bytes.0 & other.common_bytes.0),
            min_len: self.min_len.min(other.min_len),
            max_len: self.max_len.max(other.max_len),
            fits_in_quotes: self.fits_in_quotes && other.fits_in_quotes,
            is_json_value: self.is_json_value && other.is_json_value,
            fits_in_braces: self.fits_in_braces && other.fits_in_braces,
        }
    }
}

pub struct ValueShapeBuilder {
    is_seen: [bool; 256],
    /// `None` before the first value.
    common_bytes: Option<Vec<u8>>,
    shape: ValueShape,
}

impl Default for ValueShapeBuilder {
    fn default() -> ValueShapeBuilder {
        let bytes = ByteSet::default();
        let shape = ValueShape {
            bytes,
            common_bytes: ByteSet(0),
            min_len: u8::MAX,
            max_len: 0,
            fits_in_quotes: true,
            is_json_value: true,
            fits_in_braces: true,
        };
        ValueShapeBuilder { is_seen: [false; 256], common_bytes: None, shape }
    }
}

impl ValueShapeBuilder {
    pub fn add(&mut self, value: &[u8]) {
        for byte in value {
            self.is_seen[usize::from(*byte)] = true;
        }

        match &mut self.common_bytes {
            Some(bytes) => bytes.retain(|byte| value.contains(byte)),
            None => self.common_bytes = Some(first_delimiters(value)),
        }

        let shape = &mut self.shape;
        let len = u8::try_from(value.len()).unwrap_or(u8::MAX);
        shape.min_len = shape.min_len.min(len);
        shape.max_len = shape.max_len.max(len);
        shape.is_json_value = shape.is_json_value && is_json_value(value);
        shape.fits_in_braces = shape.fits_in_braces && fits_in_braces(value);
        if self.is_seen[usize::from(b'"')] || self.is_seen[usize::from(b'\\')] {
            shape.fits_in_quotes = shape.fits_in_quotes && fits_in_quotes(value);
        }
    }

    pub fn finish(self) -> ValueShape {
        let (ascii, others) = self.is_seen.split_at(127);
        let bits =
            ascii.iter().rfold(u128::from(others.contains(&true)), |bits, is_seen| bits << 1 | u128::from(*is_seen));
        let common_bytes = ByteSet::of(&self.common_bytes.unwrap_or_default());
        ValueShape { bytes: ByteSet(bits), common_bytes, ..self.shape }
    }
}

/// Returns the first few distinct ones. Each costs a search in every further value.
fn first_delimiters(value: &[u8]) -> Vec<u8> {
    const MAX_DELIMITERS: usize = 4;
    let mut found = Vec::new();
    for byte in value {
        if (*byte == b' ' || byte.is_ascii_punctuation()) && found.len() < MAX_DELIMITERS && !found.contains(byte) {
            found.push(*byte);
        }
    }
    found
}

fn fits_in_quotes(value: &[u8]) -> bool {
    let last_backslashes = value.iter().rev().take_while(|byte| **byte == b'\\').count();
    last_backslashes % 2 == 0 && encoding::json_scanner::find_closing_quote(value, 0).is_none()
}

fn is_json_value(value: &[u8]) -> bool {
    match value {
        b"true" | b"false" | b"null" => true,
        [b'[', ..] => JsonScanner::new(value).skip_nested().is_ok_and(|array| array.end == value.len()),
        [_, ..] if value.iter().all(u8::is_ascii_digit) => true,
        [.., b'0'..=b'9'] => std::str::from_utf8(value).is_ok_and(|text| text.parse::<f64>().is_ok()),
        _ => false,
    }
}

fn fits_in_braces(value: &[u8]) -> bool {
    if value.first().is_some_and(u8::is_ascii_alphanumeric) {
        return false;
    }
    let object = [b"{", value, b"}"].concat();
    let mut scanner = JsonScanner::new(&object);
    check_object(&mut scanner, &object, 0).is_ok() && scanner.offset() == object.len()
}

fn check_object(scanner: &mut JsonScanner<'_>, text: &[u8], depth: usize) -> JsonResult<()> {
    scanner.read_raw_object(|scanner, _| match scanner.peek() {
        Some(b'{') if depth < MAX_CHECKED_DEPTH => check_object(scanner, text, depth + 1),
        Some(b'[') => scanner.skip_nested().map(drop),
        Some(b'"') => scanner.read_raw_string().map(drop),
        _ if is_json_value(&text[scanner.read_word()]) => Ok(()),
        _ => Err(scanner.error(JsonExpected::Value)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_value_decides_for_its_column() {
        for (value, fits_in_quotes, is_json_value) in [
            ("-1.5e3", true, true),
            ("null", true, true),
            (r#"[1,"]"]"#, false, true),
            ("[1]]", true, false),
            ("1.2.3", true, false),
            ("", true, false),
            (r#"a\"b\\"#, true, false),
            (r#"a\\"b"#, false, false),
            (r"a\", false, false),
        ] {
            let shape = ValueShape::of([b"7", value.as_bytes(), b"8"]);
            assert_eq!((shape.fits_in_quotes, shape.is_json_value), (fits_in_quotes, is_json_value), "{value}");
            assert!(value.bytes().all(|byte| shape.bytes.contains(byte)) && !shape.bytes.contains(b'x'));
        }
    }
}
