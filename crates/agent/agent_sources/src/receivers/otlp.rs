//! OTLP logs, metrics and spans over HTTP and gRPC, and Zipkin's spans, which are queued as OTLP.
//!
//! `routes` answers with `http_server::otlp`, as the distributor does. `intake` finds the tenant, reads the body within
//! the `budget`, lets `body_check` check it, and queues it.

mod body_check;
mod budget;
mod error;
mod intake;
mod routes;
mod settings;

pub use body_check::{RequestFormat, RouteContent, check_body};
pub use settings::OtlpReceiver;
