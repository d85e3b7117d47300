//! Accepts connections and handles their requests.

use crate::browser_guard::BrowserGuard;
use crate::compression::{self, CompressedRoutes};
use crate::connection::{ConnectionState, ConnectionTimeouts};
use crate::connections::{ConnectionTable, OpenConnection};
use crate::cors;
use crate::file_limit;
use crate::otlp::{OtlpProtocol, is_otlp_path, translate_refusal};
use crate::own_wakes::absorb_own_wakes;
use crate::request_body::{RequestBody, track_body};
use crate::request_observer::{RequestObserver, RouteClass};
use crate::response_body::ResponseBody;
use crate::settings::HttpSettings;
use crate::stream::{ClientSocket, HttpStream};
use crate::tls::ServerTls;
use axum::Router;
use axum::body::Body;
use axum::response::IntoResponse;
use futures::future::BoxFuture;
use http::{Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto::Builder;
use std::convert::Infallible;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsFd;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use telemetry::Exposition;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::{Instant, sleep, timeout};
use tower::ServiceExt;

/// What a connection buffers, and so the largest head of a request. A URL alone has at most 64 KiB.
const MAX_BUFFER_BYTES: usize = 96 << 10;
/// Pause after a failed accept, or while there are too many connections.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// A repeated problem is logged at most once in this time.
const MIN_LOG_INTERVAL: Duration = Duration::from_secs(300);

/// A bound port. Connections wait until [`serve`](HttpServer::serve) is called.
pub struct HttpServer {
    listener: TcpListener,
    connections: Arc<ConnectionTable>,
    guard: Arc<BrowserGuard>,
    requests: Arc<RequestObserver>,
    compression: bool,
    tls: Option<ServerTls>,
    max_drained_bodies: usize,
}

/// In the extensions of every request.
#[derive(Debug, Clone, Copy)]
pub struct ClientConnection {
    /// An IPv4 address for clients with IPv4, also on a port that serves both families.
    pub address: IpAddr,
    pub is_tls: bool,
    /// The most connections that the port takes.
    pub max_connections: usize,
}

/// The metrics of a server. Cheap to clone.
#[derive(Clone)]
pub struct HttpMetrics {
    connections: Arc<ConnectionTable>,
    guard: Arc<BrowserGuard>,
    requests: Arc<RequestObserver>,
}

impl HttpMetrics {
    /// Gives the requests of these routes ids and spans, and measures them. `classify` gets the pattern of each route.
    pub fn measure(&self, routes: Router, classify: fn(&str) -> RouteClass) -> Router {
        self.requests.clone().wrap(routes, classify)
    }

    pub fn write(&self, out: &mut Exposition) {
        self.connections.write_metrics(out);
        self.guard.write_metrics(out);
        self.requests.write_metrics(out);
    }
}

impl HttpServer {
    /// Binds the port, and raises the process's soft limit of open files.
    pub async fn bind(address: SocketAddr, settings: &HttpSettings) -> io::Result<HttpServer> {
        let tls =
            settings.tls.is_enabled().then(|| ServerTls::start(&settings.tls)).transpose().map_err(io::Error::other)?;
        let listener = node::bind_tcp(address)?;
        let limit = file_limit::connection_limit(settings.max_connections);
        let connections = Arc::new(ConnectionTable::new(limit, ConnectionTimeouts::new(settings)));
        let guard = Arc::new(BrowserGuard::new(settings));
        Ok(HttpServer {
            listener,
            connections,
            guard,
            requests: Arc::default(),
            compression: settings.compression,
            tls,
            max_drained_bodies: limit,
        })
    }

    /// Returns a second server on the same socket, which can be stopped without closing the port.
    pub fn try_clone(&self, settings: &HttpSettings) -> io::Result<HttpServer> {
        let listener = TcpListener::from_std(self.listener.as_fd().try_clone_to_owned()?.into())?;
        let connections = Arc::new(ConnectionTable::new(self.connections.limit(), ConnectionTimeouts::new(settings)));
        let guard = self.guard.clone();
        let requests = self.requests.clone();
        let tls = self.tls.clone();
        Ok(HttpServer { listener, connections, guard, requests, compression: false, tls, ..*self })
    }

    /// Limits how many unread bodies are drained at a time. The default is the limit of connections.
    pub fn with_max_drained_bodies(self, max_drained_bodies: usize) -> HttpServer {
        HttpServer { max_drained_bodies, ..self }
    }

    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    pub fn metrics(&self) -> HttpMetrics {
        HttpMetrics {
            connections: self.connections.clone(),
            guard: self.guard.clone(),
            requests: self.requests.clone(),
        }
    }

    /// Handles requests until `stop` resolves, then completes the pending ones. WebSockets are left to their handlers.
    pub fn serve(self, routes: Router, stop: impl Future<Output = ()> + Send + 'static) -> BoxFuture<'static, ()> {
        self.serve_until(routes, Box::pin(stop))
    }

    /// Not generic, so it is compiled only once, and not again in each crate that uses it.
    #[inline(never)]
    fn serve_until(self, routes: Router, stop: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        Box::pin(self.run(routes, stop))
    }

    async fn run(self, routes: Router, mut stop: BoxFuture<'static, ()>) {
        let HttpServer { listener, connections, guard, compression, tls, max_drained_bodies, .. } = self;
        let drain_permits = Arc::new(Semaphore::new(max_drained_bodies));
        let routes = compression::compress_responses(routes, compression);
        let (stopping, is_stopping) = watch::channel(false);
        let (serving, mut all_served) = mpsc::channel::<Infallible>(1);
        let mut close_overdue = pin!(connections.close_overdue());
        let mut acceptor = ConnectionAcceptor { listener, connections: connections.clone(), full: None, failing: None };
        loop {
            let (socket, peer) = tokio::select! {
                () = &mut stop => break,
                () = &mut close_overdue => continue,
                socket = acceptor.accept() => socket,
            };
            let address = peer.ip().to_canonical();
            let client = ClientConnection { address, is_tls: tls.is_some(), max_connections: connections.limit() };
            let mut handler =
                ConnectionHandler::new(&socket, client, routes.clone(), guard.clone(), drain_permits.clone());
            let connection = connections.register();
            let tls = tls.clone();
            let is_stopping = is_stopping.clone();
            let serving = serving.clone();
            tokio::spawn(async move {
                if let Some(socket) = handler.handshake(socket, tls, &connection).await {
                    handler.serve(HttpStream::new(socket, connection), is_stopping).await;
                }
                drop(serving);
            });
        }
        drop((acceptor, serving));
        connections.stop();
        stopping.send_replace(true);
        tokio::select! {
            _ = all_served.recv() => {}
            () = close_overdue => {}
        }
    }
}

struct ConnectionAcceptor {
    listener: TcpListener,
    connections: Arc<ConnectionTable>,
    /// When the server last had too many connections.
    full: Option<Instant>,
    /// When accepting a connection last failed.
    failing: Option<Instant>,
}

impl ConnectionAcceptor {
    /// Returns the next connection. Retries after errors.
    async fn accept(&mut self) -> (TcpStream, SocketAddr) {
        loop {
            while self.connections.is_full() {
                let limit = self.connections.limit();
                if should_log(&mut self.full) {
                    tracing::warn!(limit, "too many connections; closing idle ones (http.max_connections)");
                }
                self.connections.make_room();
                // If all are in use, one of them may become idle soon.
                let _ = timeout(ACCEPT_PAUSE, self.connections.wait_for_room()).await;
            }
            match self.listener.accept().await {
                Ok(accepted) => return accepted,
                Err(error) if is_client_error(&error) => {}
                Err(error) => {
                    self.connections.accept_errors.fetch_add(1, Ordering::Relaxed);
                    if should_log(&mut self.failing) {
                        tracing::error!(%error, "cannot accept connections; retrying. Check `ulimit -n`.");
                    }
                    self.connections.make_room();
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }
}

/// Records a problem, and returns whether it should be logged.
fn should_log(last: &mut Option<Instant>) -> bool {
    last.replace(Instant::now()).is_none_or(|last| last.elapsed() >= MIN_LOG_INTERVAL)
}

/// Whether the client closed the connection before it was accepted.
fn is_client_error(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted)
}

/// Handles the requests of one connection.
#[derive(Clone)]
struct ConnectionHandler {
    routes: CompressedRoutes,
    guard: Arc<BrowserGuard>,
    drain_permits: Arc<Semaphore>,
    /// Whether the client connected through the loopback interface.
    is_loopback: bool,
    client: ClientConnection,
    lacks_certificate: bool,
}

impl ConnectionHandler {
    fn new(
        socket: &TcpStream,
        client: ClientConnection,
        routes: CompressedRoutes,
        guard: Arc<BrowserGuard>,
        drain_permits: Arc<Semaphore>,
    ) -> ConnectionHandler {
        // Responses are written as a whole, and lines of `tail` immediately.
        let _ = socket.set_nodelay(true);
        let is_loopback = socket.local_addr().is_ok_and(|address| address.ip().to_canonical().is_loopback());
        ConnectionHandler { routes, guard, drain_permits, is_loopback, client, lacks_certificate: false }
    }

    /// Starts TLS, if it is on. The handshake counts towards `http.header_timeout`.
    async fn handshake(
        &mut self,
        socket: TcpStream,
        tls: Option<ServerTls>,
        connection: &OpenConnection,
    ) -> Option<Box<dyn ClientSocket>> {
        let Some(tls) = tls else { return Some(Box::new(socket)) };
        let accepted = tokio::select! {
            accepted = Box::pin(tls.acceptor().accept(socket)) => accepted,
            () = connection.state.closed() => return None,
        };
        let stream = accepted
            .inspect_err(|error| tracing::debug!(client = %self.client.address, %error, "TLS handshake failed"))
            .ok()?;
        self.lacks_certificate = tls.requires_client_certificate && stream.get_ref().1.peer_certificates().is_none();
        Some(Box::new(stream))
    }

    async fn serve(self, stream: HttpStream, mut is_stopping: watch::Receiver<bool>) {
        let state = stream.state().clone();
        let service = service_fn(|request| self.clone().answer(request, state.clone()));
        let mut builder = Builder::new(TokioExecutor::new());
        builder.http1().max_buf_size(MAX_BUFFER_BYTES);
        // For WebSockets over HTTP/2.
        builder.http2().enable_connect_protocol();
        let mut connection = pin!(builder.serve_connection_with_upgrades(TokioIo::new(stream), service));
        tokio::select! {
            _ = absorb_own_wakes(connection.as_mut()) => return,
            () = state.closed() => return,
            _ = is_stopping.wait_for(|is_stopping| *is_stopping) => connection.as_mut().graceful_shutdown(),
        }
        tokio::select! {
            _ = connection => {}
            () = state.closed() => {}
        }
    }

    async fn answer(
        self,
        request: Request<Incoming>,
        state: Arc<ConnectionState>,
    ) -> Result<Response<ResponseBody>, Infallible> {
        let unanswered = state.begin_request();
        let (mut request, unread) = track_body(request.map(Body::new));
        compression::prefer_gzip(request.headers_mut());
        request.extensions_mut().insert(self.client);
        let otlp = is_otlp_path(request.uri().path()).then(|| OtlpProtocol::for_response(request.headers()));
        if otlp.is_some() {
            // The text of a refusal is read below.
            request.headers_mut().remove(http::header::ACCEPT_ENCODING);
        }

        let origin = self.guard.pushing_origin(&request);
        let mut response = self.respond(request, origin.is_some()).await;
        unread.drain(&self.drain_permits).await;

        if let Some(protocol) = otlp {
            response = translate_refusal(protocol, response).await;
        }
        if let Some(origin) = origin {
            cors::allow_origin(origin, response.headers_mut());
        }
        if response.status() == StatusCode::SWITCHING_PROTOCOLS {
            state.on_upgrade();
        }
        Ok(response.map(|body| ResponseBody::new(body, unanswered)))
    }

    async fn respond(&self, request: Request<RequestBody>, is_allowed_origin: bool) -> Response<Body> {
        // With TLS, a page under another name fails the browser's check of the certificate, so any `Host` is safe.
        match self.guard.check(&request, self.is_loopback && !self.client.is_tls) {
            _ if self.lacks_certificate && request.uri().path() != "/ready" => {
                (StatusCode::FORBIDDEN, "this server requires a client certificate (http.tls.client_ca)\n")
                    .into_response()
            }
            Ok(()) if is_allowed_origin && let Some(answer) = cors::answer_preflight(&request) => answer,
            Ok(()) => self.routes.clone().oneshot(request).await.into_response(),
            Err(refusal) => refusal.into_response(),
        }
    }
}
