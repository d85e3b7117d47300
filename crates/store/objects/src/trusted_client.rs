//! The HTTPS client for a process that names its trusted certificates in `SSL_CERT_FILE` or `SSL_CERT_DIR`.
//!
//! The client of `object_store` reads these variables too, but refuses a server that presents one of the certificates
//! itself, and its verifier cannot be replaced. This client equals it in its default configuration otherwise.

use crate::endpoint::is_on;
use object_store::ClientConfigKey;
use object_store::client::HttpClient;
use rand::seq::SliceRandom;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns `None` if neither variable is set, or if `options` configure the client of `object_store`.
pub fn build_trusted_client(options: &BTreeMap<String, String>) -> Result<Option<HttpClient>, Box<dyn Error>> {
    if options.iter().any(|(name, value)| configures_client(name, value)) || !outbound::has_environment_certificates()?
    {
        return Ok(None);
    }
    let client = outbound::client_builder()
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
