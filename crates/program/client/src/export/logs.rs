//! Exports log lines.
//!
//! A response has the oldest lines of its range, up to a limit. If it is full, lines with its last time may be
//! missing, so the next request starts at that time. The order of lines with equal times may differ between responses.

mod line;
mod same_time;

pub use line::{ByteArrayPairs, ExportedLine};

use super::parquet_table::ParquetTable;
use super::progress::ExportProgress;
use super::windows::QueryWindows;
use crate::http::{ApiClient, RequestError};
use anyhow::{Context, bail};
use futures::StreamExt;
use futures::future::LocalBoxFuture;
use futures::stream::FuturesOrdered;
use logql::LogqlExpr;
use logql::ast::LogExpr;
use node::spawn_blocking;
use std::ops::Range;
use std::time::Duration;
use tokio::time::Instant;

const QUERY_PATH: &str = "/loki/api/v1/query_range";
const LIMITS_PATH: &str = "/loki/api/v1/drilldown-limits";
/// Lines per response, if the server does not return its limit.
const DEFAULT_LINE_LIMIT: usize = 5000;
/// Initial and minimum width of a window, in nanoseconds.
const WINDOW_WIDTHS_NS: (i64, i64) = (60_000_000_000, 1_000_000);
/// Windows are sized so that a response takes at most this long and has at most this many bytes of lines.
const TARGET_DURATION: Duration = Duration::from_secs(5);
const TARGET_BYTES: usize = 16 << 20;
/// Number of concurrent requests. The server works on the next windows while lines are written.
const MAX_CONCURRENT_WINDOWS: usize = 4;

/// Receives lines in time order.
pub trait LineSink {
    fn add_lines(&mut self, lines: Vec<ExportedLine>) -> LocalBoxFuture<'_, anyhow::Result<()>>;

    fn line_count(&self) -> u64;
}

impl LineSink for ParquetTable<ExportedLine> {
    fn add_lines(&mut self, lines: Vec<ExportedLine>) -> LocalBoxFuture<'_, anyhow::Result<()>> {
        Box::pin(self.add_rows(lines))
    }

    fn line_count(&self) -> u64 {
        self.count()
    }
}

/// Writes all lines of a query in the range, in time order.
pub async fn export_lines(
    client: &ApiClient,
    query: &LogExpr,
    range: &Range<i64>,
    sink: &mut dyn LineSink,
    progress: &mut ExportProgress,
) -> anyhow::Result<()> {
    let source = LineFetcher::new(client, progress).await?;
    let ask = |window: Range<i64>| async {
        let started = Instant::now();
        (source.fetch_lines(query, &window).await, window, started.elapsed())
    };
    let mut windows = QueryWindows::new(range, WINDOW_WIDTHS_NS.0, WINDOW_WIDTHS_NS.1);
    let mut answers = FuturesOrdered::new();
    loop {
        while answers.len() < MAX_CONCURRENT_WINDOWS
            && let Some(window) = windows.next()
        {
            answers.push_back(ask(window));
        }
        let Some((answer, window, took)) = answers.next().await else { return Ok(()) };
        let mut lines = match answer {
            Ok(lines) => lines,
            Err(error) => {
                for again in windows.plan_retry(window, error, progress).await? {
                    answers.push_front(ask(again));
                }
                continue;
            }
        };
        let share = source.response_share(&lines, took);
        let mut until = window.end;
        if lines.len() >= source.limit {
            until = drop_last_time(&mut lines);
            if lines.is_empty() {
                same_time::write_lines_at(&source, query, until, sink, progress).await?;
                until += 1;
            }
            if until < window.end {
                answers.push_front(ask(until..window.end));
            }
        }
        sink.add_lines(lines).await?;
        windows.adapt_width(until - window.start, share);
        progress.advance_to(until, sink.line_count());
    }
}

/// Removes the lines with the last time from a full response, because some of them may be missing. Returns that time.
fn drop_last_time(lines: &mut Vec<ExportedLine>) -> i64 {
    let last = lines.last().map_or(i64::MAX, |line| line.time);
    lines.truncate(lines.partition_point(|line| line.time < last));
    last
}

struct LineFetcher<'a> {
    client: &'a ApiClient,
    /// Maximum number of lines in a response.
    limit: usize,
}

impl LineFetcher<'_> {
    /// Fetches the tenant's limit of lines per response.
    async fn new<'a>(client: &'a ApiClient, progress: &mut ExportProgress) -> anyhow::Result<LineFetcher<'a>> {
        let limits = loop {
            match client.get_bytes(LIMITS_PATH, &[], ("Accept", "application/json")).await {
                Ok(answer) => break serde_json::from_slice(&answer).unwrap_or_default(),
                // A proxy may allow only queries.
                Err(error) if !error.is_retryable => break serde_json::Value::Null,
                Err(error) => progress.wait_to_retry(error).await?,
            }
        };
        let limit = limits["limits"]["max_entries_limit_per_query"].as_u64().filter(|limit| *limit > 0);
        Ok(LineFetcher {
            client,
            limit: limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(DEFAULT_LINE_LIMIT),
        })
    }

    /// Fetches the oldest lines of a window, in time order.
    async fn fetch_lines(&self, query: &LogExpr, window: &Range<i64>) -> Result<Vec<ExportedLine>, RequestError> {
        let params = [
            ("query", format!("{query:#}")),
            ("start", window.start.to_string()),
            ("end", window.end.to_string()),
            ("limit", self.limit.to_string()),
            ("direction", "forward".to_owned()),
            ("partial_response", "false".to_owned()),
        ];
        let flags = ("X-Loki-Response-Encoding-Flags", "categorize-labels");
        let answer = self.client.get_bytes(QUERY_PATH, &params, flags).await?;
        let read = spawn_blocking(move || line::parse_lines(&answer)).await;
        read.map_err(anyhow::Error::from).flatten().map_err(RequestError::permanent)
    }

    /// Returns how much of the allowed lines, bytes and time a response has used. 1.0 is the target.
    fn response_share(&self, lines: &[ExportedLine], took: Duration) -> f64 {
        let bytes: usize = lines.iter().map(|line| line.text.len()).sum();
        let of_lines = lines.len() as f64 / self.limit as f64;
        of_lines.max(bytes as f64 / TARGET_BYTES as f64).max(took.as_secs_f64() / TARGET_DURATION.as_secs_f64())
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
