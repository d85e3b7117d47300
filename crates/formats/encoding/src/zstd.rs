//! Decompresses Zstandard, up to a limit.

use crate::error::DecodeError;
use crate::limited_read::{output_buffer, read_limited};
use ::zstd::stream::read::Decoder;
use std::io::Read;

/// The maximum window size as a power of two: 8 MiB, as RFC 9659 specifies for HTTP.
const MAX_WINDOW_LOG: u32 = 23;

/// Decompresses a body with any number of frames. Returns an error if the result exceeds `limit` bytes.
pub fn decompress(data: &[u8], limit: usize) -> Result<Vec<u8>, DecodeError> {
    let mut out = output_buffer(data.len(), limit);
    read_limited(decoder(data)?, &mut out, limit, convert_error)?;
    Ok(out)
}

pub(crate) fn decoder(data: &[u8]) -> Result<impl Read, DecodeError> {
    let mut decoder = Decoder::with_buffer(data).map_err(convert_error)?;
    decoder.window_log_max(MAX_WINDOW_LOG).map_err(convert_error)?;
    Ok(decoder)
}

fn convert_error(error: std::io::Error) -> DecodeError {
    DecodeError::Zstd { why: error.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compress(data: &[u8]) -> Vec<u8> {
        ::zstd::encode_all(data, 3).expect("compresses")
    }

    #[test]
    fn the_total_length_is_limited() {
        crate::limited_read::assert_total_is_limited(compress, decompress);
    }

    #[test]
    fn truncated_data_and_large_windows_are_refused() {
        let packed = compress(b"some lines of text, some lines of text");
        for len in 1..packed.len() {
            assert!(decompress(&packed[..len], 1 << 20).is_err(), "cut at {len}");
        }
        assert!(decompress(b"no zstd at all", 1 << 20).is_err());
        let mut encoder = ::zstd::Encoder::new(Vec::new(), 1).expect("an encoder");
        encoder.window_log(27).expect("a window");
        std::io::copy(&mut std::io::repeat(7).take(1 << 20), &mut encoder).expect("compresses");
        let packed = encoder.finish().expect("compresses");
        assert!(matches!(decompress(&packed, 1 << 21), Err(DecodeError::Zstd { .. })));
    }

    proptest::proptest! {
        #[test]
        fn compressed_data_is_decompressed(data: Vec<u8>, flip: usize) {
            let mut packed = compress(&data);
            proptest::prop_assert_eq!(decompress(&packed, data.len()), Ok(data));
            let at = flip % packed.len();
            packed[at] ^= 1 << (flip % 8);
            let inflated = decompress(&packed, 1 << 16).map_or(0, |data| data.len());
            proptest::prop_assert!(inflated <= 1 << 16);
        }
    }
}
