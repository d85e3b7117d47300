//! The logs of a job in one scope. Each file belongs to at most one of them.

use super::followed_log::JobLog;
use super::log_context::{JobOutput, ReadResources};
use super::spare_positions::SparePositions;
use crate::logs::files::finder::{LogFinder, TargetScope};
use crate::logs::files::saved_log::SavedLog;
use agent_core::outbox::OutboxError;
use follow::{FollowOptions, LogId, LogPosition, LogSet, PathSelection};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

pub struct ScopeLogs {
    scope: TargetScope,
    pub logs: Vec<JobLog>,
    pub followers: LogSet,
}

impl ScopeLogs {
    pub fn new(scope: TargetScope, options: FollowOptions) -> ScopeLogs {
        ScopeLogs { scope, logs: Vec::new(), followers: LogSet::new(options) }
    }

    /// Returns the index of the log.
    pub fn restore(&mut self, saved: SavedLog, output: &JobOutput) -> usize {
        self.logs.push(JobLog::restore(saved, &mut self.followers, output));
        self.logs.len() - 1
    }

    /// Returns the state of a log, and its count of open files. Its stored position stays.
    pub fn remove(&mut self, path: &Path, output: &JobOutput) -> Option<(SavedLog, usize)> {
        let index = self.logs.iter().position(|log| log.path == path)?;
        let log = self.logs.remove(index);
        let saved = log.to_saved(&self.followers[log.id], output);
        self.followers.remove(log.id);
        Some((saved, log.counted_files))
    }

    pub fn judge(&mut self, index: usize, finder: &LogFinder, output: &mut JobOutput) {
        let log = &mut self.logs[index];
        log.apply_verdict(finder.judge(&self.scope, &log.path), &mut self.followers[log.id], output);
    }

    pub fn save(&mut self, index: usize, output: &mut JobOutput) {
        let log = &mut self.logs[index];
        log.save(&mut self.followers[log.id], output);
    }

    /// Follows rotations, and adds logs for new files.
    pub fn update(
        &mut self,
        found: &BTreeSet<PathBuf>,
        finder: &LogFinder,
        output: &mut JobOutput,
        resources: &mut ReadResources,
    ) {
        let select = |path: &Path| match finder.select(&self.scope, path) {
            PathSelection::Matching if output.options.is_too_old(path) => PathSelection::Other,
            selection => selection,
        };
        let spare_files = resources.limits.max_open_files.saturating_sub(resources.open_files);
        let changes = self.followers.update(found, &select, spare_files);
        let moved: BTreeSet<LogId> = changes.moves.into_iter().flatten().collect();

        for mut id in changes.added {
            let path = self.followers[id].path().to_owned();
            if !moved.contains(&id)
                && let Some(tail) = output.options.find_tail(&path, output.started)
            {
                self.followers.remove(id);
                id = self.followers.insert(path.clone(), tail);
            }
            let saved = output.assign_key(SavedLog::new("", path, LogPosition::default()));
            let mut log = JobLog::new(id, saved, output);
            // The next scope must not take the same spare files.
            log.counted_files = self.followers[id].open_files();
            resources.open_files += log.counted_files;
            self.logs.push(log);
            self.judge(self.logs.len() - 1, finder, output);
        }
        for log in self.logs.iter_mut().filter(|log| moved.contains(&log.id)) {
            log.save(&mut self.followers[log.id], output);
        }
    }

    pub fn forget_obsolete_logs(
        &mut self,
        found: &BTreeSet<PathBuf>,
        spare: &mut SparePositions,
        output: &mut JobOutput,
        resources: &mut ReadResources,
    ) -> Result<(), OutboxError> {
        let is_obsolete = |log: &mut JobLog| log.is_obsolete(&self.followers[log.id], found, output, &resources.limits);
        for log in self.logs.extract_if(.., is_obsolete).collect::<Vec<_>>() {
            let id = log.id;
            spare.forget(&log.path);
            output.keys.remove(&log.key);
            log.forget(&self.followers[id], output, resources);
            self.followers.remove(id);
            output.commit_if_full()?;
        }
        Ok(())
    }
}
