//! The agent's logs from files: Promtail's jobs with `__path__`, the pods of a node, and Docker's containers.
//!
//! - `job` reads a [`FileJob`], and has the rules and stages of the built-in ones.
//! - `finder` says which logs a job has now, and gives each its tenant and labels.
//! - `reader` is the one thread that follows all logs and passes their lines through the stages.
//! - `docker` decides for each container between its file and the daemon, and reads from the daemon.
//! - `saved_log` is what a restart needs, and `promtail_positions` takes that over from Promtail.

mod docker;
mod finder;
mod job;
mod promtail_positions;
mod reader;
mod saved_log;
mod start;

pub use job::FileJob;
pub use start::{FileLimits, FileLogsError, start_file_jobs, start_file_jobs_with_limits};

/// The parsers of outside input, for the fuzz targets.
#[doc(hidden)]
pub mod parsers {
    pub use crate::finder::PathGlob;
    pub use crate::reader::LineSplitter;
}
