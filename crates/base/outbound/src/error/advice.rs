//! Explains why a client's TLS handshake failed, and what to do.

use rustls::pki_types::ServerName;
use rustls::{CertificateError, InvalidMessage};
use std::error::Error;
use std::io;

/// Returns the cause and its remedy if `error` comes from a server's certificate, or from a port without TLS.
///
/// `trust_setting` is where the user names trusted certificates. `plain_advice` says how to connect without TLS.
pub fn explain_handshake_failure(
    error: &(dyn Error + 'static),
    trust_setting: &str,
    plain_advice: &str,
) -> Option<String> {
    match std::iter::successors(Some(error), |error| next_cause(*error)).find_map(|error| error.downcast_ref())? {
        rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            Some(format!("the port does not serve TLS; {plain_advice}"))
        }
        rustls::Error::InvalidCertificate(error) => Some(explain_certificate_error(error, trust_setting)),
        _ => None,
    }
}

/// The `source` of an I/O error skips the error that it wraps.
fn next_cause<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    match error.downcast_ref::<io::Error>() {
        Some(error) => Some(error.get_ref()?),
        None => error.source(),
    }
}

fn explain_certificate_error(error: &CertificateError, trust_setting: &str) -> String {
    let explanation = match error {
        // A wrong signature means an authority with the same name and another key.
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            format!("is from an unknown authority; name the authority's certificate in {trust_setting}")
        }
        CertificateError::NotValidForNameContext { expected, .. } => {
            let kind = if matches!(expected, ServerName::IpAddress(_)) { "IP" } else { "DNS" };
            let name = expected.to_str();
            format!("is not for {name}; connect by a name that it has, or issue one with subjectAltName={kind}:{name}")
        }
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => "has expired; renew it".to_owned(),
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "is not valid yet; check the clock of this machine".to_owned()
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "is not for servers; issue one with extendedKeyUsage=serverAuth".to_owned()
        }
        // rustls has no variant for an authority's certificate, which is the usual cause here.
        CertificateError::Other(cause) => format!(
            "is refused ({cause}); if it is self-signed with CA:TRUE, name this same certificate in {trust_setting}; \
             otherwise issue one of version 3 with basicConstraints=CA:FALSE and extendedKeyUsage=serverAuth"
        ),
        other => format!("is refused ({other})"),
    };
    format!("the server's certificate {explanation}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn causes_are_found_in_nested_io_errors() {
        let plain = rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType);
        let nested = io::Error::other(io::Error::other(plain));
        let text = explain_handshake_failure(&nested, "ca_file", "use http");
        assert_eq!(text.as_deref(), Some("the port does not serve TLS; use http"));
        let refused = io::Error::from(io::ErrorKind::ConnectionRefused);
        assert_eq!(explain_handshake_failure(&refused, "ca_file", "use http"), None);
    }
}
