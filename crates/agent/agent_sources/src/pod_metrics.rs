//! The metrics of the pods of a Kubernetes node: the built-in jobs of the section `kubernetes`.
//!
//! [`PodMetrics`] reads the section, and starts three independent parts:
//!
//! - `usage` sends what containers use, from the kubelet's cAdvisor and from cgroups.
//! - `state` sends the state of pods, workloads and nodes under the names of kube-state-metrics.
//! - `targets` scrapes the pods that tenants name in annotations, ServiceMonitors and PodMonitors.
//!
//! The first two compute their samples, and `series` writes them. docs/reference/agent/pod-metrics.md is the manual.

mod config;
pub(crate) mod series;
mod state;
mod targets;
pub(crate) mod timing;
mod usage;

pub use config::PodMetrics;
pub(crate) use state::{ClusterElection, Workload, WorkloadResource};
#[doc(hidden)]
pub use targets::{TargetPolicy, targets_of_objects};

#[cfg(test)]
pub(crate) mod test_objects;
#[cfg(test)]
mod tests;
