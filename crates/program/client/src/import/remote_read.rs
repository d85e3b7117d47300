//! Reads samples from an endpoint for remote read, with one request at a time.

use super::args::ImportArgs;
use super::sample_parts::SampleParts;
use super::source::{ImportSource, SourceWindow, TenantSources, UrlSource, WindowRead, connect_sources, equal_windows};
use super::upload::WindowUpload;
use crate::export::progress::with_retries;
use crate::http::{ApiClient, RequestError};
use crate::remote_read::{ReadResponse, decode_failure};
use anyhow::Context;
use model::{Matcher, TimeRange};
use tsdb::remote_read::{read_frame, read_response};

const ALL_SERIES: &str = r#"{__name__=~".+"}"#;

struct RemoteSource {
    client: ApiClient,
    origin: String,
    matchers: Vec<Matcher>,
    window_ms: i64,
}

pub fn open_sources(url: &str, args: &ImportArgs) -> anyhow::Result<TenantSources> {
    let matchers = promql::parse_selector(args.selector.as_deref().unwrap_or(ALL_SERIES)).context("invalid --match")?;
    let mut sources = TenantSources::new();
    for UrlSource { tenant, client, origin } in connect_sources(url, args)? {
        let source = RemoteSource { client, origin, matchers: matchers.clone(), window_ms: args.window_ms };
        sources.push((tenant, Box::new(source)));
    }
    Ok(sources)
}

impl ImportSource for RemoteSource {
    fn windows(&self, range: TimeRange) -> Vec<SourceWindow> {
        equal_windows(range, self.window_ms, &self.origin)
    }

    fn read<'a>(&'a mut self, range: TimeRange, upload: &'a mut WindowUpload<'_>) -> WindowRead<'a> {
        Box::pin(with_retries(async move || self.read_once(range, upload).await))
    }

    fn can_change(&self) -> bool {
        true
    }

    /// PromQL does not count staleness markers.
    fn count_rows(&self, _: TimeRange) -> Option<u64> {
        None
    }
}

impl RemoteSource {
    async fn read_once(&self, range: TimeRange, upload: &mut WindowUpload<'_>) -> Result<(), RequestError> {
        upload.restart();
        let mut parts = SampleParts::new(range, upload);
        let mut response = ReadResponse::request(&self.client, "", &self.matchers, &(range.min..range.max + 1)).await?;
        let read_series = if response.is_streamed { read_frame } else { read_response };
        while let Some(message) = response.next_message().await? {
            for series in read_series(&message).map_err(decode_failure)? {
                parts.add_series(series).await.map_err(RequestError::permanent)?;
            }
        }
        parts.finish().await.map_err(RequestError::permanent)
    }
}
