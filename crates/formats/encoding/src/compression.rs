//! The compressions of request bodies and gRPC messages.

use crate::error::DecodeError;
use crate::{brotli, gzip, lz4, snappy, zstd};
use std::borrow::Cow;
use std::io::Read;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BodyEncoding {
    None,
    /// Raw or framed.
    Snappy,
    Gzip,
    Deflate,
    Zstd,
    Lz4,
    /// Only Sentry's protocol has it, so [`BodyEncoding::from_name`] does not.
    Brotli,
}

impl BodyEncoding {
    /// As a list in a header.
    pub const NAMES: &str = "identity,gzip,zstd,lz4,snappy,deflate";

    /// Knows the names of HTTP, gRPC and the OpenTelemetry Collector, in lower case.
    pub fn from_name(name: &str) -> Option<BodyEncoding> {
        match name {
            "" | "identity" | "none" => Some(BodyEncoding::None),
            "gzip" | "x-gzip" => Some(BodyEncoding::Gzip),
            "zstd" => Some(BodyEncoding::Zstd),
            "lz4" => Some(BodyEncoding::Lz4),
            "snappy" | "x-snappy-framed" => Some(BodyEncoding::Snappy),
            "deflate" | "zlib" => Some(BodyEncoding::Deflate),
            _ => None,
        }
    }

    /// Fails if compressed data has more than `limit` bytes once decompressed.
    pub fn decompress(self, data: &[u8], limit: usize) -> Result<Cow<'_, [u8]>, DecodeError> {
        let plain = match self {
            BodyEncoding::None => return Ok(data.into()),
            BodyEncoding::Snappy if snappy::is_framed(data) => snappy::decompress_framed(data, limit),
            BodyEncoding::Snappy => snappy::decompress(data, limit),
            BodyEncoding::Gzip => gzip::decompress(data, limit),
            BodyEncoding::Deflate => gzip::decompress_deflate(data, limit),
            BodyEncoding::Zstd => zstd::decompress(data, limit),
            BodyEncoding::Lz4 => lz4::decompress(data, limit),
            BodyEncoding::Brotli => brotli::decompress(data, limit),
        };
        plain.map(Cow::from)
    }

    /// Decompresses up to `len` bytes from the start of a body, and stops where `start` is cut off or damaged.
    /// Returns `None` for snappy and LZ4, and if the header is refused.
    pub fn decompress_start(self, start: &[u8], len: u64) -> Option<Vec<u8>> {
        let decoder: Box<dyn Read> = match self {
            BodyEncoding::None => Box::new(start),
            BodyEncoding::Gzip => Box::new(gzip::decoder(start)),
            BodyEncoding::Deflate => gzip::deflate_decoder(start),
            BodyEncoding::Zstd => Box::new(zstd::decoder(start).ok()?),
            BodyEncoding::Brotli => Box::new(brotli::decoder(start).ok()?),
            BodyEncoding::Snappy | BodyEncoding::Lz4 => return None,
        };
        let mut plain = Vec::new();
        // What was read before an error stays in `plain`.
        let _ = decoder.take(len).read_to_end(&mut plain);
        Some(plain)
    }
}
