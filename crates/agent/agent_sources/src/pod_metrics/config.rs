//! Reads the metric jobs of the section `kubernetes`, and starts them.

use crate::pod_metrics::state::{ClusterStateJob, PodStateJob};
use crate::pod_metrics::targets::{self, TargetPolicy};
use crate::pod_metrics::usage::UsageJob;
use crate::scraper::{ScrapeDefaults, SentObjectState};
use agent_core::config::ConfigValue;
use agent_core::context::{SourceContext, TenantPolicy};
use discovery::DiscoveryHub;
use model::Labels;

#[derive(Debug)]
pub struct PodMetrics {
    usage: UsageJob,
    pod_state: Option<PodStateJob>,
    cluster_state: Option<ClusterStateJob>,
    targets: TargetPolicy,
    defaults: ScrapeDefaults,
}

impl PodMetrics {
    /// The keys of the section that `read` uses.
    pub const KEYS: [&str; 8] = [
        "node",
        "cadvisor",
        "pod_state",
        "cluster_state",
        "annotated_pods",
        "monitors",
        "trusted_namespaces",
        "namespace_limits",
    ];

    /// Returns the defaults for scrapes beside the jobs of the section, which leave out the series that those send.
    pub fn defaults_beside(
        section: &ConfigValue<'_>,
        defaults: &ScrapeDefaults,
        tenants: &TenantPolicy,
    ) -> ScrapeDefaults {
        let has_pods = section.get("pod_state").feature(true).is_some();
        let has_cluster = section.get("cluster_state").feature(has_pods).is_some();
        let mut defaults = defaults.clone();
        defaults.settings.sent_state = SentObjectState { has_pods, has_cluster, tenants: tenants.clone() };
        defaults.fingerprint ^= u64::from(has_pods) | (u64::from(has_cluster) << 1);
        defaults
    }

    /// Does no I/O.
    pub fn read(section: &ConfigValue<'_>, defaults: &ScrapeDefaults) -> PodMetrics {
        let pod_section = section.get("pod_state").feature(true);
        let pod_state = pod_section.as_ref().map(PodStateJob::read);
        let cluster_section = section.get("cluster_state").feature(pod_state.is_some());
        let has_node = section.get("node").is_set();
        let cadvisor = section.get("cadvisor");
        if !has_node && cadvisor.is_written() && cadvisor.feature(true).is_some() {
            cadvisor.warn("this has no effect without kubernetes.node");
        }
        PodMetrics {
            usage: UsageJob::read(cadvisor.feature(true).as_ref(), pod_section.as_ref()),
            cluster_state: cluster_section.map(|section| ClusterStateJob::read(&section, pod_state.clone())),
            pod_state,
            targets: TargetPolicy::read(section, &defaults.settings),
            defaults: defaults.clone(),
        }
    }

    pub fn sends_cluster_state(&self) -> bool {
        self.cluster_state.is_some()
    }

    /// See [`ScrapeDefaults::share_series_with`].
    pub fn share_series_with(&mut self, other: &ScrapeDefaults) {
        self.defaults.share_series_with(other);
    }

    /// Errors of the jobs go to the status board.
    pub fn start(self, context: &SourceContext, hub: &DiscoveryHub) {
        let external_labels = Labels::from_pairs(self.defaults.external_labels.iter().chain(&context.external_labels));
        let context = &SourceContext { external_labels, ..context.clone() };
        self.usage.start(context, hub, &self.defaults);
        if let Some(job) = self.pod_state {
            job.start(context, hub);
        }
        if let Some(job) = self.cluster_state {
            job.start(context, hub);
        }
        targets::start(self.targets, context, hub, &self.defaults);
    }
}
