//! Reads the agent's own file.

use super::destinations::{MAIN_DESTINATION, MainServer};
use super::{AgentPlan, Fingerprinted, JobGroup};
use crate::args::AgentArgs;
use agent_core::config::ConfigValue;
use agent_core::context::{OutputRoute, TenantPolicy};
use agent_core::outbox::{DEFAULT_MAX_SIZE, MIN_MAX_SIZE};
use agent_sources::events::ClusterEvents;
use agent_sources::host_metrics::HostMetrics;
use agent_sources::logs::SourceJob;
use agent_sources::logs::files::FileJob;
use agent_sources::pod_metrics::PodMetrics;
use agent_sources::probes::{ClusterProbes, ListedProbes};
use agent_sources::receivers::{OtlpReceiver, StatsdReceiver};
use agent_sources::scraper::ScrapeDefaults;
use discovery::KubernetesAccess;
use model::{ByteSize, Labels};
use std::net::SocketAddr;
use telemetry::{LogFormat, LogSettings};

/// The sources that are not jobs.
pub struct BuiltinSources {
    pub pod_metrics: Option<Fingerprinted<PodMetrics>>,
    pub events: Option<Fingerprinted<ClusterEvents>>,
    pub cluster_probes: Option<Fingerprinted<ClusterProbes>>,
    pub probes: Option<Fingerprinted<ListedProbes>>,
    pub statsd: Option<Fingerprinted<StatsdReceiver>>,
    pub otlp: Option<Fingerprinted<OtlpReceiver>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StatusSettings {
    /// `status.listen`: the address of the status page. Without it, the default address is used if it is free.
    pub listen: Option<SocketAddr>,
    /// `status.public`: also show the page and the metrics to other machines. They name the sources of all tenants.
    pub is_public: bool,
    /// `status.send`: tell tenants of their losses and failing sources.
    pub sends_problems: bool,
    /// `status.send` too, but off by default if the agent only replaces another program.
    pub sends_metrics: bool,
}

impl BuiltinSources {
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        let all = [
            self.pod_metrics.is_some().then_some("pod metrics"),
            self.events.is_some().then_some("events"),
            (self.probes.is_some() || self.cluster_probes.is_some()).then_some("probes"),
            self.statsd.is_some().then_some("StatsD"),
            self.otlp.is_some().then_some("OTLP"),
        ];
        all.into_iter().flatten()
    }
}

pub fn read(root: &ConfigValue<'_>, args: &AgentArgs, server: &MainServer, defaults: &ScrapeDefaults) -> AgentPlan {
    let labels = read_label_names(&root.get("labels"));
    let route = OutputRoute { stream_labels: labels.clone(), ..OutputRoute::to(MAIN_DESTINATION) };
    let external_labels = Labels::from_pairs(labels.iter().chain(&defaults.external_labels));
    let mut own = JobGroup::new("own", vec![route], external_labels, TenantPolicy::read(&root.get("tenants")));
    own.reads_line_times = true;
    let feature = |name| root.get(name).feature(false);
    let cluster = feature("kubernetes");
    let kubernetes = cluster.as_ref().map(KubernetesAccess::read).unwrap_or_default();
    let defaults = &match &cluster {
        Some(cluster) => PodMetrics::defaults_beside(cluster, defaults, &own.tenants),
        None => defaults.clone(),
    };

    let pod_logs = cluster.as_ref().and_then(|cluster| cluster.get("logs").feature(true));
    own.file_jobs.extend(Fingerprinted::read(pod_logs, FileJob::pods));
    own.file_jobs.extend(Fingerprinted::read(feature("docker"), FileJob::docker));
    own.source_jobs.extend(Fingerprinted::read(feature("journal"), SourceJob::journal));
    own.read_log_jobs(&root.get("logs"), &[]);
    own.read_scrape_jobs(&root.get("metrics"), defaults, &kubernetes);
    own.host_metrics = Fingerprinted::read(feature("host_metrics"), HostMetrics::read);
    let pod_metrics = cluster.as_ref().map(|cluster| read_pod_metrics(cluster, defaults));
    let sends_cluster_state = pod_metrics.as_ref().is_some_and(|metrics| metrics.sends_cluster_state());
    let builtin = BuiltinSources {
        pod_metrics,
        events: cluster.as_ref().and_then(|cluster| read_events(cluster, sends_cluster_state)),
        cluster_probes: cluster.as_ref().and_then(read_cluster_probes),
        probes: read_probes(root.get("probes"), &kubernetes),
        statsd: Fingerprinted::read(feature("statsd"), StatsdReceiver::read),
        otlp: Fingerprinted::read(feature("otlp"), OtlpReceiver::read),
    };
    root.get("scrape_configs")
        .refuse("write `logs` or `metrics` here, or give this file with --promtail or --prometheus");
    // An agent that only replaces Promtail or Prometheus adds no series to theirs.
    let is_main_used = server.is_given() || !own.is_empty() || builtin.names().next().is_some();
    let has_own_settings = args.config.is_some() || !args.has_imports();
    AgentPlan {
        destinations: vec![server.destination(MAIN_DESTINATION, None)],
        own,
        builtin,
        imported: Vec::new(),
        printed_translation: None,
        foreign_positions: Vec::new(),
        kubernetes,
        queue_size: read_queue_size(&root.get("queue").get("max_size")),
        status: read_status(&root.get("status"), args, is_main_used && has_own_settings),
        log: read_log(&root.get("log")),
    }
}

