//! Decoders and encoders for the formats that agents send and shards store.
//!
//! - [`loki`] and [`prometheus`] read push bodies without copying them, and build new ones.
//! - [`otlp`] and [`lines`] convert OTLP and plain lines to such bodies. [`discover`] detects services and levels of
//!   log lines.
//! - [`push_reply`] reads the answer to a push, for senders.
//! - [`batch`] has the entries of a shard's log, and [`payload`] compresses the bodies in them.
//! - [`snappy`], [`gzip`], [`zstd`] and [`lz4`] decompress within a limit, and [`conversion_limit`] bounds what JSON
//!   is converted to.
//! - [`protobuf`], [`varint`] and [`cursor`] are low-level readers and writers. The stored formats use the last two.

pub mod batch;
pub mod conversion_limit;
pub mod cursor;
pub mod discover;
pub mod error;
pub mod gzip;
pub mod lines;
pub mod loki;
pub mod lz4;
pub mod otlp;
pub mod payload;
pub mod prometheus;
pub mod protobuf;
pub mod push_reply;
pub mod snappy;
pub mod varint;
pub mod zstd;

mod limited_read;
