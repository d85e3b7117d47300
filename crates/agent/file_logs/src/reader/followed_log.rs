//! One log of a job: its follower, its stages and its status.

use super::line_splitter::LineSplitter;
use super::log_context::{JobOutput, ReadResources};
use super::log_lines::LogLines;
use crate::finder::{LogDescription, LogVerdict};
use crate::saved_log::{SavedLog, encode};
use crate::start::FileLimits;
use follow::{FileEnd, FollowEvent, LogFollower, LossCause, OtherClaims};
use model::TenantId;
use source_context::LogWriter;
use source_status::SourceStatus;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// The number of events, and so of chunks of 64 KiB, in one turn.
const TURN_EVENTS: usize = 4;
/// A container that has ended is given this long to write the rest of a line.
const END_WAIT: Duration = Duration::from_secs(2);
/// A log that was quiet for this long makes room for others when many files are open.
const IDLE_TIME: Duration = Duration::from_secs(10);

pub struct JobLog {
    pub path: PathBuf,
    pub follower: LogFollower,
    /// Whether another log of the job has the file at this path.
    pub is_blocked: bool,
    key: String,
    splitter: LineSplitter,
    /// `None` until the tenant and the labels are known.
    lines: Option<LogLines>,
    /// `None` while the job does not want the log. Only its position is kept then.
    status: Option<SourceStatus>,
    problem: Option<String>,
    /// Since when discovery no longer has its pod or container.
    gone_since: Option<Instant>,
    is_changed: bool,
    last_activity: Instant,
    counted_files: usize,
}

/// How a turn ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TurnEnd {
    Idle,
    Backlog,
    FileEnded,
}

impl JobLog {
    pub fn new(saved: SavedLog, job: &JobOutput) -> JobLog {
        let key = saved.key();
        let path = PathBuf::from(saved.path);
        let resume = |description| job.start_lines(description, Some(&saved.run));
        JobLog {
            follower: job.start_follower(&path, saved.position),
            path,
            is_blocked: false,
            key,
            splitter: saved.splitter,
            lines: saved.description.map(resume),
            status: None,
            problem: None,
            gone_since: None,
            is_changed: false,
            last_activity: Instant::now(),
            counted_files: 0,
        }
    }

    pub fn is_wanted(&self) -> bool {
        self.status.is_some()
    }

    pub fn apply_verdict(&mut self, verdict: LogVerdict, job: &mut JobOutput) {
        self.gone_since = (verdict == LogVerdict::Gone).then(|| self.gone_since.unwrap_or_else(Instant::now));
        match verdict {
            LogVerdict::Read(description) => self.describe(description, job),
            LogVerdict::Unknown(Some(description)) if self.lines.is_none() => self.describe(description, job),
            LogVerdict::Unknown(_) => {}
            LogVerdict::Gone if self.lines.is_some() => {}
            LogVerdict::Gone | LogVerdict::Unwanted => return self.retire(job),
        }
        let tenant = self.tenant().cloned();
        let register = || job.board.register("file", job.log_job.name(), &self.path.to_string_lossy(), None);
        self.status.get_or_insert_with(register).set_tenant(tenant);
    }

    /// Notices new text and files. It does so also for a log that must wait, whose files could be deleted meanwhile.
    pub fn look(&mut self, others: OtherClaims<'_>, job: &JobOutput) {
        match self.follower.look_ahead(others) {
            Ok(false) => {}
            Ok(true) => {
                // A blocked log looks again and again without a change.
                self.is_changed |= !self.is_blocked;
                self.problem = None;
            }
            Err(error) => self.problem = Some(format!("cannot open the file: {error}")),
        }
        self.count_losses(job);
    }

    pub fn set_blocked(&mut self, is_blocked: bool) {
        self.is_changed |= std::mem::replace(&mut self.is_blocked, is_blocked) != is_blocked;
    }

    pub fn wants_turn(&self) -> bool {
        let is_holding = |lines: &LogLines| lines.run.held_lines() > 0 || self.splitter.held_bytes() > 0;
        let has_work =
            !self.follower.is_caught_up() || self.gone_since.is_some() || self.lines.as_ref().is_some_and(is_holding);
        self.is_wanted() && (has_work || self.is_changed || self.problem.is_some())
    }

