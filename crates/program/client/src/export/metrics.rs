//! Exports samples as they are stored, with Prometheus' remote read API.

mod sample;
mod sample_table;
mod written_samples;

pub use sample::ExportedSample;

use super::progress::ExportProgress;
use super::windows::QueryWindows;
use crate::http::{ApiClient, RequestError};
use crate::remote_read::{ReadResponse, decode_failure};
use model::{Labels, Matcher};
use sample_table::SampleTable;
use std::ops::Range;
use std::time::Duration;
use tokio::time::Instant;
use wire::prometheus::chunk::{self, ChunkSamples};
use wire::prometheus::chunked_read;
use written_samples::WrittenSamples;

const READ_PATH: &str = "/prometheus/api/v1/read";
/// Initial and minimum width of a window, in milliseconds.
const WINDOW_WIDTHS_MS: (i64, i64) = (3_600_000, 1000);
/// Windows are sized so that a response takes at most this long. Servers allow a few minutes.
const TARGET_DURATION: Duration = Duration::from_secs(20);

/// Writes all samples of the selected series in the range, which is in milliseconds.
pub async fn export_samples(
    client: &ApiClient,
    matchers: &[Matcher],
    range: &Range<i64>,
    table: &mut impl SampleTable,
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
        again.extend(windows.plan_retry(window, error, progress).await?);
    }
    Ok(())
}

/// Reads the response for one window.
struct WindowReader<'a, T> {
    window: &'a Range<i64>,
    written: &'a WrittenSamples,
    /// The last sample that was read, whether it was written now or before.
    last: Option<(Labels, i64)>,
    table: &'a mut T,
    progress: &'a mut ExportProgress,
}

impl<T: SampleTable> WindowReader<'_, T> {
    async fn read(&mut self, client: &ApiClient, matchers: &[Matcher]) -> Result<(), RequestError> {
        let mut response = ReadResponse::request(client, READ_PATH, matchers, self.window).await?;
        while let Some(message) = response.next_frame().await? {
            for series in chunked_read::read_all_series(&message).map_err(decode_failure)? {
                self.add_series(series).await?;
            }
            self.progress.set_rows(self.table.count());
        }
        Ok(())
    }

    async fn add_series(&mut self, found: chunked_read::ChunkedSeries<'_>) -> Result<(), RequestError> {
        let written = self.written.written_until(&found.labels);
        let is_new = |time: i64| {
            self.window.contains(&time) && !written.iter().any(|(before, upto)| time < *before && time <= *upto)
        };
        let mut chunks = Vec::new();
        let mut last = None;
        for chunk in found.chunks {
            let mut chunk = chunk::decode_chunk(chunk).map_err(decode_failure)?;
            match &mut chunk {
                ChunkSamples::Floats(samples) => {
                    last = samples.last().map(|(time, _)| *time).or(last);
                    samples.retain(|(time, _)| is_new(*time));
                }
                ChunkSamples::Histograms(samples) => {
                    last = samples.last().map(|(time, _)| *time).or(last);
                    samples.retain(|(time, _)| is_new(*time));
                }
            }
            chunks.push(chunk);
        }
        self.table.add_chunks(&found.labels, chunks).await.map_err(RequestError::permanent)?;
        self.last = last.map(|time| (found.labels, time)).or(self.last.take());
        Ok(())
    }
}

#[cfg(test)]
mod tests;
