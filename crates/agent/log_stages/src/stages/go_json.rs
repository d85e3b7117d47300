//! Checks and writes JSON as Alloy does.

use super::json_text::decode_string;
use encoding::json_scanner::{decode_escape, find_closing_quote};
use std::fmt::Write;

/// Finds what the search for members lets pass: invalid escapes such as nginx's `\x22`, and control characters.
pub(super) fn has_valid_strings(document: &str) -> bool {
    let mut rest = document.as_bytes().trim_ascii_end();
    if has_byte_below_space(rest) && has_control_character(rest) {
        return false;
    }

    while let Some(offset) = memchr::memchr(b'\\', rest) {
        let Ok((_, length)) = decode_escape(&rest[offset..]) else { return false };
        rest = rest.get(offset + length..).unwrap_or_default();
    }
    true
}

/// Tests eight bytes at once: subtracting a space sets the top bit of an ASCII byte only if a byte was below it.
fn has_byte_below_space(text: &[u8]) -> bool {
    const SPACES: u64 = u64::from_le_bytes([b' '; 8]);
    const TOP_BITS: u64 = u64::from_le_bytes([0x80; 8]);

    let (words, rest) = text.as_chunks();
    let mut found = 0;
    for word in words {
        let word = u64::from_le_bytes(*word);
        found |= word.wrapping_sub(SPACES) & !word;
    }
    found & TOP_BITS != 0 || rest.iter().any(|byte| *byte < b' ')
}

/// Alloy looks at each string only up to its first escape.
fn has_control_character(mut rest: &[u8]) -> bool {
    while let Some(start) = memchr::memchr(b'"', rest)
        && let Some(end) = find_closing_quote(rest, start + 1)
    {
        if rest[start..end].iter().take_while(|byte| **byte != b'\\').any(|byte| *byte < b' ') {
            return true;
        }
        rest = &rest[end + 1..];
    }
    false
}

/// Such as `007`, `1.` or `10.0.0.1`.
pub(super) fn is_invalid_number(value: &str) -> bool {
    let ([b'-', unsigned @ ..] | unsigned) = value.as_bytes();
    match unsigned {
        [b'0', b'0'..=b'9', ..] | [.., b'.'] => true,
        [b'0'..=b'9', rest @ ..] => !is_plain_decimal(rest) && !value.parse().is_ok_and(f64::is_finite),
        _ => false,
    }
}

fn is_plain_decimal(text: &[u8]) -> bool {
    let mut has_point = false;
    for byte in text {
        match byte {
            b'0'..=b'9' => {}
            b'.' if !has_point => has_point = true,
            _ => return false,
        }
    }
    true
}

/// Also escapes the characters that are special in HTML and JavaScript.
pub(super) fn write_string(out: &mut String, text: &str) {
    out.push('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => out.extend(['\\', character]),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            ..' ' | '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => {
                let _ = write!(out, "\\u{:04x}", u32::from(character));
            }
            _ => out.push(character),
        }
    }
    out.push('"');
}

pub(super) fn write_number(out: &mut String, number: f64) {
    if number == 0.0 || (1e-6..1e21).contains(&number.abs()) {
        let _ = write!(out, "{number}");
    } else {
        out.push_str(&model::go_float::scientific(number, None));
    }
}

/// Writes a document again without white space. Members keep their order, which is random in Alloy.
pub(super) fn write_compact(out: &mut String, document: &str) -> Option<()> {
    let mut buffer = String::new();
    let mut rest = document;
    while let Some(first) = rest.chars().next() {
        let mut length = first.len_utf8();
        if first == '"' {
            length = find_closing_quote(rest.as_bytes(), 1)? + 1;
            write_string(out, decode_string(&rest[..length], &mut buffer)?);
        } else if first == '-' || first.is_ascii_digit() {
            length = rest.find([',', ']', '}']).unwrap_or(rest.len());
            write_number(out, rest[..length].trim_end().parse().ok()?);
        } else if !first.is_ascii_whitespace() {
            out.push(first);
        }
        rest = &rest[length..];
    }
    Some(())
}
