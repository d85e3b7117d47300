//! The TLS settings of connections to receivers, proxies and mail servers.

use crate::notifications::error::{NotificationError, invalid};
use crate::notifications::http_config::ReceiverTlsConfig;
use crate::notifications::shared_fields::{ConfigContext, SecretField};
use outbound::TrustedCertificates;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme};
use std::sync::{Arc, LazyLock};

/// Loaded at the first handshake that needs them: that takes milliseconds, and minimal images have none.
static SYSTEM_AUTHORITIES: LazyLock<Result<rustls_platform_verifier::Verifier, Error>> =
    LazyLock::new(|| rustls_platform_verifier::Verifier::new(outbound::provider()));

/// A validated `tls_config`.
pub struct ReceiverTls {
    ca: Option<SecretField>,
    /// Certificate and key.
    identity: Option<(SecretField, SecretField)>,
    server_name: Option<ServerName<'static>>,
    skips_verification: bool,
    versions: TlsVersions,
}

/// A `tls_config` with the current content of its files. Equal ones can share connections.
#[derive(Clone, Default, PartialEq)]
pub struct LoadedTls {
    ca: Option<String>,
    pub identity: Option<(String, String)>,
    pub server_name: Option<ServerName<'static>>,
    skips_verification: bool,
    versions: TlsVersions,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum TlsVersions {
    Only12,
    Only13,
    #[default]
    Both,
}

impl ReceiverTls {
    pub fn new(config: &ReceiverTlsConfig, context: &ConfigContext<'_>) -> Result<ReceiverTls, NotificationError> {
        let cert = context.secret("cert", &config.cert, &config.cert_file)?;
        let key = context.secret("key", &config.key, &config.key_file)?;
        if cert.is_some() != key.is_some() {
            return invalid("tls_config: a client certificate needs both cert and key");
        }
        let Ok(server_name) = config.server_name.clone().map(ServerName::try_from).transpose() else {
            return invalid("tls_config: server_name is not the name of a host");
        };
        Ok(ReceiverTls {
            ca: context.secret("ca", &config.ca, &config.ca_file)?,
            identity: cert.zip(key),
            server_name,
            skips_verification: config.insecure_skip_verify,
            versions: TlsVersions::new(config)?,
        })
    }

    pub async fn load(&self) -> Result<LoadedTls, NotificationError> {
        let ca = match &self.ca {
            Some(ca) => Some(ca.read().await?),
            None => None,
        };
        let identity = match &self.identity {
            Some((cert, key)) => Some((cert.read().await?, key.read().await?)),
            None => None,
        };
        Ok(LoadedTls {
            ca,
            identity,
            server_name: self.server_name.clone(),
            skips_verification: self.skips_verification,
            versions: self.versions,
        })
    }
}

impl TlsVersions {
    fn new(config: &ReceiverTlsConfig) -> Result<TlsVersions, NotificationError> {
        let parse = |key: &str, text: &str| match ["TLS10", "TLS11", "TLS12", "TLS13"].iter().position(|v| *v == text) {
            Some(minor) => Ok(minor),
            None => invalid(format!("tls_config: {key} is {text:?}; write TLS12 or TLS13")),
        };
        let min = parse("min_version", config.min_version.as_deref().unwrap_or("TLS12"))?;
        let max = parse("max_version", config.max_version.as_deref().unwrap_or("TLS13"))?;
        match (min, max) {
            (_, ..2) => invalid("tls_config: max_version is below TLS12, the oldest version that Ouro supports"),
            (3, 2) => invalid("tls_config: max_version is below min_version"),
            (_, 2) => Ok(TlsVersions::Only12),
            (3, _) => Ok(TlsVersions::Only13),
            _ => Ok(TlsVersions::Both),
        }
    }
}

impl LoadedTls {
    /// Errors are `Undelivered`, since a certificate and its key are not replaced at the same instant.
    pub fn client_config(&self) -> Result<ClientConfig, NotificationError> {
        self.build().map_err(|why| NotificationError::Undelivered(format!("tls_config: {why}")))
    }

    fn build(&self) -> Result<ClientConfig, String> {
        let authorities = match &self.ca {
            Some(pem) if !self.skips_verification => {
                Some(TrustedCertificates::new(parse_certificates("ca", pem)?).ok_or("ca has no usable certificate")?)
            }
            _ => None,
        };
        let verifier =
            ReceiverVerifier { authorities, name: self.server_name.clone(), accepts_all: self.skips_verification };
        let versions: &[_] = match self.versions {
            TlsVersions::Only12 => &[&TLS12],
            TlsVersions::Only13 => &[&TLS13],
            TlsVersions::Both => &[&TLS13, &TLS12],
        };
        let builder = ClientConfig::builder_with_provider(outbound::provider()).with_protocol_versions(versions);
        let builder = builder.map_err(|error| error.to_string())?;
        let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
        let Some((cert, key)) = &self.identity else { return Ok(builder.with_no_client_auth()) };
        let chain = parse_certificates("cert", cert)?;
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|_| "key has no private key in PEM format")?;
        builder.with_client_auth_cert(chain, key).map_err(|error| format!("cert and key: {error}"))
    }
}

fn parse_certificates(key: &str, pem: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    certificates.ok().filter(|all| !all.is_empty()).ok_or_else(|| format!("{key} has no certificate in PEM format"))
}

/// Adds the remedy if a handshake failed. `plain_advice` says how to connect without TLS.
pub fn connection_error(error: impl std::error::Error + 'static, plain_advice: &str) -> NotificationError {
    match outbound::explain_handshake_failure(&error, "tls_config.ca", plain_advice) {
        Some(explanation) => NotificationError::Undelivered(explanation),
        None => NotificationError::undelivered(error),
    }
}

#[derive(Debug)]
struct ReceiverVerifier {
    /// Those of the system apply without them.
    authorities: Option<TrustedCertificates>,
    /// Replaces the name of the host.
    name: Option<ServerName<'static>>,
    accepts_all: bool,
}

impl ServerCertVerifier for ReceiverVerifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.accepts_all {
            return Ok(ServerCertVerified::assertion());
        }
        let verifier: &dyn ServerCertVerifier = match &self.authorities {
            Some(authorities) => authorities,
            None => SYSTEM_AUTHORITIES.as_ref().map_err(Error::clone)?,
        };
        verifier.verify_server_cert(leaf, intermediates, self.name.as_ref().unwrap_or(host), ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, leaf, signature, &outbound::provider().signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, leaf, signature, &outbound::provider().signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        outbound::provider().signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
pub mod tests;
