//! Reads systemd's journal from its files, without libsystemd.
//!
//! - `format`, `file` and `fields` read one file.
//! - `follower` keeps the position in a file, and `file_set` merges all files that `folders` finds.
//! - `start` and `positions` say where reading begins and continues.
//! - `reader` turns entries into lines, with `matches` and `host_labels`.

mod config;
mod fields;
mod file;
mod file_set;
mod folders;
mod follower;
mod format;
mod host_labels;
mod matches;
mod positions;
mod reader;
mod start;

pub use config::JournalConfig;
pub use follower::count_journal_entries;

use crate::logs::source_thread::{SourceThread, spawn_source};
use agent_core::context::SourceContext;
use log_stages::LogJob;
use reader::JournaldReader;
use std::path::PathBuf;

impl JournalConfig {
    pub fn start(self, job: LogJob, context: &SourceContext, foreign_positions: &[PathBuf]) {
        let name = format!("journal {}", job.name());
        let reader = JournaldReader::new(self, job, context, foreign_positions);
        let thread = SourceThread::new(context);
        spawn_source(context, name, move || reader.run(&thread));
    }
}

#[cfg(test)]
mod test_file;
#[cfg(test)]
mod tests;
