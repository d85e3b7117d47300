//! Which members are accepted, and how connections are bound to one member.

use crate::fixture::{CLUSTER, TestAuthority, TestFiles, any_peer, connect, exchange_messages, member, rejections};
use model::Role;
use ouro_identity::{ExpectedPeer, NameSettings, OwnIdentity, PeerRejection, RejectionCause, TlsSettings};
use rcgen::SanType;
use tokio::io::AsyncReadExt;

fn expect(role: Option<Role>, name: Option<&str>) -> ExpectedPeer {
    ExpectedPeer { role, name: name.map(str::to_owned) }
}

/// The traits that tonic and hyper require.
fn is_a_stream<S: tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin + Send + 'static>(_: &S) {}

#[tokio::test]
async fn members_of_a_cluster_connect() {
    let ca = TestAuthority::new();
    let ingester = member(&ca, Role::Ingester, "ingester-0");
    let querier = member(&ca, Role::Querier, "querier-7");
    let meant = expect(Some(Role::Ingester), Some("ingester-0"));
    let (near, far) = connect(&querier.connector(), &ingester.acceptor(), meant).await;
    let mut near = near.unwrap();
    let mut far = far.unwrap();
    assert_eq!(near.1.to_string(), "spiffe://ouro/ingester/ingester-0");
    assert_eq!(far.1.to_string(), "spiffe://ouro/querier/querier-7");
    assert_eq!(near.0.get_ref().1.alpn_protocol(), Some(&b"h2"[..]));
    assert_eq!(near.0.get_ref().1.protocol_version(), Some(rustls::ProtocolVersion::TLSv1_3));
    is_a_stream(&near.0);
    is_a_stream(&far.0);
    exchange_messages(&mut near, &mut far).await;
    for identity in [&ingester, &querier] {
        assert!(identity.stats().refused.iter().all(|(_, count)| *count == 0));
    }
}

#[tokio::test]
async fn a_connection_to_an_unexpected_member_is_rejected() {
    let ca = TestAuthority::new();
    let ingester = member(&ca, Role::Ingester, "ingester-0");
    let querier = member(&ca, Role::Querier, "querier-7");
    for (meant, want) in [
        (
            expect(Some(Role::Compactor), None),
            PeerRejection::WrongRole { role: Role::Ingester, expected: Role::Compactor },
        ),
        (
            expect(Some(Role::Ingester), Some("ingester-1")),
            PeerRejection::WrongName { name: "ingester-0".into(), expected: "ingester-1".into() },
        ),
    ] {
        let (near, far) = connect(&querier.connector(), &ingester.acceptor(), meant).await;
        assert_eq!(rejections(&querier, want.cause()), 1);
        assert_eq!(near.map(|(_, peer)| peer), Err(want));
        let far = far.map(|(_, peer)| peer).unwrap_err();
        assert!(far.to_string().contains("the other end rejected it"), "{far}");
    }
}

#[tokio::test]
async fn an_authority_must_be_trusted_by_both_ends() {
    let ca = TestAuthority::new();
    let other = TestAuthority::new();
    let here = member(&ca, Role::Ingester, "a");
    let there = member(&other, Role::Querier, "b");
    let (near, far) = connect(&there.connector(), &here.acceptor(), any_peer()).await;
    assert_eq!(near.map(|(_, peer)| peer), Err(PeerRejection::UnknownAuthority));
    assert_eq!(far.map(|(_, peer)| peer).unwrap_err().cause(), RejectionCause::Handshake);

    // A client that trusts both authorities connects, is rejected, and notices that at its first read.
    let both = TestFiles::new(&format!("{}{}", ca.pem, other.pem), &other.member("spiffe://ouro/querier/b"));
    let (near, far) = connect(&both.open(Role::Querier).connector(), &here.acceptor(), any_peer()).await;
    assert_eq!(far.map(|(_, peer)| peer), Err(PeerRejection::UnknownAuthority));
    assert!(near.unwrap().0.read_u8().await.is_err());
}

#[tokio::test]
async fn intermediate_certificates_are_sent_with_the_certificate() {
    let root = TestAuthority::new();
    let between = root.intermediate();
    let mut pair = between.member("spiffe://ouro/querier/a");
    let bare = TestFiles::new(&root.pem, &pair);
    assert!(OwnIdentity::open(&bare.settings(), CLUSTER, Role::Querier).is_err());
    pair.certificate += &between.pem;
    let querier = TestFiles::new(&root.pem, &pair).open(Role::Querier);
    let ingester = member(&root, Role::Ingester, "b");
    for (from, to) in [(&querier, &ingester), (&ingester, &querier)] {
        let (near, far) = connect(&from.connector(), &to.acceptor(), any_peer()).await;
        assert_eq!((near.unwrap().1, far.unwrap().1), (to.own_peer(), from.own_peer()));
    }
}

#[tokio::test]
async fn a_rule_makes_members_of_dns_names() {
    let ca = TestAuthority::new();
    let named =
        |name: &str| ca.pair(|params| params.subject_alt_names = vec![SanType::DnsName(name.try_into().unwrap())]);
    let rule = |dns: &str, role| NameSettings { dns: dns.into(), role };
    let open = |name: &str, role| {
        let files = TestFiles::new(&ca.pem, &named(name));
        let names =
            vec![rule("ouro-ingester-*.ouro.svc", Role::Ingester), rule("ouro-querier-*.ouro.svc", Role::Querier)];
        OwnIdentity::open(&TlsSettings { names, ..files.settings() }, CLUSTER, role)
    };
    let ingester = open("ouro-ingester-0.ouro.svc", Role::Ingester).unwrap();
    let querier = open("ouro-querier-5.ouro.svc", Role::Querier).unwrap();
    let (near, far) = connect(&querier.connector(), &ingester.acceptor(), any_peer()).await;
    assert_eq!(near.unwrap().1.to_string(), "spiffe://ouro/ingester/ouro-ingester-0.ouro.svc");
    assert_eq!(far.unwrap().1.role, Role::Querier);
    // A member without these rules does not accept the certificate.
    let ruler = member(&ca, Role::Ruler, "ruler-0");
    let (near, far) = connect(&ingester.connector(), &ruler.acceptor(), any_peer()).await;
    assert_eq!(near.unwrap().1.to_string(), "spiffe://ouro/ruler/ruler-0");
    assert_eq!(far.map(|(_, peer)| peer).unwrap_err().cause(), RejectionCause::Unnamed);

    let error = open("ouro-ruler-0.ouro.svc", Role::Ruler).unwrap_err().to_string();
    assert!(error.contains("tls.names"), "{error}");
}
