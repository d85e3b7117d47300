//! The targets of the roles `endpointslice` and `endpoints`, which are both built from EndpointSlices.

use super::pod_labels::{add_container_labels, add_port_labels};
use super::role_config::KubernetesRole;
use super::role_targets::ClusterView;
use crate::meta_labels::{ADDRESS_LABEL, MetaLabels, join_host_port, sanitize_label_name};
use crate::objects::{ContainerPort, EndpointPort, EndpointSlice, ObjectMeta, Pod, Service, SliceEndpoint};
use model::{Labels, LabelsBuilder};
use std::cell::LazyCell;

/// An Endpoints object does not have this label of its slices.
const MANAGED_BY_LABEL: &str = "endpointslice.kubernetes.io/managed-by";
/// Differs between the slices of one service.
const TRIGGER_TIME_ANNOTATION: &str = "endpoints.kubernetes.io/last-change-trigger-time";

impl ClusterView<'_> {
    pub(super) fn slice_targets<'v>(&'v self, slice: &'v EndpointSlice) -> impl Iterator<Item = Labels> + 'v {
        let service = slice.service_name().and_then(|name| self.services.get(&slice.metadata.namespace, name));
        let endpoints = if self.has_slice(slice, service) { slice.endpoints.as_slice() } else { &[] };
        // Most slices have no endpoint on this node.
        let shared = LazyCell::new(move || self.slice_labels(slice, service));
        let endpoints = endpoints.iter().filter(move |endpoint| self.has_endpoint(slice, endpoint));
        endpoints.flat_map(move |endpoint| self.endpoint_targets(slice, endpoint, LabelsBuilder::clone(&shared)))
    }

    fn imitates_endpoints(&self) -> bool {
        self.config.role == KubernetesRole::Endpoints
    }

    /// An Endpoints object has only the addresses of its service's primary family.
    fn has_slice(&self, slice: &EndpointSlice, service: Option<&Service>) -> bool {
        let family = service.filter(|service| service.spec.ip_families.len() > 1).map(|it| &it.spec.ip_families[0]);
        let is_primary = family.is_none_or(|family| *family == slice.address_type);
        !self.imitates_endpoints() || (is_primary && slice.service_name().is_some())
    }

    fn has_endpoint(&self, slice: &EndpointSlice, endpoint: &SliceEndpoint) -> bool {
        let has_ended = endpoint.conditions.terminating == Some(true) && endpoint.conditions.ready == Some(false);
        let is_left_out = endpoint.addresses.is_empty() || (has_ended && self.imitates_endpoints());
        !is_left_out && self.own_node.is_none_or(|node| self.is_on_node(slice, endpoint, node))
    }

    /// An endpoint that names no node, such as that of an API server, belongs to the node that has its address.
    fn is_on_node(&self, slice: &EndpointSlice, endpoint: &SliceEndpoint, node: &str) -> bool {
        if let Some(name) = self.node_of(slice, endpoint) {
            return name == node;
        }
        let mut addresses = self.nodes.get("", node).into_iter().flat_map(|node| &node.status.addresses);
        addresses.any(|own| endpoint.addresses.first() == Some(&own.address))
    }

    fn node_of<'v>(&'v self, slice: &EndpointSlice, endpoint: &'v SliceEndpoint) -> Option<&'v str> {
        match &endpoint.target_ref {
            _ if !endpoint.node_name.is_empty() => Some(&endpoint.node_name),
            Some(target) if target.kind == "Node" => Some(&target.name),
            _ => Some(&self.pod_of(slice, endpoint)?.spec.node_name),
        }
    }

    /// A tenant can write a slice, so a reference into another namespace is not followed.
    fn pod_of(&self, slice: &EndpointSlice, endpoint: &SliceEndpoint) -> Option<&Pod> {
        let namespace = &slice.metadata.namespace;
        let target = endpoint.target_ref.as_ref().filter(|target| target.kind == "Pod")?;
        let is_own = target.namespace.is_empty() || target.namespace == *namespace;
        self.pods.get(namespace, &target.name).filter(|_| is_own)
    }

    fn slice_labels(&self, slice: &EndpointSlice, service: Option<&Service>) -> LabelsBuilder {
        let mut labels = self.namespace_labels(&slice.metadata);
        if self.imitates_endpoints() {
            labels.set_object("endpoints", &endpoints_metadata(slice));
        } else {
            labels.set_object("endpointslice", &slice.metadata);
            labels.set_kubernetes("endpointslice_address_type", &slice.address_type);
        }
        if let Some(service) = service {
            labels.set_object("service", &service.metadata);
        }
        labels
    }

    /// One target for each port of the slice, and one for each further port of the endpoint's pod.
    fn endpoint_targets<'v>(
        &'v self,
        slice: &'v EndpointSlice,
        endpoint: &'v SliceEndpoint,
        mut shared: LabelsBuilder,
    ) -> impl Iterator<Item = Labels> + 'v {
        let pod = self.pod_of(slice, endpoint);
        if let Some(pod) = pod {
            pod.add_labels(&mut shared);
        }
        let further = pod.map(|pod| further_pod_targets(pod, slice, shared.clone()));
        self.attach_node(&mut shared, self.node_of(slice, endpoint).unwrap_or_default());
        let listed = slice.ports.iter().filter_map(move |port| {
            let number = port.port?;
            let mut labels = shared.clone();
            match self.imitates_endpoints() {
                true => add_endpoints_labels(&mut labels, endpoint, port),
                false => add_slice_labels(&mut labels, endpoint, port),
            }
            if let Some(pod) = pod {
                add_matching_container(&mut labels, pod, number);
            }
            Some(labels.set(ADDRESS_LABEL, join_host_port(endpoint.addresses.first()?, number)).build())
        });
        listed.chain(further.into_iter().flatten())
    }
}

