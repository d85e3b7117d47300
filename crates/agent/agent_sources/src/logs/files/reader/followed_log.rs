//! One log of a job: its lines, its stages and its status.

use super::log_context::{JobOutput, ReadResources};
use super::log_lines::LogLines;
use crate::logs::files::encoding::detect_encoding;
use crate::logs::files::finder::{LogDescription, LogVerdict};
use crate::logs::files::limits::FileLimits;
use crate::logs::files::saved_log::SavedLog;
use crate::logs::files::unfinished_lines::UnfinishedLines;
use agent_core::context::LogWriter;
use agent_core::status::SourceStatus;
use encoding_rs::{Encoding, UTF_8};
use follow::{FileEnd, FollowEvent, LogFollower, LogId, LogSet, LossCause};
use model::TenantId;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// The number of events, and so of chunks of 64 KiB, in one turn.
const TURN_EVENTS: usize = 4;
/// A container that has ended is given this long to write the rest of a line.
const END_WAIT: Duration = Duration::from_secs(2);
/// A log that was quiet for this long makes room for others when many files are open.
const IDLE_TIME: Duration = Duration::from_secs(10);
/// The encoding of a file is told from this many of its first bytes.
const ENCODING_SAMPLE_BYTES: u64 = 1024;
/// How long the status shows that a line had invalid bytes.
/// How long an unfinished last line keeps the time of the lines before it. A file that is written in blocks nearly
/// always ends with such a line.
const MAX_BACKLOG_END: Duration = Duration::from_secs(2);
const INVALID_TEXT_TIME: Duration = Duration::from_secs(300);
const INVALID_TEXT: &str =
    "lines have invalid bytes, which are stored as U+FFFD; set the job's `encoding` to that of the file";

pub struct JobLog {
    pub path: PathBuf,
    pub id: LogId,
    pub key: String,
    /// As in [`SavedLog`].
    pub slot: Option<u32>,
    unfinished: UnfinishedLines,
    /// Of the file that was read last.
    encoding: Option<&'static Encoding>,
    last_invalid_text: Option<Instant>,
    /// `None` until the tenant and the labels are known.
    lines: Option<LogLines>,
    /// If not, only its position is kept.
    is_wanted: bool,
    /// `None` while it is not wanted, or has no files.
    status: Option<SourceStatus>,
    read_error: Option<String>,
    has_shown_problem: bool,
    /// Since when discovery no longer has its pod or container.
    gone_since: Option<Instant>,
    is_changed: bool,
    last_activity: Instant,
    /// When the end of the file was reached in the middle of a line.
    caught_up_since: Option<Instant>,
    pub counted_files: usize,
}

impl JobLog {
    pub fn restore(mut saved: SavedLog, followers: &mut LogSet, job: &JobOutput) -> JobLog {
        let id = followers.insert(saved.path().to_owned(), std::mem::take(&mut saved.position));
        JobLog::new(id, saved, job)
    }

    /// The position is that of the follower `id`.
    pub fn new(id: LogId, saved: SavedLog, job: &JobOutput) -> JobLog {
        let key = saved.key();
        let path = PathBuf::from(saved.path);
        let lines = saved.description.map(|description| job.start_lines(&path, description, Some(&saved.run)));
        JobLog {
            path,
            id,
            key,
            slot: saved.slot,
            unfinished: saved.unfinished,
            encoding: job.encoding,
            last_invalid_text: None,
            lines,
            is_wanted: false,
            status: None,
            read_error: None,
            has_shown_problem: false,
            gone_since: None,
            is_changed: false,
            last_activity: Instant::now(),
            caught_up_since: None,
            counted_files: 0,
        }
    }

