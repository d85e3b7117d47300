//! The agent's sources. Each reads its section of the configuration, and writes to a `SourceContext`.
//!
//! - [`logs`] reads files, containers, the journal, syslog and buckets.
//! - [`scraper`] scrapes targets as Prometheus does.
//! - [`pod_metrics`] has the built-in jobs for the pods of a Kubernetes node.
//! - [`events`] sends the events of Kubernetes as lines.
//! - [`probes`] checks services from the outside.
//! - [`host_metrics`] measures the host, and [`container_metrics`] its Docker containers.
//! - [`receivers`] take StatsD, OTLP and Zipkin from applications.

pub mod container_metrics;
pub mod events;
mod host;
pub mod host_metrics;
pub mod logs;
pub mod pod_metrics;
pub mod probes;
pub mod receivers;
pub mod scraper;

pub use host::host_name;
