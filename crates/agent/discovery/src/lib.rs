//! Finds targets: listed ones, and those in files, DNS, HTTP responses, Kubernetes and Docker.
//!
//! A [`DiscoveryConfig`] holds the `*_configs` of one job. The [`DiscoveryHub`] runs them, and publishes a [`TargetSet`]
//! with the labels that Prometheus documents. Relabeling is left to the job.
//!
//! The hub also shares the watches of the Kubernetes API between all jobs. Sources that need more than labels read the
//! [`PodIndex`] of this node, or an [`ObjectSet`] of any type. A [`DockerClient`] reads the logs of a container.

mod config;
mod dns;
mod docker;
mod file_targets;
mod http_targets;
mod hub;
mod json_splitter;
mod kubernetes;
mod meta_labels;
mod objects;
mod polling;
mod target_groups;
mod target_set;
mod timing;
mod urls;

pub use config::DiscoveryConfig;
pub use docker::{ContainerDetails, ContainerLogMessage, ContainerLogStream, DEFAULT_DOCKER_HOST, DockerClient};
pub use hub::DiscoveryHub;
pub use kubernetes::{KubernetesAccess, ObjectKey, ObjectSet, ObjectWatch, PodIndex, wait_for_change};
pub use meta_labels::{ADDRESS_LABEL, MetaLabels, join_host_port, sanitize_label_name};
pub use objects::*;
pub use target_set::TargetSet;

/// The parsers of outside input, for the fuzz targets.
#[doc(hidden)]
pub mod parsers {
    pub use crate::docker::LogStreamDecoder;
    pub use crate::json_splitter::{JsonSplitter, SplitObject};
    pub use crate::kubernetes::WatchEvent;
    pub use crate::target_groups::parse_target_groups;
}

#[cfg(test)]
mod tests;
