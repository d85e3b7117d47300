//! Turns a response of cAdvisor into the series of tenants.
//!
//! The labels `id` and `name` are new for each start of a container, so they are dropped. For a while after a restart,
//! cAdvisor has both the old and the new cgroup; the one that started later wins.
//!
//! Where cAdvisor cannot ask the runtime, as with cri-dockerd or a moved socket of containerd, the series of containers
//! have no `pod`. The ids in the status of the pods name them then.

use super::cgroup_tree::container_id;
use super::container_series::{START_SERIES, agent_labels, container_ids};
use crate::pod_metrics::series::ObjectSeriesSet;
use agent_core::context::{NAMESPACE_LABEL, SourceContext};
use discovery::{Pod, PodIndex};
use exposition::{ExposedValue, ExpositionError, ExpositionItem, LabelBuffer};
use model::labels::METRIC_NAME;
use model::{Labels, TenantId};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// A full node has about 15,000 with the default names.
const MAX_SAMPLES: usize = 500_000;

/// The kept samples of a response, by the path of their cgroup.
#[derive(Default)]
pub struct CadvisorResponse {
    cgroups: HashMap<String, CgroupSamples>,
    buffer: LabelBuffer,
    pub samples: usize,
}

#[derive(Default)]
struct CgroupSamples {
    start_seconds: f64,
    samples: Vec<(Labels, f64)>,
}

#[derive(Default)]
pub struct CadvisorReport {
    pub series: ObjectSeriesSet,
    /// The containers that `series` covers.
    pub container_ids: HashSet<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum CadvisorError {
    #[error("invalid response: {0}")]
    Invalid(#[from] ExpositionError),
    #[error("the response has more than {MAX_SAMPLES} samples; shorten kubernetes.cadvisor.keep")]
    TooManySamples,
}

impl CadvisorResponse {
    pub fn add(&mut self, item: ExpositionItem<'_>, kept_names: &HashSet<String>) -> Result<(), CadvisorError> {
        let ExpositionItem::Sample(sample) = item else { return Ok(()) };
        let ExposedValue::Float(value) = sample.value else { return Ok(()) };
        sample.series.read_labels(&mut self.buffer)?;
        let label = |wanted| self.buffer.iter().find(|(name, _)| *name == wanted).map_or("", |(_, value)| value);
        let name = label(METRIC_NAME);
        let is_kept = kept_names.contains(name);
        let has_owner = || !label("pod").is_empty() || container_in(label("id")).is_some();
        if !((is_kept || name == START_SERIES) && has_owner()) {
            return Ok(());
        }
        self.samples += 1;
        if self.samples > MAX_SAMPLES {
            return Err(CadvisorError::TooManySamples);
        }
        let cgroup = self.cgroups.entry(label("id").to_owned()).or_default();
        if name == START_SERIES {
            cgroup.start_seconds = value;
        }
        let is_needed = |label: &(&str, &str)| !matches!(label, ("id" | "name", _) | ("cpu", "total"));
        if is_kept && let Some(labels) = Labels::from_sorted(self.buffer.iter().filter(is_needed)) {
            cgroup.samples.push((labels, value));
        }
        Ok(())
    }

    pub fn into_report(self, pods: &PodIndex, context: &SourceContext, node: &str) -> CadvisorReport {
        let mut cgroups: Vec<_> = self.cgroups.into_iter().collect();
        cgroups.sort_by(|a, b| a.1.start_seconds.total_cmp(&b.1.start_seconds).then_with(|| b.0.cmp(&a.0)));
        let of_pod = |pod| container_ids(pod).map(move |(id, container)| (id, (pod, container)));
        let containers: HashMap<_, _> = pods.iter().map(Arc::as_ref).flat_map(of_pod).collect();
        let mut report = CadvisorReport::default();
        for (path, CgroupSamples { samples, .. }) in cgroups {
            let Some((first, _)) = samples.first() else { continue };
            let known = container_in(&path).and_then(|id| containers.get(id));
            let (pod, container) = match known {
                Some((pod, container)) => (Some(*pod), *container),
                None if first.get("pod").is_none() || first.get("namespace").is_none() => continue,
                None => (find_pod(pods, first, &path), first.value("container")),
            };
            let Some(tenant) = choose_tenant(pod, first.value("namespace"), samples.len(), context) else { continue };
            let own = agent_labels(node, pod, container);
            for (labels, value) in &samples {
                report.series.values.insert((tenant.clone(), with_labels(labels, &own)), *value);
            }
            report.container_ids.extend(container_in(&path).map(str::to_owned));
        }
        report
    }
}

fn container_in(path: &str) -> Option<&str> {
    // CRI-O has the processes one level below the container's scope.
    container_id(path.trim_end_matches("/container").rsplit('/').next()?)
}

/// A StatefulSet reuses the names of its pods, so the uid in the path must fit too.
fn find_pod<'p>(pods: &'p PodIndex, series: &Labels, path: &str) -> Option<&'p Pod> {
    let namespace = series.value("namespace");
    let name = series.value("pod");
    let is_in_path = |uid: &str| path.contains(uid) || path.contains(&uid.replace('-', "_"));
    let mut named = pods.iter().filter(|pod| pod.metadata.name == name && pod.metadata.namespace == namespace);
    named.find(|pod| is_in_path(&pod.metadata.uid) || pod.mirror_uid().is_some_and(is_in_path)).map(Arc::as_ref)
}

/// Returns `None` if the samples go nowhere.
fn choose_tenant(
    pod: Option<&Pod>,
    namespace: &str,
    samples: usize,
    context: &SourceContext,
) -> Option<Option<TenantId>> {
    let discovered = match pod {
        Some(pod) => pod.discovery_labels(),
        None if context.tenants.needs_pod() => {
            context.status.count_lost_rows(None, "unknown_pod", samples as u64);
            return None;
        }
        None => Labels::from_pairs([(NAMESPACE_LABEL, namespace)]),
    };
    context.tenants.tenant_of(&discovered).ok()
}

fn with_labels(labels: &Labels, own: &[(&str, &str)]) -> Labels {
    let served = labels.iter().filter(|(name, _)| own.iter().all(|(other, _)| other != name));
    let mut pairs: Vec<_> = served.chain(own.iter().copied()).collect();
    pairs.sort_unstable();
    Labels::from_sorted(pairs).unwrap_or_else(|| labels.clone())
}
