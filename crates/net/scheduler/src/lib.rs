//! Runs the periodic work of tenants. A job lists its subjects, such as tenants or pages, and takes turns on each.
//!
//! In reading order:
//! - `job` has what a job implements, and its policy.
//! - `ring` says which member owns a subject.
//! - `runner` paces and retries the turns, and reports their lag to `node::JobMonitor`.

mod job;
mod ring;
mod runner;

pub use job::{JobPolicy, NextTurn, PeriodicJob};
pub use ring::JobRing;
pub use runner::start_job;
