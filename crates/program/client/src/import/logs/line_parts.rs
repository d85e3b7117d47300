//! Finds the parts of lines that a container runtime has divided, also beyond the ends of a batch. Redaction must see
//! such a line in one piece.

use crate::export::logs::{ExportedLine, LineSink, export_lines, parse_log_query};
use crate::export::progress::ExportProgress;
use crate::http::ApiClient;
use crate::source_lines::ReturnedLine;
use futures::future::LocalBoxFuture;
use logql::ast::LogExpr;
use model::{Labels, TimeRange};
use std::collections::HashMap;
use std::ops::Range;
use wire::loki::{count_unfinished_lines, parse_cri_line};

/// How far beyond a batch the other parts of its lines are looked for. All lines of that time are read again.
const MARGIN_NS: i64 = 10_000_000_000;
/// Passes all parts but the last of each line.
const PART_FILTER: &str = r"|~ `^\S+ std(out|err) P`";

/// The lines of containers around a batch, in time order.
#[derive(Default)]
pub struct NeighborLines {
    pub before: Vec<ReturnedLine>,
    pub after: Vec<ReturnedLine>,
}

/// Keeps the lines in the CRI format.
struct ContainerLines(Vec<ReturnedLine>);

impl LineSink for ContainerLines {
    fn add_lines(&mut self, lines: Vec<ExportedLine>) -> LocalBoxFuture<'_, anyhow::Result<()>> {
        self.0.extend(ReturnedLine::from_page(&lines).into_iter().filter(|line| parse_cri_line(&line.text).is_some()));
        Box::pin(std::future::ready(Ok(())))
    }

    fn line_count(&self) -> u64 {
        self.0.len() as u64
    }
}

impl NeighborLines {
    /// `lines` are those of `range`. Asks the source only if some are in the CRI format.
    pub async fn fetch(
        client: &ApiClient,
        query: &LogExpr,
        lines: &[ReturnedLine],
        range: TimeRange,
    ) -> anyhow::Result<NeighborLines> {
        let mut neighbors = NeighborLines::default();
        let streams = group_container_lines(lines.iter());
        if streams.is_empty() {
            return Ok(neighbors);
        }

        // The last part looks like a whole line, so only the lines before it can tell.
        let earlier = range.min - MARGIN_NS..range.min;
        let parts = fetch_lines(client, &parse_log_query(&format!("{query:#} {PART_FILTER}"))?, earlier).await?;
        if let Some(first) = parts.first() {
            neighbors.before = fetch_lines(client, query, first.time..range.min).await?;
        }
        if !parts.is_empty() || streams.iter().any(|stream| ends_unfinished(stream)) {
            neighbors.after = fetch_lines(client, query, range.max + 1..range.max + MARGIN_NS).await?;
        }
        Ok(neighbors)
    }
}

fn ends_unfinished(stream: &[(usize, &str)]) -> bool {
    count_unfinished_lines(stream.iter().map(|(_, text)| *text)).last() != Some(&0)
}

async fn fetch_lines(client: &ApiClient, query: &LogExpr, range: Range<i64>) -> anyhow::Result<Vec<ReturnedLine>> {
    let mut lines = ContainerLines(Vec::new());
    export_lines(client, query, &range, &mut lines, &mut ExportProgress::without_bar()).await?;
    Ok(lines.0)
}

/// Returns the indexes and texts of the lines in the CRI format, stream by stream.
pub fn group_container_lines<'l>(lines: impl Iterator<Item = &'l ReturnedLine>) -> Vec<Vec<(usize, &'l str)>> {
    let mut streams: HashMap<&Labels, Vec<(usize, &str)>> = HashMap::new();
    for (index, line) in lines.enumerate() {
        if parse_cri_line(&line.text).is_some() {
            streams.entry(&line.stream).or_default().push((index, &line.text));
        }
    }
    streams.into_values().collect()
}
