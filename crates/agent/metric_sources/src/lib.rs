//! The agent's sources of metrics.
//!
//! - [`scraper`] scrapes targets as Prometheus does.
//! - [`pod_metrics`] has the built-in jobs for the pods of a Kubernetes node.
//! - [`host_metrics`] measures the host.

pub mod host_metrics;
pub mod pod_metrics;
pub mod scraper;
