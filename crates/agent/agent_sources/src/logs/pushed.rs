//! Runs a job's rules and stages for the lines that a receiver has taken. All requests share one run of the pipeline.

use crate::logs::stream_cache::StreamCache;
use agent_core::config::ConfigValue;
use agent_core::context::{LogStream, LogWriter, SourceContext, TENANT_LABEL};
use agent_core::outbox::{OutboxError, OverflowPolicy};
use log_stages::{LineSink, LogJob, PipelineRun};
use model::clock::unix_nanos;
use model::{Labels, TenantId, lock};
use node::StopSignal;
use std::collections::HashSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep_until, timeout};

/// At a reload, a task starts before its predecessor has released the lines that it holds. So it takes the saved lines
/// with its first request, or after this time.
const PREDECESSOR_WAIT: Duration = Duration::from_secs(60);
/// A run adds less than this to make repeated times distinct.
const MAX_TIME_SHIFT_NANOS: i64 = 1_000_000;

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

struct PushedBatch {
    tenant: Option<TenantId>,
    lines: Vec<PushedLine>,
    receipt: oneshot::Sender<()>,
}

/// A stage has given lines of the sender's tenant to another.
#[derive(PartialEq, Eq, Hash)]
struct TenantChange {
    sender: Option<TenantId>,
    chosen: Option<TenantId>,
}

/// The changes whose chosen tenant had a full queue after the last commit.
type BlockedChanges = Arc<Mutex<HashSet<TenantChange>>>;

pub struct PushedLogHandle {
    batches: mpsc::Sender<PushedBatch>,
    blocked: BlockedChanges,
}

struct PushedLogTask {
    streams: StreamCache,
    run: PipelineRun,
    writer: LogWriter,
    blocked: BlockedChanges,
    position_key: String,
    uses_incoming_time: bool,
}

/// Takes what the stages make of one pushed line.
struct PushedLineSink<'s> {
    writer: &'s mut LogWriter,
    blocked: &'s BlockedChanges,
    sender: Option<&'s TenantId>,
    sent_time: Option<i64>,
}

impl PushedLogJob {
    pub fn read(section: &ConfigValue<'_>) -> PushedLogJob {
        PushedLogJob {
            job: LogJob::read(section),
            labels: section.get("labels").labels(),
            uses_incoming_time: section.get("use_incoming_timestamp").boolean().unwrap_or(false),
        }
    }

    pub fn start(&self, context: &SourceContext) -> PushedLogHandle {
        let (sender, mut batches) = mpsc::channel(1);
        let blocked = BlockedChanges::default();
        let handle = PushedLogHandle { batches: sender, blocked: Arc::clone(&blocked) };
        let PushedLogJob { job, labels, uses_incoming_time } = self.clone();
        let node = &context.node;
        let context = context.clone();

        node.spawn(format!("pushed lines {}", job.name()), async move {
            let mut stop = context.node.stop_signal();
            let first = match timeout(PREDECESSOR_WAIT, receive(&mut batches, &mut stop)).await {
                Ok(None) => return,
                Ok(batch) => batch,
                Err(_) => None,
            };
            let position_key = format!("pushed/{}", job.name());
            let task = PushedLogTask {
                streams: StreamCache::new(&job, &labels, &context),
                run: job.start_run(context.outbox.position(&position_key).as_deref()),
                writer: context.log_writer(OverflowPolicy::PauseSource),
                blocked,
                position_key,
                uses_incoming_time,
            };
            // A failure of the queue ends the agent, which reports it.
            let _ = task.run(first, batches, stop).await;
        });
        handle
    }
}

impl PushedLogHandle {
    /// The other tenants whose queues must have room before this sender's next request.
    pub fn blocking_tenants(&self, sender: Option<&TenantId>) -> Vec<Option<TenantId>> {
        let blocked = lock(&self.blocked);
        blocked.iter().filter(|change| change.sender.as_ref() == sender).map(|change| change.chosen.clone()).collect()
    }

    /// Returns when the lines are on disk.
    pub async fn store(&self, tenant: Option<&TenantId>, lines: Vec<PushedLine>) -> Result<(), OutboxError> {
        let (receipt, stored) = oneshot::channel();
        let batch = PushedBatch { tenant: tenant.cloned(), lines, receipt };
        self.batches.send(batch).await.map_err(|_| OutboxError::Closed)?;
        stored.await.map_err(|_| OutboxError::Closed)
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
        first: Option<PushedBatch>,
        mut batches: mpsc::Receiver<PushedBatch>,
        mut stop: StopSignal,
    ) -> Result<(), OutboxError> {
        if let Some(batch) = first {
            self.store(batch).await?;
        }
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
        for line in batch.lines {
            self.push(&line, batch.tenant.as_ref());
            if self.writer.is_full() {
                self.commit().await?;
            }
            tokio::task::consume_budget().await;
        }
        self.commit().await?;

        // The sender may have disconnected.
        let _ = batch.receipt.send(());
        Ok(())
    }

    fn push(&mut self, line: &PushedLine, tenant: Option<&TenantId>) {
        // A sender's label must not choose the tenant.
        let labels: Vec<_> = line.labels.iter().filter(|(name, _)| *name != TENANT_LABEL).collect();
        let Some(stream) = self.streams.stream_of(&labels) else { return };
        let stream = LogStream { tenant: tenant.cloned(), labels: stream.labels.clone() };

        let sent_time = if self.uses_incoming_time { Some(line.time) } else { None };
        let metadata: Vec<_> = line.metadata.iter().collect();
        let mut sink = PushedLineSink { writer: &mut self.writer, blocked: &self.blocked, sender: tenant, sent_time };
        self.run.push(&stream, sent_time.unwrap_or_else(unix_nanos), &line.text, &metadata, &mut sink);
    }

    async fn commit(&mut self) -> Result<(), OutboxError> {
        self.writer.set_position(&self.position_key, Some(self.run.save()));
        self.writer.commit().await?;
        lock(&self.blocked).retain(|change| !self.writer.has_room(change.chosen.as_ref()));
        Ok(())
    }
}

impl LineSink for PushedLineSink<'_> {
    fn push_line(&mut self, stream: &LogStream, time: i64, line: &str, metadata: &[(&str, &str)]) {
        if stream.tenant.as_ref() != self.sender {
            lock(self.blocked).insert(TenantChange { sender: self.sender.cloned(), chosen: stream.tenant.clone() });
        }

        // The server recognises the lines of a repeated request only by their exact times.
        let time = match self.sent_time {
            Some(sent) if (0..MAX_TIME_SHIFT_NANOS).contains(&time.saturating_sub(sent)) => sent,
            _ => time,
        };
        self.writer.push(stream, time, line, metadata);
    }

    fn drop_line(&mut self, _: &LogStream, _: i64, _: &str, _: &str) {
        self.writer.count_filtered_line();
    }
}
