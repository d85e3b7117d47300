//! Reads the log of one container from the daemon.

use super::daemon_position::{DaemonPosition, ReplayFilter};
use super::followed_container::{FollowedContainer, RETRY_PAUSE};
use crate::logs::files::saved_log::encode;
use agent_core::context::LogWriter;
use agent_core::outbox::{OutboxError, OverflowPolicy};
use discovery::{ContainerLogMessage, ContainerLogStream};
use log_stages::PipelineRun;
use outbound::json_api::JsonApiError;
use std::io::Write;
use std::time::{Duration, Instant};
use tokio::time::{sleep, sleep_until};

/// Without messages for this long, there is no backlog.
const IDLE_TIME: Duration = Duration::from_millis(250);
/// The daemon splits longer lines into pieces of this size.
const PIECE_BYTES: usize = 16 << 10;

pub(super) struct DaemonLog {
    container: FollowedContainer,
    has_tty: bool,
    key: String,
    position: DaemonPosition,
    run: PipelineRun,
    writer: LogWriter,
}

#[derive(Debug, thiserror::Error)]
enum DaemonLogError {
    #[error(transparent)]
    Daemon(#[from] JsonApiError),
    #[error(transparent)]
    Queue(#[from] OutboxError),
}

impl DaemonLog {
    pub fn new(container: FollowedContainer, has_tty: bool, position: DaemonPosition) -> DaemonLog {
        let job = &container.job;
        DaemonLog {
            key: DaemonPosition::key(&job.name, &container.id),
            run: job.log_job.start_run(Some(&position.run)).with_source(&container.id),
            writer: job.context.log_writer(OverflowPolicy::PauseSource),
            container,
            has_tty,
            position,
        }
    }

    pub async fn run(mut self) {
        let stop = self.container.job.context.node.stop_signal();
        let mut is_complete = false;
        loop {
            // Only a request that begins after the end of the container is certain to reach the end of its log.
            let had_ended = self.container.description.borrow_and_update().has_ended;
            let pause = match self.read_log().await {
                Ok(()) => {
                    is_complete = true;
                    (!had_ended).then_some(RETRY_PAUSE)
                }
                Err(DaemonLogError::Queue(_)) => return,
                // 409 is for a container that is being removed.
                Err(DaemonLogError::Daemon(error)) if matches!(error.status_code(), Some(404 | 409)) => {
                    if !is_complete {
                        self.container.count_removal();
                    }
                    break;
                }
                Err(error) => {
                    is_complete = false;
                    self.container.status.record_error(format!("cannot read the log from the daemon: {error}"));
                    Some(RETRY_PAUSE)
                }
            };
            if had_ended && is_complete && !stop.is_set() {
                self.release(PipelineRun::finish);
            }
            if self.writer.commit().await.is_err() || !self.container.wait_for_change(pause).await {
                break;
            }
        }
        if !stop.is_set() {
            self.run.finish(&mut self.writer);
            // Another filter or rule may bring the container back. The job forgets the position once it is removed.
            self.save();
        }
        // A closed queue ends the agent.
        let _ = self.writer.commit().await;
    }

    /// Returns when the container or the agent stops.
    async fn read_log(&mut self) -> Result<(), DaemonLogError> {
        let mut stop = self.container.job.context.node.stop_signal();
        let (since, mut filter) = self.position.start_replay();
        let mut stream: ContainerLogStream = tokio::select! {
            () = stop.wait() => return Ok(()),
            stream = self.container.client.follow_log(&self.container.id, self.has_tty, since) => stream?,
        };
        self.container.status.record_success(0);
        loop {
            let has_room = self.has_room();
            let deadline = self.writer.deadline();
            tokio::select! {
                () = stop.wait() => return Ok(()),
                messages = stream.next_messages(), if has_room => match messages? {
                    Some(messages) => self.push_messages(&messages, &mut filter),
                    None => return Ok(()),
                },
                () = sleep_until(deadline.unwrap_or_else(Instant::now).into()), if deadline.is_some() => {}
                () = sleep(IDLE_TIME), if !has_room || self.run.held_lines() > 0 => if has_room {
                    self.release(|run, writer| run.flush_idle(Instant::now(), writer));
                },
            }
            if self.writer.is_due() {
                self.writer.commit().await?;
            }
        }
    }

    fn has_room(&self) -> bool {
        let description = self.container.description.borrow();
        let has_room = self.writer.has_room(description.streams.tenant()) && self.run.has_room(&self.writer);
        if !has_room {
            self.container.status.record_error("paused, because the tenant's queue is full");
        }
        has_room
    }

    /// Writes each message as a line of the CRI format, whose stage joins the pieces of long lines.
    fn push_messages(&mut self, messages: &[ContainerLogMessage], filter: &mut ReplayFilter) {
        let streams = self.container.description.borrow().streams.clone();
        let mut line = Vec::new();
        let mut rows = 0;
        for message in messages.iter().filter(|message| filter.is_new(message)) {
            self.position.advance(message);
            let Some(stream) = streams.select(|| message.is_stderr) else { continue };
            let time = jiff::Timestamp::from_nanosecond(message.time_nanos.into()).unwrap_or_default();
            let output = if message.is_stderr { "stderr" } else { "stdout" };
            // The driver `local` of some releases leaves out the newline after the last piece of a long line.
            let is_partial = message.is_partial && message.text.len() >= PIECE_BYTES;
            line.clear();
            // Writing to a vector does not fail.
            let _ = write!(line, "{time} {output} {} ", if is_partial { 'P' } else { 'F' });
            line.extend_from_slice(&message.text);
            self.run.push_bytes(stream, message.time_nanos, &line, &[], &mut self.writer);
            rows += 1;
        }
        self.container.status.record_success(rows);
        if rows > 0 {
            self.save();
        }
    }

    fn release<T>(&mut self, release: impl FnOnce(&mut PipelineRun, &mut LogWriter) -> T) {
        let held_lines = self.run.held_lines();
        release(&mut self.run, &mut self.writer);
        if self.run.held_lines() != held_lines {
            self.save();
        }
    }

    fn save(&mut self) {
        self.position.run = self.run.save();
        self.writer.set_position(&self.key, Some(encode(&self.position)));
    }
}
