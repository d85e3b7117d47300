//! Downloads the pages of Ouro's route `export`. A page that fails is requested again.

use super::page_buffer::PageBuffer;
use super::progress::ExportProgress;
use crate::http::{ApiClient, RequestError};
use anyhow::{Context, anyhow};
use std::ops::Range;
use std::time::Duration;

pub const ROW_NAME: &str = "lines";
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
        let progress = ExportProgress::new(range, ROW_NAME);
        LinePages { client, params, cursor: Some("first".to_owned()), progress, line_count: 0 }
    }

    /// Appends the next page. Returns false if there is none.
    pub async fn read_page(&mut self, out: &mut dyn PageBuffer) -> anyhow::Result<bool> {
        let Some(cursor) = self.cursor.clone() else { return Ok(false) };
        let start = out.written_bytes();
        loop {
            let timed = tokio::time::timeout(PAGE_TIMEOUT, self.fetch_page(cursor.clone(), start, out)).await;
            match timed.unwrap_or_else(|_| Err(RequestError::interrupted(anyhow!("a page took {PAGE_TIMEOUT:?}")))) {
                Ok(()) => return Ok(true),
                Err(error) if error.is_not_found() => {
                    return Err(error.source.context("the server has no route for exports: upgrade all queriers"));
                }
                Err(error) => self.progress.wait_to_retry(error).await?,
            }
        }
    }

    async fn fetch_page(&mut self, cursor: String, start: u64, out: &mut dyn PageBuffer) -> Result<(), RequestError> {
        let params = [&self.params[..], &[("cursor", cursor)]].concat();
        let mut response = self.client.open_stream(EXPORT_PATH, &params, "*/*").await?;
        let header = |name: &str| Some(response.headers().get(name)?.to_str().ok()?.to_owned());
        let next = header("x-ouro-cursor");
        // Without these headers, the first page would pass for the last.
        let number = |name: &str| header(name)?.parse::<u64>().ok();
        let sizes = number("x-ouro-lines").zip(number("x-ouro-bytes"));
        let sizes = sizes.context("the response lacks the header X-Ouro-Lines or X-Ouro-Bytes");
        let (lines, bytes) = sizes.map_err(RequestError::permanent)?;

        out.begin_page(start, bytes).context("cannot write").map_err(RequestError::permanent)?;
        while let Some(chunk) = response.chunk().await.map_err(|error| RequestError::interrupted(error.into()))? {
            out.append(&chunk).context("cannot write").map_err(RequestError::permanent)?;
        }
        let received = out.written_bytes() - start;
        // A proxy may end a broken response as if it were whole.
        if received != bytes {
            return Err(RequestError::interrupted(anyhow!("a page has {received} of {bytes} bytes")));
        }

        self.line_count += lines;
        if let Some(start_ns) = next.as_ref().and_then(|cursor| cursor.split('_').next()?.parse().ok()) {
            self.progress.advance_to(start_ns, self.line_count);
        }
        self.cursor = next;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connection::ConnectionArgs;
    use crate::export::target::ExportTarget;
    use axum::extract::RawQuery;
    use axum::response::AppendHeaders;
    use bytes::BytesMut;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[tokio::test]
    async fn a_page_that_a_proxy_has_cut_off_is_requested_again() {
        let requests = Arc::new(AtomicUsize::new(0));
        let answer = async move |RawQuery(query): RawQuery| {
            let is_first = query.expect("a query").contains("cursor=first");
            let page = if is_first { "a\nb\n" } else { "c\nd\n" };
            let next = is_first.then_some(("x-ouro-cursor", "5_5"));
            let sent = if requests.fetch_add(1, Ordering::Relaxed).is_multiple_of(2) { &page[..2] } else { page };
            ([("x-ouro-lines", "2"), ("x-ouro-bytes", "4")], AppendHeaders(next), sent)
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        let routes = axum::Router::new().route(EXPORT_PATH, axum::routing::get(answer));
        tokio::spawn(axum::serve(listener, routes).into_future());

        let client = ApiClient::new(&ConnectionArgs { address, ..ConnectionArgs::default() }).expect("a client");
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("lines");
        let target = ExportTarget::new(&path, false).expect("a file");
        let mut memory = BytesMut::new();
        for out in [&mut memory as &mut dyn PageBuffer, &mut target.writer()] {
            let mut pages = LinePages::new(&client, Vec::new(), &(0..10));
            pages.progress = ExportProgress::without_pauses(&(0..10), Duration::from_secs(60));
            while pages.read_page(out).await.expect("a page") {}
            assert_eq!(pages.line_count, 4);
        }
        assert_eq!(target.persist().expect("kept"), 8);
        assert_eq!([memory.to_vec(), std::fs::read(path).expect("read")], [b"a\nb\nc\nd\n"; 2]);
    }
}
