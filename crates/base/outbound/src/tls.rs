//! The TLS settings of a client.

mod provider;
mod trust;
mod verifier;

pub use provider::{install, provider};
pub use trust::has_environment_certificates;

use crate::error::OutboundError::{self, Certificate};
use crate::error::invalid;
use crate::secret::SecretSource;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, InconsistentKeys};
use std::sync::Arc;
use trust::{ServerTrust, TrustedCertificates};
use verifier::ServerVerifier;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TlsClientConfig {
    /// PEM. Without it, the authorities of the system are trusted.
    pub ca: Option<SecretSource>,
    pub cert: Option<SecretSource>,
    pub key: Option<SecretSource>,
    /// The name to announce and to expect in the server's certificate, instead of the host of the URL.
    pub server_name: Option<String>,
    pub insecure_skip_verify: bool,
    pub versions: TlsVersions,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum TlsVersions {
    Only12,
    Only13,
    #[default]
    Both,
}

/// A [`TlsClientConfig`] with the current content of its files. Equal ones can share connections.
#[derive(Clone, Default, PartialEq)]
pub struct LoadedTls {
    ca: Option<Arc<str>>,
    /// Certificate and key.
    pub(crate) identity: Option<(Arc<str>, Arc<str>)>,
    pub server_name: Option<ServerName<'static>>,
    skips_verification: bool,
    versions: TlsVersions,
}

impl TlsClientConfig {
    pub async fn load(&self) -> Result<LoadedTls, OutboundError> {
        let mut config = self.clone();
        for source in [&mut config.ca, &mut config.cert, &mut config.key] {
            let Some(source) = source.as_mut().filter(|source| matches!(source, SecretSource::File(_))) else {
                continue;
            };
            *source = SecretSource::Text(source.read().await?);
        }
        config.load_blocking()
    }

    pub fn load_blocking(&self) -> Result<LoadedTls, OutboundError> {
        let read = |source: &Option<SecretSource>| {
            source.as_ref().map(|source| source.read_blocking().map(Arc::<str>::from)).transpose()
        };
        Ok(LoadedTls {
            ca: read(&self.ca)?,
            identity: read(&self.cert)?.zip(read(&self.key)?),
            server_name: self.parse_server_name()?,
            skips_verification: self.insecure_skip_verify,
            versions: self.versions,
        })
    }

    pub(crate) fn parse_server_name(&self) -> Result<Option<ServerName<'static>>, OutboundError> {
        let name = self.server_name.clone().map(ServerName::try_from).transpose();
        name.or_else(|_| invalid("server_name is not the name of a host"))
    }
}

impl LoadedTls {
    pub fn client_config(&self) -> Result<ClientConfig, OutboundError> {
        let trust = match &self.ca {
            _ if self.skips_verification => ServerTrust::Anyone,
            Some(pem) => {
                let trusted = TrustedCertificates::new(parse_certificates("ca", pem)?);
                ServerTrust::Certificates(trusted.ok_or_else(|| Certificate("ca has no usable certificate".into()))?)
            }
            None => ServerTrust::System,
        };
        let verifier = ServerVerifier { trust, name: self.server_name.clone() };

        let versions: &[_] = match self.versions {
            TlsVersions::Only12 => &[&TLS12],
            TlsVersions::Only13 => &[&TLS13],
            TlsVersions::Both => &[&TLS13, &TLS12],
        };
        let builder = ClientConfig::builder_with_provider(provider()).with_protocol_versions(versions);
        let builder = builder.map_err(|error| Certificate(error.to_string()))?;
        let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));

        Ok(match &self.identity {
            Some((cert, key)) => builder.with_client_cert_resolver(Arc::new(parse_identity(cert, key)?)),
            None => builder.with_no_client_auth(),
        })
    }
}

fn parse_identity(cert: &str, key: &str) -> Result<SingleCertAndKey, OutboundError> {
    let chain = parse_certificates("cert", cert)?;
    let key = PrivateKeyDer::from_pem_slice(key.as_bytes());
    let key = key.map_err(|_| Certificate("key has no private key in PEM format".into()))?;
    let key = provider().key_provider.load_private_key(key).map_err(|error| Certificate(format!("key: {error}")))?;

    // The server judges the certificate. Many accept one of version 1, which rustls cannot parse.
    let identity = CertifiedKey::new(chain, key);
    if identity.keys_match() == Err(InconsistentKeys::KeyMismatch.into()) {
        return Err(Certificate("cert and key do not belong together".into()));
    }
    Ok(identity.into())
}

fn parse_certificates(key: &str, pem: &str) -> Result<Vec<CertificateDer<'static>>, OutboundError> {
    let certificates: Vec<_> = CertificateDer::pem_slice_iter(pem.as_bytes()).flatten().collect();
    if certificates.is_empty() {
        return Err(Certificate(format!("{key} has no certificate in PEM format")));
    }
    Ok(certificates)
}

#[cfg(test)]
mod tests;
