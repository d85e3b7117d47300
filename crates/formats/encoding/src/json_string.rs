//! Writes JSON strings directly into a buffer.

use std::fmt::Write;

/// Writes any text as a JSON string.
pub fn write_string(out: &mut String, text: &str) {
    out.reserve(text.len() + 2);
    out.push('"');
    let mut rest = text;
    while let Some(at) = find_escaped(rest.as_bytes()) {
        out.push_str(&rest[..at]);
        match rest.as_bytes()[at] {
            b'"' => out.push_str("\\\""),
            b'\\' => out.push_str("\\\\"),
            b'\n' => out.push_str("\\n"),
            b'\r' => out.push_str("\\r"),
            b'\t' => out.push_str("\\t"),
            // Writing to a string cannot fail.
            byte => drop(write!(out, "\\u{byte:04x}")),
        }
        rest = &rest[at + 1..];
    }
    out.push_str(rest);
    out.push('"');
}

/// Returns the most bytes that a text takes as a JSON string with a separator.
pub fn max_string_bytes(text: &str) -> usize {
    let added = |byte: &u8| 5 * u16::from(*byte < 0x20) + u16::from(*byte == b'"' || *byte == b'\\');
    // Narrow sums let the compiler use vector instructions.
    let chunks = text.as_bytes().chunks(usize::from(u16::MAX / 5));
    text.len() + 3 + chunks.map(|chunk| usize::from(chunk.iter().map(added).sum::<u16>())).sum::<usize>()
}

/// Finds the first byte that needs an escape. Tests eight bytes at a time.
#[inline]
fn find_escaped(text: &[u8]) -> Option<usize> {
    const ONES: u64 = u64::from_le_bytes([1; 8]);
    // A borrow can also mark later bytes, but the first mark is right.
    let mark_below = |word: u64, limit: u64| word.wrapping_sub(ONES * limit) & !word & (ONES << 7);
    let mark_byte = |word: u64, byte: u8| mark_below(word ^ (ONES * u64::from(byte)), 1);

    let (words, rest) = text.as_chunks();
    for (number, bytes) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*bytes);
        let marks = mark_below(word, 0x20) | mark_byte(word, b'"') | mark_byte(word, b'\\');
        if marks != 0 {
            return Some(8 * number + marks.trailing_zeros() as usize / 8);
        }
    }
    let at = rest.iter().position(|byte| *byte < 0x20 || *byte == b'"' || *byte == b'\\')?;
    Some(text.len() - rest.len() + at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_is_classified_at_every_position() {
        for (len, byte) in (1..20).flat_map(|len| (0..=u8::MAX).map(move |byte| (len, byte))) {
            for at in 0..len {
                let mut text = vec![b' '; len];
                text[at] = byte;
                let needs_escape = matches!(byte, ..0x20 | b'"' | b'\\');
                assert_eq!(find_escaped(&text), needs_escape.then_some(at), "{text:?}");
            }
        }
    }

    #[test]
    fn escapes_stand_between_the_other_characters() {
        let mut out = String::new();
        write_string(&mut out, "\"é\\\\ a longer stretch\n\t\r\x1b[0m!\"");
        assert_eq!(out, r#""\"é\\\\ a longer stretch\n\t\r\u001b[0m!\"""#);
    }
}
