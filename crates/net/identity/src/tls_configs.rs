//! A validated set of certificate files, converted to TLS configurations.

use crate::certificate_files::CertificateFiles;
use crate::error::IdentityError;
use crate::peer::{self, ExpectedPeer, PeerIdentity, PeerRules};
use crate::peer_rejection::PeerRejection;
use crate::verifier::{PeerClientVerifier, PeerServerVerifier};
use rustls::client::Resumption;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::TLS13;
use rustls::{ClientConfig, InconsistentKeys, RootCertStore, ServerConfig};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The only application protocol between members.
pub(crate) const ALPN: &[u8] = b"h2";

/// The TLS configurations of new connections.
pub(crate) struct TlsConfigs {
    pub(crate) server: Arc<ServerConfig>,
    client: ClientConfig,
    servers: PeerServerVerifier,
    /// The member in our certificate.
    pub(crate) own: PeerIdentity,
    /// When our certificate expires.
    pub(crate) expires: SystemTime,
}

impl TlsConfigs {
    /// Rejects files that other members would reject. `own` has the expected role of our certificate.
    pub(crate) fn new(
        files: &CertificateFiles,
        names: &Arc<PeerRules>,
        own: &ExpectedPeer,
    ) -> Result<TlsConfigs, IdentityError> {
        let [ca_path, certificate_path, _] = files.paths();
        let roots = root_store(files, ca_path)?;
        let certified = certified_key(files)?;

        let chain = WebPkiClientVerifier::builder_with_provider(roots.clone(), outbound::provider())
            .build()
            .map_err(|error| IdentityError::content(ca_path, error.to_string()))?;
        let clients = PeerClientVerifier::new(chain, names.clone());
        let algorithms = outbound::provider().signature_verification_algorithms;
        let servers = PeerServerVerifier::new(roots, algorithms, names.clone());

        let leaf = &certified.cert[0];
        if peer::parse_certificate(leaf).is_some_and(|certificate| certificate.is_ca()) {
            let why = "is an authority's certificate (CA:TRUE), which belongs in tls.ca; tls.certificate must begin \
                       with one for this member, with CA:FALSE, as `ouro certs` issues them";
            return Err(IdentityError::content(certificate_path, why));
        }
        let refused =
            |refused: PeerRejection| IdentityError::OwnCertificate { path: certificate_path.to_owned(), refused };
        clients.verify_chain(&certified.cert).map_err(|error| refused((&error).into()))?;
        servers.verify_chain(&certified.cert).map_err(|error| refused((&error).into()))?;
        let peer = names.verify_peer(leaf, own).map_err(refused)?;
        let expires =
            expiry_of(leaf).ok_or_else(|| IdentityError::content(certificate_path, "has no valid expiry date"))?;

        let resolver = Arc::new(SingleCertAndKey::from(certified));
        let server = Arc::new(server_config(clients, resolver.clone())?);
        let client = client_config(servers.clone(), resolver)?;
        Ok(TlsConfigs { server, client, servers, own: peer, expires })
    }

    /// The configuration for a connection to the member in `expect`.
    pub(crate) fn client(&self, expect: ExpectedPeer) -> Arc<ClientConfig> {
        let mut client = self.client.clone();
        client.dangerous().set_certificate_verifier(Arc::new(self.servers.clone().with_expected(expect)));
        Arc::new(client)
    }
}

fn server_config(clients: PeerClientVerifier, resolver: Arc<SingleCertAndKey>) -> Result<ServerConfig, IdentityError> {
    let mut server = ServerConfig::builder_with_provider(outbound::provider())
        .with_protocol_versions(&[&TLS13])
        .map_err(IdentityError::make("TLS configuration"))?
        .with_client_cert_verifier(Arc::new(clients))
        .with_cert_resolver(resolver);
    server.alpn_protocols = vec![ALPN.to_vec()];
    // Resumption would skip the verification against the current authorities.
    server.session_storage = Arc::new(NoServerSessionStorage {});
    Ok(server)
}

fn client_config(servers: PeerServerVerifier, resolver: Arc<SingleCertAndKey>) -> Result<ClientConfig, IdentityError> {
    let mut client = ClientConfig::builder_with_provider(outbound::provider())
        .with_protocol_versions(&[&TLS13])
        .map_err(IdentityError::make("TLS configuration"))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(servers))
        .with_client_cert_resolver(resolver);
    client.alpn_protocols = vec![ALPN.to_vec()];
    client.resumption = Resumption::disabled();
    client.enable_sni = false;
    Ok(client)
}

fn root_store(files: &CertificateFiles, path: &Path) -> Result<Arc<RootCertStore>, IdentityError> {
    let mut roots = RootCertStore::empty();
    for authority in files.authorities()? {
        roots
            .add(authority)
            .map_err(|error| IdentityError::content(path, format!("holds a bad certificate: {error}")))?;
    }
    Ok(Arc::new(roots))
}

/// Our certificate chain and key; checks that they match.
fn certified_key(files: &CertificateFiles) -> Result<CertifiedKey, IdentityError> {
    let [_, certificate, key_path] = files.paths();
    let key = outbound::provider()
        .key_provider
        .load_private_key(files.key()?)
        .map_err(|error| IdentityError::content(key_path, format!("holds a key that cannot be used: {error}")))?;
    let certified = CertifiedKey::new(files.chain()?, key);
    match certified.keys_match() {
        Ok(()) => Ok(certified),
        Err(rustls::Error::InconsistentKeys(InconsistentKeys::KeyMismatch)) => {
            Err(IdentityError::Mismatch { certificate: certificate.to_owned(), key: key_path.to_owned() })
        }
        Err(error) => Err(IdentityError::content(certificate, format!("holds a bad certificate: {error}"))),
    }
}

fn expiry_of(der: &[u8]) -> Option<SystemTime> {
    let seconds = peer::parse_certificate(der)?.validity().not_after.timestamp();
    UNIX_EPOCH.checked_add(Duration::from_secs(u64::try_from(seconds).ok()?))
}
