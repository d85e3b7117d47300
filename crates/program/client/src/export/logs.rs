//! Reads all lines of a query from Loki's API, whether Ouro or Loki serves it.
//!
//! A page has the oldest lines of its range, up to a limit. If it is full, lines with its last time may be missing, so
//! the next page starts at that time. The order of lines with equal times may differ between pages.

mod count;
mod line;
mod page;
mod page_size;
mod same_time;
pub mod split_filters;

pub use count::{MILLISECOND_NS, count_lines, fetch_vector};
pub use line::{ByteArrayPairs, ExportedLine};
pub use page::AcceptedLosses;

use super::progress::ExportProgress;
use super::windows::QueryWindows;
use crate::http::{ApiClient, RequestError};
use anyhow::{Context, bail};
use eval::source::LogDirection;
use futures::future::LocalBoxFuture;
use logql::LogqlExpr;
use logql::ast::LogExpr;
use page::PageFetcher;
use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

const FIRST_WINDOW_NS: i64 = 60_000_000_000;
const MIN_WINDOW_NS: i64 = 1_000_000;
/// The server works on the next windows while lines are written.
const MAX_CONCURRENT_WINDOWS: usize = 4;

/// Receives lines in time order.
pub trait LineSink {
    fn add_lines(&mut self, lines: Vec<ExportedLine>) -> LocalBoxFuture<'_, anyhow::Result<()>>;

    fn line_count(&self) -> u64;
}

/// Writes all lines of a query in the range, in time order.
pub async fn export_lines(
    client: &ApiClient,
    query: &LogExpr,
    range: &Range<i64>,
    sink: &mut dyn LineSink,
    progress: &mut ExportProgress,
) -> anyhow::Result<()> {
    LinePager::new(client, AcceptedLosses::None, progress).await?.read(query, range, sink, progress).await
}

/// Reads ranges from one server, and remembers how large its pages can be.
pub struct LinePager {
    pages: PageFetcher,
}

impl LinePager {
    pub async fn new(
        client: &ApiClient,
        losses: AcceptedLosses,
        progress: &mut ExportProgress,
    ) -> anyhow::Result<LinePager> {
        Ok(LinePager { pages: PageFetcher::new(client, losses, progress).await? })
    }

    /// The server's `max_query_lookback`, if it keeps lines for longer.
    pub fn lookback(&self) -> Option<Duration> {
        self.pages.lookback
    }

    pub async fn read(
        &mut self,
        query: &LogExpr,
        range: &Range<i64>,
        sink: &mut dyn LineSink,
        progress: &mut ExportProgress,
    ) -> anyhow::Result<()> {
        let mut windows = QueryWindows::new(range, FIRST_WINDOW_NS, MIN_WINDOW_NS);
        let mut requests = VecDeque::new();
        let mut concurrency = 1;
        let mut failed_until = range.start;
        loop {
            while requests.len() < concurrency
                && let Some(window) = windows.next()
            {
                requests.push_back(self.pages.request(query, window, LogDirection::Forward));
            }
            let Some(request) = requests.pop_front() else { return Ok(()) };

            let window = request.window.clone();
            let mut page = match self.pages.receive(request).await {
                Ok(page) => page,
                Err(error) => {
                    // The later requests are as large as the one that failed.
                    requests.clear();
                    concurrency = 1;
                    failed_until = window.end;
                    self.prepare_retry(&mut windows, &window, error, progress).await?;
                    continue;
                }
            };

            let mut until = page.cut_time.unwrap_or(window.end);
            page.lines.retain(|line| line.time < until);
            if until == window.start {
                same_time::write_lines_at(&mut self.pages, query, until, sink, progress).await?;
                until += 1;
            } else if until >= failed_until || page.cut_time.is_some() {
                windows.adapt_width(until - window.start, page.share);
            }
            if until < window.end {
                requests.push_front(self.pages.request(query, until..window.end, LogDirection::Forward));
            }

            sink.add_lines(page.lines).await?;
            if until < failed_until {
                // Approaching a line that the server always fails on is no progress.
                progress.set_rows(sink.line_count());
                continue;
            }
            progress.advance_to(until, sink.line_count());
            concurrency = MAX_CONCURRENT_WINDOWS.min(concurrency + 1);
        }
    }

    /// Returns at once if the next request asks for less, and otherwise after a pause.
    async fn prepare_retry(
        &self,
        windows: &mut QueryWindows,
        window: &Range<i64>,
        error: RequestError,
        progress: &mut ExportProgress,
    ) -> anyhow::Result<()> {
        windows.rewind(window.start);
        let is_narrower = error.is_too_large && windows.split_window(window).is_some();
        if self.pages.has_shrunk() || (is_narrower && (self.pages.is_ouro() || !error.is_retryable)) {
            return Ok(());
        }
        progress.wait_to_retry(error).await
    }
}

/// Parses a log query. Metric queries are rejected.
pub fn parse_log_query(text: &str) -> anyhow::Result<LogExpr> {
    match logql::parse(text).with_context(|| format!("cannot parse {text}"))? {
        LogqlExpr::Log(log) => Ok(log),
        LogqlExpr::Metric(_) => {
            bail!("{text} is a metric query; use a query that returns lines")
        }
    }
}

#[cfg(test)]
mod tests;
