//! Connections to other programs: targets, receivers, APIs and stores.
//!
//! - [`HttpClientConfig`] has the keys of Prometheus's `http_config`. They become a [`ConnectionConfig`].
//! - [`HttpClient`] sends requests as a `ConnectionConfig` says: with credentials, through a proxy, and within an
//!   [`AddressPolicy`]. It follows changes of the files with secrets and certificates.
//! - [`client_builder`] is the layer below it, for connections whose settings never change.
//! - [`kubernetes`] is the client of that API. [`json_api`] reads its responses, and those of similar APIs.
//! - [`backoff`] has the pauses of every retry loop.
//! - [`provider`] is the cryptography of all TLS connections, also those that Ouro accepts.

pub mod backoff;
mod client;
mod config;
mod error;
pub mod json_api;
pub mod kubernetes;
mod network;
mod proxy;
mod redaction;
mod response;
mod secret;
mod shown_url;
mod tls;

pub use client::{HttpClient, OutboundRequest, client_builder, client_builder_with, encode_form, parse_http_url};
pub use config::{ConfigOrigin, ConnectionConfig, HttpAuthorization, HttpClientConfig, TlsConfigKeys, non_empty};
pub use error::{OutboundError, describe_request_error, explain_handshake_failure, root_cause};
pub use network::AddressPolicy;
pub use redaction::SentSecrets;
pub use response::{EndpointResponse, read_up_to};
pub use secret::{HIDDEN_SECRET, SecretSource};
pub use shown_url::without_credentials;
pub use tls::{LoadedTls, TlsClientConfig, TlsVersions, has_environment_certificates, install, provider};
