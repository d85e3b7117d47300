//! Keeps the series of kube-state-metrics out of the tenants that get the same ones from the agent's own jobs.
//!
//! Those jobs do not stop instead: a scraped target fills only one tenant, and the others would have no state.

use agent_core::context::{NAMESPACE_LABEL, TenantPolicy};
use model::{Labels, TenantId};

const CONTAINER_NAMES: &str = "info resource_requests resource_limits status_ready status_running \
    status_restarts_total status_waiting_reason status_terminated_reason status_last_terminated_reason";
/// The names that `pod_state` sends, by their prefix.
const POD_NAMES: [(&str, &str); 3] = [
    ("kube_pod_", "info labels owner created start_time status_phase status_ready status_reason"),
    ("kube_pod_container_", CONTAINER_NAMES),
    ("kube_pod_init_container_", CONTAINER_NAMES),
];
/// The same for `cluster_state`.
const CLUSTER_NAMES: [(&str, &str); 6] = [
    (
        "kube_deployment_",
        "spec_replicas status_replicas status_replicas_available status_replicas_unavailable status_replicas_updated",
    ),
    ("kube_replicaset_", "owner status_replicas"),
    ("kube_statefulset_", "replicas status_replicas_ready"),
    ("kube_daemonset_", "status_desired_number_scheduled status_number_ready status_number_unavailable"),
    ("kube_job_", "failed complete status_active status_succeeded"),
    ("kube_node_", "status_condition spec_unschedulable status_capacity status_allocatable"),
];

/// What the agents of a cluster send under the names of kube-state-metrics.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct SentObjectState {
    pub has_pods: bool,
    pub has_cluster: bool,
    pub tenants: TenantPolicy,
}

impl SentObjectState {
    /// Whether `tenant` gets a metric for the objects of `namespace` already. A node has none.
    pub fn contains(&self, tenant: Option<&TenantId>, name: &str, namespace: Option<&str>) -> bool {
        if !(self.has_pods && is_listed(&POD_NAMES, name) || self.has_cluster && is_listed(&CLUSTER_NAMES, name)) {
            return false;
        }
        let Some(namespace) = namespace else { return tenant.is_none() };
        // A series does not have the labels of its pod, so such a policy cannot tell its tenant.
        let owner = self.tenants.tenant_of(&Labels::from_pairs([(NAMESPACE_LABEL, namespace)]));
        !self.tenants.needs_pod() && owner.is_ok_and(|owner| owner.as_ref() == tenant)
    }
}

fn is_listed(names: &[(&str, &str)], name: &str) -> bool {
    let mut with_prefix = names.iter().filter_map(|(prefix, endings)| Some((name.strip_prefix(prefix)?, endings)));
    with_prefix.any(|(ending, endings)| endings.split(' ').any(|listed| listed == ending))
}
