//! TLS for clients, from files that are reloaded when they change.

use crate::settings::HttpTlsSettings;
use model::InvalidSetting;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{RootCertStore, ServerConfig};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

const RELOAD_INTERVAL: Duration = Duration::from_secs(2);

/// The current certificate. Cheap to clone.
#[derive(Clone)]
pub struct ServerTls {
    config: watch::Receiver<Arc<ServerConfig>>,
    pub requires_client_certificate: bool,
}

impl ServerTls {
    /// Loads the files, and follows them until all clones are dropped.
    pub fn start(settings: &HttpTlsSettings) -> Result<ServerTls, InvalidSetting> {
        let files = TlsFiles::read(settings)?;
        let (sender, config) = watch::channel(files.to_config()?);
        tokio::spawn(follow_files(settings.clone(), Ok(files), sender));
        Ok(ServerTls { config, requires_client_certificate: settings.client_ca.is_some() })
    }

    pub fn acceptor(&self) -> TlsAcceptor {
        self.config.borrow().clone().into()
    }
}

impl HttpTlsSettings {
    /// Checks that the files can be used, if TLS is on.
    pub fn check_files(&self) -> Result<(), InvalidSetting> {
        if self.is_enabled() { TlsFiles::read(self)?.to_config().map(drop) } else { Ok(()) }
    }
}

async fn follow_files(
    settings: HttpTlsSettings,
    mut seen: Result<TlsFiles, InvalidSetting>,
    config: watch::Sender<Arc<ServerConfig>>,
) {
    while timeout(RELOAD_INTERVAL, config.closed()).await.is_err() {
        let settings = settings.clone();
        match tokio::task::spawn_blocking(move || TlsFiles::read(&settings)).await {
            Ok(files) if files != seen => seen = files,
            _ => continue,
        }
        match seen.as_ref().map_err(InvalidSetting::clone).and_then(TlsFiles::to_config) {
            Ok(new) => {
                config.send_replace(new);
                tracing::info!("certificate of the HTTP API reloaded");
            }
            Err(why) => tracing::error!(why = why.text, "the HTTP API keeps its previous certificate"),
        }
    }
}

/// Does not implement `Debug`, because it contains a private key.
#[derive(PartialEq, Eq)]
struct TlsFiles {
    certificate: Vec<u8>,
    key: Vec<u8>,
    client_ca: Option<Vec<u8>>,
}

impl TlsFiles {
    fn read(settings: &HttpTlsSettings) -> Result<TlsFiles, InvalidSetting> {
        let read = |key: &str, path: &Option<PathBuf>| {
            let Some(path) = path else { return Ok(None) };
            std::fs::read(path).map(Some).map_err(|why| {
                InvalidSetting::because(format!("http.tls.{key}"), format!("cannot read {}: {why}", path.display()))
            })
        };
        Ok(TlsFiles {
            certificate: read("certificate", &settings.certificate)?.unwrap_or_default(),
            key: read("key", &settings.key)?.unwrap_or_default(),
            client_ca: read("client_ca", &settings.client_ca)?,
        })
    }

    fn to_config(&self) -> Result<Arc<ServerConfig>, InvalidSetting> {
        let chain = parse_certificates("certificate", &self.certificate)?;
        // Omits the parser's error, because it may contain a line of the file.
        let key = PrivateKeyDer::from_pem_slice(&self.key)
            .map_err(|_| InvalidSetting::new("http.tls.key", "holds no private key in PEM"))?;
        let verifier = self.client_verifier()?;
        let mut config = ServerConfig::builder_with_provider(outbound::provider())
            .with_safe_default_protocol_versions()
            .and_then(|builder| builder.with_client_cert_verifier(verifier).with_single_cert(chain, key))
            .map_err(|why| {
                InvalidSetting::new("http.tls.key", format!("cannot be used with http.tls.certificate: {why}"))
            })?;
        config.alpn_protocols = vec![b"h2".into(), b"http/1.1".into()];
        Ok(Arc::new(config))
    }

    /// Completes handshakes without a certificate, because Kubernetes' probes have none. The server answers only
    /// `/ready` on such connections.
    fn client_verifier(&self) -> Result<Arc<dyn ClientCertVerifier>, InvalidSetting> {
        let Some(pem) = &self.client_ca else { return Ok(WebPkiClientVerifier::no_client_auth()) };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(parse_certificates("client_ca", pem)?);
        let builder = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), outbound::provider());
        builder.allow_unauthenticated().build().map_err(|why| InvalidSetting::because("http.tls.client_ca", why))
    }
}

fn parse_certificates(key: &str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, InvalidSetting> {
    let parsed = CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>().ok();
    parsed
        .filter(|all| !all.is_empty())
        .ok_or_else(|| InvalidSetting::new(format!("http.tls.{key}"), "holds no certificate in PEM"))
}
