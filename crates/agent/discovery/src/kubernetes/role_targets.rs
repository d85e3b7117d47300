//! Builds the targets of a role from the objects of the cluster.

use super::object_set::ObjectSet;
use super::role_config::{KubernetesDiscovery, KubernetesRole};
use crate::meta_labels::{ADDRESS_LABEL, MetaLabels, join_host_port, sanitize_label_name};
use crate::objects::{EndpointSlice, Ingress, Namespace, Node, ObjectMeta, Pod, Service};
use crate::target_set::TargetPurpose;
use model::{Labels, LabelsBuilder};
use tokio::task::coop::consume_budget;

/// The most memory that the targets of one object may take. Each has a copy of the object's labels and annotations,
/// and a tenant chooses the number of ports.
const MAX_OBJECT_TARGET_BYTES: usize = 512 << 10;
/// The same for a slice, which stands for up to 1,000 pods.
const MAX_SLICE_TARGET_BYTES: usize = 8 << 20;

/// The objects at one moment. Sets that the role does not need are empty.
pub struct ClusterView<'a> {
    pub config: &'a KubernetesDiscovery,
    pub own_node: Option<&'a str>,
    pub purpose: TargetPurpose,
    pub pods: ObjectSet<Pod>,
    pub services: ObjectSet<Service>,
    pub slices: ObjectSet<EndpointSlice>,
    pub ingresses: ObjectSet<Ingress>,
    pub nodes: ObjectSet<Node>,
    pub namespaces: ObjectSet<Namespace>,
}

#[derive(Default)]
pub struct RoleTargets {
    pub targets: Vec<Labels>,
    /// Names an object whose targets were cut off.
    pub limit_error: Option<String>,
}

impl RoleTargets {
    fn add(&mut self, object: &ObjectMeta, max_bytes: usize, targets: impl Iterator<Item = Labels>) {
        let mut bytes = 0;
        for target in targets {
            bytes += target.packed().len();
            if bytes > max_bytes {
                let ObjectMeta { namespace, name, .. } = object;
                let limit = max_bytes >> 10;
                let error = format!("{namespace}/{name} has more targets than fit in {limit} KiB; the rest is skipped");
                self.limit_error.get_or_insert(error);
                return;
            }
            self.targets.push(target);
        }
    }
}

impl ClusterView<'_> {
    /// Lets other tasks run between objects.
    pub async fn build_targets(self) -> RoleTargets {
        let mut found = RoleTargets::default();
        match self.config.role {
            KubernetesRole::Pod => {
                let deleted = self.pods.recently_deleted().filter(|_| self.purpose == TargetPurpose::Logs);
                let pods: Vec<_> = self.pods.iter().chain(deleted).filter(|pod| self.is_wanted(pod)).collect();
                for pod in pods {
                    let mut labels = self.namespace_labels(&pod.metadata);
                    self.attach_node(&mut labels, &pod.spec.node_name);
                    found.add(&pod.metadata, MAX_OBJECT_TARGET_BYTES, pod.targets(labels));
                    consume_budget().await;
                }
            }
            KubernetesRole::Node => found.targets.extend(self.nodes.iter().filter_map(node_target)),
            KubernetesRole::Service => {
                for service in self.services.iter() {
                    let labels = self.namespace_labels(&service.metadata);
                    found.add(&service.metadata, MAX_OBJECT_TARGET_BYTES, service_targets(service, labels));
                    consume_budget().await;
                }
            }
            KubernetesRole::Endpoints | KubernetesRole::EndpointSlice => {
                for slice in self.slices.iter() {
                    found.add(&slice.metadata, MAX_SLICE_TARGET_BYTES, self.slice_targets(slice));
                    consume_budget().await;
                }
            }
            KubernetesRole::Ingress => {
                for ingress in self.ingresses.iter() {
                    let labels = self.namespace_labels(&ingress.metadata);
                    found.add(&ingress.metadata, MAX_OBJECT_TARGET_BYTES, ingress_targets(ingress, labels));
                    consume_budget().await;
                }
            }
        }
        found
    }

    /// Scraping a finished pod could reach the next pod that has its address.
    fn is_wanted(&self, pod: &Pod) -> bool {
        self.purpose == TargetPurpose::Logs || !(pod.status.pod_ip.is_empty() || pod.is_finished())
    }

    pub(super) fn namespace_labels(&self, object: &ObjectMeta) -> LabelsBuilder {
        let mut labels = LabelsBuilder::default();
        if let Some(namespace) = self.namespaces.get("", &object.namespace) {
            labels.set_labels_and_annotations("namespace", &namespace.metadata);
        }
        labels
    }

    pub(super) fn attach_node(&self, labels: &mut LabelsBuilder, name: &str) {
        if let Some(node) = self.nodes.get("", name).filter(|_| self.config.attaches_node) {
            labels.set_object("node", &node.metadata);
        }
    }
}

fn node_target(node: &Node) -> Option<Labels> {
    let mut labels = LabelsBuilder::default();
    labels.set(ADDRESS_LABEL, node.kubelet_address()?);
    labels.set("instance", &node.metadata.name);
    labels.set_object("node", &node.metadata);
    labels.set_kubernetes("node_provider_id", &node.spec.provider_id);
    // The first address of each type counts.
    for address in node.status.addresses.iter().rev() {
        labels.set_kubernetes(&format!("node_address_{}", sanitize_label_name(&address.kind)), &address.address);
    }
    for condition in &node.status.conditions {
        let kind = sanitize_label_name(&condition.kind).to_ascii_lowercase();
        labels.set_kubernetes(&format!("node_condition_{kind}"), condition.status.to_ascii_lowercase());
    }
    Some(labels.build())
}

fn service_targets(service: &Service, mut labels: LabelsBuilder) -> impl Iterator<Item = Labels> {
    let Service { metadata, spec } = service;
    labels.set_object("service", metadata);
    labels.set_kubernetes("service_type", &spec.kind);
    labels.set_kubernetes("service_external_name", &spec.external_name);
    labels.set_kubernetes("service_cluster_ip", &spec.cluster_ip);
    if spec.kind == "LoadBalancer" {
        labels.set_kubernetes("service_loadbalancer_ip", &spec.load_balancer_ip);
    }
    let host = format!("{}.{}.svc", metadata.name, metadata.namespace);
    spec.ports.iter().map(move |port| {
        labels.set_kubernetes("service_port_name", &port.name);
        labels.set_kubernetes("service_port_number", port.port.to_string());
        labels.set_kubernetes("service_port_protocol", &port.protocol);
        labels.set(ADDRESS_LABEL, join_host_port(&host, port.port)).build()
    })
}

fn ingress_targets(ingress: &Ingress, mut labels: LabelsBuilder) -> impl Iterator<Item = Labels> {
    labels.set_object("ingress", &ingress.metadata);
    labels.set_kubernetes("ingress_class_name", &ingress.spec.ingress_class_name);
    ingress.spec.rules.iter().flat_map(move |rule| {
        let mut labels = labels.clone();
        labels.set(ADDRESS_LABEL, &rule.host);
        labels.set_kubernetes("ingress_host", &rule.host);
        labels.set_kubernetes("ingress_scheme", if ingress.spec.has_tls_for(&rule.host) { "https" } else { "http" });
        let paths = rule.http.paths.iter().map(|entry| entry.path.as_str());
        paths.chain(rule.http.paths.is_empty().then_some("")).map(move |path| {
            labels.set_kubernetes("ingress_path", if path.is_empty() { "/" } else { path });
            labels.build()
        })
    })
}
