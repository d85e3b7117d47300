//! Turns the daemon's lists of containers and networks into targets.

use super::DOCKER_HOST_LABEL;
use crate::meta_labels::{ADDRESS_LABEL, join_host_port, sanitize_label_name};
use crate::objects::null_as_default;
use crate::target_set::TargetPurpose;
use agent_core::config::ConfigValue;
use model::{Labels, LabelsBuilder};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct ContainerSummary {
    pub id: String,
    #[serde(deserialize_with = "null_as_default")]
    names: Vec<String>,
    image: String,
    state: String,
    #[serde(deserialize_with = "null_as_default")]
    labels: BTreeMap<String, String>,
    #[serde(deserialize_with = "null_as_default")]
    ports: Vec<ExposedPort>,
    #[serde(deserialize_with = "null_as_default")]
    host_config: HostConfig,
    #[serde(deserialize_with = "null_as_default")]
    network_settings: AttachedNetworks,
}

#[derive(Default, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(default, rename_all = "PascalCase")]
struct ExposedPort {
    private_port: u16,
    public_port: u16,
    #[serde(rename = "IP")]
    public_ip: String,
    #[serde(rename = "Type")]
    protocol: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct HostConfig {
    network_mode: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct AttachedNetworks {
    #[serde(deserialize_with = "null_as_default")]
    networks: BTreeMap<String, Option<NetworkAttachment>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct NetworkAttachment {
    #[serde(rename = "NetworkID")]
    network_id: String,
    #[serde(rename = "IPAddress")]
    ipv4: String,
    #[serde(rename = "GlobalIPv6Address")]
    ipv6: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct NetworkSummary {
    id: String,
    name: String,
    scope: String,
    internal: bool,
    ingress: bool,
    #[serde(deserialize_with = "null_as_default")]
    labels: BTreeMap<String, String>,
}

/// The keys of `docker_sd_configs` that choose the addresses of a container.
#[derive(Debug, Clone)]
pub struct AddressRules {
    /// For a container that exposes none.
    port: u16,
    host_networking_host: String,
    match_first_network: bool,
}

impl Default for AddressRules {
    fn default() -> AddressRules {
        AddressRules { port: 80, host_networking_host: "localhost".into(), match_first_network: true }
    }
}

impl AddressRules {
    pub fn read(section: &ConfigValue<'_>) -> AddressRules {
        let default = AddressRules::default();
        AddressRules {
            port: section.get("port").parse().unwrap_or(default.port),
            host_networking_host: section.get("host_networking_host").parse().unwrap_or(default.host_networking_host),
            match_first_network: section.get("match_first_network").boolean().unwrap_or(default.match_first_network),
        }
    }

    pub fn build_targets(
        &self,
        host: &str,
        containers: &[ContainerSummary],
        networks: &[NetworkSummary],
        purpose: TargetPurpose,
    ) -> Vec<Labels> {
        let mut targets = Vec::new();
        // A container that is only created has no address and no log.
        for container in containers.iter().filter(|container| container.state != "created") {
            let mut labels = container.shared_labels(host);
            if purpose == TargetPurpose::Logs {
                labels.set("__meta_docker_container_state", &container.state);
            }
            let attachments = container.network_owner(containers).network_settings.networks.values().flatten();
            let attachments = attachments.take(if self.match_first_network { 1 } else { usize::MAX });
            let mut found = attachments.flat_map(|at| self.network_targets(container, at, networks, labels.clone()));
            match purpose {
                TargetPurpose::Scraping => targets.extend(found.filter(|target| target.get(ADDRESS_LABEL).is_some())),
                TargetPurpose::Logs => targets.push(found.next().unwrap_or_else(|| labels.build())),
            }
        }
        targets
    }

    /// One target for each TCP port, or one in all if there is none.
    fn network_targets(
        &self,
        container: &ContainerSummary,
        attachment: &NetworkAttachment,
        networks: &[NetworkSummary],
        mut labels: LabelsBuilder,
    ) -> Vec<Labels> {
        if let Some(network) = networks.iter().find(|network| network.id == attachment.network_id) {
            network.add_labels(&mut labels);
        }
        let ip = if attachment.ipv4.is_empty() { &attachment.ipv6 } else { &attachment.ipv4 };
        labels.set("__meta_docker_network_ip", ip);
        let address_of = |port| if ip.is_empty() { String::new() } else { join_host_port(ip, port) };
        let mut ports: Vec<_> = container.ports.iter().filter(|port| port.protocol == "tcp").collect();
        if ports.is_empty() {
            let is_on_host = container.host_config.network_mode == "host";
            let address = if is_on_host { self.host_networking_host.clone() } else { address_of(self.port) };
            return vec![labels.set(ADDRESS_LABEL, address).build()];
        }
        // The daemon's order changes from one list to the next.
        ports.sort();
        let build_target = |port: &ExposedPort| {
            let mut labels = labels.clone();
            labels.set("__meta_docker_port_private", port.private_port.to_string());
            if port.public_port != 0 {
                labels.set("__meta_docker_port_public", port.public_port.to_string());
                labels.set("__meta_docker_port_public_ip", &port.public_ip);
            }
            labels.set(ADDRESS_LABEL, address_of(port.private_port)).build()
        };
        ports.into_iter().map(build_target).collect()
    }
}

impl ContainerSummary {
    fn shared_labels(&self, host: &str) -> LabelsBuilder {
        // A link adds a name such as `/web/db` to the container `/db`.
        let name = self.names.iter().min_by_key(|name| name.matches('/').count());
        let mut labels = LabelsBuilder::default();
        labels.set(DOCKER_HOST_LABEL, host);
        labels.set("__meta_docker_container_id", &self.id);
        labels.set("__meta_docker_container_name", name.cloned().unwrap_or_default());
        labels.set("__meta_docker_container_image", &self.image);
        labels.set("__meta_docker_container_network_mode", &self.host_config.network_mode);
        for (name, value) in &self.labels {
            labels.set(format!("__meta_docker_container_label_{}", sanitize_label_name(name)), value);
        }
        labels
    }

    /// The container whose network this one shares, or this one.
    fn network_owner<'a>(&'a self, containers: &'a [ContainerSummary]) -> &'a ContainerSummary {
        let Some(owner) = self.host_config.network_mode.strip_prefix("container:") else { return self };
        let has_name = |other: &ContainerSummary| other.names.iter().any(|name| name.strip_prefix('/') == Some(owner));
        containers.iter().find(|other| other.id == owner || has_name(other)).unwrap_or(self)
    }
}

impl NetworkSummary {
    fn add_labels(&self, labels: &mut LabelsBuilder) {
        labels.set("__meta_docker_network_id", &self.id);
        labels.set("__meta_docker_network_name", &self.name);
        labels.set("__meta_docker_network_scope", &self.scope);
        labels.set("__meta_docker_network_internal", self.internal.to_string());
        labels.set("__meta_docker_network_ingress", self.ingress.to_string());
        for (name, value) in &self.labels {
            labels.set(format!("__meta_docker_network_label_{}", sanitize_label_name(name)), value);
        }
    }
}
