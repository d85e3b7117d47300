//! Sends encoded parts to a compactor.

use super::args::ImportArgs;
use crate::connection::ConnectionArgs;
use crate::export::progress::with_retries;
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

    pub async fn upload(&self, signal: Signal, part: TenantPart, receipt: ImportReceipt) -> anyhow::Result<()> {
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
