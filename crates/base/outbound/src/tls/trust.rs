//! Decides which certificates of servers are trusted.

use super::provider::provider;
use crate::error::OutboundError;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, RootCertStore};
use std::path::PathBuf;
use std::sync::{Arc, LazyLock};

/// Loaded at the first handshake that needs them: they take a megabyte, and minimal systems have none.
static SYSTEM_AUTHORITIES: LazyLock<Result<rustls_platform_verifier::Verifier, Error>> =
    LazyLock::new(|| rustls_platform_verifier::Verifier::new(provider()));
/// They replace those of the system.
static ENVIRONMENT_CERTIFICATES: LazyLock<Option<TrustedCertificates>> =
    LazyLock::new(|| TrustedCertificates::new(read_certificates(&environment_paths())));

#[derive(Debug)]
pub enum ServerTrust {
    Anyone,
    Certificates(TrustedCertificates),
    System,
}

/// Accepts a server whose certificate was issued by one of these certificates, or is one of them.
///
/// The second case is for self-signed certificates. `openssl req -x509` marks them as authorities (`CA:TRUE`), and
/// webpki refuses an authority's certificate from a server. Name, validity and purpose are checked in both cases, and
/// the server must prove that it has the key.
#[derive(Debug)]
pub struct TrustedCertificates {
    certificates: Vec<CertificateDer<'static>>,
    chains: Arc<WebPkiServerVerifier>,
}

impl TrustedCertificates {
    /// Returns `None` if none of the certificates is usable.
    pub fn new(certificates: Vec<CertificateDer<'static>>) -> Option<TrustedCertificates> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates.iter().cloned());
        let chains = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider()).build().ok()?;
        Some(TrustedCertificates { certificates, chains })
    }
}

impl ServerTrust {
    pub fn verify(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let trusted = match self {
            ServerTrust::Anyone => return Ok(ServerCertVerified::assertion()),
            ServerTrust::Certificates(trusted) => Some(trusted),
            ServerTrust::System => ENVIRONMENT_CERTIFICATES.as_ref(),
        };
        let Some(TrustedCertificates { certificates, chains }) = trusted else {
            let system = SYSTEM_AUTHORITIES.as_ref().map_err(Error::clone)?;
            return system.verify_server_cert(leaf, intermediates, name, &[], now);
        };

        let verified = chains.verify_server_cert(leaf, intermediates, name, &[], now);
        if verified.is_err() && certificates.iter().any(|trusted| trusted.as_ref() == leaf.as_ref()) {
            return verify_trusted_leaf(leaf, name, now).map(|()| ServerCertVerified::assertion());
        }
        verified
    }
}

/// Checks all but the issuer.
fn verify_trusted_leaf(leaf: &CertificateDer<'_>, name: &ServerName<'_>, now: UnixTime) -> Result<(), Error> {
    let (_, parsed) = x509_parser::parse_x509_certificate(leaf).map_err(|_| CertificateError::BadEncoding)?;
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    if now < parsed.validity().not_before.timestamp() {
        return Err(CertificateError::NotValidYet.into());
    }
    if now > parsed.validity().not_after.timestamp() {
        return Err(CertificateError::Expired.into());
    }
    let purposes = parsed.extended_key_usage().map_err(|_| CertificateError::BadEncoding)?;
    if purposes.is_some_and(|purposes| !purposes.value.server_auth) {
        return Err(CertificateError::InvalidPurpose.into());
    }
    // Parsing also refuses unknown critical extensions.
    verify_server_name(&ParsedCertificate::try_from(leaf)?, name)
}

/// Whether `SSL_CERT_FILE` or `SSL_CERT_DIR` is set. Fails if they name no certificate.
pub fn has_environment_certificates() -> Result<bool, OutboundError> {
    let paths = environment_paths();
    if !paths.is_empty() && ENVIRONMENT_CERTIFICATES.is_none() {
        let why = format!("SSL_CERT_FILE and SSL_CERT_DIR: found no certificate in PEM format in {paths:?}");
        return Err(OutboundError::Certificate(why));
    }
    Ok(!paths.is_empty())
}

fn environment_paths() -> Vec<PathBuf> {
    let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty());
    let mut paths: Vec<PathBuf> = variable("SSL_CERT_FILE").map(PathBuf::from).into_iter().collect();
    paths.extend(variable("SSL_CERT_DIR").iter().flat_map(std::env::split_paths));
    paths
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
    certificates.sort_by(|a, b| a.as_ref().cmp(b.as_ref()));
    certificates.dedup();
    certificates
}
