//! Turns the messages of all senders of a listener into lines, and commits them.
//!
//! All senders share one run of the pipeline. It keeps equal lines of one second distinct even if each comes on a
//! connection of its own.

use super::config::{ADDRESS_LABEL, HOSTNAME_LABEL, SyslogConfig};
use super::framing::SyslogFrame;
use super::message::ParsedMessage;
use crate::logs::stream_cache::StreamCache;
use agent_core::context::{LogStream, LogWriter, SourceContext};
use agent_core::outbox::{OutboxError, OverflowPolicy};
use agent_core::status::{SourceStatus, StatusBoard};
use log_stages::{LineSink, LogJob, PipelineRun};
use model::TenantId;
use model::clock::unix_nanos;
use std::net::IpAddr;
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout_at;
use wire::lines::SyslogParser;
use wire::loki::TRUNCATED_FROM;

/// They hold the datagrams that arrive during a commit.
const MAX_WAITING_BATCHES: usize = 64;
/// At the stop signal, a socket is read until it has been silent for this long…
pub const FINAL_SILENCE: Duration = Duration::from_millis(50);
/// …but no longer than this.
pub const MAX_FINAL_READ_TIME: Duration = Duration::from_secs(1);

pub struct SyslogBatch {
    pub messages: Vec<(IpAddr, SyslogFrame)>,
    /// Gets the tenants of the lines, so that the sender can wait while one of their queues is full.
    pub tenants: Option<oneshot::Sender<Vec<Option<TenantId>>>>,
}

pub struct SyslogIntake {
    config: SyslogConfig,
    parser: SyslogParser,
    streams: StreamCache,
    run: PipelineRun,
    sink: TenantNotingSink,
    position_key: String,
    board: StatusBoard,
    status: SourceStatus,
}

struct TenantNotingSink {
    writer: LogWriter,
    /// Those of the current batch.
    tenants: Vec<Option<TenantId>>,
}

impl LineSink for TenantNotingSink {
    fn push_line(&mut self, stream: &LogStream, time: i64, line: &str, metadata: &[(&str, &str)]) {
        if !self.tenants.contains(&stream.tenant) {
            self.tenants.push(stream.tenant.clone());
        }
        self.writer.push(stream, time, line, metadata);
    }

    fn drop_line(&mut self, stream: &LogStream, time: i64, line: &str, stage: &str) {
        self.writer.drop_line(stream, time, line, stage);
    }
}

impl SyslogIntake {
    /// The task ends when all senders of batches are dropped.
    pub fn start(
        config: &SyslogConfig,
        job: &LogJob,
        context: &SourceContext,
        status: SourceStatus,
    ) -> mpsc::Sender<SyslogBatch> {
        let position_key = format!("syslog/{}/{}", config.scheme(), job.name());
        let overflow = if config.is_udp { OverflowPolicy::DropOldest } else { OverflowPolicy::PauseSource };
        let intake = SyslogIntake {
            config: config.clone(),
            parser: SyslogParser::new(&config.time_options),
            streams: StreamCache::new(job, &config.labels, context),
            run: job.start_run(context.outbox.position(&position_key).as_deref()),
            sink: TenantNotingSink { writer: context.log_writer(overflow), tenants: Vec::new() },
            position_key,
            board: context.status.clone(),
            status,
        };
        let (sender, batches) = mpsc::channel(MAX_WAITING_BATCHES);
        // A failure of the queue ends the agent, which reports it.
        context.node.spawn(format!("syslog intake {}", job.name()), async { _ = intake.run(batches).await });
        sender
    }

    async fn run(mut self, mut batches: mpsc::Receiver<SyslogBatch>) -> Result<(), OutboxError> {
        loop {
            let release = batches.is_empty().then(|| self.run.flush_idle(Instant::now(), &mut self.sink)).flatten();
            if self.sink.writer.is_due() {
                self.commit().await?;
            }
            let received = match release.into_iter().chain(self.sink.writer.deadline()).min() {
                Some(deadline) => timeout_at(deadline.into(), batches.recv()).await,
                None => Ok(batches.recv().await),
            };
            match received {
                Ok(Some(batch)) => self.push_batch(batch).await?,
                Ok(None) => break,
                Err(_) => {}
            }
        }
        self.run.finish(&mut self.sink);
        self.commit().await
    }

    async fn push_batch(&mut self, batch: SyslogBatch) -> Result<(), OutboxError> {
        self.sink.tenants.clear();
        for (sender, frame) in &batch.messages {
            self.push_message(*sender, frame);
            if self.sink.writer.is_full() {
                self.commit().await?;
            }
        }
        self.status.record_success(batch.messages.len() as u64);
        if let Some(reply) = batch.tenants {
            // The connection may have ended.
            let _ = reply.send(std::mem::take(&mut self.sink.tenants));
        }
        Ok(())
    }

    fn push_message(&mut self, sender: IpAddr, frame: &SyslogFrame) {
        let now = unix_nanos();
        let text = String::from_utf8_lossy(&frame.bytes);
        let ParsedMessage { time, mut labels, text: body } = match self.config.is_raw {
            true => ParsedMessage::without_header(&text),
            false => ParsedMessage::parse(&mut self.parser, &text, now, self.config.labels_structured_data),
        };
        labels.retain(|(name, _)| self.streams.uses_label("", name));
        for name in [ADDRESS_LABEL, HOSTNAME_LABEL].into_iter().filter(|name| self.streams.uses_label("", name)) {
            labels.push((name.into(), sender.to_canonical().to_string().into()));
        }
        let Some(stream) = self.streams.stream_of(&labels) else { return };
        let full_length = (frame.dropped_bytes > 0).then(|| (frame.bytes.len() + frame.dropped_bytes).to_string());
        let metadata = full_length.as_deref().map(|length| (TRUNCATED_FROM, length));
        if metadata.is_some() {
            self.board.count_lost_bytes(stream.tenant.as_ref(), "message_truncated", frame.dropped_bytes as u64);
        }
        let time = if self.config.uses_message_time { time.unwrap_or(now) } else { self.run.read_time(&text, now) };
        // The next message may be of another sender.
        self.run.end_backlog();
        let line = if self.config.keeps_header { &text } else { body };
        self.run.push(stream, time, line, metadata.as_slice(), &mut self.sink);
    }

    async fn commit(&mut self) -> Result<(), OutboxError> {
        self.sink.writer.set_position(&self.position_key, Some(self.run.save()));
        self.sink.writer.commit().await
    }
}
