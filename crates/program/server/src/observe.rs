//! What a process reports about itself: `own_rows` stores its logs and metrics, `span_export` exports its traces, and
//! `own_spans` stores them. `member_pushes` takes a member's rows to a distributor of its cluster.

mod destination;
mod member_pushes;
mod own_rows;
mod own_spans;
mod span_export;

pub use member_pushes::member_push_router;

use crate::settings::OuroSettings;
use access::gate::{AccessPolicy, RoutePolicy};
use axum::Router;
use destination::{PushDestination, PushTransport};
use http::HeaderMap;
use http_server::RouteClass;
use mesh::Mesh;
use model::{Role, Signal};
use node::ProcessNode;
use own_spans::OwnSpanWriter;
use span_export::SpanExporter;
use telemetry::traces::{self, TraceSampler};
use telemetry::{CapturedLog, Exposition};
use tenancy::TenantRight;
use tokio::sync::mpsc;

pub struct ObservedProcess {
    /// `None` for a single process.
    pub role: Option<Role>,
    pub captured: CapturedLog,
    pub exposition: Box<dyn Fn() -> Exposition + Send + Sync>,
    pub distributor: OwnDistributor,
}

/// How a process reaches a distributor of its own installation.
pub enum OwnDistributor {
    /// The push routes of a single process.
    InProcess(Router),
    InCluster(Mesh),
}

/// Starts the tasks that the settings `observe` and `traces` ask for.
pub fn start(settings: &OuroSettings, node: &ProcessNode, process: ObservedProcess) -> anyhow::Result<()> {
    let ObservedProcess { role, captured, exposition, distributor } = process;
    let own_tenant = OwnTenant::find(settings, distributor)?;
    let span_destination = own_tenant.as_ref().filter(|_| settings.observe.traces);
    let span_destination = span_destination.map(|tenant| tenant.destination("observe.traces"));
    if settings.traces.log || !settings.traces.url.is_empty() || span_destination.is_some() {
        start_span_export(settings, node, role, span_destination)?;
    }
    if let Some(tenant) = own_tenant {
        let setting = match tenant.transport {
            PushTransport::InProcess(_) => "observe.enabled",
            PushTransport::InCluster(_) => "observe.in_cluster",
            PushTransport::Remote { .. } => "observe.push_url",
        };
        let destination = tenant.destination(setting);
        let interval = settings.observe.interval;
        let mut origin = Vec::from_iter(tenant.instance.map(|name| ("instance", name)));
        let is_pushed = !settings.observe.push_url.is_empty();
        if is_pushed || !settings.observe.name.is_empty() {
            origin.push(("namespace", installation_name(settings)));
        }
        let observer = own_rows::SelfObserver { exposition, captured, destination, origin, interval };
        node.spawn_until_stop("observer", observer.run());
    }
    Ok(())
}

/// The way to the tenant `ouro`.
struct OwnTenant {
    transport: PushTransport,
    headers: HeaderMap,
    /// The name of this member, if other processes may push there too.
    instance: Option<String>,
}

impl OwnTenant {
    /// `None` if this process stores nothing about itself.
    fn find(settings: &OuroSettings, distributor: OwnDistributor) -> anyhow::Result<Option<OwnTenant>> {
        let (transport, instance) = match (settings.observe.push_url.as_str(), distributor) {
            _ if !settings.observe.enabled => return Ok(None),
            ("", OwnDistributor::InProcess(routes)) => (PushTransport::InProcess(routes), None),
            ("", OwnDistributor::InCluster(_)) if !settings.observe.in_cluster => return Ok(None),
            ("", OwnDistributor::InCluster(mesh)) => {
                (PushTransport::InCluster(mesh), Some(settings.cluster.member_name()?))
            }
            (url, _) => (PushTransport::remote(url)?, Some(settings.cluster.member_name()?)),
        };
        let mut headers = own_rows::push_headers();
        headers.extend(settings.observe.header_map()?);
        Ok(Some(OwnTenant { transport, headers, instance }))
    }

    fn destination(&self, setting: &'static str) -> PushDestination {
        PushDestination::new(self.transport.clone(), self.headers.clone(), setting)
    }
}

