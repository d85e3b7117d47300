//! Exports samples as they are stored, with Prometheus' remote read API.

mod sample;
mod written_samples;

pub use sample::ExportedSample;

use super::parquet_table::ParquetTable;
use super::progress::ExportProgress;
use super::windows::QueryWindows;
use crate::http::{ApiClient, RequestError};
use anyhow::{Context, anyhow};
use encoding::protobuf::{put_bytes, put_uint};
use model::{Labels, MatchOp, Matcher};
use sample::SampleSeries;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use wire::prometheus::chunk::{self, ChunkSamples};
use wire::prometheus::chunked_read;
use written_samples::WrittenSamples;

const READ_PATH: &str = "/prometheus/api/v1/read";
const READ_HEADERS: [(&str, &str); 3] = [
    ("Content-Type", "application/x-protobuf"),
    ("Content-Encoding", "snappy"),
    ("X-Prometheus-Remote-Read-Version", "0.1.0"),
];
/// Initial and minimum width of a window, in milliseconds.
const WINDOW_WIDTHS_MS: (i64, i64) = (3_600_000, 1000);
/// Windows are sized so that a response takes at most this long. Servers allow a few minutes.
const TARGET_DURATION: Duration = Duration::from_secs(20);
/// The connection is given up after this time without data.
const MAX_SILENCE: Duration = Duration::from_secs(150);

/// Writes all samples of the selected series in the range, which is in milliseconds.
pub async fn export_samples(
    client: &ApiClient,
    matchers: &[Matcher],
    range: &Range<i64>,
    table: &mut ParquetTable<ExportedSample>,
    progress: &mut ExportProgress,
) -> anyhow::Result<()> {
    let mut windows = QueryWindows::new(range, WINDOW_WIDTHS_MS.0, WINDOW_WIDTHS_MS.1);
    let mut again = Vec::new();
    let mut written = WrittenSamples::default();
    while let Some(window) = again.pop().or_else(|| windows.next()) {
        let started = Instant::now();
        let mut answer = WindowReader { window: &window, written: &written, last: None, table, progress };
        let read = answer.read(client, matchers).await;
        let last = answer.last;
        let Err(error) = read else {
            written.remove_until(window.end);
            windows.adapt_width(
                window.end - window.start,
                started.elapsed().as_secs_f64() / TARGET_DURATION.as_secs_f64(),
            );
            progress.advance_to(window.end, table.count());
            continue;
        };
        if let Some((labels, time)) = last {
            written.add_partial(window.end, labels, time);
        }
        match error.is_too_large.then(|| windows.split_window(&window)).flatten() {
            Some([first, second]) => again.extend([second, first]),
            None => {
                progress.wait_to_retry(error).await?;
                again.push(window);
            }
        }
    }
    Ok(())
}

/// Encodes a `prometheus.ReadRequest` with one query, for a response in streamed chunks.
fn encode_read_request(matchers: &[Matcher], window: &Range<i64>) -> Vec<u8> {
    let mut query = Vec::new();
    let mut out = Vec::new();
    put_uint(&mut query, 1, window.start as u64);
    put_uint(&mut query, 2, (window.end - 1) as u64);
    for matcher in matchers {
        let kind = match matcher.op {
            MatchOp::Equal => 0,
            MatchOp::NotEqual => 1,
            MatchOp::Regex => 2,
            MatchOp::NotRegex => 3,
        };
        let mut message = Vec::new();
        put_uint(&mut message, 1, kind);
        put_bytes(&mut message, 2, matcher.name.as_bytes());
        put_bytes(&mut message, 3, matcher.value.as_bytes());
        put_bytes(&mut query, 3, &message);
    }
    put_bytes(&mut out, 1, &query);
    put_uint(&mut out, 2, 1);
    encoding::snappy::compress(&out)
}

/// Reads the response for one window.
struct WindowReader<'a> {
    window: &'a Range<i64>,
    written: &'a WrittenSamples,
    /// The last sample that was read, whether it was written now or before.
    last: Option<(Labels, i64)>,
    table: &'a mut ParquetTable<ExportedSample>,
    progress: &'a mut ExportProgress,
}

impl WindowReader<'_> {
    async fn read(&mut self, client: &ApiClient, matchers: &[Matcher]) -> Result<(), RequestError> {
        let silent = |_| RequestError::interrupted(anyhow!("the server sent no data for {MAX_SILENCE:?}"));
        let answered = client.post(READ_PATH, &READ_HEADERS, encode_read_request(matchers, self.window));
        let mut response = tokio::time::timeout(MAX_SILENCE, answered).await.map_err(silent)??;
        let mut received = Vec::new();
        loop {
            let next = tokio::time::timeout(MAX_SILENCE, response.chunk()).await.map_err(silent)?;
            let Some(bytes) = next.map_err(|error| RequestError::interrupted(error.into()))? else { break };
            received.extend_from_slice(&bytes);
            let mut rest = &received[..];
            while let Some(message) = chunked_read::take_frame(&mut rest).map_err(decode_failure)? {
                for series in chunked_read::read_all_series(message).map_err(decode_failure)? {
                    self.add_series(series).await?;
                }
                self.progress.set_rows(self.table.count());
            }
            let consumed = received.len() - rest.len();
            received.drain(..consumed);
        }
        if received.is_empty() {
            Ok(())
        } else {
            Err(RequestError::interrupted(anyhow!("the response ends within a frame")))
        }
    }

    async fn add_series(&mut self, found: chunked_read::ChunkedSeries<'_>) -> Result<(), RequestError> {
        let series = Arc::new(SampleSeries::new(&found.labels));
        let written = self.written.written_until(&found.labels);
        let is_new = |time: i64| {
            self.window.contains(&time) && !written.iter().any(|(before, upto)| time < *before && time <= *upto)
        };
        let mut rows = Vec::new();
        let mut last = None;
        for chunk in found.chunks {
            match chunk::decode_chunk(chunk).map_err(decode_failure)? {
                ChunkSamples::Floats(samples) => {
                    last = samples.last().map(|(time, _)| *time).or(last);
                    let new = samples.iter().filter(|(time, _)| is_new(*time));
                    rows.extend(new.map(|(time, value)| ExportedSample::float(&series, *time, *value)));
                }
                ChunkSamples::Histograms(samples) => {
                    last = samples.last().map(|(time, _)| *time).or(last);
                    let new = samples.iter().filter(|(time, _)| is_new(*time));
                    rows.extend(new.map(|(time, value)| ExportedSample::histogram(&series, *time, value)));
                }
            }
        }
        self.table.add_rows(rows).await.map_err(RequestError::permanent)?;
        self.last = last.map(|time| (found.labels, time)).or(self.last.take());
        Ok(())
    }
}

fn decode_failure(error: encoding::error::DecodeError) -> RequestError {
    RequestError::permanent(anyhow::Error::from(error).context("cannot parse the response"))
}

/// Parses a selector.
pub fn parse_selector(text: &str) -> anyhow::Result<Vec<Matcher>> {
    promql::parse_selector(text).with_context(|| format!("cannot export {text}; only selectors can be exported"))
}

#[cfg(test)]
mod tests;
