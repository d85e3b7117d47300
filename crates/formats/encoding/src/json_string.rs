//! Writes JSON strings directly into a buffer.

use std::fmt::Write;

/// Writes any text as a JSON string.
pub fn write_string(out: &mut String, text: &str) {
    out.reserve(text.len() + 2);
    out.push('"');
    if is_plain(text.as_bytes()) {
        out.push_str(text);
    } else {
        write_escaped(out, text);
    }
    out.push('"');
}

/// Returns the most bytes that a text takes as a JSON string with a separator.
pub fn max_string_bytes(text: &str) -> usize {
    let added = |byte: &u8| 5 * u16::from(*byte < 0x20) + u16::from(*byte == b'"' || *byte == b'\\');
    // Narrow sums let the compiler use vector instructions.
    let chunks = text.as_bytes().chunks(usize::from(u16::MAX / 5));
    text.len() + 3 + chunks.map(|chunk| usize::from(chunk.iter().map(added).sum::<u16>())).sum::<usize>()
}

/// Whether no byte needs an escape. Tests eight bytes at a time.
fn is_plain(text: &[u8]) -> bool {
    const ONES: u64 = u64::from_ne_bytes([1; 8]);
    let has_below = |word: u64, limit: u64| word.wrapping_sub(ONES * limit) & !word & (ONES << 7) != 0;
    let has_byte = |word: u64, byte: u8| has_below(word ^ (ONES * u64::from(byte)), 1);
    let is_plain_word = |bytes: &[u8; 8]| {
        let word = u64::from_ne_bytes(*bytes);
        !(has_below(word, 0x20) | has_byte(word, b'"') | has_byte(word, b'\\'))
    };
    match text.last_chunk() {
        Some(last) => text.as_chunks().0.iter().all(is_plain_word) && is_plain_word(last),
        None => !text.iter().copied().any(needs_escape),
    }
}

fn needs_escape(byte: u8) -> bool {
    byte < 0x20 || byte == b'"' || byte == b'\\'
}

fn write_escaped(out: &mut String, text: &str) {
    let mut plain = 0;
    for (at, byte) in text.bytes().enumerate() {
        if !needs_escape(byte) {
            continue;
        }
        out.push_str(&text[plain..at]);
        plain = at + 1;
        match byte {
            b'"' => out.push_str("\\\""),
            b'\\' => out.push_str("\\\\"),
            b'\n' => out.push_str("\\n"),
            b'\r' => out.push_str("\\r"),
            b'\t' => out.push_str("\\t"),
            // Writing to a string cannot fail.
            _ => drop(write!(out, "\\u{byte:04x}")),
        }
    }
    out.push_str(&text[plain..]);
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
                assert_eq!(is_plain(&text), !needs_escape(byte), "{text:?}");
            }
        }
    }
}
