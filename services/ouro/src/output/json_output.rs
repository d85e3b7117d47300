//! The flag `--json`.

use crate::args::ShowArgs;
use client::http::ApiClient;
use serde::de::DeserializeOwned;

/// Fetches a JSON response. With `--json`, prints it and returns `None`.
pub async fn fetch_or_print<T: DeserializeOwned>(show: &ShowArgs, path: &str) -> anyhow::Result<Option<T>> {
    let text = ApiClient::new(&show.server)?.get(path, &[]).await?;
    if show.json {
        println!("{text}");
        return Ok(None);
    }
    Ok(Some(serde_json::from_str(&text)?))
}
