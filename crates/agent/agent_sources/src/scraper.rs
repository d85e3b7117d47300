//! Scrapes metrics as Prometheus does.
//!
//! - `config` reads `global` as [`ScrapeDefaults`], and the keys that become the [`ScrapeSettings`] of a job.
//! - A [`ScrapeJob`] is one of the `scrape_configs`. It relabels what discovery finds into [`ScrapeTarget`]s.
//! - [`start_targets`] runs a changing set of targets, with one `scrape_loop` for each. `schedule` has its times.
//! - `fetch` streams a response through `inflate` into a parser.
//! - `series` turns the parser's samples into remote write, and writes staleness markers.
//! - `sent_state` names the series that the agent computes itself, and does not take from targets.
//! - `registry` is what the targets of all jobs share.

mod config;
mod error;
mod fetch;
mod inflate;
mod job;
mod pool;
mod registry;
pub(crate) mod reserved_labels;
pub(crate) mod schedule;
mod scrape_loop;
mod sent_state;
mod series;
mod target;

pub use config::{NameEscaping, ScrapeDefaults, ScrapeLimits, ScrapeProtocol, ScrapeSettings};
pub use job::{RunningScrapeJob, ScrapeJob, TargetError};
pub use pool::start_targets;
pub use sent_state::SentObjectState;
pub use target::{ScrapeTarget, SeriesTenant, SeriesTenants};

#[cfg(test)]
mod tests;
