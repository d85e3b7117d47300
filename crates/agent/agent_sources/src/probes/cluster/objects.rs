//! The fields of Services and Ingresses that probes use.

use discovery::{IngressSpec, ObjectMeta, Pod};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::net::SocketAddr;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ProbedService {
    pub metadata: ObjectMeta,
    pub spec: ProbedServiceSpec,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ProbedServiceSpec {
    #[serde(rename = "type")]
    kind: String,
    selector: BTreeMap<String, String>,
    pub ports: Vec<ProbedPort>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ProbedPort {
    pub port: u16,
    pub protocol: String,
    /// A number, or the name of a container's port.
    target_port: serde_json::Value,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ProbedIngress {
    pub metadata: ObjectMeta,
    pub spec: IngressSpec,
    status: serde_json::Value,
}

impl ProbedService {
    /// `pod` must be of the same namespace. The ports of a pod in the host's network may be those of other programs.
    pub fn selects(&self, pod: &Pod) -> bool {
        let ProbedServiceSpec { kind, selector, .. } = &self.spec;
        let has_ended = matches!(pod.status.phase.as_str(), "Succeeded" | "Failed");
        if kind == "ExternalName" || selector.is_empty() || pod.spec.host_network || has_ended {
            return false;
        }
        pod.metadata.deletion_timestamp.is_none()
            && selector.iter().all(|(name, value)| pod.metadata.label(name) == Some(value))
    }
}

impl ProbedPort {
    /// Returns `None` unless the pod is ready and has the port.
    pub fn address_in(&self, pod: &Pod) -> Option<SocketAddr> {
        if pod.condition("Ready")?.status != "True" {
            return None;
        }
        let mut declared = pod.spec.containers.iter().chain(&pod.spec.init_containers).flat_map(|one| &one.ports);
        let port = match &self.target_port {
            serde_json::Value::String(name) => declared.find(|port| port.name == *name)?.container_port,
            serde_json::Value::Number(number) => number.as_u64()?.try_into().ok()?,
            _ => self.port,
        };
        Some(SocketAddr::new(pod.status.pod_ip.parse().ok()?, port))
    }
}

impl ProbedIngress {
    /// The address or name at which the controller serves it. Tenants cannot write the status.
    pub fn load_balancer(&self) -> Option<&str> {
        let first = &self.status["loadBalancer"]["ingress"][0];
        first["ip"].as_str().or(first["hostname"].as_str())
    }
}
