//! `ouro flush`: writes all acknowledged rows to the object store.

use anyhow::{Context, ensure};
use client::ConnectionArgs;
use client::http::ApiClient;
use reqwest::Method;

pub async fn flush_rows(server: ConnectionArgs) -> anyhow::Result<()> {
    flush_and_wait(&ApiClient::new(&server)?).await?;
    println!("all rows that were acknowledged before are in the object store");
    Ok(())
}

pub(super) async fn flush_and_wait(server: &ApiClient) -> anyhow::Result<()> {
    let text = server.change(Method::POST, "/flush?wait=true", String::new()).await.context("cannot flush")?;
    ensure!(text.is_empty(), "cannot flush: the answer is not Ouro's; check --address");
    Ok(())
}
