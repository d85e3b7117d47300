//! All logs of one job.

use super::followed_log::JobLog;
use super::log_context::{JobOutput, ReadResources};
use super::spare_positions::SparePositions;
use crate::logs::files::finder::{FolderScan, LogFinder};
use crate::logs::files::job::{FileJob, JobKind};
use crate::logs::files::limits::FileLimits;
use crate::logs::files::saved_log::{SavedLog, decode, encode};
use agent_core::context::SourceContext;
use agent_core::outbox::{OutboxError, OverflowPolicy};
use follow::{FolderCache, FollowOptions, LogFollower, LogId, LogKind, LogPosition, LogSet};
use model::clock::unix_nanos;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Instant;

pub struct JobLogs {
    output: JobOutput,
    finder: LogFinder,
    logs: Vec<JobLog>,
    followers: LogSet,
}

impl JobLogs {
    pub fn new(
        name: String,
        job: &FileJob,
        context: SourceContext,
        finder: LogFinder,
        saved: Vec<SavedLog>,
        limits: &FileLimits,
    ) -> JobLogs {
        let mut writer = context.log_writer(OverflowPolicy::PauseSource);
        // Files that were rotated before the job first ran are read only if they match.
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
            encoding: job.encoding,
            writer,
            board: context.status,
            folders: FolderCache::default(),
        };

        let kind = if reads_containers { LogKind::Container } else { LogKind::Pattern };
        let since = if finder.reads_history() { 0 } else { first_start };
        let mut followers = LogSet::new(FollowOptions { kind, since, max_absence: limits.max_absence });
        let logs = saved.into_iter().map(|saved| JobLog::restore(saved, &mut followers, &output)).collect();
        let mut job = JobLogs { output, finder, logs, followers };
        job.finder.update();
        job.judge_all();
        job
    }

    /// The space that logs hold in deleted files. A log that only waits for its writer to leave one does not count.
    pub fn deleted_bytes(&self) -> impl Iterator<Item = (u64, LogId)> {
        let behind = self.logs.iter().filter(|log| self.followers[log.id].lag_bytes() > 0);
        behind.map(|log| (self.followers[log.id].deleted_bytes(), log.id))
    }

    pub fn follower_mut(&mut self, id: LogId) -> &mut LogFollower {
        &mut self.followers[id]
    }

    /// Returns whether discovery had news.
    pub fn update_verdicts(&mut self) -> bool {
        let has_news = self.finder.update();
        if has_news {
            self.judge_all();
        }
        has_news
    }

    /// Notices new text, also of logs that must wait. Returns whether a scan should follow soon.
    pub fn look(&mut self, resources: &mut ReadResources, now: Instant) -> bool {
        let mut wants_scan = false;
        for log in &mut self.logs {
            let follower = &mut self.followers[log.id];
            wants_scan |= follower.look(now);
            log.limit_open_files(follower, resources, now);
        }
        wants_scan
    }

    /// Commits, and gives the job's share of open files back.
    pub fn finish(mut self, resources: &mut ReadResources) -> Result<(), OutboxError> {
        resources.open_files -= self.logs.iter().map(|log| log.counted_files).sum::<usize>();
        self.commit()
    }

    /// Adds new logs, and forgets those that are gone.
    pub fn scan(
        &mut self,
        scan: &mut FolderScan<'_>,
        spare: &mut SparePositions,
        resources: &mut ReadResources,
    ) -> Result<(), OutboxError> {
        let found = self.finder.find_paths(scan);
        for path in found.iter().filter(|path| spare.contains(path)) {
            if !self.followers.contains(path)
                && let Some(saved) = spare.take(path, &mut self.output.writer)
            {
                let saved = SavedLog { job: self.output.name.clone(), ..saved };
                self.logs.push(JobLog::restore(saved, &mut self.followers, &self.output));
                self.judge(self.logs.len() - 1);
                self.save(self.logs.len() - 1)?;
            }
        }

        let spare_files = resources.limits.max_open_files.saturating_sub(resources.open_files);
        let changes = self.followers.update(&found, &|path| self.finder.select(path), spare_files);
        for id in changes.added {
            let saved = SavedLog::new(&self.output.name, self.followers[id].path().to_owned(), LogPosition::default());
            self.logs.push(JobLog::new(id, saved, &self.output));
            self.judge(self.logs.len() - 1);
        }
        let moved: BTreeSet<LogId> = changes.moves.into_iter().flatten().collect();
        for log in self.logs.iter_mut().filter(|log| moved.contains(&log.id)) {
            log.save(&mut self.followers[log.id], &mut self.output);
        }

        self.forget_obsolete_logs(&found, spare, resources)
    }

    /// Gives each log that has work a turn. Returns whether some log has more.
    pub fn give_turns(&mut self, resources: &mut ReadResources) -> Result<bool, OutboxError> {
        let now = Instant::now();
        let mut has_backlog = false;
        for index in 0..self.logs.len() {
            let log = &mut self.logs[index];
            let follower = &mut self.followers[log.id];
            if log.wants_turn(follower) {
                has_backlog |= log.take_turn(follower, &mut self.output, &mut resources.buffer);
                log.limit_open_files(follower, resources, now);
            }
            self.save(index)?;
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

    fn save(&mut self, index: usize) -> Result<(), OutboxError> {
        let log = &mut self.logs[index];
        log.save(&mut self.followers[log.id], &mut self.output);
        self.commit_if_full()
    }

    fn judge(&mut self, index: usize) {
        let log = &mut self.logs[index];
        log.apply_verdict(self.finder.judge(&log.path), &mut self.followers[log.id], &mut self.output);
    }

    fn judge_all(&mut self) {
        for index in 0..self.logs.len() {
            self.judge(index);
            // The next turn notices a closed outbox too.
            let _ = self.save(index);
        }
    }

    fn forget_obsolete_logs(
        &mut self,
        found: &BTreeSet<PathBuf>,
        spare: &mut SparePositions,
        resources: &mut ReadResources,
    ) -> Result<(), OutboxError> {
        let is_obsolete =
            |log: &mut JobLog| log.is_obsolete(&self.followers[log.id], found, &self.output, &resources.limits);
        for log in self.logs.extract_if(.., is_obsolete).collect::<Vec<_>>() {
            let id = log.id;
            spare.forget(&log.path);
            log.forget(&self.followers[id], &mut self.output, resources);
            self.followers.remove(id);
            self.commit_if_full()?;
        }
        Ok(())
    }
}
