//! When scheduled jobs are due, and how their runs are logged.
//!
//! - `job_schedule` parses a crontab expression or an interval, and finds its runs.
//! - `crontab_dialects` rewrites the expressions of Celery, Quartz and others for it.
//! - [`check_in`] names the labels and metadata of the line that reports a run.

pub mod check_in;
mod crontab_dialects;
mod job_schedule;

pub use job_schedule::{JobSchedule, ScheduleError};
