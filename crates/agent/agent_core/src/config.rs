//! Reads the agent's YAML files: its own, Promtail's and Prometheus's.
//!
//! A [`ConfigFile`] is a tree with line numbers. Each source reads its keys through a [`ConfigValue`], which records
//! mistakes instead of returning them, so that one run reports them all. A key that nobody has read is reported as
//! unsupported. Scalars stay texts until they are read, so `regex: true` is the text `true`.
//!
//! The sections that many jobs share are here too: relabeling rules, and the [`ConnectionConfig`] of an [`HttpClient`].

mod envsubst;
mod file;
mod finding;
mod http_client;
mod http_config;
mod relabel;
mod tls;
mod value;
mod variables;
mod yaml;

pub use file::ConfigFile;
pub use finding::{ConfigFinding, FindingLevel};
pub use http_client::{HttpClient, HttpClientError, describe_request_error};
pub use http_config::{ConnectionConfig, HttpAuthorization, SecretSource, TlsClientConfig};
pub use value::ConfigValue;
pub use variables::expand_variables;

#[cfg(test)]
mod tests;
