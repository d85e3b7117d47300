//! Runs all services in one process, and serves their APIs.

use crate::api_port::ApiPort;
use crate::banner;
use crate::doctor_report::start_reporter;
use crate::observe::{self, ObservedProcess, OwnDistributor};
use crate::operator_routes;
use crate::services::ServiceRoles;
use crate::settings::OuroSettings;
use crate::status::{self, ProcessStatus};
use access::gate::trust_callers;
use node::ProcessNode;
use std::sync::Arc;
use std::time::Instant;
use telemetry::CapturedLog;
use tokio::sync::oneshot;

/// A server that has started in this process.
pub struct EmbeddedServer {
    /// Reaches the socket that it has bound.
    pub url: String,
    pub node: ProcessNode,
}

/// Runs the server until Ctrl-C or SIGTERM.
pub async fn serve(
    mut settings: OuroSettings,
    node: ProcessNode,
    captured: CapturedLog,
    announce: Option<oneshot::Sender<EmbeddedServer>>,
) -> anyhow::Result<()> {
    let start = Instant::now();
    let port = ApiPort::bind(&settings).await?;
    settings.ruler.set_own_url(port.local_url());
    if announce.is_none() {
        settings.warn_if_open_to_network();
    }
    let opening = Box::pin(ServiceRoles::open(&settings, &node));
    let Some((roles, app)) = port.answer_while_starting(&settings, &node, opening).await? else { return Ok(()) };
    port.accept_local_logins(&roles.gate, &settings.data, &node);

    let write_port_metrics = port.metrics_writer(roles.gate.clone());
    let process = ProcessStatus {
        roles: roles.clone(),
        node: node.clone(),
        settings: Arc::new(settings.clone()),
        write_port_metrics,
    };
    let app = app.merge(status::router(process.clone()));
    let own_pushes = distributor::in_process_router(roles.distributor.clone());
    let distributor = OwnDistributor::InProcess(trust_callers(own_pushes));
    let exposition = Box::new(move || process.exposition());
    let reporter = start_reporter(&settings, &node, &roles.gate, None, exposition.clone());
    let operator_pages = operator_routes::page_router(&reporter, &roles.querier, &roles.gate, None);
    let app = app.merge(operator_routes::refuse_tenants(operator_pages, settings.access.mode));
    let app = app.merge(doctor::fact_router(reporter, roles.querier.clone()));
    observe::start(&settings, &node, ObservedProcess { role: None, captured, exposition, distributor })?;

    tracing::info!(version = env!("CARGO_PKG_VERSION"), listen = %port.url, data = %settings.data.display(), "ready");
    if let Some(announce) = announce {
        let _ = announce.send(EmbeddedServer { url: port.local_url(), node: node.clone() });
    } else {
        banner::print_banner(&settings, &port.local_url(), &roles.gate, start.elapsed()).await;
    }
    port.serve(app, None, &roles.gate, &node).await;

    tracing::info!("stopping");
    roles.ruler.wait_until_left().await;
    roles.ingester.shutdown().await;
    tracing::info!("stopped");
    Ok(())
}
