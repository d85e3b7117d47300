//! Copies the lines of one window that Ouro lacks, in batches that fit into memory.

use super::hidden_lines::{HiddenLineFinder, split_times};
use super::line::ImportedLine;
use super::part::encode_part;
use super::stored_lines::StoredLineFinder;
use crate::export::logs::{ExportedLine, LineSink};
use crate::export::range::format_time;
use crate::http::ApiClient;
use crate::import::source::SourceWindow;
use crate::import::target::{ImportTally, UploadTarget, expired_rows};
use control::catalog::imports::ImportReceipt;
use futures::future::LocalBoxFuture;
use logql::ast::LogExpr;
use model::{Labels, TimeRange};
use std::collections::{HashMap, HashSet};
use tenancy::DiscoverySettings;

/// Twice this still fits into an upload.
const BATCH_BYTES: usize = 60 << 20;
/// Loki adds these when it divides a stream.
const SHARD_LABELS: [&str; 2] = ["__stream_shard__", "__time_shard__"];

pub struct WindowCopy<'a> {
    target: &'a UploadTarget<'a>,
    stored: &'a mut StoredLineFinder,
    window_id: u64,
    range: TimeRange,
    hidden: HiddenLineFinder,
    batch: LineBatch,
    tally: ImportTally,
}

#[derive(Default)]
struct LineBatch {
    lines: Vec<ImportedLine>,
    ids: HashSet<u128>,
    bytes: usize,
    /// The labels in Ouro, by those in the source.
    streams: HashMap<Labels, Labels>,
}

impl LineSink for WindowCopy<'_> {
    fn add_lines(&mut self, lines: Vec<ExportedLine>) -> LocalBoxFuture<'_, anyhow::Result<()>> {
        Box::pin(self.add_source_lines(ImportedLine::from_page(&lines)))
    }

    fn line_count(&self) -> u64 {
        self.tally.read
    }
}

impl<'a> WindowCopy<'a> {
    pub fn new(target: &'a UploadTarget<'a>, stored: &'a mut StoredLineFinder, window: &SourceWindow) -> Self {
        WindowCopy {
            target,
            stored,
            window_id: target.window_id(window),
            range: window.range,
            hidden: HiddenLineFinder::default(),
            batch: LineBatch::default(),
            tally: ImportTally::default(),
        }
    }

    /// Looks for more lines until as many are read as the source has counted.
    pub async fn add_hidden_lines(&mut self, source: &ApiClient, query: &LogExpr, stated: u64) -> anyhow::Result<()> {
        for time in split_times(self.range) {
            if self.tally.read == stated {
                break;
            }
            let mut lines = Vec::new();
            let result = self.hidden.fetch_lines(source, query, time, &mut lines).await;
            self.add_source_lines(lines).await?;
            if let Err(error) = result {
                let place = format!("{}: {}", self.target.tenant, format_time(time));
                self.target.progress.report_error(format!(
                    "{place}: cannot read the lines that Loki omits there; set its split_queries_by_interval to 0: {error:#}"
                ));
                break;
            }
        }
        Ok(())
    }

    pub async fn finish(mut self) -> anyhow::Result<ImportTally> {
        let ImportTally { read, skipped, .. } = self.tally;
        self.store_batch(ImportReceipt { read, total: read - skipped, ..self.empty_receipt() }).await?;
        Ok(self.tally)
    }

    async fn add_source_lines(&mut self, lines: Vec<ImportedLine>) -> anyhow::Result<()> {
        self.target.progress.advance(0, lines.len() as u64, self.target.signal);
        for line in lines {
            // The lines of one time stay together, so that repeated ones are found.
            let has_same_time = self.batch.lines.last().is_some_and(|last| last.time == line.time);
            if self.batch.bytes >= if has_same_time { 2 * BATCH_BYTES } else { BATCH_BYTES } {
                self.store_batch(self.empty_receipt()).await?;
            }
            self.hidden.remember(&line);
            self.add_line(line);
        }
        Ok(())
    }

    fn add_line(&mut self, mut line: ImportedLine) {
        let batch = &mut self.batch;
        line.stream = batch.streams.entry(line.stream).or_insert_with_key(|old| relabel(old, self.target)).clone();

        self.tally.read += 1;
        if line.is_among(&self.target.expired) || !batch.ids.insert(line.id()) {
            self.tally.skipped += 1;
            return;
        }
        batch.bytes += line.memory_bytes();
        batch.lines.push(line);
    }

    fn empty_receipt(&self) -> ImportReceipt {
        ImportReceipt { id: 0, window: self.window_id, rows: 0, total: 0, read: 0 }
    }

    async fn store_batch(&mut self, receipt: ImportReceipt) -> anyhow::Result<()> {
        let lines = std::mem::take(&mut self.batch).lines;
        let mut missing = self.stored.find_missing(&lines).await?;
        self.tally.added += missing.len() as u64;

        if !missing.is_empty() && !self.target.server.is_dry_run {
            self.upload(&missing, receipt).await?;
            missing = self.stored.find_missing(&lines).await?;
            self.report_missing(&missing).await?;
        }
        self.tally.stored += (lines.len() - missing.len()) as u64;
        Ok(())
    }

    async fn upload(&self, lines: &[&ImportedLine], receipt: ImportReceipt) -> anyhow::Result<()> {
        let UploadTarget { server, tenant, signal, status, .. } = self.target;
        let mut id = lines.iter().fold(0u64, |sum, line| sum.wrapping_add(line.id() as u64));
        // These lines are gone, whatever a receipt says. The catalog would ignore an upload with the same id.
        while status.has_upload(id) {
            id = id.wrapping_add(1);
        }

        let part = encode_part(lines, tenant, status)?;
        let receipt = ImportReceipt { id, rows: part.rows, ..receipt };
        server.upload(*signal, part, receipt).await
    }

    /// Lines that have expired since the import began are no error.
    async fn report_missing(&self, lines: &[&ImportedLine]) -> anyhow::Result<()> {
        if lines.is_empty() {
            return Ok(());
        }
        let UploadTarget { server, progress, tenant, signal, .. } = self.target;
        let expired = expired_rows(&server.fetch_status(tenant, *signal).await?, *signal)?;
        let lost: Vec<_> = lines.iter().filter(|line| !line.is_among(&expired)).collect();
        if let Some(ImportedLine { stream, time, .. }) = lost.first() {
            progress.report_error(format!(
                "{tenant}: Ouro does not return {} of the uploaded lines, first in {stream} at {}; run the import again",
                lost.len(),
                format_time(*time)
            ));
        }
        Ok(())
    }
}

/// Returns the labels that a pushed copy of the stream has.
fn relabel(labels: &Labels, target: &UploadTarget<'_>) -> Labels {
    let service_name = target.status.service_name_labels.clone();
    let discovery = DiscoverySettings { service_name, ..DiscoverySettings::default() };
    let labels = target.args.edit_labels(labels.without(|name| SHARD_LABELS.contains(&name)));
    wire::loki::with_service_name(labels, &discovery)
}