    /// Reads a little, and reports the state. `save` must follow before the next commit.
    pub fn take_turn(&mut self, others: OtherClaims<'_>, job: &mut JobOutput, buffer: &mut Vec<u8>) -> TurnEnd {
        let obstacle = match &self.lines {
            None => Some("waiting for the pod's labels from the API server"),
            Some(lines) => (!lines.has_room(&job.writer)).then_some("paused, because the tenant's queue is full"),
        };
        let end = if obstacle.is_none() { self.read_events(others, job, buffer) } else { TurnEnd::Idle };
        self.count_losses(job);
        let rows = self.lines.as_mut().map_or(0, |lines| std::mem::take(&mut lines.lines));
        if let Some(status) = &self.status {
            status.set_lag_bytes(self.follower.lag_bytes() + self.splitter.held_bytes());
            let is_starting = self.lines.is_none() && self.last_activity.elapsed() < IDLE_TIME;
            let problem = self.problem.as_deref().or(obstacle.filter(|_| !is_starting));
            if rows > 0 || problem.is_none() {
                status.record_success(rows);
            }
            problem.inspect(|problem| status.record_error(problem));
        }
        end
    }

    /// Hands the position to the writer if it has changed.
    pub fn save(&mut self, job: &mut JobOutput) {
        if std::mem::take(&mut self.is_changed) {
            let saved = SavedLog {
                description: self.lines.as_ref().map(|lines| lines.description.clone()),
                splitter: self.splitter.clone(),
                run: self.lines.as_ref().map(|lines| lines.run.save()).unwrap_or_default(),
                ..SavedLog::new(&job.name, self.path.clone(), self.follower.position())
            };
            job.writer.set_position(&self.key, Some(encode(&saved)));
        }
    }

    /// Keeps the count of open files up to date, and within its limit.
    pub fn limit_open_files(&mut self, resources: &mut ReadResources, now: Instant) {
        let others = resources.open_files - self.counted_files;
        let max = resources.limits.max_open_files;
        let is_idle = || now.saturating_duration_since(self.last_activity) > IDLE_TIME && self.follower.is_caught_up();
        if others + self.follower.open_files() > max || others > max / 2 && is_idle() {
            self.follower.close_files();
        }
        self.counted_files = self.follower.open_files();
        resources.open_files = others + self.counted_files;
    }

    /// Not of a log that only waits for its writer to leave a file.
    pub fn deleted_bytes(&self) -> u64 {
        if self.follower.lag_bytes() > 0 { self.follower.deleted_bytes() } else { 0 }
    }

    pub fn give_up_deleted_file(&mut self) -> bool {
        self.follower.give_up_deleted_file()
    }

    /// Returns whether all files are gone, and nothing more can be read from them.
    pub fn is_obsolete(&self, job: &JobOutput, limits: &FileLimits) -> bool {
        let is_overdue = self.lines.is_none() && self.last_activity.elapsed() >= limits.max_pod_wait;
        let is_done = !self.is_wanted() || self.follower.current_file().is_none() || is_overdue;
        is_done && !follow::has_files(&self.path, &job.folders)
    }

    pub fn forget(mut self, job: &mut JobOutput, resources: &mut ReadResources) {
        if self.is_wanted() && self.follower.lag_bytes() > 0 {
            job.board.count_lost_bytes(None, "unknown_pod", self.follower.lag_bytes());
        }
        self.release_held_lines(&mut job.writer);
        job.writer.set_position(&self.key, None);
        resources.open_files -= self.counted_files;
    }

    fn tenant(&self) -> Option<&TenantId> {
        self.lines.as_ref()?.description.streams.tenant()
    }

    fn describe(&mut self, description: LogDescription, job: &mut JobOutput) {
        match &mut self.lines {
            Some(lines) if lines.description == description => return,
            Some(lines) if lines.description.is_traefik == description.is_traefik => lines.description = description,
            lines => {
                if let Some(lines) = lines {
                    lines.run.finish(&mut job.writer);
                }
                *lines = Some(job.start_lines(description, None));
            }
        }
        self.last_activity = Instant::now();
        self.is_changed = true;
    }

