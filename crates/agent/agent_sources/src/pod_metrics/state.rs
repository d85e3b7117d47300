//! The state of objects, under the names and labels of kube-state-metrics.
//!
//! Each agent sends the `pod_series` of its own pods. The agent that wins the `election` also sends what belongs to no
//! node, which `cluster` watches: the series of `workloads`, of `nodes`, and of pods that are not scheduled.

mod cluster;
mod election;
mod nodes;
mod pod_series;
mod workloads;

pub use cluster::ClusterStateJob;
pub use election::ClusterElection;
pub use workloads::{Workload, WorkloadResource};

use crate::pod_metrics::series::{ObjectSeriesSet, SeriesWriter};
use crate::pod_metrics::timing::{CHANGE_DELAY, read_interval, ticks};
use agent_core::config::ConfigValue;
use agent_core::context::SourceContext;
use discovery::{DiscoveryHub, PodIndex, wait_for_change};
use model::clock::unix_millis;
use std::time::Duration;
use tokio::sync::watch;

/// Public dashboards and rules select this job.
const STATE_JOB: (&str, &str) = ("job", "kube-state-metrics");
const DEFAULT_INTERVAL: Duration = Duration::from_secs(15);

#[derive(Debug, Clone)]
pub struct PodStateJob {
    interval: Duration,
    /// Those that `kube_pod_labels` has; `None` for all.
    pod_labels: Option<Vec<String>>,
}

impl PodStateJob {
    /// Reads the section `pod_state`.
    pub fn read(section: &ConfigValue<'_>) -> PodStateJob {
        let pod_labels = section.get("pod_labels");
        PodStateJob {
            interval: read_interval(&section.get("interval"), DEFAULT_INTERVAL),
            pod_labels: pod_labels.is_set().then(|| pod_labels.texts()),
        }
    }

    pub fn start(self, context: &SourceContext, hub: &DiscoveryHub) {
        context.node.spawn_until_stop("pod state", self.run(context.clone(), hub.watch_pods()));
    }

    /// Changes are written at once, so that a pod that lives for a second has its series too.
    async fn run(self, context: SourceContext, mut pods: watch::Receiver<PodIndex>) {
        let status = context.status.register("state", "pod_state", "pods", None);
        let mut writer = SeriesWriter::new(&context);
        let mut ticks = ticks(self.interval);
        loop {
            let is_tick = tokio::select! {
                biased;
                _ = ticks.tick() => true,
                () = wait_for_change(Some(&mut pods)) => false,
            };
            let index = pods.borrow_and_update().clone();
            let mut set = ObjectSeriesSet::default();
            index.live().for_each(|pod| self.add_pod(&mut set, pod, &context.tenants));
            let samples = match is_tick {
                true => writer.write_all(set, unix_millis()).await,
                false => writer.write_changes(set, unix_millis()).await,
            };
            if index.is_synced {
                status.record_success(samples);
            }
            tokio::time::sleep(CHANGE_DELAY.min(self.interval / 2)).await;
        }
    }
}

#[cfg(test)]
mod tests;
