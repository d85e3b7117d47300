//! TLS handshakes between members.

use crate::own_identity::OwnIdentity;
use crate::peer::{ExpectedPeer, PeerIdentity};
use crate::peer_rejection::{HANDSHAKE_TIMEOUT, PeerRejection};
use crate::tls_configs::ALPN;
use rustls::CommonState;
use rustls::pki_types::ServerName;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use tokio::io::BufReader;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};

/// rustls asks for 4 KiB at a time, which would be as many system calls.
const READ_BUFFER_BYTES: usize = 32 << 10;

/// The socket below a TLS connection between members.
pub type PeerSocket = BufReader<TcpStream>;

/// Accepts connections from other members of the cluster. Cheap to clone.
#[derive(Debug, Clone)]
pub struct PeerAcceptor {
    identity: OwnIdentity,
}

/// Connects to other members of the cluster. Cheap to clone.
#[derive(Debug, Clone)]
pub struct PeerConnector {
    identity: OwnIdentity,
}

impl PeerAcceptor {
    pub(crate) fn new(identity: OwnIdentity) -> PeerAcceptor {
        PeerAcceptor { identity }
    }

    /// Performs the handshake with a client. If it is rejected, no application data was read. Rejections are counted
    /// and logged here, so callers only have to drop the connection.
    pub async fn accept(
        &self,
        stream: TcpStream,
    ) -> Result<(server::TlsStream<PeerSocket>, PeerIdentity), PeerRejection> {
        let from = remote_ip(&stream);
        let accepted = async {
            let acceptor = TlsAcceptor::from(self.identity.inner().current.load().server.clone());
            let stream = with_timeout(acceptor.accept(buffer_reads(stream))).await?;
            let peer = verified_peer(&self.identity, stream.get_ref().1, &ExpectedPeer::default())?;
            Ok((stream, peer))
        };
        accepted.await.inspect_err(|refused| record_rejection(&self.identity, refused, from, "rejected a connection"))
    }
}

impl PeerConnector {
    pub(crate) fn new(identity: OwnIdentity) -> PeerConnector {
        PeerConnector { identity }
    }

    /// Performs the handshake with a server. Fails if the server is not the member in `expect`. Rejections are counted
    /// and logged here, so callers only have to drop the connection.
    ///
    /// In TLS 1.3 the client completes the handshake first. If the server rejects our certificate, the first read from
    /// the stream fails.
    pub async fn connect(
        &self,
        stream: TcpStream,
        expect: ExpectedPeer,
    ) -> Result<(client::TlsStream<PeerSocket>, PeerIdentity), PeerRejection> {
        let to = remote_ip(&stream);
        let connected = async {
            let connector = TlsConnector::from(self.identity.inner().current.load().client(expect.clone()));
            // rustls requires a server name. It is neither sent nor checked, because the certificate alone identifies a
            // member.
            let stream = with_timeout(connector.connect(ServerName::from(to), buffer_reads(stream))).await?;
            let peer = verified_peer(&self.identity, stream.get_ref().1, &expect)?;
            Ok((stream, peer))
        };
        connected.await.inspect_err(|refused| {
            record_rejection(&self.identity, refused, to, "rejected a member after connecting to it")
        })
    }
}

fn buffer_reads(stream: TcpStream) -> PeerSocket {
    BufReader::with_capacity(READ_BUFFER_BYTES, stream)
}

async fn with_timeout<S>(handshake: impl Future<Output = io::Result<S>>) -> Result<S, PeerRejection> {
    match timeout(HANDSHAKE_TIMEOUT, handshake).await {
        Ok(Ok(stream)) => Ok(stream),
        Ok(Err(error)) => Err((&error).into()),
        Err(_) => Err(PeerRejection::Timeout),
    }
}

/// The member at the other end of a verified connection.
fn verified_peer(
    identity: &OwnIdentity,
    connection: &CommonState,
    expect: &ExpectedPeer,
) -> Result<PeerIdentity, PeerRejection> {
    // rustls fails if both ends offer different protocols, but not if the other end offers none.
    if connection.alpn_protocol() != Some(ALPN) {
        return Err(PeerRejection::handshake("the other end does not speak h2"));
    }
    let leaf = connection.peer_certificates().and_then(<[_]>::first).ok_or(PeerRejection::NoCertificate)?;
    identity.inner().names.verify_peer(leaf, expect)
}

/// The remote address without the port, which differs for each connection.
fn remote_ip(stream: &TcpStream) -> IpAddr {
    stream.peer_addr().map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |address| address.ip().to_canonical())
}

fn record_rejection(identity: &OwnIdentity, refused: &PeerRejection, remote: IpAddr, what: &'static str) {
    let now = Instant::now().into_std();
    if let Some(left_out) = identity.inner().refusals.count(refused.cause(), remote, now) {
        tracing::warn!(reason = %refused.cause(), why = %refused, %remote, left_out, "{what}");
    }
}
