//! Runs a plan. The queue and the counts last as long as the process, and a source as long as its settings.
//!
//! The start is a reload from nothing: `planned_source` lists what is wanted, and `listeners` and `collectors` compare
//! that with what runs.

mod collectors;
mod listeners;
mod planned_source;
mod source_tasks;

use crate::plan::{AgentPlan, JobGroup};
use crate::status::{DEFAULT_LISTEN, ReloadRequest, StatusServer, StatusSource, StatusView};
use agent_core::context::{SampleWriter, SourceContext};
use agent_core::outbox::{Outbox, OutboxCommit, OutboxError};
use agent_core::status::{SourceStatus, StatusBoard};
use anyhow::anyhow;
use collectors::CollectorSet;
use discovery::{DiscoveryHub, KubernetesAccess};
use futures::future::select_all;
use listeners::ListenerSet;
use node::ProcessNode;
use planned_source::{KubernetesInputs, SourceList};
use source_tasks::stop_nodes;
use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use telemetry::LogSettings;
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

/// How long a server that answers gets the remaining rows. Kubernetes kills a pod after 30 s.
const DRAIN_TIME: Duration = Duration::from_secs(5);
/// After a restart, the previous process may need a moment to exit. Each try waits about a second.
const LOCK_TRIES: u32 = 4;
const POSITIONS_POLL_INTERVAL: Duration = Duration::from_millis(250);

pub struct RunningAgent {
    /// Runs the tasks that belong to no single source.
    node: ProcessNode,
    outbox: Outbox,
    status: StatusBoard,
    /// By the name of their group. That of a removed group stays, to write its staleness markers.
    sample_writers: HashMap<String, SampleWriter>,
    hub: DiscoveryHub,
    cluster: KubernetesInputs,
    listeners: ListenerSet,
    collectors: CollectorSet,
    view: watch::Sender<StatusView>,
    reloads: mpsc::Sender<ReloadRequest>,
    log: LogSettings,
    /// Is there while the files differ from what runs.
    reload_status: Option<SourceStatus>,
}

impl RunningAgent {
    /// `reloads` gets the requests to `/-/reload`.
    pub async fn start(
        plan: AgentPlan,
        folder: &Path,
        reloads: mpsc::Sender<ReloadRequest>,
    ) -> anyhow::Result<RunningAgent> {
        let node = ProcessNode::new(1);
        let status = StatusBoard::default();
        let outbox = open_outbox(&plan, folder, &status)?;
        let mut agent = RunningAgent {
            sample_writers: HashMap::new(),
            hub: DiscoveryHub::new(&node, &status, KubernetesAccess::default()),
            cluster: KubernetesInputs::default(),
            listeners: ListenerSet::default(),
            collectors: CollectorSet::default(),
            view: watch::Sender::default(),
            log: plan.log.clone(),
            reload_status: None,
            node,
            outbox,
            status,
            reloads,
        };

        if let Err(error) = agent.apply(plan).await.and_then(|()| agent.start_collectors()) {
            agent.stop().await;
            return Err(error);
        }
        agent.view.send_modify(|view| view.is_started = true);
        Ok(agent)
    }

    /// Starts the sources that wait for their positions, and returns when the agent cannot go on. May be cancelled.
    pub async fn supervise(&mut self) -> anyhow::Error {
        loop {
            let stops = self.nodes().map(ProcessNode::stop_signal);
            let any_stop = select_all(stops.map(|mut stop| Box::pin(async move { stop.wait().await })));
            tokio::select! {
                () = self.outbox.ended() => return OutboxError::Closed.into(),
                _ = any_stop => return anyhow!("a task has failed"),
                () = sleep(POSITIONS_POLL_INTERVAL), if self.collectors.has_waiting() => {}
            }
            if let Err(error) = self.start_collectors() {
                return error;
            }
        }
    }

    /// Takes a new plan, or the errors of its files. A failure stays on the status page until the next reload.
    pub(crate) async fn reload(&mut self, plan: Result<AgentPlan, String>) -> Result<(), String> {
        // Findings may quote secrets, and the default tenant gets to see the status.
        let findings = plan.as_ref().err().cloned();
        let applied = match plan {
            Ok(plan) => self.apply(plan).await,
            Err(_) => Err(anyhow!("the new one has errors, which the agent's log and --check name")),
        };
        let applied = applied.map_err(|error| error.context("keeping the previous configuration"));

        self.reload_status = None;
        let Err(error) = applied.and_then(|()| self.start_collectors()) else {
            tracing::info!("configuration reloaded");
            return Ok(());
        };
        let status = self.reload_status.insert(self.status.register("configuration", "", "reload", None));
        status.record_error(format!("{error:#}"));
        Err(findings.unwrap_or_else(|| format!("{error:#}")))
    }

