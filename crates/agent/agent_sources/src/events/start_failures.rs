//! A series for each pod that cannot start, with Kubernetes' own words. Home quotes them.

use super::event::{ClusterEvent, shorten};
use super::sender::EVENT_JOB;
use crate::logs::files::service_name_of;
use crate::pod_metrics::series::ObjectSeriesSet;
use agent_core::context::TenantPolicy;
use discovery::Pod;
use std::collections::HashMap;

const MAX_REASON_BYTES: usize = 300;

pub fn list_start_failures<'o>(
    pods: impl Iterator<Item = &'o Pod>,
    events: impl Iterator<Item = &'o ClusterEvent>,
    tenants: &TenantPolicy,
) -> ObjectSeriesSet {
    let mut last_events: HashMap<(&str, &str), &ClusterEvent> = HashMap::new();
    // An autoscaler comments on a pod that fits no node, which is no progress.
    for event in events.filter(|event| event.is_warning || shows_progress(event)) {
        let last = last_events.entry((&event.namespace, &event.object_uid)).or_insert(event);
        if (event.unix_seconds, event.is_warning) > (last.unix_seconds, last.is_warning) {
            *last = event;
        }
    }

    let mut set = ObjectSeriesSet::default();
    for pod in pods.filter(|pod| pod.metadata.deletion_timestamp.is_none()) {
        let namespace = pod.metadata.namespace.as_str();
        let last_event = last_events.get(&(namespace, pod.metadata.uid.as_str())).copied();
        let Some(reason) = find_reason(pod, last_event) else { continue };
        let Ok(tenant) = tenants.tenant_of(&pod.discovery_labels()) else { continue };

        let service = service_name_of(pod, None);
        let labels = [EVENT_JOB, ("namespace", namespace), ("pod", &pod.metadata.name), ("service_name", &service)];
        let reason = shorten(reason, MAX_REASON_BYTES);
        set.object(tenant, &labels).add("kube_pod_start_failure_info", &[("reason", &reason)], 1);
    }
    set
}

fn shows_progress(event: &ClusterEvent) -> bool {
    matches!(event.reason.as_str(), "Scheduled" | "Pulling" | "Pulled" | "Created" | "Started")
}

fn find_reason<'o>(pod: &'o Pod, last_event: Option<&'o ClusterEvent>) -> Option<&'o str> {
    let is_pending = pod.status.phase == "Pending";
    if !is_pending && pod.status.phase != "Running" {
        return None;
    }

    let mut statuses = pod.status.init_container_statuses.iter().chain(&pod.status.container_statuses);
    for waiting in statuses.clone().filter_map(|status| status.state.waiting.as_ref()) {
        // A container that crashes does start, and its own lines tell more.
        if !waiting.message.is_empty() && waiting.reason != "CrashLoopBackOff" {
            return Some(&waiting.message);
        }
    }

    // Only events tell of a missing volume.
    let event = last_event?;
    let is_outdated = event.reason == "FailedScheduling" && !pod.spec.node_name.is_empty();
    if !is_pending || !event.is_warning || is_outdated || statuses.any(|status| status.state.running.is_some()) {
        return None;
    }
    Some(&event.message)
}
