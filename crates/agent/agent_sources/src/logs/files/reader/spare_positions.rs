//! Positions of no running job: those of Promtail and Alloy, and of jobs that were renamed. A job that finds such a
//! path continues there.

use crate::logs::files::saved_log::SavedLog;
use agent_core::context::{LogStream, LogWriter};
use agent_core::outbox::OutboxError;
use follow::FolderCache;
use std::collections::HashMap;
use std::path::{Path, PathBuf};

pub struct SparePositions {
    logs: HashMap<PathBuf, Vec<SavedLog>>,
    writer: LogWriter,
}

impl SparePositions {
    pub fn new(logs: Vec<SavedLog>, writer: LogWriter) -> SparePositions {
        let mut by_path: HashMap<_, Vec<_>> = HashMap::new();
        for log in logs {
            by_path.entry(log.path().to_owned()).or_default().push(log);
        }
        SparePositions { logs: by_path, writer }
    }

    pub fn forget_missing_logs(&mut self) -> Result<(), OutboxError> {
        let folders = FolderCache::default();
        for log in self.logs.extract_if(|path, _| !follow::has_files(path, &folders)).flat_map(|(_, logs)| logs) {
            self.writer.set_position(&log.key(), None);
        }
        self.writer.commit_blocking()
    }

    /// Returns a position, if there is one, for each label set under which a job reads a path.
    ///
    /// Their removal goes to the job's writer, which stores the new positions with it. Other jobs can take them too.
    pub fn take(
        &self,
        path: &Path,
        streams: &[LogStream],
        foreign_owner: Option<&str>,
        job_writer: &mut LogWriter,
    ) -> Vec<Option<SavedLog>> {
        let mut logs = Vec::from_iter(self.logs.get(path).into_iter().flatten());
        if let Some(owner) = foreign_owner {
            logs.retain(|log| !log.is_of_alloy() || log.job == owner);
        }
        for log in &logs {
            job_writer.set_position(&log.key(), None);
        }

        let mut taken = Vec::new();
        for stream in streams {
            // Alloy's positions have no tenant.
            let own = logs.iter().copied().find(|log| log.target_stream().as_ref() == Some(stream));
            let own = own.or_else(|| logs.iter().copied().find(|log| has_labels(log, stream)));
            let log = own.or_else(|| find_substitute(&logs, streams));
            if own.is_none() && log.is_some_and(SavedLog::is_of_alloy) {
                tracing::warn!(file = %path.display(), "no position has the target's labels; taking the furthest");
            }
            taken.push(log.map(|log| SavedLog { description: None, run: Vec::new(), ..log.clone() }));
        }
        taken
    }

    pub fn contains(&self, path: &Path) -> bool {
        self.logs.contains_key(path)
    }

    /// For a log whose files are gone.
    pub fn forget(&mut self, path: &Path) {
        self.logs.remove(path);
    }
}

/// For a label set without a position. A target whose labels have changed continues, and an added one starts anew.
fn find_substitute<'l>(logs: &[&'l SavedLog], streams: &[LogStream]) -> Option<&'l SavedLog> {
    let is_claimed = |log: &SavedLog| log.slot.is_some() && streams.iter().any(|stream| has_labels(log, stream));
    // Alloy has run with these targets, so its other entries are stale.
    if logs.iter().any(|log| log.is_of_alloy() && is_claimed(log)) {
        return None;
    }
    logs.iter().copied().filter(|log| !is_claimed(log)).min_by_key(|log| (log.description.is_none(), log.slot))
}

fn has_labels(log: &SavedLog, stream: &LogStream) -> bool {
    log.target_stream().is_some_and(|own| own.labels == stream.labels)
}
