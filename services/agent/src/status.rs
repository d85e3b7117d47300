//! Shows the state of the agent: to its operator as a page and as metrics, and to each tenant in its logs.

mod metrics;
mod own_samples;
mod page;
mod server;
mod snapshot;
mod tenant_reports;

pub(crate) use server::{DEFAULT_LISTEN, ReloadRequest, StatusServer};
pub use snapshot::{StatusSource, StatusView};

use agent_core::context::SourceContext;
use agent_core::outbox::OverflowPolicy;
use agent_sources::host_name;
use model::Labels;
use own_samples::OwnSamples;
use std::time::Duration;
use tenant_reports::TenantReports;

/// The label `job` of the agent's own series and lines.
const OWN_JOB: &str = "ouro-agent";
const SEND_INTERVAL: Duration = Duration::from_secs(15);

/// Regularly sends each tenant's problems to that tenant, and optionally the agent's metrics to the default tenant.
pub fn start_sending(source: StatusSource, has_metrics: bool, context: &SourceContext, node_name: Option<&str>) {
    let instance = node_name.map_or_else(host_name, str::to_owned);
    let identity = Labels::from_pairs([("instance", instance.as_str()), ("job", OWN_JOB)]);
    let mut own_samples = OwnSamples::new(Labels::from_pairs(context.external_labels.iter().chain(&identity)));
    if source.view.borrow().is_started {
        // After a reload, the counters do not begin at zero again.
        let snapshot = source.snapshot();
        own_samples.encode(&metrics::summarize(&snapshot), snapshot.time - 1);
    }

    let mut reports = TenantReports::new(identity);
    let mut lines = context.log_writer(OverflowPolicy::DropOldest);
    let mut live = has_metrics.then(|| context.samples.live_series(SEND_INTERVAL));

    context.node.spawn_until_stop("own status", async move {
        loop {
            let snapshot = source.snapshot();
            if let Some(live) = &mut live {
                let request = own_samples.encode(&metrics::summarize(&snapshot), snapshot.time);
                live.write(vec![(None, request)]).await;
            }

            for (stream, line) in reports.new_lines(&snapshot) {
                lines.push(&stream, model::clock::unix_nanos(), &line, &[]);
                if lines.is_full() && lines.commit().await.is_err() {
                    return;
                }
            }
            if lines.commit().await.is_err() {
                return;
            }
            tokio::time::sleep(SEND_INTERVAL).await;
        }
    });
}
