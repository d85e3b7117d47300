//! Serves `/`, `/status.json`, `/metrics`, `/ready`, `/-/healthy` and `/-/reload`.

use super::snapshot::StatusSource;
use super::{metrics, page};
use agent_core::outbox::QueueDiskReport;
use anyhow::Context;
use axum::extract::{Request, State};
use axum::http::header::{CONTENT_TYPE, HOST, ORIGIN};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse, Response};
use axum::{Extension, Router};
use http_server::{ClientConnection, GET, HttpServer, HttpSettings, POST, PUT, RouteTable, wrap_routes};
use node::ProcessNode;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use tokio::sync::{mpsc, oneshot};

pub const DEFAULT_LISTEN: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 3110);
const PRIVATE_TEXT: &str =
    "only this machine may read the agent's status, as localhost; set status.public to change that\n";

/// Asks for a reload, and takes its result.
pub(crate) type ReloadRequest = oneshot::Sender<Result<(), String>>;

#[derive(Clone)]
pub struct StatusServer {
    pub source: StatusSource,
    pub address: SocketAddr,
    /// Whether the agent runs without the server if the address is taken.
    pub is_optional: bool,
    pub reloads: mpsc::Sender<ReloadRequest>,
}

impl StatusServer {
    /// Binds the address. Once all sources have started, logs that the agent is ready, and answers.
    pub async fn start(self, node: &ProcessNode) -> anyhow::Result<()> {
        let address = self.address;
        // The routes have their own rules for hosts and origins.
        let any = vec!["*".to_owned()];
        let settings = HttpSettings {
            allowed_hosts: any.clone(),
            allowed_origins: any,
            compression: false,
            ..HttpSettings::default()
        };
        let server = HttpServer::bind(address, &settings).await;
        let bound = match server.and_then(|server| Ok((server.local_addr()?, server))) {
            Err(error) if !self.is_optional => {
                return Err(error).context(format!("cannot listen on {address} (--listen)"));
            }
            bound => bound,
        };

        let mut view = self.source.view.clone();
        let mut stop = node.stop_signal();
        node.spawn_until_stop("status page", async move {
            let destinations = view.wait_for(|view| view.is_started).await.ok().map(|view| view.addresses.join(", "));
            let (address, server) = match bound {
                Ok(bound) => bound,
                Err(error) => {
                    let advice = "choose an address with --listen";
                    return tracing::warn!(%address, %error, destinations, "ready, but without a status page; {advice}");
                }
            };
            tracing::info!(destinations, "ready; status at http://{address}");
            server.serve(self.into_router(), async move { stop.wait().await }).await;
        });
        Ok(())
    }

    fn into_router(self) -> Router {
        let private = RouteTable::new(self.source.clone())
            .route("/", GET, show_page)
            .route("/status.json", GET, show_json)
            .route("/metrics", GET, show_metrics);
        let probes = RouteTable::new(self.source.clone()).route("/ready", GET, show_readiness).route(
            "/-/healthy",
            GET,
            async || "healthy\n",
        );
        let reloads = RouteTable::new(self.reloads).route("/-/reload", POST.or(PUT), reload);

        let view = self.source.view;
        let guard = move |request, next| refuse_other_machines(view.borrow().is_public, request, next);
        wrap_routes(private.into_router(), guard).merge(probes.into_router()).merge(reloads.into_router())
    }
}

async fn refuse_other_machines(is_public: bool, request: Request, next: Next) -> Response {
    let client = request.extensions().get::<ClientConnection>();
    let is_local = client.is_some_and(|client| is_local_request(client.address, host_of(request.headers())));
    match is_public || is_local {
        true => next.run(request).await,
        false => (StatusCode::FORBIDDEN, PRIVATE_TEXT).into_response(),
    }
}

async fn reload(
    State(reloads): State<mpsc::Sender<ReloadRequest>>,
    Extension(client): Extension<ClientConnection>,
    headers: HeaderMap,
) -> (StatusCode, String) {
    // Any web page can post to this machine, but a browser then names it.
    if !is_local_request(client.address, host_of(&headers)) || headers.contains_key(ORIGIN) {
        return (StatusCode::FORBIDDEN, "only programs on this machine may reload the agent, as localhost\n".into());
    }

    let (request, result) = oneshot::channel();
    // A request that is not taken is dropped, which ends the wait.
    drop(reloads.send(request).await);
    match result.await {
        Ok(Ok(())) => (StatusCode::OK, "reloaded\n".into()),
        Ok(Err(why)) => (StatusCode::INTERNAL_SERVER_ERROR, why + "\n"),
        Err(_) => (StatusCode::SERVICE_UNAVAILABLE, "the agent is stopping\n".into()),
    }
}

async fn show_readiness(State(source): State<StatusSource>) -> (StatusCode, &'static str) {
    judge_readiness(&source.outbox.disk(), || source.outbox.queues().iter().any(|queue| queue.error.is_some()))
}

/// An agent that sends from memory is ready: a balancer would otherwise take away senders that it still serves.
fn judge_readiness(disk: &QueueDiskReport, do_pushes_fail: impl Fn() -> bool) -> (StatusCode, &'static str) {
    let unavailable = StatusCode::SERVICE_UNAVAILABLE;
    match disk.error {
        None => (StatusCode::OK, "ready\n"),
        Some(_) if disk.lacks_positions => (unavailable, "not ready: the queue on disk cannot be opened\n"),
        Some(_) if do_pushes_fail() => (unavailable, "not ready: rows can be neither sent nor written to disk\n"),
        Some(_) => (StatusCode::OK, "ready, but sending from memory: the disk is full or fails\n"),
    }
}

fn host_of(headers: &HeaderMap) -> &str {
    headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or("localhost")
}

/// A web page can make its own name resolve to this machine, so the name in the request counts too.
fn is_local_request(peer: IpAddr, host: &str) -> bool {
    let name = host.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')).map_or(host, |(name, _)| name);
    let is_address = name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    peer.to_canonical().is_loopback() && (is_address || name == "localhost")
}

async fn show_page(State(source): State<StatusSource>) -> Html<String> {
    Html(page::render(&source.snapshot()))
}

async fn show_json(State(source): State<StatusSource>) -> impl IntoResponse {
    ([(CONTENT_TYPE, "application/json")], serde_json::to_string(&source.snapshot()).unwrap_or_default())
}

async fn show_metrics(State(source): State<StatusSource>) -> impl IntoResponse {
    let snapshot = source.snapshot();
    let mut out = metrics::summarize(&snapshot);
    metrics::write_sources(&snapshot, &mut out);
    ([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], out.to_text())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_agent_is_ready_while_rows_are_saved_or_sent() {
        for (does_disk_fail, lacks_positions, do_pushes_fail, status) in
            [(false, false, true, 200), (true, false, false, 200), (true, false, true, 503), (true, true, false, 503)]
        {
            let disk = QueueDiskReport { error: does_disk_fail.then(String::new), lacks_positions, memory_bytes: 0 };
            assert_eq!(judge_readiness(&disk, || do_pushes_fail).0, status, "{disk:?}");
        }
    }

    #[test]
    fn pods_and_web_pages_cannot_read_the_status() {
        for (peer, host, is_local) in [
            ("127.0.0.1", "127.0.0.1:3110", true),
            ("::ffff:127.0.0.1", "localhost:3110", true),
            ("::1", "[::1]", true),
            ("10.0.0.7", "localhost:3110", false),
            ("127.0.0.1", "evil.example:3110", false),
        ] {
            assert_eq!(is_local_request(peer.parse().unwrap(), host), is_local, "{peer} {host}");
        }
    }
}
