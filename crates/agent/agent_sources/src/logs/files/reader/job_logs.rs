//! All logs of one job.

use super::log_context::{JobOutput, ReadResources};
use super::scope_logs::ScopeLogs;
use super::spare_positions::SparePositions;
use crate::logs::files::finder::{FolderScan, LogFinder, LogVerdict, TargetScope};
use crate::logs::files::job::{FileJob, JobKind};
use crate::logs::files::limits::FileLimits;
use crate::logs::files::saved_log::{SavedLog, decode, encode, first_start_key};
use agent_core::context::{LogStream, SourceContext};
use agent_core::outbox::{OutboxError, OverflowPolicy};
use follow::{FolderCache, FollowOptions, LogId, LogKind};
use model::Labels;
use model::clock::unix_nanos;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Instant, SystemTime};

pub struct JobLogs {
    output: JobOutput,
    finder: LogFinder,
    scopes: BTreeMap<TargetScope, ScopeLogs>,
    follow_options: FollowOptions,
}

/// The index of a scope, and a log in it. Valid until the next look or scan.
type ScopedLogId = (usize, LogId);

/// One of the logs that a job has for a path.
struct PathLog {
    scope: TargetScope,
    is_described: bool,
    is_for_all_label_sets: bool,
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
        let key = first_start_key(&name);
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
            options: job.options.clone(),
            started: SystemTime::now(),
            keys: saved.iter().map(SavedLog::key).collect(),
        };

        let kind = if reads_containers { LogKind::Container } else { LogKind::Pattern };
        let since = if finder.reads_history() { 0 } else { first_start };
        let follow_options = FollowOptions { kind, since, max_absence: limits.max_absence };
        let mut job = JobLogs { output, finder, scopes: BTreeMap::new(), follow_options };
        for log in saved {
            job.restore(log);
        }
        job.finder.update();
        job.judge_all();
        job
    }

    /// The space that logs hold in deleted files. A log that only waits for its writer to leave one does not count.
    pub fn deleted_bytes(&self) -> impl Iterator<Item = (u64, ScopedLogId)> {
        self.scopes.values().enumerate().flat_map(|(index, scope)| {
            let behind = scope.logs.iter().filter(|log| scope.followers[log.id].lag_bytes() > 0);
            behind.map(move |log| (scope.followers[log.id].deleted_bytes(), (index, log.id)))
        })
    }

    /// Returns whether the log had one.
    pub fn give_up_deleted_file(&mut self, (index, id): ScopedLogId) -> bool {
        self.scopes.values_mut().nth(index).is_some_and(|scope| scope.followers[id].give_up_deleted_file())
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
        for scope in self.scopes.values_mut() {
            for log in &mut scope.logs {
                let follower = &mut scope.followers[log.id];
                wants_scan |= follower.look(now);
                log.limit_open_files(follower, resources, now);
            }
        }
        wants_scan
    }

    /// Commits, and gives the job's share of open files back.
    pub fn finish(mut self, resources: &mut ReadResources) -> Result<(), OutboxError> {
        resources.open_files -=
            self.scopes.values().flat_map(|scope| &scope.logs).map(|log| log.counted_files).sum::<usize>();
        self.commit()
    }

    /// Adds new logs, and forgets those that are gone.
    pub fn scan(
        &mut self,
        scan: &mut FolderScan<'_>,
        spare: &mut SparePositions,
        resources: &mut ReadResources,
    ) -> Result<(), OutboxError> {
        let mut found = self.finder.find_paths(scan);
        self.scopes.retain(|scope, logs| !logs.logs.is_empty() || found.contains_key(scope));
        for (scope, paths) in &found {
            open_scope(&mut self.scopes, scope, self.follow_options);
            for path in paths {
                if spare.contains(path) && !self.has_log(scope, path) {
                    self.take_spare_positions(path, spare);
                    self.output.commit_if_full()?;
                }
            }
        }

        for (scope, logs) in &mut self.scopes {
            let mut paths = found.remove(scope).unwrap_or_default();
            if self.output.options.ignore_older_than.is_some() {
                paths.retain(|path| logs.followers.contains(path) || !self.output.options.is_too_old(path));
            }
            logs.update(&paths, &self.finder, &mut self.output, resources);
            logs.forget_obsolete_logs(&paths, spare, &mut self.output, resources)?;
        }
        Ok(())
    }

    /// Gives each log that has work a turn. Returns whether some log has more.
    pub fn give_turns(&mut self, resources: &mut ReadResources) -> Result<bool, OutboxError> {
        let now = Instant::now();
        let mut has_backlog = false;
        for scope in self.scopes.values_mut() {
            for log in &mut scope.logs {
                let follower = &mut scope.followers[log.id];
                if log.wants_turn(follower) {
                    has_backlog |= log.take_turn(follower, &mut self.output, &mut resources.buffer);
                    log.limit_open_files(follower, resources, now);
                }
                log.save(follower, &mut self.output);
                self.output.commit_if_full()?;
            }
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

    fn has_log(&self, scope: &TargetScope, path: &Path) -> bool {
        self.scopes.get(scope).is_some_and(|logs| logs.followers.contains(path))
    }

    /// Puts a stored log into the scope in which it was read.
    fn restore(&mut self, saved: SavedLog) {
        let slot = saved.slot.unwrap_or(0);
        let scope = match self.output.options.is_per_label_set {
            true => saved.target_stream().map(TargetScope::Stream),
            false => (slot == 0).then_some(TargetScope::All),
        };
        let scope = scope.filter(|scope| !self.has_log(scope, saved.path())).unwrap_or(TargetScope::Unclaimed(slot));
        open_scope(&mut self.scopes, &scope, self.follow_options).restore(saved, &self.output);
    }

    /// Does not commit, so that the positions of all label sets of a path are stored at once.
    fn add_log(&mut self, scope: &TargetScope, saved: SavedLog, counted_files: usize) {
        let logs = open_scope(&mut self.scopes, scope, self.follow_options);
        let index = logs.restore(saved, &self.output);
        logs.logs[index].counted_files = counted_files;
        logs.judge(index, &self.finder, &mut self.output);
        logs.save(index, &mut self.output);
    }

    fn take_spare_positions(&mut self, path: &Path, spare: &SparePositions) {
        let scopes = self.finder.find_scopes(path);
        let streams = Vec::from_iter(scopes.iter().map(|scope| self.find_target_stream(scope, path)));
        let owner = self.output.options.foreign_owner.as_deref();
        let taken = spare.take(path, &streams, owner, &mut self.output.writer);

        for (scope, saved) in scopes.iter().zip(taken) {
            if let Some(saved) = saved
                && !self.has_log(scope, path)
            {
                let saved = self.output.assign_key(saved);
                self.add_log(scope, saved, 0);
            }
        }
    }

    fn find_target_stream(&self, scope: &TargetScope, path: &Path) -> LogStream {
        if let LogVerdict::Read(description) = self.finder.judge(scope, path)
            && let Some(stream) = description.target_stream()
        {
            return stream;
        }
        LogStream { tenant: None, labels: Labels::empty() }
    }

    fn judge_all(&mut self) {
        // The next turn notices a closed outbox too.
        if self.output.options.is_per_label_set {
            for (path, logs) in self.list_logs_by_path() {
                self.hand_over_positions(&path, logs);
                let _ = self.output.commit_if_full();
            }
        }
        for scope in self.scopes.values_mut() {
            for index in 0..scope.logs.len() {
                scope.judge(index, &self.finder, &mut self.output);
                scope.save(index, &mut self.output);
                let _ = self.output.commit_if_full();
            }
        }
    }

    fn list_logs_by_path(&self) -> BTreeMap<PathBuf, Vec<PathLog>> {
        let mut by_path: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (scope, logs) in &self.scopes {
            for log in &logs.logs {
                let listed = PathLog {
                    scope: scope.clone(),
                    is_described: log.is_described(),
                    is_for_all_label_sets: log.slot.is_none(),
                };
                by_path.entry(log.path.clone()).or_default().push(listed);
            }
        }
        by_path
    }

    /// A new label set of a path continues the log of one that has gone, so changed labels send nothing again.
    fn hand_over_positions(&mut self, path: &Path, mut logs: Vec<PathLog>) {
        let wanted = self.finder.find_scopes(path);
        if wanted.is_empty() {
            return;
        }
        let shared = logs.iter().find(|log| log.is_for_all_label_sets).and_then(|log| self.split_log(&log.scope, path));
        logs.retain(|log| !wanted.contains(&log.scope));

        for scope in &wanted {
            if self.has_log(scope, path) {
                continue;
            }
            logs.sort_by_key(|log| (log.is_described, measure_likeness(&log.scope, scope)));
            let unwanted = logs.pop().and_then(|log| self.scopes.get_mut(&log.scope)?.remove(path, &self.output));
            if let Some((saved, counted_files)) = unwanted {
                self.add_log(scope, saved, counted_files);
            } else if let Some(saved) = shared.clone() {
                let saved = self.output.assign_key(saved);
                self.add_log(scope, saved, 0);
            }
        }
    }

    /// Limits a log that was read for all label sets to its own. Returns the position at which the others begin.
    fn split_log(&mut self, scope: &TargetScope, path: &Path) -> Option<SavedLog> {
        let ScopeLogs { logs, followers, .. } = self.scopes.get_mut(scope)?;
        let log = logs.iter_mut().find(|log| log.path == path)?;
        log.take_first_slot();
        log.save(&mut followers[log.id], &mut self.output);
        Some(SavedLog { description: None, run: Vec::new(), ..log.to_saved(&followers[log.id], &self.output) })
    }
}

/// Whether two scopes have the same tenant, and how many labels they share.
fn measure_likeness(old: &TargetScope, new: &TargetScope) -> (bool, usize) {
    let (TargetScope::Stream(old), TargetScope::Stream(new)) = (old, new) else { return (false, 0) };
    let shared = old.labels.iter().filter(|(name, value)| new.labels.value(name) == *value);
    (old.tenant == new.tenant, shared.count())
}

fn open_scope<'s>(
    scopes: &'s mut BTreeMap<TargetScope, ScopeLogs>,
    scope: &TargetScope,
    options: FollowOptions,
) -> &'s mut ScopeLogs {
    scopes.entry(scope.clone()).or_insert_with(|| ScopeLogs::new(scope.clone(), options))
}
