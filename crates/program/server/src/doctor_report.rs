//! Connects a process to `ouro doctor`.

use crate::settings::OuroSettings;
use access::gate::AccessGate;
use doctor::{ProcessReporter, ReportSources};
use mesh::StatusPages;
use model::Role;
use node::ProcessNode;
use std::sync::Arc;
use telemetry::Exposition;

/// `member` is `None` for a single process.
pub fn start_reporter(
    settings: &OuroSettings,
    node: &ProcessNode,
    gate: &Arc<AccessGate>,
    member: Option<StatusPages>,
    exposition: Box<dyn Fn() -> Exposition + Send + Sync>,
) -> Arc<ProcessReporter> {
    let is_ingester = member.as_ref().is_some_and(|pages| pages.mesh.me().role == Role::Ingester);
    let sources = ReportSources {
        exposition,
        member,
        gate: gate.clone(),
        member_tls: settings.tls.clone(),
        http_tls: settings.http.tls.clone(),
        is_open_to_network: settings.is_open_to_network(),
        wanted_replicas: is_ingester.then_some(settings.ingester.placement.replicas),
    };
    ProcessReporter::start(sources, node)
}
