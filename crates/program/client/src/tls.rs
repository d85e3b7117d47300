//! TLS for commands: `--ca-file` and `--cert-file`.

use anyhow::Context;
use outbound::TrustedCertificates;
use rustls::ClientConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::path::Path;

/// Trusts only the certificates in `ca_file`, and presents the one in `cert_file`.
pub fn build_tls_config(ca_file: &Path, cert_file: Option<&Path>) -> anyhow::Result<ClientConfig> {
    let pem = std::fs::read(ca_file).context("cannot read --ca-file")?;
    let trusted = TrustedCertificates::new(parse_certificates(&pem).context("invalid --ca-file")?);
    let builder = trusted.context("invalid --ca-file: it has no certificate in PEM format")?.into_client_config()?;
    let Some(cert_file) = cert_file else { return Ok(builder.with_no_client_auth()) };
    let pem = std::fs::read(cert_file).context("cannot read --cert-file")?;
    let incomplete = "--cert-file needs a certificate and its key";
    let key = PrivateKeyDer::from_pem_slice(&pem).context(incomplete)?;
    builder.with_client_auth_cert(parse_certificates(&pem).context(incomplete)?, key).context(incomplete)
}

fn parse_certificates(pem: &[u8]) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    Ok(CertificateDer::pem_slice_iter(pem).collect::<Result<_, _>>()?)
}

/// Returns the cause and its remedy if a request failed in the TLS handshake.
pub fn explain_tls_failure(error: &reqwest::Error, address: &str) -> Option<String> {
    let text = outbound::explain_handshake_failure(error, "--ca-file", "begin --address with http://")?;
    Some(format!("cannot connect to {address}: {text}"))
}