    pub fn apply_verdict(&mut self, verdict: LogVerdict, follower: &mut LogFollower, job: &mut JobOutput) {
        self.gone_since = (verdict == LogVerdict::Gone).then(|| self.gone_since.unwrap_or_else(Instant::now));
        match verdict {
            LogVerdict::Read(description) => self.describe(description, job),
            LogVerdict::Unknown(Some(description)) if self.lines.is_none() => self.describe(description, job),
            LogVerdict::Unknown(_) => {}
            LogVerdict::Gone if self.lines.is_some() => {}
            LogVerdict::Gone | LogVerdict::Unwanted => return self.retire(follower, job),
        }
        self.is_wanted = true;
        follower.set_paused(false);
        self.register_status(follower, job);
        if let Some(status) = &self.status {
            status.set_tenant(self.tenant().cloned());
        }
    }

    pub fn wants_turn(&mut self, follower: &mut LogFollower) -> bool {
        self.is_changed |= follower.take_change();
        let is_holding = |lines: &LogLines| lines.run.held_lines() > 0 || self.unfinished.held_bytes() > 0;
        let has_work =
            !follower.is_caught_up() || self.gone_since.is_some() || self.lines.as_ref().is_some_and(is_holding);
        self.is_wanted && (has_work || self.is_changed || self.has_shown_problem || follower.problem().is_some())
    }

    /// Reads a little, and reports the state. Returns whether there is more. `save` must follow before the next commit.
    pub fn take_turn(&mut self, follower: &mut LogFollower, job: &mut JobOutput, buffer: &mut Vec<u8>) -> bool {
        let obstacle = match &self.lines {
            None => Some("waiting for the pod's labels from the API server"),
            Some(lines) => (!lines.has_room(&job.writer)).then_some("paused, because the tenant's queue is full"),
        };
        let has_backlog = obstacle.is_none() && self.read_events(follower, job, buffer);
        if follower.is_caught_up() {
            self.end_backlog();
        }
        self.count_losses(follower, job);
        self.register_status(follower, job);

        let is_starting = self.lines.is_none() && self.last_activity.elapsed() < IDLE_TIME;
        self.report_status(follower, obstacle.filter(|_| !is_starting));
        has_backlog
    }

    fn end_backlog(&mut self) {
        let waited = self.caught_up_since.get_or_insert_with(Instant::now).elapsed();
        if self.unfinished.held_bytes() > 0 && waited < MAX_BACKLOG_END {
            return;
        }
        self.caught_up_since = None;
        if let Some(lines) = &mut self.lines {
            lines.run.end_backlog();
        }
    }

    /// Hands the position to the writer if it has changed.
    pub fn save(&mut self, follower: &mut LogFollower, job: &mut JobOutput) {
        self.is_changed |= follower.take_change();
        if std::mem::take(&mut self.is_changed) {
            let saved = self.to_saved(follower, job);
            job.writer.set_position(&self.key, Some(saved.encode()));
        }
    }

    pub fn to_saved(&self, follower: &LogFollower, job: &JobOutput) -> SavedLog {
        SavedLog {
            description: self.lines.as_ref().map(|lines| lines.description.clone()),
            unfinished: self.unfinished.clone(),
            run: self.lines.as_ref().map(|lines| lines.run.save()).unwrap_or_default(),
            slot: self.slot,
            ..SavedLog::new(&job.name, self.path.clone(), follower.position())
        }
    }

    /// Turns a position for all label sets into that of one. Its key stays.
    pub fn take_first_slot(&mut self) {
        self.slot = Some(0);
        self.is_changed = true;
    }

    pub fn is_described(&self) -> bool {
        self.lines.is_some()
    }

    /// Keeps the count of open files up to date, and within its limit.
    pub fn limit_open_files(&mut self, follower: &mut LogFollower, resources: &mut ReadResources, now: Instant) {
        let others = resources.open_files - self.counted_files;
        let max = resources.limits.max_open_files;
        let is_idle = || now.saturating_duration_since(self.last_activity) > IDLE_TIME && follower.is_caught_up();
        if others + follower.open_files() > max || others > max / 2 && is_idle() {
            follower.close_files();
        }
        self.counted_files = follower.open_files();
        resources.open_files = others + self.counted_files;
    }

