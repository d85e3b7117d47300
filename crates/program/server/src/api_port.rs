//! The HTTP port of a single process or of a member. Every route on it is behind the access gate.

use crate::observe::classify_route;
use crate::readiness::readiness_page;
use crate::settings::OuroSettings;
use crate::{openapi, unknown_route};
use access::gate::AccessGate;
use anyhow::Context;
use axum::Router;
use axum::http::{HeaderMap, Uri, header};
use futures::future::LocalBoxFuture;
use http_server::HttpServer;
use model::Role;
use node::ProcessNode;
use std::net::{Ipv6Addr, UdpSocket};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use telemetry::Exposition;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

/// Requests wait this long for a process that is starting, before they get 503.
const MAX_START_WAIT: Duration = Duration::from_millis(500);

pub struct ApiPort {
    server: HttpServer,
    /// Such as `https://127.0.0.1:3100`.
    pub url: String,
}

impl ApiPort {
    pub async fn bind(settings: &OuroSettings) -> anyhow::Result<ApiPort> {
        settings.http.tls.check_files()?;
        let server = HttpServer::bind(settings.listen, &settings.http)
            .await
            .with_context(|| format!("cannot listen on {} (listen)", settings.listen))?;
        let scheme = if settings.http.tls.is_enabled() { "https" } else { "http" };
        Ok(ApiPort { url: format!("{scheme}://{}", server.local_addr()?), server })
    }

    /// Runs `start`, and meanwhile answers all requests with 503 and the reason. Returns `None` at the stop signal.
    pub async fn answer_while_starting<T>(
        &self,
        settings: &OuroSettings,
        node: &ProcessNode,
        start: LocalBoxFuture<'_, anyhow::Result<T>>,
    ) -> anyhow::Result<Option<T>> {
        let server = self.server.try_clone(&settings.http)?;
        let page = readiness_page(settings, node);
        let routes = Router::new().fallback(move |uri: Uri, headers: HeaderMap| async move {
            let reason = page.health.unready_reason().unwrap_or_else(|| "starting".to_owned());
            ([(header::RETRY_AFTER, "1")], page.render(&uri, &headers, Some(reason)))
        });
        let (starting, mut started) = oneshot::channel::<()>();
        let (accepting, closed) = oneshot::channel::<()>();
        node.spawn_until_stop("answers while starting", async move {
            if tokio::time::timeout(MAX_START_WAIT, &mut started).await.is_err() {
                server.serve(routes, async move { drop((started.await, accepting)) }).await;
            }
        });
        let mut stopping = node.stop_signal();
        let result = tokio::select! {
            result = start => result.map(Some),
            () = stopping.wait() => Ok(None),
        };
        // No connection may reach these routes once the caller says that the process is ready.
        drop(starting);
        let _ = closed.await;
        result
    }

    /// The URL for a browser on this machine, which cannot open an unspecified address.
    pub fn local_url(&self) -> String {
        // In containers, the loopback interface often has no IPv6 address.
        let has_ipv6 = UdpSocket::bind((Ipv6Addr::LOCALHOST, 0)).is_ok();
        let loopback = if has_ipv6 { "//[::1]:" } else { "//127.0.0.1:" };
        self.url.replace("//0.0.0.0:", "//127.0.0.1:").replace("//[::]:", loopback)
    }

    /// Answers `ouro login`. A server whose data folder cannot hold the socket still works with other credentials.
    pub fn accept_local_logins(&self, gate: &Arc<AccessGate>, data: &Path, node: &ProcessNode) {
        if !gate.is_open()
            && let Err(error) = access::accounts::login_socket::listen(gate.clone(), data, self.local_url(), node)
        {
            tracing::error!(%error, data = %data.display(), "cannot create the socket for `ouro login`");
        }
    }

    pub fn metrics_writer(&self, gate: Arc<AccessGate>) -> Arc<dyn Fn(&mut Exposition) + Send + Sync> {
        let http = self.server.metrics();
        Arc::new(move |out| {
            http.write(out);
            gate.write_metrics(out);
        })
    }

    /// Serves until the stop signal. `role` is `None` in a single process.
    pub async fn serve(self, routes: Router, role: Option<Role>, gate: &Arc<AccessGate>, node: &ProcessNode) {
        let mut stopping = node.stop_signal();
        let routes = routes.merge(openapi::router());
        let routes = gate.protect(routes).fallback(move |uri| unknown_route::answer(role, uri));
        let metrics = self.server.metrics();
        let mut routes = metrics.measure(routes, classify_route);

        if matches!(role, None | Some(Role::Querier)) {
            let tools = gate.protect(mcp::router(routes.clone(), gate.settings.public_origin()));
            routes = routes.merge(metrics.measure(tools, classify_route));
        }
        // The main thread would have to be woken for each connection, and then wake a worker.
        let mut serving = JoinSet::new();
        node.spawn_in(&mut serving, self.server.serve(routes, async move { stopping.wait().await }));
        serving.join_all().await;
    }
}
