//! A server with some test routes, and a client that sends raw bytes.

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::ws::WebSocketUpgrade;
use axum::extract::{Path, RawQuery};
use axum::http::{StatusCode, Uri, header};
use axum::routing::{any, get, post};
use futures::{StreamExt, stream};
use ouro_http_server::{HttpMetrics, HttpServer, HttpSettings};
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

/// Longer than any timeout in the tests.
pub const NO_TIMEOUT: Duration = Duration::from_secs(100_000);

pub struct TestServer {
    pub address: SocketAddr,
    pub metrics: HttpMetrics,
    stop: Arc<Notify>,
    running: JoinHandle<()>,
}

impl TestServer {
    pub async fn start(settings: HttpSettings) -> TestServer {
        let server = HttpServer::bind(SocketAddr::from(([127, 0, 0, 1], 0)), &settings).await.expect("a port");
        let address = server.local_addr().expect("an address");
        let metrics = server.metrics();
        let stop = Arc::new(Notify::new());
        let stopped = stop.clone();
        let running =
            tokio::spawn(async move { server.serve(routes(), async move { stopped.notified().await }).await });
        TestServer { address, metrics, stop, running }
    }

    pub async fn connect(&self) -> RawClient {
        RawClient { socket: TcpStream::connect(self.address).await.expect("a connection") }
    }

    /// The value of a metric, by its name and labels in the text format.
    pub fn metric(&self, name: &str) -> f64 {
        let mut out = telemetry::Exposition::default();
        self.metrics.write(&mut out);
        let text = out.to_text();
        let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        line.and_then(|value| value.parse().ok()).unwrap_or_else(|| panic!("no {name} in {text}"))
    }

    pub async fn stop(self) {
        self.stop.notify_one();
        self.running.await.expect("no panic");
    }
}

fn routes() -> Router {
    let echo = |uri: Uri, RawQuery(query): RawQuery, body: Bytes| async move {
        format!("{} {} {}", uri.path(), query.unwrap_or_default(), String::from_utf8_lossy(&body))
    };
    let upgrade = |upgrade: WebSocketUpgrade| async move {
        upgrade.on_upgrade(|mut socket| async move {
            while let Some(Ok(message)) = socket.next().await {
                let _ = socket.send(message).await;
            }
        })
    };
    let slow = |Path(seconds): Path<u64>| async move {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        "slow"
    };
    let json = || async {
        let pieces = stream::iter(vec![Ok::<_, Infallible>(Bytes::from(long_text())); 20]);
        // `unfold` panics if it is polled after its end.
        let pieces = stream::unfold(pieces, |mut rest| async move { Some((rest.next().await?, rest)) });
        ([(header::CONTENT_TYPE, "application/json")], Body::from_stream(pieces))
    };
    let endless = || async { Body::from_stream(stream::repeat(Ok::<_, Infallible>(Bytes::from(vec![0; 1 << 16])))) };
    let live = || async {
        let lines = stream::once(async { Ok::<_, Infallible>(Bytes::from(long_text())) }).chain(stream::pending());
        ([(header::CONTENT_TYPE, "text/plain; charset=utf-8")], Body::from_stream(lines))
    };
    Router::new()
        .route("/echo", any(echo))
        .route("/echo/{name}", any(echo))
        .route("/slow/{seconds}", get(slow))
        .route("/text", get(async || long_text()))
        .route("/short", get(async || "short"))
        .route("/json", get(json))
        .route("/grpc", post(async || ([(header::CONTENT_TYPE, "application/grpc")], long_text())))
        .route("/v1/logs", post(async || (StatusCode::TOO_MANY_REQUESTS, [(header::RETRY_AFTER, "7")], long_text())))
        .route("/live", get(live))
        .route("/endless", get(endless))
        .route("/ws", get(upgrade))
}

pub fn long_text() -> String {
    "a line like many others\n".repeat(100)
}

pub struct RawClient {
    pub socket: TcpStream,
}

impl RawClient {
    pub async fn send(&mut self, bytes: impl AsRef<[u8]>) {
        self.socket.write_all(bytes.as_ref()).await.expect("sent");
    }

    /// Reads until the server closes the connection.
    pub async fn read_all(&mut self) -> Vec<u8> {
        let mut all = Vec::new();
        // A reset also ends the connection.
        let _ = self.socket.read_to_end(&mut all).await;
        all
    }

    /// Reads until the data ends with `end`.
    pub async fn read_until(&mut self, end: &str) -> String {
        let mut all = Vec::new();
        while !all.ends_with(end.as_bytes()) {
            match self.socket.read_u8().await {
                Ok(byte) => all.push(byte),
                Err(error) => panic!("{error} after {:?}", String::from_utf8_lossy(&all)),
            }
        }
        String::from_utf8_lossy(&all).into_owned()
    }
}
