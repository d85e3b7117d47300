//! The metrics that have the processor time and the memory of pods and hosts.

use super::{ResourceKey, ResourceKind};
use model::{Labels, Matcher};
use querier::{QueryError, parse_selector};

const CONTAINER_CPU: &str = "container_cpu_usage_seconds_total";
const CONTAINER_MEMORY: &str = "container_memory_working_set_bytes";
const OF_CONTAINERS: &str = r#"container!="", container!="POD""#;
/// A sandbox can lack `container` too, but has an image.
const OF_WHOLE_PODS: &str = r#"container="", pod!="", image="", name="""#;
const OF_OTEL_CONTAINERS: &str = r#"container="", k8s_container_name!="""#;
const OF_ROOT_CGROUP: &str = r#"id="/", container="""#;

/// Without `honor_labels`, `namespace` is that of the kubelet's service.
const NAMESPACE_LABELS: [&str; 3] = ["exported_namespace", "namespace", "k8s_namespace_name"];
const POD_LABELS: [&str; 2] = ["pod", "k8s_pod_name"];
const CONTAINER_LABELS: [&str; 2] = ["container", "k8s_container_name"];
const CLUSTER_LABELS: [&str; 2] = ["cluster", "k8s_cluster_name"];
/// Scrapers that run on their hosts may all have the instance `localhost:9100`.
const HOST_LABELS: [&str; 4] = ["node", "host", "hostname", "instance"];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ResourceOwner {
    Container,
    /// It includes its containers.
    WholePod,
    Host,
    /// A host as cAdvisor sees it. Node exporter may have another name for it.
    RootCgroup,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ResourceQuantity {
    /// The only counter.
    CpuSeconds,
    Cores,
    UsedBytes,
    UnusedBytes,
    TotalBytes,
}

/// A container, a pod or a host.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct ResourceUser {
    pub owner: ResourceOwner,
    pub key: ResourceKey,
    pub pod: String,
    container: String,
}

pub struct ResourceMetric {
    pub name: &'static str,
    matchers: &'static str,
    pub owner: ResourceOwner,
    pub quantity: ResourceQuantity,
}

pub const RESOURCE_METRICS: [ResourceMetric; 13] = {
    use ResourceOwner::*;
    use ResourceQuantity::*;
    [
        define(CONTAINER_CPU, OF_CONTAINERS, Container, CpuSeconds),
        define(CONTAINER_MEMORY, OF_CONTAINERS, Container, UsedBytes),
        define(CONTAINER_CPU, OF_WHOLE_PODS, WholePod, CpuSeconds),
        define(CONTAINER_MEMORY, OF_WHOLE_PODS, WholePod, UsedBytes),
        // OpenTelemetry's kubeletstats receiver.
        define("container_cpu_time_seconds_total", OF_OTEL_CONTAINERS, Container, CpuSeconds),
        define(CONTAINER_MEMORY, OF_OTEL_CONTAINERS, Container, UsedBytes),
        // The time of guests is a part of `user` and `nice`.
        define("node_cpu_seconds_total", r#"mode=~"user|nice|system|irq|softirq""#, Host, CpuSeconds),
        define("node_memory_MemAvailable_bytes", "", Host, UnusedBytes),
        define("node_memory_MemTotal_bytes", "", Host, TotalBytes),
        define(CONTAINER_CPU, OF_ROOT_CGROUP, RootCgroup, CpuSeconds),
        define(CONTAINER_MEMORY, OF_ROOT_CGROUP, RootCgroup, UsedBytes),
        define("machine_cpu_cores", "", RootCgroup, Cores),
        define("machine_memory_bytes", "", RootCgroup, TotalBytes),
    ]
};

const fn define(
    name: &'static str,
    matchers: &'static str,
    owner: ResourceOwner,
    quantity: ResourceQuantity,
) -> ResourceMetric {
    ResourceMetric { name, matchers, owner, quantity }
}

impl ResourceMetric {
    pub fn build_matchers(&self) -> Result<Vec<Matcher>, QueryError> {
        let separator = if self.matchers.is_empty() { "" } else { ", " };
        parse_selector(&format!(r#"{{__name__="{}"{separator}{}}}"#, self.name, self.matchers))
    }
}

/// Empty if the series names none.
pub fn find_cluster(labels: &Labels) -> &str {
    CLUSTER_LABELS.iter().find_map(|name| labels.get(name)).unwrap_or_default()
}

impl ResourceOwner {
    pub fn is_in_namespace(self) -> bool {
        matches!(self, ResourceOwner::Container | ResourceOwner::WholePod)
    }

    /// Returns `None` if the series lacks a name.
    pub fn identify(self, labels: &Labels) -> Option<ResourceUser> {
        let find = |names: &[&str]| names.iter().find_map(|name| labels.get(name)).map(str::to_owned);
        let cluster = find_cluster(labels).to_owned();
        if !self.is_in_namespace() {
            let key = ResourceKey { kind: ResourceKind::Host, cluster, name: find(&HOST_LABELS)? };
            return Some(ResourceUser { owner: self, key, pod: String::new(), container: String::new() });
        }
        let key = ResourceKey { kind: ResourceKind::Namespace, cluster, name: find(&NAMESPACE_LABELS)? };
        let container = find(&CONTAINER_LABELS).unwrap_or_default();
        Some(ResourceUser { owner: self, key, pod: find(&POD_LABELS)?, container })
    }
}

impl ResourceQuantity {
    /// Series with the same account add up. Those of one container or host with other accounts repeat each other.
    pub fn account_of(self, labels: &Labels) -> Labels {
        match self {
            // Each run of a container has a counter of its own, which stands still after its end.
            Self::CpuSeconds | Self::Cores => {
                labels.without(|name| matches!(name, "id" | "name" | "image" | "cpu" | "mode"))
            }
            // cAdvisor goes on reporting the memory of a run that has ended.
            Self::UsedBytes | Self::UnusedBytes | Self::TotalBytes => labels.clone(),
        }
    }
}
