//! Percent-encoding (RFC 3986, section 2.1).

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};

pub use percent_encoding::percent_encode_byte as encode_byte;

const ALL_BUT_UNRESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

#[derive(Debug, PartialEq, thiserror::Error)]
#[error("invalid URL escape \"%{0}\"")]
pub struct InvalidEscape(String);

/// Encodes a value for any part of a URL.
pub fn encode(value: impl AsRef<[u8]>) -> String {
    percent_encode(value.as_ref(), ALL_BUT_UNRESERVED).to_string()
}

/// Like [`encode`], but a space becomes `+`. This is Go's `url.QueryEscape`.
pub fn encode_query(text: &str) -> String {
    encode(text).replace("%20", "+")
}

/// An invalid escape stays as it is. Invalid UTF-8 is replaced.
pub fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// Go's `url.QueryUnescape`.
pub fn decode_query(text: &str) -> Result<String, InvalidEscape> {
    let has_digits = |piece: &str| piece.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    match text.split('%').skip(1).find(|piece| !has_digits(piece)) {
        Some(piece) => Err(InvalidEscape(format!("{piece:.2}"))),
        None => Ok(decode(&text.replace('+', " "))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_form_is_decoded_again() {
        let text = "a b+~/%20é\n";
        assert_eq!(encode(text), "a%20b%2B~%2F%2520%C3%A9%0A");
        assert_eq!(encode_query(text), "a+b%2B~%2F%2520%C3%A9%0A");
        assert_eq!(decode(&encode(text)), text);
        assert_eq!(decode_query(&encode_query(text)).as_deref(), Ok(text));
        assert!(["%", "%4", "%+1", "%é", "%%41"].iter().all(|text| decode_query(text).is_err()));
    }
}
