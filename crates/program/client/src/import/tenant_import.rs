//! Imports the samples of one tenant, in the windows that Ouro lacks, and compares the counts afterwards.

use super::source::{ImportSource, SourceWindow};
use super::target::{ImportTally, UploadTarget, total_range};
use super::upload::WindowUpload;
use anyhow::Context;
use control::catalog::imports::{ImportReceipt, ImportStatus};
use model::TimeRange;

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
    pub fn plan(source: Box<dyn ImportSource>, target: UploadTarget<'a>) -> TenantImport<'a> {
        let mut windows = source.windows(target.range);
        target.skip_expired(&mut windows);

        let range = total_range(&windows);
        let mut import =
            TenantImport { source, target, range, missing: Vec::new(), receipts: Vec::new(), read_rows: 0 };
        import.find_missing(windows);
        import
    }

    fn find_missing(&mut self, windows: Vec<SourceWindow>) {
        let mut by_window = self.target.receipts_by_window();
        let count = windows.len();
        for window in windows {
            let receipts = by_window.remove(&self.target.window_id(&window)).unwrap_or_default();
            let rows: u64 = receipts.iter().map(|receipt| receipt.rows).sum();
            if let Some(last) = receipts.iter().find(|receipt| receipt.total == rows) {
                self.read_rows += last.read;
                self.receipts.extend(receipts);
            } else {
                self.missing.push(window);
            }
        }
        self.target.announce_work(self.range, &self.missing, count);
    }

    pub async fn run(mut self) -> anyhow::Result<()> {
        for window in &self.missing {
            let place = || self.target.describe_stop(window);
            let mut upload = WindowUpload::new(&self.target, self.target.window_id(window), window.weight);
            self.source.read(window.range, &mut upload).await.with_context(place)?;
            self.read_rows += upload.read_rows;
            self.receipts.extend(upload.finish().await.with_context(place)?);
        }
        self.compare_counts().await
    }

    async fn compare_counts(&self) -> anyhow::Result<()> {
        let UploadTarget { server, progress, tenant, signal, status, .. } = &self.target;
        let unique: u64 = self.receipts.iter().map(|receipt| receipt.rows).sum();
        let stored = if self.target.has_expired_rows(self.range) && !server.is_dry_run {
            // More rows expire at any moment, and a merge then drops the receipts of uploads that it has stored.
            unique
        } else {
            self.count_stored(&server.fetch_status(tenant, *signal).await?)
        };

        let read = self.read_rows;
        let added = unique - self.count_stored(status);
        let stated = self.source.count_rows(self.range);
        let tally = ImportTally { stated, read, skipped: read.saturating_sub(unique), added, stored };
        self.target.print_tally(self.range, tally);

        if stated.is_some_and(|rows| rows != read) {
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
}
