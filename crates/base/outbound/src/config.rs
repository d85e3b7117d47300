//! How to connect: the `keys` of a file, and the `connection` that `validation` makes of them.

mod connection;
mod keys;
mod validation;

pub use connection::{ClientCredentials, ConnectionConfig, HttpAuthorization, header_name, header_value};
pub use keys::{HttpClientConfig, TlsConfigKeys, non_empty};
pub use validation::ConfigOrigin;
