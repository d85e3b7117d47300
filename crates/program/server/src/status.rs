//! The routes `/ready`, `/metrics` and `/config` of a single process.

use crate::readiness::readiness_page;
use crate::services::ServiceRoles;
use crate::settings::OuroSettings;
use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::IntoResponse;
use http_server::{GET, RouteTable};
use node::ProcessNode;
use std::sync::Arc;
use telemetry::Exposition;

/// The state of the process that these routes report.
#[derive(Clone)]
pub struct ProcessStatus {
    pub roles: ServiceRoles,
    pub node: ProcessNode,
    pub settings: Arc<OuroSettings>,
    pub write_port_metrics: Arc<dyn Fn(&mut Exposition) + Send + Sync>,
}

pub fn router(process: ProcessStatus) -> Router {
    RouteTable::new(process)
        .route("/ready", GET, ready)
        .route("/metrics", GET, metrics)
        .route("/config", GET, config)
        .into_router()
}

async fn ready(State(process): State<ProcessStatus>, uri: Uri, headers: HeaderMap) -> (StatusCode, String) {
    readiness_page(&process.settings, &process.node).render(&uri, &headers, None)
}

async fn metrics(State(process): State<ProcessStatus>) -> impl IntoResponse {
    let kind = [(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")];
    (kind, process.exposition().to_text())
}

/// Returns the effective settings as TOML, without secrets.
async fn config(State(process): State<ProcessStatus>) -> String {
    node::run_blocking(|| process.settings.with_reloaded_sections(&process.roles.gate).render())
}

impl ProcessStatus {
    /// Returns all metrics of this process.
    pub fn exposition(&self) -> Exposition {
        let mut out = Exposition::default();
        telemetry::build_info::write_metrics(&mut out);
        crate::observe::write_process_metrics(&self.node, &mut out);
        (self.write_port_metrics)(&mut out);
        self.node.health().write_metrics(&mut out);
        let roles = &self.roles;
        roles.distributor.write_metrics(&mut out);
        roles.ingester.write_metrics(&mut out);
        roles.querier.write_metrics(&mut out);
        roles.counts.write_metrics(&mut out);
        roles.compactor.write_metrics(&mut out);
        roles.ruler.write_metrics(&mut out);
        roles.store.write_metrics(&mut out);
        out
    }
}
