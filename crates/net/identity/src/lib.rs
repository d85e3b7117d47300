//! Mutual TLS between the members of a cluster.
//!
//! Members use mutual TLS 1.3. A certificate identifies a member by the URI `spiffe://CLUSTER/ROLE/NAME`, or by a DNS
//! name that a rule in the [`TlsSettings`] maps to a role. An [`OwnIdentity`] is created from this member's certificate
//! files. Its [`PeerAcceptor`] and [`PeerConnector`] turn a TCP stream into a TLS stream and the [`PeerIdentity`] at
//! the other end. Certificates of other clusters are rejected during the handshake, even if the same authority issued them, so
//! two clusters cannot merge.
//!
//! Changed files are loaded while the process runs ([`OwnIdentity::watch`]); open connections are not affected.
//! [`CertificateAuthority`] issues certificates if there is no other authority. ARCHITECTURE.md has the details.

mod authority;
mod certificate_files;
mod dns_pattern;
mod error;
mod file_watcher;
mod handshake;
mod own_identity;
mod peer;
mod peer_rejection;
mod rejection_log;
mod settings;
mod tls_configs;
mod verifier;

pub use authority::{CertificateAuthority, IssuedCertificate};
pub use error::IdentityError;
pub use file_watcher::ReloadResult;
pub use handshake::{PeerAcceptor, PeerConnector, PeerSocket};
pub use own_identity::{OwnIdentity, TlsCounters};
pub use peer::{ExpectedPeer, PeerError, PeerIdentity};
pub use peer_rejection::{HANDSHAKE_TIMEOUT, PeerRejection, RejectionCause};
pub use settings::{NameSettings, TlsSettings};
