//! Finds the volumes with replicas that a StatefulSet leaves out. No I/O.
//!
//! An ingester that is removed from a running cluster stays until its shards have a majority without it. When all stop
//! together, none hands anything over, and the cluster needs all of them again. Only the claims outlast an uninstall, so
//! they record which ingesters those are.

use crate::object::{available_replicas, is_deleted, is_ready, is_running, name_of, text_at, wanted_replicas};
use crate::rollout::WorkloadState;
use serde_json::Value;

/// On the claim of an ingester that belongs to the cluster: the uid of its StatefulSet.
pub const USED_BY_ANNOTATION: &str = "ouro/used-by";

#[derive(Debug, PartialEq, Eq)]
pub enum VolumeStep<'a> {
    /// Sets or removes the annotation.
    Mark {
        claim: &'a str,
        used_by: Option<&'a str>,
    },
    Scale {
        set: &'a str,
        replicas: u64,
    },
}

pub fn plan_steps(state: &WorkloadState) -> Vec<VolumeStep<'_>> {
    let running = state.sets.iter().filter(|set| wanted_replicas(set) > 0 && !is_deleted(set));
    running.flat_map(|set| plan_for_set(state, set)).collect()
}

fn plan_for_set<'a>(state: &'a WorkloadState, set: &'a Value) -> Vec<VolumeStep<'a>> {
    let uid = text_at(set, "/metadata/uid");
    let prefix = format!("data-{}-", name_of(set));
    let is_cold_start = state.sets.iter().all(|set| available_replicas(set) == 0);
    // A working cluster gives replicas to an ingester before its pod is ready.
    let has_joined = |pod: &Value| is_ready(pod) || (is_running(pod) && !is_cold_start);
    let mut replicas = wanted_replicas(set);
    let mut steps = Vec::new();

    for claim in state.claims.iter().filter(|claim| !is_deleted(claim)) {
        let used_by = claim["metadata"]["annotations"][USED_BY_ANNOTATION].as_str();
        let claim = name_of(claim);
        let Some(Ok(ordinal)) = claim.strip_prefix(&prefix).map(str::parse::<u64>) else { continue };
        let pod = state.pod(&format!("{}-{ordinal}", name_of(set)));

        if pod.is_some_and(|pod| has_joined(pod) && !is_deleted(pod)) && used_by != Some(uid) {
            steps.push(VolumeStep::Mark { claim, used_by: Some(uid) });
        } else if pod.is_none() && used_by.is_some() && ordinal >= wanted_replicas(set) {
            if is_cold_start || used_by != Some(uid) {
                replicas = replicas.max(ordinal + 1);
            } else if state.are_all_ready() {
                steps.push(VolumeStep::Mark { claim, used_by: None });
            }
        }
    }

    if replicas > wanted_replicas(set) {
        steps.insert(0, VolumeStep::Scale { set: name_of(set), replicas });
    }
    steps
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// One letter for each pod: `r` is ready, `u` unready, `-` absent. One for each claim: `n` is marked by this
    /// StatefulSet, `o` by an older one, `-` by none.
    fn state_of(replicas: u64, pods: &str, claims: &str) -> WorkloadState {
        let set = json!({
            "metadata": {"name": "i", "uid": "n"},
            "spec": {"replicas": replicas},
            "status": {"availableReplicas": pods.matches('r').count()},
        });
        let pod = |(ordinal, letter)| {
            let ready = json!({"type": "Ready", "status": if letter == 'r' { "True" } else { "False" }});
            json!({"metadata": {"name": format!("i-{ordinal}")}, "status": {"conditions": [ready]}})
        };
        let claim = |(ordinal, letter)| {
            let annotations = json!({USED_BY_ANNOTATION: (letter != '-').then_some(letter)});
            json!({"metadata": {"name": format!("data-i-{ordinal}"), "annotations": annotations}})
        };
        let pods = pods.char_indices().filter(|(_, letter)| *letter != '-').map(pod).collect();
        WorkloadState { sets: vec![set], pods, claims: claims.char_indices().map(claim).collect() }
    }

    #[test]
    fn only_ingesters_that_stopped_with_the_cluster_are_started_again() {
        let scale = || Some(VolumeStep::Scale { set: "i", replicas: 5 });
        let mark = |used_by| Some(VolumeStep::Mark { claim: "data-i-3", used_by });
        for (replicas, pods, claims, expected, when) in [
            (5, "rrrru", "nnn--", mark(Some("n")), "a new ingester is ready"),
            (3, "rrr-r", "nnnnn", mark(None), "one has left, and one still hands over"),
            (3, "rru--", "nnnnn", None, "it is not known yet that the others suffice"),
            (3, "uuu--", "ooooo", scale(), "a new install has fewer"),
            (3, "rrr--", "nnnoo", scale(), "whole shards are on the others"),
            (3, "uuu--", "nnnnn", scale(), "scaled from 5 to 0 to 3"),
            (0, "-----", "nnnnn", None, "scaled to 0"),
            (3, "uuu--", "ooo--", None, "two had left before the uninstall"),
        ] {
            assert_eq!(plan_steps(&state_of(replicas, pods, claims)), Vec::from_iter(expected), "{when}");
        }
    }
}
