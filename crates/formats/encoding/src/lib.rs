//! Low-level readers and writers, which know nothing of logs, metrics or traces.
//!
//! - [`varint`] and [`cursor`] are what the stored formats are made of.
//! - [`protobuf`] and [`json_scanner`] read messages without copying them.
//! - [`json_string`] and [`base64`] put texts and bytes into JSON, and [`csv`] texts into CSV.
//! - [`snappy`], [`gzip`], [`zstd`], [`lz4`] and [`brotli`] decompress within a limit. [`compression`] picks one by its
//!   name.
//! - [`colors`] removes the control sequences of terminals.
//! - [`grpc`] frames messages.

pub mod base64;
pub mod brotli;
pub mod colors;
pub mod compression;
pub mod csv;
pub mod cursor;
pub mod error;
pub mod grpc;
pub mod gzip;
pub mod json_scanner;
pub mod json_string;
mod limited_read;
pub mod lz4;
pub mod protobuf;
pub mod snappy;
pub mod varint;
pub mod zstd;
