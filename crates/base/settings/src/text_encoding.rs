//! Decodes text files as editors save them.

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
    match bytes {
        [0xff, 0xfe, rest @ ..] => decode_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => decode_utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => {
            String::from_utf8(rest.to_vec()).map_err(|_| encoding_error("UTF-8", String::from_utf8_lossy(rest).into()))
        }
    }
}

fn decode_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, TextEncodingError> {
    let units: Vec<u16> = bytes.chunks(2).map(|pair| unit([pair[0], *pair.get(1).unwrap_or(&0)])).collect();
    String::from_utf16(&units).map_err(|_| encoding_error("UTF-16", String::from_utf16_lossy(&units)))
}

fn encoding_error(encoding: &'static str, lossy_text: String) -> TextEncodingError {
    let line = lossy_text.lines().take_while(|line| !line.contains(char::REPLACEMENT_CHARACTER)).count() + 1;
    TextEncodingError { encoding, line, lossy_text }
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
