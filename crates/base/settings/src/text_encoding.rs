//! Decodes text files as editors save them.

use encoding_rs::UTF_8;

#[derive(Debug, PartialEq, thiserror::Error)]
#[error("invalid {encoding} in line {line}; save the file as UTF-8")]
pub struct TextEncodingError {
    encoding: &'static str,
    line: usize,
}

/// Decodes UTF-8, with or without a byte order mark, and UTF-16 with one.
pub fn decode_text(bytes: &[u8]) -> Result<String, TextEncodingError> {
    decode_with_comments(bytes, &[])
}

/// Like [`decode_text`], but accepts other encodings in comments, which begin with one of `markers` and end with the line.
pub fn decode_with_comments(bytes: &[u8], markers: &[&str]) -> Result<String, TextEncodingError> {
    let (text, encoding, is_damaged) = UTF_8.decode(bytes);
    if is_damaged && let Some(index) = text.lines().position(|line| has_invalid_code(line, markers)) {
        return Err(TextEncodingError { encoding: encoding.name(), line: index + 1 });
    }
    Ok(text.into_owned())
}

/// A marker within a word, as in a URL, begins no comment.
fn has_invalid_code(line: &str, markers: &[&str]) -> bool {
    let Some((before, _)) = line.split_once(char::REPLACEMENT_CHARACTER) else { return false };
    !before.split_whitespace().any(|word| markers.iter().any(|marker| word.starts_with(marker)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_encodings_are_decoded() {
        let utf_16 = |unit: fn(u16) -> [u8; 2]| "\u{feff}größe".encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        for bytes in
            [Vec::from("größe"), Vec::from("\u{feff}größe"), utf_16(u16::to_le_bytes), utf_16(u16::to_be_bytes)]
        {
            assert_eq!(decode_text(&bytes).as_deref(), Ok("größe"));
        }
        for bytes in [&b"\ngr\xf6\xdfe"[..], &[0xff, 0xfe, b'\n', 0, 0, 0xd8]] {
            assert_eq!(decode_text(bytes).map_err(|error| error.line), Err(2));
        }
    }

    #[test]
    fn only_comments_may_have_another_encoding() {
        for (bytes, invalid_line) in [
            (&b"#K\xf6ln\na: b # K\xf6ln"[..], None),
            (b"# K\xf6ln\na: K\xf6ln # b", Some(2)),
            (b"a: b#K\xf6ln", Some(1)),
        ] {
            assert_eq!(decode_with_comments(bytes, &["#"]).err().map(|error| error.line), invalid_line);
        }
    }
}
