//! A node of the cluster.

use super::metadata::{ObjectCondition, ObjectMeta};
use super::quantity::ResourceQuantity;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The order in which Prometheus picks the address of a node.
const ADDRESS_KINDS: [&str; 6] = ["InternalIP", "InternalDNS", "ExternalIP", "ExternalDNS", "LegacyHostIP", "Hostname"];

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Node {
    pub metadata: ObjectMeta,
    pub spec: NodeSpec,
    pub status: NodeStatus,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct NodeSpec {
    #[serde(rename = "providerID")]
    pub provider_id: String,
    pub unschedulable: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct NodeStatus {
    pub addresses: Vec<NodeAddress>,
    pub daemon_endpoints: DaemonEndpoints,
    pub conditions: Vec<ObjectCondition>,
    pub capacity: BTreeMap<String, ResourceQuantity>,
    pub allocatable: BTreeMap<String, ResourceQuantity>,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct NodeAddress {
    /// Such as `InternalIP`.
    #[serde(rename = "type")]
    pub kind: String,
    pub address: String,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct DaemonEndpoints {
    pub kubelet_endpoint: DaemonEndpoint,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct DaemonEndpoint {
    #[serde(rename = "Port")]
    pub port: u16,
}

impl Node {
    /// The host and port of the kubelet.
    pub fn kubelet_address(&self) -> Option<String> {
        let of_kind = |kind: &&str| self.status.addresses.iter().find(|address| address.kind == *kind);
        let host = &ADDRESS_KINDS.iter().find_map(of_kind)?.address;
        Some(crate::meta_labels::join_host_port(host, self.status.daemon_endpoints.kubelet_endpoint.port))
    }
}
