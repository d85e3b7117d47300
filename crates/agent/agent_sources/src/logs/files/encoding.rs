//! The character encoding of a file.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

/// Reads the key `encoding`.
pub(crate) fn parse_encoding(name: &str) -> Result<&'static Encoding, String> {
    let find = |name: &str| Encoding::for_label_no_replacement(name.as_bytes());
    let found = find(name).or_else(|| find(&name.replace('-', "")));
    found.ok_or_else(|| {
        format!("unknown encoding `{name}`; use a name such as ISO-8859-1, windows-1251, Shift_JIS or UTF-16LE")
    })
}

/// A byte order mark counts more than the configuration, because one pattern may match files of several programs.
pub fn detect_encoding(head: &[u8], configured: Option<&'static Encoding>) -> &'static Encoding {
    match (Encoding::for_bom(head), configured) {
        (Some((marked, _)), _) => marked,
        (None, Some(configured)) if wide_newline(configured).is_none() => configured,
        // The name `UTF-16` leaves the order of bytes open.
        (None, _) => detect_utf16(head).or(configured).unwrap_or(UTF_8),
    }
}

/// The bytes of a newline, if there are two.
pub fn wide_newline(encoding: &'static Encoding) -> Option<[u8; 2]> {
    [(UTF_16LE, *b"\n\0"), (UTF_16BE, *b"\0\n")].into_iter().find(|(wide, _)| *wide == encoding).map(|(_, bytes)| bytes)
}

/// ASCII characters have their zeros all on one side.
fn detect_utf16(head: &[u8]) -> Option<&'static Encoding> {
    let units = || head.as_chunks::<2>().0.iter().filter(|unit| **unit != [0, 0]);
    let count_zeros = |side: usize| units().filter(|unit| unit[side] == 0).count();
    let (encoding, side) = if count_zeros(1) > count_zeros(0) { (UTF_16LE, 1) } else { (UTF_16BE, 0) };
    let ascii = count_zeros(side);
    if ascii < 2 || ascii <= 4 * count_zeros(1 - side) {
        return None;
    }

    let is_invalid = str::from_utf8(head).is_err_and(|error| error.error_len().is_some());
    let is_no_utf8 = is_invalid || head.iter().any(|byte| (1..=6).contains(byte));
    let has_newline = units().any(|unit| Some(*unit) == wide_newline(encoding));
    (2 * ascii > units().count() || is_no_utf8 && has_newline).then_some(encoding)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf16_is_detected_with_and_without_a_mark() {
        for text in ["\u{feff}日本", "GET /\n", "Привет мир\r\n", "起動しました 1\n"] {
            let encode = |order: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(order).collect::<Vec<_>>();
            assert_eq!(detect_encoding(&encode(u16::to_le_bytes), None), UTF_16LE, "{text}");
            assert_eq!(detect_encoding(&encode(u16::to_be_bytes), parse_encoding("UTF-16").ok()), UTF_16BE, "{text}");
        }
        for head in [&b""[..], b"\0\0\0after a hole\n", b"line\n\0more\n\0", b"caf\xe9\n"] {
            assert_eq!(detect_encoding(head, None), UTF_8, "{head:?}");
        }
    }
}
