//! A pod and its specification.

use super::metadata::{ObjectCondition, ObjectMeta, null_as_default};
use super::pod_status::{ContainerStatus, PodStatus};
use super::quantity::ResourceQuantity;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::net::IpAddr;

const MIRROR_ANNOTATION: &str = "kubernetes.io/config.mirror";

/// `kubernetes/pod_labels.rs` adds `discovery_labels` and `container_labels`.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Pod {
    pub metadata: ObjectMeta,
    pub spec: PodSpec,
    pub status: PodStatus,
    /// Whether the API server no longer has the pod. Only a `PodIndex` sets it.
    #[serde(skip)]
    pub is_deleted: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PodSpec {
    pub node_name: String,
    pub host_network: bool,
    pub priority_class_name: String,
    pub restart_policy: String,
    #[serde(deserialize_with = "null_as_default")]
    pub containers: Vec<PodContainer>,
    pub init_containers: Vec<PodContainer>,
    pub ephemeral_containers: Vec<PodContainer>,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PodContainer {
    pub name: String,
    pub image: String,
    pub ports: Vec<ContainerPort>,
    pub resources: ContainerResources,
    /// `Always` for an init container that is a sidecar.
    pub restart_policy: String,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerPort {
    pub name: String,
    pub container_port: u16,
    pub protocol: String,
}

/// By resource, such as `cpu` or `memory`.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct ContainerResources {
    pub requests: BTreeMap<String, ResourceQuantity>,
    pub limits: BTreeMap<String, ResourceQuantity>,
}

impl Pod {
    /// For a static pod, the UID by which the kubelet names its log folder and its cgroup. A tenant can write this
    /// annotation too, so it only identifies a pod together with its namespace.
    pub fn mirror_uid(&self) -> Option<&str> {
        self.metadata.annotation(MIRROR_ANNOTATION).filter(|uid| !uid.is_empty())
    }

    /// Whether all containers have ended for good. The pod's addresses may then belong to another pod.
    pub fn is_finished(&self) -> bool {
        matches!(self.status.phase.as_str(), "Succeeded" | "Failed")
    }

    pub fn condition(&self, kind: &str) -> Option<&ObjectCondition> {
        self.status.conditions.iter().find(|condition| condition.kind == kind)
    }

    /// The primary address first.
    pub fn ips(&self) -> impl Iterator<Item = IpAddr> {
        let primary = &self.status.pod_ip;
        let others = self.status.pod_ips.iter().map(|entry| &entry.ip).filter(move |ip| *ip != primary);
        std::iter::once(primary).chain(others).filter_map(|ip| ip.parse().ok())
    }

    /// Finds a regular, init or ephemeral container.
    pub fn container(&self, name: &str) -> Option<&PodContainer> {
        let PodSpec { containers, init_containers, ephemeral_containers, .. } = &self.spec;
        containers.iter().chain(init_containers).chain(ephemeral_containers).find(|container| container.name == name)
    }

    /// Finds the status of a regular, init or ephemeral container.
    pub fn container_status(&self, name: &str) -> Option<&ContainerStatus> {
        let PodStatus { container_statuses, init_container_statuses, ephemeral_container_statuses, .. } = &self.status;
        let mut all = container_statuses.iter().chain(init_container_statuses).chain(ephemeral_container_statuses);
        all.find(|status| status.name == name)
    }
}
