//! The compressions of request bodies and gRPC messages.

use crate::error::DecodeError;
use crate::{gzip, lz4, snappy, zstd};
use std::borrow::Cow;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BodyEncoding {
    None,
    /// Raw or framed.
    Snappy,
    Gzip,
    Deflate,
    Zstd,
    Lz4,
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
        };
        plain.map(Cow::from)
    }
}
