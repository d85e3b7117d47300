//! TLS for commands: `--ca-file` and `--cert-file`.

use crate::connection::ConnectionArgs;
use outbound::{SecretSource, TlsClientConfig};

impl ConnectionArgs {
    /// `--cert-file` has the key too.
    pub fn tls_config(&self) -> TlsClientConfig {
        let cert = self.cert_file.clone().map(SecretSource::File);
        TlsClientConfig {
            ca: self.ca_file.clone().map(SecretSource::File),
            key: cert.clone(),
            cert,
            ..TlsClientConfig::default()
        }
    }
}

/// Returns the cause and its remedy if a request failed in the TLS handshake.
pub fn explain_tls_failure(error: &reqwest::Error, address: &str) -> Option<String> {
    let text = outbound::explain_handshake_failure(error, "--ca-file", "begin --address with http://")?;
    Some(format!("cannot connect to {address}: {text}"))
}
