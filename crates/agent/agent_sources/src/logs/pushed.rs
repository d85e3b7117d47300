//! Runs a job's rules and stages for the lines that a receiver has taken. All requests share one run of the pipeline.

use crate::logs::stream_cache::StreamCache;
use agent_core::config::ConfigValue;
use agent_core::context::{LogStream, LogWriter, SourceContext, TENANT_LABEL};
use agent_core::outbox::{OutboxError, OverflowPolicy};
use log_stages::{LogJob, PipelineRun};
use model::clock::unix_nanos;
use model::{Labels, TenantId};
use node::StopSignal;
use std::time::Instant;
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep_until;

#[derive(Debug, Clone)]
pub struct PushedLogJob {
    job: LogJob,
    labels: Labels,
    uses_incoming_time: bool,
}

pub struct PushedLine {
    pub labels: Labels,
    /// Unix nanoseconds.
    pub time: i64,
    pub text: String,
    pub metadata: Labels,
}

pub struct PushedBatch {
    pub tenant: Option<TenantId>,
    pub lines: Vec<PushedLine>,
    /// Gets true once the lines are on disk, or false if a queue is full.
    pub is_stored: oneshot::Sender<bool>,
}

struct PushedLogTask {
    streams: StreamCache,
    run: PipelineRun,
    writer: LogWriter,
    position_key: String,
    uses_incoming_time: bool,
}

impl PushedLogJob {
    pub fn read(section: &ConfigValue<'_>) -> PushedLogJob {
        PushedLogJob {
            job: LogJob::read(section),
            labels: section.get("labels").labels(),
            uses_incoming_time: section.get("use_incoming_timestamp").boolean().unwrap_or(false),
        }
    }

    pub fn start(&self, context: &SourceContext) -> mpsc::Sender<PushedBatch> {
        let (sender, mut batches) = mpsc::channel(1);
        let PushedLogJob { job, labels, uses_incoming_time } = self.clone();
        let node = &context.node;
        let context = context.clone();

        node.spawn(format!("pushed lines {}", job.name()), async move {
            // At a reload, this task starts before its predecessor has released the lines that it holds.
            let mut stop = context.node.stop_signal();
            let Some(first) = receive(&mut batches, &mut stop).await else { return };
            let position_key = format!("pushed/{}", job.name());
            let task = PushedLogTask {
                streams: StreamCache::new(&job, &labels, &context),
                run: job.start_run(context.outbox.position(&position_key).as_deref()),
                writer: context.log_writer(OverflowPolicy::PauseSource),
                position_key,
                uses_incoming_time,
            };
            // A failure of the queue ends the agent, which reports it.
            let _ = task.run(first, batches, stop).await;
        });
        sender
    }
}

/// Returns `None` only after the stop signal.
async fn receive(batches: &mut mpsc::Receiver<PushedBatch>, stop: &mut StopSignal) -> Option<PushedBatch> {
    tokio::select! {
        Some(batch) = batches.recv() => Some(batch),
        () = stop.wait() => None,
    }
}

impl PushedLogTask {
    async fn run(
        mut self,
        first: PushedBatch,
        mut batches: mpsc::Receiver<PushedBatch>,
        mut stop: StopSignal,
    ) -> Result<(), OutboxError> {
        self.store(first).await?;
        loop {
            let release = self.run.flush_idle(Instant::now(), &mut self.writer);
            if self.writer.deadline().is_some() {
                self.commit().await?;
            }
            tokio::select! {
                batch = receive(&mut batches, &mut stop) => match batch {
                    Some(batch) => self.store(batch).await?,
                    None => break,
                },
                () = sleep_until(release.unwrap_or_else(Instant::now).into()), if release.is_some() => {}
            }
        }
        self.run.finish(&mut self.writer);
        self.commit().await
    }

    async fn store(&mut self, batch: PushedBatch) -> Result<(), OutboxError> {
        // The receiver has checked the queue of the request's tenant, but a stage may choose another.
        let has_room = self.run.has_room(&self.writer);
        if has_room {
            for line in batch.lines {
                self.push(&line, batch.tenant.as_ref());
                if self.writer.is_full() {
                    self.commit().await?;
                }
                tokio::task::consume_budget().await;
            }
            self.commit().await?;
        }
        // The sender may have disconnected.
        let _ = batch.is_stored.send(has_room);
        Ok(())
    }

    fn push(&mut self, line: &PushedLine, tenant: Option<&TenantId>) {
        // A sender's label must not choose the tenant.
        let labels: Vec<_> = line.labels.iter().filter(|(name, _)| *name != TENANT_LABEL).collect();
        let Some(stream) = self.streams.stream_of(&labels) else { return };
        let stream = LogStream { tenant: tenant.cloned(), labels: stream.labels.clone() };

        let time = if self.uses_incoming_time { line.time } else { unix_nanos() };
        let metadata: Vec<_> = line.metadata.iter().collect();
        self.run.push(&stream, time, &line.text, &metadata, &mut self.writer);
    }

    async fn commit(&mut self) -> Result<(), OutboxError> {
        self.writer.set_position(&self.position_key, Some(self.run.save()));
        self.writer.commit().await
    }
}
