//! The parts of Kubernetes objects that the agent uses. All other fields are skipped while decoding.
//!
//! Fields have the names of the Kubernetes API. An absent text is empty.

mod ingress;
mod metadata;
mod node;
mod pod;
mod pod_status;
mod quantity;
mod service;

pub(crate) use ingress::Ingress;
pub use ingress::{IngressRule, IngressSpec};
pub(crate) use metadata::Namespace;
pub use metadata::{ObjectCondition, ObjectMeta, ObjectTime, OwnerReference, null_as_default};
pub use node::{DaemonEndpoint, DaemonEndpoints, Node, NodeAddress, NodeSpec, NodeStatus};
pub use pod::{ContainerPort, ContainerResources, Pod, PodContainer, PodSpec};
pub use pod_status::{ContainerState, ContainerStatus, PodIp, PodStatus, RunningState, TerminatedState, WaitingState};
pub use quantity::ResourceQuantity;
pub use service::{
    EndpointConditions, EndpointPort, EndpointSlice, ObjectReference, Service, ServicePort, ServiceSpec, SliceEndpoint,
};
