//! Connections to other members: opened at first use, then kept, and reopened when they break.

use cluster::{ClusterMember, MemberList};
use futures::TryFutureExt;
use hyper_util::rt::TokioIo;
use identity::{ExpectedPeer, PeerConnector};
use model::lock;
use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use transport::ServiceLink;
use transport::link::{self, LinkPings};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// A connection without pings breaks when the peer's kernel has not acknowledged data for this long.
const ACKNOWLEDGEMENT_TIMEOUT: Duration = Duration::from_secs(4);
/// Links that were not requested for this long are removed from the pool; existing clones remain valid.
const MAX_UNUSED_TIME: Duration = Duration::from_secs(600);

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct LinkPool {
    make: Arc<dyn Fn(LinkTarget) -> ServiceLink + Send + Sync>,
    made: Arc<Mutex<HashMap<LinkTarget, PooledLink>>>,
}

/// The target of a link. A different address or expected name results in a different link.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct LinkTarget {
    /// `host:port`.
    pub address: String,
    /// The expected member.
    pub expect: ExpectedPeer,
}

struct PooledLink {
    link: ServiceLink,
    used: Instant,
}

impl LinkPool {
    pub fn new(connector: PeerConnector) -> LinkPool {
        LinkPool::with_opener(move |to| connect(connector.clone(), to))
    }

    /// Creates a pool with a custom way to open links. Their tasks run on the current runtime, so that any thread can
    /// ask for a link.
    pub fn with_opener(make: impl Fn(LinkTarget) -> ServiceLink + Send + Sync + 'static) -> LinkPool {
        let runtime = Handle::current();
        let make = move |to| {
            let _within = runtime.enter();
            make(to)
        };
        LinkPool { make: Arc::new(make), made: Arc::default() }
    }

    pub fn link_to(&self, to: &LinkTarget) -> ServiceLink {
        let now = Instant::now();
        let mut made = lock(&self.made);
        if let Some(found) = made.get_mut(to) {
            found.used = now;
            return found.link.clone();
        }
        made.retain(|_, made| now - made.used < MAX_UNUSED_TIME);
        let link = (self.make)(to.clone());
        made.insert(to.clone(), PooledLink { link: link.clone(), used: now });
        link
    }

    pub fn remove(&self, to: &LinkTarget) {
        lock(&self.made).remove(to);
    }

    /// Removes the links to members that have gone or restarted. An idle connection does not notice that, and would
    /// lose the first request to the next process at its address.
    pub async fn remove_outdated_links(self, mut members: watch::Receiver<Arc<MemberList>>) {
        let mut before = members.borrow_and_update().clone();
        while members.changed().await.is_ok() {
            let current = members.borrow_and_update().clone();
            for member in before.iter() {
                self.remove_if_replaced(member, current.by_name(&member.name).map(|member| &**member));
            }
            before = current;
        }
    }

    fn remove_if_replaced(&self, member: &ClusterMember, successor: Option<&ClusterMember>) {
        if successor.is_none_or(|successor| successor.incarnation != member.incarnation) {
            lock(&self.made).retain(|target, _| target.address != member.address);
        }
    }
}

pub(crate) fn connect(connector: PeerConnector, to: LinkTarget) -> ServiceLink {
    connect_with_pings(connector, to, LinkPings::DuringRequests)
}

/// For a request that lasts and is mostly silent, and whose caller learns in another way that the peer has stopped.
pub(crate) fn connect_without_pings(connector: PeerConnector, to: LinkTarget) -> ServiceLink {
    connect_with_pings(connector, to, LinkPings::Never)
}

fn connect_with_pings(connector: PeerConnector, to: LinkTarget, pings: LinkPings) -> ServiceLink {
    let open = move |_: http::Uri| open_stream(connector.clone(), to.clone(), pings).map_ok(TokioIo::new);
    link::connect_with(tower::service_fn(open), pings)
}

/// Connects and completes the TLS handshake.
pub(crate) async fn open_stream(
    connector: PeerConnector,
    to: LinkTarget,
    pings: LinkPings,
) -> io::Result<impl AsyncRead + AsyncWrite + Unpin> {
    let stream = timeout(CONNECT_TIMEOUT, TcpStream::connect(&to.address)).await;
    let stream = stream.map_err(|_| timeout_error(&to.address))??;
    stream.set_nodelay(true)?;
    if pings == LinkPings::Never {
        limit_retransmissions(&stream, ACKNOWLEDGEMENT_TIMEOUT);
    }
    let (stream, _) = connector.connect(stream, to.expect).await.map_err(io::Error::other)?;
    Ok(stream)
}

