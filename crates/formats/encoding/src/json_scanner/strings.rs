//! Finds the ends of strings, and decodes their escapes.

use crate::json_scanner::error::JsonExpected;

/// How many words of eight bytes are searched without a call. Most names and values end within them; for longer ones,
/// `memchr` is quicker.
const INLINE_WORDS: usize = 4;

const LOW_BITS: u64 = 0x0101_0101_0101_0101;
const HIGH_BITS: u64 = 0x8080_8080_8080_8080;

/// Returns the offset of the first quote from `offset` on that no backslash escapes.
#[inline]
pub fn find_closing_quote(bytes: &[u8], offset: usize) -> Option<usize> {
    scan_string(bytes, offset).map(|(end, _)| end)
}

/// Returns the offset of the closing quote, and whether there are escapes before it.
#[inline]
pub(crate) fn scan_string(bytes: &[u8], mut offset: usize) -> Option<(usize, bool)> {
    let mut has_escapes = false;
    loop {
        offset = find_quote_or_backslash(bytes, offset)?;
        if *bytes.get(offset)? == b'"' {
            return Some((offset, has_escapes));
        }
        has_escapes = true;
        offset += 2;
    }
}

#[inline]
pub(crate) fn find_quote_or_backslash(bytes: &[u8], mut offset: usize) -> Option<usize> {
    let mut rest = bytes.get(offset..)?;
    for _ in 0..INLINE_WORDS {
        let Some((word, tail)) = rest.split_first_chunk::<8>() else {
            return Some(offset + rest.iter().position(|byte| matches!(byte, b'"' | b'\\'))?);
        };
        let word = u64::from_le_bytes(*word);
        let found = mark_byte(word, b'"') | mark_byte(word, b'\\');
        if found != 0 {
            return Some(offset + found.trailing_zeros() as usize / 8);
        }
        offset += 8;
        rest = tail;
    }
    Some(offset + memchr::memchr2(b'"', b'\\', rest)?)
}

/// Sets the high bit of the lowest byte of `word` that equals `byte`. Higher bytes may be marked wrongly.
#[inline]
fn mark_byte(word: u64, byte: u8) -> u64 {
    let difference = word ^ (LOW_BITS * u64::from(byte));
    difference.wrapping_sub(LOW_BITS) & !difference & HIGH_BITS
}

/// Decodes the escape whose backslash begins `bytes`. Returns the character and the length of the escape.
/// An unpaired surrogate becomes U+FFFD.
#[inline]
pub fn decode_escape(bytes: &[u8]) -> Result<(char, usize), JsonExpected> {
    let decoded = match bytes.get(1) {
        Some(letter @ (b'"' | b'\\' | b'/')) => *letter,
        Some(b'b') => 8,
        Some(b'f') => 12,
        Some(b'n') => b'\n',
        Some(b'r') => b'\r',
        Some(b't') => b'\t',
        Some(b'u') => return decode_unicode(bytes).ok_or(JsonExpected::HexDigits),
        _ => return Err(JsonExpected::Escape),
    };
    Ok((char::from(decoded), 2))
}

/// Decodes `\u1234`, or a surrogate pair of two such escapes.
fn decode_unicode(bytes: &[u8]) -> Option<(char, usize)> {
    let (code, len) = match (code_unit(bytes)?, code_unit(&bytes[6..])) {
        (high @ 0xd800..0xdc00, Some(low @ 0xdc00..0xe000)) => {
            (0x1_0000 + ((high - 0xd800) << 10 | (low - 0xdc00)), 12)
        }
        (single, _) => (single, 6),
    };
    Some((char::from_u32(code).unwrap_or(char::REPLACEMENT_CHARACTER), len))
}

fn code_unit(bytes: &[u8]) -> Option<u32> {
    let digits = bytes.get(..6)?.strip_prefix(b"\\u")?;
    digits.iter().try_fold(0, |value, digit| Some(value << 4 | char::from(*digit).to_digit(16)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closing_quotes_are_found_at_every_distance() {
        for len in 0..100 {
            let plain = "x".repeat(len);
            assert_eq!(scan_string(format!("{plain}\"{plain}").as_bytes(), 0), Some((len, false)));
            assert_eq!(scan_string(format!(r#"{plain}\"{plain}\\""#).as_bytes(), 0), Some((2 * len + 4, true)));
            assert_eq!(scan_string(format!("{plain}\\").as_bytes(), 0), None);
        }
    }
}
