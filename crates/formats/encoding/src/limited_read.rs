//! Reads the output of a decompressor, up to a limit.

use crate::error::DecodeError;
use std::io::Read;

/// Returns a buffer with room for what `packed_bytes` usually decompress to.
pub(crate) fn output_buffer(packed_bytes: usize, limit: usize) -> Vec<u8> {
    Vec::with_capacity(packed_bytes.saturating_mul(4).min(limit))
}

/// Appends all that `decoder` yields. Stops with an error as soon as `out` has more than `limit` bytes.
pub(crate) fn read_limited(
    decoder: impl Read,
    out: &mut Vec<u8>,
    limit: usize,
    to_error: impl FnOnce(std::io::Error) -> DecodeError,
) -> Result<(), DecodeError> {
    let most = u64::try_from(limit.saturating_sub(out.len())).unwrap_or(u64::MAX).saturating_add(1);
    decoder.take(most).read_to_end(out).map_err(to_error)?;
    if out.len() > limit { Err(DecodeError::TooLarge { len: out.len(), limit }) } else { Ok(()) }
}

/// Checks that the limit holds for one frame, and for the sum of two.
#[cfg(test)]
pub(crate) fn assert_total_is_limited(
    compress: impl Fn(&[u8]) -> Vec<u8>,
    decompress: impl Fn(&[u8], usize) -> Result<Vec<u8>, DecodeError>,
) {
    let packed = compress(&[7u8; 100_000]);
    assert_eq!(decompress(&packed, 100_000).map(|data| data.len()), Ok(100_000));
    assert_eq!(decompress(&packed, 99_999), Err(DecodeError::TooLarge { len: 100_000, limit: 99_999 }));
    let twice = [packed.as_slice(), &packed].concat();
    assert_eq!(decompress(&twice, 200_000).map(|data| data.len()), Ok(200_000));
    assert!(matches!(decompress(&twice, 150_000), Err(DecodeError::TooLarge { .. })));
}
