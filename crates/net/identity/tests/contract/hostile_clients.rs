//! Connections that do not come from members: other protocols, older TLS, silent peers and hostile clients.

use crate::fixture::{
    CLUSTER, TestAuthority, TestCertificate, any_peer, connect, connect_tcp, foreigner, member, rejections,
};
use model::Role;
use ouro_identity::{HANDSHAKE_TIMEOUT, OwnIdentity, PeerRejection, RejectionCause};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{
    ClientConfig, DigitallySignedStruct, Error, HandshakeKind, ServerConfig, SignatureScheme, SupportedProtocolVersion,
    version,
};
use std::io;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// Trusts every server, which no real member does.
#[derive(Debug)]
struct TrustingVerifier(Arc<CryptoProvider>);

impl ServerCertVerifier for TrustingVerifier {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, cert, signed, &self.0.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, cert, signed, &self.0.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}

fn parsed(pair: &TestCertificate) -> (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>) {
    let chain = CertificateDer::from_pem_slice(pair.certificate.as_bytes()).unwrap();
    (vec![chain], PrivateKeyDer::from_pem_slice(pair.key.as_bytes()).unwrap())
}

/// The parameters of a client that ignores all rules.
struct HostileClient<'a> {
    pair: Option<&'a TestCertificate>,
    version: &'static SupportedProtocolVersion,
    alpn: &'a [&'a str],
}

impl<'a> HostileClient<'a> {
    fn with(pair: &'a TestCertificate) -> HostileClient<'a> {
        HostileClient { pair: Some(pair), version: &version::TLS13, alpn: &["h2"] }
    }

    fn config(&self) -> ClientConfig {
        let provider = outbound::provider();
        let config = ClientConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[self.version])
            .unwrap()
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(TrustingVerifier(provider)));
        let mut config = match self.pair {
            None => config.with_no_client_auth(),
            Some(pair) => {
                let (chain, key) = parsed(pair);
                config.with_client_auth_cert(chain, key).unwrap()
            }
        };
        config.alpn_protocols = self.alpn.iter().map(|name| name.as_bytes().to_vec()).collect();
        config
    }

    /// Connects and reads to the end of the stream.
    async fn connect_and_read(&self, stream: TcpStream) -> io::Result<Vec<u8>> {
        let connector = TlsConnector::from(Arc::new(self.config()));
        let mut stream = connector.connect("somewhere.example".try_into().unwrap(), stream).await?;
        let mut got = Vec::new();
        stream.read_to_end(&mut got).await?;
        Ok(got)
    }
}

/// The acceptor's error, and the error that the client sees.
async fn run_hostile_client(target: &OwnIdentity, rogue: HostileClient<'_>) -> (PeerRejection, io::Error) {
    let (near, far) = connect_tcp().await;
    let acceptor = target.acceptor();
    // Drops a wrongly accepted stream, so that the client does not wait for its end.
    let accept = async { acceptor.accept(far).await.map(|(_, peer)| peer) };
    let (seen, accepted) = tokio::join!(rogue.connect_and_read(near), accept);
    (accepted.unwrap_err(), seen.unwrap_err())
}

/// Whether the error is a TLS alert from the other end.
fn is_alert(error: &io::Error) -> bool {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
    matches!(inner, Some(Error::AlertReceived(_)))
}

