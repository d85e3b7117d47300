//! Starts the queue and the sources of a plan, and stops them in the order that loses nothing.

use crate::plan::{AgentPlan, BuiltinSources, JobGroup};
use crate::status::{self, StatusSource};
use anyhow::{Context, anyhow};
use discovery::DiscoveryHub;
use node::ProcessNode;
use outbox::{Outbox, OutboxError};
use source_context::{SampleWriter, SourceContext};
use source_status::{SourceStatus, StatusBoard};
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How long sources may take to commit what they have.
const SOURCE_STOP_TIME: Duration = Duration::from_secs(10);
/// How long a server that answers gets the remaining rows. Kubernetes kills a pod after 30 s.
const DRAIN_TIME: Duration = Duration::from_secs(5);
/// After a restart, the previous process may need a moment to exit. Each try waits about a second.
const LOCK_TRIES: u32 = 4;

pub struct RunningAgent {
    node: ProcessNode,
    outbox: Outbox,
    status: StatusBoard,
    sample_writers: Vec<SampleWriter>,
    /// Is there while the files differ from what runs.
    reload_status: Option<SourceStatus>,
}

impl RunningAgent {
    pub async fn start(plan: AgentPlan, folder: &Path) -> anyhow::Result<RunningAgent> {
        // The queue has the lines of all tenants.
        let created = DirBuilder::new().recursive(true).mode(0o700).create(folder);
        created.with_context(|| format!("cannot create {}; choose another folder with --data", folder.display()))?;
        let status = StatusBoard::default();
        let outbox = open_outbox(&plan, folder, &status)?;
        let mut agent =
            RunningAgent { node: ProcessNode::new(1), outbox, status, sample_writers: Vec::new(), reload_status: None };
        match agent.start_sources(plan).await {
            Ok(()) => Ok(agent),
            Err(error) => {
                agent.stop().await;
                Err(error)
            }
        }
    }

    /// Waits until the agent cannot go on.
    pub async fn failed(&self) -> anyhow::Error {
        let mut stop = self.node.stop_signal();
        tokio::select! {
            error = self.outbox.ended() => error.into(),
            () = stop.wait() => anyhow!("a task has failed"),
        }
    }

    /// Shows on the status page why the last reload failed; `None` if it did not.
    pub fn set_reload_error(&mut self, error: Option<&str>) {
        self.reload_status = error.map(|error| {
            let status = self.status.register("configuration", "", "reload", None);
            status.record_error(format!("keeping the previous configuration: {error}"));
            status
        });
    }

    pub async fn stop(self) {
        for task in self.node.drain(SOURCE_STOP_TIME).await {
            tracing::warn!(task, limit = ?SOURCE_STOP_TIME, "task did not end in time");
        }
        for writer in &self.sample_writers {
            if timeout(DRAIN_TIME, writer.flush()).await.is_err() {
                tracing::warn!("the last samples were not written to the queue");
            }
        }
        self.outbox.close(DRAIN_TIME).await;
        let waiting_rows: u64 = self.outbox.queues().iter().map(|queue| queue.rows).sum();
        tracing::info!(waiting_rows, "stopped");
    }

    async fn start_sources(&mut self, plan: AgentPlan) -> anyhow::Result<()> {
        let addresses = plan.used_addresses();
        let hub = DiscoveryHub::new(&self.node, &self.status, plan.kubernetes);
        let positions = plan.promtail_positions;
        let own_context = self.context_of(&plan.own);
        let mut groups = vec![(plan.own, own_context.clone())];
        for group in plan.imported {
            let context = self.context_of(&group);
            groups.push((group, context));
        }
        let mut file_jobs = Vec::new();
        for (group, context) in groups {
            file_jobs.extend(group.file_jobs.into_iter().map(|job| (job, context.clone())));
            for job in group.source_jobs {
                job.start(&context, positions.as_deref())?;
            }
            for job in group.scrape_jobs {
                job.start(&context, &hub);
            }
        }
        file_logs::start_file_jobs(file_jobs, &hub, positions)?;
        start_builtin(plan.builtin, &own_context, &hub).await?;
        let source = StatusSource { board: self.status.clone(), outbox: self.outbox.clone(), addresses };
        if plan.status.is_sent {
            status::start_sending(source.clone(), &own_context, hub.node_name());
        }
        status::serve(source, plan.status, &self.node).await
    }

    fn context_of(&mut self, group: &JobGroup) -> SourceContext {
        let routes: Arc<[_]> = group.routes.clone().into();
        let samples = SampleWriter::new(self.outbox.clone(), self.status.clone(), Arc::clone(&routes));
        self.node.spawn("samples", samples.clone().flush_until(self.node.stop_signal()));
        self.sample_writers.push(samples.clone());
        SourceContext {
            node: self.node.clone(),
            outbox: self.outbox.clone(),
            status: self.status.clone(),
            routes,
            samples,
            external_labels: group.external_labels.clone(),
            tenants: group.tenants.clone(),
        }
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

async fn start_builtin(sources: BuiltinSources, context: &SourceContext, hub: &DiscoveryHub) -> anyhow::Result<()> {
    let BuiltinSources { pod_metrics, host_metrics, statsd, otlp } = sources;
    // With the section `kubernetes`, the pod of a sender gives its tenant.
    let is_in_cluster = pod_metrics.is_some();
    let pods = || is_in_cluster.then(|| hub.watch_pods());
    if let Some(source) = pod_metrics {
        source.start(context, hub)?;
    }
    if let Some(source) = host_metrics {
        source.on_node(hub.node_name()).start(context)?;
    }
    if let Some(receiver) = statsd {
        receiver.on_node(hub.node_name()).start(context, pods())?;
    }
    if let Some(receiver) = otlp {
        receiver.start(context, pods()).await?;
    }
    Ok(())
}
