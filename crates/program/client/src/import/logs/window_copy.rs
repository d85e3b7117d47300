//! Copies the lines of one window that Ouro lacks, in batches that fit into memory.

use super::line_parts::NeighborLines;
use super::part::encode_part;
use super::redaction::ImportRedactor;
use super::stored_lines::StoredLineFinder;
use crate::export::logs::{ExportedLine, LineSink, count_lines};
use crate::http::ApiClient;
use crate::import::source::SourceWindow;
use crate::import::target::{ImportTally, UploadTarget, expired_rows};
use crate::source_lines::{
    CountableBatch, LineBatcher, ReturnedLine, SHARD_LABELS, audit_batch, widen_to_milliseconds,
};
use control::catalog::imports::ImportReceipt;
use futures::future::LocalBoxFuture;
use logql::ast::LogExpr;
use model::{Labels, TimeRange};
use printing::format_time;
use std::collections::{HashMap, HashSet};
use tenancy::DiscoverySettings;

const BATCH_BYTES: usize = 60 << 20;
const MAX_PART_BYTES: usize = 100 << 20;

/// The streams of `--match`, in one tenant of Loki.
pub struct LokiSource {
    pub client: ApiClient,
    pub query: LogExpr,
}

pub struct WindowCopy<'a> {
    source: &'a LokiSource,
    target: &'a UploadTarget<'a>,
    stored: &'a mut StoredLineFinder,
    redactor: Option<&'a mut ImportRedactor>,
    window_id: u64,
    range: TimeRange,
    batcher: LineBatcher,
    tally: ImportTally,
    /// Whether the source's counts have confirmed each batch so far.
    is_confirmed: bool,
}

impl LineSink for WindowCopy<'_> {
    fn add_lines(&mut self, lines: Vec<ExportedLine>) -> LocalBoxFuture<'_, anyhow::Result<()>> {
        self.target.progress.advance(0, lines.len() as u64, self.target.signal);
        Box::pin(async move {
            for line in ReturnedLine::from_page(&lines) {
                if let Some(batch) = self.batcher.push(line) {
                    self.copy_batch(batch).await?;
                }
            }
            Ok(())
        })
    }

    fn line_count(&self) -> u64 {
        self.batcher.line_count
    }
}

