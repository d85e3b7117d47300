//! Reasons why a connection to another member is rejected.

use model::Role;
use rustls::CertificateError;
use std::fmt;
use std::time::Duration;

/// Timeout of a handshake. Between members a handshake takes milliseconds.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// Why the member at the other end was rejected. The texts refer to its certificate.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PeerRejection {
    /// The authority is trusted, but the certificate is for another cluster.
    #[error("the certificate is for cluster {cluster}, this is {own}")]
    ForeignCluster { cluster: String, own: String },
    #[error("the certificate has expired")]
    Expired,
    #[error("the certificate is not valid yet, or a clock is wrong")]
    NotYetValid,
    #[error("the certificate is from no authority that is trusted here (tls.ca)")]
    UnknownAuthority,
    #[error("no certificate was sent")]
    NoCertificate,
    /// The certificate is trusted, but does not identify a member.
    #[error("the certificate does not identify a member: {why}")]
    Unnamed { why: String },
    #[error("the certificate is for the role {role}, expected is {expected}")]
    WrongRole { role: Role, expected: Role },
    #[error("the certificate is for the member {name}, expected is {expected}")]
    WrongName { name: String, expected: String },
    /// Not TLS 1.3, not `h2`, invalid data, a broken connection, or the other end rejected us.
    #[error("the handshake failed: {text}")]
    Handshake { text: String },
    #[error("the handshake took longer than {}", settings::duration::format(HANDSHAKE_TIMEOUT))]
    Timeout,
}

/// The kind of a [`PeerRejection`], for counters and log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RejectionCause {
    ForeignCluster,
    Expired,
    NotYetValid,
    UnknownAuthority,
    NoCertificate,
    Unnamed,
    WrongRole,
    WrongName,
    Handshake,
    Timeout,
}

impl RejectionCause {
    /// In declaration order, so that `cause as usize` is the index.
    pub const ALL: [RejectionCause; 10] = [
        RejectionCause::ForeignCluster,
        RejectionCause::Expired,
        RejectionCause::NotYetValid,
        RejectionCause::UnknownAuthority,
        RejectionCause::NoCertificate,
        RejectionCause::Unnamed,
        RejectionCause::WrongRole,
        RejectionCause::WrongName,
        RejectionCause::Handshake,
        RejectionCause::Timeout,
    ];

    /// The text in log lines and metric labels.
    pub fn as_str(self) -> &'static str {
        match self {
            RejectionCause::ForeignCluster => "foreign cluster",
            RejectionCause::Expired => "expired",
            RejectionCause::NotYetValid => "not yet valid",
            RejectionCause::UnknownAuthority => "unknown authority",
            RejectionCause::NoCertificate => "no certificate",
            RejectionCause::Unnamed => "unnamed",
            RejectionCause::WrongRole => "wrong role",
            RejectionCause::WrongName => "wrong name",
            RejectionCause::Handshake => "handshake",
            RejectionCause::Timeout => "timeout",
        }
    }
}

impl fmt::Display for RejectionCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl PeerRejection {
    pub fn cause(&self) -> RejectionCause {
        match self {
            PeerRejection::ForeignCluster { .. } => RejectionCause::ForeignCluster,
            PeerRejection::Expired => RejectionCause::Expired,
            PeerRejection::NotYetValid => RejectionCause::NotYetValid,
            PeerRejection::UnknownAuthority => RejectionCause::UnknownAuthority,
            PeerRejection::NoCertificate => RejectionCause::NoCertificate,
            PeerRejection::Unnamed { .. } => RejectionCause::Unnamed,
            PeerRejection::WrongRole { .. } => RejectionCause::WrongRole,
            PeerRejection::WrongName { .. } => RejectionCause::WrongName,
            PeerRejection::Handshake { .. } => RejectionCause::Handshake,
            PeerRejection::Timeout => RejectionCause::Timeout,
        }
    }

    pub(crate) fn handshake(text: impl fmt::Display) -> PeerRejection {
        PeerRejection::Handshake { text: text.to_string() }
    }
}

impl From<&rustls::Error> for PeerRejection {
    fn from(error: &rustls::Error) -> PeerRejection {
        use rustls::Error::{AlertReceived, InvalidCertificate, NoCertificatesPresented};
        match error {
            InvalidCertificate(CertificateError::Expired | CertificateError::ExpiredContext { .. }) => {
                PeerRejection::Expired
            }
            InvalidCertificate(CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. }) => {
                PeerRejection::NotYetValid
            }
            InvalidCertificate(CertificateError::UnknownIssuer) => PeerRejection::UnknownAuthority,
            // Errors of our own verifiers are wrapped by rustls.
            InvalidCertificate(CertificateError::Other(other)) => {
                other.0.downcast_ref().cloned().unwrap_or_else(|| PeerRejection::handshake(error))
            }
            NoCertificatesPresented => PeerRejection::NoCertificate,
            AlertReceived(alert) => PeerRejection::handshake(format_args!("the other end rejected it ({alert:?})")),
            other => PeerRejection::handshake(other),
        }
    }
}

impl From<&std::io::Error> for PeerRejection {
    fn from(error: &std::io::Error) -> PeerRejection {
        match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
            Some(inner) => inner.into(),
            None => PeerRejection::handshake(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn causes_have_unique_names_and_indexes() {
        let words: std::collections::HashSet<&str> = RejectionCause::ALL.iter().map(|cause| cause.as_str()).collect();
        assert_eq!(words.len(), RejectionCause::ALL.len());
        for (at, cause) in RejectionCause::ALL.into_iter().enumerate() {
            assert_eq!(cause as usize, at);
        }
    }
}
