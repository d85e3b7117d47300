//! The `kube_pod_*` series of one pod.

use super::{PodStateJob, STATE_JOB};
use crate::pod_metrics::series::{ObjectSeries, ObjectSeriesSet};
use agent_core::context::TenantPolicy;
use discovery::{ContainerStatus, ObjectCondition, ObjectMeta, Pod, PodContainer, sanitize_label_name};

const PHASES: [&str; 5] = ["Pending", "Running", "Succeeded", "Failed", "Unknown"];
/// Ouro refuses a series with more than 40 labels by default.
const MAX_POD_LABELS: usize = 25;

impl PodStateJob {
    pub(super) fn add_pod(&self, set: &mut ObjectSeriesSet, pod: &Pod, tenants: &TenantPolicy) {
        let Ok(tenant) = tenants.tenant_of(&pod.discovery_labels()) else { return };
        let ObjectMeta { namespace, name, uid, .. } = &pod.metadata;
        let series = &mut set.object(tenant, &[STATE_JOB, ("namespace", namespace), ("pod", name), ("uid", uid)]);
        add_identity(series, pod);
        self.add_labels(series, pod);
        for phase in PHASES {
            series.add("kube_pod_status_phase", &[("phase", phase)], pod.status.phase == phase);
        }
        if let Some(ready) = pod.condition("Ready") {
            add_condition(series, "kube_pod_status_ready", "condition", &[], ready);
        }
        if !pod.status.reason.is_empty() {
            series.add("kube_pod_status_reason", &[("reason", &pod.status.reason)], 1);
        }
        for (prefix, containers) in
            [("kube_pod_container", &pod.spec.containers), ("kube_pod_init_container", &pod.spec.init_containers)]
        {
            for container in containers {
                add_resources(series, prefix, container, &pod.spec.node_name);
                if let Some(status) = pod.container_status(&container.name) {
                    add_container_status(series, prefix, container, status);
                }
            }
        }
    }

    fn add_labels(&self, series: &mut ObjectSeries<'_>, pod: &Pod) {
        let is_wanted =
            |(name, _): &(&String, &String)| self.pod_labels.as_ref().is_none_or(|wanted| wanted.contains(name));
        let wanted = pod.metadata.labels.iter().filter(is_wanted).take(MAX_POD_LABELS);
        let labels: Vec<_> = wanted.map(|(name, value)| (label_name(name), value)).collect();
        let labels: Vec<_> = labels.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        series.add("kube_pod_labels", &labels, 1);
    }
}

/// kube-state-metrics writes `myKey` as `label_my_key`.
fn label_name(name: &str) -> String {
    let mut result = "label_".to_owned();
    let mut follows_lowercase = false;
    for letter in sanitize_label_name(name).chars() {
        if follows_lowercase && letter.is_ascii_uppercase() {
            result.push('_');
        }
        follows_lowercase = letter.is_ascii_lowercase() || letter.is_ascii_digit();
        result.push(letter.to_ascii_lowercase());
    }
    result
}

fn add_identity(series: &mut ObjectSeries<'_>, pod: &Pod) {
    let controller = pod.metadata.controller();
    let info = [
        ("node", pod.spec.node_name.as_str()),
        ("host_ip", &pod.status.host_ip),
        ("pod_ip", &pod.status.pod_ip),
        ("host_network", if pod.spec.host_network { "true" } else { "false" }),
        ("priority_class", &pod.spec.priority_class_name),
        ("created_by_kind", controller.map_or("", |owner| &owner.kind)),
        ("created_by_name", controller.map_or("", |owner| &owner.name)),
    ];
    series.add("kube_pod_info", &info, 1);
    add_owner(series, "kube_pod_owner", &pod.metadata);
    for (name, time) in
        [("kube_pod_created", pod.metadata.creation_timestamp), ("kube_pod_start_time", pod.status.start_time)]
    {
        if let Some(time) = time {
            series.add(name, &[], time.unix_seconds as f64);
        }
    }
}

/// Adds the controller, or else the first owner.
pub fn add_owner(series: &mut ObjectSeries<'_>, name: &str, object: &ObjectMeta) {
    let Some(owner) = object.controller().or(object.owner_references.first()) else { return series.add(name, &[], 1) };
    let is_controller = if owner.controller { "true" } else { "false" };
    series.add(
        name,
        &[("owner_kind", &owner.kind), ("owner_name", &owner.name), ("owner_is_controller", is_controller)],
        1,
    );
}

/// Adds a series for each status that a condition can have. The label `status_label` tells them apart.
pub fn add_condition(
    series: &mut ObjectSeries<'_>,
    name: &str,
    status_label: &str,
    others: &[(&str, &str)],
    condition: &ObjectCondition,
) {
    for status in ["true", "false", "unknown"] {
        let labels = [others, &[(status_label, status)]].concat();
        series.add(name, &labels, condition.status.eq_ignore_ascii_case(status));
    }
}

pub fn resource_unit(resource: &str) -> &'static str {
    match resource {
        "cpu" => "core",
        "memory" | "storage" | "ephemeral-storage" => "byte",
        _ if resource.starts_with("hugepages-") => "byte",
        _ => "integer",
    }
}

fn add_resources(series: &mut ObjectSeries<'_>, prefix: &str, container: &PodContainer, node: &str) {
    for (kind, amounts) in [("requests", &container.resources.requests), ("limits", &container.resources.limits)] {
        for (resource, amount) in amounts {
            let name = sanitize_label_name(resource);
            let labels = [
                ("container", container.name.as_str()),
                ("node", node),
                ("resource", &name),
                ("unit", resource_unit(resource)),
            ];
            series.add(&format!("{prefix}_resource_{kind}"), &labels, amount.0);
        }
    }
}

fn add_container_status(
    series: &mut ObjectSeries<'_>,
    prefix: &str,
    container: &PodContainer,
    status: &ContainerStatus,
) {
    let own = ("container", container.name.as_str());
    let images = [("image", status.image.as_str()), ("image_spec", &container.image), ("image_id", &status.image_id)];
    series.add(&format!("{prefix}_info"), &[&images[..], &[own, ("container_id", &status.container_id)]].concat(), 1);
    series.add(&format!("{prefix}_status_restarts_total"), &[own], status.restart_count);
    series.add(&format!("{prefix}_status_ready"), &[own], status.ready);
    series.add(&format!("{prefix}_status_running"), &[own], status.state.running.is_some());
    let reasons = [
        ("waiting", status.state.waiting.as_ref().map(|state| &state.reason)),
        ("terminated", status.state.terminated.as_ref().map(|state| &state.reason)),
        ("last_terminated", status.last_state.terminated.as_ref().map(|state| &state.reason)),
    ];
    for (state, reason) in reasons {
        if let Some(reason) = reason {
            series.add(&format!("{prefix}_status_{state}_reason"), &[own, ("reason", reason)], 1);
        }
    }
}
