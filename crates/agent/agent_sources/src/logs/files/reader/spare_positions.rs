//! Positions of no running job: those of Promtail, and of jobs that were renamed. A job that finds such a path
//! continues there.

use crate::logs::files::saved_log::SavedLog;
use agent_core::context::LogWriter;
use agent_core::outbox::OutboxError;
use follow::FolderCache;
use std::collections::HashMap;
use std::path::{Path, PathBuf};

pub struct SparePositions {
    logs: HashMap<PathBuf, SavedLog>,
    writer: LogWriter,
}

impl SparePositions {
    pub fn new(logs: Vec<SavedLog>, mut writer: LogWriter) -> SparePositions {
        let mut by_path = HashMap::new();
        for log in logs {
            if let Some(replaced) = by_path.insert(log.path().to_owned(), log) {
                writer.set_position(&replaced.key(), None);
            }
        }
        SparePositions { logs: by_path, writer }
    }

    pub fn forget_missing_logs(&mut self) -> Result<(), OutboxError> {
        let folders = FolderCache::default();
        for (_, log) in self.logs.extract_if(|path, _| !follow::has_files(path, &folders)) {
            self.writer.set_position(&log.key(), None);
        }
        self.writer.commit_blocking()
    }

    /// Its removal goes to the job's writer, which stores the new position with it. Other jobs can take it too.
    pub fn take(&self, path: &Path, job_writer: &mut LogWriter) -> Option<SavedLog> {
        let log = self.logs.get(path)?;
        job_writer.set_position(&log.key(), None);
        Some(SavedLog { description: None, run: Vec::new(), ..log.clone() })
    }

    pub fn contains(&self, path: &Path) -> bool {
        self.logs.contains_key(path)
    }

    /// For a log whose files are gone.
    pub fn forget(&mut self, path: &Path) {
        self.logs.remove(path);
    }
}