#[tokio::test]
async fn certificates_that_are_not_of_this_cluster_are_refused_in_the_handshake() {
    let ca = TestAuthority::new();
    let other = TestAuthority::new();
    let target = member(&ca, Role::Ingester, "ingester-0");
    let member = "spiffe://ouro/querier/a";
    let aged = |from, to| {
        ca.pair(|params| {
            params.subject_alt_names = vec![rcgen::SanType::URI(member.try_into().unwrap())];
            params.not_before = rcgen::date_time_ymd(from, 1, 1);
            params.not_after = rcgen::date_time_ymd(to, 1, 1);
        })
    };
    let server_only = ca.pair(|params| {
        params.subject_alt_names = vec![rcgen::SanType::URI(member.try_into().unwrap())];
        params.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ServerAuth];
    });
    for (pair, cause) in [
        (ca.member("spiffe://ouro2/querier/a"), RejectionCause::ForeignCluster),
        (other.member(member), RejectionCause::UnknownAuthority),
        (aged(2000, 2001), RejectionCause::Expired),
        (aged(3000, 3001), RejectionCause::NotYetValid),
        (ca.member("spiffe://ouro/querier"), RejectionCause::Unnamed),
        (ca.pair(|_| ()), RejectionCause::Unnamed),
        (server_only, RejectionCause::Handshake),
    ] {
        let before = rejections(&target, cause);
        let (why, seen) = run_hostile_client(&target, HostileClient::with(&pair)).await;
        assert_eq!(why.cause(), cause, "{why}");
        // An alert is sent only during the handshake; afterwards the connection would just close.
        assert!(is_alert(&seen), "{cause}: {seen}");
        assert_eq!(rejections(&target, cause), before + 1, "{cause}");
    }
    let none = HostileClient { pair: None, version: &version::TLS13, alpn: &["h2"] };
    assert_eq!(run_hostile_client(&target, none).await.0, PeerRejection::NoCertificate);
    // The same client with a valid certificate is accepted, so the rejections above were caused by the certificates.
    let good = ca.member(member);
    let (near, far) = connect_tcp().await;
    let (_, accepted) = tokio::join!(
        async {
            TlsConnector::from(Arc::new(HostileClient::with(&good).config()))
                .connect("a.b".try_into().unwrap(), near)
                .await
        },
        async { target.acceptor().accept(far).await },
    );
    assert_eq!(accepted.unwrap().1.to_string(), member);
}

#[tokio::test]
async fn older_tls_and_other_protocols_are_refused() {
    let ca = TestAuthority::new();
    let target = member(&ca, Role::Ingester, "ingester-0");
    let good = ca.member("spiffe://ouro/querier/a");
    for (version, alpn) in [(&version::TLS12, &["h2"][..]), (&version::TLS13, &["http/1.1"])] {
        let (why, seen) = run_hostile_client(&target, HostileClient { pair: Some(&good), version, alpn }).await;
        assert_eq!(why.cause(), RejectionCause::Handshake, "{why}");
        assert!(is_alert(&seen), "{seen}");
    }
    let (why, _) =
        run_hostile_client(&target, HostileClient { pair: Some(&good), version: &version::TLS13, alpn: &[] }).await;
    assert!(why.to_string().contains("h2"), "{why}");
}

#[tokio::test]
async fn an_acceptor_sends_no_session_tickets() {
    let ca = TestAuthority::new();
    let target = member(&ca, Role::Ingester, "ingester-0");
    let good = ca.member("spiffe://ouro/querier/a");
    // Both connections use one configuration, so the second one would use a ticket of the first.
    let connector = TlsConnector::from(Arc::new(HostileClient::with(&good).config()));
    for _ in 0..2 {
        let (near, far) = connect_tcp().await;
        let acceptor = target.acceptor();
        let (near, far) = tokio::join!(connector.connect("a.b".try_into().unwrap(), near), acceptor.accept(far));
        let mut near = near.unwrap();
        let (mut far, _) = far.unwrap();
        far.write_all(b"x").await.unwrap();
        far.flush().await.unwrap();
        // Tickets would arrive before this byte.
        near.read_u8().await.unwrap();
        assert_eq!(near.get_ref().1.tls13_tickets_received(), 0);
        assert_eq!(near.get_ref().1.handshake_kind(), Some(HandshakeKind::Full));
    }
}

