//! The TLS of a listener, whose files are read again when they change.

use agent_core::config::ConfigValue;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio_rustls::TlsAcceptor;

/// The section `tls_config`.
#[derive(Debug, Clone)]
pub struct ListenerTlsFiles {
    cert: PathBuf,
    key: PathBuf,
    /// If set, clients need a certificate from one of these authorities.
    ca: Option<PathBuf>,
}

#[derive(PartialEq, Eq)]
struct PemTexts {
    cert: Vec<u8>,
    key: Vec<u8>,
    ca: Option<Vec<u8>>,
}

pub struct ListenerTls {
    files: ListenerTlsFiles,
    texts: PemTexts,
    acceptor: TlsAcceptor,
}

impl ListenerTlsFiles {
    /// Returns `None` if the section names no file.
    pub fn read(section: &ConfigValue<'_>) -> Option<ListenerTlsFiles> {
        for name in ["server_name", "insecure_skip_verify"] {
            section.get(name).ignore("it is a setting of clients");
        }
        // Promtail prints them even if they are empty.
        for name in ["ca", "cert", "key", "ca_ref", "cert_ref", "key_ref"] {
            if section.get(name).non_empty_text().is_some() {
                section.get(name).refuse("this key is not supported; name a file instead");
            }
        }
        match (section.get("cert_file").path(), section.get("key_file").path(), section.get("ca_file").path()) {
            (Some(cert), Some(key), ca) => return Some(ListenerTlsFiles { cert, key, ca }),
            (None, None, None) => {}
            _ => section.error("TLS needs both cert_file and key_file"),
        }
        None
    }

    fn load(&self) -> Result<PemTexts, String> {
        let read = |path: &Path| std::fs::read(path).map_err(|error| format!("{}: {error}", path.display()));
        Ok(PemTexts { cert: read(&self.cert)?, key: read(&self.key)?, ca: self.ca.as_deref().map(read).transpose()? })
    }
}

impl ListenerTls {
    pub(crate) fn load(files: ListenerTlsFiles) -> Result<ListenerTls, String> {
        let texts = files.load()?;
        Ok(ListenerTls { acceptor: build_acceptor(&texts)?, files, texts })
    }

    /// After an error, the previous certificates stay in use.
    pub(crate) fn reload(&mut self) -> Result<(), String> {
        let texts = self.files.load()?;
        if texts != self.texts {
            self.acceptor = build_acceptor(&texts)?;
            self.texts = texts;
        }
        Ok(())
    }

    pub fn acceptor(&self) -> TlsAcceptor {
        self.acceptor.clone()
    }
}

fn build_acceptor(texts: &PemTexts) -> Result<TlsAcceptor, String> {
    let builder = ServerConfig::builder_with_provider(outbound::provider()).with_safe_default_protocol_versions();
    let builder = builder.map_err(|error| error.to_string())?;
    let builder = match &texts.ca {
        None => builder.with_no_client_auth(),
        Some(pem) => {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(read_certificates("ca_file", pem)?);
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), outbound::provider()).build();
            builder.with_client_cert_verifier(verifier.map_err(|error| format!("ca_file: {error}"))?)
        }
    };
    let key = PrivateKeyDer::from_pem_slice(&texts.key).map_err(|_| "key_file: no private key in PEM format")?;
    let config = builder.with_single_cert(read_certificates("cert_file", &texts.cert)?, key);
    let mut config = config.map_err(|error| format!("cert_file and key_file: {error}"))?;
    // Senders do not read. If one closes its socket with an unread ticket, the reset discards its last messages.
    config.send_tls13_tickets = 0;
    Ok(TlsAcceptor::from(Arc::new(config)))
}

fn read_certificates(key: &str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    certificates.ok().filter(|all| !all.is_empty()).ok_or_else(|| format!("{key}: no certificate in PEM format"))
}
