//! The routes `/ready`, `/metrics` and `/config` of a single process, and the sources of `/ready` in any process.

use crate::server::ServiceRoles;
use crate::settings::OuroSettings;
use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, Uri, header};
use axum::response::IntoResponse;
use axum::routing::get;
use gate::AccessMode;
use mesh::ReadinessPage;
use node::{ProcessFault, ProcessNode};
use objects::ObjectStorage;
use std::sync::Arc;
use std::time::Duration;
use telemetry::Exposition;

/// How often the object store is probed while it is available, and while it is not.
const STORE_PROBE_INTERVAL: Duration = Duration::from_secs(15);
const STORE_RETRY_DELAY: Duration = Duration::from_secs(1);

/// The state of the process that these routes report.
#[derive(Clone)]
pub struct ProcessStatus {
    pub roles: ServiceRoles,
    pub node: ProcessNode,
    pub settings: Arc<OuroSettings>,
    pub write_port_metrics: Arc<dyn Fn(&mut Exposition) + Send + Sync>,
}

pub fn router(process: ProcessStatus) -> Router {
    Router::new()
        .route("/ready", get(ready))
        .route("/metrics", get(metrics))
        .route("/config", get(config))
        .with_state(process)
}

pub fn readiness_page(settings: &OuroSettings, node: &ProcessNode) -> ReadinessPage {
    let shows_causes = settings.access.mode == AccessMode::Open;
    ReadinessPage { health: node.health().clone(), shows_causes, details: settings.describe_access() }
}

/// Opens the object store and keeps probing it, so that an outage is reported before a flush or a query needs the store.
pub fn open_watched_store(settings: &OuroSettings, node: &ProcessNode) -> anyhow::Result<ObjectStorage> {
    let store = settings.open_store()?;
    let probed = store.clone();
    let health = node.health().clone();
    node.spawn_until_stop("object store probes", async move {
        loop {
            let failure = probed.probe().await.err();
            let pause = if failure.is_some() { STORE_RETRY_DELAY } else { STORE_PROBE_INTERVAL };
            health.report(ProcessFault::ObjectStore, failure);
            tokio::time::sleep(pause).await;
        }
    });
    Ok(store)
}

async fn ready(State(process): State<ProcessStatus>, uri: Uri) -> (StatusCode, String) {
    readiness_page(&process.settings, &process.node).render(&uri, None)
}

async fn metrics(State(process): State<ProcessStatus>) -> impl IntoResponse {
    let kind = [(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")];
    (kind, process.exposition().to_text())
}

/// Returns the effective settings as TOML, without secrets.
async fn config(State(process): State<ProcessStatus>) -> String {
    process.settings.render()
}

impl ProcessStatus {
    /// Returns all metrics of this process.
    pub fn exposition(&self) -> Exposition {
        let mut out = Exposition::default();
        out.gauge(
            "ouro_build_info",
            "Always 1; the label has the version.",
            &[("version", env!("CARGO_PKG_VERSION"))],
            1.0,
        );
        crate::observe::write_process_metrics(&self.node, &mut out);
        (self.write_port_metrics)(&mut out);
        self.node.health().write_metrics(&mut out);
        let roles = &self.roles;
        roles.distributor.write_metrics(&mut out);
        roles.ingester.write_metrics(&mut out);
        roles.querier.write_metrics(&mut out);
        roles.compactor.write_metrics(&mut out);
        roles.ruler.write_metrics(&mut out);
        roles.store.write_metrics(&mut out);
        out
    }
}
