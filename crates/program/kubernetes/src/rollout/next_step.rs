//! Decides the next step of a rollout from the objects of Kubernetes. No I/O.

use crate::object::{
    available_replicas, is_deleted, is_ready, is_running, name_of, parse_quantity, pod_names, text_at, wanted_replicas,
};
use serde_json::Value;
use std::fmt;

/// The annotation that `kubectl rollout restart` sets in the template of the pods.
const RESTARTED_AT: &str = "/metadata/annotations/kubectl.kubernetes.io~1restartedAt";

pub struct WorkloadState {
    pub sets: Vec<Value>,
    pub pods: Vec<Value>,
    pub claims: Vec<Value>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum RolloutStep {
    Grow { claim: String },
    Evict { pod: String, uid: String },
    Wait { names: String },
    Done,
}

impl WorkloadState {
    /// Volumes come first, because a full one can keep its pod from becoming ready.
    pub fn next_step(&self, volume_bytes: u64) -> RolloutStep {
        // Kubernetes keeps the claims of removed pods.
        let used: Vec<String> = self.sets.iter().flat_map(pod_names).map(|pod| format!("data-{pod}")).collect();
        let is_used = |claim: &&Value| used.iter().any(|name| name == name_of(claim));
        let is_small = |claim: &&Value| {
            let size = parse_quantity(text_at(claim, "/spec/resources/requests/storage"));
            claim["status"]["phase"] == "Bound" && size.is_ok_and(|bytes| bytes < volume_bytes)
        };
        match self.claims.iter().filter(is_used).find(is_small) {
            Some(claim) => RolloutStep::Grow { claim: name_of(claim).to_owned() },
            None => self.next_restart(needs_eviction),
        }
    }

    /// Whether every pod that exists has the newest revision.
    pub fn is_current(&self) -> bool {
        self.sets.iter().all(|set| {
            let mut pods = pod_names(set).filter_map(|name| self.pod(&name));
            is_observed(set) && !pods.any(|pod| needs_eviction(pod, set))
        })
    }

    pub fn pod(&self, name: &str) -> Option<&Value> {
        self.pods.iter().find(|pod| name_of(pod) == name)
    }

    pub fn are_all_ready(&self) -> bool {
        self.sets
            .iter()
            .flat_map(pod_names)
            .all(|name| self.pod(&name).is_some_and(|pod| is_ready(pod) && !is_deleted(pod)))
    }

    /// A revision that cannot start may stay for days. It must not spread to each pod that is unready for a moment.
    pub fn next_unattended_restart(&self, only_on_request: bool) -> RolloutStep {
        for set in &self.sets {
            let has_not_started = |pod: &Value| !needs_eviction(pod, set) && !is_ready(pod) && !is_running(pod);
            if let Some(name) = pod_names(set).find(|name| self.pod(name).is_some_and(has_not_started)) {
                return RolloutStep::Wait { names: name };
            }
        }
        self.next_restart(if only_on_request { is_restart_requested } else { needs_eviction })
    }

    /// A ready pod is restarted only while all are available. One that is not ready is restarted at once, so that an
    /// upgrade can repair it.
    fn next_restart(&self, is_outdated: fn(&Value, &Value) -> bool) -> RolloutStep {
        let mut unready = Vec::new();
        let mut outdated = Vec::new();
        for set in &self.sets {
            if !is_observed(set) {
                return RolloutStep::Wait { names: name_of(set).to_owned() };
            }
            for name in pod_names(set) {
                let pod = self.pod(&name).filter(|pod| !is_deleted(pod));
                outdated.extend(pod.filter(|pod| is_outdated(pod, set)));
                if !pod.is_some_and(is_ready) {
                    unready.push(name);
                }
            }
        }
        if unready.is_empty() {
            let is_settling = |set: &&Value| available_replicas(set) < wanted_replicas(set);
            unready.extend(self.sets.iter().filter(is_settling).map(|set| name_of(set).to_owned()));
        }
        match outdated.into_iter().find(|pod| unready.is_empty() || !is_ready(pod)) {
            Some(pod) => RolloutStep::Evict { pod: name_of(pod).into(), uid: text_at(pod, "/metadata/uid").into() },
            None if unready.is_empty() => RolloutStep::Done,
            None => RolloutStep::Wait { names: unready.join(", ") },
        }
    }
}

impl fmt::Display for RolloutStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RolloutStep::Grow { claim } => write!(f, "enlarging {claim}"),
            RolloutStep::Evict { pod, .. } => write!(f, "restarting {pod}"),
            RolloutStep::Wait { names } => write!(f, "waiting for {names}"),
            RolloutStep::Done => f.write_str("all pods are ready"),
        }
    }
}

