//! Receives what applications send to the agent: StatsD with DogStatsD's extensions, and OTLP.
//!
//! - `senders` finds the pod and the tenant of an address. Nothing that a sender writes has a part in that.
//! - `problems` tells each tenant why its input was refused.
//! - The [`StatsdReceiver`] aggregates lines into series, and writes their samples once an interval.
//! - The [`OtlpReceiver`] checks each request, queues its body, and answers when that is on disk.

mod listener;
mod otlp;
mod problems;
mod senders;
mod statsd;

pub use listener::ReceiverBindError;
pub use otlp::{OtlpReceiver, ReceiverOutput};
pub use statsd::StatsdReceiver;

/// The parsers of outside input, for the fuzz targets.
#[doc(hidden)]
pub mod parsers {
    pub use crate::receivers::otlp::{ConvertedRows, RequestFormat, RouteContent, check_body};
    pub use crate::receivers::statsd::aggregate_datagram;
}

#[cfg(test)]
mod tests;
