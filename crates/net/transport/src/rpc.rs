//! The clients and servers behind the generated code.
//!
//! tonic's own generator compiles all of tonic's machinery again for each method, in each crate that uses it. Here
//! tonic sees one type of message, so only protobuf encoding is compiled per method. The wire format is the same.

mod client;
mod codec;
mod server;

pub use client::RpcClient;
pub use codec::Streaming;
pub(crate) use server::MethodHandler;
pub use server::RpcServer;

/// The largest message that a client or server accepts unless it sets a limit. This is gRPC's default.
const DEFAULT_MAX_DECODED_BYTES: usize = 4 << 20;

#[cfg(test)]
mod tests;
