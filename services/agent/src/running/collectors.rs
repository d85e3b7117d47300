//! The sources that read or scrape. A reload stops and starts only those that have changed.

use super::planned_source::{CollectorWork, PlannedSource, SourceId, SourceInput};
use super::source_tasks::{on_node, stop_nodes};
use crate::status;
use agent_core::context::SourceContext;
use agent_sources::logs::files::{FileJob, FileJobs};
use agent_sources::scraper::{RunningScrapeJob, ScrapeDefaults};
use discovery::DiscoveryHub;
use node::ProcessNode;
use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;

type PlannedCollector = PlannedSource<CollectorWork>;

#[derive(Default)]
pub struct CollectorSet {
    pub foreign_positions: Vec<PathBuf>,
    running: HashMap<SourceId, RunningCollector>,
    waiting: Vec<(SourceId, PlannedCollector)>,
    files: FileJobs,
    /// Lets the targets of all files and reloads know of each other's series.
    shared_series: ScrapeDefaults,
}

struct RunningCollector {
    inputs: Vec<SourceInput>,
    node: ProcessNode,
    scrape_job: Option<RunningScrapeJob>,
}

impl RunningCollector {
    fn can_become(&self, planned: &PlannedCollector) -> bool {
        match (&self.scrape_job, &planned.work) {
            (Some(running), CollectorWork::Scrape(job)) => running.can_update(job, &planned.context.external_labels),
            _ => self.inputs == planned.inputs,
        }
    }

    fn update(&mut self, planned: PlannedCollector) {
        if let (Some(running), CollectorWork::Scrape(job)) = (&self.scrape_job, planned.work)
            && self.inputs != planned.inputs
        {
            running.update(*job, &on_node(&planned.context, &self.node), &planned.hub);
        }
        self.inputs = planned.inputs;
    }
}

impl CollectorSet {
    pub fn nodes(&self) -> impl Iterator<Item = &ProcessNode> {
        self.running.values().map(|collector| &collector.node)
    }

    pub fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Updates or stops those that run. The others then wait for `start_waiting`.
    pub async fn apply(&mut self, wanted: BTreeMap<SourceId, PlannedCollector>) {
        let is_outdated = |id: &SourceId, running: &mut RunningCollector| {
            wanted.get(id).is_none_or(|planned| !running.can_become(planned))
        };
        let outdated: Vec<_> = self.running.extract_if(is_outdated).map(|(_, running)| running.node).collect();

        self.waiting.clear();
        for (id, planned) in wanted {
            match self.running.get_mut(&id) {
                Some(running) => running.update(planned),
                None => self.waiting.push((id, planned)),
            }
        }
        stop_nodes(&outdated).await;
    }

    /// Without `has_positions`, the sources that would send their logs again go on waiting.
    ///
    /// # Errors
    /// If the new jobs for files cannot start. All other sources run then.
    pub fn start_waiting(&mut self, hub: &DiscoveryHub, has_positions: bool) -> anyhow::Result<()> {
        let ready: Vec<_> =
            self.waiting.extract_if(.., |(_, planned)| has_positions || !planned.work.needs_positions()).collect();
        let mut file_jobs = Vec::new();
        for (id, planned) in ready {
            let running = self.start(planned, &mut file_jobs)?;
            self.running.insert(id, running);
        }

        let file_nodes: Vec<_> = file_jobs.iter().map(|(_, context)| context.node.clone()).collect();
        if let Err(error) = self.files.add(file_jobs, hub, &self.foreign_positions) {
            file_nodes.iter().for_each(ProcessNode::stop);
            self.running.retain(|_, running| !running.node.stop_signal().is_set());
            return Err(error.into());
        }
        Ok(())
    }

    /// Jobs for files are only added to `file_jobs`, because they divide the saved positions among them.
    fn start(
        &self,
        planned: PlannedCollector,
        file_jobs: &mut Vec<(FileJob, SourceContext)>,
    ) -> anyhow::Result<RunningCollector> {
        let PlannedSource { work, inputs, context, hub } = planned;
        let node = ProcessNode::new(1);
        let context = &on_node(&context, &node);

        let mut scrape_job = None;
        match work {
            CollectorWork::Files(jobs) => {
                file_jobs.extend(jobs.into_iter().map(|(job, own)| (job, on_node(&own, &node))))
            }
            CollectorWork::OtherLogs(job) => job.start(context, &hub, &self.foreign_positions)?,
            CollectorWork::Scrape(mut job) => {
                job.share_series_with(&self.shared_series);
                scrape_job = Some(job.start(context, &hub));
            }
            CollectorWork::PodMetrics(mut source) => {
                source.share_series_with(&self.shared_series);
                source.start(context, &hub);
            }
            CollectorWork::HostMetrics(source) => source.on_node(hub.node_name()).start(context),
            CollectorWork::ContainerMetrics(source) => source.start(context),
            CollectorWork::Events(source) => source.start(context, &hub),
            CollectorWork::ClusterProbes(source) => source.start(context, &hub),
            CollectorWork::ListedProbes(source) => source.start(context),
            CollectorWork::OwnStatus { source, has_metrics } => {
                status::start_sending(source, has_metrics, context, hub.node_name())
            }
        }
        Ok(RunningCollector { inputs, node, scrape_job })
    }
}
