//! Checks services from the outside, under the metric names of Prometheus's blackbox exporter.
//!
//! - A `target` comes from the operator's file ([`ListedProbes`]), or from Services and Ingresses ([`ClusterProbes`]).
//! - `pool` runs a loop for each target. `http` and `tcp` make one attempt, whose `outcome` becomes samples.

mod cluster;
mod http;
mod listed;
mod outcome;
mod pool;
mod target;
mod tcp;

pub use cluster::ClusterProbes;
pub use listed::ListedProbes;

#[cfg(test)]
mod tests;
