//! Progress bar and retries of an export.

use crate::http::RequestError;
use anyhow::Context;
use indicatif::{ProgressBar, ProgressStyle};
use outbound::backoff::RetryBackoff;
use std::ops::Range;
use std::time::Duration;
use tokio::time::Instant;

/// An export fails after this time without progress. A shard elects a new leader, or a service restarts, in less time.
const MAX_STALL: Duration = Duration::from_secs(120);
const RETRY_BACKOFF: RetryBackoff = RetryBackoff::new(Duration::from_secs(1), Duration::from_secs(15));

pub struct ExportProgress {
    /// Only visible on a terminal.
    bar: ProgressBar,
    /// Start of the range, in the unit of the range.
    start: i64,
    /// Name and number of the rows.
    name: &'static str,
    rows: u64,
    /// Maximum time without progress.
    max_stall: Duration,
    /// When progress stopped, if it has.
    stalled_since: Option<Instant>,
    backoff: RetryBackoff,
}

impl ExportProgress {
    pub fn new(range: &Range<i64>, name: &'static str) -> ExportProgress {
        let bar = ProgressBar::new(range.start.abs_diff(range.end));
        if let Ok(style) = ProgressStyle::with_template("{spinner} {bar:30} {percent}%  {msg}") {
            bar.set_style(style);
        }
        bar.enable_steady_tick(Duration::from_millis(200));
        ExportProgress::with_bar(bar, range.start, name)
    }

    fn with_bar(bar: ProgressBar, start: i64, name: &'static str) -> ExportProgress {
        ExportProgress { bar, start, name, rows: 0, max_stall: MAX_STALL, stalled_since: None, backoff: RETRY_BACKOFF }
    }

    /// Only retries, for a caller that has its own bar.
    pub fn without_bar() -> ExportProgress {
        ExportProgress::with_bar(ProgressBar::hidden(), 0, "rows")
    }

    /// Retries without pauses, for at most this long.
    #[cfg(test)]
    pub fn without_pauses(range: &Range<i64>, longest: Duration) -> ExportProgress {
        let mut progress = ExportProgress::new(range, "rows");
        progress.max_stall = longest;
        progress.backoff = RetryBackoff::new(Duration::ZERO, Duration::ZERO);
        progress
    }

    /// Records that all rows before this time are written.
    pub fn advance_to(&mut self, time: i64, rows: u64) {
        self.bar.set_position(self.start.abs_diff(time));
        self.end_stall(rows);
    }

    /// Records the number of rows written. Only new rows count as progress.
    pub fn set_rows(&mut self, rows: u64) {
        if rows > self.rows {
            self.end_stall(rows);
        }
    }

    fn end_stall(&mut self, rows: u64) {
        self.rows = rows;
        self.bar.set_message(format!("{rows} {}", self.name));
        self.stalled_since = None;
        self.backoff.reset();
    }

    /// Waits until the next retry is due.
    ///
    /// # Errors
    /// Returns the error if it cannot be retried, or if there was no progress for too long.
    pub async fn wait_to_retry(&mut self, error: RequestError) -> anyhow::Result<()> {
        let since = *self.stalled_since.get_or_insert_with(Instant::now);
        if !error.is_retryable {
            return Err(error.source);
        }
        if since.elapsed() >= self.max_stall {
            let text = format!("no progress for {:?}; try again later", self.max_stall);
            return Err(error.source).context(text);
        }
        let message = format!("waiting: {:#}", error.source).replace(char::is_control, " ");
        if self.bar.is_hidden() && self.bar.message() != message {
            eprintln!("{message}");
        }
        self.bar.set_message(message);
        tokio::time::sleep(self.backoff.next_pause()).await;
        Ok(())
    }
}

/// Repeats a request while its server restarts or is overloaded.
pub async fn with_retries<T>(mut request: impl AsyncFnMut() -> Result<T, RequestError>) -> anyhow::Result<T> {
    let mut retries = ExportProgress::without_bar();
    loop {
        match request().await {
            Ok(answer) => return Ok(answer),
            Err(error) => retries.wait_to_retry(error).await?,
        }
    }
}

/// Removes the bar from the terminal.
impl Drop for ExportProgress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
