//! OTLP over HTTP and gRPC: paths, headers and responses.
//!
//! The distributor and the agent differ only in where the rows go. Other layers, such as the access gate, refuse in
//! plain text, which the server turns into OTLP's form.

mod request;
mod response;

pub use request::{OtlpHeaderError, OtlpProtocol, is_otlp_path, signal_of_path};
pub(crate) use response::translate_refusal;
pub use response::{OtlpRefusal, success};
