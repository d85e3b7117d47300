//! OTLP logs, metrics and spans over HTTP and gRPC, and Zipkin's spans, which are queued as OTLP.
//!
//! `routes` answers with `http_server::otlp`, as the distributor does. `intake` finds the tenant, reads the body within
//! the `budget`, lets `body_check` check it, and gives it to each `output`. Metrics get an `instance_id` there.
//!
//! The output of a pipeline can apply each `attribute_action`, and convert to `line_format` or `series_format`. It can
//! also take Loki's pushes, or `remote_write`.

mod attribute_action;
mod body_check;
mod budget;
mod error;
mod instance_id;
mod intake;
mod line_format;
mod named_tenants;
mod output;
mod remote_write;
mod routes;
mod series_format;
mod settings;

pub use body_check::{RequestFormat, RouteContent, check_body};
pub use output::{ConvertedRows, ReceiverOutput};
pub use settings::OtlpReceiver;
