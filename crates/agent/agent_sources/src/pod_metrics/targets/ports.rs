//! The ports of a pod that an endpoint of a monitor selects, and the labels that prometheus-operator gives them.

use super::monitor::Monitor;
use super::objects::{EndpointSpec, PortReference, ServiceObject, ServicePortRouting};
use discovery::{ContainerPort, MetaLabels, ObjectMeta, Pod, PodContainer, sanitize_label_name};
use model::LabelsBuilder;

#[derive(Default)]
pub struct SelectedPort<'o> {
    /// `None` if the pod declares no port. Relabeling can still set one.
    pub number: Option<u16>,
    /// A service can use a port that no container declares.
    declared: Option<(&'o PodContainer, &'o ContainerPort)>,
    service_port: Option<&'o ServicePortRouting>,
}

/// The TCP ports of the containers and sidecars.
pub fn declared_ports(pod: &Pod) -> impl Iterator<Item = SelectedPort<'_>> {
    let sidecars = pod.spec.init_containers.iter().filter(|container| container.restart_policy == "Always");
    let containers = pod.spec.containers.iter().chain(sidecars);
    let ports = containers.flat_map(|container| container.ports.iter().map(move |port| (container, port)));
    ports.filter(|(_, port)| is_tcp(&port.protocol)).map(|declared| SelectedPort {
        number: Some(declared.1.container_port),
        declared: Some(declared),
        service_port: None,
    })
}

/// `service` is `None` for a PodMonitor. An endpoint that names no port selects all.
pub fn select_ports<'o>(
    endpoint: &EndpointSpec,
    pod: &'o Pod,
    service: Option<&'o ServiceObject>,
) -> Vec<SelectedPort<'o>> {
    let declared_as = |reference: &PortReference| declared_ports(pod).filter(|port| port.is(reference)).collect();
    match (service, endpoint.port.as_str(), &endpoint.target_port) {
        (_, "", Some(reference)) => declared_as(reference),
        (Some(service), name, _) => {
            let is_wanted =
                |port: &&ServicePortRouting| is_tcp(&port.protocol) && (name.is_empty() || port.name == name);
            service.spec.ports.iter().filter(is_wanted).filter_map(|port| resolve_service_port(port, pod)).collect()
        }
        (None, "", None) if declared_ports(pod).next().is_none() => vec![SelectedPort::default()],
        (None, "", None) => declared_ports(pod).collect(),
        (None, name, _) => declared_as(&PortReference::Name(name.to_owned())),
    }
}

fn resolve_service_port<'o>(port: &'o ServicePortRouting, pod: &'o Pod) -> Option<SelectedPort<'o>> {
    let reference = port.target_port.clone().unwrap_or(PortReference::Number(port.port));
    let selected = match (declared_ports(pod).find(|declared| declared.is(&reference)), reference) {
        (Some(declared), _) => declared,
        (None, PortReference::Number(number)) => SelectedPort::undeclared(number),
        (None, PortReference::Name(_)) => return None,
    };
    Some(SelectedPort { service_port: Some(port), ..selected })
}

fn is_tcp(protocol: &str) -> bool {
    matches!(protocol, "" | "TCP")
}

impl SelectedPort<'_> {
    pub fn undeclared(number: u16) -> Self {
        SelectedPort { number: Some(number), ..SelectedPort::default() }
    }

    /// The labels of the pod and the port, before `relabelings`.
    pub fn pod_labels(&self, pod: &Pod) -> LabelsBuilder {
        let discovered = self
            .declared
            .map_or_else(|| pod.discovery_labels(), |(container, _)| pod.container_labels(&container.name));
        let mut labels = LabelsBuilder::from(&discovered);
        labels.set("namespace", &pod.metadata.namespace).set("pod", &pod.metadata.name);
        if let Some((container, port)) = self.declared {
            labels.set("container", &container.name);
            labels.set_kubernetes("pod_container_port_name", &port.name);
            labels.set_kubernetes("pod_container_port_number", port.container_port.to_string());
            labels.set_kubernetes("pod_container_port_protocol", "TCP");
        }
        labels
    }

    /// `pod_labels`, and those of the monitor's endpoint with this number.
    pub fn monitor_labels(
        &self,
        monitor: &Monitor,
        number: usize,
        pod: &Pod,
        service: Option<&ServiceObject>,
    ) -> LabelsBuilder {
        let owner = &monitor.object.metadata;
        let spec = &monitor.object.spec;
        let endpoint = &spec.endpoints[number];
        let mut labels = self.pod_labels(pod);
        labels.set("__tmp_prometheus_job_name", &monitor.endpoints[number].job);
        if let Some(service) = service {
            self.add_service_labels(&mut labels, pod, service);
            copy_labels(&mut labels, &service.metadata, &spec.target_labels);
        }
        copy_labels(&mut labels, &pod.metadata, &spec.pod_target_labels);

        let selected = service.map_or(&pod.metadata, |service| &service.metadata);
        match (selected.label(&spec.job_label).filter(|job| !job.is_empty()), service) {
            (Some(job), _) => labels.set("job", job),
            (None, Some(service)) => labels.set("job", &service.metadata.name),
            (None, None) => labels.set("job", format!("{}/{}", owner.namespace, owner.name)),
        };
        match (endpoint.port.as_str(), &endpoint.target_port) {
            ("", Some(reference)) => labels.set("endpoint", reference.to_string()),
            (name, _) => labels.set("endpoint", name),
        };
        labels
    }

    /// The labels of the role `endpoints`.
    fn add_service_labels(&self, labels: &mut LabelsBuilder, pod: &Pod, service: &ServiceObject) {
        let metadata = &service.metadata;
        labels.set("service", &metadata.name);
        labels.set_kubernetes("service_name", &metadata.name);
        labels.set_kubernetes("endpoints_name", &metadata.name);
        labels.set_labels_and_annotations("service", metadata);
        labels.set_entries("endpoints_label", &metadata.labels);
        let is_ready = pod.condition("Ready").is_some_and(|condition| condition.status == "True");
        labels.set_kubernetes("endpoint_ready", is_ready.to_string());
        labels.set_kubernetes("endpoint_node_name", &pod.spec.node_name);
        labels.set_kubernetes("endpoint_address_target_kind", "Pod");
        labels.set_kubernetes("endpoint_address_target_name", &pod.metadata.name);
        labels.set_kubernetes("endpoint_port_name", self.service_port.map_or("", |port| &port.name));
        labels.set_kubernetes("endpoint_port_protocol", "TCP");
    }

    pub fn is(&self, reference: &PortReference) -> bool {
        self.declared.is_some_and(|(_, port)| match reference {
            PortReference::Number(number) => port.container_port == *number,
            PortReference::Name(name) => port.name == *name,
        })
    }
}

/// Copies the labels of an object that have these names.
pub fn copy_labels(labels: &mut LabelsBuilder, object: &ObjectMeta, names: &[String]) {
    for name in names {
        if let Some(value) = object.label(name).filter(|value| !value.is_empty()) {
            labels.set(sanitize_label_name(name), value);
        }
    }
}