fn is_observed(set: &Value) -> bool {
    set["status"]["observedGeneration"] == set["metadata"]["generation"]
}

fn needs_eviction(pod: &Value, set: &Value) -> bool {
    set["spec"]["updateStrategy"]["type"] == "OnDelete"
        && pod["metadata"]["labels"]["controller-revision-hash"] != set["status"]["updateRevision"]
}

fn is_restart_requested(pod: &Value, set: &Value) -> bool {
    let requested = set["spec"]["template"].pointer(RESTARTED_AT);
    needs_eviction(pod, set) && requested.is_some() && pod.pointer(RESTARTED_AT) != requested
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Each pod is given as its revision and readiness.
    fn state_of(pods: [[&str; 2]; 3]) -> WorkloadState {
        let pod = |(ordinal, [revision, ready]): (usize, [&str; 2])| {
            json!({
                "metadata": {"name": format!("i-{ordinal}"), "labels": {"controller-revision-hash": revision}},
                "status": {"conditions": [{"type": "Ready", "status": ready}]},
            })
        };
        let set = json!({
            "metadata": {"name": "i"},
            "spec": {"replicas": 3, "updateStrategy": {"type": "OnDelete"}},
            "status": {"updateRevision": "new", "availableReplicas": 3},
        });
        WorkloadState { sets: vec![set], pods: pods.into_iter().enumerate().map(pod).collect(), claims: Vec::new() }
    }

    #[test]
    fn no_ready_pod_is_restarted_while_another_is_down() {
        let [old, new, old_down, new_down] = [["old", "True"], ["new", "True"], ["old", "False"], ["new", "False"]];
        for (pods, step, is_current) in [
            ([new, old, old], "restarting i-1", false),
            ([old, old, old_down], "restarting i-2", false),
            ([old, old, new_down], "waiting for i-2", false),
            ([new, new, new_down], "waiting for i-2", true),
            ([new, new, new], "all pods are ready", true),
        ] {
            let state = state_of(pods);
            assert_eq!((state.next_step(0).to_string().as_str(), state.is_current()), (step, is_current), "{pods:?}");
        }
    }

    #[test]
    fn a_revision_that_does_not_start_reaches_no_second_pod() {
        let mut state = state_of([["new", "False"], ["old", "False"], ["old", "True"]]);
        assert_eq!(state.next_unattended_restart(false).to_string(), "waiting for i-0");
        state.pods[0]["status"]["containerStatuses"] = json!([{"state": {"running": {}}}]);
        assert_eq!(state.next_unattended_restart(false).to_string(), "restarting i-1");
    }

    #[test]
    fn a_restart_on_request_ignores_other_changes() {
        let mut state = state_of([["old", "True"]; 3]);
        assert_eq!(state.next_unattended_restart(true), RolloutStep::Done);
        let annotations = json!({"kubectl.kubernetes.io/restartedAt": "noon"});
        state.sets[0]["spec"]["template"]["metadata"]["annotations"] = annotations.clone();
        state.pods[0]["metadata"]["annotations"] = annotations;
        assert_eq!(state.next_unattended_restart(true).to_string(), "restarting i-1");
    }

    #[test]
    fn a_change_that_the_controller_has_not_seen_is_awaited() {
        let mut state = state_of([["new", "True"]; 3]);
        state.sets[0]["metadata"]["generation"] = 2.into();
        assert_eq!((state.next_step(0).to_string().as_str(), state.is_current()), ("waiting for i", false));
    }
}
