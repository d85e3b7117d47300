//! Decompresses gzip, zlib and raw deflate, up to a limit.

use crate::error::DecodeError;
use crate::limited_read::{output_buffer, read_limited};
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use std::io::Read;

/// Decompresses a gzip body with any number of members. Returns an error if the result exceeds `limit` bytes.
pub fn decompress(data: &[u8], limit: usize) -> Result<Vec<u8>, DecodeError> {
    inflate(decoder(data), data.len(), limit)
}

pub(crate) fn decoder(data: &[u8]) -> impl Read {
    MultiGzDecoder::new(data)
}

/// Decompresses a body with `Content-Encoding: deflate`: zlib as specified for HTTP, or raw deflate as written by
/// senders in Go.
pub fn decompress_deflate(data: &[u8], limit: usize) -> Result<Vec<u8>, DecodeError> {
    inflate(deflate_decoder(data), data.len(), limit)
}

pub(crate) fn deflate_decoder(data: &[u8]) -> Box<dyn Read + '_> {
    if has_zlib_header(data) { Box::new(ZlibDecoder::new(data)) } else { Box::new(DeflateDecoder::new(data)) }
}

/// Checks for compression method 8 and a header that is a multiple of 31 (RFC 1950). No encoder starts raw deflate with
/// such bytes.
fn has_zlib_header(data: &[u8]) -> bool {
    data.first_chunk().is_some_and(|start| start[0] & 0x0f == 8 && u16::from_be_bytes(*start) % 31 == 0)
}

fn inflate(decoder: impl Read, packed: usize, limit: usize) -> Result<Vec<u8>, DecodeError> {
    let mut out = output_buffer(packed, limit);
    read_limited(decoder, &mut out, limit, |error| DecodeError::Gzip { why: error.to_string() })?;
    Ok(out)
}

/// Compresses into one gzip member, at a fast level.
pub fn compress(data: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(data.len() / 3 + 64);
    let mut encoder = flate2::read::GzEncoder::new(data, flate2::Compression::fast());
    // Reading from memory cannot fail.
    let _ = encoder.read_to_end(&mut out);
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_total_length_is_limited() {
        crate::limited_read::assert_total_is_limited(compress, decompress);
    }

    #[test]
    fn truncated_data_is_refused() {
        let packed = compress(b"some lines of text, some lines of text");
        for len in 0..packed.len() {
            assert!(decompress(&packed[..len], 1 << 20).is_err(), "cut at {len}");
        }
        assert!(decompress(b"no gzip at all", 1 << 20).is_err());
    }

    #[test]
    fn deflate_is_read_with_and_without_a_zlib_header() {
        let text = &b"hello hello hello"[..];
        for level in 0..10 {
            let level = flate2::Compression::new(level);
            let mut raw = Vec::new();
            let mut zlib = Vec::new();
            flate2::read::DeflateEncoder::new(text, level).read_to_end(&mut raw).expect("packs");
            flate2::read::ZlibEncoder::new(text, level).read_to_end(&mut zlib).expect("packs");
            for packed in [raw, zlib] {
                assert_eq!(decompress_deflate(&packed, 100).as_deref(), Ok(text));
                assert!(decompress_deflate(&packed, 5).is_err());
            }
        }
        assert!(decompress_deflate(&[0xff; 9], 500).is_err());
    }
}
