//! Decodes text files as editors save them.

use encoding_rs::UTF_8;

#[derive(Debug, PartialEq, thiserror::Error)]
#[error("invalid {encoding} in line {line}; save the file as UTF-8")]
pub struct TextEncodingError {
    encoding: &'static str,
    line: usize,
    /// Has U+FFFD for each invalid character.
    pub lossy_text: String,
}

/// Decodes UTF-8, with or without a byte order mark, and UTF-16 with one.
pub fn decode_text(bytes: &[u8]) -> Result<String, TextEncodingError> {
    let (text, encoding, is_damaged) = UTF_8.decode(bytes);
    if is_damaged {
        let line = text.lines().take_while(|line| !line.contains(char::REPLACEMENT_CHARACTER)).count() + 1;
        return Err(TextEncodingError { encoding: encoding.name(), line, lossy_text: text.into_owned() });
    }
    Ok(text.into_owned())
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
}
