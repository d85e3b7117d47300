//! The section `kubernetes.events`: the elected agent sends Kubernetes' events as lines.
//!
//! A line depends only on its `event` and on the object that `subjects` finds for it. An agent that takes over therefore
//! sends exactly what its predecessor has sent, which the server returns once. Each agent's `sender` saves what it has
//! sent itself. `start_failures` tells why pods do not start. `job` sends events as Alloy does instead.

mod event;
mod job;
mod sender;
mod start_failures;
mod subjects;

pub(crate) use job::EventJobConfig;

use crate::pod_metrics::ClusterElection;
use crate::pod_metrics::series::SeriesWriter;
use crate::pod_metrics::timing::{CHANGE_DELAY, ticks};
use agent_core::config::ConfigValue;
use agent_core::context::SourceContext;
use agent_core::status::SourceStatus;
use discovery::DiscoveryHub;
use model::clock::unix_millis;
use sender::EventSender;
use start_failures::list_start_failures;
use std::time::Duration;
use subjects::SubjectWatches;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(15);

#[derive(Debug)]
pub struct ClusterEvents {
    election: ClusterElection,
    sends_normal: bool,
}

impl ClusterEvents {
    /// The keys of the section that `read` uses.
    pub const KEYS: [&str; 2] = ["events", "cluster_state"];

    /// Reads the section `kubernetes`. Returns `None` if events are off.
    pub fn read(cluster: &ConfigValue<'_>, is_on_by_default: bool) -> Option<ClusterEvents> {
        let section = cluster.get("events").feature(is_on_by_default)?;
        let sends_normal = section.get("normal").boolean().unwrap_or(true);
        Some(ClusterEvents { election: ClusterElection::of_cluster(cluster), sends_normal })
    }

    pub fn start(self, context: &SourceContext, hub: &DiscoveryHub) {
        context.node.spawn_until_stop("cluster events", self.run(context.clone(), hub.clone()));
    }

    async fn run(self, context: SourceContext, hub: DiscoveryHub) {
        let status = context.status.register("state", "events", "events", None);
        self.election.run_while_elected(&hub, &status, || self.send_events(&context, &hub, &status)).await;
    }

    /// Never returns.
    async fn send_events(&self, context: &SourceContext, hub: &DiscoveryHub, status: &SourceStatus) {
        let selector = if self.sends_normal { None } else { Some("type!=Normal") };
        let mut events = hub.watch_optional_objects("/api/v1/events", selector);
        let mut watches = SubjectWatches::start(hub);
        let mut sender = EventSender::new(context);
        let mut series = SeriesWriter::new(context);

        // The lists usually arrive meanwhile.
        tokio::time::sleep(CHANGE_DELAY).await;
        let mut line_ticks = ticks(CHANGE_DELAY);
        let mut sample_ticks = ticks(SAMPLE_INTERVAL);
        loop {
            tokio::select! {
                _ = line_ticks.tick() => {
                    let Some(events) = events.current().synced() else { continue };
                    match sender.send_new(&events, &watches.current()).await {
                        Ok(lines) => status.record_success(lines),
                        Err(error) => status.record_error(error),
                    }
                }
                _ = sample_ticks.tick() => {
                    let pods = watches.pods.current();
                    let events = events.current();
                    let set = node::run_blocking(|| list_start_failures(pods.iter(), events.iter(), &context.tenants));
                    series.write_all(set, unix_millis()).await;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
