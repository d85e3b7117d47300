//! The state of one source.

use model::clock::unix_millis;
use model::{TenantId, lock};
use serde::Serialize;
use std::fmt::Display;
use std::sync::{Arc, Mutex};

/// Longest error text in bytes. A target may put its own text into it.
const MAX_ERROR_BYTES: usize = 500;
/// A source that fails again within this many milliseconds is not logged again.
const LOG_INTERVAL_MILLIS: i64 = 60_000;

/// The state of a source at one moment. Times are in Unix milliseconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct SourceReport {
    /// Such as `file`, `target` or `syslog`.
    pub kind: &'static str,
    pub job: String,
    /// A path, URL or address.
    pub name: String,
    /// `None` for the default tenant.
    pub tenant: Option<TenantId>,
    /// Lines or samples since the start of the agent.
    pub rows: u64,
    /// Bytes that are written and not read yet.
    pub lag_bytes: u64,
    pub last_success: Option<i64>,
    pub last_error: Option<SourceFailure>,
    /// When a failure was last logged.
    #[serde(skip)]
    pub(crate) logged_at: Option<i64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SourceFailure {
    pub text: String,
    /// The first of the failures in a row.
    pub since: i64,
    pub is_resolved: bool,
}

impl SourceReport {
    /// The last error, unless the source has worked since.
    pub fn current_error(&self) -> Option<&SourceFailure> {
        self.last_error.as_ref().filter(|error| !error.is_resolved)
    }
}

/// Updates the state of a source. The source leaves the board when the last clone is dropped.
#[derive(Debug, Clone)]
pub struct SourceStatus(pub(crate) Arc<Mutex<SourceReport>>);

impl SourceStatus {
    /// Records that the source works, and has read `rows` more. Call it for a batch, not for each row.
    pub fn record_success(&self, rows: u64) {
        let report = &mut *lock(&self.0);
        report.rows += rows;
        report.last_success = Some(unix_millis());
        if let Some(error) = report.last_error.as_mut().filter(|error| !error.is_resolved) {
            error.is_resolved = true;
            if report.logged_at == Some(error.since) {
                tracing::info!(kind = report.kind, job = report.job, name = report.name, "source works again");
            }
        }
    }

    /// Records a failure, and logs the first of a row. The source's tenant gets to see the text.
    pub fn record_error(&self, error: impl Display) {
        let mut text = error.to_string();
        text.truncate(text.floor_char_boundary(MAX_ERROR_BYTES));
        let mut report = lock(&self.0);
        let since = report.current_error().map_or_else(unix_millis, |error| error.since);
        if report.logged_at.is_none_or(|logged_at| since - logged_at >= LOG_INTERVAL_MILLIS) {
            tracing::warn!(kind = report.kind, job = report.job, name = report.name, error = text, "source failed");
            report.logged_at = Some(since);
        }
        report.last_error = Some(SourceFailure { text, since, is_resolved: false });
    }

    pub fn set_lag_bytes(&self, bytes: u64) {
        lock(&self.0).lag_bytes = bytes;
    }

    /// For a source whose tenant becomes known later.
    pub fn set_tenant(&self, tenant: Option<TenantId>) {
        lock(&self.0).tenant = tenant;
    }

    pub fn report(&self) -> SourceReport {
        lock(&self.0).clone()
    }
}
