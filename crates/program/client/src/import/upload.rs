//! Sends encoded parts to a compactor.

use super::args::ImportArgs;
use super::progress::ImportProgress;
use crate::connection::ConnectionArgs;
use crate::export::progress::ExportProgress;
use crate::http::{ApiClient, RequestError};
use anyhow::Context;
use block::{BlockMeta, TenantPart};
use control::catalog::imports::{ImportReceipt, ImportStatus};
use model::{Signal, TenantId};
use std::time::Duration;

const IMPORT_PATH: &str = "/compactor/import";
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(600);

pub struct ImportServer {
    client: ApiClient,
    pub is_dry_run: bool,
}

/// Repeats a request while its server restarts or is overloaded.
pub async fn with_retries<T>(mut request: impl AsyncFnMut() -> Result<T, RequestError>) -> anyhow::Result<T> {
    let mut retries = ExportProgress::without_bar();
    loop {
        match request().await {
            Ok(answer) => return Ok(answer),
            Err(error) => retries.wait_to_retry(error).await?,
        }
    }
}

impl ImportServer {
    pub fn new(args: &ImportArgs) -> anyhow::Result<ImportServer> {
        // The routes for operators refuse the header with a tenant.
        let client = ApiClient::new(&ConnectionArgs { tenant: None, ..args.server.clone() })?;
        Ok(ImportServer { client, is_dry_run: args.dry_run })
    }

    pub async fn fetch_status(&self, tenant: &TenantId, signal: Signal) -> anyhow::Result<ImportStatus> {
        let params = [("tenant", tenant.to_string()), ("signal", signal.to_string())];
        let accept = ("Accept", "application/json");
        let answer = with_retries(async || self.client.get_bytes(IMPORT_PATH, &params, accept).await).await?;
        serde_json::from_slice(&answer).context("cannot parse the response; check --address")
    }

    async fn upload(&self, signal: Signal, part: TenantPart, receipt: ImportReceipt) -> anyhow::Result<()> {
        let ImportReceipt { id, window, rows, total, read } = receipt;
        let path = format!("{IMPORT_PATH}?id={id}&window={window}&rows={rows}&total={total}&read={read}");
        let meta =
            BlockMeta { signal, level: 1, epoch: 0, created: 0, order: 0, after: 0, shard: 0, flushed: Vec::new() };
        self.post(&path, &block::write_block_pieces(meta, part)).await
    }

    pub async fn finish(&self) -> anyhow::Result<()> {
        self.post("/compactor/import_done", &[]).await
    }

    async fn post(&self, path: &str, pieces: &[bytes::Bytes]) -> anyhow::Result<()> {
        if self.is_dry_run {
            return Ok(());
        }
        with_retries(async || {
            let answer = tokio::time::timeout(UPLOAD_TIMEOUT, self.client.post(path, &[], pieces.concat())).await;
            answer.map_err(|late| RequestError::interrupted(late.into()))?.map(drop)
        })
        .await
    }
}

/// Where the rows of one tenant go.
pub struct UploadTarget<'a> {
    pub args: &'a ImportArgs,
    pub server: &'a ImportServer,
    pub progress: &'a ImportProgress,
    pub tenant: TenantId,
    pub signal: Signal,
    /// From before the import.
    pub status: ImportStatus,
}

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