    /// Returns whether all files are gone, and nothing more can be read from them.
    pub fn is_obsolete(
        &self,
        follower: &LogFollower,
        found: &BTreeSet<PathBuf>,
        job: &JobOutput,
        limits: &FileLimits,
    ) -> bool {
        let is_overdue = self.lines.is_none() && self.last_activity.elapsed() >= limits.max_pod_wait;
        let is_done = !self.is_wanted || is_overdue || job.reads_containers && follower.is_gone();
        follower.is_obsolete() || is_done && !found.contains(&self.path) && !follow::has_files(&self.path, &job.folders)
    }

    pub fn forget(mut self, follower: &LogFollower, job: &mut JobOutput, resources: &mut ReadResources) {
        if self.is_wanted && follower.lag_bytes() > 0 {
            job.board.count_lost_bytes(None, "unknown_pod", follower.lag_bytes());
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
                *lines = Some(job.start_lines(&self.path, description, None));
            }
        }
        self.last_activity = Instant::now();
        self.is_changed = true;
    }

    fn retire(&mut self, follower: &mut LogFollower, job: &mut JobOutput) {
        if let Some(mut lines) = self.lines.take() {
            lines.run.finish(&mut job.writer);
            self.is_changed = true;
        }
        self.status = None;
        self.is_wanted = false;
        follower.set_paused(true);
    }

    fn register_status(&mut self, follower: &LogFollower, job: &JobOutput) {
        if !self.is_wanted || follower.is_gone() {
            self.status = None;
        } else if self.status.is_none() {
            let name = match self.slot {
                None | Some(0) => self.path.display().to_string(),
                Some(slot) => format!("{} ({})", self.path.display(), slot + 1),
            };
            self.status = Some(job.board.register("file", job.log_job.name(), &name, self.tenant().cloned()));
        }
    }

    fn report_status(&mut self, follower: &LogFollower, obstacle: Option<&str>) {
        let rows = self.lines.as_mut().map_or(0, |lines| std::mem::take(&mut lines.lines));
        self.last_invalid_text.take_if(|last| last.elapsed() >= INVALID_TEXT_TIME);
        let error = follower.problem().map(|error| format!("cannot open the file: {error}")).or(self.read_error.take());
        let problem = error.as_deref().or(obstacle).or(self.last_invalid_text.map(|_| INVALID_TEXT));
        self.has_shown_problem = problem.is_some();

        let Some(status) = &self.status else { return };
        status.set_lag_bytes(follower.lag_bytes() + self.unfinished.held_bytes());
        if rows > 0 || problem.is_none() {
            status.record_success(rows);
        }
        problem.inspect(|problem| status.record_error(problem));
    }

    fn read_events(&mut self, follower: &mut LogFollower, job: &mut JobOutput, buffer: &mut Vec<u8>) -> bool {
        let now = Instant::now();
        for _ in 0..TURN_EVENTS {
            match follower.read(buffer, now) {
                Ok(FollowEvent::Idle) => {
                    self.handle_idle(follower, job, now);
                    return false;
                }
                Ok(event) => self.handle_event(event, follower, job),
                Err(error) => {
                    self.read_error = Some(format!("cannot read the file: {error}"));
                    return false;
                }
            }
            self.last_activity = now;
            if job.writer.is_full() {
                break;
            }
        }
        true
    }

    fn handle_event(&mut self, event: FollowEvent<'_>, follower: &LogFollower, job: &mut JobOutput) {
        match event {
            FollowEvent::Switched(file) => {
                self.unfinished.switch_to(file);
                if let Some(lines) = &mut self.lines {
                    lines.sampled_version = None;
                }
                self.detect_encoding(follower, job);
            }
            FollowEvent::Text(text) => {
                let start = follower.current_file().map_or(0, |file| file.offset - text.len() as u64);
                if start < ENCODING_SAMPLE_BYTES {
                    self.detect_encoding(follower, job);
                }
                if let Some(lines) = &mut self.lines {
                    lines.sample_times(follower, self.encoding.unwrap_or(UTF_8));
                    lines.push_text(text, &mut self.unfinished.current, &mut job.writer);
                }
            }
            FollowEvent::FileEnded(file, end) => {
                let may_go_on = end == FileEnd::Copied || job.reads_containers && end != FileEnd::Lost;
                if let Some((mut rest, lines)) = self.unfinished.end_file(file, may_go_on).zip(self.lines.as_mut()) {
                    rest.encoding = rest.encoding.or(self.encoding);
                    lines.push_rest(&mut rest, &mut job.writer);
                }
            }
            FollowEvent::Idle => {}
        }
    }

    /// A file that begins with a hole keeps the encoding of the one before.
    fn detect_encoding(&mut self, follower: &LogFollower, job: &JobOutput) {
        if !job.reads_containers {
            let head = follower.read_head().unwrap_or_default();
            let known = self.encoding.filter(|_| head.iter().all(|byte| *byte == 0));
            self.encoding = known.or_else(|| Some(detect_encoding(&head, job.encoding)));
        }
        self.unfinished.current.encoding = self.encoding;
    }

    fn handle_idle(&mut self, follower: &mut LogFollower, job: &mut JobOutput, now: Instant) {
        let Some(lines) = self.lines.as_mut().filter(|_| follower.lag_bytes() == 0) else { return };
        let held_lines = lines.run.held_lines();
        lines.run.flush_idle(now, &mut job.writer);
        self.is_changed |= lines.run.held_lines() != held_lines;
        let is_over = |since: Instant| now.saturating_duration_since(since) >= END_WAIT;
        let is_gone = self.gone_since.is_some_and(is_over);
        if is_gone || follower.is_gone() || lines.description.has_ended && is_over(self.last_activity) {
            self.release_held_lines(&mut job.writer);
        }
        if is_gone {
            self.retire(follower, job);
        }
    }

    fn release_held_lines(&mut self, writer: &mut LogWriter) {
        if let Some(lines) = &mut self.lines {
            self.is_changed |= lines.run.held_lines() > 0 || self.unfinished.held_bytes() > 0;
            self.unfinished.iter_mut().for_each(|rest| lines.push_rest(rest, writer));
            lines.run.finish(writer);
        }
    }

    fn count_losses(&mut self, follower: &mut LogFollower, job: &JobOutput) {
        // The file of a container that has ended cannot have had more than is known.
        let has_ended = self.lines.as_ref().is_some_and(|lines| lines.description.has_ended);
        for loss in follower.take_losses().into_iter().filter(|loss| loss.bytes > 0 || !has_ended) {
            let reason = match loss.cause {
                LossCause::Deleted => "file_deleted",
                LossCause::Truncated => "file_truncated",
                LossCause::GivenUp => "file_given_up",
                LossCause::Unreadable => "file_unreadable",
            };
            tracing::warn!(file = %self.path.display(), reason, known_bytes = loss.bytes, "end of a file is lost");
            job.board.count_lost_bytes(self.tenant(), reason, loss.bytes);
        }

        let invalid_bytes = self.lines.as_mut().map_or(0, |lines| std::mem::take(&mut lines.invalid_bytes));
        if invalid_bytes > 0 {
            job.board.count_lost_bytes(self.tenant(), "invalid_encoding", invalid_bytes);
            self.last_invalid_text = Some(Instant::now());
        }
        let cut_bytes = self.lines.as_mut().map_or(0, |lines| std::mem::take(&mut lines.cut_bytes));
        if cut_bytes > 0 {
            job.board.count_lost_bytes(self.tenant(), "line_too_long", cut_bytes);
        }
    }
}
