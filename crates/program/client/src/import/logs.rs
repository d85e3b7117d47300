//! Imports the lines of one tenant from Loki's query API.
//!
//! `window_copy` reads a window from the source, uploads the lines that Ouro's queries do not return, and reads them
//! back. So one procedure serves a first import, a resumed one, the overlap with pushed lines, and every repair. The
//! source's own count shows whether its pages had all lines (`source_lines`).

mod line_parts;
mod part;
mod redacted_copies;
mod redaction;
mod stored_lines;
mod window_copy;

use super::args::ImportArgs;
use super::source::{SourceWindow, UrlSource, equal_windows};
use super::target::{ImportTally, UploadTarget, total_range};
use crate::export::logs::{AcceptedLosses, LinePager, MILLISECOND_NS, count_lines, parse_log_query};
use crate::export::progress::ExportProgress;
use crate::source_lines::widen_to_milliseconds;
use anyhow::{Context, ensure};
use control::catalog::imports::ImportReceipt;
use logql::ast::LogExpr;
use model::TimeRange;
use model::clock::unix_millis;
use model::duration::saturating_millis;
use printing::format_time;
use redaction::ImportRedactor;
use std::time::Duration;
use stored_lines::StoredLineFinder;
use window_copy::{LokiSource, WindowCopy};

pub struct LogImport<'a> {
    source: LokiSource,
    target: UploadTarget<'a>,
    stored: StoredLineFinder,
    redactor: Option<ImportRedactor>,
    range: TimeRange,
    missing: Vec<SourceWindow>,
    tally: ImportTally,
}

pub fn parse_selector(args: &ImportArgs) -> anyhow::Result<LogExpr> {
    let query = parse_log_query(args.selector.as_deref().unwrap_or_default()).context("invalid --match")?;
    ensure!(query.stages.is_empty(), "--match takes only a selector, without filters or other stages");
    Ok(query)
}

impl<'a> LogImport<'a> {
    pub async fn plan(source: UrlSource, query: LogExpr, target: UploadTarget<'a>) -> anyhow::Result<LogImport<'a>> {
        let redactor = target.redactor.clone().map(ImportRedactor::new);
        let mut windows = equal_windows(target.range, target.args.window_ms * 1_000_000, &source.origin);
        target.skip_expired(&mut windows);
        let mut import = LogImport {
            source: LokiSource { client: source.client, query },
            stored: StoredLineFinder::connect(&target).await?,
            redactor,
            target,
            range: total_range(&windows),
            missing: Vec::new(),
            tally: ImportTally::EMPTY,
        };
        import.find_missing(windows).await;
        Ok(import)
    }

    async fn find_missing(&mut self, windows: Vec<SourceWindow>) {
        let mut by_window = self.target.receipts_by_window();
        let count = windows.len();
        for window in windows {
            let receipts = by_window.remove(&self.target.window_id(&window)).unwrap_or_default();
            match self.find_valid_receipt(window.range, receipts).await {
                Some(ImportReceipt { read, total, .. }) => {
                    let skipped = read.saturating_sub(total);
                    self.tally.add(ImportTally { stated: Some(read), read, skipped, added: 0, stored: total });
                }
                None => self.missing.push(window),
            }
        }
        self.target.announce_work(self.range, &self.missing, count);
    }

    /// A window need not be read again while both systems count as many lines as when it was completed.
    async fn find_valid_receipt(&self, range: TimeRange, mut receipts: Vec<ImportReceipt>) -> Option<ImportReceipt> {
        receipts.retain(|receipt| receipt.total > 0);
        if receipts.is_empty() {
            return None;
        }
        self.target.progress.show(format!("counting {}", self.target.format_range(range)));
        let range = widen_to_milliseconds(range);
        let stated = count_lines(&self.source.client, &self.source.query, range).await.ok()?;
        let stored = self.stored.count(&self.source.query, self.target.args, range).await.ok()?;
        receipts.into_iter().find(|receipt| receipt.read == stated && receipt.total == stored)
    }

    pub async fn run(mut self) -> anyhow::Result<()> {
        let mut pager =
            LinePager::new(&self.source.client, AcceptedLosses::None, &mut ExportProgress::without_bar()).await?;
        if let Some(lookback) = pager.lookback() {
            self.check_lookback(lookback).await?;
        }
        for window in std::mem::take(&mut self.missing) {
            self.copy_window(&mut pager, &window).await.with_context(|| self.target.describe_stop(&window))?;
            self.target.progress.advance(window.weight, 0, self.target.signal);
        }

        self.target.print_tally(self.range, self.tally);
        if let Some(ImportRedactor { match_count, .. }) = &self.redactor {
            self.target.progress.print(&format!("{}: matches of limits.redact: {match_count}", self.target.tenant));
        }
        if self.stored.has_met_originals {
            self.target
                .progress
                .warn_once("Ouro already had some lines without redaction; delete them, and import again".into());
        }
        if self.stored.has_met_variants {
            self.target
                .progress
                .warn_once("Ouro already had some lines with other metadata or formatting; they stay so".into());
        }
        if self.tally.read == 0 && !self.range.is_empty() {
            self.target.progress.warn_once("the source has no such lines; check --source-tenant and --match".into());
        }
        Ok(())
    }

    async fn check_lookback(&self, lookback: Duration) -> anyhow::Result<()> {
        let UploadTarget { server, progress, tenant, signal, .. } = &self.target;
        let oldest = unix_millis().saturating_sub(saturating_millis(lookback)).saturating_mul(MILLISECOND_NS);
        // Asked afterwards, so that a retention of the same length ends later.
        let kept_since = server.fetch_status(tenant, *signal).await?.oldest_time;
        if self.range.min.max(kept_since) < oldest {
            progress.report_error(format!(
                "{tenant}: Loki hides its lines before {}; raise its max_query_lookback, or choose a later --from",
                format_time(oldest)
            ));
        }
        Ok(())
    }

    async fn copy_window(&mut self, pager: &mut LinePager, window: &SourceWindow) -> anyhow::Result<()> {
        let mut copy = WindowCopy::new(&self.source, &self.target, &mut self.stored, self.redactor.as_mut(), window);
        let TimeRange { min, max } = widen_to_milliseconds(window.range);
        let times = min..max + 1;
        pager.read(&self.source.query, &times, &mut copy, &mut ExportProgress::without_bar()).await?;
        self.tally.add(copy.finish().await?);
        Ok(())
    }
}
