//! Decompresses arbitrary bytes in every encoding. The result must never exceed the limit.
#![no_main]

use libfuzzer_sys::fuzz_target;
use encoding::{gzip, lz4, snappy, zstd};

const LIMIT: usize = 1 << 16;

fuzz_target!(|data: &[u8]| {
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
});
