//! The HTTPS client for a process that names its trusted certificates in `SSL_CERT_FILE` or `SSL_CERT_DIR`.
//!
//! The client of `object_store` reads these variables too, but refuses a server that presents one of the certificates
//! itself, and its verifier cannot be replaced. This client equals it in its default configuration otherwise.

use crate::endpoint::is_on;
use object_store::ClientConfigKey;
use object_store::client::HttpClient;
use outbound::TrustedCertificates;
use rand::seq::SliceRandom;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::collections::BTreeMap;
use std::error::Error;
use std::path::PathBuf;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns `None` if neither variable is set, or if `options` configure the client of `object_store`.
pub fn build_trusted_client(options: &BTreeMap<String, String>) -> Result<Option<HttpClient>, Box<dyn Error>> {
    let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty());
    let mut paths: Vec<PathBuf> = variable("SSL_CERT_FILE").map(PathBuf::from).into_iter().collect();
    paths.extend(variable("SSL_CERT_DIR").iter().flat_map(std::env::split_paths));
    if paths.is_empty() || options.iter().any(|(name, value)| configures_client(name, value)) {
        return Ok(None);
    }
    let trusted = TrustedCertificates::new(read_certificates(&paths))
        .ok_or_else(|| format!("SSL_CERT_FILE and SSL_CERT_DIR: found no certificate in PEM format in {paths:?}"))?;
    let client = reqwest::Client::builder()
        .tls_backend_preconfigured(trusted.into_client_config()?.with_no_client_auth())
        .https_only(true)
        .http1_only()
        .connect_timeout(CONNECT_TIMEOUT)
        .dns_resolver(ShufflingResolver)
        .user_agent(concat!("ouro/", env!("CARGO_PKG_VERSION")))
        .no_gzip()
        .no_brotli()
        .no_zstd()
        .no_deflate();
    Ok(Some(HttpClient::new(client.build()?)))
}

fn configures_client(name: &str, value: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let name = ["aws_", "azure_", "google_"].iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(&name);
    match name.parse() {
        Ok(ClientConfigKey::AllowHttp) | Err(_) => false,
        Ok(ClientConfigKey::AllowInvalidCertificates) => is_on(Some(value.to_owned())),
        Ok(_) => true,
    }
}

/// Reads files, and all files in folders. Skips what is no certificate, as OpenSSL does.
fn read_certificates(paths: &[PathBuf]) -> Vec<CertificateDer<'static>> {
    let files = paths.iter().flat_map(|path| match path.read_dir() {
        Ok(entries) => entries.flatten().map(|entry| entry.path()).filter(|path| path.is_file()).collect(),
        Err(_) => vec![path.clone()],
    });
    let mut certificates = Vec::new();
    for pem in files.flat_map(std::fs::read) {
        certificates.extend(CertificateDer::pem_slice_iter(&pem).flatten());
    }
    certificates.sort_unstable_by(|a, b| a.as_ref().cmp(b.as_ref()));
    certificates.dedup();
    certificates
}

/// Spreads connections over the addresses of a store.
struct ShufflingResolver;

impl Resolve for ShufflingResolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let mut addresses: Vec<_> = tokio::net::lookup_host((name.as_str(), 0)).await?.collect();
            addresses.shuffle(&mut rand::rng());
            Ok(Box::new(addresses.into_iter()) as Addrs)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_of_the_http_client_are_recognized() {
        for (name, value, want) in [
            ("proxy_url", "http://proxy.test", true),
            ("AWS_CONNECT_TIMEOUT", "1s", true),
            ("disable_system_certificates", "true", true),
            ("azure_allow_invalid_certificates", "true", true),
            ("allow_invalid_certificates", "false", false),
            ("aws_allow_http", "true", false),
            ("endpoint", "https://store.test", false),
        ] {
            assert_eq!(configures_client(name, value), want, "{name}");
        }
    }
}