    pub async fn stop(self) {
        // Sources tell a stop from a reload by this signal.
        self.node.stop();
        stop_nodes(self.nodes()).await;
        for writer in self.sample_writers.values() {
            if timeout(DRAIN_TIME, writer.flush()).await.is_err() {
                tracing::warn!("the last samples were not written to the queue");
            }
        }

        self.outbox.close(DRAIN_TIME).await;
        let waiting_rows: u64 = self.outbox.queues().iter().map(|queue| queue.rows).sum();
        tracing::info!(waiting_rows, "stopped");
    }

    fn nodes(&self) -> impl Iterator<Item = &ProcessNode> {
        self.listeners.nodes().chain(self.collectors.nodes()).chain([&self.node])
    }

    /// Does all but start the new collectors. After an error, the previous plan runs.
    async fn apply(&mut self, plan: AgentPlan) -> anyhow::Result<()> {
        let cluster =
            KubernetesInputs { access: plan.kubernetes.clone(), is_enabled: plan.builtin.pod_metrics.is_some() };
        let hub = match cluster == self.cluster {
            true => self.hub.clone(),
            false => DiscoveryHub::new(&self.node, &self.status, cluster.access.clone()),
        };
        let view =
            StatusView { addresses: plan.used_addresses(), is_public: plan.status.is_public, ..*self.view.borrow() };
        plan.groups().for_each(|group| self.start_sample_writer(group));
        let contexts = self.contexts_of(&plan);

        let mut sources = SourceList::new(hub.clone(), cluster.clone());
        let status_server = self.status_server(&plan);
        if let Some(group) = plan.status_group() {
            sources.add_own_status(status_server.source.clone(), plan.status.sends_metrics, &contexts[group]);
        }
        sources.add_status_page(status_server, &contexts[0]);
        sources.add_builtin(plan.builtin, &contexts[0]);
        for (group, context) in std::iter::once(plan.own).chain(plan.imported).zip(&contexts) {
            sources.add_jobs(group, context);
        }
        self.listeners.apply(sources.listeners).await?;

        if plan.log != self.log {
            tracing::warn!("log.level and log.format change at the next start");
        }
        self.hub = hub;
        self.cluster = cluster;
        self.view.send_replace(view);
        self.outbox.reconfigure(plan.queue_size, plan.destinations);
        contexts.iter().for_each(|context| context.samples.set_routes(Arc::clone(&context.routes)));
        self.collectors.foreign_positions = plan.foreign_positions;
        self.collectors.apply(sources.collectors).await;

        // A new source must see the last positions of its predecessor.
        Ok(self.outbox.commit(OutboxCommit::default()).await?)
    }

    fn start_collectors(&mut self) -> anyhow::Result<()> {
        self.collectors.start_waiting(&self.hub, !self.outbox.disk().lacks_positions)
    }

    fn status_server(&self, plan: &AgentPlan) -> StatusServer {
        StatusServer {
            source: StatusSource {
                board: self.status.clone(),
                outbox: self.outbox.clone(),
                view: self.view.subscribe(),
            },
            address: plan.status.listen.unwrap_or(DEFAULT_LISTEN),
            is_optional: plan.status.listen.is_none() && !self.view.borrow().is_started,
            reloads: self.reloads.clone(),
        }
    }

    fn start_sample_writer(&mut self, group: &JobGroup) {
        self.sample_writers.entry(group.name.clone()).or_insert_with(|| {
            let writer = SampleWriter::new(self.outbox.clone(), self.status.clone(), group.routes.clone().into());
            self.node.spawn("samples", writer.clone().flush_until(self.node.stop_signal()));
            writer
        });
    }

    /// One for each group; the first is that of the own file.
    fn contexts_of(&self, plan: &AgentPlan) -> Vec<SourceContext> {
        let context_of = |group: &JobGroup| SourceContext {
            node: self.node.clone(),
            agent_stop: self.node.stop_signal(),
            outbox: self.outbox.clone(),
            status: self.status.clone(),
            routes: group.routes.clone().into(),
            samples: self.sample_writers[&group.name].clone(),
            external_labels: group.external_labels.clone(),
            tenants: group.tenants.clone(),
        };
        plan.groups().map(context_of).collect()
    }
}

fn open_outbox(plan: &AgentPlan, folder: &Path, status: &StatusBoard) -> Result<Outbox, OutboxError> {
    let open = || Outbox::open(&folder.join("queue"), plan.queue_size, plan.destinations.clone(), status.clone());
    for _ in 0..LOCK_TRIES {
        match open() {
            Err(OutboxError::Locked { .. }) => {}
            result => return result,
        }
    }
    open()
}

#[cfg(test)]
mod tests;