fn read_pod_metrics(cluster: &ConfigValue<'_>, defaults: &ScrapeDefaults) -> Fingerprinted<PodMetrics> {
    let source = PodMetrics::read(cluster, defaults);
    let values = PodMetrics::KEYS.map(|key| cluster.get(key)).map(|value| (value.is_written(), value.fingerprint()));
    Fingerprinted { source, fingerprint: defaults.fingerprint }.including(values)
}

fn read_events(cluster: &ConfigValue<'_>, is_on_by_default: bool) -> Option<Fingerprinted<ClusterEvents>> {
    let source = ClusterEvents::read(cluster, is_on_by_default)?;
    Some(
        Fingerprinted { source, fingerprint: 0 }
            .including(ClusterEvents::KEYS.map(|key| cluster.get(key).fingerprint())),
    )
}

fn read_cluster_probes(cluster: &ConfigValue<'_>) -> Option<Fingerprinted<ClusterProbes>> {
    let source = ClusterProbes::read(cluster)?;
    Some(
        Fingerprinted { source, fingerprint: 0 }
            .including(ClusterProbes::KEYS.map(|key| cluster.get(key).fingerprint())),
    )
}

fn read_probes(list: ConfigValue<'_>, kubernetes: &KubernetesAccess) -> Option<Fingerprinted<ListedProbes>> {
    if !list.is_set() {
        return None;
    }
    if kubernetes.node_name().is_some() {
        list.warn("the agent of each node runs these probes; give them to an agent without kubernetes.node");
    }
    Fingerprinted::read(Some(list), ListedProbes::read)
}

/// Reads labels that are added to streams. One invalid name would make the server refuse all lines.
pub fn read_label_names(section: &ConfigValue<'_>) -> Labels {
    for (name, value) in section.entries() {
        if !wire::loki::is_label_name(name) {
            value.error("the name of a label has letters, digits and `_`, and does not begin with a digit");
        }
    }
    section.labels()
}

fn read_queue_size(value: &ConfigValue<'_>) -> ByteSize {
    let size = value.size().unwrap_or(DEFAULT_MAX_SIZE);
    if size < MIN_MAX_SIZE {
        value.error(format!("the queue needs at least {MIN_MAX_SIZE}"));
    }
    size
}

fn read_status(section: &ConfigValue<'_>, args: &AgentArgs, sends_metrics_by_default: bool) -> StatusSettings {
    let is_sent = section.get("send").boolean();
    StatusSettings {
        listen: args.listen.or(section.get("listen").parse()),
        is_public: section.get("public").boolean().unwrap_or(false),
        sends_problems: is_sent.unwrap_or(true),
        sends_metrics: is_sent.unwrap_or(sends_metrics_by_default),
    }
}

fn read_log(section: &ConfigValue<'_>) -> LogSettings {
    let defaults = LogSettings::default();
    let format = section.get("format").convert(|name| match name {
        "text" => Ok(LogFormat::Text),
        "json" => Ok(LogFormat::Json),
        _ => Err("expected text or json"),
    });
    let level = section.get("level").text().map_or(defaults.level, str::to_owned);
    let settings = LogSettings { level, format: format.unwrap_or(defaults.format) };
    if let Err(error) = settings.check() {
        section.error(error);
    }
    settings
}
