//! The gRPC protocol between services, either in memory within a process or over a socket.

pub mod link;
pub mod rows;
pub mod status;

/// The messages and services of `proto/ouro/v1`. The file is generated; see `tests/generated.rs`.
#[allow(missing_docs, clippy::all, rust_2018_idioms)]
#[rustfmt::skip]
pub mod v1;

pub use link::ServiceLink;
