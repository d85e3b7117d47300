//! Low-level readers and writers, which know nothing of logs, metrics or traces.
//!
//! - [`varint`] and [`cursor`] are what the stored formats are made of.
//! - [`protobuf`] and [`json_scanner`] read messages without copying them.
//! - [`snappy`], [`gzip`], [`zstd`] and [`lz4`] decompress within a limit.

pub mod cursor;
pub mod error;
pub mod gzip;
pub mod json_scanner;
mod limited_read;
pub mod lz4;
pub mod protobuf;
pub mod snappy;
pub mod varint;
pub mod zstd;
