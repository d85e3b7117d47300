//! Picks the one agent of a DaemonSet that sends the state and the events of the cluster, and probes it.
//!
//! All agents see the same pods and apply the same rule, so none needs the right to write a lease. While their views
//! differ, two may send the same series, which does no harm.

use agent_core::config::ConfigValue;
use agent_core::status::SourceStatus;
use discovery::{DiscoveryHub, ObjectCondition, ObjectMeta, ObjectWatch};
use serde::Deserialize;

#[derive(Debug, Default)]
pub struct ClusterElection {
    /// By default, an agent that has a node name is one of many.
    elects: Option<bool>,
    own_pod: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodName {
    pub namespace: String,
    pub name: String,
}

/// A pod in the agent's own namespace, which no tenant can write.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct PeerPod {
    metadata: ObjectMeta,
    spec: PeerSpec,
    status: PeerStatus,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct PeerSpec {
    node_name: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct PeerStatus {
    conditions: Vec<ObjectCondition>,
}

impl ClusterElection {
    /// Reads the section `cluster_state`.
    pub fn read(section: &ConfigValue<'_>) -> ClusterElection {
        ClusterElection {
            elects: section.get("elect").boolean(),
            own_pod: section.get("pod").non_empty_text().map(str::to_owned),
        }
    }

    /// Reads the section `kubernetes`.
    pub fn of_cluster(cluster: &ConfigValue<'_>) -> ClusterElection {
        let section = cluster.get("cluster_state");
        if section.is_section() { ClusterElection::read(&section) } else { ClusterElection::default() }
    }

    /// Starts endless work whenever this agent wins, and drops it when another does.
    pub async fn run_while_elected<F: Future<Output = ()>>(
        &self,
        hub: &DiscoveryHub,
        status: &SourceStatus,
        work: impl Fn() -> F,
    ) {
        if !self.elects.unwrap_or(hub.node_name().is_some()) {
            return work().await;
        }
        let own = match PodName::find_own(self.own_pod.as_deref()) {
            Ok(own) => own,
            Err(error) => {
                status.record_error(error);
                return std::future::pending().await;
            }
        };

        let mut peers = hub.watch_objects(&format!("/api/v1/namespaces/{}/pods", own.namespace), None);
        loop {
            wait_for_election(&own, &mut peers, true, status).await;
            tracing::info!(job = status.report().job, "elected to send the state of the cluster");
            // No series is marked as stale at the end, since another agent continues them.
            tokio::select! {
                () = wait_for_election(&own, &mut peers, false, status) => {}
                () = work() => {}
            }
        }
    }
}

async fn wait_for_election(own: &PodName, peers: &mut ObjectWatch<PeerPod>, wanted: bool, status: &SourceStatus) {
    loop {
        if let Some(set) = peers.current().synced() {
            let outcome = own.is_elected(set.iter());
            match &outcome {
                Ok(_) => status.record_success(0),
                Err(error) => status.record_error(error),
            }
            if outcome.unwrap_or(false) == wanted {
                return;
            }
        }
        peers.changed().await;
    }
}

impl PodName {
    /// `written` is `NAMESPACE/NAME` or `NAME`. The service account and the host name give what it lacks.
    pub(crate) fn find_own(written: Option<&str>) -> Result<PodName, String> {
        if let Some((namespace, name)) = written.and_then(|text| text.split_once('/')) {
            return Ok(PodName { namespace: namespace.to_owned(), name: name.to_owned() });
        }
        let namespace = outbound::kubernetes::read_own_namespace().ok();
        let name = written.map(str::to_owned).or_else(|| std::env::var("HOSTNAME").ok());
        let own = namespace.zip(name).map(|(namespace, name)| PodName { namespace, name });
        own.ok_or_else(|| {
            "the agent does not run in a pod; set kubernetes.cluster_state.elect to false on one agent, \
             and kubernetes.cluster_state to false on the others"
                .to_owned()
        })
    }

    /// Among the pods with the same controller, the ready one on the first node wins. The choice therefore moves only
    /// twice in a rollout.
    pub(crate) fn is_elected<'p>(&self, peers: impl Iterator<Item = &'p PeerPod>) -> Result<bool, String> {
        let peers: Vec<_> = peers.collect();
        let own = peers.iter().find(|pod| pod.metadata.name == self.name).ok_or_else(|| {
            format!(
                "there is no pod {}/{}; set kubernetes.cluster_state.pod to the agent's pod",
                self.namespace, self.name
            )
        })?;
        let Some(controller) = own.metadata.controller() else { return Ok(true) };
        let candidates = peers.iter().filter(|pod| pod.metadata.controller() == Some(controller));
        let winner = candidates.min_by_key(|pod| (!pod.is_available(), &pod.spec.node_name, &pod.metadata.name));
        Ok(winner.is_some_and(|winner| winner.metadata.name == self.name))
    }
}

impl PeerPod {
    fn is_available(&self) -> bool {
        let is_ready = self.status.conditions.iter().any(|state| state.kind == "Ready" && state.status == "True");
        is_ready && self.metadata.deletion_timestamp.is_none()
    }
}
