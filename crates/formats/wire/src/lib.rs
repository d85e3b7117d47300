//! Decoders and encoders for the formats that agents send and shards store.
//!
//! - [`loki`] and [`prometheus`] read push bodies without copying them, and build new ones.
//! - [`otlp`] and [`lines`] convert OTLP and plain lines to such bodies. [`discover`] detects services and levels of
//!   log lines.
//! - [`levels`], [`stack_trace_lines`] and [`data_record`] define what levels, stack traces and records look like, for
//!   every reader of lines.
//! - [`push_reply`] reads the answer to a push, for senders.
//! - [`batch`] has the entries of a shard's log, and [`payload`] compresses the bodies in them.
//! - [`line_records`] has exported lines on their way to a Parquet file.
//! - [`conversion_limit`] bounds what JSON is converted to.

pub mod batch;
pub mod conversion_limit;
pub mod data_record;
pub mod discover;
pub mod levels;
pub mod line_records;
pub mod lines;
pub mod loki;
pub mod otlp;
pub mod payload;
pub mod prometheus;
pub mod push_reply;
pub mod stack_trace_lines;
