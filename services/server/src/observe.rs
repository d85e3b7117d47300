//! What a process reports about itself: `own_rows` stores its logs and metrics, and `span_export` exports its traces.

mod destination;
mod own_rows;
mod span_export;

use crate::settings::OuroSettings;
use axum::Router;
use destination::{PushDestination, PushTransport};
use gate::{AccessPolicy, RoutePolicy};
use http_server::RouteClass;
use model::Role;
use node::ProcessNode;
use span_export::SpanExporter;
use telemetry::traces::{self, TraceSampler};
use telemetry::{CapturedLog, Exposition};
use tenancy::TenantRight;

pub struct ObservedProcess {
    /// `None` for a single process.
    pub role: Option<Role>,
    pub captured: CapturedLog,
    pub exposition: Box<dyn Fn() -> Exposition + Send + Sync>,
    /// The push routes of a single process.
    pub distributor: Option<Router>,
}

/// Starts the tasks that the settings `observe` and `traces` ask for.
pub fn start(settings: &OuroSettings, node: &ProcessNode, process: ObservedProcess) -> anyhow::Result<()> {
    if settings.traces.log || !settings.traces.url.is_empty() {
        start_span_export(settings, node, process.role)?;
    }
    if settings.observe.enabled {
        start_own_rows(settings, node, process)?;
    }
    Ok(())
}

fn start_own_rows(settings: &OuroSettings, node: &ProcessNode, process: ObservedProcess) -> anyhow::Result<()> {
    let ObservedProcess { captured, exposition, distributor, .. } = process;
    let (transport, instance, setting) = match (settings.observe.push_url.as_str(), distributor) {
        ("", None) => return Ok(()),
        ("", Some(routes)) => (PushTransport::InProcess(routes), None, "observe.enabled"),
        (url, _) => (PushTransport::remote(url)?, Some(settings.cluster.member_name()?), "observe.push_url"),
    };
    let mut headers = own_rows::push_headers();
    headers.extend(settings.observe.header_map().map_err(anyhow::Error::msg)?);
    let destination = PushDestination::new(transport, headers, setting);
    let interval = settings.observe.interval;
    let observer = own_rows::SelfObserver { exposition, captured, destination, instance, interval };
    node.spawn_until_stop("observer", observer.run());
    Ok(())
}

fn start_span_export(settings: &OuroSettings, node: &ProcessNode, role: Option<Role>) -> anyhow::Result<()> {
    let own = &settings.traces;
    let cluster = &settings.cluster;
    let headers = own.header_map().map_err(anyhow::Error::msg)?;
    let collector = match own.url.trim_end_matches("/v1/traces") {
        "" => None,
        url => Some(PushDestination::new(PushTransport::remote(url)?, headers, "traces.url")),
    };
    let resource = vec![
        ("service.name", role.map_or("ouro".to_owned(), |role| format!("ouro-{role}"))),
        ("service.namespace", cluster.name.clone()),
        ("service.instance.id", cluster.member_name().unwrap_or_default()),
        ("service.version", env!("CARGO_PKG_VERSION").to_owned()),
    ];
    let spans = traces::start_tracing(TraceSampler { ratio: own.sample_ratio, follows_clients: own.follow_clients });
    node.spawn("traces", SpanExporter { spans, collector, logs_spans: own.log, resource }.run(node.stop_signal()));
    Ok(())
}

/// Writes the metrics that every process has.
pub fn write_process_metrics(node: &ProcessNode, out: &mut Exposition) {
    telemetry::write_process_metrics(out);
    node.compute().write_metrics(out);
    traces::captured_spans().into_iter().for_each(|spans| spans.write_metrics(out));
}

/// Routes that need the right to write are pushes, and those that need the right to read are queries.
pub fn classify_route(route: &str) -> RouteClass {
    let kind = match RoutePolicy::for_route(route, &http::Method::GET).access {
        AccessPolicy::Tenant(TenantRight::Write) => "push",
        AccessPolicy::Tenant(TenantRight::Read) => "query",
        _ => return RouteClass::OTHER,
    };
    let signal = route.split(['/', '.']).find_map(|word| match word {
        "loki" | "prom" | "logs" | "lines" => Some("logs"),
        "tempo" | "tempopb" | "traces" | "trace" | "spans" => Some("traces"),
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
            ("/api/v2/spans", "push", "traces"),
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
