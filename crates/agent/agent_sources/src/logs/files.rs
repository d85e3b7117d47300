//! The agent's logs from files: Promtail's jobs with `__path__`, the pods of a node, and Docker's containers.
//!
//! - `job` reads a [`FileJob`] with its `read_options`, and has the rules and stages of the built-in ones.
//! - `finder` says which logs a job has now, and gives each its tenant and labels.
//! - `reader` is the one thread that follows all logs and passes their lines through the stages.
//! - `encoding`, `line_splitter` and `unfinished_lines` turn the bytes of files into lines.
//! - `docker` decides for each container between its file and the daemon, and reads from the daemon.
//! - `saved_log` is what a restart needs, and `foreign_positions` takes that over from Promtail and Alloy.

mod docker;
mod encoding;
mod finder;
mod foreign_positions;
mod job;
mod limits;
mod line_splitter;
mod read_options;
mod reader;
mod saved_log;
mod start;
mod unfinished_lines;

pub use job::FileJob;
pub(crate) use job::service_name_of;
pub use limits::FileLimits;
pub use start::{FileJobs, FileLogsError};

/// The parsers of outside input, for the fuzz targets.
#[doc(hidden)]
pub mod parsers {
    pub use crate::logs::files::finder::PathGlob;
    pub use crate::logs::files::line_splitter::LineSplitter;
}

#[cfg(test)]
mod tests;
