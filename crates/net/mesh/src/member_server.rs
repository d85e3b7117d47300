//! Accepts connections from other members, and forwards requests that their role may send.

use crate::{access, version_floor};
use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use cluster::MemberList;
use hyper::rt::{Sleep, Timer};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use identity::{PeerAcceptor, PeerIdentity};
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;
use tonic::{Code, Status};
use tower::ServiceExt;
use tracing::Instrument;
use transport::link;

/// Maximum number of connections from members, including those in the handshake.
const MAX_CONNECTIONS: usize = 8192;
/// Interval of pings, and the time after which an unanswered ping closes the connection.
const PING_INTERVAL: Duration = Duration::from_secs(10);
const PING_ALIGNMENT: Duration = Duration::from_secs(1);
/// How long pending requests may take while the server closes.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);
/// Pause after the kernel rejected a connection because of too few files or too little memory.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// HTTP/2 flow control windows of a stream and a connection, in bytes.
const STREAM_WINDOW: u32 = 4 << 20;
const CONNECTION_WINDOW: u32 = 16 << 20;
/// The largest HTTP/2 frame that members may send. Each frame is a write of its own, and the default is 16 KiB.
const MAX_FRAME_BYTES: u32 = 256 << 10;

/// Serves until `closed` is set, then completes the pending requests.
pub(crate) async fn serve(
    listener: TcpListener,
    acceptor: PeerAcceptor,
    routes: Router,
    members: watch::Receiver<Arc<MemberList>>,
    mut closed: watch::Receiver<bool>,
) {
    let places = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    let mut connections = tokio::task::JoinSet::new();
    loop {
        let stream = tokio::select! {
            () = wait_until_closed(&mut closed) => break,
            Some(_) = connections.join_next() => continue,
            accepted = listener.accept() => match accepted {
                Ok((stream, _)) => stream,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a member connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            },
        };
        let Ok(place) = places.clone().try_acquire_owned() else {
            tracing::warn!(limit = MAX_CONNECTIONS, "too many member connections; closed a new one");
            continue;
        };
        let acceptor = acceptor.clone();
        let routes = routes.clone();
        let members = members.clone();
        let closed = closed.clone();
        connections.spawn(async move {
            let _place = place;
            serve_connection(stream, acceptor, routes, members, closed).await;
        });
    }
    // New connections are refused at once, instead of waiting for a handshake that never comes.
    drop(listener);
    while connections.join_next().await.is_some() {}
}

/// Waits until the server has to close.
pub(crate) async fn wait_until_closed(closed: &mut watch::Receiver<bool>) {
    // An error means that the sender was dropped, which has the same meaning.
    let _ = closed.wait_for(|closed| *closed).await;
}

async fn serve_connection(
    stream: TcpStream,
    acceptor: PeerAcceptor,
    routes: Router,
    members: watch::Receiver<Arc<MemberList>>,
    mut closed: watch::Receiver<bool>,
) {
    // Small messages are sent immediately.
    let _ = stream.set_nodelay(true);
    // The acceptor counts and logs rejections.
    let Ok((stream, peer)) = acceptor.accept(stream).await else { return };
    let peer = Arc::new(peer);
    let service = tower::service_fn(move |request: Request<hyper::body::Incoming>| {
        let is_too_old = version_floor::refuses_request(&members.borrow(), &peer, request.uri().path());
        handle_request(request.map(Body::new), peer.clone(), is_too_old, routes.clone())
    });
    let mut builder = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
    builder
        .timer(PingTimer)
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_INTERVAL)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_frame_size(MAX_FRAME_BYTES)
        .max_concurrent_streams(4096);
    let mut serving = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), TowerToHyperService::new(service)));
    tokio::select! {
        _ = serving.as_mut() => {}
        () = wait_until_closed(&mut closed) => {
            serving.as_mut().graceful_shutdown();
            // Raft streams stay open as long as both ends live, so they have to be closed.
            let _ = timeout(SHUTDOWN_TIMEOUT, serving).await;
        }
    }
}

/// Lets the pings of all connections share one wake-up. It ends up to `PING_ALIGNMENT` early.
struct PingTimer;

impl Timer for PingTimer {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        self.sleep_until(self.now() + duration)
    }

    fn sleep_until(&self, deadline: Instant) -> Pin<Box<dyn Sleep>> {
        TokioTimer::new().sleep_until(node::align_deadline(deadline.into(), PING_ALIGNMENT).into_std())
    }
}

async fn handle_request(
    mut request: Request,
    peer: Arc<PeerIdentity>,
    is_too_old: bool,
    routes: Router,
) -> Result<Response, Infallible> {
    if is_too_old {
        let text = format!("{peer} runs a release before 0.4.0; stop all members, and then start the new ones");
        return Ok(Status::new(Code::Unavailable, text).into_http::<Body>());
    }
    let path = request.uri().path();
    if !access::is_allowed(peer.role, path) {
        tracing::warn!(member = %peer, path, "rejected a request that the member's role may not send");
        let text = format!("{peer} may not call {path} as {}", peer.role);
        return Ok(Status::new(Code::PermissionDenied, text).into_http::<Body>());
    }
    request.extensions_mut().insert(peer);
    let Some(span) = link::continue_trace(&request) else { return routes.oneshot(request).await };
    let response = routes.oneshot(request).instrument(span.clone()).await?;
    if let Some(status) = Status::from_header_map(response.headers()).filter(|status| status.code() != Code::Ok) {
        span.record("error", status.message());
    }
    Ok(response.map(|body| Body::new(link::hold_span(tonic::body::Body::new(body), span))))
}
