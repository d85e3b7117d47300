//! Builds the TLS configuration of a client.

use crate::config::http_config::TlsClientConfig;
use outbound::TrustedCertificates;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme};
use std::sync::{Arc, LazyLock};

/// Loaded at the first handshake that needs them: they take a megabyte, and minimal systems have none.
static SYSTEM_AUTHORITIES: LazyLock<Result<rustls_platform_verifier::Verifier, Error>> =
    LazyLock::new(|| rustls_platform_verifier::Verifier::new(outbound::provider()));

/// The PEM texts of a [`TlsClientConfig`].
#[derive(PartialEq, Eq)]
pub struct TlsTexts {
    pub ca: Option<String>,
    pub cert: Option<String>,
    pub key: Option<String>,
}

pub fn build_tls(config: &TlsClientConfig, texts: &TlsTexts) -> Result<ClientConfig, String> {
    let trust = match &texts.ca {
        _ if config.insecure_skip_verify => ServerTrust::Anyone,
        Some(pem) => ServerTrust::Authorities(build_verifier(pem).map_err(|why| format!("ca_file: {why}"))?),
        None => ServerTrust::System,
    };
    let name = config.server_name.clone().map(ServerName::try_from).transpose();
    let verifier = ConfiguredVerifier { trust, name: name.map_err(|error| format!("server_name: {error}"))? };
    let versions = if config.requires_tls_13 { &[&rustls::version::TLS13] } else { rustls::DEFAULT_VERSIONS };
    let builder = ClientConfig::builder_with_provider(outbound::provider()).with_protocol_versions(versions);
    let builder = builder.map_err(|error| error.to_string())?;
    let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
    let (Some(cert), Some(key)) = (&texts.cert, &texts.key) else { return Ok(builder.with_no_client_auth()) };
    let chain = read_certificates(cert).map_err(|why| format!("cert_file: {why}"))?;
    let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|_| "key_file: no private key in PEM format")?;
    builder.with_client_auth_cert(chain, key).map_err(|error| format!("cert_file and key_file: {error}"))
}

fn read_certificates(pem: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    certificates.ok().filter(|all| !all.is_empty()).ok_or_else(|| "no certificate in PEM format".to_owned())
}

fn build_verifier(pem: &str) -> Result<TrustedCertificates, String> {
    TrustedCertificates::new(read_certificates(pem)?).ok_or_else(|| "no usable certificate".to_owned())
}

#[derive(Debug)]
enum ServerTrust {
    Anyone,
    Authorities(TrustedCertificates),
    System,
}

#[derive(Debug)]
struct ConfiguredVerifier {
    trust: ServerTrust,
    name: Option<ServerName<'static>>,
}

impl ServerCertVerifier for ConfiguredVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verifier: &dyn ServerCertVerifier = match &self.trust {
            ServerTrust::Anyone => return Ok(ServerCertVerified::assertion()),
            ServerTrust::Authorities(verifier) => verifier,
            ServerTrust::System => SYSTEM_AUTHORITIES.as_ref().map_err(Error::clone)?,
        };
        verifier.verify_server_cert(certificate, intermediates, self.name.as_ref().unwrap_or(host), ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &outbound::provider().signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &outbound::provider().signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        outbound::provider().signature_verification_algorithms.supported_schemes()
    }
}
