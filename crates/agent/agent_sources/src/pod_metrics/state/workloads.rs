//! The series of Deployments, ReplicaSets, StatefulSets, DaemonSets and Jobs.

use super::STATE_JOB;
use super::pod_series::{add_condition, add_owner};
use crate::pod_metrics::series::{ObjectSeries, ObjectSeriesSet};
use agent_core::context::TenantPolicy;
use discovery::{ObjectCondition, ObjectMeta, OwnerReference, Pod};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkloadResource {
    Deployment,
    ReplicaSet,
    StatefulSet,
    DaemonSet,
    Job,
}

/// Has the fields of all kinds. The API server leaves out a count of 0.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Workload {
    pub metadata: ObjectMeta,
    spec: WorkloadSpec,
    status: WorkloadStatus,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct WorkloadSpec {
    replicas: u32,
    template: PodTemplate,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct PodTemplate {
    metadata: TemplateMeta,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct TemplateMeta {
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct WorkloadStatus {
    replicas: u32,
    ready_replicas: u32,
    available_replicas: u32,
    unavailable_replicas: u32,
    updated_replicas: u32,
    desired_number_scheduled: u32,
    number_ready: u32,
    number_unavailable: u32,
    active: u32,
    succeeded: u32,
    conditions: Vec<ObjectCondition>,
}

impl WorkloadResource {
    pub const ALL: [WorkloadResource; 5] = [
        WorkloadResource::Deployment,
        WorkloadResource::ReplicaSet,
        WorkloadResource::StatefulSet,
        WorkloadResource::DaemonSet,
        WorkloadResource::Job,
    ];

    pub fn api_path(self) -> &'static str {
        match self {
            WorkloadResource::Deployment => "/apis/apps/v1/deployments",
            WorkloadResource::ReplicaSet => "/apis/apps/v1/replicasets",
            WorkloadResource::StatefulSet => "/apis/apps/v1/statefulsets",
            WorkloadResource::DaemonSet => "/apis/apps/v1/daemonsets",
            WorkloadResource::Job => "/apis/batch/v1/jobs",
        }
    }

    pub fn kind_name(self) -> &'static str {
        match self {
            WorkloadResource::Deployment => "Deployment",
            WorkloadResource::ReplicaSet => "ReplicaSet",
            WorkloadResource::StatefulSet => "StatefulSet",
            WorkloadResource::DaemonSet => "DaemonSet",
            WorkloadResource::Job => "Job",
        }
    }

    fn name_label(self) -> &'static str {
        match self {
            WorkloadResource::Deployment => "deployment",
            WorkloadResource::ReplicaSet => "replicaset",
            WorkloadResource::StatefulSet => "statefulset",
            WorkloadResource::DaemonSet => "daemonset",
            WorkloadResource::Job => "job_name",
        }
    }
}

impl Workload {
    /// A workload belongs to the tenant of the pods that it makes.
    pub fn add_series(&self, kind: WorkloadResource, set: &mut ObjectSeriesSet, tenants: &TenantPolicy) {
        // A Deployment keeps ten old ReplicaSets.
        if kind == WorkloadResource::ReplicaSet && self.spec.replicas == 0 && self.status.replicas == 0 {
            return;
        }
        let Ok(tenant) = tenants.tenant_of(&self.template_pod().discovery_labels()) else { return };
        let ObjectMeta { namespace, name, .. } = &self.metadata;
        let series = &mut set.object(tenant, &[STATE_JOB, ("namespace", namespace), (kind.name_label(), name)]);
        for (name, count) in self.counts(kind) {
            series.add(name, &[], count);
        }
        match kind {
            WorkloadResource::ReplicaSet => add_owner(series, "kube_replicaset_owner", &self.metadata),
            WorkloadResource::Job => self.add_job_results(series),
            _ => {}
        }
    }

    /// A pod with the labels and the controller of those that the workload makes.
    pub fn example_pod(&self, kind: WorkloadResource) -> Pod {
        let (kind, name) = match kind {
            // Its pods belong to a ReplicaSet, whose name ends in a hash.
            WorkloadResource::Deployment => (WorkloadResource::ReplicaSet, format!("{}-00000", self.metadata.name)),
            _ => (kind, self.metadata.name.clone()),
        };
        let mut pod = self.template_pod();
        pod.metadata.owner_references.push(OwnerReference { kind: kind.kind_name().into(), name, controller: true });
        pod
    }

    fn template_pod(&self) -> Pod {
        let TemplateMeta { labels, annotations } = &self.spec.template.metadata;
        let namespace = self.metadata.namespace.clone();
        let metadata =
            ObjectMeta { namespace, labels: labels.clone(), annotations: annotations.clone(), ..ObjectMeta::default() };
        Pod { metadata, ..Pod::default() }
    }

    fn counts(&self, kind: WorkloadResource) -> Vec<(&'static str, u32)> {
        let status = &self.status;
        match kind {
            WorkloadResource::Deployment => vec![
                ("kube_deployment_spec_replicas", self.spec.replicas),
                ("kube_deployment_status_replicas", status.replicas),
                ("kube_deployment_status_replicas_available", status.available_replicas),
                ("kube_deployment_status_replicas_unavailable", status.unavailable_replicas),
                ("kube_deployment_status_replicas_updated", status.updated_replicas),
            ],
            WorkloadResource::ReplicaSet => vec![("kube_replicaset_status_replicas", status.replicas)],
            WorkloadResource::StatefulSet => vec![
                ("kube_statefulset_replicas", self.spec.replicas),
                ("kube_statefulset_status_replicas_ready", status.ready_replicas),
            ],
            WorkloadResource::DaemonSet => vec![
                ("kube_daemonset_status_desired_number_scheduled", status.desired_number_scheduled),
                ("kube_daemonset_status_number_ready", status.number_ready),
                ("kube_daemonset_status_number_unavailable", status.number_unavailable),
            ],
            WorkloadResource::Job => {
                vec![("kube_job_status_active", status.active), ("kube_job_status_succeeded", status.succeeded)]
            }
        }
    }

    fn add_job_results(&self, series: &mut ObjectSeries<'_>) {
        for condition in &self.status.conditions {
            match condition.kind.as_str() {
                "Failed" => add_condition(series, "kube_job_failed", "condition", &[], condition),
                "Complete" => add_condition(series, "kube_job_complete", "condition", &[], condition),
                _ => {}
            }
        }
    }
}
