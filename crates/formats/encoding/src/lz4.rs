//! Decompresses LZ4 frames, up to a limit.

use crate::error::DecodeError;
use crate::limited_read::{output_buffer, read_limited};
use lz4_flex::frame::FrameDecoder;
use std::io::Read;

/// Decompresses a body with any number of frames. Returns an error if the result exceeds `limit` bytes.
pub fn decompress(data: &[u8], limit: usize) -> Result<Vec<u8>, DecodeError> {
    let mut out = output_buffer(data.len(), limit);
    let mut source = TrackedInput { rest: data, has_short_read: false };
    while !source.rest.is_empty() {
        read_limited(FrameDecoder::new(&mut source), &mut out, limit, |error| DecodeError::Lz4 {
            why: error.to_string(),
        })?;
        if source.has_short_read {
            return Err(DecodeError::Truncated);
        }
    }
    Ok(out)
}

/// Detects reads past the end of the data, because the decoder accepts a frame without its end mark.
struct TrackedInput<'a> {
    rest: &'a [u8],
    has_short_read: bool,
}

impl Read for TrackedInput<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        self.has_short_read |= self.rest.len() < buffer.len();
        self.rest.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use lz4_flex::frame::FrameEncoder;
    use std::io::Write;

    fn compress(data: &[u8]) -> Vec<u8> {
        let mut encoder = FrameEncoder::new(Vec::new());
        encoder.write_all(data).expect("compresses");
        encoder.finish().expect("compresses")
    }

    #[test]
    fn the_total_length_is_limited() {
        crate::limited_read::assert_total_is_limited(compress, decompress);
    }

    #[test]
    fn truncated_data_is_refused() {
        let noise: Vec<u8> = (0..200_000u32).map(|n| (n.wrapping_mul(0x9e37_79b9) >> 24) as u8).collect();
        let packed = compress(&noise);
        for len in (1..packed.len()).step_by(997).chain(packed.len() - 9..packed.len()) {
            assert!(decompress(&packed[..len], 1 << 20).is_err(), "cut at {len}");
        }
        assert!(decompress(b"no lz4 at all", 1 << 20).is_err());
        assert_eq!(decompress(b"", 0), Ok(Vec::new()));
    }

    proptest::proptest! {
        #[test]
        fn compressed_data_is_decompressed(data: Vec<u8>, flip: usize) {
            let mut packed = compress(&data);
            proptest::prop_assert_eq!(decompress(&packed, data.len()), Ok(data));
            let at = flip % packed.len();
            packed[at] ^= 1 << (flip % 8);
            proptest::prop_assert!(decompress(&packed, 1 << 16).map_or(0, |data| data.len()) <= 1 << 16);
        }
    }
}
