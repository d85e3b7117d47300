//! A pod and its specification.

use super::metadata::{ObjectCondition, ObjectMeta, null_as_default};
use super::pod_status::{ContainerStatus, PodStatus};
use super::quantity::ResourceQuantity;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::net::IpAddr;

const MIRROR_ANNOTATION: &str = "kubernetes.io/config.mirror";
/// A pod that would take more memory is invalid. Ordinary ones take a few KiB, but a tenant can write 1.5 MiB.
const MAX_POD_BYTES: usize = 128 << 10;

/// `kubernetes/pod_labels.rs` adds `discovery_labels` and `container_labels`.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(try_from = "UncheckedPod")]
pub struct Pod {
    pub metadata: ObjectMeta,
    pub spec: PodSpec,
    pub status: PodStatus,
    /// Whether the API server no longer has the pod. Only a `PodIndex` sets it.
    pub is_deleted: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct UncheckedPod {
    metadata: ObjectMeta,
    spec: PodSpec,
    status: PodStatus,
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

impl TryFrom<UncheckedPod> for Pod {
    type Error = String;

    fn try_from(UncheckedPod { metadata, spec, status }: UncheckedPod) -> Result<Pod, String> {
        let containers = spec.containers.iter().chain(&spec.init_containers).chain(&spec.ephemeral_containers);
        if metadata.memory_bytes() + containers.map(PodContainer::memory_bytes).sum::<usize>() > MAX_POD_BYTES {
            return Err(format!("its labels, owners and containers take more than {} KiB", MAX_POD_BYTES >> 10));
        }
        Ok(Pod { metadata, spec, status, is_deleted: false })
    }
}

impl PodContainer {
    /// An estimate that includes the container's status.
    fn memory_bytes(&self) -> usize {
        let resources = self.resources.requests.keys().chain(self.resources.limits.keys());
        let resource_bytes: usize = resources.map(|name| size_of::<String>() + name.len()).sum();
        let text_bytes = self.name.len() + self.image.len();
        size_of::<(PodContainer, ContainerStatus)>() + 2 * text_bytes + size_of_val(&self.ports[..]) + resource_bytes
    }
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

    /// The statuses of the init, regular and ephemeral containers.
    pub fn container_statuses(&self) -> impl Iterator<Item = &ContainerStatus> {
        let PodStatus { container_statuses, init_container_statuses, ephemeral_container_statuses, .. } = &self.status;
        init_container_statuses.iter().chain(container_statuses).chain(ephemeral_container_statuses)
    }

    pub fn container_status(&self, name: &str) -> Option<&ContainerStatus> {
        self.container_statuses().find(|status| status.name == name)
    }
}
