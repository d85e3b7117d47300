//! What logs share.

use super::log_lines::LogLines;
use crate::finder::LogDescription;
use crate::start::FileLimits;
use follow::{FolderCache, LogFollower, LogPosition, MissingLogPolicy};
use log_stages::LogJob;
use source_context::LogWriter;
use source_status::StatusBoard;
use std::path::Path;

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
    pub writer: LogWriter,
    pub board: StatusBoard,
    pub folders: FolderCache,
}

impl JobOutput {
    pub fn start_follower(&self, path: &Path, position: LogPosition) -> LogFollower {
        LogFollower::new(path.to_owned(), position, MissingLogPolicy::Finish).with_folders(&self.folders)
    }

    pub fn start_lines(&self, description: LogDescription, saved: Option<&[u8]>) -> LogLines {
        let job = self.traefik_job.as_ref().filter(|_| description.is_traefik).unwrap_or(&self.log_job);
        LogLines::new(description, job.start_run(saved))
    }
}
