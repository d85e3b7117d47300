//! The section `kubernetes.probes`: the elected agent probes Services and Ingresses.

mod objects;
mod plan;

use super::pool::ProbePool;
use crate::pod_metrics::ClusterElection;
use crate::pod_metrics::timing::ticks;
use agent_core::config::ConfigValue;
use agent_core::context::SourceContext;
use discovery::{DiscoveryHub, ObjectWatch};
use plan::{ClusterObjects, ProbePolicy};
use std::collections::BTreeSet;
use std::time::Duration;

/// Short, since the address of a deleted pod can pass to another.
const PLAN_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub struct ClusterProbes {
    election: ClusterElection,
    policy: ProbePolicy,
}

impl ClusterProbes {
    /// The keys of the section that `read` uses.
    pub const KEYS: [&str; 2] = ["probes", "cluster_state"];

    /// Reads the section `kubernetes`. Returns `None` if probes are off.
    pub fn read(cluster: &ConfigValue<'_>) -> Option<ClusterProbes> {
        let section = cluster.get("probes").feature(false)?;
        Some(ClusterProbes { election: ClusterElection::of_cluster(cluster), policy: ProbePolicy::read(&section) })
    }

    pub fn start(self, context: &SourceContext, hub: &DiscoveryHub) {
        context.node.spawn_until_stop("cluster probes", self.run(context.clone(), hub.clone()));
    }

    async fn run(self, context: SourceContext, hub: DiscoveryHub) {
        let status = context.status.register("state", "probes", "services and ingresses", None);
        status.record_success(0);
        self.election.run_while_elected(&hub, &status, || self.probe_objects(&context, &hub)).await;
    }

    /// Never returns.
    async fn probe_objects(&self, context: &SourceContext, hub: &DiscoveryHub) {
        let mut pods = hub.watch_objects("/api/v1/pods", None);
        let mut services = hub.watch_objects("/api/v1/services", None);
        let mut ingresses = ObjectWatch::default();
        if self.policy.probes_ingresses {
            ingresses = hub.watch_objects("/apis/networking.k8s.io/v1/ingresses", None);
        }

        let mut pool = ProbePool::new(context);
        let mut logged = BTreeSet::new();
        let mut ticks = ticks(PLAN_INTERVAL.min(self.policy.timing.interval));
        loop {
            ticks.tick().await;
            let pods = pods.current();
            let services = services.current();
            let ingresses = ingresses.current();
            let plan = node::run_blocking(|| {
                let objects = ClusterObjects::new(pods.iter(), services.iter(), ingresses.iter());
                self.policy.plan(&objects, &context.tenants)
            });

            for (namespace, reason) in plan.omissions.difference(&logged) {
                tracing::warn!(namespace, reason, "some targets are not probed");
            }
            logged = plan.omissions;
            pool.update(plan.targets);
        }
    }
}

#[cfg(test)]
mod tests;
