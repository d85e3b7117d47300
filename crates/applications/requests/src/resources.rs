//! The processor time and the memory that namespaces and hosts have used in each hour.
//!
//! The `measurement` reads the metrics of the `conventions` into `spans`. Failed `scrapes` lower the measured time.

mod conventions;
mod measurement;
mod scrapes;
mod spans;

use model::TimeRange;
use querier::{Querier, QueryContext, QueryError, QueryOptions};
use std::collections::BTreeMap;
use std::fmt;
use tenancy::{ReadAccess, TenantAccess};

/// By the end of the hour, in Unix milliseconds.
pub type MeasuredResources = BTreeMap<ResourceKey, BTreeMap<i64, ResourceUse>>;

/// A host includes the pods that run on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ResourceKind {
    Namespace,
    Host,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ResourceKey {
    pub kind: ResourceKind,
    /// Empty unless its series name one.
    pub cluster: String,
    pub name: String,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct ResourceUse {
    /// In core milliseconds.
    pub cpu: ResourceAmount,
    /// In byte hours.
    pub memory: ResourceAmount,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct ResourceAmount {
    pub used: f64,
    /// 0 for a namespace, and for a host that states no capacity.
    pub available: f64,
    /// The amount is unknown if this is 0.
    pub measured_ms: f64,
}

impl ResourceKey {
    /// A name without a cluster matches in all clusters.
    pub fn has_name(&self, name: &str) -> bool {
        name == self.name
            || name.strip_prefix(&self.cluster).and_then(|rest| rest.strip_prefix('/')) == Some(&self.name)
    }
}

impl fmt::Display for ResourceKey {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.cluster.is_empty() { out.write_str(&self.name) } else { write!(out, "{}/{}", self.cluster, self.name) }
    }
}

impl ResourceUse {
    pub fn add(&mut self, other: &ResourceUse) {
        for (own, more) in [(&mut self.cpu, other.cpu), (&mut self.memory, other.memory)] {
            own.used += more.used;
            own.available += more.available;
            own.measured_ms += more.measured_ms;
        }
    }

    /// The time for which the known amounts were measured.
    pub fn measured_ms(&self) -> f64 {
        let both = [self.cpu.measured_ms, self.memory.measured_ms];
        both.into_iter().filter(|time_ms| *time_ms > 0.0).reduce(f64::min).unwrap_or(0.0)
    }
}

/// `range` has whole hours, with their ends and without their starts. Also returns warnings about rows that are lost.
pub async fn measure_resources(
    querier: &Querier,
    admitted: &TenantAccess<ReadAccess>,
    range: TimeRange,
) -> Result<(MeasuredResources, Vec<String>), QueryError> {
    let work = move |context: &QueryContext| measurement::read_resources(context, range);
    let options = QueryOptions { needs_heads: true, skips_backlog: true, ..QueryOptions::default() };
    querier.run_query(vec![admitted.clone()], options, work).await
}
