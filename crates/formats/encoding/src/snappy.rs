//! Decompresses snappy, up to a limit: the raw format, which declares its length, and the framed format, which does
//! not.

use crate::error::DecodeError;
use std::io::Read;

/// The stream identifier at the start of the framed format.
const STREAM_IDENTIFIER: &[u8] = b"\xff\x06\x00\x00sNaPpY";

/// Whether a body is in the framed format, which some OTLP senders use.
pub fn is_framed(data: &[u8]) -> bool {
    data.starts_with(STREAM_IDENTIFIER)
}

/// Decompresses the framed format. Returns an error if the result exceeds `limit` bytes.
pub fn decompress_framed(data: &[u8], limit: usize) -> Result<Vec<u8>, DecodeError> {
    let mut out = Vec::with_capacity(data.len().saturating_mul(4).min(limit));
    let most = u64::try_from(limit).unwrap_or(u64::MAX).saturating_add(1);
    let read = snap::read::FrameDecoder::new(data).take(most).read_to_end(&mut out);
    read.map_err(|error| DecodeError::Snappy { why: error.to_string() })?;
    match out.len() > limit {
        true => Err(DecodeError::TooLarge { len: out.len(), limit }),
        false => Ok(out),
    }
}

/// Decompresses the raw format. If the declared length exceeds `limit` bytes, returns an error without decompressing.
pub fn decompress(data: &[u8], limit: usize) -> Result<Vec<u8>, DecodeError> {
    let error = |e: snap::Error| DecodeError::Snappy { why: e.to_string() };
    let len = snap::raw::decompress_len(data).map_err(error)?;
    if len > limit {
        return Err(DecodeError::TooLarge { len, limit });
    }
    // Snappy cannot expand 3 bytes (a copy element) to more than 64. This check prevents that a small body allocates a
    // large buffer.
    if len > data.len().saturating_mul(64) {
        return Err(DecodeError::Snappy {
            why: format!("the declared length of {len} bytes is impossible for {} compressed bytes", data.len()),
        });
    }
    snap::raw::Decoder::new().decompress_vec(data).map_err(error)
}

pub fn compress(data: &[u8]) -> Vec<u8> {
    // This fails only for inputs over 4 GiB, which all limits exclude.
    snap::raw::Encoder::new().compress_vec(data).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_declared_length_is_checked_first() {
        let packed = compress(&[7u8; 100_000]);
        assert_eq!(decompress(&packed, 100_000).map(|d| d.len()), Ok(100_000));
        assert_eq!(decompress(&packed, 99_999), Err(DecodeError::TooLarge { len: 100_000, limit: 99_999 }));
        let bomb = [0xff, 0xff, 0xff, 0x7f, 0]; // declares 256 MiB in five bytes
        assert!(matches!(decompress(&bomb, usize::MAX), Err(DecodeError::Snappy { .. })));
        assert!(decompress(b"", 10).is_err());
        assert!(!is_framed(&packed));
        assert!(decompress(b"\x05hello", 10).is_err());
    }

    #[test]
    fn the_framed_format_is_limited() {
        let mut packed = Vec::new();
        snap::read::FrameEncoder::new(&[7u8; 100_000][..]).read_to_end(&mut packed).expect("compresses");
        assert!(is_framed(&packed));
        assert_eq!(decompress_framed(&packed, 100_000).map(|data| data.len()), Ok(100_000));
        assert_eq!(decompress_framed(&packed, 99_999), Err(DecodeError::TooLarge { len: 100_000, limit: 99_999 }));
        assert!(decompress_framed(&packed[..packed.len() - 1], 100_000).is_err());
    }
}
