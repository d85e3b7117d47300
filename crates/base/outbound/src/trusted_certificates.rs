//! Verifies servers against the certificates that an operator has named.

use crate::provider;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WantsClientCert, WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, ConfigBuilder, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};
use std::sync::Arc;

/// Accepts a server whose certificate was issued by one of these certificates, or is one of them.
///
/// The second case is for self-signed certificates. `openssl req -x509` marks them as authorities (`CA:TRUE`), and
/// webpki refuses an authority's certificate from a server. Name, validity and purpose are checked in both cases, and
/// the server must prove that it has the key.
#[derive(Debug)]
pub struct TrustedCertificates {
    certificates: Vec<CertificateDer<'static>>,
    chains: Arc<WebPkiServerVerifier>,
}

impl TrustedCertificates {
    /// Returns `None` if none of the certificates is usable.
    pub fn new(certificates: Vec<CertificateDer<'static>>) -> Option<TrustedCertificates> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates.iter().cloned());
        let chains = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider()).build().ok()?;
        Some(TrustedCertificates { certificates, chains })
    }

    /// Begins the configuration of a client that trusts only these certificates.
    pub fn into_client_config(self) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, Error> {
        let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
        Ok(builder.dangerous().with_custom_certificate_verifier(Arc::new(self)))
    }
}

/// Checks all but the issuer.
fn verify_trusted_leaf(leaf: &CertificateDer<'_>, name: &ServerName<'_>, now: UnixTime) -> Result<(), Error> {
    let (_, parsed) = x509_parser::parse_x509_certificate(leaf).map_err(|_| CertificateError::BadEncoding)?;
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    if now < parsed.validity().not_before.timestamp() {
        return Err(CertificateError::NotValidYet.into());
    }
    if now > parsed.validity().not_after.timestamp() {
        return Err(CertificateError::Expired.into());
    }
    let purposes = parsed.extended_key_usage().map_err(|_| CertificateError::BadEncoding)?;
    if purposes.is_some_and(|purposes| !purposes.value.server_auth) {
        return Err(CertificateError::InvalidPurpose.into());
    }
    // Parsing also refuses unknown critical extensions.
    verify_server_name(&ParsedCertificate::try_from(leaf)?, name)
}

impl ServerCertVerifier for TrustedCertificates {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verified = self.chains.verify_server_cert(leaf, intermediates, name, ocsp, now);
        if verified.is_err() && self.certificates.iter().any(|trusted| trusted.as_ref() == leaf.as_ref()) {
            return verify_trusted_leaf(leaf, name, now).map(|()| ServerCertVerified::assertion());
        }
        verified
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chains.verify_tls12_signature(message, leaf, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chains.verify_tls13_signature(message, leaf, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chains.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::explain_handshake_failure;
    use rcgen::{BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, date_time_ymd};
    use rustls::pki_types::PrivatePkcs8KeyDer;
    use rustls::sign::{CertifiedKey, SingleCertAndKey};
    use rustls::{ClientConnection, Connection, ServerConfig, ServerConnection};

    const HOST: &str = "store.test";

    struct TestServer {
        certificate: CertificateDer<'static>,
        key: KeyPair,
    }

    /// Like the default of `openssl req -x509`.
    fn authority_params() -> CertificateParams {
        let mut params = CertificateParams::new([HOST.to_owned()]).expect("a name");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params
    }

    fn self_signed(change: impl FnOnce(&mut CertificateParams)) -> TestServer {
        let mut params = authority_params();
        change(&mut params);
        let key = KeyPair::generate().expect("a key");
        TestServer { certificate: params.self_signed(&key).expect("signed").into(), key }
    }

    fn handshake(server: &TestServer, trusted: &TestServer) -> Result<(), Error> {
        let key = PrivatePkcs8KeyDer::from(server.key.serialize_der());
        let key = provider().key_provider.load_private_key(key.into())?;
        let served = SingleCertAndKey::from(CertifiedKey::new(vec![server.certificate.clone()], key));
        let server = ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
        let server = server.with_no_client_auth().with_cert_resolver(Arc::new(served));
        let trusted = TrustedCertificates::new(vec![trusted.certificate.clone()]).expect("is usable");
        let client = trusted.into_client_config()?.with_no_client_auth();
        let mut sender = Connection::from(ClientConnection::new(Arc::new(client), HOST.try_into().expect("a name"))?);
        let mut receiver = Connection::from(ServerConnection::new(Arc::new(server))?);
        while sender.is_handshaking() || receiver.is_handshaking() {
            let mut wire = Vec::new();
            sender.write_tls(&mut wire).expect("written");
            receiver.read_tls(&mut wire.as_slice()).expect("read");
            receiver.process_new_packets()?;
            std::mem::swap(&mut sender, &mut receiver);
        }
        Ok(())
    }

    #[track_caller]
    fn check_refused(server: &TestServer, trusted: &TestServer, want: &str) {
        let error = handshake(server, trusted).expect_err(want);
        let text = explain_handshake_failure(&error, "ca_file", "use http").unwrap_or_default();
        assert!(text.contains(want), "{error:?}: {text}");
    }

    #[test]
    fn a_trusted_certificate_serves_and_issues() {
        let trusted = self_signed(|_| {});
        assert_eq!(handshake(&trusted, &trusted), Ok(()));
        let key = KeyPair::generate().expect("a key");
        let issuer = Issuer::new(authority_params(), &trusted.key);
        let params = CertificateParams::new([HOST.to_owned()]).expect("a name");
        let issued = TestServer { certificate: params.signed_by(&key, &issuer).expect("signed").into(), key };
        assert_eq!(handshake(&issued, &trusted), Ok(()));
        let stranger = self_signed(|params| params.distinguished_name = rcgen::DistinguishedName::new());
        check_refused(&issued, &stranger, "name the authority's certificate in ca_file");
    }

    #[test]
    fn only_the_trusted_certificate_with_its_key_is_accepted() {
        let trusted = self_signed(|_| {});
        let twin = self_signed(|_| {});
        check_refused(&twin, &trusted, "CA:TRUE");
        let without_key = TestServer { certificate: trusted.certificate.clone(), key: twin.key };
        assert_eq!(handshake(&without_key, &trusted), Err(CertificateError::BadSignature.into()));
    }

    #[test]
    fn name_validity_and_purpose_of_a_trusted_certificate_are_checked() {
        let other_name = rcgen::SanType::DnsName("other.test".try_into().expect("a name"));
        for (server, want) in [
            (self_signed(|params| params.subject_alt_names = vec![other_name]), "subjectAltName=DNS:store.test"),
            (self_signed(|params| params.subject_alt_names.clear()), "subjectAltName=DNS:store.test"),
            (self_signed(|params| params.not_after = date_time_ymd(2001, 1, 1)), "has expired"),
            (self_signed(|params| params.not_before = date_time_ymd(3001, 1, 1)), "not valid yet"),
            (
                self_signed(|params| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth]),
                "serverAuth",
            ),
        ] {
            check_refused(&server, &server, want);
        }
    }
}
