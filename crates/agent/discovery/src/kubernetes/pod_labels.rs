//! The `__meta_kubernetes_pod_*` labels.

use crate::meta_labels::{ADDRESS_LABEL, MetaLabels, join_host_port};
use crate::objects::{ContainerPort, Pod, PodContainer};
use model::{Labels, LabelsBuilder};

impl Pod {
    /// `__meta_kubernetes_namespace`, and the `__meta_kubernetes_pod_*` labels that all containers share.
    pub fn discovery_labels(&self) -> Labels {
        let mut labels = LabelsBuilder::default();
        self.add_labels(&mut labels);
        labels.build()
    }

    /// `discovery_labels` with the name, image and id of a container, and without a port or an address. The container
    /// need not be known yet.
    pub fn container_labels(&self, name: &str) -> Labels {
        let mut labels = LabelsBuilder::default();
        self.add_labels(&mut labels);
        let unknown = PodContainer { name: name.to_owned(), ..PodContainer::default() };
        let is_init = self.spec.init_containers.iter().any(|container| container.name == name);
        add_container_labels(&mut labels, self.container(name).unwrap_or(&unknown), is_init);
        self.add_container_id(&mut labels, name);
        labels.build()
    }

    pub(super) fn add_labels(&self, labels: &mut LabelsBuilder) {
        let ready = self.condition("Ready").map_or("unknown", |condition| &condition.status);
        labels.set_object("pod", &self.metadata);
        labels.set_kubernetes("pod_uid", &self.metadata.uid);
        labels.set_kubernetes("pod_ip", &self.status.pod_ip);
        labels.set_kubernetes("pod_host_ip", &self.status.host_ip);
        labels.set_kubernetes("pod_node_name", &self.spec.node_name);
        labels.set_kubernetes("pod_phase", &self.status.phase);
        labels.set_kubernetes("pod_ready", ready.to_ascii_lowercase());
        if let Some(controller) = self.metadata.controller() {
            labels.set_kubernetes("pod_controller_kind", &controller.kind);
            labels.set_kubernetes("pod_controller_name", &controller.name);
        }
    }

    /// The regular containers, then the init containers, each with whether it is one of those.
    pub(super) fn declared_containers(&self) -> impl Iterator<Item = (&PodContainer, bool)> {
        let regular = self.spec.containers.iter().map(|container| (container, false));
        regular.chain(self.spec.init_containers.iter().map(|container| (container, true)))
    }

    /// The targets of the role `pod`: one for each declared port, and one for each container without a port.
    pub(super) fn targets(&self, mut shared: LabelsBuilder) -> impl Iterator<Item = Labels> {
        self.add_labels(&mut shared);
        self.declared_containers().flat_map(move |(container, is_init)| {
            let mut labels = shared.clone();
            add_container_labels(&mut labels, container, is_init);
            self.add_container_id(&mut labels, &container.name);
            let ip = &self.status.pod_ip;
            let portless = container.ports.is_empty().then(|| labels.set(ADDRESS_LABEL, ip).build());
            portless.into_iter().chain(container.ports.iter().map(move |port| {
                add_port_labels(&mut labels, port);
                if !ip.is_empty() {
                    labels.set(ADDRESS_LABEL, join_host_port(ip, port.container_port));
                }
                labels.build()
            }))
        })
    }

    fn add_container_id(&self, labels: &mut LabelsBuilder, name: &str) {
        if let Some(status) = self.container_status(name) {
            labels.set_kubernetes("pod_container_id", &status.container_id);
        }
    }
}

pub(super) fn add_container_labels(labels: &mut LabelsBuilder, container: &PodContainer, is_init: bool) {
    labels.set_kubernetes("pod_container_name", &container.name);
    labels.set_kubernetes("pod_container_image", &container.image);
    labels.set_kubernetes("pod_container_init", is_init.to_string());
}

pub(super) fn add_port_labels(labels: &mut LabelsBuilder, port: &ContainerPort) {
    labels.set_kubernetes("pod_container_port_name", &port.name);
    labels.set_kubernetes("pod_container_port_number", port.container_port.to_string());
    labels.set_kubernetes("pod_container_port_protocol", &port.protocol);
}
