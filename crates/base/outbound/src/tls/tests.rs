//! Handshakes in memory.

use super::*;
use crate::explain_handshake_failure;
use base64::prelude::{BASE64_STANDARD, Engine};
use rcgen::{BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, date_time_ymd};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::{CertificateError, ClientConnection, Connection, Error, ServerConfig, ServerConnection};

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

fn to_pem(certificate: &[u8]) -> String {
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", BASE64_STANDARD.encode(certificate))
}

fn handshake(server: &TestServer, trusted: &TestServer) -> Result<(), Error> {
    let ca = Some(SecretSource::Text(to_pem(&trusted.certificate)));
    handshake_with(server, &TlsClientConfig { ca, ..TlsClientConfig::default() })
}

fn handshake_with(server: &TestServer, config: &TlsClientConfig) -> Result<(), Error> {
    let key = PrivatePkcs8KeyDer::from(server.key.serialize_der());
    let key = provider().key_provider.load_private_key(key.into())?;
    let served = SingleCertAndKey::from(CertifiedKey::new(vec![server.certificate.clone()], key));
    let server = ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
    let server = server.with_no_client_auth().with_cert_resolver(Arc::new(served));
    let client = config.load_blocking().expect("loaded").client_config().expect("usable");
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
        (self_signed(|params| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth]), "serverAuth"),
    ] {
        check_refused(&server, &server, want);
    }
}

#[test]
fn certificates_that_rustls_cannot_parse_serve_without_verification_and_for_clients() {
    let server = TestServer { certificate: b"version 1".to_vec().into(), ..self_signed(|_| {}) };
    for versions in [TlsVersions::Only12, TlsVersions::Only13] {
        let config = TlsClientConfig { insecure_skip_verify: true, versions, ..TlsClientConfig::default() };
        assert_eq!(handshake_with(&server, &config), Ok(()));
    }
    assert!(handshake(&server, &self_signed(|_| {})).is_err());
    assert!(parse_identity(&to_pem(&server.certificate), &server.key.serialize_pem()).is_ok());

    let verifier = ServerVerifier { trust: ServerTrust::Anyone, name: None };
    let schemes = rustls::client::danger::ServerCertVerifier::supported_verify_schemes(&verifier);
    assert!(schemes.contains(&rustls::SignatureScheme::ECDSA_NISTP521_SHA512));
}
