//! All logs of one job.

use super::followed_log::{JobLog, TurnEnd};
use super::log_context::{JobOutput, ReadResources};
use super::spare_positions::SparePositions;
use crate::finder::{FolderScan, LogFinder};
use crate::job::{FileJob, JobKind};
use crate::saved_log::{SavedLog, decode, encode};
use follow::{FileClaim, FolderCache, LogPosition, OpenFile, OtherClaims, is_compressed_name, live_names};
use model::clock::unix_nanos;
use outbox::{OutboxError, OverflowPolicy};
use source_context::SourceContext;
use std::cell::Cell;
use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::time::Instant;

pub struct JobLogs {
    output: JobOutput,
    finder: LogFinder,
    logs: Vec<JobLog>,
    paths: HashSet<PathBuf>,
    /// When the job first ran, in Unix nanoseconds. Files that were rotated before are not read.
    first_start: i64,
}

impl JobLogs {
    pub fn new(
        name: String,
        job: &FileJob,
        context: SourceContext,
        finder: LogFinder,
        saved: Vec<SavedLog>,
    ) -> JobLogs {
        let mut writer = context.log_writer(OverflowPolicy::PauseSource);
        let key = format!("file-job/{name}");
        let first_start =
            context.outbox.position(&key).and_then(|bytes| decode(&key, &bytes)).unwrap_or_else(unix_nanos);
        writer.set_position(&key, Some(encode(&first_start)));
        let traefik_job = if let JobKind::Pods(pods) = &job.kind { pods.traefik_job.clone() } else { None };
        let reads_containers = job.reads_containers();
        let log_job = job.log_job.clone();
        let output = JobOutput {
            name,
            log_job,
            traefik_job,
            reads_containers,
            writer,
            board: context.status,
            folders: FolderCache::default(),
        };
        let logs: Vec<_> = saved.into_iter().map(|saved| JobLog::new(saved, &output)).collect();
        let paths = logs.iter().map(|log| log.path.clone()).collect();
        let mut job = JobLogs { output, finder, logs, paths, first_start };
        job.finder.update();
        job.judge_all();
        job
    }

    pub fn logs_mut(&mut self) -> &mut [JobLog] {
        &mut self.logs
    }

    /// Returns whether discovery had news.
    pub fn update_verdicts(&mut self) -> bool {
        let has_news = self.finder.update();
        if has_news {
            self.judge_all();
        }
        has_news
    }

    pub fn look(&mut self, resources: &mut ReadResources, now: Instant) {
        for index in 0..self.logs.len() {
            self.look_at(index, resources, now);
        }
    }

    /// Adds new logs, and forgets those that are gone.
    pub fn scan(
        &mut self,
        scan: &mut FolderScan<'_>,
        spare: &mut SparePositions,
        resources: &mut ReadResources,
    ) -> Result<(), OutboxError> {
        let found = self.finder.find_paths(scan);
        let mut with_history = HashSet::new();
        let mut new_paths = Vec::new();
        for path in found.iter().filter(|path| !self.paths.contains(*path)) {
            match live_names(path).into_iter().find(|live| self.has_log(live, &found)) {
                Some(live) => drop(with_history.insert(live)),
                None if is_compressed_name(path) || self.is_link_to_log(path, &found) => {}
                None => new_paths.push(path),
            }
        }
        for path in new_paths {
            let reads_history = self.finder.reads_history() || with_history.contains(path);
            self.add_log(path, reads_history, spare, resources);
            self.commit_if_full()?;
        }
        let limits = resources.limits;
        let is_obsolete = |log: &mut JobLog| !found.contains(&log.path) && log.is_obsolete(&self.output, &limits);
        for log in self.logs.extract_if(.., is_obsolete).collect::<Vec<_>>() {
            self.paths.remove(&log.path);
            spare.forget(&log.path);
            log.forget(&mut self.output, resources);
            self.commit_if_full()?;
        }
        Ok(())
    }