fn start_span_export(
    settings: &OuroSettings,
    node: &ProcessNode,
    role: Option<Role>,
    own_tenant: Option<PushDestination>,
) -> anyhow::Result<()> {
    let own = &settings.traces;
    let headers = own.header_map()?;
    let collector = match own.url.trim_end_matches("/v1/traces") {
        "" => None,
        url => Some(PushDestination::new(PushTransport::remote(url)?, headers, "traces.url")),
    };
    let resource = describe_process(settings, role);
    let spans = traces::start_tracing(TraceSampler { ratio: own.sample_ratio, follows_clients: own.follow_clients });
    let own_spans = own_tenant.map(|destination| {
        let (sender, waiting) = mpsc::channel(own_spans::MAX_WAITING_SPANS);
        let interval = settings.observe.interval;
        let writer = OwnSpanWriter { waiting, counters: spans, destination, resource: resource.clone(), interval };
        node.spawn_until_stop("own spans", writer.run());
        sender
    });
    let exporter = SpanExporter { spans, collector, own_spans, logs_spans: own.log, resource };
    node.spawn("traces", exporter.run(node.stop_signal()));
    Ok(())
}

fn installation_name(settings: &OuroSettings) -> String {
    if settings.observe.name.is_empty() { settings.cluster.name.clone() } else { settings.observe.name.clone() }
}

fn describe_process(settings: &OuroSettings, role: Option<Role>) -> Vec<(&'static str, String)> {
    vec![
        ("service.name", role.map_or("ouro".to_owned(), |role| format!("ouro-{role}"))),
        ("service.namespace", installation_name(settings)),
        ("service.instance.id", settings.cluster.member_name().unwrap_or_default()),
        ("service.version", env!("CARGO_PKG_VERSION").to_owned()),
    ]
}

/// Writes the metrics that every process has.
pub fn write_process_metrics(node: &ProcessNode, out: &mut Exposition) {
    telemetry::write_process_metrics(out);
    node.compute().write_metrics(out);
    traces::captured_spans().into_iter().for_each(|spans| spans.write_metrics(out));
    for signal in [Signal::Logs, Signal::Metrics, Signal::Traces] {
        let help = "Times that encoded rows did not read back, and were stored in a plain form. Please report any.";
        let fallbacks = block::count_plain_fallbacks(signal);
        out.counter("ouro_encoder_fallbacks_total", help, &[("signal", signal.name())], fallbacks);
    }
}

/// Routes that need the right to write are pushes, and those that need the right to read are queries.
pub fn classify_route(route: &str) -> RouteClass {
    let kind = match RoutePolicy::for_route(route, &http::Method::GET).access {
        AccessPolicy::Tenant(TenantRight::Write) | AccessPolicy::SentryKey => "push",
        AccessPolicy::Tenant(TenantRight::Read) => "query",
        _ => return RouteClass::OTHER,
    };
    let signal = route.split(['/', '.']).find_map(|word| match word {
        "loki" | "prom" | "logs" | "lines" | "sentry" => Some("logs"),
        "tempo" | "tempopb" | "jaeger" | "traces" | "trace" | "spans" => Some("traces"),
        "ouro" | "tenant" => Some("none"),
        _ => None,
    });
    RouteClass { kind, signal: signal.unwrap_or("metrics") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routes_have_a_kind_and_a_signal() {
        for (route, kind, signal) in [
            ("/api/prom/push", "push", "logs"),
            ("/opentelemetry.proto.collector.logs.v1.LogsService/Export", "push", "logs"),
            ("/opentelemetry.proto.collector.trace.v1.TraceService/Export", "push", "traces"),
            ("/sentry/api/{project}/envelope/", "push", "logs"),
            ("/api/v2/spans", "push", "traces"),
            ("/jaeger/api/services", "query", "traces"),
            ("/api/v1/write", "push", "metrics"),
            ("/loki/api/v1/label/{name}/values", "query", "logs"),
            ("/prometheus/api/v1/query", "query", "metrics"),
            ("/api/v1/ouro/overview", "query", "none"),
            ("/metrics", "other", "none"),
        ] {
            assert_eq!(classify_route(route), RouteClass { kind, signal }, "{route}");
        }
    }
}
