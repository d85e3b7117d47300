//! Downloads the pages of Ouro's route `export`. A page that fails is requested again.

use super::progress::ExportProgress;
use crate::http::{ApiClient, RequestError};
use anyhow::{Context, anyhow};
use bytes::Bytes;
use std::ops::Range;
use std::time::Duration;

const EXPORT_PATH: &str = "/loki/api/v1/export";
/// The server tries a shorter range after each of its own timeouts.
const PAGE_TIMEOUT: Duration = Duration::from_mins(20);

pub struct LinePages<'c> {
    client: &'c ApiClient,
    params: Vec<(&'static str, String)>,
    /// `None` after the last page.
    cursor: Option<String>,
    progress: ExportProgress,
    pub line_count: u64,
}

impl<'c> LinePages<'c> {
    /// `params` have the query and the format. The range is in Unix nanoseconds.
    pub fn new(client: &'c ApiClient, mut params: Vec<(&'static str, String)>, range: &Range<i64>) -> LinePages<'c> {
        params.extend([("start", printing::format_time(range.start)), ("end", printing::format_time(range.end))]);
        let progress = ExportProgress::new(range, "lines");
        LinePages { client, params, cursor: Some("first".to_owned()), progress, line_count: 0 }
    }

    pub async fn next_page(&mut self) -> anyhow::Result<Option<Bytes>> {
        let Some(cursor) = self.cursor.clone() else { return Ok(None) };
        loop {
            let timed = tokio::time::timeout(PAGE_TIMEOUT, self.fetch_page(cursor.clone())).await;
            match timed.unwrap_or_else(|_| Err(RequestError::interrupted(anyhow!("a page took {PAGE_TIMEOUT:?}")))) {
                Ok(page) => return Ok(Some(page)),
                Err(error) => self.progress.wait_to_retry(error).await?,
            }
        }
    }

    async fn fetch_page(&mut self, cursor: String) -> Result<Bytes, RequestError> {
        let params = [&self.params[..], &[("cursor", cursor)]].concat();
        let response = self.client.open_stream(EXPORT_PATH, &params, "*/*").await?;
        let header = |name: &str| Some(response.headers().get(name)?.to_str().ok()?.to_owned());
        let next = header("x-ouro-cursor");
        // Without these headers, the first page would pass for the last.
        let lines = header("x-ouro-lines").and_then(|text| text.parse::<u64>().ok());
        let lines = lines.context("the response lacks the header X-Ouro-Lines").map_err(RequestError::permanent)?;
        let page = response.bytes().await.map_err(|error| RequestError::interrupted(error.into()))?;

        self.line_count += lines;
        if let Some(start_ns) = next.as_ref().and_then(|cursor| cursor.split('_').next()?.parse().ok()) {
            self.progress.advance_to(start_ns, self.line_count);
        }
        self.cursor = next;
        Ok(page)
    }
}
