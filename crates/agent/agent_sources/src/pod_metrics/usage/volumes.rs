//! Scrapes the sizes of persistent volumes from the kubelet's own metrics.

use crate::scraper::{ScrapeDefaults, ScrapeSettings, ScrapeTarget, SeriesTenant, SeriesTenants};
use agent_core::context::{SourceContext, TenantPolicy};
use discovery::{DiscoveryHub, PodIndex, wait_for_change};
use model::Labels;
use outbound::ConnectionConfig;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

const VOLUME_JOB: &str = "kubelet";
/// The kubelet measures volumes this often by default.
const INTERVAL: Duration = Duration::from_secs(60);
const KEPT_NAMES: [&str; 5] = ["available_bytes", "capacity_bytes", "used_bytes", "inodes", "inodes_free"];

pub fn start_volume_scrapes(
    mut url: watch::Receiver<Option<String>>,
    http: ConnectionConfig,
    node: &str,
    context: &SourceContext,
    hub: &DiscoveryHub,
    defaults: &ScrapeDefaults,
) {
    let keep_metrics = KEPT_NAMES.iter().map(|name| format!("kubelet_volume_stats_{name}")).collect();
    let settings = Arc::new(ScrapeSettings { interval: INTERVAL, http, keep_metrics, ..ScrapeSettings::default() });
    let labels = Labels::from_pairs([("job", VOLUME_JOB), ("instance", node), ("node", node)]);
    let policy = context.tenants.clone();
    let pods = hub.watch_pods();
    let series_tenants = Some(match policy.needs_pod() {
        true => SeriesTenants::new(move |series| tenant_of_volume(series.value("namespace"), &pods.borrow(), &policy)),
        false => SeriesTenants::by_namespace_label(policy),
    });
    let template =
        ScrapeTarget { series_tenants, ..ScrapeTarget::new(VOLUME_JOB, String::new(), labels, None, settings) };
    let (sender, targets) = watch::channel(Vec::new());
    crate::scraper::start_targets(context, defaults, targets);
    context.node.spawn_until_stop("volumes", async move {
        loop {
            let target = url
                .borrow_and_update()
                .as_ref()
                .map(|url| ScrapeTarget { url: format!("{url}/metrics"), ..template.clone() });
            sender.send_replace(target.into_iter().collect());
            wait_for_change(Some(&mut url)).await;
        }
    });
}

/// The series names no pod, but one on this node mounts the volume. If those of its namespace have several tenants, the
/// operator's tenant gets it.
pub fn tenant_of_volume(namespace: &str, pods: &PodIndex, policy: &TenantPolicy) -> SeriesTenant {
    let of_namespace = pods.iter().filter(|pod| pod.metadata.namespace == namespace);
    let mut tenants = of_namespace.map(|pod| policy.tenant_of(&pod.discovery_labels()));
    match tenants.next() {
        None => SeriesTenant::Unknown,
        Some(first) if tenants.any(|other| other != first) => SeriesTenant::OfTarget,
        Some(first) => first.map_or(SeriesTenant::Dropped, SeriesTenant::Known),
    }
}
