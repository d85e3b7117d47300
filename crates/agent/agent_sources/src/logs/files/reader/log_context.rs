//! What logs share.

use super::log_lines::LogLines;
use crate::logs::files::finder::LogDescription;
use crate::logs::files::limits::FileLimits;
use crate::logs::files::read_options::ReadOptions;
use crate::logs::files::saved_log::SavedLog;
use agent_core::context::LogWriter;
use agent_core::outbox::OutboxError;
use agent_core::status::StatusBoard;
use encoding_rs::Encoding;
use follow::FolderCache;
use log_stages::LogJob;
use std::collections::HashSet;
use std::path::Path;
use std::time::SystemTime;

/// What all logs of all jobs share.
pub struct ReadResources {
    pub buffer: Vec<u8>,
    pub open_files: usize,
    pub limits: FileLimits,
}

/// What all logs of a job share.
pub struct JobOutput {
    /// Unique in the agent.
    pub name: String,
    pub log_job: LogJob,
    pub traefik_job: Option<LogJob>,
    /// Whether a line may go on in the next file after a rename. Other programs end their line with their file.
    pub reads_containers: bool,
    pub encoding: Option<&'static Encoding>,
    pub writer: LogWriter,
    pub board: StatusBoard,
    pub folders: FolderCache,
    pub options: ReadOptions,
    pub started: SystemTime,
    /// Of the positions of all logs.
    pub keys: HashSet<String>,
}

impl JobOutput {
    /// Gives a position a key of this job that no log has.
    pub fn assign_key(&mut self, saved: SavedLog) -> SavedLog {
        let slot = self.options.is_per_label_set.then_some(0);
        let mut saved = SavedLog { job: self.name.clone(), slot, ..saved };
        while !self.keys.insert(saved.key())
            && let Some(slot) = &mut saved.slot
        {
            *slot += 1;
        }
        saved
    }

    pub fn commit_if_full(&mut self) -> Result<(), OutboxError> {
        if self.writer.is_full() { self.writer.commit_blocking() } else { Ok(()) }
    }

    pub fn start_lines(&self, path: &Path, description: LogDescription, saved: Option<&[u8]>) -> LogLines {
        let job = self.traefik_job.as_ref().filter(|_| description.is_traefik).unwrap_or(&self.log_job);
        LogLines::new(description, job.start_run(saved).with_source(&path.to_string_lossy()))
    }
}