    /// Gives each log that has work a turn. Returns whether some log has more.
    pub fn give_turns(&mut self, resources: &mut ReadResources) -> Result<bool, OutboxError> {
        let now = Instant::now();
        let mut has_backlog = false;
        for index in 0..self.logs.len() {
            let mut end = TurnEnd::Idle;
            if self.logs[index].wants_turn() {
                self.visit(index, |log, others, output| end = log.take_turn(others, output, &mut resources.buffer));
                self.logs[index].limit_open_files(resources, now);
            }
            self.logs[index].save(&mut self.output);
            if end == TurnEnd::FileEnded {
                self.look_at_blocked_logs(resources, now);
            }
            has_backlog |= end != TurnEnd::Idle;
            self.commit_if_full()?;
        }
        if self.output.writer.is_due() {
            self.commit()?;
        }
        Ok(has_backlog)
    }

    pub fn commit_deadline(&self) -> Option<Instant> {
        self.output.writer.deadline()
    }

    pub fn commit(&mut self) -> Result<(), OutboxError> {
        self.output.writer.commit_blocking()
    }

    fn commit_if_full(&mut self) -> Result<(), OutboxError> {
        if self.output.writer.is_full() { self.commit() } else { Ok(()) }
    }

    fn judge_all(&mut self) {
        for index in 0..self.logs.len() {
            let log = &mut self.logs[index];
            log.apply_verdict(self.finder.judge(&log.path), &mut self.output);
            log.save(&mut self.output);
            // Positions include held lines, so they can be large. The next turn notices a closed outbox too.
            let _ = self.commit_if_full();
        }
    }

    fn has_log(&self, path: &Path, found: &BTreeSet<PathBuf>) -> bool {
        found.contains(path) || self.paths.contains(path)
    }

    fn is_link_to_log(&self, path: &Path, found: &BTreeSet<PathBuf>) -> bool {
        path.is_symlink() && path.canonicalize().is_ok_and(|target| self.has_log(&target, found))
    }

    fn add_log(&mut self, path: &Path, reads_history: bool, spare: &SparePositions, resources: &mut ReadResources) {
        let start = || (LogPosition::start(if reads_history { 0 } else { self.first_start }), Default::default());
        let (position, splitter) = spare.take(path, &mut self.output.writer).unwrap_or_else(start);
        let saved = SavedLog { splitter, ..SavedLog::new(&self.output.name, path.to_owned(), position) };
        let mut log = JobLog::new(saved, &self.output);
        log.apply_verdict(self.finder.judge(path), &mut self.output);
        log.save(&mut self.output);
        self.paths.insert(path.to_owned());
        self.logs.push(log);
        self.look_at(self.logs.len() - 1, resources, Instant::now());
    }

    /// A log remembers only its last files, so one that waits for such a file must take over soon.
    fn look_at_blocked_logs(&mut self, resources: &mut ReadResources, now: Instant) {
        for index in 0..self.logs.len() {
            if self.logs[index].is_blocked {
                self.look_at(index, resources, now);
            }
        }
    }

    fn look_at(&mut self, index: usize, resources: &mut ReadResources, now: Instant) {
        if self.logs[index].is_wanted() {
            let is_blocked = self.visit(index, |log, others, output| log.look(others, output));
            self.logs[index].set_blocked(is_blocked);
        }
        self.logs[index].limit_open_files(resources, now);
    }

    /// Calls `action` with a log and the claims of all others. Returns whether it has met a file that one still reads.
    fn visit(&mut self, index: usize, action: impl FnOnce(&mut JobLog, OtherClaims<'_>, &mut JobOutput)) -> bool {
        let (before, rest) = self.logs.split_at_mut(index);
        let Some((log, after)) = rest.split_first_mut() else { return false };
        let is_blocked = Cell::new(false);
        let find_claim = |file: &OpenFile| {
            let others = before.iter().chain(after.iter()).filter(|other| other.is_wanted());
            let claim = others.filter_map(|other| other.follower.claim_on(file)).max();
            is_blocked.set(is_blocked.get() || claim == Some(FileClaim::Reading));
            claim
        };
        action(log, &find_claim, &mut self.output);
        is_blocked.get()
    }
}
