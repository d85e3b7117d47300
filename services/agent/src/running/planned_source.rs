//! Divides a plan into the parts that a reload starts and stops on their own.

use crate::plan::{BuiltinSources, Fingerprinted, JobGroup};
use crate::status::{StatusServer, StatusSource};
use agent_core::context::{OutputRoute, SourceContext, TenantPolicy};
use agent_sources::container_metrics::ContainerMetrics;
use agent_sources::events::ClusterEvents;
use agent_sources::host_metrics::HostMetrics;
use agent_sources::logs::SourceJob;
use agent_sources::logs::files::FileJob;
use agent_sources::pod_metrics::PodMetrics;
use agent_sources::probes::{ClusterProbes, ListedProbes};
use agent_sources::receivers::{OtlpReceiver, ReceiverOutput, StatsdReceiver};
use agent_sources::scraper::ScrapeJob;
use discovery::{DiscoveryHub, KubernetesAccess};
use model::Labels;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The kind of a source, and its name among those of that kind.
pub type SourceId = (&'static str, String);

/// Something that a source depends on. It is left alone while all its inputs stay the same.
#[derive(Clone, PartialEq)]
pub enum SourceInput {
    Fingerprint(u64),
    Routes(Arc<[OutputRoute]>),
    Labels(Labels),
    Tenants(TenantPolicy),
    Cluster(KubernetesInputs),
    Address(std::net::SocketAddr),
}

#[derive(Clone, Default, PartialEq)]
pub struct KubernetesInputs {
    pub access: KubernetesAccess,
    /// With the section `kubernetes`, the pod of a sender gives its tenant.
    pub is_enabled: bool,
}

#[derive(Clone)]
pub struct PlannedSource<T> {
    pub work: T,
    pub inputs: Vec<SourceInput>,
    /// Its node is the agent's. The source gets its own when it starts.
    pub context: SourceContext,
    pub hub: DiscoveryHub,
}

/// What binds an address, and can therefore fail to start.
#[derive(Clone)]
pub enum ListenerWork {
    Syslog(Box<SourceJob>),
    Statsd { receiver: Box<StatsdReceiver>, knows_pods: bool },
    Otlp { receiver: OtlpReceiver, knows_pods: bool },
    Pipelines { receiver: OtlpReceiver, outputs: Vec<(ReceiverOutput, SourceContext)> },
    StatusPage(StatusServer),
}

pub enum CollectorWork {
    /// The jobs of one name, whose order decides which positions each has.
    Files(Vec<(FileJob, SourceContext)>),
    OtherLogs(Box<SourceJob>),
    Scrape(Box<ScrapeJob>),
    PodMetrics(Box<PodMetrics>),
    HostMetrics(Box<HostMetrics>),
    ContainerMetrics(Box<ContainerMetrics>),
    Events(Box<ClusterEvents>),
    ClusterProbes(Box<ClusterProbes>),
    ListedProbes(Box<ListedProbes>),
    OwnStatus {
        source: StatusSource,
        has_metrics: bool,
    },
}

pub struct SourceList {
    pub listeners: BTreeMap<SourceId, PlannedSource<ListenerWork>>,
    pub collectors: BTreeMap<SourceId, PlannedSource<CollectorWork>>,
    hub: DiscoveryHub,
    cluster: KubernetesInputs,
}

impl CollectorWork {
    pub fn needs_positions(&self) -> bool {
        matches!(self, CollectorWork::Files(_) | CollectorWork::OtherLogs(_) | CollectorWork::Events(_))
    }
}

impl SourceList {
    pub fn new(hub: DiscoveryHub, cluster: KubernetesInputs) -> SourceList {
        SourceList { listeners: BTreeMap::new(), collectors: BTreeMap::new(), hub, cluster }
    }

    pub fn add_jobs(&mut self, group: JobGroup, context: &SourceContext) {
        group.file_jobs.into_iter().for_each(|job| self.add_file_job(job, context));

        for Fingerprinted { source, fingerprint } in group.source_jobs {
            let id = (source.kind(), source.log_job().name().to_owned());
            let inputs = log_inputs(fingerprint, context);
            if source.kind() == "syslog" {
                self.listeners.insert(id, self.plan(ListenerWork::Syslog(source.into()), inputs, context));
            } else {
                self.collectors.insert(id, self.plan(CollectorWork::OtherLogs(source.into()), inputs, context));
            }
        }

        for Fingerprinted { source, fingerprint } in group.scrape_jobs {
            let id = ("scrape", format!("{}/{}", group.name, source.name()));
            let inputs = self.sample_inputs(fingerprint, context);
            self.collectors.insert(id, self.plan(CollectorWork::Scrape(source.into()), inputs, context));
        }
        if let Some(Fingerprinted { source, fingerprint }) = group.container_metrics {
            let inputs = self.sample_inputs(fingerprint, context);
            let planned = self.plan(CollectorWork::ContainerMetrics(source.into()), inputs, context);
            self.collectors.insert(("container_metrics", group.name.clone()), planned);
        }
        if let Some(Fingerprinted { source, fingerprint }) = group.probes {
            let inputs = self.sample_inputs(fingerprint, context);
            let planned = self.plan(CollectorWork::ListedProbes(source.into()), inputs, context);
            self.collectors.insert(("probes", group.name.clone()), planned);
        }
        if let Some((receiver, output)) = group.receiver {
            self.add_receiver_output(receiver, output, context);
        }
        if let Some(Fingerprinted { source, fingerprint }) = group.host_metrics {
            let inputs = self.sample_inputs(fingerprint, context);
            let planned = self.plan(CollectorWork::HostMetrics(source.into()), inputs, context);
            self.collectors.insert(("host_metrics", group.name), planned);
        }
    }

    pub fn add_builtin(&mut self, sources: BuiltinSources, context: &SourceContext) {
        if let Some(Fingerprinted { source, fingerprint }) = sources.pod_metrics {
            let inputs = self.sample_inputs(fingerprint, context);
            let planned = self.plan(CollectorWork::PodMetrics(source.into()), inputs, context);
            self.collectors.insert(("pod_metrics", String::new()), planned);
        }
        if let Some(Fingerprinted { source, fingerprint }) = sources.events {
            let mut inputs = self.sample_inputs(fingerprint, context);
            inputs.push(SourceInput::Routes(Arc::clone(&context.routes)));
            let planned = self.plan(CollectorWork::Events(source.into()), inputs, context);
            self.collectors.insert(("events", String::new()), planned);
        }
        if let Some(Fingerprinted { source, fingerprint }) = sources.cluster_probes {
            let inputs = self.sample_inputs(fingerprint, context);
            let planned = self.plan(CollectorWork::ClusterProbes(source.into()), inputs, context);
            self.collectors.insert(("cluster_probes", String::new()), planned);
        }
        if let Some(Fingerprinted { source, fingerprint }) = sources.probes {
            let inputs = self.sample_inputs(fingerprint, context);
            let planned = self.plan(CollectorWork::ListedProbes(source.into()), inputs, context);
            self.collectors.insert(("probes", String::new()), planned);
        }

        let knows_pods = self.cluster.is_enabled;
        if let Some(Fingerprinted { source, fingerprint }) = sources.statsd {
            let inputs = self.sample_inputs(fingerprint, context);
            let planned = self.plan(ListenerWork::Statsd { receiver: source.into(), knows_pods }, inputs, context);
            self.listeners.insert(("statsd", String::new()), planned);
        }
        if let Some(Fingerprinted { source, fingerprint }) = sources.otlp {
            let tenants = SourceInput::Tenants(context.tenants.clone());
            let inputs = vec![SourceInput::Fingerprint(fingerprint), tenants, self.cluster_input()];
            let planned = self.plan(ListenerWork::Otlp { receiver: source, knows_pods }, inputs, context);
            self.listeners.insert(("otlp", String::new()), planned);
        }
    }

    pub fn add_own_status(&mut self, source: StatusSource, has_metrics: bool, context: &SourceContext) {
        let labels = SourceInput::Labels(context.external_labels.clone());
        let routes = SourceInput::Routes(Arc::clone(&context.routes));
        let inputs = vec![SourceInput::Fingerprint(has_metrics.into()), labels, routes, self.cluster_input()];
        let planned = self.plan(CollectorWork::OwnStatus { source, has_metrics }, inputs, context);
        self.collectors.insert(("status", String::new()), planned);
    }

    pub fn add_status_page(&mut self, server: StatusServer, context: &SourceContext) {
        let inputs = vec![SourceInput::Address(server.address)];
        self.listeners.insert(("status", String::new()), self.plan(ListenerWork::StatusPage(server), inputs, context));
    }

    fn add_file_job(&mut self, job: Fingerprinted<FileJob>, context: &SourceContext) {
        let mut inputs = log_inputs(job.fingerprint, context);
        inputs.extend(job.discovery().has_kubernetes().then(|| self.cluster_input()));

        let empty = self.plan(CollectorWork::Files(Vec::new()), Vec::new(), context);
        let planned = self.collectors.entry(("file", job.log_job().name().to_owned())).or_insert(empty);
        planned.inputs.extend(inputs);
        if let CollectorWork::Files(jobs) = &mut planned.work {
            jobs.push((job.source, context.clone()));
        }
    }

    fn add_receiver_output(
        &mut self,
        receiver: Fingerprinted<OtlpReceiver>,
        output: Fingerprinted<ReceiverOutput>,
        context: &SourceContext,
    ) {
        let work = ListenerWork::Pipelines { receiver: receiver.source, outputs: Vec::new() };
        let empty = self.plan(work, Vec::new(), context);
        let planned = self.listeners.entry(("receiver", receiver.fingerprint.to_string())).or_insert(empty);
        planned.inputs.extend(log_inputs(output.fingerprint, context));
        planned.inputs.push(SourceInput::Labels(context.external_labels.clone()));
        if let ListenerWork::Pipelines { outputs, .. } = &mut planned.work {
            outputs.push((output.source, context.clone()));
        }
    }

    fn plan<T>(&self, work: T, inputs: Vec<SourceInput>, context: &SourceContext) -> PlannedSource<T> {
        PlannedSource { work, inputs, context: context.clone(), hub: self.hub.clone() }
    }

    /// The routes of samples belong to their `SampleWriter`, which outlives a reload.
    fn sample_inputs(&self, fingerprint: u64, context: &SourceContext) -> Vec<SourceInput> {
        let labels = SourceInput::Labels(context.external_labels.clone());
        let tenants = SourceInput::Tenants(context.tenants.clone());
        vec![SourceInput::Fingerprint(fingerprint), labels, tenants, self.cluster_input()]
    }

    fn cluster_input(&self) -> SourceInput {
        SourceInput::Cluster(self.cluster.clone())
    }
}

fn log_inputs(fingerprint: u64, context: &SourceContext) -> Vec<SourceInput> {
    let routes = SourceInput::Routes(Arc::clone(&context.routes));
    vec![SourceInput::Fingerprint(fingerprint), routes, SourceInput::Tenants(context.tenants.clone())]
}