    fn retire(&mut self, job: &mut JobOutput) {
        if let Some(mut lines) = self.lines.take() {
            lines.run.finish(&mut job.writer);
            self.is_changed = true;
        }
        self.status = None;
        self.follower = job.start_follower(&self.path, self.follower.position());
    }

    fn read_events(&mut self, others: OtherClaims<'_>, job: &mut JobOutput, buffer: &mut Vec<u8>) -> TurnEnd {
        let now = Instant::now();
        let mut has_looked = false;
        for _ in 0..TURN_EVENTS {
            match self.follower.read(buffer, now) {
                // The file was closed, or has turned out to be truncated.
                Ok(FollowEvent::Idle) if !has_looked && self.follower.lag_bytes() > 0 => {
                    self.look(others, job);
                    has_looked = true;
                }
                Ok(FollowEvent::Idle) => return self.handle_idle(job, now),
                Ok(event) => {
                    if let Some(end) = self.handle_event(event, job, now) {
                        return end;
                    }
                }
                Err(error) => {
                    self.problem = Some(format!("cannot read the file: {error}"));
                    return TurnEnd::Idle;
                }
            }
        }
        TurnEnd::Backlog
    }

    /// Returns `None` if the turn goes on.
    fn handle_event(&mut self, event: FollowEvent<'_>, job: &mut JobOutput, now: Instant) -> Option<TurnEnd> {
        let lines = self.lines.as_mut()?;
        self.is_changed = true;
        self.last_activity = now;
        match event {
            FollowEvent::FileStarted => self.splitter.start_file(),
            FollowEvent::Text(text) => lines.push_text(text, &mut self.splitter, &mut job.writer),
            FollowEvent::FileEnded(end) => {
                let may_go_on = end == FileEnd::Copied || job.reads_containers && end != FileEnd::Lost;
                if !may_go_on {
                    lines.push_rest(&mut self.splitter, &mut job.writer);
                }
                return Some(TurnEnd::FileEnded);
            }
            FollowEvent::Idle => {}
        }
        job.writer.is_full().then_some(TurnEnd::Backlog)
    }

    fn handle_idle(&mut self, job: &mut JobOutput, now: Instant) -> TurnEnd {
        let Some(lines) = self.lines.as_mut().filter(|_| self.follower.lag_bytes() == 0) else { return TurnEnd::Idle };
        let held_lines = lines.run.held_lines();
        lines.run.flush_idle(now, &mut job.writer);
        self.is_changed |= lines.run.held_lines() != held_lines;
        let is_over = |since: Instant| now.saturating_duration_since(since) >= END_WAIT;
        let is_gone = self.gone_since.is_some_and(is_over);
        if is_gone || lines.description.has_ended && is_over(self.last_activity) {
            self.release_held_lines(&mut job.writer);
        }
        if is_gone {
            self.retire(job);
        }
        TurnEnd::Idle
    }

    fn release_held_lines(&mut self, writer: &mut LogWriter) {
        if let Some(lines) = &mut self.lines {
            self.is_changed |= lines.run.held_lines() > 0 || self.splitter.held_bytes() > 0;
            lines.push_rest(&mut self.splitter, writer);
            lines.run.finish(writer);
        }
    }

    fn count_losses(&mut self, job: &JobOutput) {
        // The file of a container that has ended cannot have had more than is known.
        let has_ended = self.lines.as_ref().is_some_and(|lines| lines.description.has_ended);
        for loss in self.follower.take_losses().into_iter().filter(|loss| loss.bytes > 0 || !has_ended) {
            let reason = match loss.cause {
                LossCause::Deleted => "file_deleted",
                LossCause::Truncated => "file_truncated",
                LossCause::GivenUp => "file_given_up",
                LossCause::Unreadable => "file_unreadable",
            };
            tracing::warn!(file = %self.path.display(), reason, known_bytes = loss.bytes, "end of a file is lost");
            job.board.count_lost_bytes(self.tenant(), reason, loss.bytes);
        }
        let cut_bytes = self.lines.as_mut().map_or(0, |lines| std::mem::take(&mut lines.cut_bytes));
        if cut_bytes > 0 {
            job.board.count_lost_bytes(self.tenant(), "line_too_long", cut_bytes);
        }
    }
}
