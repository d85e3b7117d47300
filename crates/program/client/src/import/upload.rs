//! Uploads the samples of one window, with receipts that tell when it is complete.

use super::target::UploadTarget;
use block::TenantPart;
use control::catalog::imports::ImportReceipt;

/// The uploads of one window.
pub struct WindowUpload<'a> {
    pub target: &'a UploadTarget<'a>,
    window: u64,
    remaining_weight: u64,
    /// The newest part waits until it is known whether it is the last.
    pending: Option<(TenantPart, ImportReceipt)>,
    receipts: Vec<ImportReceipt>,
    /// Including repeated and deleted rows.
    pub read_rows: u64,
    has_errors: bool,
}

impl<'a> WindowUpload<'a> {
    pub fn new(target: &'a UploadTarget<'a>, window: u64, weight: u64) -> WindowUpload<'a> {
        WindowUpload {
            target,
            window,
            remaining_weight: weight,
            pending: None,
            receipts: Vec::new(),
            read_rows: 0,
            has_errors: false,
        }
    }

    /// Prepares for reading the window again. The catalog ignores the parts that it has.
    pub fn restart(&mut self) {
        *self = WindowUpload::new(self.target, self.window, self.remaining_weight);
    }

    /// The next import will read this window again.
    pub fn report_error(&mut self, origin: &str, error: impl std::fmt::Display) {
        self.has_errors = true;
        self.target.progress.report_error(format!("cannot read all of {origin}: {error:#}"));
    }

    /// `id` is a hash of the rows.
    pub async fn add_part(&mut self, part: TenantPart, id: u64) -> anyhow::Result<()> {
        if part.rows == 0 {
            return Ok(());
        }
        self.send_pending().await?;

        let weight = part.rows.min(self.remaining_weight - 1);
        self.remaining_weight -= weight;
        self.target.progress.advance(weight, part.rows, self.target.signal);

        let receipt = ImportReceipt { id, window: self.window, rows: part.rows, total: 0, read: 0 };
        self.receipts.push(receipt);
        self.pending = Some((part, receipt));
        Ok(())
    }

    /// Returns the receipts of all parts.
    pub async fn finish(mut self) -> anyhow::Result<Vec<ImportReceipt>> {
        if let Some((_, last)) = &mut self.pending
            && !self.has_errors
        {
            last.total = self.receipts.iter().map(|receipt| receipt.rows).sum();
            last.read = self.read_rows;
        }
        self.send_pending().await?;
        self.target.progress.advance(self.remaining_weight, 0, self.target.signal);
        Ok(self.receipts)
    }

    async fn send_pending(&mut self) -> anyhow::Result<()> {
        match self.pending.take().filter(|(_, receipt)| !self.target.status.has_upload(receipt.id)) {
            Some((part, receipt)) => self.target.server.upload(self.target.signal, part, receipt).await,
            None => Ok(()),
        }
    }
}
