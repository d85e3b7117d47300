//! Single zstd frames with a checksum.

use std::io::{self, BufWriter};

const ZSTD_LEVEL: i32 = 3;

/// The JSON itself is never in memory as a whole.
pub fn compress_json(value: &impl serde::Serialize) -> io::Result<Vec<u8>> {
    let mut encoder = zstd::Encoder::new(Vec::new(), ZSTD_LEVEL)?;
    encoder.include_checksum(true)?;
    let mut buffered = BufWriter::new(encoder);
    serde_json::to_writer(&mut buffered, value)?;
    buffered.into_inner()?.finish()
}

pub fn decompress(data: &[u8]) -> io::Result<Vec<u8>> {
    zstd::decode_all(data)
}
