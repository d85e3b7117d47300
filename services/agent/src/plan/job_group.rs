//! The jobs of one file or pipeline, and where their rows go.

use super::fingerprint::Fingerprinted;
use agent_core::config::ConfigValue;
use agent_core::context::{OutputRoute, TenantPolicy};
use agent_sources::container_metrics::ContainerMetrics;
use agent_sources::host_metrics::HostMetrics;
use agent_sources::logs::SourceJob;
use agent_sources::logs::files::FileJob;
use agent_sources::probes::ListedProbes;
use agent_sources::receivers::{OtlpReceiver, ReceiverOutput};
use agent_sources::scraper::{ScrapeDefaults, ScrapeJob};
use discovery::{DiscoveryConfig, KubernetesAccess};
use model::Labels;

pub struct JobGroup {
    /// Identifies the group across reloads.
    pub name: String,
    pub routes: Vec<OutputRoute>,
    pub external_labels: Labels,
    pub tenants: TenantPolicy,
    /// Whether log jobs read times from their lines. Those of Promtail and Alloy do not.
    pub reads_line_times: bool,
    pub file_jobs: Vec<Fingerprinted<FileJob>>,
    pub source_jobs: Vec<Fingerprinted<SourceJob>>,
    pub scrape_jobs: Vec<Fingerprinted<ScrapeJob>>,
    pub host_metrics: Option<Fingerprinted<HostMetrics>>,
    pub container_metrics: Option<Fingerprinted<ContainerMetrics>>,
    pub probes: Option<Fingerprinted<ListedProbes>>,
    /// Pipelines whose receivers have equal settings share one listener.
    pub receiver: Option<(Fingerprinted<OtlpReceiver>, Fingerprinted<ReceiverOutput>)>,
}

impl JobGroup {
    pub fn new(name: &str, routes: Vec<OutputRoute>, external_labels: Labels, tenants: TenantPolicy) -> JobGroup {
        JobGroup {
            name: name.to_owned(),
            routes,
            external_labels,
            tenants,
            reads_line_times: false,
            file_jobs: Vec::new(),
            source_jobs: Vec::new(),
            scrape_jobs: Vec::new(),
            host_metrics: None,
            container_metrics: None,
            probes: None,
            receiver: None,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.file_jobs.is_empty()
            && self.source_jobs.is_empty()
            && self.scrape_jobs.is_empty()
            && self.host_metrics.is_none()
    }

    /// Reads a list like Promtail's `scrape_configs`.
    pub fn read_log_jobs(&mut self, list: &ConfigValue<'_>, of_other_files: &[&SourceJob]) {
        for section in list.items() {
            let Some(job) = SourceJob::read(&section) else {
                let job = FileJob::read(&section);
                let job = if self.reads_line_times { job.reading_times(&section) } else { job };
                self.file_jobs.push(Fingerprinted::new(job, &section));
                continue;
            };
            let job = if self.reads_line_times { job.reading_times(&section) } else { job };
            let others = || of_other_files.iter().copied().chain(self.source_jobs.iter().map(|other| &other.source));
            let shares_position =
                |other: &SourceJob| other.kind() == job.kind() && other.log_job().name() == job.log_job().name();
            if others().any(shares_position) {
                section.get("job_name").error(format!("another {} job has this name", job.kind()));
            }
            let job = job.distinct_from(others());

            // The client of a bucket reads its credentials once. All other sources follow their files themselves.
            self.source_jobs
                .push(Fingerprinted::new(job, &section).including_files(&section.get("bucket").get("options")));
        }
    }

    /// Reads a list like Prometheus's `scrape_configs`.
    pub fn read_scrape_jobs(
        &mut self,
        list: &ConfigValue<'_>,
        defaults: &ScrapeDefaults,
        kubernetes: &KubernetesAccess,
    ) {
        for section in list.items() {
            let job = ScrapeJob::read(&section, defaults);
            if self.scrape_jobs.iter().any(|other| other.name() == job.name()) {
                section.get("job_name").error("another job has this name");
            }
            for target in job.discovery().static_targets() {
                if let Err(error) = job.preview_target(&target, &self.tenants) {
                    section.get("static_configs").warn(format!("a target cannot be scraped: {error}"));
                }
            }
            warn_of_shared_targets(&section, job.discovery(), kubernetes);
            self.scrape_jobs.push(Fingerprinted::new(job, &section).including(defaults.fingerprint));
        }
    }
}

/// Agents do not coordinate, so each pod of a DaemonSet would scrape a target that belongs to no node.
fn warn_of_shared_targets(job: &ConfigValue<'_>, discovery: &DiscoveryConfig, kubernetes: &KubernetesAccess) {
    if kubernetes.node_name().is_some() && !discovery.is_node_local() {
        job.warn("the agents of all nodes scrape these targets; move the job to an agent without kubernetes.node");
    }
}
