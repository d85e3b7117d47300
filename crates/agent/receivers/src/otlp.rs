//! OTLP logs, metrics and spans over HTTP and gRPC, and Zipkin's spans, which are queued as OTLP.
//!
//! A unary gRPC call is a POST whose message has a header of five bytes, so both take the same way. `routes` reads the
//! `request`'s headers and encodes the `reply`. In between, `intake` finds the tenant, reads the body within the
//! `budget`, lets `row_count` check it, and queues it.

mod budget;
mod error;
mod intake;
mod reply;
mod request;
mod routes;
mod row_count;
mod settings;

pub use request::split_grpc_message;
pub use row_count::count_rows;
pub use settings::OtlpReceiver;