impl<'a> WindowCopy<'a> {
    pub fn new(
        source: &'a LokiSource,
        target: &'a UploadTarget<'a>,
        stored: &'a mut StoredLineFinder,
        redactor: Option<&'a mut ImportRedactor>,
        window: &SourceWindow,
    ) -> WindowCopy<'a> {
        WindowCopy {
            source,
            target,
            stored,
            redactor,
            window_id: target.window_id(window),
            range: window.range,
            batcher: LineBatcher::new(widen_to_milliseconds(window.range), BATCH_BYTES),
            tally: ImportTally::EMPTY,
            is_confirmed: true,
        }
    }

    pub async fn finish(mut self) -> anyhow::Result<ImportTally> {
        let batch = self.batcher.take_last();
        self.copy_batch(batch).await?;
        Ok(self.tally)
    }

    async fn copy_batch(&mut self, mut batch: CountableBatch) -> anyhow::Result<()> {
        let stated = self.count_in_source(batch.range).await;
        let is_confirmed = match stated {
            Some(stated) => self.complete_batch(&mut batch, stated).await,
            None => false,
        };
        self.is_confirmed &= is_confirmed;

        let mut read = batch.lines.len() as u64;
        if is_confirmed {
            // The audit has read the copies that only the count includes.
            read = read.max(stated.unwrap_or(0));
        }
        let mut lines = self.keep_wanted(batch.lines, self.range);
        self.redact(&mut lines, batch.range.intersect(self.range)).await?;
        self.tally.add(ImportTally { stated, read, skipped: read - lines.len() as u64, added: 0, stored: 0 });
        self.store_lines(&lines, batch.range).await
    }

    async fn redact(&mut self, lines: &mut [ReturnedLine], range: TimeRange) -> anyhow::Result<()> {
        if self.redactor.is_none() {
            return Ok(());
        }
        let NeighborLines { before, after } =
            NeighborLines::fetch(&self.source.client, &self.source.query, lines, range).await?;
        let [before, after] = [before, after].map(|lines| self.keep_wanted(lines, TimeRange::ALL));
        self.redactor.as_mut().map_or(Ok(()), |redactor| redactor.redact_lines(lines, &NeighborLines { before, after }))
    }

    async fn count_in_source(&self, range: TimeRange) -> Option<u64> {
        match count_lines(&self.source.client, &self.source.query, range).await {
            Ok(count) => return Some(count),
            Err(error) if error.is_not_found() => self.target.progress.warn_once(
                "the source has no route /loki/api/v1/query, so no count shows whether it returned all lines".into(),
            ),
            Err(error) => self.report_error(range, &format!("cannot count the source's lines: {:#}", error.source)),
        }
        None
    }

    async fn complete_batch(&self, batch: &mut CountableBatch, stated: u64) -> bool {
        let show_time =
            |time| self.target.progress.show(format!("checking the source's count at {}", format_time(time)));
        let result = audit_batch(&self.source.client, &self.source.query, batch, stated, &show_time).await;
        if let Err(error) = &result {
            self.report_error(batch.range, &format!("{error:#}"));
        }
        result.is_ok()
    }

    fn report_error(&self, range: TimeRange, text: &str) {
        let UploadTarget { progress, tenant, .. } = self.target;
        progress.report_error(format!("{tenant}: {}: {text}", self.target.format_range(range)));
    }

    /// Gives the lines Ouro's labels, and removes repeated and expired ones, and those outside of `range`.
    fn keep_wanted(&self, mut lines: Vec<ReturnedLine>, range: TimeRange) -> Vec<ReturnedLine> {
        let mut streams = HashMap::new();
        for line in &mut lines {
            let stream = streams.entry(line.stream.clone()).or_insert_with(|| relabel(&line.stream, self.target));
            line.move_to(stream.clone());
        }

        lines.retain(|line| range.contains(line.time) && !line.is_among(&self.target.expired));
        let mut ids = HashSet::with_capacity(lines.len());
        lines.retain(|line| ids.insert(line.id_with_level()));
        lines
    }

    async fn store_lines(&mut self, lines: &[ReturnedLine], range: TimeRange) -> anyhow::Result<()> {
        let mut missing = self.stored.find_missing(lines, range).await?;
        self.tally.added += missing.len() as u64;

        if !missing.is_empty() && !self.target.server.is_dry_run {
            let bytes: usize = missing.iter().map(|line| line.memory_bytes()).sum();
            for part in missing.chunks(missing.len().div_ceil(bytes.div_ceil(MAX_PART_BYTES))) {
                self.upload(part).await?;
            }
            missing = self.stored.find_missing(lines, range).await?;
            self.report_missing(&missing).await?;
        }
        self.tally.stored += (lines.len() - missing.len()) as u64;
        Ok(())
    }

    async fn upload(&self, lines: &[&ReturnedLine]) -> anyhow::Result<()> {
        let UploadTarget { server, tenant, signal, status, .. } = self.target;
        let mut id = lines.iter().fold(0u64, |sum, line| sum.wrapping_add(line.id() as u64));
        // These lines are gone, whatever a receipt says. The catalog would ignore an upload with the same id.
        while status.has_upload(id) {
            id = id.wrapping_add(1);
        }

        let part = encode_part(lines, tenant, status)?;
        let mut receipt = ImportReceipt { id, window: self.window_id, rows: part.rows, total: 0, read: 0 };
        if self.batcher.is_finished() && self.is_confirmed {
            receipt.total = self.tally.read - self.tally.skipped;
            receipt.read = self.tally.stated.unwrap_or(0);
        }
        server.upload(*signal, part, receipt).await
    }

    /// Lines that have expired since the import began are no error.
    async fn report_missing(&self, lines: &[&ReturnedLine]) -> anyhow::Result<()> {
        if lines.is_empty() {
            return Ok(());
        }
        let UploadTarget { server, progress, tenant, signal, .. } = self.target;
        let expired = expired_rows(&server.fetch_status(tenant, *signal).await?, *signal)?;
        let lost: Vec<_> = lines.iter().filter(|line| !line.is_among(&expired)).collect();
        if let Some(ReturnedLine { stream, time, .. }) = lost.first() {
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
    wire::loki::with_service_name(target.redact_labels(labels), &discovery)
}
