//! The discoveries of one job.

use crate::dns::DnsDiscovery;
use crate::docker::{DOCKER_HOST_LABEL, DockerClient, DockerDiscovery};
use crate::file_targets::FileDiscovery;
use crate::http_targets::HttpDiscovery;
use crate::kubernetes::{KubernetesDiscovery, KubernetesRole};
use crate::target_groups::TargetGroup;
use crate::target_set::TargetPurpose;
use agent_core::config::ConfigValue;
use model::Labels;

#[derive(Debug, Clone, Default)]
pub struct DiscoveryConfig {
    pub(crate) groups: Vec<TargetGroup>,
    pub(crate) files: Vec<FileDiscovery>,
    pub(crate) dns: Vec<DnsDiscovery>,
    pub(crate) http: Vec<HttpDiscovery>,
    pub(crate) kubernetes: Vec<KubernetesDiscovery>,
    pub(crate) docker: Vec<DockerDiscovery>,
}

impl DiscoveryConfig {
    /// Reads the discoveries of a Promtail or Prometheus job. Unsupported ones stay unread.
    pub fn read(job: &ConfigValue<'_>) -> DiscoveryConfig {
        let sections = |key| job.get(key).items();
        DiscoveryConfig {
            groups: sections("static_configs").iter().map(TargetGroup::read).collect(),
            files: sections("file_sd_configs").iter().flat_map(FileDiscovery::read).collect(),
            dns: sections("dns_sd_configs").iter().flat_map(DnsDiscovery::read).collect(),
            http: sections("http_sd_configs").iter().filter_map(HttpDiscovery::read).collect(),
            kubernetes: sections("kubernetes_sd_configs").iter().flat_map(KubernetesDiscovery::read).collect(),
            docker: sections("docker_sd_configs").iter().filter_map(DockerDiscovery::read).collect(),
        }
    }

    /// The role `pod`. It covers the whole cluster if the agent has no node name.
    pub fn node_pods() -> DiscoveryConfig {
        let kubernetes = vec![KubernetesDiscovery::of_role(KubernetesRole::Pod)];
        DiscoveryConfig { kubernetes, ..DiscoveryConfig::default() }
    }

    /// All containers of a daemon. Without `host`, it uses the default socket and is silent while that is missing.
    pub fn docker(host: Option<&str>) -> DiscoveryConfig {
        DiscoveryConfig { docker: vec![DockerDiscovery::built_in(host)], ..DiscoveryConfig::default() }
    }

    pub fn has_kubernetes(&self) -> bool {
        !self.kubernetes.is_empty()
    }

    pub fn has_docker(&self) -> bool {
        !self.docker.is_empty()
    }

    /// Whether the job has no discovery and no `static_configs`.
    pub fn is_empty(&self) -> bool {
        self.groups.is_empty() && !self.has_kubernetes() && !self.has_docker() && !self.has_target_lists()
    }

    /// Whether agents on different nodes find different targets, provided that each knows its node's name.
    pub fn is_node_local(&self) -> bool {
        !self.has_target_lists()
            && self.groups.iter().all(TargetGroup::is_loopback)
            && self.kubernetes.iter().all(KubernetesDiscovery::is_node_local)
            && self.docker.iter().all(DockerDiscovery::is_node_local)
    }

    /// Whether all targets are known to be in the agent's own Kubernetes cluster.
    pub fn is_in_own_cluster(&self) -> bool {
        !self.has_target_lists()
            && !self.has_docker()
            && self.groups.iter().all(|group| group.is_loopback() || group.has_only_services())
            && self.kubernetes.iter().all(KubernetesDiscovery::uses_own_api_server)
    }

    /// The targets of `static_configs`, for a job that scrapes.
    pub fn static_targets(&self) -> Vec<Labels> {
        self.listed_targets(TargetPurpose::Scraping)
    }

    /// The targets of `static_configs`, for a job that reads logs: a group without targets has the target `localhost`.
    pub fn static_log_targets(&self) -> Vec<Labels> {
        self.listed_targets(TargetPurpose::Logs)
    }

    /// The client of the daemon that has reported a target, given its labels before relabeling. `None` if the target
    /// is not a container. The container's id is in `__meta_docker_container_id`.
    pub fn docker_client(&self, target: &Labels) -> Option<DockerClient> {
        let host = target.get(DOCKER_HOST_LABEL)?;
        self.docker.iter().map(DockerDiscovery::client).find(|client| client.host() == host).cloned()
    }

    pub(crate) fn listed_targets(&self, purpose: TargetPurpose) -> Vec<Labels> {
        self.groups.iter().flat_map(|group| group.targets(purpose)).collect()
    }

    fn has_target_lists(&self) -> bool {
        !(self.files.is_empty() && self.dns.is_empty() && self.http.is_empty())
    }
}
