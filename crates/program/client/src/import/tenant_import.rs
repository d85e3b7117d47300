//! Imports the windows of one tenant that Ouro lacks, and compares the counts afterwards.

use super::args::ImportArgs;
use super::progress::{ImportProgress, format_rows};
use super::source::{ImportSource, SourceWindow};
use super::upload::{ImportServer, UploadTarget, WindowUpload};
use crate::export::range::format_time;
use anyhow::Context;
use control::catalog::imports::{ImportReceipt, ImportStatus};
use indicatif::HumanCount;
use model::{Signal, TenantId, TimeRange};
use std::collections::HashMap;

pub struct TenantImport<'a> {
    source: Box<dyn ImportSource>,
    target: UploadTarget<'a>,
    /// Covers all windows within the retention.
    range: TimeRange,
    missing: Vec<SourceWindow>,
    /// Of the windows that are done, also by earlier runs.
    receipts: Vec<ImportReceipt>,
    read_rows: u64,
}

impl<'a> TenantImport<'a> {
    pub async fn plan(
        source: Box<dyn ImportSource>,
        signal: Signal,
        tenant: TenantId,
        args: &'a ImportArgs,
        server: &'a ImportServer,
        progress: &'a ImportProgress,
    ) -> anyhow::Result<TenantImport<'a>> {
        let mut windows = source.windows(args.time_range(signal)?);
        let status = server.fetch_status(&tenant, signal).await?;
        // Whole windows, because one that the moving retention cuts would have other rows in each run.
        let expired = windows.partition_point(|window| window.range.max < status.oldest_time);
        if let Some(last) = windows.drain(..expired).next_back() {
            let end = format_signal_time(last.range.max + 1, signal);
            progress.print(&format!(
                "warning: {tenant}: skipping all before {end}, which has expired (limits.retention.{signal})"
            ));
        }

        let range = windows.iter().fold(TimeRange::EMPTY, |all, window| all.union(window.range));
        let target = UploadTarget { args, server, progress, tenant, signal, status };
        let mut import =
            TenantImport { source, target, range, missing: Vec::new(), receipts: Vec::new(), read_rows: 0 };
        import.find_missing(windows);
        Ok(import)
    }

    fn find_missing(&mut self, windows: Vec<SourceWindow>) {
        let UploadTarget { args, progress, tenant, status, .. } = &self.target;
        let mut by_window: HashMap<u64, Vec<ImportReceipt>> = HashMap::new();
        for receipt in &status.receipts {
            by_window.entry(receipt.window).or_default().push(*receipt);
        }

        let count = windows.len();
        for window in windows {
            let receipts = by_window.remove(&window_id(&window, args)).unwrap_or_default();
            let rows: u64 = receipts.iter().map(|receipt| receipt.rows).sum();
            if let Some(last) = receipts.iter().find(|receipt| receipt.total == rows) {
                self.read_rows += last.read;
                self.receipts.extend(receipts);
            } else {
                progress.add_work(window.weight);
                self.missing.push(window);
            }
        }
        if count > 0 {
            let range = self.format_range(self.range);
            progress.print(&format!("{tenant}: {range}, {} of {count} windows to read", self.missing.len()));
        }
    }

    pub async fn run(mut self) -> anyhow::Result<()> {
        for window in &self.missing {
            let range = self.format_range(window.range);
            let place = || format!("the import of {} stopped in {range}", self.target.tenant);
            let mut upload = WindowUpload::new(&self.target, window_id(window, self.target.args), window.weight);
            self.source.read(window.range, &mut upload).await.with_context(place)?;
            self.read_rows += upload.read_rows;
            self.receipts.extend(upload.finish().await.with_context(place)?);
        }
        self.compare_counts().await
    }

    async fn compare_counts(&self) -> anyhow::Result<()> {
        let UploadTarget { server, progress, tenant, status, .. } = &self.target;
        let read = format_rows(self.read_rows, self.target.signal);
        let stated = self.source.count_rows(self.range).await;
        let of_stated = stated.map(|rows| format!(" of {} in the source", HumanCount(rows))).unwrap_or_default();

        let unique: u64 = self.receipts.iter().map(|receipt| receipt.rows).sum();
        let dropped = HumanCount(self.read_rows.saturating_sub(unique));
        let stored = self.count_stored(&server.fetch_status(tenant, self.target.signal).await?);
        let new = HumanCount(unique - self.count_stored(status));
        let outcome = if server.is_dry_run { format!("would add {new}") } else { format!("added {new}") };
        progress.print(&format!(
            "{tenant}: read {read}{of_stated}; {dropped} were repeated or deleted; {outcome}; Ouro has {}",
            HumanCount(stored)
        ));

        if stated.is_some_and(|rows| rows != self.read_rows) {
            progress.report_error(format!("{tenant}: the source counts another number than was read"));
        }
        if stored != unique && !server.is_dry_run {
            progress.report_error(format!("{tenant}: some rows have expired or were deleted during the import"));
        }
        Ok(())
    }

    fn count_stored(&self, status: &ImportStatus) -> u64 {
        self.receipts.iter().filter(|receipt| status.has_upload(receipt.id)).map(|receipt| receipt.rows).sum()
    }

    fn format_range(&self, range: TimeRange) -> String {
        let [start, end] = [range.min, range.max + 1].map(|time| format_signal_time(time, self.target.signal));
        format!("{start} to {end}")
    }
}

fn format_signal_time(time: i64, signal: Signal) -> String {
    format_time(time * (1_000_000 / signal.units_per_milli()))
}

/// Hashes all that decides which rows a window has.
fn window_id(window: &SourceWindow, args: &ImportArgs) -> u64 {
    let SourceWindow { range, origin, .. } = window;
    let facts = serde_json::json!([origin, range.min, range.max, args.selector, args.label, args.drop_label]);
    xxhash_rust::xxh3::xxh3_64(facts.to_string().as_bytes())
}
