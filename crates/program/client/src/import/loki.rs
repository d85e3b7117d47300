//! Reads lines from Loki's query API.

use super::args::ImportArgs;
use super::line_parts::LineParts;
use super::source::{ImportSource, SourceWindow, TenantSources, WindowRead, connect_sources, cut_range, equal_windows};
use super::upload::WindowUpload;
use crate::export::logs::{export_lines, parse_log_query};
use crate::export::progress::ExportProgress;
use crate::http::ApiClient;
use anyhow::{Context, ensure};
use futures::future::LocalBoxFuture;
use logql::ast::LogExpr;
use model::TimeRange;
use serde_json::Value;

struct LokiSource {
    client: ApiClient,
    origin: String,
    query: LogExpr,
    window_nanos: i64,
}

pub fn open_sources(url: &str, args: &ImportArgs) -> anyhow::Result<TenantSources> {
    let query = parse_log_query(args.selector.as_deref().unwrap_or_default()).context("invalid --match")?;
    ensure!(query.stages.is_empty(), "--match takes only a selector, without filters or other stages");
    connect_sources(url, args, &|client, origin| {
        Box::new(LokiSource { client, origin, query: query.clone(), window_nanos: args.window_ms * 1_000_000 })
    })
}

impl ImportSource for LokiSource {
    fn windows(&self, range: TimeRange) -> Vec<SourceWindow> {
        equal_windows(range, self.window_nanos, &self.origin)
    }

    fn read<'a>(&'a mut self, range: TimeRange, upload: &'a mut WindowUpload<'_>) -> WindowRead<'a> {
        Box::pin(async move {
            let mut parts = LineParts::new(upload);
            let mut retries = ExportProgress::without_bar();
            export_lines(&self.client, &self.query, &(range.min..range.max + 1), &mut parts, &mut retries).await?;
            parts.encode_part().await
        })
    }

    fn count_rows(&self, range: TimeRange) -> LocalBoxFuture<'_, Option<u64>> {
        Box::pin(async move {
            let mut rows = 0u64;
            for window in cut_range(range, self.window_nanos) {
                let query =
                    format!("sum(count_over_time({:#}[{}ms]))", self.query, (window.max + 1 - window.min) / 1_000_000);
                let params = [("query", query), ("time", window.max.to_string())];
                let answer: Value = self.client.get_json("/loki/api/v1/query", &params).await.ok()?;
                for series in answer["data"]["result"].as_array()? {
                    rows = rows.saturating_add(series["value"][1].as_str()?.parse::<f64>().ok()? as u64);
                }
            }
            Some(rows)
        })
    }
}
