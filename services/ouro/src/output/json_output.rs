//! Responses in JSON: as they are with `--json`, or else as the cells of tables.

use crate::args::ShowArgs;
use client::http::ApiClient;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Fetches a JSON response. With `--json`, prints it and returns `None`.
pub async fn fetch_or_print<T: DeserializeOwned>(show: &ShowArgs, path: &str) -> anyhow::Result<Option<T>> {
    let text = ApiClient::new(&show.server)?.get(path, &[]).await?;
    if show.json {
        printing::print_json(&text);
        return Ok(None);
    }
    Ok(Some(serde_json::from_str(&text)?))
}

pub fn array_items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

pub fn format_value(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Null => "-".to_owned(),
        other => other.to_string(),
    }
}
