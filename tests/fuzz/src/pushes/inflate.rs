//! Decompresses arbitrary bytes in every encoding. The result must never exceed the limit.

use encoding::{gzip, lz4, snappy, zstd};

pub const SEEDS: &[&[u8]] = &[b"\x03\x08abc", b"x\x9cKLJ\x06\0\x02M\x01'"];

const LIMIT: usize = 1 << 16;

pub fn run(data: &[u8]) {
    for decompress in [
        snappy::decompress,
        snappy::decompress_framed,
        gzip::decompress,
        gzip::decompress_deflate,
        zstd::decompress,
        lz4::decompress,
    ] {
        assert!(decompress(data, LIMIT).map_or(0, |body| body.len()) <= LIMIT);
    }
    assert_eq!(snappy::decompress(&snappy::compress(data), data.len()).as_deref(), Ok(data));
}
