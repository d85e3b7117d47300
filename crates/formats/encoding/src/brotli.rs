//! Decompresses Brotli, up to a limit.

use crate::error::DecodeError;
use crate::limited_read::{output_buffer, read_limited};
use brotli_decompressor::Decompressor;
use std::io::Read;

const INPUT_BUFFER_BYTES: usize = 4096;
/// The first seven bits of a stream whose window can have 1 GiB. RFC 7932 forbids them, but the library accepts them.
const LARGE_WINDOW_MARK: u8 = 0x11;

/// Returns an error if the result exceeds `limit` bytes.
pub fn decompress(data: &[u8], limit: usize) -> Result<Vec<u8>, DecodeError> {
    let mut out = output_buffer(data.len(), limit);
    read_limited(decoder(data)?, &mut out, limit, |error| DecodeError::Brotli { why: error.to_string() })?;
    Ok(out)
}

pub(crate) fn decoder(data: &[u8]) -> Result<impl Read, DecodeError> {
    if data.first().is_some_and(|first| first & 0x7f == LARGE_WINDOW_MARK) {
        return Err(DecodeError::Brotli { why: "the window is larger than 16 MiB".into() });
    }
    Ok(Decompressor::new(data, INPUT_BUFFER_BYTES))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 100,000 times the byte 7, by Google's encoder.
    const SEVENS: &[u8] = b"[\x9f\x86\x81_\xe2 \x1e\x0b\x04\xb2\xfc\x02\x00";

    #[test]
    fn the_length_is_limited() {
        assert_eq!(decompress(SEVENS, 100_000), Ok(vec![7; 100_000]));
        assert_eq!(decompress(SEVENS, 99_999), Err(DecodeError::TooLarge { len: 100_000, limit: 99_999 }));
    }

    #[test]
    fn truncated_data_and_large_windows_are_refused() {
        for len in 1..SEVENS.len() - 1 {
            assert!(decompress(&SEVENS[..len], 1 << 20).is_err(), "cut at {len}");
        }
        let error = decompress(b"\x11\x1e\x03", 1 << 20).expect_err("a window of 1 GiB");
        assert_eq!(error.to_string(), "brotli: the window is larger than 16 MiB");
    }
}
