//! Test authorities, certificates with any defect, and connections with both of their ends.

use model::Role;
use ouro_identity::{
    ExpectedPeer, OwnIdentity, PeerAcceptor, PeerConnector, PeerIdentity, PeerRejection, PeerSocket, RejectionCause,
    TlsSettings,
};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    SanType,
};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::{client, server};

pub const CLUSTER: &str = "ouro";

/// Issues any certificate, including invalid ones, unlike `CertificateAuthority`.
pub struct TestAuthority {
    issuer: Issuer<'static, KeyPair>,
    pub pem: String,
}

/// A certificate and key in PEM.
#[derive(Clone)]
pub struct TestCertificate {
    pub certificate: String,
    pub key: String,
}

impl TestAuthority {
    pub fn new() -> TestAuthority {
        let (params, key) = TestAuthority::parts("test authority");
        let pem = params.self_signed(&key).unwrap().pem();
        TestAuthority { issuer: Issuer::new(params, key), pem }
    }

    /// An intermediate authority that this one has signed.
    pub fn intermediate(&self) -> TestAuthority {
        let (params, key) = TestAuthority::parts("test intermediate");
        let pem = params.signed_by(&key, &self.issuer).unwrap().pem();
        TestAuthority { issuer: Issuer::new(params, key), pem }
    }

    fn parts(name: &str) -> (CertificateParams, KeyPair) {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        (params, KeyPair::generate().unwrap())
    }

    pub fn key(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// A certificate with this URI.
    pub fn member(&self, uri: &str) -> TestCertificate {
        self.pair(|params| params.subject_alt_names = vec![SanType::URI(uri.try_into().unwrap())])
    }

    /// A certificate for clients and servers, modified by `change`.
    pub fn pair(&self, change: impl FnOnce(&mut CertificateParams)) -> TestCertificate {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, "member");
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        change(&mut params);
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap().pem();
        TestCertificate { certificate, key: key.serialize_pem() }
    }
}

/// The certificate files of a member.
pub struct TestFiles {
    pub dir: TempDir,
}

impl TestFiles {
    pub fn new(ca: &str, pair: &TestCertificate) -> TestFiles {
        let files = TestFiles { dir: tempfile::tempdir().unwrap() };
        files.write("ca.crt", ca);
        files.write_pair(pair);
        files
    }

    pub fn write(&self, name: &str, text: &str) {
        std::fs::write(self.path(name), text).unwrap();
    }

    pub fn write_pair(&self, pair: &TestCertificate) {
        self.write("tls.crt", &pair.certificate);
        self.write("tls.key", &pair.key);
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub fn settings(&self) -> TlsSettings {
        settings_in(self.dir.path())
    }

    pub fn open(&self, role: Role) -> OwnIdentity {
        OwnIdentity::open(&self.settings(), CLUSTER, role).unwrap()
    }
}

pub fn settings_in(dir: &Path) -> TlsSettings {
    TlsSettings {
        ca: dir.join("ca.crt"),
        certificate: dir.join("tls.crt"),
        key: dir.join("tls.key"),
        reload: Duration::from_millis(10),
        ..TlsSettings::default()
    }
}

/// A valid member of `CLUSTER`. Its files are deleted, which matters only for reloads.
pub fn member(ca: &TestAuthority, role: Role, name: &str) -> OwnIdentity {
    TestFiles::new(&ca.pem, &ca.member(&format!("spiffe://{CLUSTER}/{role}/{name}"))).open(role)
}

/// The identity of another cluster's member.
pub fn foreigner(ca: &TestAuthority, cluster: &str) -> OwnIdentity {
    let files = TestFiles::new(&ca.pem, &ca.member(&format!("spiffe://{cluster}/querier/spy")));
    OwnIdentity::open(&files.settings(), cluster, Role::Querier).unwrap()
}

pub fn any_peer() -> ExpectedPeer {
    ExpectedPeer::default()
}

/// Both ends of a TCP connection: client and server.
pub async fn connect_tcp() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (near, far) = tokio::join!(TcpStream::connect(address), listener.accept());
    (near.unwrap(), far.unwrap().0)
}

pub type ClientEnd = (client::TlsStream<PeerSocket>, PeerIdentity);
pub type ServerEnd = (server::TlsStream<PeerSocket>, PeerIdentity);

/// Connects two members, and returns the result of each end.
pub async fn connect(
    from: &PeerConnector,
    to: &PeerAcceptor,
    expect: ExpectedPeer,
) -> (Result<ClientEnd, PeerRejection>, Result<ServerEnd, PeerRejection>) {
    let (near, far) = connect_tcp().await;
    let to = to.clone();
    // In a task of its own, like in a service.
    let far = tokio::spawn(async move { to.accept(far).await });
    (from.connect(near, expect).await, far.await.unwrap())
}

/// Sends a message in each direction.
pub async fn exchange_messages(near: &mut ClientEnd, far: &mut ServerEnd) {
    let mut word = [0; 4];
    near.0.write_all(b"ping").await.unwrap();
    near.0.flush().await.unwrap();
    far.0.read_exact(&mut word).await.unwrap();
    assert_eq!(&word, b"ping");
    far.0.write_all(b"pong").await.unwrap();
    far.0.flush().await.unwrap();
    near.0.read_exact(&mut word).await.unwrap();
    assert_eq!(&word, b"pong");
}

/// How many connections an identity rejected for this cause.
pub fn rejections(identity: &OwnIdentity, cause: RejectionCause) -> u64 {
    identity.stats().refused.iter().find(|(other, _)| *other == cause).unwrap().1
}