/// Where that is not possible, the kernel's own, longer limit applies.
#[cfg(target_os = "linux")]
fn limit_retransmissions(stream: &TcpStream, limit: Duration) {
    let _ = rustix::net::sockopt::set_tcp_user_timeout(stream, limit.as_millis() as u32);
}

#[cfg(not(target_os = "linux"))]
fn limit_retransmissions(_: &TcpStream, _: Duration) {}

fn timeout_error(address: &str) -> io::Error {
    let text = format!("{address} did not accept the connection within {CONNECT_TIMEOUT:?}");
    io::Error::new(io::ErrorKind::TimedOut, text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hyper_util::rt::TokioExecutor;
    use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
    use tokio::time::sleep;
    use tonic::body::Body;
    use tower::ServiceExt;

    #[tokio::test]
    async fn a_thread_without_a_runtime_can_open_a_link() {
        let refuse = |_: http::Uri| std::future::ready(Err::<TokioIo<TcpStream>, _>(timeout_error("a:1")));
        let pool = LinkPool::with_opener(move |_| link::connect_with(tower::service_fn(refuse), LinkPings::Never));
        let to = LinkTarget { address: "a:1".to_owned(), expect: ExpectedPeer { role: None, name: None } };
        assert!(std::thread::spawn(move || drop(pool.link_to(&to))).join().is_ok());
    }

    #[tokio::test]
    async fn a_member_that_has_restarted_or_gone_gets_a_new_link() {
        let opened = Arc::new(AtomicUsize::new(0));
        let counter = opened.clone();
        let pool = LinkPool::with_opener(move |_| {
            counter.fetch_add(1, Relaxed);
            link::select_per_request(|| None)
        });
        let member = ClusterMember {
            id: 1,
            name: "ingester-1".to_owned(),
            role: model::Role::Ingester,
            zone: "a".to_owned(),
            address: "a:1".to_owned(),
            version: String::new(),
            incarnation: 1,
            draining: false,
        };
        let restarted = ClusterMember { incarnation: 2, ..member.clone() };
        for (successor, expected) in [(Some(&member), 2), (Some(&member), 2), (Some(&restarted), 3), (None, 4)] {
            pool.remove_if_replaced(&member, successor);
            for address in ["a:1", "b:1"] {
                pool.link_to(&LinkTarget { address: address.to_owned(), expect: ExpectedPeer::default() });
            }
            assert_eq!(opened.load(Relaxed), expected);
        }
    }

    /// Returns a link to a server that never answers a request, and the number of bytes that it has received. The
    /// server is unreachable once `is_lost` is set.
    fn link_to_silent_server(is_lost: Arc<AtomicBool>) -> (ServiceLink, Arc<AtomicUsize>) {
        let received = Arc::new(AtomicUsize::new(0));
        let counter = received.clone();
        let connect = move |_: http::Uri| {
            let (client, near) = tokio::io::duplex(1 << 16);
            let (far, server) = tokio::io::duplex(1 << 16);
            let never = hyper::service::service_fn(|_| std::future::pending::<io::Result<http::Response<Body>>>());
            let serving = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
            tokio::spawn(serving.serve_connection(TokioIo::new(server), never));
            tokio::spawn(relay(near, far, counter.clone(), is_lost.clone()));
            std::future::ready(io::Result::Ok(TokioIo::new(client)))
        };
        (link::connect_with(tower::service_fn(connect), LinkPings::DuringRequests), received)
    }

    async fn relay(near: DuplexStream, far: DuplexStream, received: Arc<AtomicUsize>, is_lost: Arc<AtomicBool>) {
        let (mut from_client, mut to_client) = tokio::io::split(near);
        let (mut from_server, mut to_server) = tokio::io::split(far);
        tokio::spawn(async move { tokio::io::copy(&mut from_server, &mut to_client).await });
        let mut buffer = [0; 1024];
        while let Ok(len @ 1..) = from_client.read(&mut buffer).await {
            if !is_lost.load(Relaxed) {
                received.fetch_add(len, Relaxed);
                to_server.write_all(&buffer[..len]).await.expect("open");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_link_is_silent_and_its_next_request_notices_a_lost_peer() {
        let is_lost = Arc::new(AtomicBool::new(false));
        let (link, received) = link_to_silent_server(is_lost.clone());
        let request = || link.clone().oneshot(http::Request::new(Body::empty()));
        assert!(timeout(Duration::from_secs(30), request()).await.is_err(), "a slow request stays");

        sleep(Duration::from_secs(5)).await;
        let before = received.load(Relaxed);
        sleep(Duration::from_secs(60)).await;
        assert_eq!(received.load(Relaxed), before);

        is_lost.store(true, Relaxed);
        assert!(timeout(Duration::from_millis(4100), request()).await.is_ok_and(|reply| reply.is_err()));
    }
}
