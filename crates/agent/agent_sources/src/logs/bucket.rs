//! Reads the log files that a service puts into a bucket. Nothing is written there.
//!
//! Fastly names an object after the time at which it began, and uploads it up to a period later. Continuing after the
//! last key would therefore skip objects. Instead, `poller` lists all folders of a window, which `folder_pattern`
//! names, and sweeps older ones for `late_objects`. The `ledger` remembers what is read. It also knows this agent's
//! `share` of the objects. `intake` divides the new ones among threads. In each, `object_reader` streams an object
//! through `line_decoder` to an `object_writer`.

mod config;
mod folder_pattern;
mod intake;
mod late_objects;
mod ledger;
mod line_decoder;
mod object_reader;
mod object_writer;
mod poller;
mod share;

pub use config::BucketConfig;

use crate::logs::source_thread::{SourceThread, spawn_source};
use agent_core::context::SourceContext;
use log_stages::LogJob;
use poller::BucketPoller;

impl BucketConfig {
    pub fn start(self, job: LogJob, context: &SourceContext) {
        let name = format!("bucket {}", job.name());
        let poller = BucketPoller::new(self, job, context, SourceThread::new(context));
        spawn_source(context, name, move || poller.run());
    }
}

#[cfg(test)]
mod tests;
