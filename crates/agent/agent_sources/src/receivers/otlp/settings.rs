//! The section `otlp`.

use super::intake::OtlpIntake;
use super::named_tenants::NamedTenants;
use super::output::ReceiverOutput;
use super::routes::router;
use crate::host::host_name;
use crate::receivers::listener::{ReceiverBindError, read_address};
use crate::receivers::senders::{HostSenders, SenderDirectory};
use agent_core::config::ConfigValue;
use agent_core::context::SourceContext;
use discovery::PodIndex;
use http_server::{HttpServer, HttpSettings, is_origin};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use wire::otlp::OtlpSignal;

const DEFAULT_HTTP_PORT: u16 = 4318;
const DEFAULT_GRPC_PORT: u16 = 4317;
/// For each port. At the limit, idle connections are closed in favour of new ones.
const MAX_CONNECTIONS: usize = 512;
/// Each refused request holds a buffer while the rest of its body is read.
const MAX_DRAINED_BODIES: usize = 32;
/// For a client that stops sending or reading. Above the time for a body, so that a slow sender still gets its answer.
const STALL_TIMEOUT: Duration = Duration::from_secs(15);
const CLEANUP_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Debug, Clone)]
pub struct OtlpReceiver {
    listen: Option<String>,
    grpc_listen: Option<String>,
    host_senders: HostSenders,
    trusts_tenant_header: bool,
    max_tenants: usize,
    allowed_origins: Vec<String>,
    node_name: Option<String>,
}

impl OtlpReceiver {
    pub fn read(section: &ConfigValue<'_>) -> OtlpReceiver {
        let listen = read_host_and_port(&section.get("listen"), DEFAULT_HTTP_PORT);
        let grpc_listen = read_host_and_port(&section.get("grpc_listen"), DEFAULT_GRPC_PORT);
        if listen.is_none() && grpc_listen.is_none() {
            section.get("listen").error("is off, and so is otlp.grpc_listen");
        }

        let origins = section.get("allowed_origins");
        let allowed_origins = origins.texts();
        if let Some(origin) = allowed_origins.iter().find(|origin| !is_origin(origin)) {
            origins.error(format!("{origin:?} is not an origin; write it as https://shop.example.org"));
        }

        OtlpReceiver {
            grpc_listen: if grpc_listen == listen { None } else { grpc_listen },
            listen,
            host_senders: HostSenders::read(&section.get("host_senders")),
            trusts_tenant_header: section.get("trust_tenant_header").boolean().unwrap_or(false),
            max_tenants: match section.get("max_tenants").parse() {
                None | Some(0) => usize::MAX,
                Some(limit) => limit,
            },
            allowed_origins,
            node_name: None,
        }
    }

    /// The name of an agent's pod changes with each rollout, so senders are named after the node.
    pub fn on_node(self, node_name: Option<&str>) -> OtlpReceiver {
        OtlpReceiver { node_name: node_name.map(str::to_owned), ..self }
    }

    /// With `pods`, only they and `host_senders` may send. Without, every sender has the default tenant.
    pub async fn start(
        self,
        context: &SourceContext,
        pods: Option<watch::Receiver<PodIndex>>,
    ) -> Result<(), ReceiverBindError> {
        let signals = [OtlpSignal::Logs, OtlpSignal::Metrics, OtlpSignal::Traces];
        let outputs = signals.map(|signal| (ReceiverOutput::built_in(signal), context.clone()));
        self.start_with_outputs(context, pods, outputs.into()).await
    }

    /// Each output writes to the routes of its own context.
    pub async fn start_with_outputs(
        self,
        context: &SourceContext,
        pods: Option<watch::Receiver<PodIndex>>,
        outputs: Vec<(ReceiverOutput, SourceContext)>,
    ) -> Result<(), ReceiverBindError> {
        let outputs = outputs.into_iter().map(|(output, own)| output.start(&own)).collect();
        let directory = SenderDirectory::new(pods, context.tenants.clone(), self.host_senders);
        let named_tenants = if self.trusts_tenant_header { Some(NamedTenants::new(self.max_tenants)) } else { None };
        let host_name = self.node_name.unwrap_or_else(host_name);
        let intake = Arc::new(OtlpIntake::new(context, outputs, directory, host_name, named_tenants));
        intake.refresh_tenants();

        for (key, address) in [("otlp.listen", self.listen), ("otlp.grpc_listen", self.grpc_listen)] {
            if let Some(address) = address {
                serve(&address, &self.allowed_origins, &intake, context)
                    .await
                    .map_err(|error| ReceiverBindError::new(key, address, error))?;
            }
        }
        context.node.spawn_until_stop("otlp problems", async move {
            loop {
                tokio::time::sleep(CLEANUP_INTERVAL).await;
                intake.problems.remove_old();
                intake.refresh_tenants();
            }
        });
        Ok(())
    }
}

/// In a container, the host is often the container's own name.
fn read_host_and_port(value: &ConfigValue<'_>, default_port: u16) -> Option<String> {
    if let Some((host, port)) = value.text().and_then(|text| text.split_once(':'))
        && host.starts_with(|first: char| first.is_ascii_alphabetic())
        && host != "localhost"
        && port.parse::<u16>().is_ok()
    {
        return Some(format!("{host}:{port}"));
    }
    read_address(value, default_port).map(|address| address.to_string())
}

async fn serve(
    address: &str,
    allowed_origins: &[String],
    intake: &Arc<OtlpIntake>,
    context: &SourceContext,
) -> io::Result<()> {
    let settings = HttpSettings {
        max_connections: Some(MAX_CONNECTIONS),
        stall_timeout: STALL_TIMEOUT,
        compression: false,
        allowed_origins: allowed_origins.to_vec(),
        ..HttpSettings::default()
    };
    let address = tokio::net::lookup_host(address).await?.min().ok_or(io::ErrorKind::AddrNotAvailable)?;
    let server = HttpServer::bind(address, &settings).await?.with_max_drained_bodies(MAX_DRAINED_BODIES);
    let status = context.status.register("otlp", "otlp", &server.local_addr()?.to_string(), None);
    status.record_success(0);
    let mut stop = context.node.stop_signal();
    context.node.spawn("otlp", server.serve(router(Arc::clone(intake), status), async move { stop.wait().await }));
    Ok(())
}
