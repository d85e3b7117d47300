//! Errors of this member's certificate, its files, and certificate authorities.

use crate::peer::PeerError;
use crate::peer_rejection::{PeerRejection, RejectionCause};
use std::io;
use std::path::{Path, PathBuf};

#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error(transparent)]
    Settings(#[from] model::InvalidSetting),
    /// A file from the settings cannot be read.
    #[error("cannot read {} ({key}): {source}", path.display())]
    Read { key: &'static str, path: PathBuf, source: io::Error },
    /// A file has invalid content. The text never contains the content, because it may be a key.
    #[error("{} {why}", path.display())]
    Content { path: PathBuf, why: String },
    /// Usually seen while the files are being renewed.
    #[error("the key {} does not belong to the certificate {}: renew both together", key.display(), certificate.display())]
    Mismatch { certificate: PathBuf, key: PathBuf },
    /// Other members would reject this member's certificate.
    #[error("{} cannot be used: {refused}; {}", path.display(), advice(refused))]
    OwnCertificate { path: PathBuf, refused: PeerRejection },
    /// A name or number that is invalid in a certificate.
    #[error("{0}")]
    Name(#[from] PeerError),
    #[error("a member cannot be called ca: its files would be the authority's")]
    Reserved,
    #[error("a certificate lasts 1 to {limit} days, not {days}")]
    Days { days: u32, limit: u32 },
    #[error("{text:?} is neither a DNS name nor an IP address")]
    Host { text: String },
    #[error("{} exists, and an authority is never overwritten: use it, or move it away", path.display())]
    Exists { path: PathBuf },
    #[error("cannot {action} {}: {source}", path.display())]
    Io { action: &'static str, path: PathBuf, source: io::Error },
    #[error("cannot make the {what}: {why}")]
    Make { what: &'static str, why: String },
}

impl IdentityError {
    pub(crate) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> IdentityError {
        let path = path.to_owned();
        move |source| IdentityError::Io { action, path, source }
    }

    pub(crate) fn content(path: &Path, why: impl Into<String>) -> IdentityError {
        IdentityError::Content { path: path.to_owned(), why: why.into() }
    }

    pub(crate) fn make<E: std::fmt::Display>(what: &'static str) -> impl FnOnce(E) -> IdentityError {
        move |why| IdentityError::Make { what, why: why.to_string() }
    }
}

/// How to fix a certificate that other members would reject.
fn advice(refused: &PeerRejection) -> &'static str {
    match refused.cause() {
        RejectionCause::ForeignCluster => "issue one for this cluster, or set cluster.name to the one it names",
        RejectionCause::Expired => "renew it",
        RejectionCause::NotYetValid => "compare the clock of this machine with the authority's",
        RejectionCause::UnknownAuthority => "add the authority that issued it to tls.ca",
        RejectionCause::Unnamed => {
            "issue one with the URI name spiffe://CLUSTER/ROLE/NAME, or add its DNS name to tls.names"
        }
        RejectionCause::WrongRole | RejectionCause::WrongName => "issue one for this member",
        RejectionCause::NoCertificate | RejectionCause::Handshake | RejectionCause::Timeout => {
            "issue one that may be used by both ends of a connection (server auth and client auth)"
        }
    }
}
