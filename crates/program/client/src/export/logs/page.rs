//! Requests single pages of lines.

use super::line::{ExportedLine, parse_lines};
use super::page_size::PageSize;
use crate::export::progress::ExportProgress;
use crate::http::{ApiClient, RequestError};
use anyhow::{anyhow, ensure};
use eval::source::LogDirection;
use futures::FutureExt;
use futures::future::RemoteHandle;
use logql::ast::LogExpr;
use std::ops::Range;
use std::time::Duration;
use tokio::time::Instant;

pub const QUERY_PATH: &str = "/loki/api/v1/query_range";
pub const LIMITS_PATH: &str = "/loki/api/v1/drilldown-limits";
/// For a server that does not tell its limit.
const DEFAULT_MAX_LINES: u64 = 5000;

/// Which lines Ouro may leave out of a page, with a warning.
#[derive(Clone, Copy, PartialEq)]
pub enum AcceptedLosses {
    None,
    /// Those that a rebuilt catalog could not place.
    Gaps,
    All,
}

pub struct PageFetcher {
    client: ApiClient,
    losses: AcceptedLosses,
    size: PageSize,
    has_shrunk: bool,
    /// Loki cuts older lines from pages and counts without a word, although it keeps them.
    pub lookback: Option<Duration>,
}

/// Runs in the background until it is dropped.
pub struct PageRequest {
    pub window: Range<i64>,
    pub limit: usize,
    direction: LogDirection,
    response: RemoteHandle<(Result<Vec<ExportedLine>, RequestError>, Duration)>,
}

pub struct LinePage {
    /// Within the window, oldest first.
    pub lines: Vec<ExportedLine>,
    /// Where the limit has ended the page. Lines of this time may be missing, and all beyond it are.
    pub cut_time: Option<i64>,
    /// How much of the wanted size it has; 1.0 is all.
    pub share: f64,
}

impl PageFetcher {
    pub async fn new(
        client: &ApiClient,
        losses: AcceptedLosses,
        progress: &mut ExportProgress,
    ) -> anyhow::Result<PageFetcher> {
        let limits = loop {
            match client.get_bytes(LIMITS_PATH, &[], ("Accept", "application/json")).await {
                Ok(answer) => break serde_json::from_slice(&answer).unwrap_or_default(),
                // A proxy may allow only queries.
                Err(error) if !error.is_retryable => break serde_json::Value::Null,
                Err(error) => progress.wait_to_retry(error).await?,
            }
        };
        let stated = limits["limits"]["max_entries_limit_per_query"].as_u64().filter(|limit| *limit > 0);
        let max_lines = usize::try_from(stated.unwrap_or(DEFAULT_MAX_LINES))?;

        let period =
            |name: &str| settings::duration::parse(limits["limits"][name].as_str()?).ok().filter(|d| !d.is_zero());
        let retention = period("retention_period").unwrap_or(Duration::MAX);
        let lookback = period("max_query_lookback").filter(|lookback| *lookback < retention);

        let size = if client.is_ouro() { PageSize::for_ouro(max_lines) } else { PageSize::for_loki(max_lines) };
        Ok(PageFetcher { client: client.clone(), losses, size, has_shrunk: false, lookback })
    }

    pub fn is_ouro(&self) -> bool {
        self.client.is_ouro()
    }

    /// The limit of the next request.
    pub fn limit(&self) -> usize {
        self.size.lines()
    }

    /// Whether the last request has failed, and the next one asks for fewer lines.
    pub fn has_shrunk(&self) -> bool {
        self.has_shrunk
    }

    pub fn request(&self, query: &LogExpr, window: Range<i64>, direction: LogDirection) -> PageRequest {
        // Loki omits the last lines of a chunk if their time equals the start.
        let start = if window.start > 0 { window.start - 1 } else { window.start };
        let limit = self.limit();
        let params = vec![
            ("query", format!("{query:#}")),
            ("start", start.to_string()),
            ("end", window.end.to_string()),
            ("limit", limit.to_string()),
            ("direction", if direction == LogDirection::Forward { "forward" } else { "backward" }.to_owned()),
            ("partial_response", (self.losses == AcceptedLosses::All).to_string()),
            ("allow_gaps", (self.losses != AcceptedLosses::None).to_string()),
        ];

        let lines = fetch_lines(self.client.clone(), params, self.losses, self.size.timeout());
        let started = Instant::now();
        let (task, response) = async move { (lines.await, started.elapsed()) }.remote_handle();
        tokio::spawn(task);
        PageRequest { window, limit, direction, response }
    }

    /// Waits for a page, and adapts the size of the next ones.
    pub async fn receive(&mut self, request: PageRequest) -> Result<LinePage, RequestError> {
        let PageRequest { window, limit, direction, response } = request;
        let (result, took) = response.await;
        self.has_shrunk = result.as_ref().is_err_and(|error| error.is_too_large) && self.size.shrink(limit, took);
        let mut lines = result?;
        let share = self.size.adapt(lines.len(), lines.iter().map(ExportedLine::message_bytes).sum(), took);

        if direction == LogDirection::Backward {
            lines.reverse();
        }
        lines.sort_by_key(|line| line.time);
        let cut_time = match direction {
            _ if lines.len() < limit => None,
            LogDirection::Forward => lines.last().map(|line| line.time.max(window.start)),
            LogDirection::Backward => lines.first().map(|line| line.time),
        };
        lines.retain(|line| window.contains(&line.time));
        Ok(LinePage { lines, cut_time: cut_time.filter(|time| window.contains(time)), share })
    }
}

async fn fetch_lines(
    client: ApiClient,
    params: Vec<(&str, String)>,
    losses: AcceptedLosses,
    timeout: Duration,
) -> Result<Vec<ExportedLine>, RequestError> {
    let flags = ("X-Loki-Response-Encoding-Flags", "categorize-labels");
    let Ok(answer) = tokio::time::timeout(timeout, client.get_bytes(QUERY_PATH, &params, flags)).await else {
        return Err(RequestError::interrupted(anyhow!("{} did not answer in {timeout:.0?}", client.address())));
    };

    let answer = answer?;
    let parsed = tokio::task::spawn_blocking(move || {
        let (lines, warnings) = parse_lines(&answer)?;
        let is_accepted = warnings.is_empty() || losses != AcceptedLosses::None;
        ensure!(is_accepted, "the response is incomplete: {}", warnings.join("; "));
        Ok(lines)
    });
    parsed.await.map_err(anyhow::Error::from).flatten().map_err(RequestError::permanent)
}
