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
    /// By earlier runs.
    completed: Vec<CompletedWindow>,
    receipts: Vec<ImportReceipt>,
    read_rows: u64,
}

struct CompletedWindow {
    window: SourceWindow,
    receipts: Vec<ImportReceipt>,
    read_rows: u64,
}

impl<'a> TenantImport<'a> {
    pub fn plan(source: Box<dyn ImportSource>, target: UploadTarget<'a>) -> TenantImport<'a> {
        let mut windows = source.windows(target.range);
        target.skip_expired(&mut windows);

        let range = total_range(&windows);
        let mut import = TenantImport {
            source,
            target,
            range,
            missing: Vec::new(),
            completed: Vec::new(),
            receipts: Vec::new(),
            read_rows: 0,
        };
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
                self.completed.push(CompletedWindow { window, read_rows: last.read, receipts });
            } else {
                self.missing.push(window);
            }
        }
        self.target.announce_work(self.range, &self.missing, count);
    }

    pub async fn run(mut self) -> anyhow::Result<()> {
        // Of two imported samples with one time, a query could return either.
        if let Some(window) = self.missing.iter().find(|window| self.target.has_other_content(window)) {
            let end = jiff::Timestamp::from_millisecond(window.range.min)?.strftime("%F");
            anyhow::bail!(
                "an earlier import has other {} for a period that ends on {end}; \
                 leave it out with --from or --to, or delete those samples first",
                window.origin
            );
        }

        let mut has_resumed = false;
        for window in std::mem::take(&mut self.missing) {
            let first = self.receipts.len();
            self.copy_window(&window).await?;
            let has_added = self.receipts[first..].iter().any(|receipt| !self.target.status.has_upload(receipt.id));
            has_resumed |= has_added && !self.target.is_cut_by_retention(window.range);
        }

        // A run that had nothing to resume was started to find late samples.
        let UploadTarget { progress, tenant, .. } = &self.target;
        let reads_again = self.source.can_change() && !has_resumed && !self.completed.is_empty();
        if reads_again {
            progress.print(&format!("{tenant}: reading the other windows again, for samples that came late"));
            progress.add_work(self.completed.iter().map(|completed| completed.window.weight).sum());
        }

        for CompletedWindow { window, receipts, read_rows } in std::mem::take(&mut self.completed) {
            if reads_again {
                self.copy_window(&window).await?;
            } else {
                self.read_rows += read_rows;
                self.receipts.extend(receipts);
            }
        }
        self.compare_counts().await
    }

    async fn copy_window(&mut self, window: &SourceWindow) -> anyhow::Result<()> {
        let place = || self.target.describe_stop(window);
        let mut upload = WindowUpload::new(&self.target, self.target.window_id(window), window.weight);
        self.source.read(window.range, &mut upload).await.with_context(place)?;
        self.read_rows += upload.read_rows;
        self.receipts.extend(upload.finish().await.with_context(place)?);
        Ok(())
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
