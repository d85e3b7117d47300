//! The labels and metadata of a check-in: a line that reports the start or the end of a job's run.

/// The stream label that marks check-ins, and its value.
pub const SOURCE_LABEL: &str = "source";
pub const SOURCE: &str = "check_in";
/// The stream label that names the job.
pub const MONITOR_LABEL: &str = "monitor";

/// Structured metadata with one of the three values below.
pub const RUN_STATUS: &str = "run_status";
pub const STATUS_IN_PROGRESS: &str = "in_progress";
pub const STATUS_OK: &str = "ok";
pub const STATUS_ERROR: &str = "error";
/// Optional metadata that the start and the end of a run share.
pub const RUN_ID: &str = "run_id";

/// Optional metadata that configures the monitor. [`JobSchedule`](crate::JobSchedule) parses the first two.
pub const SCHEDULE: &str = "schedule";
pub const TIMEZONE: &str = "timezone";
pub const MARGIN_MINUTES: &str = "margin_minutes";
pub const MAX_RUNTIME_MINUTES: &str = "max_runtime_minutes";
