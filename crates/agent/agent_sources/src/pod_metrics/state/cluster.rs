//! Watches the objects that belong to no node, and sends their series while this agent is elected.

use super::election::ClusterElection;
use super::nodes::add_nodes;
use super::workloads::{Workload, WorkloadResource};
use super::{DEFAULT_INTERVAL, PodStateJob};
use crate::pod_metrics::series::{ObjectSeriesSet, SeriesWriter};
use crate::pod_metrics::timing::{CHANGE_DELAY, read_interval, ticks};
use agent_core::config::ConfigValue;
use agent_core::context::{SourceContext, TenantPolicy};
use agent_core::status::SourceStatus;
use discovery::{DiscoveryHub, Node, ObjectWatch, Pod};
use model::clock::unix_millis;
use std::time::Duration;

/// Most pods are scheduled sooner, and then only the agent of their node writes their series.
const MIN_UNSCHEDULED_SECONDS: i64 = 10;

#[derive(Debug)]
pub struct ClusterStateJob {
    interval: Duration,
    election: ClusterElection,
    pod_state: Option<PodStateJob>,
}

struct ClusterWatches {
    nodes: ObjectWatch<Node>,
    workloads: [(WorkloadResource, ObjectWatch<Workload>); 5],
    unscheduled: Option<(PodStateJob, ObjectWatch<Pod>)>,
}

impl ClusterStateJob {
    /// Reads the section `cluster_state`.
    pub fn read(section: &ConfigValue<'_>, pod_state: Option<PodStateJob>) -> ClusterStateJob {
        ClusterStateJob {
            interval: read_interval(&section.get("interval"), DEFAULT_INTERVAL),
            election: ClusterElection::read(section),
            pod_state,
        }
    }

    pub fn start(self, context: &SourceContext, hub: &DiscoveryHub) {
        context.node.spawn_until_stop("cluster state", self.run(context.clone(), hub.clone()));
    }

    async fn run(self, context: SourceContext, hub: DiscoveryHub) {
        let status = context.status.register("state", "cluster_state", "workloads and nodes", None);
        self.election.run_while_elected(&hub, &status, || self.send_series(&context, &hub, &status)).await;
    }

    /// Never returns.
    async fn send_series(&self, context: &SourceContext, hub: &DiscoveryHub, status: &SourceStatus) {
        // Without a node name, the agent's own pods include those that are not scheduled.
        let pod_state = self.pod_state.clone().filter(|_| hub.node_name().is_some());
        let mut watches = ClusterWatches {
            nodes: hub.watch_objects("/api/v1/nodes", None),
            workloads: WorkloadResource::ALL.map(|kind| (kind, hub.watch_objects(kind.api_path(), None))),
            unscheduled: pod_state.map(|job| (job, hub.watch_objects("/api/v1/pods", Some("spec.nodeName=")))),
        };
        let mut writer = SeriesWriter::new(context);
        // The lists usually arrive meanwhile.
        tokio::time::sleep(CHANGE_DELAY.min(self.interval)).await;
        let mut ticks = ticks(self.interval);
        loop {
            ticks.tick().await;
            let set = node::run_blocking(|| watches.collect(&context.tenants, unix_millis() / 1000));
            status.record_success(writer.write_all(set, unix_millis()).await);
        }
    }
}

impl ClusterWatches {
    fn collect(&mut self, tenants: &TenantPolicy, now_seconds: i64) -> ObjectSeriesSet {
        let mut set = ObjectSeriesSet::default();
        for (kind, watch) in &mut self.workloads {
            watch.current().iter().for_each(|workload| workload.add_series(*kind, &mut set, tenants));
        }
        if let Some((job, watch)) = &mut self.unscheduled {
            let has_waited = |pod: &&Pod| {
                pod.metadata
                    .creation_timestamp
                    .is_none_or(|time| now_seconds - time.unix_seconds >= MIN_UNSCHEDULED_SECONDS)
            };
            watch.current().iter().filter(has_waited).for_each(|pod| job.add_pod(&mut set, pod, tenants));
        }
        if let Some(nodes) = self.nodes.current().synced() {
            add_nodes(&mut set, &nodes.iter().collect::<Vec<_>>());
        }
        set
    }
}
