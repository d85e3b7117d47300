//! The sources of logs. [`files`] reads files, and the logs of pods and containers.
//!
//! A [`SourceJob`] is a job with one of these sections:
//!
//! - `journal`: `journald` reads systemd's journal files.
//! - `syslog`: `syslog` listens on UDP, TCP or TLS.
//! - `bucket`: `bucket` reads the log files that a service such as Fastly puts into an object store.
//! - `kubernetes_events`: `crate::events` watches the API server.
//!
//! All pass their lines through the job's pipeline. `stream_cache` relabels for them, and `source_thread` runs
//! the two that read blocks of data. `pushed` has the jobs whose lines come from a receiver. `time_keys` reads where
//! the times of lines are.

mod bucket;
pub mod files;
mod job;
mod journald;
pub(crate) mod pushed;
mod source_thread;
pub(crate) mod stream_cache;
mod syslog;
mod time_keys;

pub use job::{SourceJob, SourceJobError};
// For the fuzz targets.
#[doc(hidden)]
pub use journald::count_journal_entries;
#[doc(hidden)]
pub use syslog::{FrameSplitter, ParsedMessage, SyslogFrame};

#[cfg(test)]
mod tests;
