//! Character encodings: named by the sender or by a byte order mark, or else UTF-8.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use std::borrow::Cow;

/// Binary data has a control character in so many bytes, or more often. Random bytes have one in ten.
const BYTES_PER_CONTROL: usize = 20;

/// The encoding of a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum TextCharset {
    /// UTF-16 after its byte order mark. Otherwise UTF-8, and Windows-1252 for a line without any character of UTF-8.
    #[default]
    Detect,
    Named(&'static Encoding),
}

/// How a line was decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DecodeQuality {
    Exact,
    Windows1252,
    /// Invalid bytes were replaced by U+FFFD.
    Damaged,
}

impl TextCharset {
    /// Finds an encoding by a name of the WHATWG Encoding Standard, such as `utf-8`, `windows-1251` or `shift_jis`.
    pub fn from_name(name: &str) -> Option<TextCharset> {
        match name {
            "auto" => Some(TextCharset::Detect),
            name => Encoding::for_label(name.as_bytes()).map(TextCharset::Named),
        }
    }

    /// The size of a code unit in bytes: 2 for UTF-16.
    pub(super) fn code_unit_bytes(self) -> usize {
        match self {
            TextCharset::Named(encoding) if encoding == UTF_16LE || encoding == UTF_16BE => 2,
            _ => 1,
        }
    }

    /// Returns the ASCII character of a UTF-16 code unit, if it is one.
    pub(super) fn ascii_of_unit(self, unit: &[u8]) -> Option<u8> {
        match (self, unit) {
            (TextCharset::Named(encoding), [byte, 0]) if encoding == UTF_16LE => Some(*byte),
            (TextCharset::Named(encoding), [0, byte]) if encoding == UTF_16BE => Some(*byte),
            _ => None,
        }
    }

    /// Reads the byte order mark, if there is one. Returns the encoding and the length of the mark. `None` if more bytes
    /// are needed.
    pub(super) fn detect(self, head: &[u8], complete: bool) -> Option<(TextCharset, usize)> {
        if head.len() < 4 && !complete {
            return None;
        }
        let mark = Encoding::for_bom(head);
        if let Some((encoding, len)) =
            mark.filter(|&(found, _)| self == TextCharset::Detect || self == TextCharset::Named(found))
        {
            // Even with a byte order mark of UTF-8, single lines may have another encoding.
            let found = if encoding == UTF_8 { self } else { TextCharset::Named(encoding) };
            return Some((found, len));
        }
        Some((self, 0))
    }

    /// Decodes one line.
    pub(super) fn decode(self, line: &[u8]) -> (Cow<'_, str>, DecodeQuality) {
        let encoding = match self {
            TextCharset::Detect => match simdutf8::basic::from_utf8(line) {
                Ok(text) => return (Cow::Borrowed(text), DecodeQuality::Exact),
                Err(_) if line.utf8_chunks().all(|chunk| chunk.valid().is_ascii()) => {
                    return (WINDOWS_1252.decode_without_bom_handling(line).0, DecodeQuality::Windows1252);
                }
                Err(_) => UTF_8,
            },
            TextCharset::Named(encoding) => encoding,
        };
        let (text, damaged) = encoding.decode_without_bom_handling(line);
        (text, if damaged { DecodeQuality::Damaged } else { DecodeQuality::Exact })
    }
}

/// Logs do contain stray bytes, so a few are no reason to refuse them. Neither are valid UTF-8 with separators such as
/// `\x01`, nor the runs of zeros that truncation and crashes leave.
pub(super) fn is_binary(head: &[u8]) -> bool {
    let is_invalid = simdutf8::compat::from_utf8(head).is_err_and(|error| error.error_len().is_some());
    if Encoding::for_bom(head).is_some() || !is_invalid && !head.contains(&0) {
        return false;
    }
    let controls =
        head.windows(2).filter(|pair| matches!(pair, [0..=0x08 | 0x0e..=0x1a | 0x1c..=0x1f, 1..=0xff])).count();
    controls > 1 + head.len() / BYTES_PER_CONTROL
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodings_are_detected() {
        let utf_16 = |mark: bool| {
            let text = if mark { "\u{feff}añb" } else { "añb" };
            text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()
        };
        let le = TextCharset::Named(UTF_16LE);
        let be = TextCharset::Named(UTF_16BE);
        for (head, want) in [
            (&b"text"[..], Some((TextCharset::Detect, 0))),
            (b"\xef\xbb\xbftext", Some((TextCharset::Detect, 3))),
            (&utf_16(true), Some((le, 2))),
            (&utf_16(false), Some((TextCharset::Detect, 0))),
            (b"\xfe\xff\0a", Some((be, 2))),
            (b"abc", None),
            (b"\0\0\0\0", Some((TextCharset::Detect, 0))),
        ] {
            assert_eq!(TextCharset::Detect.detect(head, false), want, "{head:?}");
        }
        assert_eq!(TextCharset::Detect.detect(b"\xff\xfe", true), Some((le, 2)));
        let utf_8 = TextCharset::Named(UTF_8);
        let none = TextCharset::from_name("no such");
        assert_eq!((TextCharset::from_name("UTF8"), none), (Some(utf_8), None));
        assert_eq!(utf_8.detect(b"a\0b\0", false), Some((utf_8, 0)));
    }

    #[test]
    fn lines_are_decoded() {
        use DecodeQuality::{Damaged, Exact, Windows1252};
        for (line, want) in [
            (&b"plain"[..], ("plain", Exact)),
            ("für 5 €".as_bytes(), ("für 5 €", Exact)),
            (b"f\xfcr 5 \x80", ("für 5 €", Windows1252)),
            (b"caf\xe9", ("café", Windows1252)),
            (b"\xc3\xa9t\xe9 en ville", ("ét\u{fffd} en ville", Damaged)),
            (b"\xff gr\xc3\xbcn", ("\u{fffd} grün", Damaged)),
        ] {
            let (text, reading) = TextCharset::Detect.decode(line);
            assert_eq!((&*text, reading), want, "{line:?}");
        }
        let cyrillic = TextCharset::from_name("windows-1251").expect("known");
        assert_eq!(cyrillic.decode(b"\xcf\xf0\xe8\xe2\xe5\xf2"), ("Привет".into(), Exact));
    }
}