#[tokio::test]
async fn a_connector_does_not_resume_sessions() {
    let ca = TestAuthority::new();
    let from = member(&ca, Role::Querier, "querier-0").connector();
    let (chain, key) = parsed(&ca.member("spiffe://ouro/ingester/a"));
    let mut generous = ServerConfig::builder_with_provider(outbound::provider())
        .with_protocol_versions(&[&version::TLS13])
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(chain, key)
        .unwrap();
    generous.alpn_protocols = vec![b"h2".to_vec()];
    let acceptor = TlsAcceptor::from(Arc::new(generous));
    for _ in 0..2 {
        let (near, far) = connect_tcp().await;
        let (near, far) = tokio::join!(from.connect(near, any_peer()), acceptor.accept(far));
        let mut near = near.unwrap().0;
        let mut far = far.unwrap();
        far.write_all(b"x").await.unwrap();
        far.flush().await.unwrap();
        near.read_u8().await.unwrap();
        assert!(near.get_ref().1.tls13_tickets_received() > 0);
        assert_eq!(near.get_ref().1.handshake_kind(), Some(HandshakeKind::Full));
    }
}

#[tokio::test]
async fn garbage_ends_a_connection() {
    let ca = TestAuthority::new();
    let target = member(&ca, Role::Ingester, "ingester-0");
    for garbage in [&b"GET / HTTP/1.1\r\nHost: a\r\n\r\n"[..], &[0xff; 5000], &[0x16, 3, 1, 0xff, 0xff], b""] {
        let (mut near, far) = connect_tcp().await;
        near.write_all(garbage).await.unwrap();
        near.shutdown().await.unwrap();
        let refused = target.acceptor().accept(far).await.map(|(_, peer)| peer).unwrap_err();
        assert_eq!(refused.cause(), RejectionCause::Handshake, "{garbage:?}: {refused}");
        let (near, mut far) = connect_tcp().await;
        far.write_all(garbage).await.unwrap();
        far.shutdown().await.unwrap();
        let refused = target.connector().connect(near, any_peer()).await.map(|(_, peer)| peer).unwrap_err();
        assert_eq!(refused.cause(), RejectionCause::Handshake, "{garbage:?}: {refused}");
    }
    assert_eq!(rejections(&target, RejectionCause::Handshake), 8);
}

#[tokio::test(start_paused = true)]
async fn silence_ends_a_connection() {
    let ca = TestAuthority::new();
    let target = member(&ca, Role::Ingester, "ingester-0");
    let (near, far) = connect_tcp().await;
    let start = Instant::now();
    // Both handshakes wait for a peer that sends nothing.
    let (_quiet_near, to_accept) = connect_tcp().await;
    let refused_far = target.acceptor().accept(to_accept).await.map(|(_, peer)| peer).unwrap_err();
    let refused_near = target.connector().connect(near, any_peer()).await.map(|(_, peer)| peer).unwrap_err();
    drop(far);
    assert_eq!((refused_far, refused_near), (PeerRejection::Timeout, PeerRejection::Timeout));
    assert_eq!(start.elapsed().as_secs(), 2 * HANDSHAKE_TIMEOUT.as_secs());
    assert_eq!(rejections(&target, RejectionCause::Timeout), 2);
}

#[tokio::test]
async fn members_of_different_clusters_do_not_connect() {
    let ca = TestAuthority::new();
    let here = member(&ca, Role::Ingester, "ingester-0");
    let spy = foreigner(&ca, "ouro2");
    for (from, to, own, other) in [(&here, &spy, CLUSTER, "ouro2"), (&spy, &here, "ouro2", CLUSTER)] {
        let (near, far) = connect(&from.connector(), &to.acceptor(), any_peer()).await;
        let foreign = PeerRejection::ForeignCluster { cluster: other.into(), own: own.into() };
        assert_eq!(near.map(|(_, peer)| peer), Err(foreign));
        // The acceptor only sees that the client closed the connection before sending its certificate.
        assert_eq!(far.map(|(_, peer)| peer).unwrap_err().cause(), RejectionCause::Handshake);
    }
}
