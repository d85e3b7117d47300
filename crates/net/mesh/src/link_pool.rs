//! Connections to other members: opened at first use, then kept, and reopened when they break.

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
use tokio::time::{Instant, timeout};
use transport::{ServiceLink, link};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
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
}

pub(crate) fn connect(connector: PeerConnector, to: LinkTarget) -> ServiceLink {
    link::connect_with(tower::service_fn(move |_: http::Uri| {
        open_stream(connector.clone(), to.clone()).map_ok(TokioIo::new)
    }))
}

/// Connects and completes the TLS handshake.
pub(crate) async fn open_stream(
    connector: PeerConnector,
    to: LinkTarget,
) -> io::Result<impl AsyncRead + AsyncWrite + Unpin> {
    let stream = timeout(CONNECT_TIMEOUT, TcpStream::connect(&to.address)).await;
    let stream = stream.map_err(|_| timeout_error(&to.address))??;
    stream.set_nodelay(true)?;
    let (stream, _) = connector.connect(stream, to.expect).await.map_err(io::Error::other)?;
    Ok(stream)
}

fn timeout_error(address: &str) -> io::Error {
    let text = format!("{address} did not accept the connection within {CONNECT_TIMEOUT:?}");
    io::Error::new(io::ErrorKind::TimedOut, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_thread_without_a_runtime_can_open_a_link() {
        let refuse = |_: http::Uri| std::future::ready(Err::<TokioIo<TcpStream>, _>(timeout_error("a:1")));
        let pool = LinkPool::with_opener(move |_| link::connect_with(tower::service_fn(refuse)));
        let to = LinkTarget { address: "a:1".to_owned(), expect: ExpectedPeer { role: None, name: None } };
        assert!(std::thread::spawn(move || drop(pool.link_to(&to))).join().is_ok());
    }
}