fn endpoints_metadata(slice: &EndpointSlice) -> ObjectMeta {
    let mut metadata = slice.metadata.clone();
    metadata.name = metadata.labels.remove(EndpointSlice::SERVICE_LABEL).unwrap_or_default();
    metadata.labels.remove(MANAGED_BY_LABEL);
    metadata.annotations.remove(TRIGGER_TIME_ANNOTATION);
    metadata
}

fn add_endpoints_labels(labels: &mut LabelsBuilder, endpoint: &SliceEndpoint, port: &EndpointPort) {
    labels.set_kubernetes("endpoint_hostname", &endpoint.hostname);
    labels.set_kubernetes("endpoint_node_name", &endpoint.node_name);
    labels.set_kubernetes("endpoint_ready", endpoint.conditions.ready.unwrap_or(true).to_string());
    labels.set_kubernetes("endpoint_port_name", &port.name);
    labels.set_kubernetes("endpoint_port_protocol", &port.protocol);
    if let Some(target) = &endpoint.target_ref {
        labels.set_kubernetes("endpoint_address_target_kind", &target.kind);
        labels.set_kubernetes("endpoint_address_target_name", &target.name);
    }
}

fn add_slice_labels(labels: &mut LabelsBuilder, endpoint: &SliceEndpoint, port: &EndpointPort) {
    let mut set = |name: &str, value: &str| labels.set_kubernetes(&format!("endpointslice_{name}"), value);
    let flag = |value: Option<bool>| value.map_or("", |value| if value { "true" } else { "false" });
    set("port", &port.port.unwrap_or_default().to_string());
    set("port_name", &port.name);
    set("port_protocol", &port.protocol);
    set("port_app_protocol", &port.app_protocol);
    set("endpoint_conditions_ready", flag(endpoint.conditions.ready));
    set("endpoint_conditions_serving", flag(endpoint.conditions.serving));
    set("endpoint_conditions_terminating", flag(endpoint.conditions.terminating));
    set("endpoint_hostname", &endpoint.hostname);
    set("endpoint_node_name", &endpoint.node_name);
    set("endpoint_zone", &endpoint.zone);
    if let Some(target) = &endpoint.target_ref {
        set("address_target_kind", &target.kind);
        set("address_target_name", &target.name);
    }
    for (name, value) in &endpoint.deprecated_topology {
        set(&format!("endpoint_topology_{}", sanitize_label_name(name)), value);
        set(&format!("endpoint_topology_present_{}", sanitize_label_name(name)), "true");
    }
}

fn add_matching_container(labels: &mut LabelsBuilder, pod: &Pod, number: u16) {
    for (container, is_init) in pod.declared_containers() {
        if let Some(port) = container.ports.iter().find(|port| port.container_port == number) {
            add_container_labels(labels, container, is_init);
            add_port_labels(labels, port);
            return;
        }
    }
}

fn further_pod_targets(pod: &Pod, slice: &EndpointSlice, shared: LabelsBuilder) -> impl Iterator<Item = Labels> {
    let is_further = move |port: &&ContainerPort| {
        !pod.status.pod_ip.is_empty() && slice.ports.iter().all(|listed| listed.port != Some(port.container_port))
    };
    let ports = pod.declared_containers().flat_map(move |(container, is_init)| {
        container.ports.iter().filter(is_further).map(move |port| (container, is_init, port))
    });
    ports.map(move |(container, is_init, port)| {
        let mut labels = shared.clone();
        add_container_labels(&mut labels, container, is_init);
        add_port_labels(&mut labels, port);
        labels.set(ADDRESS_LABEL, join_host_port(&pod.status.pod_ip, port.container_port)).build()
    })
}
