//! Imports the lines of one tenant from Loki's query API.
//!
//! `window_copy` reads a window from the source, uploads the lines that Ouro's queries do not return, and reads them
//! back. So one procedure serves a first import, a resumed one, the overlap with pushed lines, and every repair. The
//! source's own count shows whether its pages had all lines, and `hidden_lines` fetches those that no page has.

mod hidden_lines;
mod line;
mod part;
mod stored_lines;
mod window_copy;

use super::args::ImportArgs;
use super::source::{SourceWindow, UrlSource, equal_windows};
use super::target::{ImportTally, UploadTarget, total_range};
use crate::export::logs::{AcceptedLosses, LinePager, count_lines, parse_log_query};
use crate::export::progress::ExportProgress;
use crate::http::{ApiClient, RequestError};
use anyhow::{Context, ensure};
use control::catalog::imports::ImportReceipt;
use indicatif::HumanCount;
use logql::ast::LogExpr;
use model::TimeRange;
use reqwest::StatusCode;
use stored_lines::StoredLineFinder;
use window_copy::WindowCopy;

pub struct LogImport<'a> {
    source: ApiClient,
    query: LogExpr,
    target: UploadTarget<'a>,
    stored: StoredLineFinder,
    range: TimeRange,
    missing: Vec<SourceWindow>,
    tally: ImportTally,
    /// The sum of the source's counts, if it has one for each window so far.
    stated: Option<u64>,
}

pub fn parse_selector(args: &ImportArgs) -> anyhow::Result<LogExpr> {
    let query = parse_log_query(args.selector.as_deref().unwrap_or_default()).context("invalid --match")?;
    ensure!(query.stages.is_empty(), "--match takes only a selector, without filters or other stages");
    Ok(query)
}

impl<'a> LogImport<'a> {
    pub async fn plan(source: UrlSource, query: LogExpr, target: UploadTarget<'a>) -> anyhow::Result<LogImport<'a>> {
        if target.status.redacts_lines {
            target.progress.print(&format!(
                "warning: {}: limits.redact does not apply to imports; a pushed line that it changed is added unchanged",
                target.tenant
            ));
        }

        let mut windows = equal_windows(target.range, target.args.window_ms * 1_000_000, &source.origin);
        target.skip_expired(&mut windows);
        let mut import = LogImport {
            source: source.client,
            query,
            stored: StoredLineFinder::connect(&target).await?,
            target,
            range: total_range(&windows),
            missing: Vec::new(),
            tally: ImportTally::default(),
            stated: Some(0),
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
                    self.tally.add(ImportTally { read, skipped: read.saturating_sub(total), added: 0, stored: total });
                }
                None => self.missing.push(window),
            }
        }
        self.stated = Some(self.tally.read);
        self.target.announce_work(self.range, &self.missing, count);
    }

    /// A window need not be read again while both systems count as many lines as when it was completed.
    async fn find_valid_receipt(&self, range: TimeRange, mut receipts: Vec<ImportReceipt>) -> Option<ImportReceipt> {
        receipts.retain(|receipt| receipt.total > 0);
        if receipts.is_empty() {
            return None;
        }
        self.target.progress.show(format!("counting {}", self.target.format_range(range)));
        let stated = count_lines(&self.source, &self.query, range).await.ok()?;
        let stored = self.stored.count(&self.query, self.target.args, range).await.ok()?;
        receipts.into_iter().find(|receipt| receipt.read == stated && receipt.total == stored)
    }

    pub async fn run(mut self) -> anyhow::Result<()> {
        let mut pager = LinePager::new(&self.source, AcceptedLosses::None, &mut ExportProgress::without_bar()).await?;
        for window in std::mem::take(&mut self.missing) {
            self.copy_window(&mut pager, &window).await.with_context(|| self.target.describe_stop(&window))?;
            self.target.progress.advance(window.weight, 0, self.target.signal);
        }

        self.target.print_tally(self.range, self.tally, self.stated);
        if self.tally.read == 0 && !self.range.is_empty() {
            self.target.progress.warn_once("the source has no such lines; check --source-tenant and --match".into());
        }
        Ok(())
    }

    async fn copy_window(&mut self, pager: &mut LinePager, window: &SourceWindow) -> anyhow::Result<()> {
        let range = window.range;
        let mut copy = WindowCopy::new(&self.target, &mut self.stored, window);
        pager.read(&self.query, &(range.min..range.max + 1), &mut copy, &mut ExportProgress::without_bar()).await?;

        let count = count_lines(&self.source, &self.query, range).await;
        let stated = count.as_ref().ok().copied();
        if let Some(stated) = stated {
            copy.add_hidden_lines(&self.source, &self.query, stated).await?;
        }
        let tally = copy.finish().await?;

        self.check_count(range, tally.read, count);
        self.tally.add(tally);
        self.stated = self.stated.zip(stated).map(|(sum, lines)| sum.saturating_add(lines));
        Ok(())
    }

    fn check_count(&self, range: TimeRange, read: u64, count: Result<u64, RequestError>) {
        let UploadTarget { progress, tenant, .. } = &self.target;
        let place = format!("{tenant}: {}", self.target.format_range(range));
        let describe = |stated| {
            format!("{place}: the source counts {} lines, but returned {}", HumanCount(stated), HumanCount(read))
        };
        match count {
            Ok(stated) if stated > read => progress.report_error(format!("{}; run the import again", describe(stated))),
            Ok(stated) if stated < read => progress.warn_once(describe(stated)),
            Ok(_) => {}
            Err(RequestError { status: Some(StatusCode::NOT_FOUND), .. }) => progress.warn_once(
                "the source has no route /loki/api/v1/query, so no count shows whether it returned all lines".into(),
            ),
            Err(error) => {
                progress.report_error(format!("{place}: cannot count the source's lines: {:#}", error.source))
            }
        }
    }
}
